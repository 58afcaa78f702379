//! Browser tests of the sandbox, the lessons and "Run on to the harm", both served and as a standalone HTML
//! file.

use crate::SIDEWAYS;
use crate::asking::Page;
use crate::driver::ARROW_LEFT;
use serde_json::json;

const TAB: char = '\u{e004}';
const ENTER: char = '\u{e007}';
const ARROW_RIGHT: char = '\u{e014}';

/// The parts that a lesson's sentence points at, and that are outside the window or behind a phone's buttons.
const OUT_OF_SIGHT: &str = "[...document.querySelectorAll('#sentence, .pointed, .pointed .note')]
.filter((it) => {
    const box = it.getBoundingClientRect();
    const bottom = innerWidth > 760 ? innerHeight : element('.paging').getBoundingClientRect().top;
    return !box.height || box.top < 0 || box.bottom > bottom || box.right > innerWidth;
}).map((it) => it.outerHTML)";

impl Page<'_> {
    pub fn plays(&self) {
        for (width, height) in [(390, 844), (1366, 768)] {
            self.browser.look(width, height, false);
            self.browser.reduce_motion();
            self.four_clicks_read_a_value_from_the_next_leader(width);
            self.a_counterexample_runs_on_to_its_harm(width);
            self.each_lesson_ends_in_harm_and_in_the_sandbox(width);
        }
        self.keys_turn_the_sentences_of_a_lesson();
        self.a_bug_is_switched_on_and_found();
        self.a_long_game_opens_among_staterights_steps();
        self.the_slider_shows_decisions_and_a_click_goes_on_from_there();
        self.browser.look(1366, 768, false);
        self.a_kill_interrupts_the_animation_of_a_put();
        self.the_keyboard_pauses_steps_and_undoes();
    }

    /// Clicks, and waits until one of the elements `shown` has `text`.
    fn after(&self, clicked: &str, shown: &str, text: &str) {
        self.browser.click(clicked);
        self.shows(shown, text);
    }

    fn fits(&self, name: &str, width: u32) {
        assert_eq!(self.browser.value(SIDEWAYS), false, "{name} at {width}");
        self.browser.keep(&format!("{}-{name}-{width}", self.host));
    }

    fn four_clicks_read_a_value_from_the_next_leader(&self, width: u32) {
        self.open("");
        self.shows("html[lang=en] title", "KataKV");
        self.shows("#start > p", "Raft's term");
        let cards = "[...document.querySelectorAll('.card')]";
        let in_view = format!("{cards}.filter((it) => it.getBoundingClientRect().bottom < innerHeight)");
        assert_eq!(self.browser.value(&format!("{in_view}.length")), 4);
        self.after("#put-quorum", ".client", "session token: e1:2");
        self.after("[data-do=kill-n0]", "#n0", "down");
        self.after("#wait", "#n2", "leader, serves");
        self.after("[data-do=get-n2]", ".client", "n2: v0");
        self.open(self.browser.value("location.hash").as_str().expect("it is text"));
        self.shows(".client", "n2: v0");
        self.fits("sandbox", width);
    }

    fn a_counterexample_runs_on_to_its_harm(&self, width: u32) {
        self.open("#/steps?open=vote-without-freshness");
        self.fits("counterexample", width);
        self.after(".run-on", ".harm", "An acknowledged write is gone");
        self.shows(".ending .broken", "LOST");
        self.shows(".ending .holds", "v0");
        assert_eq!(self.count(".common:not([open])"), 1);
        assert_eq!(self.count("details[open] .picture"), 2);
        assert_eq!(
            self.browser
                .value("element('.ending').getBoundingClientRect().bottom < innerHeight"),
            true
        );
        self.fits("harm", width);
        self.after("#futures", ".client", "LOST");
    }

    fn each_lesson_ends_in_harm_and_in_the_sandbox(&self, width: u32) {
        self.open("#/play?lesson=1");
        for lesson in 1..=7 {
            self.shows(".lesson.correct h2", &format!("{lesson}. "));
            let count = self.count(".progress a").as_u64().expect("it is a number");
            for sentence in 1..=count {
                self.shows(".lesson:has(.pointed) .paging", &format!("{sentence} of {count}"));
                assert_eq!(
                    self.browser.value(OUT_OF_SIGHT),
                    json!([]),
                    "{lesson}.{sentence} at {width}"
                );
                if sentence == count {
                    self.shows(".lesson.wrong .harm", "");
                    self.fits(&format!("lesson-{lesson}"), width);
                }
                self.browser.press(ARROW_RIGHT);
            }
        }
        self.shows(".caption", "n0 leads");
    }

    fn keys_turn_the_sentences_of_a_lesson(&self) {
        self.open("#/play?lesson=3&scene=1");
        self.shows(".pointed[data-name=n2-timer]", "has fired");
        assert_eq!(self.count("#sandbox button"), 0);
        self.browser.press(ARROW_LEFT);
        self.shows(".pointed[data-name=n2-timer]", "is running");
        self.after("#backward", ".pointed[data-name=n1-timer]", "has fired");
        self.browser.press(ENTER);
        self.shows(".pointed[data-name=n0]", "down");
        self.after("#onward", ".pointed[data-name=n1-n2]", "PreVote");
        self.after("#to-sandbox", "#n1", "pre-candidate");
        self.after("#wait", ".caption", "leads.");
        self.open("#/play?lesson=3&sentence=99");
        self.shows("#problem", "no such sentence");
    }

    fn a_bug_is_switched_on_and_found(&self) {
        self.open("#/play?do=isolate-n2_put-quorum");
        self.after(
            "option[value*=no-token-check]",
            ".verdict .broken",
            "read your writes",
        );
        self.after("#break", ".harm", "A read is stale");
        self.after("#futures", ".ending .holds", "n0: v0");
        self.open("#/play?do=%3Cimg%3E");
        self.shows("#problem", "“<img>” is no action");
    }

    fn a_long_game_opens_among_staterights_steps(&self) {
        self.open(&format!("#/play?do={}", "timeout_".repeat(14)));
        self.after("#as-steps", "#place", "step 70 of 70");
        self.after("#first", "#place", "step 0 of 70");
        self.shows("nav ul a", "n2 hears no leader");
        self.after("#next", ".is-selected-state", "n0 sends heartbeats");
        self.after("#play-on", ".packet", "Heartbeat");
    }

    fn slide_to(&self, step: usize, caption: &str) {
        self.browser.value(&format!(
            "Object.assign(slider(), {{value: {step}}}).dispatchEvent(new Event('input', {{bubbles: true}}))"
        ));
        self.shows(".caption", caption);
    }

    fn the_slider_shows_decisions_and_a_click_goes_on_from_there(&self) {
        self.open("#/play?do=timeout-n1_kill-n2");
        self.slide_to(3, "n2 does not grant n1 a pre-vote: it still takes n0");
        self.slide_to(1, "n1 sends PreVote to n0 and n2");
        self.after("#step", ".caption", "2. n1 → n0");
        self.after("[data-do=kill-n2]", ".turns", "3. n2 crashes");
        self.open("#/steps?open=vote-without-freshness");
        self.after("#play-on", ".verdict .broken", "is violated");
        self.slide_to(1, "1. ");
        self.after("[data-do=kill-n2]", ".turns", "2. n2 crashes");
    }

    fn a_kill_interrupts_the_animation_of_a_put(&self) {
        self.open("");
        // The observer clicks in the first frame, however slow the machine is.
        self.browser.value(
            "new MutationObserver((_, it) => \
             frame && (it.disconnect(), element('[data-do=kill-n0]').click()))\
             .observe(element('#sandbox'), {childList: true, subtree: true})",
        );
        self.after("#put-quorum", ".client", "level quorum → n0 is down");
    }

    fn the_keyboard_pauses_steps_and_undoes(&self) {
        let press = |id: &str| {
            while self.browser.value("document.activeElement.id") != id {
                self.browser.press(TAB);
            }
            self.browser.press(ENTER);
        };
        self.open("");
        press("pause");
        press("put-quorum");
        self.shows(".caption", "Paused after step 1.");
        assert_eq!(self.browser.value("document.activeElement.id"), "put-quorum");
        assert_eq!(self.count(".packet"), 2);
        self.after("#step", ".caption", "Paused after step 2.");
        // An observer sees every frame, however slow the machine is.
        self.browser.value(
            "new MutationObserver(() => window.hasMoved ||= \
             document.querySelector('.arrives')?.getAnimations().length > 0)\
             .observe(element('#sandbox'), {childList: true, subtree: true})",
        );
        self.after("#pause", ".caption", "n0 leads");
        assert_eq!(self.browser.value("window.hasMoved"), true);
        press("undo");
        self.shows(".client", "session token: empty");
    }
}
