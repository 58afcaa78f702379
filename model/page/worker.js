// Runs the module. The first message is the module, and each later one a request with a port for the answer.

/** @type {MessagePort} */
let asker;

/**
 * The model takes a failed assertion for a finding. In WebAssembly that is a trap, which only JavaScript can catch.
 * @param {() => void} run
 */
function attempt(run) {
  try {
    run();
  } catch (error) {
    if (!(error instanceof WebAssembly.RuntimeError || error instanceof RangeError)) throw error;
  }
}

/** @param {string} file */
function saved(file) {
  return TRACES[file];
}

/** @param {string} line */
function report(line) {
  asker.postMessage(line);
}

onmessage = ({ data, ports }) => {
  if (data instanceof WebAssembly.Module) return wasm_bindgen.initSync({ module: data });
  [asker] = ports;
  wasm_bindgen.answer(data);
  asker.postMessage(null);
};
