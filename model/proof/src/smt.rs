//! Translates the protocol into queries for z3, in SMT-LIB.
//!
//! z3 gets a field `n.log` as a relation `has_log(n, n.log)`. It may assume only that a node has at most one
//! log, and that each constant of the query has one. That is weaker than the truth, so the proof is sound.
//!
//! To *find* a state, z3 is faster in a *small world*: a finite model in which every value has a name, and no
//! quantifier is needed.

use super::syntax::{Action, Formula, Operator, Protocol, Sort, Symbol, Term, Update, Variable};
use std::collections::BTreeSet;

/// What is assumed, and what is to be shown.
#[derive(Clone, Copy)]
pub(super) enum Case<'a> {
    /// The invariants hold in the first state.
    Start,
    /// An action preserves the invariants.
    Action(&'a Action),
    /// The invariants imply the promises.
    Promises,
}

/// Writes the questions of one case.
#[derive(Clone, Copy)]
pub(super) struct Writer<'a> {
    pub(super) protocol: &'a Protocol,
    pub(super) case: Case<'a>,
    /// The number of entries in a small world. `None` for the unbounded proof.
    pub(super) entries: Option<usize>,
}

/// The state in which a term is evaluated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum When {
    Before,
    /// The formula is about the state in which the action begins. The action's parameters are
    /// the constants `$a`, `$x` and so on.
    InAction,
    After,
}

fn call(function: &str, arguments: &[String]) -> String {
    match arguments {
        [] => function.to_owned(),
        _ => format!("({function} {})", arguments.join(" ")),
    }
}

/// The nodes of a small world. Its quorums are their majorities.
pub(super) const NODES: [&str; 3] = ["n0", "n1", "n2"];

/// The Cartesian product of `lists`.
pub(super) fn cartesian_product(lists: impl Iterator<Item = Vec<String>>) -> Vec<Vec<String>> {
    lists.fold(vec![Vec::new()], |tuples, list| {
        let longer = |tuple: Vec<String>| {
            list.iter()
                .map(move |each| [&tuple[..], std::slice::from_ref(each)].concat())
        };
        tuples.into_iter().flat_map(longer).collect()
    })
}

/// The name of a symbol in z3.
fn name(symbol: &Symbol) -> String {
    format!("{}{}", if symbol.is_field { "has_" } else { "the_" }, symbol.name)
}

impl<'a> Writer<'a> {
    pub(super) fn action(self) -> Option<&'a Action> {
        match self.case {
            Case::Action(action) => Some(action),
            Case::Start | Case::Promises => None,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self.case {
            Case::Start => "(the start)",
            Case::Action(action) => action.name,
            Case::Promises => "(the promises)",
        }
    }

    /// This writer for a small world with `entries` entries.
    pub(super) fn in_small_world(self, entries: usize) -> Writer<'a> {
        Writer {
            entries: Some(entries),
            ..self
        }
    }

    /// All values of a sort, in a small world.
    pub(super) fn values(self, sort: Sort) -> Vec<String> {
        let count = match sort {
            // `nobody` comes first, because z3 takes the first value where any will do.
            Sort::Node => return ["nobody"].into_iter().chain(NODES).map(str::to_owned).collect(),
            Sort::Entry => self.entries.unwrap_or_default(),
            Sort::Quorum => NODES.len(),
            _ => 4,
        };
        (0..count).map(|number| format!("{sort:?}{number}")).collect()
    }

    /// Whether z3 gets `symbol` as a relation. That is so for fields, except for Boolean ones and in a small
    /// world.
    fn is_relation(self, symbol: &Symbol) -> bool {
        symbol.is_field && symbol.sort != Sort::Bool && self.entries.is_none()
    }

    /// The action's lemmas. Empty in a small world, where z3 does not need them.
    fn lemmas(self) -> &'a [Formula] {
        let action = self.action().filter(|_| self.entries.is_none());
        action.map_or(&[], |action| &action.lemmas)
    }

    /// The `formulas` that mention a symbol which the action changes. The action cannot affect the
    /// others.
    pub(super) fn affected_formulas(self, formulas: &'a [Formula]) -> Vec<&'a Formula> {
        let changes =
            |goal: &&Formula| self.term(&goal.term, When::After) != self.term(&goal.term, When::Before);
        formulas.iter().filter(changes).collect()
    }

    /// The formulas that must be proved in this case.
    pub(super) fn goals(self) -> Vec<&'a Formula> {
        match self.case {
            Case::Start => self.protocol.invariants.iter().collect(),
            Case::Action(_) => self
                .lemmas()
                .iter()
                .chain(self.affected_formulas(&self.protocol.invariants))
                .collect(),
            Case::Promises => self.protocol.promises.iter().collect(),
        }
    }

    /// The complete query for `goal`. The goal holds if the query is unsatisfiable.
    pub(super) fn obligation(self, goal: &Formula) -> String {
        let is_used = |each: &Formula| {
            goal.layers.is_empty()
                || each
                    .layers
                    .first()
                    .is_none_or(|layer| goal.layers.contains(layer))
        };
        format!(
            "{}\n{}",
            self.assumptions_with(is_used),
            self.assert_violation(goal)
        )
    }

    pub(super) fn assumptions(self) -> String {
        self.assumptions_with(|_| true)
    }

    fn assumptions_with(self, is_used: impl Fn(&Formula) -> bool) -> String {
        let mut lines = Vec::from_iter(Sort::ALL.map(|sort| match self.entries {
            None => format!("(declare-sort {sort:?} 0)"),
            Some(_) => format!(
                "(declare-datatype {sort:?} (({})))",
                self.values(sort).join(") (")
            ),
        }));
        for sort in [Sort::Round, Sort::Entry, Sort::Epoch] {
            lines.push(format!("(declare-fun at_most_{sort:?} ({sort:?} {sort:?}) Bool)"));
        }
        lines.push(
            "(declare-fun in_Entry (Entry Entry) Bool) (declare-fun in_Quorum (Node Quorum) Bool)".into(),
        );
        lines.extend(
            self.protocol
                .symbols
                .iter()
                .map(|symbol| self.declaration(symbol)),
        );
        let state = match self.case {
            Case::Start => &self.protocol.initially,
            _ => &self.protocol.invariants,
        };
        lines.extend(
            self.protocol
                .axioms
                .iter()
                .chain(state.iter().filter(|formula| is_used(formula)))
                .map(|formula| self.assume(formula, When::Before)),
        );
        if let Some(action) = self.action() {
            let parameters = action.constants();
            lines.extend(
                parameters.map(|each| self.declare_constant(&format!("${}", each.letter), each.sort)),
            );
            let equations = action
                .names
                .iter()
                .map(|(_, equation)| self.term(equation, When::InAction));
            lines.extend(equations.map(|equation| format!("(assert {equation})")));
            lines.extend(action.needs.iter().map(|need| self.assume(need, When::InAction)));
            lines.extend(action.updates.iter().map(|update| self.update(action, update)));
        }
        lines.extend(self.entries.map(|_| self.small_world_assertions()));
        lines.join("\n")
    }

    /// Asserts the shape of the small world. Each quorum lacks one node, the first node acts, and epochs and
    /// rounds are ordered by their numbers.
    fn small_world_assertions(self) -> String {
        let mut facts = vec!["(= the_nobody nobody)".to_owned()];
        facts.extend(
            self.action()
                .map(|action| format!("(= ${} n0)", action.parameters[0].letter)),
        );
        for (quorum, absent) in self.values(Sort::Quorum).iter().zip(NODES) {
            let member =
                |node: &String| format!("(= (in_Quorum {node} {quorum}) (distinct {node} {absent} nobody))");
            facts.extend(self.values(Sort::Node).iter().map(member));
        }
        for sort in [Sort::Epoch, Sort::Round] {
            facts.extend(
                self.values(sort)
                    .windows(2)
                    .map(|pair| call(&format!("at_most_{sort:?}"), pair)),
            );
        }
        format!("(assert {})", call("and", &facts))
    }

    /// Asserts that `goal` is false afterwards, for some values of its variables. Each variable becomes a
    /// constant with the same name.
    pub(super) fn assert_violation(self, goal: &Formula) -> String {
        let (known, when) = match self.lemmas().iter().position(|lemma| std::ptr::eq(lemma, goal)) {
            Some(place) => (&self.lemmas()[..place], When::InAction),
            None => (self.lemmas(), When::After),
        };
        let known = String::from_iter(known.iter().map(|lemma| self.assume(lemma, When::InAction)));
        let constants = goal
            .free
            .iter()
            .map(|each| self.declare_constant(&each.letter.to_string(), each.sort));
        // Assert the invariant for these constants explicitly. It is assumed for all values before the
        // action, but most proofs need just this instance, and a solver may take long to try it.
        let is_assumed =
            self.action().is_some() && self.protocol.invariants.iter().any(|it| std::ptr::eq(it, goal));
        let instance = is_assumed.then(|| format!("(assert {})", self.term(&goal.term, When::Before)));
        format!(
            "{known}{}{}\n(assert (not {}))",
            String::from_iter(constants),
            instance.unwrap_or_default(),
            self.term(&goal.term, when)
        )
    }

    /// Declares a constant, and one for each of its fields.
    fn declare_constant(self, constant: &str, sort: Sort) -> String {
        let symbols = self.protocol.symbols.iter();
        let fields = symbols
            .filter(|symbol| self.is_relation(symbol) && symbol.arguments == [sort])
            .map(|field| {
                let value = format!("{constant}.{}", field.name);
                format!(
                    "(declare-const {value} {:?}) (assert ({} {constant} {value}))",
                    field.sort,
                    name(field)
                )
            });
        format!(
            "(declare-const {constant} {sort:?}) {}",
            String::from_iter(fields)
        )
    }

    fn assume(self, formula: &Formula, when: When) -> String {
        let clause = |clause: Term| {
            let is_in_it = |free: &Variable| clause.subterms().contains(&&Term::Variable(*free));
            let free = Vec::from_iter(formula.free.iter().copied().filter(is_in_it));
            format!("(assert {})", self.for_all(&free, &clause, when))
        };
        formula.term.clauses().into_iter().map(clause).collect()
    }

    fn for_all(self, free: &[Variable], term: &Term, when: When) -> String {
        let text = self.term(term, when);
        if free.is_empty() {
            return text;
        }
        if self.entries.is_some() {
            let bindings = |each: &Variable| {
                Vec::from_iter(
                    self.values(each.sort)
                        .iter()
                        .map(|value| format!("({} {value})", each.letter)),
                )
            };
            let instances = cartesian_product(free.iter().map(bindings)).into_iter();
            return call(
                "and",
                &Vec::from_iter(instances.map(|bound| format!("(let ({}) {text})", bound.concat()))),
            );
        }
        let mut bound: BTreeSet<String> = free
            .iter()
            .map(|each| format!("({} {:?})", each.letter, each.sort))
            .collect();
        let mut premises = BTreeSet::from(["true".to_owned()]);
        for part in term.subterms() {
            if let Term::Apply(symbol, arguments) = part
                && let field = &self.protocol.symbols[*symbol]
                && self.is_relation(field)
                && let Some(owner) = arguments[0].variable().filter(|owner| free.contains(owner))
            {
                let value = self.term(part, when);
                premises.insert(format!("({} {} {value})", name(field), owner.letter));
                bound.insert(format!("({value} {:?})", field.sort));
            }
        }
        format!(
            "(forall ({}) (=> {} {text}))",
            String::from_iter(bound),
            call("and", &Vec::from_iter(premises))
        )
    }

    /// Defines a function that maps the updated symbol's arguments and old value to its new value.
    fn update(self, action: &Action, update: &Update) -> String {
        let symbol = &self.protocol.symbols[update.symbol];
        let mut parameters = String::new();
        let mut conditions = vec![self.term(&update.condition, When::InAction)];
        for (place, (argument, sort)) in update.arguments.iter().zip(&symbol.arguments).enumerate() {
            let parameter = match action.wildcard_variable(argument) {
                Some(pattern) => pattern.letter.to_string(),
                None => {
                    conditions.push(format!("(= at{place} {})", self.term(argument, When::InAction)));
                    format!("at{place}")
                }
            };
            parameters += &format!("({parameter} {sort:?})");
        }
        let sort = symbol.sort;
        let value = self.term(&update.value, When::InAction);
        let name = name(symbol);
        let applies = call("and", &conditions);
        format!("(define-fun {name}.new ({parameters}(old {sort:?})) {sort:?} (ite {applies} {value} old))")
    }

    fn term(self, term: &Term, when: When) -> String {
        let all = |terms: &[Term]| Vec::from_iter(terms.iter().map(|term| self.term(term, when)));
        match term {
            Term::Bool(value) => value.to_string(),
            Term::Variable(variable) => self.variable(*variable, when),
            Term::Apply(symbol, arguments) => self.apply(*symbol, all(arguments), when),
            Term::Not(term) => format!("(not {})", self.term(term, when)),
            Term::Binary(operator, sides) => {
                let function = match operator {
                    Operator::And => "and".to_owned(),
                    Operator::Or => "or".to_owned(),
                    Operator::Equal => "=".to_owned(),
                    Operator::AtMost(sort) => format!("at_most_{sort:?}"),
                    Operator::In(sort) => format!("in_{sort:?}"),
                };
                call(&function, &all(&sides[..]))
            }
        }
    }

    fn variable(self, variable: Variable, when: When) -> String {
        let action = self.action().filter(|_| when == When::InAction);
        let is_parameter = action.is_some_and(|action| action.constants().any(|each| each == variable));
        format!("{}{}", if is_parameter { "$" } else { "" }, variable.letter)
    }

    /// The term that applies the symbol with the index `place` to `arguments`.
    pub(super) fn apply(self, place: usize, mut arguments: Vec<String>, when: When) -> String {
        let symbol = &self.protocol.symbols[place];
        let old = match self.is_relation(symbol) {
            true => format!("{}.{}", arguments[0], symbol.name),
            false => call(&name(symbol), &arguments),
        };
        let mut updates = self.action().into_iter().flat_map(|action| &action.updates);
        if when != When::After || updates.all(|update| update.symbol != place) {
            return old;
        }
        arguments.push(old);
        call(&format!("{}.new", name(symbol)), &arguments)
    }

    fn declaration(self, symbol: &Symbol) -> String {
        let name = name(symbol);
        let sort = symbol.sort;
        let arguments = String::from_iter(symbol.arguments.iter().map(|sort| format!("{sort:?} ")));
        match self.is_relation(symbol) {
            false => format!("(declare-fun {name} ({arguments}) {sort:?})"),
            true => format!(
                "(declare-fun {name} ({arguments}{sort:?}) Bool)\n(assert (forall ((of {arguments}) (one {sort:?}) (other {sort:?})) \
             (=> (and ({name} of one) ({name} of other)) (= one other))))"
            ),
        }
    }
}
