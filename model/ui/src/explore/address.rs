//! Converts between traces and the Explorer's addresses, such as
//! `#/steps/0/2/1?scope=votes&mutant=vote-not-persisted`.
//!
//! The *path* is Stateright's: 0 for the first state, and then the index of each step among the possible
//! ones. The *setting* after `?` names the model, and the question that is asked of it.

use super::ExploreError;
use super::divergence::Divergence;
use crate::diagram::escape;
use katakv_core::NodeId;
use katakv_model_actors::{Action, Cluster, State, scopes};
use katakv_model_process::text::joined;
use katakv_model_search::own::{Language, Own};
use katakv_model_trace::file::STEPS_MAX;
use katakv_model_trace::{Claim, Claimed, FairRun, Question, Trace, short_text};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stateright::Model;

/// The most expressions in a URL. Every request parses each of them again, and evaluates it at every step.
const EXPRESSIONS_MAX: usize = 64;

/// The part of an address after its path. The address has `scope` and `mutant` as text, and the other fields
/// as JSON.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Setting {
    #[serde(skip_serializing)]
    pub(super) scope: String,
    #[serde(skip_serializing)]
    pub(super) mutant: Option<String>,
    /// The index in [`Cluster::RELEASES`].
    release: usize,
    always: Vec<String>,
    only: Vec<String>,
    question: Option<Question>,
    /// The path after which the faults end.
    faulty: Option<Vec<usize>>,
    away: Option<NodeId>,
    shown: Vec<String>,
    budgets: Option<String>,
    /// The guarantee whose page is shown in place of the path.
    pub guarantee: Option<String>,
    /// The generated test that was opened.
    pub test: Option<String>,
    /// The saved divergence that was opened.
    pub divergence: Option<Divergence>,
}

/// Percent-encodes `text` for an address.
pub(super) fn percent_encoded(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// A link that opens the mutant, witness or test called `name`.
pub(super) fn link_by_name(name: &str, text: &str) -> String {
    format!(
        "<a href=\"#/steps?open={}\">{}</a>",
        percent_encoded(name),
        escape(text)
    )
}

impl Setting {
    /// Creates a setting with a user's own conditions, which a trace does not record.
    pub fn new(own: &Own) -> Setting {
        Setting {
            always: own.always.iter().map(|it| it.text().to_owned()).collect(),
            only: own.only.iter().map(|it| it.text().to_owned()).collect(),
            ..Setting::default()
        }
    }

    pub(super) fn of(scope: &str, mutant: Option<&str>) -> Setting {
        Setting {
            scope: scope.to_owned(),
            mutant: mutant.map(str::to_owned),
            ..Setting::default()
        }
    }

    /// The URL of a sandbox game that plays `commands` from the initial state.
    pub(super) fn game_url(&self, commands: &str) -> String {
        self.address(&[0]).replacen("steps", "play", 1) + "&do=" + commands
    }

    pub(super) fn address(&self, path: &[usize]) -> String {
        let mut address = format!(
            "#/steps/{}?scope={}",
            joined(path, "/"),
            percent_encoded(&self.scope)
        );
        address.extend(
            self.mutant
                .iter()
                .map(|name| format!("&mutant={}", percent_encoded(name))),
        );
        let default = json!(Setting::default());
        for (key, value) in json!(self).as_object().into_iter().flatten() {
            if *value != default[key] {
                address += &format!("&{key}={}", percent_encoded(&value.to_string()));
            }
        }
        address
    }

    pub(super) fn trace_address(&self, claimed: &Claimed, language: &dyn Language) -> Result<String, String> {
        let (world, path) = self.open(claimed, language)?;
        Ok(world.setting.address(&path))
    }

    /// Converts a trace into a [`World`] and a path, under the newest release in which its steps are
    /// possible.
    pub(super) fn open<'a>(
        &self,
        Claimed { trace, claim }: &Claimed,
        language: &'a dyn Language,
    ) -> Result<(World<'a>, Vec<usize>), String> {
        for release in 0..Cluster::RELEASES.len() {
            let setting = Setting {
                scope: trace.scope.clone(),
                mutant: trace.mutant.clone(),
                release,
                question: claim.question.clone(),
                away: claim.run.and_then(|run| run.away),
                shown: claim.shown.clone(),
                budgets: claim.budgets.clone(),
                ..self.clone()
            };
            let mut world = World::new(setting, language)?;
            if let Some(path) = choice_indexes(&world.cluster(&world.own)?, &trace.steps) {
                if let Some(divergence) = &mut world.setting.divergence
                    && divergence.path.is_empty()
                {
                    divergence.path.clone_from(&path);
                }
                world.setting.faulty = claim.run.map(|run| path[..=run.faulty_steps].to_vec());
                return Ok((world, path));
            }
        }
        Err(ExploreError::Replay.to_string())
    }
}

/// A setting whose names are resolved and whose expressions are compiled.
pub(super) struct World<'a> {
    pub(super) setting: Setting,
    pub(super) language: &'a dyn Language,
    /// The user's conditions, and the claim if that is an invariant.
    pub(super) own: Own,
    /// The cluster without the conditions in `own`.
    pub(super) plain: Cluster,
}

impl World<'_> {
    pub(super) fn new(mut setting: Setting, language: &dyn Language) -> Result<World<'_>, String> {
        if setting.always.len() + setting.only.len() + setting.shown.len() > EXPRESSIONS_MAX {
            return Err(format!(
                "the Explorer takes at most {EXPRESSIONS_MAX} expressions: remove some"
            ));
        }
        // Validate the scope first, for an error that names the wrong bound. Loading the trace would only
        // report an unknown scope.
        scopes::by_name(&setting.scope).map_err(|error| error.to_string())?;
        let conditions =
            |texts: &[String]| Result::from_iter(texts.iter().map(|it| language.condition(it, &[])));
        let mut own = Own {
            always: conditions(&setting.always)?,
            only: conditions(&setting.only)?,
            from: Vec::new(),
        };
        if let Some(Question::Always(text)) = &setting.question
            && !setting.always.contains(text)
        {
            // A claim may also name a built-in check.
            own.always.extend(language.condition(text, &[]));
        }
        let of_release = Cluster::RELEASES
            .get(setting.release)
            .ok_or("there is no such release")?;
        let today = Trace::new(&setting.scope, setting.mutant.as_deref(), Vec::new()).cluster();
        let mut plain = of_release(today.map_err(|error| error.to_string())?);
        // An expression about messages needs those that the scope would drop.
        plain.scope = own.fit(plain.scope);
        setting.scope = plain.scope.name.to_owned();
        Ok(World {
            setting,
            language,
            own,
            plain,
        })
    }

    /// Builds the cluster that checks the conditions in `own`.
    pub(super) fn cluster(&self, own: &Own) -> Result<Cluster, String> {
        own.watch(self.plain.fresh(), None)
    }

    pub(super) fn walk(&self, path: &[usize]) -> Result<Walk, String> {
        match path {
            [0, choices @ ..] if choices.len() <= STEPS_MAX => walk(&self.cluster(&self.own)?, choices)
                .map_err(|step| {
                    format!("step {step} of this address is not possible: it may be of another version")
                }),
            _ => Err(format!("a path begins with 0, and has at most {STEPS_MAX} steps")),
        }
    }

    pub(super) fn claimed(&self, path: &[usize]) -> Result<Claimed, String> {
        let setting = &self.setting;
        let faulty = setting.faulty.as_ref().filter(|faulty| path.starts_with(faulty));
        Ok(Claimed {
            trace: Trace::new(&setting.scope, setting.mutant.as_deref(), self.walk(path)?.steps),
            claim: Claim {
                question: setting.question.clone(),
                run: faulty.map(|faulty| FairRun {
                    faulty_steps: faulty.len().saturating_sub(1),
                    away: setting.away,
                    cycle_from: None,
                }),
                shown: setting.shown.clone(),
                budgets: setting.budgets.clone(),
            },
        })
    }

    /// The text of each step of `path`.
    pub(super) fn step_texts(&self, path: &[usize]) -> Result<Value, String> {
        let walk = self.walk(path)?;
        let steps = walk.states.iter().zip(&walk.steps);
        Ok(steps
            .map(|(before, action)| short_text(&self.plain, before, action))
            .collect())
    }

    /// The same answer as that of Stateright's `/.states`, but without a picture for each step that is not
    /// taken.
    pub(super) fn next(&self, path: &[usize]) -> Result<Value, String> {
        if path.is_empty() {
            return Ok(json!([{"actionIndex": 0, "properties": [], "state": self.walk(&[0])?.state}]));
        }
        let walk = self.walk(path)?;
        let steps = walk.next.iter().enumerate();
        let steps = steps.map(|(choice, (action, state))| {
            let text = short_text(&self.plain, walk.end(), action);
            let mut step = json!({"actionIndex": choice, "properties": [], "action": text});
            if let Some(state) = state {
                step["state"] = json!(state);
            }
            step
        });
        Ok(steps.collect())
    }
}

/// The steps of a path, and where they lead. The text of a state is its `Debug` form.
pub(super) struct Walk {
    pub(super) steps: Vec<Action>,
    /// The first state, and the one after each step.
    states: Vec<State>,
    state: String,
    /// Each possible step, and the state after it unless the model ignores the step.
    pub(super) next: Vec<(Action, Option<String>)>,
}

impl Walk {
    pub(super) fn end(&self) -> &State {
        &self.states[self.steps.len()]
    }
}

fn enabled_actions(cluster: &Cluster, state: &State) -> Vec<Action> {
    let mut actions = Vec::new();
    cluster.actions(state, &mut actions);
    actions
}

/// Takes the steps that `choices` select. The error is the number of a step that is not possible.
fn walk(cluster: &Cluster, choices: &[usize]) -> Result<Walk, usize> {
    let mut state = cluster.outset();
    let mut steps = Vec::new();
    let mut states = vec![state.clone()];
    for (number, choice) in (1_usize..).zip(choices) {
        let action = enabled_actions(cluster, &state)
            .into_iter()
            .nth(*choice)
            .ok_or(number)?;
        state = cluster.next_state(&state, action.clone()).ok_or(number)?;
        steps.push(action);
        states.push(state.clone());
    }
    let next = enabled_actions(cluster, &state).into_iter().map(|action| {
        let after = cluster.next_state(&state, action.clone());
        (action, after.map(|after| format!("{after:#?}")))
    });
    Ok(Walk {
        steps,
        states,
        state: format!("{state:#?}"),
        next: next.collect(),
    })
}

fn choice_indexes(cluster: &Cluster, steps: &[Action]) -> Option<Vec<usize>> {
    let mut state = cluster.outset();
    let mut path = vec![0];
    for step in steps {
        path.push(
            enabled_actions(cluster, &state)
                .iter()
                .position(|action| action == step)?,
        );
        state = cluster.next_state(&state, step.clone())?;
    }
    Some(path)
}
