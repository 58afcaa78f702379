//! Handles Ctrl-C.

use katakv_model_process::interrupt;
use katakv_model_process::terminal::note;
use std::process::ExitCode;

/// The exit code after Ctrl-C. Shells use 128 plus the number of the signal.
const INTERRUPTED: u8 = 130;

/// Makes Ctrl-C print `message` and end the process.
pub(crate) fn exit_with_message(message: &'static str) {
    // If no handler can be set, Ctrl-C ends the process without the message.
    let _ = ctrlc::set_handler(move || {
        note(format_args!("\n{message}"));
        std::process::exit(INTERRUPTED.into());
    });
}

/// Makes Ctrl-C stop the search, so that the results so far are printed. A second Ctrl-C ends the process.
pub(crate) fn stop_search_early() {
    let _ = ctrlc::set_handler(|| {
        if interrupt::request() {
            std::process::exit(INTERRUPTED.into());
        }
        note("\nstopping with the results so far; press Ctrl-C again to quit at once");
    });
}

/// The exit code after Ctrl-C, if it was pressed.
pub(crate) fn exit_code_if_pressed() -> Option<ExitCode> {
    interrupt::requested().then(|| {
        note("interrupted: the results are incomplete");
        ExitCode::from(INTERRUPTED)
    })
}
