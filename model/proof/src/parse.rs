//! Parses a protocol. Refuses one that z3 might not decide, or that the refinement check could not follow.

use super::syntax::{Action, Formula, Kind, Operator, Protocol, Sort, Symbol, Term, Update, Variable};
use anyhow::{Context, Result, bail, ensure};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub(super) fn parse(text: &'static str) -> Result<Protocol> {
    let mut parser = Parser::default();
    let lines = (1..).zip(
        text.lines()
            .map(|line| line.split('#').next().unwrap_or_default().trim()),
    );
    let lines = Vec::from_iter(lines.filter(|(_, line)| !line.is_empty()));
    for statement in lines.chunk_by(|_, (_, next)| next.starts_with("and ")) {
        let (number, first) = statement[0];
        let more = Vec::from_iter(statement[1..].iter().map(|(_, line)| *line));
        parser
            .statement(first, &more)
            .with_context(|| format!("line {number}"))?;
    }
    Ok(parser.protocol)
}

fn tokens(mut text: &'static str) -> Vec<&'static str> {
    let mut tokens = Vec::new();
    while let Some(first) = text.trim_start().chars().next() {
        text = text.trim_start();
        let word = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
        let length = match word.unwrap_or(text.len()) {
            0 if ["->", "<=", "!=", ":="].iter().any(|pair| text.starts_with(pair)) => 2,
            0 => first.len_utf8(),
            length => length,
        };
        tokens.push(&text[..length]);
        text = &text[length..];
    }
    tokens
}

fn binary(operator: Operator, left: Term, right: Term) -> Term {
    Term::Binary(operator, Box::new([left, right]))
}

fn not(term: Term) -> Term {
    Term::Not(Box::new(term))
}

#[derive(Default)]
struct Parser {
    protocol: Protocol,
    variables: BTreeMap<&'static str, Variable>,
    layers: Vec<&'static str>,
    tokens: VecDeque<&'static str>,
}

impl Parser {
    fn statement(&mut self, line: &'static str, more: &[&'static str]) -> Result<()> {
        let (keyword, rest) = line.split_once(' ').unwrap_or((line, ""));
        let (name, rest) = match keyword {
            "hence" | "promise" | "invariant" => {
                rest.split_once(':').context("a name and a colon are missing")?
            }
            "need" => rest
                .split_once('[')
                .map_or(("", rest), |(rest, name)| (name.trim_end_matches(']'), rest)),
            _ => ("", rest),
        };
        let lines = [&[rest.trim()], more].concat();
        self.tokens = lines.iter().copied().flat_map(tokens).collect();
        let text = lines.join(" ");
        match keyword {
            "sort" => self.declare_variables()?,
            "given" => self.declare(Kind::Given)?,
            "own" => self.declare(Kind::Own)?,
            "local" => self.declare(Kind::Local)?,
            "fact" => self.declare(Kind::Fact)?,
            "ghost" => self.declare(Kind::Ghost)?,
            "action" | "client" => self.begin_action(keyword == "client")?,
            "let" => self.parse_let()?,
            "layer" => self.layers = self.take_remaining_words(),
            "by" => {
                let layers = self.take_remaining_words();
                self.current_action()?
                    .lemmas
                    .last_mut()
                    .context("it follows no `hence`")?
                    .layers = layers;
            }
            "need" | "hence" => {
                let parameters = Vec::from_iter(self.current_action()?.constants());
                let formula = self.formula(name, text, &parameters)?;
                let Action { needs, lemmas, .. } = self.current_action()?;
                if keyword == "need" { needs } else { lemmas }.push(formula);
            }
            "axiom" | "initially" | "promise" | "invariant" => {
                let formula = self.formula(name, text, &[])?;
                match keyword {
                    "axiom" => self.protocol.axioms.push(formula),
                    "initially" => self.protocol.initially.push(formula),
                    "promise" => self.protocol.promises.push(formula),
                    _ => self.protocol.invariants.push(Formula {
                        layers: self.layers.clone(),
                        ..formula
                    }),
                }
            }
            "add" => self.update(true)?,
            _ => {
                self.tokens = tokens(line).into();
                self.update(false)?;
            }
        }
        ensure!(self.tokens.is_empty(), "`{}` is unexpected", self.tokens[0]);
        Ok(())
    }

    fn next(&mut self) -> Result<&'static str> {
        self.tokens.pop_front().context("the line ends too early")
    }

    fn take_remaining_words(&mut self) -> Vec<&'static str> {
        self.tokens
            .drain(..)
            .filter(|token| ![":", ","].contains(token))
            .collect()
    }

    fn consume_if(&mut self, token: &str) -> bool {
        self.tokens.pop_front_if(|next| *next == token).is_some()
    }

    fn expect(&mut self, token: &str) -> Result<()> {
        ensure!(self.consume_if(token), "`{token}` is missing");
        Ok(())
    }

    /// Parses a list of items in parentheses. Returns an empty list if no parenthesis follows.
    fn list<T>(&mut self, item: fn(&mut Parser) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        while self.consume_if(if items.is_empty() { "(" } else { "," }) {
            items.push(item(self)?);
        }
        if !items.is_empty() {
            self.expect(")")?;
        }
        Ok(items)
    }

    fn sort(&mut self) -> Result<Sort> {
        let name = self.next()?;
        let mut sorts = Sort::ALL.into_iter().chain([Sort::Bool]);
        sorts
            .find(|sort| format!("{sort:?}") == name)
            .with_context(|| format!("`{name}` is no sort"))
    }

    fn declare_variables(&mut self) -> Result<()> {
        let sort = self.sort()?;
        for name in self.tokens.drain(..) {
            let letter = name.parse().context("a variable is one letter")?;
            self.variables.insert(name, Variable { letter, sort });
        }
        Ok(())
    }

    fn declare(&mut self, kind: Kind) -> Result<()> {
        let mut owner = (kind == Kind::Own).then_some(Sort::Node);
        if self.tokens.get(1) == Some(&".") {
            owner = Some(self.sort()?);
            self.expect(".")?;
        }
        let name = self.next()?;
        let is_field = owner.is_some();
        let arguments = owner.map_or_else(|| self.list(Parser::sort), |owner| Ok(vec![owner]))?;
        let sort = if self.consume_if(":") {
            self.sort()?
        } else {
            Sort::Bool
        };
        ensure!(
            is_field || arguments.iter().all(|argument| *argument < sort),
            "`{name}` does not lead to a later sort, so z3 might not decide. Make it a field"
        );
        self.protocol.symbols.push(Symbol {
            name,
            kind,
            is_field,
            arguments,
            sort,
        });
        Ok(())
    }

    fn begin_action(&mut self, is_of_client: bool) -> Result<()> {
        let name = self.next()?;
        let parameters =
            self.list(|parser| parser.atom()?.variable().context("a parameter is a variable"))?;
        let is_of_node = parameters.first().is_some_and(|first| first.sort == Sort::Node);
        ensure!(is_of_node, "the first parameter is the node that acts");
        self.protocol.actions.push(Action {
            name,
            parameters,
            is_of_client,
            ..Action::default()
        });
        Ok(())
    }

    /// Parses a `let`. Its equation always has a solution, so the refinement check can ignore it.
    fn parse_let(&mut self) -> Result<()> {
        let variable = self.atom()?.variable().context("a name is a variable")?;
        self.expect("=")?;
        let value = self.atom()?;
        let action = self.current_action()?;
        let mut above = action.needs.iter().chain(&action.lemmas);
        let is_new = action.constants().all(|constant| constant != variable)
            && above.all(|formula| !formula.free.contains(&variable));
        let is_known = value
            .subterms()
            .iter()
            .all(|part| action.wildcard_variable(part).is_none());
        ensure!(
            is_new && is_known && action.updates.is_empty(),
            "`let` gives a new name to a known value, before any change"
        );
        let equation = binary(Operator::Equal, Term::Variable(variable), value);
        action.names.push((variable, equation));
        Ok(())
    }

    fn current_action(&mut self) -> Result<&mut Action> {
        self.protocol
            .actions
            .last_mut()
            .context("it belongs to no action")
    }

    fn update(&mut self, adds: bool) -> Result<()> {
        let Term::Apply(symbol, arguments) = self.atom()? else {
            bail!("only a symbol can change");
        };
        let value = match adds {
            true => Term::Bool(true),
            false => self.expect(":=").and_then(|()| self.atom())?,
        };
        let condition = if self.consume_if("if") {
            self.implication()?
        } else {
            Term::Bool(true)
        };
        let kind = self.protocol.symbols[symbol].kind;
        let action = self.current_action()?;
        let is_allowed = match kind {
            Kind::Ghost => true,
            _ if action.is_of_client => false,
            Kind::Given => false,
            Kind::Own => arguments == [Term::Variable(action.parameters[0])] && condition == Term::Bool(true),
            Kind::Local => arguments.first() == Some(&Term::Variable(action.parameters[0])),
            Kind::Fact => adds,
        };
        ensure!(
            is_allowed,
            "an action sets what its own node has, adds facts, and changes ghosts"
        );
        let is_first = action.updates.iter().all(|update| update.symbol != symbol);
        ensure!(is_first, "an action changes a symbol once");
        action.updates.push(Update {
            symbol,
            arguments,
            value,
            condition,
        });
        Ok(())
    }

    fn formula(&mut self, name: &'static str, text: String, parameters: &[Variable]) -> Result<Formula> {
        let term = self.implication()?;
        let variables: BTreeSet<Variable> = term.subterms().into_iter().filter_map(Term::variable).collect();
        let free = variables
            .into_iter()
            .filter(|variable| !parameters.contains(variable))
            .collect();
        Ok(Formula {
            name,
            text,
            term,
            free,
            layers: Vec::new(),
        })
    }

    fn implication(&mut self) -> Result<Term> {
        let conjunction =
            |parser: &mut Parser| parser.operator_chain("and", Operator::And, Parser::comparison);
        let left = self.operator_chain("or", Operator::Or, conjunction)?;
        Ok(match self.consume_if("->") {
            true => binary(Operator::Or, not(left), self.implication()?),
            false => left,
        })
    }

    fn operator_chain(
        &mut self,
        word: &str,
        operator: Operator,
        part: fn(&mut Parser) -> Result<Term>,
    ) -> Result<Term> {
        let mut term = part(self)?;
        while self.consume_if(word) {
            term = binary(operator, term, part(self)?);
        }
        Ok(term)
    }

    fn comparison(&mut self) -> Result<Term> {
        if self.consume_if("not") {
            return Ok(not(self.comparison()?));
        }
        let left = self.atom()?;
        let is_sign = |token: &mut &str| ["=", "!=", "<=", "<", "in"].contains(token);
        let Some(sign) = self.tokens.pop_front_if(is_sign) else {
            return Ok(left);
        };
        let right = self.atom()?;
        let sort = match &right {
            Term::Variable(variable) => variable.sort,
            Term::Apply(symbol, _) => self.protocol.symbols[*symbol].sort,
            _ => Sort::Bool,
        };
        Ok(match sign {
            "=" => binary(Operator::Equal, left, right),
            "!=" => not(binary(Operator::Equal, left, right)),
            "<=" => binary(Operator::AtMost(sort), left, right),
            "<" => not(binary(Operator::AtMost(sort), right, left)),
            _ => binary(Operator::In(sort), left, right),
        })
    }

    fn atom(&mut self) -> Result<Term> {
        let mut name = self.next()?;
        if name == "(" {
            let term = self.implication()?;
            return self.expect(")").map(|()| term);
        }
        if let Ok(value) = name.parse() {
            return Ok(Term::Bool(value));
        }
        let owner = self.variables.get(name).copied().map(Term::Variable);
        let is_field = owner.is_some();
        let arguments = match owner {
            Some(owner) if self.consume_if(".") => {
                name = self.next()?;
                vec![owner]
            }
            Some(variable) => return Ok(variable),
            None => self.list(Parser::atom)?,
        };
        let symbol = self.protocol.symbol(name, is_field);
        Ok(Term::Apply(
            symbol.with_context(|| format!("`{name}` is not declared"))?,
            arguments,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DECLARED: &str =
        "sort Node a n\nsort Entry x y z\nown log: Entry\nfact said(Entry)\naction act(a, x)\n";

    fn parsed(line: &str) -> Result<Protocol> {
        parse(format!("{DECLARED}{line}").leak())
    }

    #[test]
    fn operators_bind_as_usual() {
        let term = |formula: &str| parsed(&format!("axiom {formula}")).unwrap().axioms.remove(0).term;
        for (short, long) in [
            (
                "not x in y and x = y or x = z",
                "((not (x in y)) and (x = y)) or (x = z)",
            ),
            ("x = y or x = z and y = z", "x = y or (x = z and y = z)"),
            (
                "x = y -> y = z -> x != z",
                "not x = y or (not y = z or not x = z)",
            ),
            ("x < y\n  and y = z", "not y <= x and y = z"),
        ] {
            assert_eq!(term(short), term(long), "{short}");
        }
    }

    #[test]
    fn what_could_not_be_decided_or_followed_is_refused() {
        for (line, error) in [
            ("given parent(Entry): Entry", "might not decide"),
            ("ghost last(Node): Entry", "might not decide"),
            ("n.log := x", "its own node"),
            ("a.log := x if said(x)", "its own node"),
            ("said(x) := false", "adds facts"),
            ("add said(x)\nadd said(y)", "once"),
            ("local kept(Node)\nadd kept(n)", "its own node"),
            ("client hear(a, x)\nadd said(x)", "changes ghosts"),
            ("let x = a.log", "a new name"),
            ("need said(y)\nlet y = a.log", "a new name"),
            ("let y = n.log", "a known value"),
            ("add said(y)\nlet y = x", "before any change"),
            ("need heard(x)", "`heard` is not declared"),
            ("need said(x) said(y)", "`said` is unexpected"),
        ] {
            let refused = format!("{:#}", parsed(line).unwrap_err());
            assert!(
                refused.starts_with("line ") && refused.contains(error),
                "{line}: {refused}"
            );
        }
    }
}
