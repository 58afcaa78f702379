// The host of the page if that is one file: the model runs in workers. `server.js` is the other one.

/** @param {string} text gzip in Base64 */
function unpacked(text) {
  const letters = atob(text);
  const bytes = new Uint8Array(letters.length).map((_, place) => letters.charCodeAt(place));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).arrayBuffer();
}

const compiled = unpacked(PACKED.module).then((bytes) => WebAssembly.compile(bytes));
const workerScript = unpacked(PACKED.worker).then((bytes) =>
  URL.createObjectURL(new Blob([bytes], { type: "text/javascript" })),
);

async function startWorker() {
  const worker = new Worker(await workerScript);
  worker.postMessage(await compiled);
  return worker;
}

/** Answers all but searches. Each search has a worker of its own, whose end stops it and frees its memory. */
const lasting = startWorker();

/** @type {Host} */
const host = {
  fetch: () => Promise.reject(new Error("this page has no server")),
  served: async () => ({ address: "", statesMax: 0, answers: true }),
  async converse(request, take, signal) {
    const worker = await (signal ? startWorker() : lasting);
    const { port1, port2 } = new MessageChannel();
    try {
      await new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        signal?.addEventListener("abort", reject);
        worker.onerror = ({ message }) => reject(new Error(`the model has failed: ${message}`));
        port1.onmessage = ({ data }) => (data === null ? resolve(null) : take(data));
        worker.postMessage(request, [port2]);
      });
    } finally {
      port1.close();
      if (signal) worker.terminate();
    }
  },
};
