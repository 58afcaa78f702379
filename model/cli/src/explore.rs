//! Shows what a user's own checker has found in the Explorer.

use crate::expression::Cel;
use katakv_model_actors::{Action, Cluster, State, properties, scopes};
use katakv_model_process::terminal::say;
use katakv_model_search::own::{Condition, Language, Moment, Own, Shown, Trouble};
use katakv_model_search::shortest;
use katakv_model_trace::{Claimed, Question, Trace, own_model};
use katakv_model_ui::explore::Setting;
use katakv_model_ui::explore::server::{STATES_MAX, Server};
use stateright::{Checker, Expectation, Model, Property};
use std::sync::Arc;

/// Serves the Explorer at `port` of the loopback interface until the process ends, and prints its address. Port 0 is any free one.
///
/// The page opens at the end of the counterexample or the example that `checker` has for `property`. Stateright keeps the last
/// one that it finds, so this looks for a shortest one first.
///
/// # Errors
/// If there is no such property, the checker has no discovery for it, or the port cannot be used.
pub fn explore(checker: &impl Checker<Cluster>, property: &'static str, port: u16) -> Result<(), String> {
    let names = Vec::from_iter(checker.model().properties().iter().map(|it| it.name));
    if !names.contains(&property) {
        return Err(format!(
            "there is no property “{property}”, but only: {}",
            names.join(", ")
        ));
    }
    let found = checker
        .discovery(property)
        .ok_or_else(|| format!("the checker has found no counterexample or example for “{property}”"))?;
    let mut cluster = checker.model().fresh();
    cluster.scope = scopes::with_full_name(cluster.scope);
    let mut own = cluster.additions.properties.iter();
    let question = own
        .find(|it| it.name == property)
        .and_then(|it| match it.expectation {
            Expectation::Always => Some(Question::Always(property.to_owned())),
            Expectation::Sometimes => Some(Question::Find(property.to_owned())),
            Expectation::Eventually => None,
        });
    let steps = shortest_path(&cluster, property).unwrap_or_else(|| found.into_actions());
    let language = Box::leak(Box::new(OwnProperties(cluster.additions.properties.clone())));
    let setting = Setting::new(&language.invariants());
    let scope = cluster.scope.name;
    let rules = cluster
        .additions
        .changes_steps()
        .then(|| own_model::register(cluster));
    let mut claimed = Claimed::from(Trace::new(scope, rules.as_deref(), steps));
    claimed.claim.question = question;
    let server = Server {
        port,
        states_max: STATES_MAX,
        ready: |address: &str| say(format_args!("Open {address}\nEnd it with Ctrl-C.")),
    };
    server
        .of_protocol(Some((&claimed, setting)), language)
        .map_err(|error| error.to_string())
}

/// Searches for a shortest path to a discovery for the property called `name`. Returns `None` if the search
/// gives up, or if no single state decides the property.
fn shortest_path(cluster: &Cluster, name: &str) -> Option<Vec<Action>> {
    let search = |is_goal: &dyn Fn(&State) -> bool| {
        Some(shortest::search(cluster, shortest::UNIQUE_MAX, is_goal).found?.0)
    };
    if let Some(own) = cluster.additions.properties.iter().find(|it| it.name == name) {
        return match own.expectation {
            Expectation::Always => search(&|state| !(own.condition)(cluster, state)),
            Expectation::Sometimes => search(&|state| (own.condition)(cluster, state)),
            Expectation::Eventually => None,
        };
    }
    let bits = cluster.listed().bits_of(name)?;
    search(&|state| properties::violated(cluster, state) & bits != 0)
}

/// A [`Language`] that accepts the names of a user's properties as well as CEL expressions.
struct OwnProperties(Vec<Property<Cluster>>);

impl OwnProperties {
    /// The user's `Always` properties. The Explorer must check all of them, or it could say "Safety holds"
    /// although one is violated.
    fn invariants(&self) -> Own {
        let invariants = self.0.iter().filter(|it| it.expectation == Expectation::Always);
        Own {
            always: invariants.filter_map(|it| self.named(it.name, false)).collect(),
            ..Own::default()
        }
    }

    fn named(&self, name: &str, is_negated: bool) -> Option<Arc<dyn Condition>> {
        let property = self.0.iter().find(|it| it.name == name)?.clone();
        Some(Arc::new(OwnProperty { property, is_negated }))
    }
}

impl Language for OwnProperties {
    fn condition(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String> {
        self.named(text, false)
            .map_or_else(|| Cel(&[]).condition(text, names), Ok)
    }

    fn negation(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String> {
        self.named(text, true)
            .map_or_else(|| Cel(&[]).negation(text, names), Ok)
    }

    fn value(&self, text: &str) -> Result<Shown, String> {
        let Some(condition) = self.named(text, false) else {
            return Cel(&[]).value(text);
        };
        Ok(Arc::new(move |moment| Ok(condition.is_true(moment)?.to_string())))
    }
}

/// A user's Stateright property as a [`Condition`]. It switches off no reduction, because the user's scope
/// says which ones are on.
struct OwnProperty {
    property: Property<Cluster>,
    is_negated: bool,
}

impl Condition for OwnProperty {
    fn text(&self) -> &str {
        self.property.name
    }

    fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble> {
        Ok((self.property.condition)(moment.cluster, moment.state) != self.is_negated)
    }
}
