// For the type check of the scripts: what `build.py` puts before them.

declare const PACKED: { module: string; worker: string };

/** The saved traces, by their paths below `specs`. */
declare const TRACES: Record<string, string | undefined>;

declare const wasm_bindgen: {
  initSync(options: { module: WebAssembly.Module }): void;
  answer(request: string): void;
};
