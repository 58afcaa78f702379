//! Stateright's Explorer, at the address that `explore` prints.

use crate::UNREADABLE;
use crate::driver::Browser;
use katakv_model_trace::Trace;
use katakv_model_ui::trace_source;
use serde_json::json;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

/// The process of the Explorer. Dropping it ends the process.
pub struct Explorer {
    child: Child,
    pub address: String,
}

impl Explorer {
    pub fn start(arguments: &[&str]) -> Explorer {
        Explorer::of(&["explore"], arguments)
    }

    /// The Explorer that `command` opens.
    pub fn of(command: &[&str], arguments: &[&str]) -> Explorer {
        let mut child = Command::new(env!("CARGO_BIN_EXE_katakv-model"))
            .args(command)
            .args(["--port", "0"])
            .args(arguments)
            .stdout(Stdio::piped())
            .spawn()
            .expect("the binary runs");
        // The pipe stays open: the program ends if nobody reads its output.
        let mut lines = BufReader::new(child.stdout.as_mut().expect("it is piped")).lines();
        let address = lines.find_map(|line| Some(line.ok()?.strip_prefix("Open ")?.to_owned()));
        let address = address.expect("it says its address");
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
        "An epoch has at most one leader",
        "vote again in the same epoch (step 3)",
        "n0 and n2 both lead in epoch 1",
    ] {
        assert!(said.contains(words), "{said}");
    }
    let listed = browser.value("document.querySelector('.main-flex-left').textContent");
    assert!(listed.to_string().contains("election safety"), "{listed}");
    let saved =
        browser.value("decodeURIComponent(document.querySelector('a.save').href.replace(/^[^,]*,/, ''))");
    let saved = Trace::from_text(saved.as_str().expect("it is text"));
    assert_eq!(saved.ok(), trace_source::find("vote-not-persisted", None, 0).ok());
    let greeting = "/States|Not begun|Not searched/.test(document.querySelector('nav').innerText)";
    assert_eq!(browser.value(greeting), json!(false));
    // One step back, the property still holds.
    browser.press('\u{e013}');
    browser.wait_for("/Holds here:\\s+election safety/.test(document.querySelector('nav').innerText)");
    // The keyboard follows a link of the story, which then still has the focus.
    browser.value("document.querySelector('.story a').focus()");
    browser.press('\u{e007}');
    browser.wait_for("document.querySelector('#place').textContent === 'step 3 of 11'");
    assert_eq!(browser.value("document.activeElement.textContent"), "step 3");
    // Nothing is loaded from elsewhere.
    let elsewhere = browser.value(
        "performance.getEntriesByType('resource').map((entry) => entry.name).filter((name) => !name.startsWith(location.origin))",
    );
    assert_eq!(elsewhere, json!([]));
}

#[test]
fn a_guarantee_lists_its_properties_and_marks_the_violated_one() {
    let Some(browser) = Browser::start() else { return };
    let explorer = Explorer::start(&["read-your-writes", "--mutant", "fallback-drops-token"]);
    let lists = |text: &str| {
        let left = "document.querySelector('.main-flex-left').textContent.replace(/\\s+/g, ' ')";
        browser.wait_for(&format!("{left}.includes('{text}')"));
    };
    browser.open(&explorer.address);
    lists("Violated here: client reads its writes");
    lists("Holds here: no silent loss");
    browser.value("document.querySelector('.path-list a').click()");
    lists("Holds here: client reads its writes");
    browser.value("document.querySelector('button').click()");
    lists("Counterexample found: Always client reads its writes");
}

#[test]
fn the_button_runs_staterights_checker_and_stop_ends_it() {
    let Some(browser) = Browser::start() else { return };
    let explorer = Explorer::start(&["storm", "--states", "0"]);
    browser.open(&explorer.address);
    browser.wait_for("document.body.ariaBusy === 'false'");
    browser.click("nav button");
    browser.wait_for("!element('#stop').hidden");
    browser.click("#stop");
    browser.wait_for("element('#said').textContent.includes('was stopped')");
    let is_done = browser.value("host.fetch('/.status').then((it) => it.json()).then((it) => it.done)");
    assert_eq!(is_done, json!(true));

    // Stateright's checker cannot go on, so after a reload the page's own search takes over.
    browser.value("location.reload()");
    browser.wait_for("document.querySelector('.banner .search')?.textContent.includes('was stopped')");
    browser.click("nav button");
    browser.wait_for("element('#said').textContent.startsWith('Searching')");
}

#[test]
fn a_search_that_shows_less_than_that_all_holds_says_why() {
    let Some(browser) = Browser::start() else { return };
    for (argument, said, listed) in [
        (
            "--always=acks.filter(a, a.epoch > 3).all(a, a.copies > 7)",
            "your property was not exercised",
            "Not exercised: Always your own properties",
        ),
        (
            "--always=n0.last < 2 || n0.log[5].epoch == 1",
            "out of bounds",
            "Cut off",
        ),
        ("--seconds=0", "has reached the time limit of 0 s", "Cut off"),
        (
            "--memory-mib=1",
            "has reached the memory limit of 1 MiB",
            "Cut off",
        ),
    ] {
        let explorer = Explorer::start(&["tiny", argument]);
        browser.open(&explorer.address);
        browser.wait_for("document.body.ariaBusy === 'false'");
        browser.click("nav button");
        browser.wait_for(&format!("element('#said').textContent.includes({said:?})"));
        browser.wait_for(&format!(
            "element('.main-flex-left').innerText.includes({listed:?})"
        ));
    }
}

#[test]
fn the_command_opens_a_guarantee_a_test_and_a_divergence() {
    let Some(browser) = Browser::start() else { return };
    let file = tempfile::NamedTempFile::new().expect("there is room");
    let mut saved = json!(Trace::from_text("scope: tiny\nn0 hears no leader").expect("it is possible"));
    saved["failure"] = json!("n0 differs\n  model: one\n  server: two");
    std::fs::write(&file, saved.to_string()).expect("tests may write there");
    let file = file.path().display().to_string();
    for (arguments, text) in [
        (&["--guarantee", "failover"][..], "The guarantee failover"),
        (
            &["replication", "--actors"],
            "Guarantees: replication and failover",
        ),
        (
            &["failover::leader_crashes_during_flush"],
            "The test failover::leader_crashes",
        ),
        (&["--trace", &file], "model\tone\nserver\ttwo"),
    ] {
        let explorer = Explorer::start(arguments);
        browser.open(&explorer.address);
        browser.wait_for(&format!("document.body.innerText.includes({text:?})"));
    }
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
    let top = "[...document.querySelectorAll('main h2')].at(-2).getBoundingClientRect().top < 600";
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
    browser.wait_for("document.querySelector('.whole') !== null");
    browser.value("document.querySelector('.whole summary').click()");
    for (shown, text) in [
        (".banner .cycle", "steps 9 to 13 can repeat"),
        (
            ".banner .broken",
            "`n2.last == n0.last` does not hold: n2.last 1 != n0.last 2",
        ),
        (".banner .kept", "No other"),
        (".state h3", "After step 13"),
        (".state .new", "n2: matched 1"),
        (".state del", "missed heartbeats: 1"),
        (".unfair", "Append"),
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

/// What does not fit: the parts of the page that end outside the window or are cut off, and too few whole steps.
const CRAMPED: &str = "(() => {
    const box = (it) => it.getBoundingClientRect();
    const parts = [...document.querySelectorAll('.banner, .figure, .machine, .picture')];
    const bad = parts.filter((it) => box(it).bottom > innerHeight || box(it).right > innerWidth
        || it.scrollWidth > it.clientWidth)
        .map((it) => it.className);
    const picture = box(document.querySelector('.picture'));
    const rows = [...document.querySelectorAll('.picture .row')].map(box);
    const seen = rows.filter((row) => row.bottom > picture.top + 2);
    if (seen.some((row) => row.top < picture.top - 2 || row.bottom > picture.bottom + 2))
        bad.push('a part of a step');
    if (seen.length < Math.min(5, rows.length)) bad.push(`only ${seen.length} steps`);
    return bad;
})()";

#[test]
fn story_nodes_and_five_steps_fit_a_small_screen() {
    let Some(browser) = Browser::start() else { return };
    let file = tempfile::NamedTempFile::new().expect("there is room");
    let walk = trace_source::walk("moved-away", 0, 3, 12).expect("it is a scope");
    let text = walk.with_violations().expect("it is possible");
    let claim = "\nalways: nodes.all(n, n.commit == 0)\nshow: nodes.map(n, n.commit)\n";
    std::fs::write(file.path(), text.replacen('\n', claim, 1)).expect("tests may write there");
    let six_nodes = file.path().display().to_string();
    for (name, arguments, nodes) in [
        ("vote", ["--mutant", "vote-not-persisted"], 3),
        ("figure-8", ["--mutant", "count-older-epochs"], 3),
        ("standstill", ["--mutant", "waits-for-every-peer"], 3),
        ("move", ["--mutant", "regroups-before-barrier"], 4),
        ("six-nodes", ["--trace", &six_nodes], 6),
    ] {
        let explorer = Explorer::start(&arguments);
        browser.look(1366, 768, false);
        browser.open(&explorer.address);
        browser.wait_for("document.querySelector('.picture svg')?.style.marginBottom.length > 0");
        browser.keep(&format!("explorer-{name}"));
        assert_eq!(browser.value(CRAMPED), json!([]), "{name}");
        assert_eq!(
            browser.value(&UNREADABLE.replace("svg.katakv", ".picture svg")),
            json!([]),
            "{name}"
        );
        let count = |them| browser.value(&format!("document.querySelectorAll('{them}').length"));
        assert_eq!(count(".machine"), nodes, "{name}");
        assert_ne!(count(".banner .broken, .banner .cycle"), 0, "{name}");
    }
}

#[test]
fn a_link_names_its_scope_and_mutant_and_the_start_page_offers_what_was_asked_for() {
    let Some(browser) = Browser::start() else { return };
    let explorer = Explorer::start(&["reader"]);
    browser.open(&explorer.address);
    let heartbeat =
        "[...document.querySelectorAll('nav a')].find((link) => link.textContent === 'n0 sends heartbeats')";
    browser.wait_for(&format!("{heartbeat} !== undefined"));
    browser.value(&format!("{heartbeat}.click()"));
    browser.wait_for(r"/^#.steps.0.\d+\?scope=reader$/.test(location.hash)");
    assert_eq!(
        browser.value("document.querySelector('.broken, .cycle')"),
        json!(null)
    );
    let title = "(document.querySelector('[data-page=run] .banner h3')?.textContent ?? '')";
    browser.open(&format!("{}&mutant=no-owner-check", explorer.address));
    browser.wait_for(&format!("{title}.startsWith('no-owner-check')"));
    browser.click(".home");
    browser.wait_for("document.body.dataset.page === 'start'");
    browser.click("#asked");
    browser.wait_for(&format!("{title}.startsWith('The protocol in the scope reader')"));
}
