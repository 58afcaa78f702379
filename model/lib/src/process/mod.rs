//! What the process needs: text files, output to the terminal, Ctrl-C, the panic guard, and its memory usage.

pub mod interrupt;
pub mod memory;
pub mod panic_guard;
pub mod terminal;
pub(crate) mod text_file;
