//! The language of `protocol.txt`.
//!
//! | line | meaning |
//! |---|---|
//! | `sort Entry x y` | `x` and `y` are variables of this sort |
//! | `given`, `own`, `local`, `fact`, `ghost` | a symbol: see [`Kind`]. Without a sort after it, it is true or false |
//! | `axiom`, `initially` | what is assumed: always, and of the first state |
//! | `action name(a, x)` | a step of the node `a`, for any values of the variables |
//! | `client name(a, x)` | a step of a client that gets a reply of `a`. It changes only ghosts |
//! | `need` | the step is possible only if this is true |
//! | `let y = x.miss` | a name for the lines below. It is no condition |
//! | `hence` | what follows from that and the invariants. It is proved first, and then helps z3 |
//! | `by logs, votes` | the `hence` above is proved from these layers alone |
//! | `a.log := x`, `add voted(..)` | what the step changes, perhaps only `if` something is true. All of it at once |
//! | `invariant`, `promise` | what is proved: by induction, and from the invariants |
//! | `layer votes: logs` | the invariants below are proved from each other and from these layers, which is faster than from all |
//!
//! A formula has `not`, `and`, `or`, `->`, `=`, `!=`, `<=`, `<` and `in`. It is meant for all values of those
//! variables that its action does not name. There is no other quantifier.

/// In this order, which functions have to follow: see [`Symbol::is_field`].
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
    /// Those that variables can have.
    pub(super) const ALL: [Sort; 5] = [Sort::Round, Sort::Entry, Sort::Epoch, Sort::Quorum, Sort::Node];
}

/// Who can know and change a symbol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// It never changes.
    Given,
    /// Each node has one, and only its own steps change it.
    Own,
    /// A relation that only the steps of its first argument change. The code claims it, as it does a fact.
    Local,
    /// It never becomes false again.
    Fact,
    /// The code does not have it.
    Ghost,
}

#[derive(Clone, Debug)]
pub(super) struct Symbol {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    /// Whether it is written `n.epoch`. Every other function leads from earlier sorts to a later one. So there are only
    /// finitely many terms, and z3 decides each question (stratified EPR: Padon et al. 2017, *Paxos Made EPR*). A field
    /// may lead anywhere, because z3 gets it as a relation.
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
    /// With the sort of its right side.
    AtMost(Sort),
    In(Sort),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Term {
    Bool(bool),
    Variable(Variable),
    /// A symbol, by its place.
    Apply(usize, Vec<Term>),
    Not(Box<Term>),
    Binary(Operator, Box<[Term; 2]>),
}

impl Term {
    /// Itself and all that is in it.
    pub(super) fn parts(&self) -> Vec<&Term> {
        let inner: &[Term] = match self {
            Term::Bool(_) | Term::Variable(_) => &[],
            Term::Apply(_, arguments) => arguments,
            Term::Not(term) => std::slice::from_ref(term),
            Term::Binary(_, sides) => &sides[..],
        };
        [self]
            .into_iter()
            .chain(inner.iter().flat_map(Term::parts))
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
    /// Of something that is proved, or of a wrong protocol; otherwise empty.
    pub(super) name: &'static str,
    pub(super) text: String,
    pub(super) term: Term,
    /// It is meant for all values of these.
    pub(super) free: Vec<Variable>,
    /// The layers that its proof may use; all, if there is none. An invariant is in the first of them.
    pub(super) layers: Vec<&'static str>,
}

#[derive(Clone, Debug)]
pub(super) struct Update {
    pub(super) symbol: usize,
    /// A variable that the action does not name stands for every value.
    pub(super) arguments: Vec<Term>,
    pub(super) value: Term,
    pub(super) condition: Term,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Action {
    pub(super) name: &'static str,
    /// The first is the node that acts.
    pub(super) parameters: Vec<Variable>,
    pub(super) is_of_client: bool,
    /// What each `let` names, with its equation.
    pub(super) names: Vec<(Variable, Term)>,
    pub(super) needs: Vec<Formula>,
    pub(super) lemmas: Vec<Formula>,
    pub(super) updates: Vec<Update>,
}

impl Action {
    /// The variables that have one value in it.
    pub(super) fn constants(&self) -> impl Iterator<Item = Variable> {
        let named = self.names.iter().map(|(variable, _)| variable);
        self.parameters.iter().chain(named).copied()
    }

    /// The variable that an argument of an update stands for, if it stands for every value.
    pub(super) fn pattern(&self, argument: &Term) -> Option<Variable> {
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
