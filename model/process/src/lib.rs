//! What the model checker and the conformance suite need as programs: text files, output to the terminal, the
//! error for a mistyped name, Ctrl-C, the panic guard, and their memory usage.

pub mod interrupt;
pub mod memory;
pub mod panic_guard;
pub mod suggest;
pub mod terminal;
pub mod text;
pub mod text_file;
