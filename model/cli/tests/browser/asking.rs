//! What one can do in the Explorer's page, whether a server answers it or the WebAssembly in one file.

use crate::SIDEWAYS;
use crate::driver::{ARROW_LEFT, Browser, END};
use crate::explorer::Explorer;
use katakv_core::Correct;
use katakv_model_actors::{Cluster, scopes};
use katakv_model_search::check;
use katakv_model_trace::file;
use serde_json::Value;
use std::path::{Path, PathBuf};

pub struct Page<'a> {
    pub browser: &'a Browser,
    address: String,
    /// Begins the names of its screenshots.
    pub host: &'static str,
}

fn traces() -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs/traces");
    folder.canonicalize().expect("the sources are here")
}

impl Page<'_> {
    /// Loads the page anew.
    pub fn open(&self, hash: &str) {
        self.browser.open("about:blank");
        self.browser.open(&format!("{}{hash}", self.address));
        self.shows("body", "");
    }

    /// Waits until the page is at rest, and one of the elements has `text`.
    pub fn shows(&self, selector: &str, text: &str) {
        self.browser.wait_for(&format!(
            "document.body.ariaBusy === 'false' && \
             [...document.querySelectorAll({selector:?})].some((it) => it.textContent.includes({text:?}))"
        ));
    }

    fn ask(&self, text: &str, button: &str) {
        self.browser.value("element('#expression').value = ''");
        self.browser.type_into("#expression", text);
        self.browser.click(button);
    }

    pub fn count(&self, selector: &str) -> Value {
        self.browser
            .value(&format!("document.querySelectorAll({selector:?}).length"))
    }

    fn works(&self) {
        self.a_test_leads_to_its_bug_and_its_guarantee(390, 844);
        self.a_test_leads_to_its_bug_and_its_guarantee(1366, 768);
        self.the_printed_addresses_open();
        self.names_in_an_address_need_no_quotes();
        self.the_guarantees_and_a_verdict_fit_the_first_screen();
        self.a_mutant_leads_to_both_futures();
        self.the_picture_takes_clicks();
        self.the_picture_is_true();
        self.expressions_are_shown_and_found();
        self.a_search_ends_or_is_stopped();
        self.a_guarantee_gets_its_verdict();
        self.files_and_wrong_links_are_answered();
        self.plays();
    }

    fn a_test_leads_to_its_bug_and_its_guarantee(&self, width: u32, height: u32) {
        let test = "failover::mutant::vote_not_persisted";
        self.browser.look(width, height, false);
        self.open("");
        self.browser.keep(&format!("{}-start-{width}", self.host));
        self.browser.type_into("#name", test);
        for (name, clicked, shown, text) in [
            ("test", "#by-name button", ".context b", test),
            ("bug", ".context a[href*=open]", ".broken", "both lead"),
            ("test", ".context a[href*=open]", ".context b", test),
            ("guarantee", ".context a", "#guarantee li", test),
            ("scope", ".enter", ".banner h3", "in the scope server"),
        ] {
            // The driver does not scroll to a link that lies behind a phone's buttons.
            self.browser.value(&format!(
                "element({clicked:?}).scrollIntoView({{block: 'center'}})"
            ));
            self.browser.click(clicked);
            self.shows(shown, text);
            assert_eq!(self.browser.value(SIDEWAYS), false, "{name} at {width}");
            self.browser.keep(&format!("{}-{name}-{width}", self.host));
        }
    }

    /// The first is README's address. The second has an unordered network.
    fn the_printed_addresses_open(&self) {
        for (scope, mutant) in [
            ("replication", "append-acknowledged-before-sync"),
            ("replication-unordered", "commit-on-one-copy"),
            ("main", "early-vote-request"),
        ] {
            let printed = Explorer::start(&[scope, "--mutant", mutant]);
            self.open(&printed.address[printed.address.find('#').expect("it has a path")..]);
            assert_ne!(self.count(".banner .broken"), 0, "{mutant}");
        }
        // Up to 0.9.0 an address could also have the key `actors`.
        self.open("#/steps/0?scope=server&mutant=append-acknowledged-before-sync&actors=true");
        self.browser.click("nav button");
        self.shows("nav", "Counterexample found");
        self.browser.click(".main-flex-left > ul a[href]");
        self.shows("#place", "step 4 of 4");
    }

    fn names_in_an_address_need_no_quotes(&self) {
        for (hash, shown) in [
            ("#/steps/0?scope=server&guarantee=%22failover%22", "#guarantee h1"),
            ("#/steps/0?scope=server&guarantee=failover", "#guarantee h1"),
            ("#/steps?guarantee=failover", "#guarantee h1"),
            ("#/steps/0?scope=server&test=failover::logs_diverge", ".context"),
            ("#/steps?test=failover::logs_diverge", ".context b"),
        ] {
            self.open(hash);
            self.shows(shown, "failover");
        }
    }

    fn the_guarantees_and_a_verdict_fit_the_first_screen(&self) {
        self.open("#/play?mutant=commit-on-one-copy&do=isolate-n0_put-quorum_kill-n0_wait_get-n1");
        self.shows(".verdict", "An acknowledged write is gone");
        let in_sight = "[...document.querySelectorAll('#guarantees a, .verdict')]
            .map((it) => it.getBoundingClientRect()).filter((it) => it.top > 0 && it.bottom <= innerHeight).length";
        assert_eq!(self.browser.value(in_sight), 4);
    }

    fn a_mutant_leads_to_both_futures(&self) {
        self.open("");
        for (guarantee, mutant) in [
            ("replication", "own-copy-unsynced"),
            ("replication", "append-without-prev-check"),
            ("failover", "pre-vote-against-a-leader"),
            ("failover", "vote-without-freshness"),
            ("failover", "count-older-epochs"),
            ("read-your-writes", "no-owner-check"),
            ("read-your-writes", "no-token-check"),
        ] {
            self.browser.click(&format!("#guarantees a[href*={guarantee}]"));
            self.shows("[data-page=guarantee] #guarantee h1", guarantee);
            self.browser.click(&format!(".mutants a[href$='={mutant}']"));
            self.shows("[data-page=run] .broken", "as a result");
            self.browser.click(".toggle-futures");
            self.shows(".endings td:last-child", "holds in every state");
            assert_eq!(self.count(".endings td:last-child .broken"), 0);
            self.browser.click(".home");
            self.shows("[data-page=start]", "");
        }
        self.open("#/steps?open=forget-vote-on-restart");
        self.browser.click(".toggle-futures");
        self.shows(".futures h3", "the first difference is in step 6.");
        self.shows(
            ".futures td:last-child",
            "The message arrives, and changes nothing",
        );
        self.browser.keep(&format!("{}-futures", self.host));
        self.browser.click(".futures thead a");
        self.shows(".explored h3", "The protocol in");
        self.shows("#place", "step 8 of 8");
    }

    fn the_picture_takes_clicks(&self) {
        self.open("#/steps?open=vote-not-persisted");
        for (control, step) in [
            ("#first", 0),
            ("#next", 1),
            ("#last", 11),
            ("#back", 10),
            ("[data-step='5']", 5),
        ] {
            self.browser.click(control);
            self.shows("#place", &format!("step {step} of 11"));
        }
        self.browser.click("g[data-choice] circle");
        self.shows(".is-selected-state", "n0 → n2: RequestVote");
        self.browser.press(ARROW_LEFT);
        self.shows("#place", "step 5 of 6");
        self.browser.press(END);
        self.shows("#place", "step 6 of 6");
        self.browser.click(".note.arrived");
        self.shows(".note:focus small", "n0 → n2: RequestVote e1 last e0:0");
        self.browser.click(".note:has([data-choice])");
        self.shows("#place", "step 6 of 6");
        self.browser.click(".note:focus [data-choice]");
        self.shows("#place", "step 7 of 7");
        self.open("#/steps/0?scope=server");
        self.browser.click(".choices button");
        self.shows(".sentence", "put k=v0");
        let stepping = "[element('#play').click(), location.hash, element('#play').textContent].join()";
        assert!(
            self.browser
                .value(stepping)
                .to_string()
                .ends_with("offset=1,Pause\"")
        );
        self.shows("#play", "Play");
        self.shows("#place", "step 1 of 1");
        self.open("#/steps?open=append-acknowledged-before-sync");
        self.browser.click(".story a");
        self.shows(".note.wrong", "Ack up to index 2");
    }

    fn the_picture_is_true(&self) {
        self.open("#/steps?open=newcomer-not-awaited");
        self.shows(".picture .named", "to client: acknowledged");
        self.shows(".note:has([data-choice])", "Append");
        assert_eq!(
            self.browser
                .value("/never delivered|Searching/.test(document.body.innerText)"),
            false
        );
        self.browser.look(700, 768, true);
        self.open("#/steps?open=early-vote-request");
        self.shows("[data-name=n1]", "has failed");
        assert_eq!(self.count(".picture .crash"), 1);
        let is_in_sight = "element('.nodes').getBoundingClientRect().bottom < innerHeight";
        assert_eq!(
            self.browser.value(&format!("{is_in_sight} && !({SIDEWAYS})")),
            true
        );
        self.browser.keep(&format!("{}-narrow", self.host));
        self.browser.look(1366, 768, false);
    }

    fn expressions_are_shown_and_found(&self) {
        self.open("#/steps/0/0?scope=tiny");
        self.ask("<img src=jk>", "#show");
        self.shows("#said.error", "<img src=jk>");
        self.ask("'<img src=x>' + n0.role", "#show");
        self.shows(".picture .value", "src=x>follower");
        self.shows(".picture .value", "src=x>candidate");
        assert_eq!(self.count("img, image"), 0);
        self.ask("acks.size() > 0", "#find");
        self.shows("#said", "Found after 10 more steps, from step 1");
        self.open(self.browser.value("location.hash").as_str().expect("it is text"));
        self.shows(".picture .value", "acks.size() > 0 = true");
        self.ask("writes == 2", "#find");
        self.shows("#said", "True in none");
        self.browser.click("#renew");
        self.shows("#place", "step 12 of 12");
    }

    fn a_search_ends_or_is_stopped(&self) {
        self.open("#/steps/0?scope=storm");
        self.ask("writes > 99", "#find");
        self.shows("#said", "a second");
        self.browser.click("#stop");
        self.shows("#said", "The search was stopped after");
        self.browser.click("nav button");
        self.shows("#said", "a second");
        self.browser.click("#stop");
        self.shows("nav", "Cut off");
        // This mutant fails an assertion, which WebAssembly has to survive.
        self.open("#/steps?open=compacts-unapplied");
        self.shows(".broken", "fails an assertion");
        self.browser.click("nav button");
        self.shows("nav", "Counterexample found");
        self.open("#/steps/0?scope=tiny");
        self.browser.click("nav button");
        let tiny = Cluster::new(scopes::find("tiny").expect("it is a scope"), &Correct);
        let unique = check::exhaust(tiny, 1, |_| {}).unique;
        self.shows(
            "#said",
            &format!("all {},{:03} unique states", unique / 1000, unique % 1000),
        );
    }

    fn a_guarantee_gets_its_verdict(&self) {
        self.open("#/steps?guarantee=read-your-writes");
        self.shows(".result", "Checking now");
        // The whole guarantee takes long, so only one scope is left.
        self.browser.value(
            "searching.abort(), document.querySelectorAll('.scopes tr')
                .forEach((row) => row.querySelector('a').textContent === 'tiny' || row.remove()),
            checkGuarantee(element('#guarantee'))",
        );
        let tiny = Cluster::new(scopes::find("tiny").expect("it is a scope"), &Correct);
        let unique = check::exhaust(tiny, 1, |_| {}).unique;
        self.shows(
            ".result.holds",
            &format!("all {},{:03} states", unique / 1000, unique % 1000),
        );
    }

    fn files_and_wrong_links_are_answered(&self) {
        self.open("");
        let choose = |file| {
            self.browser
                .type_into("#file", &traces().join(file).display().to_string())
        };
        choose(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"));
        self.shows("#problem", "not a trace");
        choose("mutants/heartbeat-hides-a-gap.trace");
        self.shows(".banner .cycle", "can repeat for ever");
        for (hash, problem) in [
            (
                "#/steps/0/99?scope=tiny",
                "step 1 of this address is not possible",
            ),
            ("#/steps/0?scope=%3Cimg%3E", "unknown scope \"<img>\""),
            ("#/steps/0/x?scope=tiny", "the address is damaged"),
        ] {
            self.open(hash);
            self.shows("#problem", problem);
        }
    }

    /// The address of a trace, what the page shows there, and both futures.
    fn shown(&self, file: &Path) -> Value {
        let text = Value::from(std::fs::read_to_string(file).expect("it can be read"));
        self.browser.value(&format!(
            "ask({{ask: 'read', name: '', text: {text}}}).then(async (address) => {{
                history.replaceState(null, '', address);
                await route();
                if (element('#problem').textContent) throw new Error(element('#problem').textContent);
                const futures = document.querySelector('.toggle-futures') && ask({{ask: 'futures', now: 0}}, here);
                return [address, element('main').innerHTML, await futures];
            }})"
        ))
    }
}

#[test]
fn the_servers_page_can_be_asked() {
    let Some(browser) = Browser::start() else { return };
    let explorer = Explorer::start(&[]);
    let page = Page {
        browser: &browser,
        address: explorer.address.clone(),
        host: "server",
    };
    page.works();
}

#[test]
#[ignore = "needs the file that model/page/build.py builds: .ci/page runs both"]
fn the_file_does_what_the_server_does() {
    let browser = &Browser::start().expect("there is a browser");
    let address = concat!(
        "file://",
        env!("CARGO_MANIFEST_DIR"),
        "/../../target/page/site/index.html"
    );
    let page = Page {
        browser,
        address: address.to_owned(),
        host: "file",
    };
    page.works();

    let folders = ["mutants", "witnesses", "saved"];
    let files = folders
        .map(|folder| file::files(&traces().join(folder)).unwrap())
        .concat();
    assert!(files.len() > 250);
    page.open("");
    let in_the_file = Vec::from_iter(files.iter().map(|file| page.shown(file)));
    let requests = "performance.getEntriesByType('resource').filter((it) => !/^(blob|data):/.test(it.name))";
    assert_eq!(browser.value(&format!("{requests}.length")), 0);
    page.shows("#licences h3", "stateright");

    let explorer = Explorer::start(&[]);
    let page = Page {
        browser,
        address: explorer.address.clone(),
        host: "server",
    };
    page.open("");
    for (file, expected) in files.iter().zip(in_the_file) {
        assert_eq!(page.shown(file), expected, "{}", file.display());
    }
}
