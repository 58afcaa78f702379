//! The page of `serving --explore`.

use crate::driver::{Browser, HOME};
use crate::explorer::Explorer;

fn shows(browser: &Browser, selector: &str, text: &str) {
    browser.wait_for(&format!(
        "document.body.ariaBusy === 'false' && document.querySelector({selector:?})?.innerText.includes({text:?}) === true"
    ));
}

#[test]
fn a_counterexample_names_its_bug_and_its_property_and_marks_the_wrong_step() {
    let Some(browser) = Browser::start() else { return };
    for (mutant, lane, property, correct) in [
        (
            "halt-never-ends",
            "n2",
            "a halt ends with its fault",
            "correct: changes to: healthy",
        ),
        (
            "token-replaces-the-connection",
            "the Redis port",
            "a read includes the connection's writes",
            "correct: asks",
        ),
    ] {
        let explorer = Explorer::of(&["serving", "--explore"], &["--mutant", mutant]);
        browser.look(1366, 768, false);
        browser.open(&explorer.address);
        shows(&browser, ".headline", mutant);
        for title in ["Promised", "What went wrong", "For a client"] {
            shows(&browser, ".story", title);
        }
        shows(&browser, ".heads", lane);
        shows(&browser, ".mistaken", correct);
        shows(
            &browser,
            ".main-flex-left",
            &format!("Violated here: Always {property}"),
        );
        browser.keep(mutant);
        let listed = browser.value("document.querySelector('.main-flex-left').innerText");
        assert!(!listed.to_string().contains("Safety holds"), "{listed}");
        assert_eq!(
            browser.value("document.querySelectorAll('.choices button').length"),
            0
        );

        // Before the mistake nothing is wrong, and another choice leaves the counterexample.
        browser.press(HOME);
        shows(&browser, ".kept", "violates no property");
        browser.click(".choices button:nth-child(2)");
        shows(&browser, "#place", "step 1 of 1");

        browser.look(390, 844, false);
        browser.open(&explorer.address);
        shows(&browser, ".mistaken", correct);
        browser.wait_for("document.documentElement.scrollWidth <= innerWidth");
        browser.keep(&format!("{mutant}-phone"));
    }
}
