//! Checks an expression's names, types and string constants before a search. CEL itself would miss such
//! mistakes: it finds `1 != "e1"` true, and never looks at a branch that is not taken.

use super::parts::text;
use super::types::Type::{self, Bool, List, Map, Nothing, Number, Quoted, Record, Text, Tuple, Word};
use super::types::{lookup_type, unknown_name_error};
use super::variables::NODE_ID_TYPE;
use cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators as op,
};

/// The largest allowed [size](Type::size) of any intermediate value. It bounds the memory of an evaluation.
const SIZE_MAX: usize = 50_000;

const FUNCTIONS: &str =
    "all exists exists_one filter map has size contains startsWith endsWith int uint double string";

/// The type that a whole expression must have.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Condition,
    Any,
}

/// What an expression can see besides the fields that it names.
#[derive(Clone, Copy, Default)]
pub(super) struct Visibility {
    /// Whether the expression can tell replicas apart: by their ids, or by their order in a list.
    pub(super) tells_apart: bool,
    /// Whether the expression compares whole nodes, and so all their fields.
    pub(super) compares_nodes: bool,
}

pub(super) fn check(
    expression: &IdedExpr,
    variables: Vec<(String, Type)>,
    kind: Kind,
) -> Result<Visibility, String> {
    let mut typing = TypeChecker {
        variables,
        visibility: Visibility::default(),
        wrong_part: None,
    };
    match typing.infer_type(expression) {
        Ok(found) if found == Bool || kind == Kind::Any => Ok(typing.visibility),
        Ok(other) => Err(format!(
            "`{}` is {other}, so it is neither true nor false",
            text(expression)
        )),
        Err(why) => Err(format!("in `{}`: {why}", typing.wrong_part.unwrap_or_default())),
    }
}

struct TypeChecker {
    /// The variables in scope. Loop variables come last.
    variables: Vec<(String, Type)>,
    visibility: Visibility,
    /// The smallest part that has an error, among the parts that the user has written.
    wrong_part: Option<String>,
}

impl TypeChecker {
    fn infer_type(&mut self, part: &IdedExpr) -> Result<Type, String> {
        let found = self
            .infer_without_size_limit(&part.expr)
            .and_then(|found| match found.size() {
                ..=SIZE_MAX => Ok(found),
                _ => Err(format!("it can grow to more than {SIZE_MAX} values")),
            });
        if found.is_err()
            && self
                .wrong_part
                .as_ref()
                .is_none_or(|part| part.contains("@result"))
        {
            self.wrong_part = Some(text(part));
        }
        self.visibility.tells_apart |= matches!(found, Ok(Word(NODE_ID_TYPE, _)));
        found
    }

    fn infer_without_size_limit(&mut self, part: &Expr) -> Result<Type, String> {
        match part {
            Expr::Literal(LiteralValue::Boolean(_)) => Ok(Bool),
            Expr::Literal(LiteralValue::Int(_) | LiteralValue::UInt(_) | LiteralValue::Double(_)) => {
                Ok(Number)
            }
            Expr::Literal(LiteralValue::String(text)) => Ok(Quoted(vec![text.inner().to_owned()])),
            Expr::Ident(name) => {
                self.visibility.tells_apart |= name.ends_with(|letter: char| letter.is_ascii_digit());
                lookup_type("variable", name, &self.variables)
            }
            Expr::Select(select) => self
                .infer_type(&select.operand)?
                .field(&select.field)
                .map(|field| if select.test { Bool } else { field }),
            Expr::List(list) => {
                let items = list
                    .elements
                    .iter()
                    .map(|item| self.infer_type(item))
                    .collect::<Result<Vec<_>, _>>()?;
                let any = items.iter().try_fold(Nothing, |any, item| any.or(item));
                Ok(any.map_or(Tuple(items), |any| any.list(list.elements.len())))
            }
            Expr::Map(map) => {
                let entries = map.entries.iter().filter_map(|entry| match &entry.expr {
                    EntryExpr::MapEntry(entry) => Some(entry),
                    EntryExpr::StructField(_) => None,
                });
                let keys = self
                    .infer_common_type(entries.clone().map(|entry| &entry.key))?
                    .list(map.entries.len());
                Ok(Map(
                    keys.into(),
                    self.infer_common_type(entries.map(|entry| &entry.value))?.into(),
                ))
            }
            Expr::Comprehension(each) => self.infer_loop_type(each),
            Expr::Call(call) => self.infer_call_type(call),
            _ => Err(
                "no field has such a value; where there is no vote, leader or value, the text is \"\""
                    .to_owned(),
            ),
        }
    }

    fn infer_common_type<'a>(
        &mut self,
        mut parts: impl Iterator<Item = &'a IdedExpr>,
    ) -> Result<Type, String> {
        parts.try_fold(Nothing, |any, part| any.or(&self.infer_type(part)?))
    }

    /// The type of a loop. The parser has turned `all`, `map` and the like into a fold.
    fn infer_loop_type(&mut self, each: &ComprehensionExpr) -> Result<Type, String> {
        let range = self.infer_type(&each.iter_range)?;
        let start = self.infer_type(&each.accu_init)?;
        let outer = self.variables.len();
        let (item, length) = range.items()?;
        self.variables.extend([
            (each.iter_var.clone(), item.clone()),
            (each.accu_var.clone(), start),
        ]);
        let step = self.infer_type(&each.loop_step)?;
        self.variables.truncate(outer);
        Ok(match step {
            List(item, _) => List(item, length),
            _ => Bool,
        })
    }

    fn infer_call_type(&mut self, call: &CallExpr) -> Result<Type, String> {
        let name = call.func_name.as_str();
        let known = Vec::from_iter(FUNCTIONS.split(' '));
        if name.starts_with(char::is_alphabetic) && !known.contains(&name) {
            return Err(unknown_name_error("function", name, &known));
        }
        let operands = call.target.as_deref().into_iter().chain(&call.args);
        let operands = operands
            .map(|operand| self.infer_type(operand))
            .collect::<Result<Vec<_>, _>>()?;
        let is_ordered = |of: &Type| {
            matches!(
                of,
                Bool | Number | Text(_) | Quoted(_) | Word(NODE_ID_TYPE | "value", _)
            )
        };
        self.visibility.tells_apart |= matches!(
            (name, &operands[..]),
            (
                op::INDEX | op::EQUALS | op::NOT_EQUALS | op::IN,
                [List(..) | Map(..) | Tuple(_) | Record(..), _]
            )
        );
        self.visibility.compares_nodes |=
            matches!(name, op::EQUALS | op::NOT_EQUALS | op::IN) && operands.iter().any(Type::has_node);
        match (name, &operands[..]) {
            (op::LOGICAL_AND | op::LOGICAL_OR, [Bool, Bool]) | (op::LOGICAL_NOT, [Bool]) => Ok(Bool),
            (op::CONDITIONAL, [Bool, one, other]) => one.or(other),
            (op::EQUALS | op::NOT_EQUALS, [one, other]) => one.check_comparable(other).map(|()| Bool),
            (op::IN, [item, list]) => item.check_comparable(list.items()?.0).map(|()| Bool),
            (op::LESS | op::LESS_EQUALS | op::GREATER | op::GREATER_EQUALS, [one, other]) => {
                match operands.iter().all(is_ordered) {
                    true => one.check_comparable(other).map(|()| Bool),
                    false => Err("these have no order; compare them with `==` or `in`".to_owned()),
                }
            }
            (op::ADD | op::SUBSTRACT | op::MULTIPLY | op::DIVIDE | op::MODULO, [Number, Number])
            | (op::NEGATE, [Number]) => Ok(Number),
            (op::ADD, [List(one, length), List(other, more)]) => Ok(one.or(other)?.list(length + more)),
            (op::ADD, [one, other]) if operands.iter().all(Type::is_text) => {
                Ok(Text(one.size() + other.size()))
            }
            (op::INDEX, [List(item, _), Number]) => Ok((**item).clone()),
            (op::INDEX, [Map(keys, value), key]) => {
                key.check_comparable(keys.items()?.0).map(|()| (**value).clone())
            }
            (op::INDEX, [record, Quoted(names)]) => names
                .iter()
                .try_fold(Nothing, |any, name| any.or(&record.field(name)?)),
            ("size", [List(..) | Map(..) | Text(_) | Quoted(_) | Word(..)]) => Ok(Number),
            ("int" | "uint" | "double", [Number | Text(_) | Quoted(_)]) => Ok(Number),
            ("string", [Bool | Number]) => Ok(Text(4)),
            ("string", [text]) if text.is_text() => Ok(text.clone()),
            ("contains" | "startsWith" | "endsWith", [Word(what, words), Quoted(pieces)]) => {
                let fits = |word: &str, piece: &str| match name {
                    "startsWith" => word.starts_with(piece),
                    "endsWith" => word.ends_with(piece),
                    _ => word.contains(piece),
                };
                match pieces
                    .iter()
                    .all(|piece| words.iter().any(|word| fits(word, piece)))
                {
                    true => Ok(Bool),
                    false => Err(format!("it is never true: each {what} is one of {words:?}")),
                }
            }
            ("contains" | "startsWith" | "endsWith", [_, _]) if operands.iter().all(Type::is_text) => {
                Ok(Bool)
            }
            (op::LOGICAL_AND | op::LOGICAL_OR | op::LOGICAL_NOT | op::CONDITIONAL, _) => {
                Err("a condition is neither true nor false".to_owned())
            }
            _ => {
                let operands = Vec::from_iter(operands.iter().map(Type::to_string));
                Err(format!(
                    "`{}` does not take {}",
                    name.trim_matches('_'),
                    operands.join(" and ")
                ))
            }
        }
    }
}
