//! Stateright's Explorer, at the address that `explore` prints.

use crate::UNREADABLE;
use crate::driver::Browser;
use katakv_model::Trace;
use katakv_model::show::trace_source;
use serde_json::json;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

/// The process of the Explorer. Dropping it ends the process.
struct Explorer {
    child: Child,
    address: String,
}

impl Explorer {
    fn start(arguments: &[&str]) -> Explorer {
        let mut child = Command::new(env!("CARGO_BIN_EXE_katakv-model"))
            .args(["explore", "--port", "0"])
            .args(arguments)
            .stdout(Stdio::piped())
            .spawn()
            .expect("the binary runs");
        let mut lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
        let first = lines.next().expect("it says its address").expect("in a line");
        let address = first.strip_prefix("Open ").expect("that begins so").to_owned();
        // It prints the address just before it listens.
        let host = address.split('/').nth(2).expect("it is an address");
        while std::net::TcpStream::connect(host).is_err() {
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        Explorer { child, address }
    }
}

impl Drop for Explorer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn the_explorers_address_shows_the_counterexample() {
    let Some(browser) = Browser::start() else { return };
    let explorer = Explorer::start(&["--mutant", "vote-not-persisted"]);
    browser.look(1500, 1200, false);
    browser.open(&explorer.address);
    // Eleven steps, after the initial state and what Stateright has before it.
    browser.wait_for("document.querySelectorAll('.path-list li').length === 13");
    browser.wait_for("document.querySelector('.banner .broken') !== null");
    let said = browser.value("document.querySelector('.banner').textContent");
    let said = said.as_str().expect("it is text");
    for words in [
        "the vote is not part of the record",
        "election safety does not hold: n0 and n2 both lead in epoch 1",
        "Run to completion",
    ] {
        assert!(said.contains(words), "{said}");
    }
    assert_eq!(browser.value(UNREADABLE), json!([]));
    browser.keep("explorer");
    let listed = browser.value("document.querySelector('.main-flex-left').textContent");
    assert!(listed.to_string().contains("election safety"), "{listed}");
    let saved =
        browser.value("decodeURIComponent(document.querySelector('a.save').href.replace(/^[^,]*,/, ''))");
    let saved = Trace::from_text(saved.as_str().expect("it is text"));
    assert_eq!(saved.ok(), trace_source::find("vote-not-persisted", None, 0).ok());
    // One step back, the property still holds.
    browser.press('\u{e013}');
    browser.wait_for("document.querySelector('.banner .broken') === null");
    // Nothing is loaded from elsewhere.
    let elsewhere = browser.value(
        "performance.getEntriesByType('resource').map((entry) => entry.name).filter((name) => !name.startsWith(location.origin))",
    );
    assert_eq!(elsewhere, json!([]));
}

/// Stateright itself says "Done" and "Safety holds" then.
#[test]
fn a_search_that_was_cut_off_says_so() {
    let Some(browser) = Browser::start() else { return };
    let explorer = Explorer::start(&["votes", "--states", "20000"]);
    browser.look(1500, 1200, false);
    browser.open(&explorer.address);
    let search = "document.querySelector('.banner .search')?.textContent ?? ''";
    browser.wait_for(&format!("({search}).includes('not begun')"));
    browser.value("document.querySelector('button').click()");
    browser.wait_for(&format!(
        "/cut off after 2.,... states, nothing found so far/.test({search})"
    ));
    let left = "document.querySelector('.main-flex-left').textContent";
    browser.wait_for(&format!(
        "{left}.includes('Cut off') && !{left}.includes('Safety holds')"
    ));
    // The actions are in sight.
    let top = "[...document.querySelectorAll('h2')].at(-2).getBoundingClientRect().top < 600";
    assert_eq!(browser.value(top), json!(true));
    browser.keep("explorer-cut-off");
}

#[test]
fn the_explorer_opens_a_trace_from_a_file_and_ends_with_ctrl_c() {
    let Some(browser) = Browser::start() else { return };
    let trace = trace_source::find("no-owner-check", None, 0).expect("it is a mutant");
    let file = tempfile::NamedTempFile::new().expect("there is room");
    let text = trace.to_text("a trace").expect("it is possible");
    std::fs::write(file.path(), text).expect("tests may write there");
    let mut explorer = Explorer::start(&["--trace", &file.path().display().to_string()]);
    browser.open(&explorer.address);
    let steps = trace.steps.len();
    browser.wait_for(&format!(
        "document.querySelectorAll('.path-list li').length === {}",
        steps + 2
    ));
    browser.wait_for("document.querySelector('.banner .broken') !== null");
    let interrupted = Command::new("kill")
        .args(["-INT", &explorer.child.id().to_string()])
        .status();
    assert!(interrupted.expect("there is a kill").success());
    let ended = explorer.child.wait().expect("it ends");
    assert_eq!(ended.code(), Some(130));
}

#[test]
fn a_cycle_and_ones_own_property_are_in_sight_with_what_the_step_has_changed() {
    let Some(browser) = Browser::start() else { return };
    let explorer = Explorer::start(&[
        "--mutant",
        "heartbeat-hides-a-gap",
        "--always",
        "n2.last == n0.last",
        "--states",
        "500",
    ]);
    browser.look(1440, 900, false);
    browser.open(&explorer.address);
    for (shown, text) in [
        (".banner .cycle", "A cycle: steps 9 to 13"),
        (".banner .broken", "`n2.last == n0.last` does not hold"),
        (".banner .kept", "No other"),
        (".state h3", "After step 13"),
        (".state .new", "n2: matched 1"),
        (".state del", "missed heartbeats: 1"),
        ("svg .cycle", ""),
    ] {
        browser.wait_for(&format!(
            "((it) => it?.textContent.includes('{text}') && it.getBoundingClientRect().bottom < innerHeight)(document.querySelector('{shown}')) === true"
        ));
    }
    browser.value("document.querySelector('button').click()");
    browser.wait_for(
        "[...document.querySelectorAll('nav a')].some((link) => link.textContent.includes('your own'))",
    );
    browser.keep("explorer-cycle");
}
