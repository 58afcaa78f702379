//! An expression in [CEL](https://cel.dev) as a [`Condition`] of a search.
//!
//! | file | what it holds |
//! |---|---|
//! | `variables` | what an expression can see |
//! | `types`, `typing` | the check of names, types and words before the search |
//! | `parts` | the text of a part, and probes for the parts that an evaluation reaches |
//! | `why` | the parts that make an expression true or false, with their values |

mod parts;
mod types;
mod typing;
mod variables;
mod why;

use cel::common::{types::CelBool, value::CowVal};
use cel::context::VariableResolver;
use cel::parser::Parser;
use cel::{Context, IdedExpr, Value};
use katakv_model_actors::world::digest::{digest, mix};
use katakv_model_actors::{Action, Scope, scopes};
use katakv_model_process::{interrupt, panic_guard::guard_panic, suggest};
use katakv_model_search::find::Goal;
use katakv_model_search::own::{Condition, Language, Moment, Shown, Trouble};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::thread;
use std::time::Duration;
use typing::{Kind, Visibility};
use web_time::Instant;

const BYTES_MAX: usize = 1_000;
const DEPTH_MAX: u16 = 32;
const DEPTH_ON_ANY_STACK: usize = 8;
const LOOPS_MAX: usize = 6;
const COMMAS_MAX: usize = 24;
const LOOP_MACROS: [&str; 4] = [".all", ".exists", ".map", ".filter"];

/// The number of slots in [`RESULT_CACHE`].
const CACHE_SLOTS: usize = 1 << 19;

/// A cache of evaluation results. Each slot holds a hash of an evaluation's inputs, with the result in the
/// lowest bit. Hits are common, because most states differ only in fields that an expression does not read.
/// All expressions share the cache, so its size is fixed.
static RESULT_CACHE: [AtomicU64; CACHE_SLOTS] = [const { AtomicU64::new(0) }; CACHE_SLOTS];

static NEXT_ID: AtomicU64 = AtomicU64::new(0);

static FUNCTIONS: LazyLock<Arc<cel::Env>> = LazyLock::new(|| Arc::new(cel::Env::stdlib()));

/// The language CEL. It checks each expression for these scopes, or for any scope if the list is empty.
pub struct Cel<'a>(pub &'a [Scope]);

impl Language for Cel<'_> {
    fn condition(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String> {
        Ok(Arc::new(Expression::new(text, self.0, names)?))
    }

    fn negation(&self, text: &str, names: &[&str]) -> Result<Arc<dyn Condition>, String> {
        let mut expression = Expression::new(text, self.0, names)?;
        expression.is_negated = true;
        Ok(Arc::new(expression))
    }

    fn value(&self, text: &str) -> Result<Shown, String> {
        let expression = Expression::compile(text, self.0, &[], Kind::Any)?;
        Ok(Arc::new(move |moment| {
            // The expression may show a whole node, so compute every field.
            let value = expression.resolve(expression.values(moment, |_| true), moment.time)?;
            Ok(why::literal_text(&value))
        }))
    }
}

/// A parsed expression that has passed the check of its names, types and string constants.
pub struct Expression {
    text: String,
    parsed: IdedExpr,
    probed: IdedExpr,
    depth: usize,
    variables: Vec<String>,
    visibility: Visibility,
    /// Whether the expression may read more of the last step than its kind.
    sees_whole_step: bool,
    is_negated: bool,
    /// The text of each part that can be skipped, and whether an evaluation has reached it.
    probes: Vec<(String, AtomicBool)>,
    /// A unique id, which is hashed into this expression's keys in the shared [`RESULT_CACHE`].
    id: u64,
}

impl Expression {
    /// Parses `text`, and checks it for `scopes`, or for any scope if there is none. If `text` looks like a
    /// name instead of an expression, the error suggests one of `names`.
    pub fn new(text: &str, scopes: &[Scope], names: &[&str]) -> Result<Expression, String> {
        Expression::compile(text, scopes, names, Kind::Condition)
    }

    fn compile(text: &str, scopes: &[Scope], names: &[&str], kind: Kind) -> Result<Expression, String> {
        if text.len() > BYTES_MAX || count_loops(text) > LOOPS_MAX || text.matches(',').count() > COMMAS_MAX {
            return Err(format!(
                "an expression has at most {BYTES_MAX} bytes, {LOOPS_MAX} loops and {COMMAS_MAX} commas"
            ));
        }
        if Goal::named(text).is_some() {
            return Err(format!(
                "“{text}” is a built-in name, not an expression. Every check includes the built-in properties. \
                 To search for this one alone, use “Find from here” or `katakv-model find SCOPE '{text}'`"
            ));
        }
        on_large_stack(|| Expression::parse(text, scopes, names, kind))
            .unwrap_or_else(|| Err("cannot read the expression: the parser has given up".to_owned()))
    }

    fn parse(text: &str, scopes: &[Scope], names: &[&str], kind: Kind) -> Result<Expression, String> {
        let parsed = Parser::new()
            .max_recursion_depth(DEPTH_MAX)
            .parse(text)
            .map_err(|errors| {
                let errors = errors.to_string();
                if errors.contains("Recursion limit") {
                    format!("cannot read the expression: nest it in at most {DEPTH_MAX} levels")
                } else if names.is_empty() || text.contains(['=', '<', '>', '(', '.', '&', '|']) {
                    format!("cannot read the expression:\n{errors}")
                } else {
                    suggest::unknown("name", text, names, "`katakv-model properties`")
                }
            })?;
        let types = variables::types(scopes);
        let visibility = typing::check(&parsed, types.clone(), kind)?;
        let variables = types
            .into_iter()
            .map(|(name, _)| name)
            .filter(|name| parsed.references().has_variable(name))
            .collect();
        let mut probed = parsed.clone();
        let mut probes = Vec::new();
        let depth = parts::add_probes(&mut probed, &mut probes);
        Ok(Expression {
            text: text.to_owned(),
            parsed,
            probed,
            sees_whole_step: text.replace("last.kind", "").contains("last"),
            depth,
            variables,
            visibility,
            is_negated: false,
            probes: probes
                .into_iter()
                .map(|text| (text, AtomicBool::default()))
                .collect(),
            id: NEXT_ID.fetch_add(1, Relaxed),
        })
    }

    fn reads_variable(&self, variable: &str) -> bool {
        self.variables.iter().any(|name| name == variable)
    }

    /// Whether the expression is certain to be true after every message delivery. Evaluates it with only
    /// `last.kind == "deliver"` defined: CEL ignores an undefined value only if it cannot change the result.
    fn holds_after_any_delivery(&self) -> bool {
        let mut context = Context::with_env(Arc::clone(&FUNCTIONS));
        context.add_variable_from_value("last", value(serde_json::json!({"kind": "deliver"})));
        // Do not try expressions with `has`, which would observe the undefined fields, or with many loops,
        // which could take long.
        let is_plain = !self.text.contains("has") && count_loops(&self.text) <= 2;
        is_plain
            && on_large_stack(|| context.resolve(&self.parsed).ok()).flatten()
                == Some(Value::Bool(!self.is_negated))
    }

    /// Switches off the state-space reductions that could change the expression's result:
    ///
    /// - Symmetry, if the expression tells nodes apart or reads `before`. A node must have the same name in
    ///   the states before and after a step.
    /// - The pruning of messages and deliveries without effect, if the expression reads `before` or
    ///   `messages`, or if `sees_deliveries` is set.
    fn disable_reductions(&self, scope: &mut Scope, sees_deliveries: bool) {
        scope.symmetry &= !self.visibility.tells_apart && !self.sees_before();
        if sees_deliveries || self.sees_before() || self.reads_variable("messages") {
            // `scopes::with` adds both settings to the scope's name, so a trace replays with them. It also
            // clears `shows`, the situations that a search must reach, so restore that list.
            let bounds = "drop_dead_messages=false,skip_no_op_deliveries=false";
            *scope = Scope {
                shows: scope.shows,
                ..scopes::with(*scope, bounds).expect("every scope can do without its reductions")
            };
        }
    }

    /// Hashes everything that the expression can read at `moment`.
    fn digest(&self, moment: &Moment<'_>) -> u64 {
        let cluster = moment.cluster;
        let sees_messages = self.text.contains("messages");
        let of_state = |Moment { state, away, .. }: &Moment<'_>| {
            let in_flight = sees_messages.then(|| {
                // The digest of a flagged state says nothing about its messages, so hash them too.
                let whole = state
                    .is_flagged()
                    .then(|| Vec::from_iter(state.network().envelopes().map(ToString::to_string)));
                digest(&(state.digest(), whole))
            });
            let away = away.map(|away| state.canonical_renaming(cluster.scope.symmetry).name(away));
            (state.property_digest(), state.history.spent(), in_flight, away)
        };
        digest(&(
            // The rules are part of the key, because a mutant can give other `answers` about a write in the
            // same state.
            (
                cluster.scope.name,
                std::ptr::from_ref(cluster.rules),
                of_state(moment),
            ),
            self.sees_before().then(|| of_state(&moment.earlier())),
            self.sees_of(moment.last),
        ))
    }

    /// Returns the cached result for the inputs whose digest is `seen`. On a miss, calls `evaluate` and
    /// caches its result.
    fn cached(&self, seen: u64, evaluate: impl FnOnce() -> Result<bool, Trouble>) -> Result<bool, Trouble> {
        let seen = mix([seen, self.id]);
        let slot = &RESULT_CACHE[seen as usize % CACHE_SLOTS];
        match slot.load(Relaxed) ^ seen {
            result @ (0 | 1) => Ok(result == 1),
            _ => evaluate().inspect(|is_true| slot.store(seen ^ u64::from(*is_true), Relaxed)),
        }
    }

    /// The value of each variable of the expression. A node gets only the fields that `is_wanted` accepts.
    fn values(&self, moment: &Moment<'_>, is_wanted: impl Fn(&str) -> bool) -> Vec<serde_json::Value> {
        self.variables
            .iter()
            .map(|name| variables::value(name, moment, &is_wanted))
            .collect()
    }

    /// Whether the expression may read `field`. A comparison of whole nodes needs every field only if it can
    /// involve `before`: two nodes of one state already differ in their ids, but a node and its earlier self
    /// may differ in any field.
    fn may_read_field(&self, field: &str) -> bool {
        self.text.contains(field) || (self.visibility.compares_nodes && self.sees_before())
    }

    fn context<'v>(&self, values: Vec<serde_json::Value>) -> Context<'v, 'v> {
        let mut context = Context::with_env(Arc::clone(&FUNCTIONS));
        for (name, json) in self.variables.iter().zip(values) {
            context.add_variable_from_value(name, value(json));
        }
        context
    }

    fn evaluate(&self, values: Vec<serde_json::Value>, time: Option<Duration>) -> Result<bool, Trouble> {
        match self.resolve(values, time)? {
            Value::Bool(is_true) => Ok(is_true),
            _ => Err(self.error("it is neither true nor false")),
        }
    }

    fn error(&self, why: impl std::fmt::Display) -> Trouble {
        Trouble::Error(format!("cannot evaluate `{}`: {why}", self.text))
    }

    fn resolve(&self, values: Vec<serde_json::Value>, time: Option<Duration>) -> Result<Value, Trouble> {
        let probes = Probes {
            parts: &self.probes,
            started: Instant::now(),
            time,
            is_late: AtomicBool::default(),
        };
        let resolve = || {
            let mut context = self.context(values);
            context.set_variable_resolver(&probes);
            context.resolve(&self.probed)
        };
        let result = match self.depth {
            ..=DEPTH_ON_ANY_STACK => guard_panic(resolve),
            _ => on_large_stack(resolve),
        };
        match result {
            _ if probes.is_late.load(Relaxed) => Err(Trouble::Time),
            Some(result) => result.map_err(|error| self.error(error)),
            None => Err(self.error("it has no value")),
        }
    }
}

impl Condition for Expression {
    fn text(&self) -> &str {
        &self.text
    }

    fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble> {
        let is_true = self.cached(self.digest(moment), || {
            let values = self.values(moment, |field| self.may_read_field(field));
            self.cached(digest(&values), || self.evaluate(values, moment.time))
        })?;
        Ok(is_true != self.is_negated)
    }

    fn why(&self, moment: &Moment<'_>) -> Option<String> {
        let values = self.values(moment, |field| self.may_read_field(field));
        on_large_stack(|| why::explain(&self.parsed, &self.context(values)))?
    }

    fn sees_of(&self, last: Option<&Action>) -> u64 {
        if !self.reads_variable("last") {
            return 0;
        }
        let whole = self
            .sees_whole_step
            .then(|| (last.map(Action::node), variables::delivered_message(last)));
        digest(&(variables::step_kind(last), whole))
    }

    fn sees_before(&self) -> bool {
        self.reads_variable(variables::BEFORE)
    }

    fn fit(&self, scope: &mut Scope) {
        self.disable_reductions(scope, self.reads_variable("last"));
    }

    fn fit_as_invariant(&self, scope: &mut Scope) {
        self.disable_reductions(
            scope,
            self.reads_variable("last") && !self.holds_after_any_delivery(),
        );
    }

    fn never_applied(&self) -> Option<&str> {
        let idle = self
            .probes
            .iter()
            .find(|(_, is_reached)| !is_reached.load(Relaxed));
        idle.map(|(text, _)| text.as_str())
    }
}

fn count_loops(text: &str) -> usize {
    let dense: String = text.split_whitespace().collect();
    LOOP_MACROS.iter().map(|word| dense.matches(word).count()).sum()
}

/// Runs `work` on a large stack, and returns `None` if that fails. CEL needs much stack for each level of
/// nesting, and the threads of a search have little.
fn on_large_stack<T: Send>(work: impl FnOnce() -> T + Send) -> Option<T> {
    // A browser has no threads. The page's module is linked with a large stack.
    if cfg!(target_family = "wasm") {
        return guard_panic(work);
    }
    thread::scope(|threads| {
        thread::Builder::new()
            .stack_size(256 << 20)
            .spawn_scoped(threads, work)
            .ok()?
            .join()
            .ok()
    })
}

/// Resolves the variables that [`parts::add_probes`] has added, during one evaluation.
struct Probes<'a> {
    parts: &'a [(String, AtomicBool)],
    started: Instant,
    time: Option<Duration>,
    is_late: AtomicBool,
}

impl VariableResolver for Probes<'_> {
    fn resolve<'b>(&'b self, variable: &str) -> Option<CowVal<'b, 'b>> {
        match variable {
            parts::HAS_TIME => self.is_late.store(
                self.time
                    .is_some_and(|time| self.started.elapsed() >= time || interrupt::requested()),
                Relaxed,
            ),
            _ => self
                .parts
                .get(variable.strip_prefix('@')?.parse::<usize>().ok()?)?
                .1
                .store(true, Relaxed),
        }
        Some(CowVal::owned(CelBool::from(!self.is_late.load(Relaxed))))
    }
}

/// Converts JSON to a CEL value. Every number becomes an `int`, so that `n0.commit + 1` needs no conversion.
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
