//! A user's own question: where is this true? It is the name of a witness, or an expression in
//! [CEL](https://cel.dev) over the [facts] of a state.

use cel::parser::{Expression, Parser};
use cel::{Context, Value};
use katakv_model_lib::process::suggest;
use katakv_model_lib::properties::witnesses::{self, Witness};
use katakv_model_lib::trace::facts;
use katakv_model_lib::{DynRules, Scope, State, System};
use katakv_model_search::{check::Progress, find};
use std::collections::HashMap;
use std::thread;

#[doc(inline)]
pub use find::Answer;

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
    Witness(&'static Witness),
    Expression { parsed: Expression, wanted: bool },
}

impl Question {
    /// Asks where `text` is true.
    pub fn new(text: &str) -> Result<Question, QuestionError> {
        match witnesses::all().find(|witness| witness.name.eq_ignore_ascii_case(text.trim())) {
            Some(witness) => Ok(Question {
                asks: Asks::Witness(witness),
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
        progress: impl FnMut(&Progress),
    ) -> Result<Answer, QuestionError> {
        scope.symmetry &= !self.names_a_replica;
        let system = System::new(scope, rules);
        match &self.asks {
            Asks::Witness(witness) => Ok(find::witness(&system, witness, progress)),
            Asks::Expression { parsed, wanted } => {
                let context = Context::default();
                let is_it = |state: &State| Ok(evaluate(parsed, &context, &system, state)? == *wanted);
                find::by_facts(&system, is_it, progress)
            }
        }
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
