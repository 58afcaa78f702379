//! Runs code whose assertions may fail. A failed assertion is a finding of the checker, so its panic is not
//! printed.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Once, OnceLock};

thread_local! {
    static GUARDED: Cell<bool> = const { Cell::new(false) };
    static MESSAGE: Cell<Option<String>> = const { Cell::new(None) };
}

/// Calls its argument, and returns even if that panics.
type Attempt = fn(&mut dyn FnMut());

static ATTEMPT: OnceLock<Attempt> = OnceLock::new();

/// Sets the function that catches panics, in place of `catch_unwind`. WebAssembly needs this because it
/// cannot unwind: a panic is a trap, which only the host can catch. No destructor runs then.
pub fn catch_traps_with(attempt: Attempt) {
    ATTEMPT.get_or_init(|| attempt);
}

/// What `run` returns, or `None` if it panics.
pub fn guard_panic<T>(run: impl FnOnce() -> T) -> Option<T> {
    catch_panic(run).ok()
}

/// What `run` returns, or the message of its panic in one line.
pub fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let default = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            MESSAGE.set(panic.payload_as_str().map(str::to_owned));
            if !GUARDED.get() {
                default(panic);
            }
        }));
    });
    GUARDED.set(true);
    let mut run = Some(run);
    let mut result = None;
    let mut once = || result = run.take().map(|run| run());
    match ATTEMPT.get() {
        Some(attempt) => attempt(&mut once),
        None => drop(catch_unwind(AssertUnwindSafe(once))),
    }
    GUARDED.set(false);
    result.ok_or_else(|| {
        let message = MESSAGE.take().unwrap_or_else(|| "no message".to_owned());
        Vec::from_iter(message.split_whitespace()).join(" ")
    })
}
