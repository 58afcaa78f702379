//! The scopes that a command names, with the bounds of its `--with`.

use super::bounds::{self, ScopeError};
use super::{Guarantee, raised, unused};
use crate::world::scope::Scope;
use katakv_core::Limits;
use katakv_model_process::terminal::note;
use std::collections::BTreeMap;

/// Scopes that a user has chosen.
#[derive(Default)]
pub struct Selection {
    /// The chosen scopes. No built-in scope occurs twice.
    pub scopes: Vec<Scope>,
    /// The guarantees that were named.
    pub guarantees: Vec<&'static Guarantee>,
    /// A sentence, without its full stop, for each bound that some of the scopes do not use.
    pub remarks: Vec<String>,
    /// Whether a scope that contradicts the new bounds keeps its own bounds, instead of causing an error. The
    /// scopes of a guarantee differ so much that few bounds fit them all.
    is_lenient: bool,
    /// The scopes that are here only because the guarantees share them.
    pub shared: Vec<&'static str>,
}

impl Selection {
    /// A selection of scopes that check one thing together. A scope that contradicts new bounds keeps its
    /// own.
    pub fn of(scopes: Vec<Scope>) -> Selection {
        Selection {
            scopes,
            is_lenient: true,
            ..Selection::default()
        }
    }

    /// The scopes of `guarantee` if there is one, or else those that `names` stand for.
    pub fn new(guarantee: Option<&'static Guarantee>, names: &[String]) -> Result<Selection, ScopeError> {
        let selection = match guarantee {
            Some(guarantee) => Selection::of_guarantees(vec![guarantee]),
            None => Selection::named(names)?,
        };
        Ok(selection.with_shared_scopes())
    }

    /// The scopes to replay: as [`Selection::new`], without the shared scopes, and in the order of `names`. The numbers of
    /// generated traces depend on that order.
    pub fn in_order(
        guarantee: Option<&'static Guarantee>,
        names: &[String],
    ) -> Result<Selection, ScopeError> {
        if let Some(guarantee) = guarantee {
            return Ok(Selection::of_guarantees(vec![guarantee]));
        }
        let mut selection = Selection::default();
        for name in names.chunks(1) {
            let named = Selection::named(name)?;
            selection.add(named.scopes);
            selection.guarantees.extend(named.guarantees);
            selection.is_lenient |= named.is_lenient;
        }
        Ok(selection)
    }

    /// Appends the shared scopes of the guarantees, except those that the user has named.
    fn with_shared_scopes(mut self) -> Selection {
        let named = self.scopes.len();
        self.add(Vec::from_iter(
            self.guarantees.iter().flat_map(|it| it.all_scopes()),
        ));
        self.shared = self.scopes[named..].iter().map(|scope| scope.name).collect();
        self
    }

    fn of_guarantees(guarantees: Vec<&'static Guarantee>) -> Selection {
        let mut selection = Selection {
            is_lenient: !guarantees.is_empty(),
            ..Selection::default()
        };
        selection.add(guarantees.iter().flat_map(|it| it.own_scopes()));
        Selection {
            guarantees,
            ..selection
        }
    }

    fn named(names: &[String]) -> Result<Selection, ScopeError> {
        let guarantees = names.iter().filter_map(|name| Guarantee::in_place_of_scope(name));
        let mut selection = Selection::of_guarantees(guarantees.collect());
        let others = names
            .iter()
            .filter(|name| Guarantee::in_place_of_scope(name).is_none());
        let (built_in, own): (Vec<String>, _) = others.cloned().partition(|name| super::is_built_in(name));
        selection.add(super::named(&built_in).expect("they are built in"));
        for name in own {
            selection.scopes.push(super::chosen(&name, "")?);
        }
        Ok(selection)
    }

    fn add(&mut self, scopes: impl IntoIterator<Item = Scope>) {
        for scope in scopes {
            if self.scopes.iter().all(|known| known.name != scope.name) {
                self.scopes.push(scope);
            }
        }
    }

    /// Applies the bounds of a command line. `as_searched` gives the scope that a search will really have, whose
    /// budgets `--from` may raise.
    ///
    /// # Errors
    /// If the bounds are invalid. A bound that a scope cannot use only gets a remark, because scripts loop over bounds.
    pub fn with(
        mut self,
        bounds: &str,
        as_searched: impl Fn(Scope) -> Scope,
    ) -> Result<Selection, ScopeError> {
        let changed = self.apply(bounds)?;
        let given = Vec::from_iter(
            bounds::parse(bounds)?
                .keys()
                .map(|key| bounds::normalize_key(key)),
        );
        let mut scopes_by_key = BTreeMap::<_, Vec<&str>>::new();
        for scope in &changed {
            let fields = scope.fields();
            // A scope file that extends a scope, or takes a server's limits, has not chosen these values.
            let root = super::root(scope);
            let inherited = [
                root,
                Scope {
                    limits: Limits::of_server(),
                    ..root
                },
            ]
            .map(|it| it.fields());
            for (key, needs) in unused::keys(&as_searched(*scope)) {
                let value = bounds::text(&fields[key]);
                let is_given = given.iter().any(|it| it == key);
                let is_off = ["0", "false", "none", "[]"].contains(&&*value) || value.starts_with("[0,[");
                if !is_off && (is_given || inherited.iter().all(|other| other[key] != fields[key])) {
                    scopes_by_key
                        .entry((key, value, needs))
                        .or_default()
                        .push(scope.root_name());
                }
            }
        }
        for ((key, value, needs), scopes) in scopes_by_key {
            let scopes = scopes.join(", ");
            self.remarks.push(format!(
                "`{key}={value}` is not fully used in {scopes}: it needs {needs}"
            ));
        }
        Ok(self)
    }

    /// Removes the shared scopes that the user has not named, and remarks that `flag` is the reason. Each shared scope
    /// just fits its feature. One more epoch or crash can make it too large to search, and a constraint that suits a
    /// guarantee's own scopes can exclude its first state.
    pub fn leave_out_shared_scopes(&mut self, flag: &str) {
        let all = self.scopes.len();
        self.scopes.retain(|scope| !self.shared.contains(&scope.name));
        if self.scopes.len() < all {
            self.remarks.push(format!(
                "`{flag}` is not applied to the scopes that the guarantees share, which are left out. \
                 To apply it to one of them, name that scope alone, without the guarantee"
            ));
        }
    }

    /// Changes the bounds. Returns the scopes that have accepted them.
    fn apply(&mut self, bounds: &str) -> Result<Vec<Scope>, ScopeError> {
        if !bounds.trim().is_empty() {
            self.leave_out_shared_scopes("--with");
        }
        let mut changed = Vec::new();
        let mut refusals = BTreeMap::<String, Vec<&str>>::new();
        let mut adjusted = BTreeMap::<String, Vec<&str>>::new();
        for scope in &mut self.scopes {
            let owners = self
                .guarantees
                .iter()
                .filter(|it| it.scopes.contains(&scope.name));
            let result = match &Vec::from_iter(owners.map(|it| it.own_scopes()[0]))[..] {
                [] => super::with(*scope, bounds).map(|other| (other, Vec::new())),
                firsts => raised::with(*scope, firsts, bounds),
            };
            match result {
                Ok((other, remarks)) => {
                    for remark in remarks {
                        adjusted.entry(remark).or_default().push(scope.root_name());
                    }
                    *scope = other;
                    changed.push(other);
                }
                Err(ScopeError(why)) if self.is_lenient => {
                    refusals.entry(why).or_default().push(scope.root_name())
                }
                Err(error) => return Err(error),
            }
        }
        for (remark, scopes) in adjusted {
            self.remarks.push(format!("{remark} {}", scopes.join(", ")));
        }
        for (why, scopes) in refusals {
            if changed.is_empty() {
                return Err(ScopeError(why));
            }
            self.remarks
                .push(format!("`--with` is not applied to {}: {why}", scopes.join(", ")));
        }
        Ok(changed)
    }

    /// Whether every scope belongs to a guarantee that was named.
    pub fn has_only_guarantees(&self) -> bool {
        self.scopes
            .iter()
            .all(|scope| self.guarantees.iter().any(|it| it.has(scope)))
    }

    /// Prints the remarks to stderr, and returns the scopes.
    pub fn announced(self) -> Vec<Scope> {
        for remark in &self.remarks {
            note(format_args!("note: {remark}."));
        }
        self.scopes
    }
}
