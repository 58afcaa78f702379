//! What Stateright's Explorer shows above a state, before its picture.
//!
//! The Explorer's own marks are easily misread. "Safety holds" beside a state means that the *search* has
//! found no violation, not that the property was evaluated in this state; and the search begins only with
//! "Run to completion". So the banner says what holds in the state itself. `search_status.js` adds how far the
//! search is: Stateright writes "Done" and "Safety holds" even if the search was cut off.

use crate::diagram::{self, escape};
use crate::state_panel;
use katakv_model_lib::process::text::grouped;
use katakv_model_lib::{Action, State, System, properties};
use katakv_model_search::liveness::Cycle;
use katakv_model_search::own::Own;
use katakv_model_trace::Trace;
use std::fmt::Write;

/// What a person who explores a system should know about it.
#[derive(Default)]
pub(crate) struct Banner {
    pub(crate) title: String,
    /// The mutant's mistake, or the scope's description.
    pub(crate) about: String,
    pub(crate) mutant: Option<&'static str>,
    /// The properties that Stateright lists by name.
    pub(crate) properties: Vec<&'static str>,
    pub(crate) own: Own,
    /// A search in the Explorer ends after so many states.
    pub(crate) states_max: usize,
}

impl Banner {
    /// The markup above the last of `states`, to which `actions` have led: what holds in it, a picture of
    /// the path, and the state.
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
        let own = self.own.always.iter().filter_map(|property| {
            let alone = Own {
                always: vec![property.clone()],
                only: Vec::new(),
            };
            let violated = alone.violated_in(system, last, actions.last()).transpose()?;
            Some(violated.map_or_else(|why| why, |_| format!("`{}` does not hold", property.text())))
        });
        let own = Vec::from_iter(
            own.chain(
                self.own
                    .constraints()
                    .violated_in(system, last, actions.last())
                    .err(),
            ),
        );
        for why in &own {
            let _ = write!(page, "<p class=\"broken\">In this state: {}.</p>", escape(why));
        }
        if let Some(cycle) = Cycle::of(states, actions) {
            let _ = write!(page, "<p class=\"cycle\">{cycle}</p>");
        }
        let which = if violated == 0 && own.is_empty() {
            "No"
        } else {
            "No other"
        };
        let only = escape(&self.own.restriction());
        let path = Trace::new(system.scope.name, self.mutant, actions.to_vec()).with_violations();
        let path: String = path
            .unwrap_or_default()
            .bytes()
            .map(|byte| format!("%{byte:02x}"))
            .collect();
        let _ = write!(
            page,
            "<p class=\"kept\">{which} safety property is violated in this state: all were evaluated here. \
             <a class=\"save\" download=\"path.trace\" href=\"data:text/plain;charset=utf-8,{path}\">Save this \
             path</a>, for <code>katakv-conformance replay --traces path.trace</code>.</p>\
             <p class=\"search\" data-only=\"{only}\" data-states-max=\"{}\"></p>\
             <p class=\"aside\">On the left is what Stateright's search has found. A tick there says nothing \
             about this state. The search begins with \u{201c}Run to completion\u{201d} and is cut off after {} \
             states.</p></div>",
            self.states_max,
            grouped(self.states_max)
        );
        let steps = format!("{} steps", actions.len());
        let steps = diagram::build_steps(system, states, actions, steps, system.scope.bounds());
        let (picture, state) = (diagram::picture(&steps), state_panel::of(states, actions));
        format!(
            "{page}<div class=\"beside\"><div class=\"picture\">{picture}<div class=\"heads\">{}</div></div>{state}</div>",
            diagram::heads(&steps)
        )
    }
}

const STYLE: &str = include_str!("explorer.css");
