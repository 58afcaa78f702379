//! A user's own question: where is this true? It is the name of a witness, or an expression in
//! [CEL](https://cel.dev) over the [facts] of a state.

use crate::process::memory;
use crate::properties::witnesses::{self, Seen};
use crate::search::progress::{POLL, Progress};
use crate::search::shortest::{self, Visit};
use crate::show::suggest;
use crate::transitions::action::Action;
use crate::transitions::system::System;
use crate::world::facts;
use crate::world::replica::DynRules;
use crate::world::scope::Scope;
use crate::world::state::State;
use cel::parser::{Expression, Parser};
use cel::{Context, Value};
use std::collections::{HashMap, HashSet};
use std::ops::ControlFlow;
use std::thread;
use std::time::Instant;

const BYTES_MAX: usize = 1_000;
const DEPTH_MAX: u16 = 32;

/// Loops in loops over lists multiply. With so few of both, an expression ends soon.
const LOOPS_MAX: usize = 6;
const COMMAS_MAX: usize = 24;
const LOOPS: [&str; 4] = [".all", ".exists", ".map", ".filter"];

/// What can tell one replica from another. Without any of these, a state and its renamings get the same answer.
const NAMES_A_REPLICA: [&str; 8] = ["n0", "n1", "n2", ".id", ".vote", ".leader", ".node", "["];

/// What is wrong with a question, and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct QuestionError(String);

/// What to look for.
pub struct Question {
    asks: Asks,
    names_a_replica: bool,
}

enum Asks {
    Witness(Seen),
    Expression { parsed: Expression, wanted: bool },
}

/// What a search has found.
pub enum Answer {
    /// The shortest path there.
    Found(Vec<Action>),
    /// Every state of the scope was seen: so many.
    Unreachable(usize),
    /// A limit has ended the search here.
    NotExhausted(Progress),
}

impl Question {
    /// Asks where `text` is true.
    pub fn new(text: &str) -> Result<Question, QuestionError> {
        match witnesses::all().find(|witness| witness.name.eq_ignore_ascii_case(text.trim())) {
            Some(witness) => Ok(Question {
                asks: Asks::Witness(witness.seen),
                names_a_replica: false,
            }),
            None => Question::of_expression(text, true),
        }
    }

    /// Asks where the expression is false: for a counterexample to a user's own property.
    pub fn against(property: &str) -> Result<Question, QuestionError> {
        Question::of_expression(property, false)
    }

    fn of_expression(text: &str, wanted: bool) -> Result<Question, QuestionError> {
        let dense: String = text.split_whitespace().collect();
        let loops: usize = LOOPS.iter().map(|word| dense.matches(word).count()).sum();
        if text.len() > BYTES_MAX || loops > LOOPS_MAX || text.matches(',').count() > COMMAS_MAX {
            return Err(QuestionError(format!(
                "an expression has at most {BYTES_MAX} bytes, {LOOPS_MAX} loops and {COMMAS_MAX} commas"
            )));
        }
        let parsed = parse(text).map_err(|errors| {
            let known: Vec<&str> = witnesses::all().map(|witness| witness.name).collect();
            QuestionError(match text.contains(['=', '<', '>', '(', '.', '&', '|']) {
                true => format!("cannot read the expression:\n{errors}"),
                false => suggest::unknown("witness", text, &known, "`katakv-model properties`"),
            })
        })?;
        Ok(Question {
            asks: Asks::Expression { parsed, wanted },
            names_a_replica: NAMES_A_REPLICA.iter().any(|word| dense.contains(word)),
        })
    }

    /// Searches `scope` breadth-first, until one of its limits.
    pub fn ask(
        &self,
        mut scope: Scope,
        rules: &'static DynRules,
        mut progress: impl FnMut(&Progress),
    ) -> Result<Answer, QuestionError> {
        scope.symmetry &= !self.names_a_replica;
        let system = System::new(scope, rules);
        let (context, mut asked) = (Context::default(), HashSet::new());
        let mut is_it = |met: &Visit<'_>| match &self.asks {
            Asks::Witness(Seen::InState(seen)) => Ok(met.is_new && seen(&system, met.state)),
            Asks::Witness(Seen::InStep(seen)) => Ok(met.step.as_ref().is_some_and(|(_, step)| seen(step))),
            // Most states differ from an earlier one only in what is in flight.
            Asks::Expression { parsed, wanted } => Ok(met.is_new
                && asked.insert((met.state.property_digest, met.state.ledger.spent()))
                && evaluate(parsed, &context, &system, met.state)? == *wanted),
        };
        let (started, mut polled) = (Instant::now(), Instant::now());
        let (mut states, mut unique, mut answer) = (0, 0, None);
        shortest::breadth_first(&system, |met| {
            states += 1;
            unique += usize::from(met.is_new);
            answer = is_it(&met)
                .map(|is_it| is_it.then(|| Answer::Found(met.path())))
                .transpose();
            if answer.is_none()
                && (unique > scope.stop.states_max || states % 64 == 0 && polled.elapsed() >= POLL)
            {
                polled = Instant::now();
                let so_far = Progress {
                    unique,
                    states,
                    queue: met.step.as_ref().map(|(from, _)| unique - from),
                    depth: met.path().len(),
                    seconds: started.elapsed().as_secs_f64(),
                    seconds_max: scope.stop.seconds_max,
                    memory_mib: memory::resident_mib(),
                };
                progress(&so_far);
                answer = so_far
                    .exceeds(&scope.stop)
                    .then_some(Ok(Answer::NotExhausted(so_far)));
            }
            match answer {
                Some(_) => ControlFlow::Break(()),
                None => ControlFlow::Continue(()),
            }
        });
        answer.unwrap_or(Ok(Answer::Unreachable(unique)))
    }
}

/// The parser takes much stack for each bracket, so it gets a thread with room for [`BYTES_MAX`] of them.
fn parse(text: &str) -> Result<Expression, String> {
    let text = text.to_owned();
    let parse = move || {
        Parser::new()
            .max_recursion_depth(DEPTH_MAX)
            .parse(&text)
            .map_err(|errors| errors.to_string())
    };
    let thread = thread::Builder::new().stack_size(256 << 20).spawn(parse);
    let parsed = thread.map_err(|error| error.to_string())?.join();
    parsed.unwrap_or_else(|_| Err("the parser has given up".to_owned()))
}

fn evaluate(
    expression: &Expression,
    context: &Context<'_, '_>,
    system: &System,
    state: &State,
) -> Result<bool, QuestionError> {
    let (mut context, references) = (context.new_inner_scope(), expression.references());
    for name in facts::NAMES
        .into_iter()
        .filter(|name| references.has_variable(name))
    {
        context.add_variable_from_value(name, value(facts::of(system, state, name)));
    }
    let why = match context.resolve(expression) {
        Ok(Value::Bool(holds)) => return Ok(holds),
        Ok(_) => "it is neither true nor false".to_owned(),
        Err(error) => error.to_string(),
    };
    let names = facts::NAMES.join(", ");
    Err(QuestionError(format!(
        "cannot evaluate the expression: {why}. The variables are {names}; `katakv-model find --help` has their fields"
    )))
}

/// Every number is an `int`, so that `n0.commit + 1` needs no conversion.
fn value(json: serde_json::Value) -> Value {
    use serde_json::Value as Json;
    match json {
        Json::Null => Value::Null,
        Json::Bool(is) => Value::Bool(is),
        Json::Number(number) => Value::Int(number.as_i64().expect("facts are small integers")),
        Json::String(text) => text.into(),
        Json::Array(values) => Vec::from_iter(values.into_iter().map(value)).into(),
        Json::Object(fields) => {
            let fields = fields.into_iter().map(|(key, field)| (key, value(field)));
            fields.collect::<HashMap<_, _>>().into()
        }
    }
}
