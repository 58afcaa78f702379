//! What the process needs: text files, output to the terminal, the error for a mistyped name, Ctrl-C, the panic guard, and
//! its memory usage.

pub mod interrupt;
pub mod memory;
pub mod panic_guard;
pub mod suggest;
pub mod terminal;
pub mod text;
pub mod text_file;
