//! `use katakv_allocator as _;` gives a program mimalloc, which is faster than the allocator of the system.
//!
//! Every allocation passes through code that is generated beside the static below. In a crate of its own, that code is optimised
//! even if the program is not.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

pub use mimalloc::collect;
