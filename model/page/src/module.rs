//! The model as WebAssembly. `worker.js` runs this module, and has the functions that it imports.

use katakv_model::expression::Cel;
use katakv_model_process::panic_guard;
use katakv_model_ui::explore::Explorer;
use wasm_bindgen::prelude::wasm_bindgen;

#[wasm_bindgen]
extern "C" {
    fn attempt(run: &mut dyn FnMut());
    fn saved(file: &str) -> Option<String>;
    fn report(line: &str);
}

/// Answers a request of the page. To stop a search, the page ends the worker.
#[wasm_bindgen]
pub fn answer(request: &str) {
    let explorer = Explorer {
        language: &Cel(&[]),
        saved,
    };
    explorer.answer(request, &mut |line| {
        report(line);
        true
    });
}

fn main() {
    panic_guard::catch_traps_with(|mut run| attempt(&mut run));
}
