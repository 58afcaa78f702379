// The host of the page if that is a server. `model/page/file.js` is the other one.

/** `main.js` replaces `fetch`. */
const fetchFromServer = window.fetch.bind(window);

/** @type {Host} */
const host = {
  fetch: fetchFromServer,
  served: async () => (await fetchFromServer("/.served")).json(),
  async converse(body, take, signal) {
    const headers = { "Content-Type": "application/json" };
    const response = await fetchFromServer("/.ask", { method: "POST", headers, body, signal }).catch(() => null);
    if (response?.status === 413) throw new Error(await response.text());
    if (!response?.ok || !response.body) throw new Error("the server does not answer: start the Explorer again");
    let rest = "";
    const lines = new WritableStream({
      write(text) {
        const whole = (rest + text).split("\n");
        rest = whole.pop() ?? "";
        whole.forEach(take);
      },
    });
    await response.body.pipeThrough(new TextDecoderStream()).pipeTo(lines);
  },
};
