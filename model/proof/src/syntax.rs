//! The language of `protocol.txt`.
//!
//! | line | meaning |
//! |---|---|
//! | `sort Entry x y` | `x` and `y` are variables of this sort |
//! | `given`, `own`, `local`, `fact`, `ghost` | a symbol: see [`Kind`]. Its sort defaults to `Bool` |
//! | `axiom`, `initially` | what is assumed: always, and of the first state |
//! | `action name(a, x)` | a step of the node `a`, for any values of the variables |
//! | `client name(a, x)` | a step of a client that gets a reply of `a`. It changes only ghosts |
//! | `need` | the step is possible only if this is true |
//! | `let y = x.miss` | a name for the lines below, and not a condition |
//! | `hence` | a lemma, from the needs and the invariants. It is proved first, and then helps z3 |
//! | `by logs, votes` | the `hence` above is proved from these layers alone |
//! | `a.log := x`, `add voted(..)` | the changes, all made at once. Each may have an `if` condition |
//! | `invariant`, `promise` | what is proved: by induction, and from the invariants |
//! | `layer votes: logs` | for speed, the invariants below are proved only from each other and these layers |
//!
//! A formula has `not`, `and`, `or`, `->`, `=`, `!=`, `<=`, `<` and `in`. Each variable that its action does
//! not name is universally quantified. There is no other quantifier.

/// The type of a value. The order matters, because a function must lead to a later sort: see
/// [`Symbol::is_field`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sort {
    Round,
    Entry,
    Epoch,
    Quorum,
    Node,
    Bool,
}

impl Sort {
    /// The sorts that a variable can have.
    pub(super) const ALL: [Sort; 5] = [Sort::Round, Sort::Entry, Sort::Epoch, Sort::Quorum, Sort::Node];
}

/// Who can know and change a symbol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A symbol that never changes.
    Given,
    /// A field that each node has, and that only the node's own steps change.
    Own,
    /// A relation that only the steps of its first argument change. The code claims it, as it does a fact.
    Local,
    /// A relation that stays true once it is true.
    Fact,
    /// A symbol that exists only in the proof, and not in the code.
    Ghost,
}

#[derive(Clone, Debug)]
pub(super) struct Symbol {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    /// Whether the symbol is written as a field, like `n.epoch`. Every other function leads from earlier
    /// sorts to a later one. So there are only finitely many terms, and z3 decides each query (stratified
    /// EPR: Padon et al. 2017, *Paxos Made EPR*). A field may lead to any sort, because z3 gets it as a
    /// relation.
    pub(super) is_field: bool,
    pub(super) arguments: Vec<Sort>,
    pub(super) sort: Sort,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Variable {
    pub(super) letter: char,
    pub(super) sort: Sort,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    And,
    Or,
    Equal,
    /// `<=`. This operator and `In` hold the sort of their right side.
    AtMost(Sort),
    In(Sort),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Term {
    Bool(bool),
    Variable(Variable),
    /// A symbol, by its index in `Protocol::symbols`, applied to arguments.
    Apply(usize, Vec<Term>),
    Not(Box<Term>),
    Binary(Operator, Box<[Term; 2]>),
}

impl Term {
    /// This term and all its subterms.
    pub(super) fn subterms(&self) -> Vec<&Term> {
        let inner: &[Term] = match self {
            Term::Bool(_) | Term::Variable(_) => &[],
            Term::Apply(_, arguments) => arguments,
            Term::Not(term) => std::slice::from_ref(term),
            Term::Binary(_, sides) => &sides[..],
        };
        [self]
            .into_iter()
            .chain(inner.iter().flat_map(Term::subterms))
            .collect()
    }

    /// Smaller formulas that together say the same: `a -> b and c` is `a -> b` and `a -> c`.
    pub(super) fn clauses(&self) -> Vec<Term> {
        match self {
            Term::Binary(Operator::And, sides) => sides.iter().flat_map(Term::clauses).collect(),
            Term::Binary(Operator::Or, sides) => {
                let or = |right| Term::Binary(Operator::Or, Box::new([sides[0].clone(), right]));
                sides[1].clauses().into_iter().map(or).collect()
            }
            _ => vec![self.clone()],
        }
    }

    pub(super) fn variable(&self) -> Option<Variable> {
        match self {
            Term::Variable(variable) => Some(*variable),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Formula {
    /// The name of the lemma, invariant or promise, or of the wrong protocol that lacks this condition.
    /// Otherwise empty.
    pub(super) name: &'static str,
    pub(super) text: String,
    pub(super) term: Term,
    /// The variables that are universally quantified.
    pub(super) free: Vec<Variable>,
    /// The layers that the formula's proof may use. An empty list allows all layers. An invariant belongs to
    /// the first layer in its list.
    pub(super) layers: Vec<&'static str>,
}

#[derive(Clone, Debug)]
pub(super) struct Update {
    pub(super) symbol: usize,
    /// The arguments for which the symbol changes. A variable that the action does not name stands for every
    /// value.
    pub(super) arguments: Vec<Term>,
    pub(super) value: Term,
    pub(super) condition: Term,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Action {
    pub(super) name: &'static str,
    /// The first parameter is the node that acts.
    pub(super) parameters: Vec<Variable>,
    pub(super) is_of_client: bool,
    /// The variable of each `let`, with its equation.
    pub(super) names: Vec<(Variable, Term)>,
    pub(super) needs: Vec<Formula>,
    pub(super) lemmas: Vec<Formula>,
    pub(super) updates: Vec<Update>,
}

impl Action {
    /// The variables that have a fixed value in the action: its parameters, and those of its `let` lines.
    pub(super) fn constants(&self) -> impl Iterator<Item = Variable> {
        let named = self.names.iter().map(|(variable, _)| variable);
        self.parameters.iter().chain(named).copied()
    }

    /// Returns the variable if `argument`, of an update, is one that stands for every value.
    pub(super) fn wildcard_variable(&self, argument: &Term) -> Option<Variable> {
        argument
            .variable()
            .filter(|variable| self.constants().all(|constant| constant != *variable))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Protocol {
    pub(super) symbols: Vec<Symbol>,
    pub(super) axioms: Vec<Formula>,
    pub(super) initially: Vec<Formula>,
    pub(super) actions: Vec<Action>,
    pub(super) invariants: Vec<Formula>,
    pub(super) promises: Vec<Formula>,
}

impl Protocol {
    pub(super) fn symbol(&self, name: &str, is_field: bool) -> Option<usize> {
        let is_it = |symbol: &Symbol| symbol.name == name && symbol.is_field == is_field;
        self.symbols.iter().position(is_it)
    }
}
