//! What Stateright's Explorer shows above a state, before its picture.
//!
//! The Explorer's own marks are easily misread. "Safety holds" beside a state means that the *search* has
//! found no violation, not that the property was evaluated in this state; and the search begins only with
//! "Run to completion". So the banner says what holds in the state itself. `search_status.js` adds how far the
//! search is: Stateright writes "Done" and "Safety holds" even if the search was cut off.

use crate::diagram::{self, escape};
use katakv_model_lib::process::text::grouped;
use katakv_model_lib::{Action, State, System, Trace, properties};
use std::fmt::Write;

/// What a person who explores a system should know about it.
#[derive(Clone, Debug)]
pub(crate) struct Banner {
    pub(crate) title: String,
    /// The mutant's mistake, or the scope's description.
    pub(crate) about: String,
    pub(crate) mutant: Option<&'static str>,
    /// The properties that Stateright lists by name.
    pub(crate) properties: Vec<&'static str>,
    /// A search in the Explorer ends after so many states.
    pub(crate) states_max: usize,
}

impl Banner {
    /// The markup above the last of `states`, to which `actions` have led: what holds in it, and a picture of
    /// the path.
    pub(crate) fn page(&self, system: &System, states: &[State], actions: &[Action]) -> String {
        let last = states.last().expect("a path has a state");
        let (title, about) = (escape(&self.title), escape(&self.about));
        // A browser ignores a script that is inserted into a page, but runs this handler.
        let on_load = escape(include_str!("search_status.js"));
        let mut page = format!(
            "<style onload=\"{on_load}\">{STYLE}</style><div class=\"banner\"><h3>{title}</h3><p>{about}</p>"
        );
        for property in properties::ALL {
            if let Some(why) = (property.why)(system, last) {
                let (name, why) = (escape(property.name), escape(&why));
                // Writing to a string cannot fail.
                let _ = write!(
                    page,
                    "<p class=\"broken\">In this state <b>{name}</b> does not hold: {why}.</p>"
                );
            }
        }
        let violated = properties::violated(system, last);
        let which = if violated == 0 { "No" } else { "No other" };
        let path = Trace::new(system.scope.name, self.mutant, actions.to_vec()).with_violations();
        let path: String = path
            .unwrap_or_default()
            .bytes()
            .map(|byte| format!("%{byte:02x}"))
            .collect();
        let _ = write!(
            page,
            "<p class=\"kept\">{which} property is violated in this state: all were evaluated here.</p>\
             <p><a class=\"save\" download=\"path.trace\" href=\"data:text/plain;charset=utf-8,{path}\">Save this \
             path</a>, for <code>katakv-conformance replay --traces path.trace</code>.</p>\
             <p class=\"search\" data-states-max=\"{}\"></p>\
             <p class=\"aside\">On the left is what Stateright's search has found. A tick there says nothing \
             about this state. The search begins with \u{201c}Run to completion\u{201d} and is cut off after {} \
             states.</p></div>",
            self.states_max,
            grouped(self.states_max)
        );
        let steps = format!("{} steps", actions.len());
        let steps = diagram::build_steps(system, states, actions, steps, system.scope.bounds());
        page + &diagram::picture(&steps)
    }
}

/// The controls that it hides are for Stateright's marks on single states. Stateright's path has two items before the
/// first step; they get no number, so that steps have the same numbers everywhere.
const STYLE: &str = "\
    .main-flex-left .heading-with-controls label{display:none}\
    .path-list li:nth-child(-n+2){display:block}\
    .banner{font:14px/1.45 system-ui,sans-serif;white-space:normal;max-width:80ch;padding:2px 8px 8px}\
    .banner h3{margin:4px 0;font-size:16px}.banner p{margin:4px 0}\
    .banner .broken{background:#fdecea;color:#8f1a13;border:1px solid #c0271f;border-radius:6px;\
    padding:5px 9px}.banner .aside{opacity:.75;font-size:12px}.katakv{max-width:100%;height:auto}";
