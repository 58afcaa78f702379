//! Explains why an expression is true or false: names the parts that decide it, with their values.

use super::parts::text;
use cel::common::ast::{CallExpr, ComprehensionExpr, Expr, IdedExpr, operators as op};
use cel::objects::Key;
use cel::{Context, Value};
use katakv_model_process::text::joined;

/// The most items that an explanation names, if every item of a list contributes to the result.
const ITEMS_MAX: usize = 6;

/// A value in an explanation is cut after this many characters.
const LETTERS_MAX: usize = 80;

/// Each comparison operator, with the sign to print if the comparison is true, and the sign to print if it is
/// false.
const COMPARISONS: [(&str, [&str; 2]); 7] = [
    (op::EQUALS, ["==", "!="]),
    (op::NOT_EQUALS, ["!=", "=="]),
    (op::LESS, ["<", ">="]),
    (op::LESS_EQUALS, ["<=", ">"]),
    (op::GREATER, [">", "<="]),
    (op::GREATER_EQUALS, [">=", "<"]),
    (op::IN, ["in", "not in"]),
];

/// The variable of each loop around a part, and the prefix to print before its fields: an owner such as
/// `n1.`, or nothing.
type Prefixes = [(String, String)];

/// Prints `value` as the user could have written it.
pub(super) fn literal_text(value: &Value) -> String {
    match value {
        Value::List(items) => format!("[{}]", joined(items.iter().map(literal_text), ", ")),
        Value::Map(map) => {
            let field = |(key, value): (&Key, _)| format!("{key}: {}", literal_text(value));
            let mut fields = Vec::from_iter(map.map.iter().map(field));
            fields.sort();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Int(number) => number.to_string(),
        Value::UInt(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::String(text) => format!("{text:?}"),
        Value::Bool(is_true) => is_true.to_string(),
        _ => "null".to_owned(),
    }
}

/// Explains why `whole` is true or false. Returns `None` for a constant.
pub(super) fn explain(whole: &IdedExpr, context: &Context<'_, '_>) -> Option<String> {
    Some(reasons(whole, context, &[]).join(" and ")).filter(|why| !why.is_empty())
}

fn is_true(part: &IdedExpr, context: &Context<'_, '_>) -> Option<bool> {
    match context.resolve(part) {
        Ok(Value::Bool(is_true)) => Some(is_true),
        _ => None,
    }
}

fn reasons(part: &IdedExpr, context: &Context<'_, '_>, prefixes: &Prefixes) -> Vec<String> {
    let Some(result) = is_true(part, context) else {
        return Vec::new();
    };
    let told = match &part.expr {
        Expr::Literal(_) => Some(Vec::new()),
        Expr::Call(call) => explain_call(call, result, context, prefixes),
        Expr::Comprehension(each) => explain_loop(each, result, context, prefixes),
        _ => None,
    };
    told.unwrap_or_else(|| vec![format!("{} is {result}", text_with_prefixes(part, prefixes))])
}

fn explain_call(
    call: &CallExpr,
    result: bool,
    context: &Context<'_, '_>,
    prefixes: &Prefixes,
) -> Option<Vec<String>> {
    let of = |part| reasons(part, context, prefixes);
    match (call.func_name.as_str(), &call.args[..]) {
        (op::LOGICAL_NOT, [inner]) => Some(of(inner)),
        (name @ (op::LOGICAL_AND | op::LOGICAL_OR), both) => {
            // One side decides if it is false before `&&`, or true before `||`. Otherwise both do.
            let count = if result == (name == op::LOGICAL_OR) { 1 } else { 2 };
            let deciding = both.iter().filter(|side| is_true(side, context) == Some(result));
            Some(deciding.take(count).flat_map(of).collect())
        }
        (op::CONDITIONAL, [condition, one, other]) => {
            let taken = if is_true(condition, context)? { one } else { other };
            Some([of(condition), of(taken)].concat())
        }
        (name, [left, right]) => {
            let (_, signs) = COMPARISONS.iter().find(|(known, _)| *known == name)?;
            let [left, right] = [left, right].map(|side| text_with_value(side, context, prefixes));
            Some(vec![format!("{left} {} {right}", signs[usize::from(!result)])])
        }
        _ => None,
    }
}

/// Prints `part` followed by its value, as in `commit 1`. A constant is printed only once.
fn text_with_value(part: &IdedExpr, context: &Context<'_, '_>, prefixes: &Prefixes) -> String {
    let name = text_with_prefixes(part, prefixes);
    let mut value = context
        .resolve(part)
        .map(|value| short_value_text(&value))
        .unwrap_or_default();
    if let Some(counted) = describe_counted_items(part, context) {
        return format!("{name} {value} ({counted})");
    }
    if value == name {
        return value;
    }
    if let Some((end, _)) = value.char_indices().nth(LETTERS_MAX) {
        value.replace_range(end.., "…");
    }
    match part.expr {
        Expr::Call(_) if name.contains(' ') => format!("({name}) {value}"),
        _ => format!("{name} {value}"),
    }
}

/// Prints `value` for an explanation, with only the id of each node.
fn short_value_text(value: &Value) -> String {
    match value {
        Value::List(items) => format!("[{}]", joined(items.iter().map(short_value_text), ", ")),
        other => id(other).unwrap_or_else(|| literal_text(other)),
    }
}

/// Names the items that a filter has let through, if `part` is the size of a filtered list that is not empty.
fn describe_counted_items(part: &IdedExpr, context: &Context<'_, '_>) -> Option<String> {
    let Expr::Call(call) = &part.expr else { return None };
    let list = call.target.as_deref().or(call.args.first())?;
    if call.func_name != "size" || !matches!(list.expr, Expr::Comprehension(_)) {
        return None;
    }
    match context.resolve(list).ok()? {
        Value::List(items) if !items.is_empty() => Some(
            joined(items.iter().take(ITEMS_MAX).map(label), ", ")
                + if items.len() > ITEMS_MAX { ", …" } else { "" },
        ),
        _ => None,
    }
}

/// An item of a list in a few words: a node, a follower, a message, or a write or an entry.
fn label(item: &Value) -> String {
    let field = |name: &str| match item {
        Value::Map(fields) => fields
            .map
            .get(&Key::from(name))
            .map(|value| literal_text(value).replace('"', "")),
        _ => None,
    };
    let message = || {
        Some(format!(
            "{} from {} to {}",
            field("kind")?,
            field("from")?,
            field("to")?
        ))
    };
    let entry = || Some(format!("e{}:{}", field("epoch")?, field("index")?));
    field("id")
        .or_else(message)
        .or_else(entry)
        .unwrap_or_else(|| literal_text(item))
}

/// Explains the result of `all` or `exists`. The parser has turned these into folds with `&&` and `||`.
fn explain_loop(
    each: &ComprehensionExpr,
    result: bool,
    context: &Context<'_, '_>,
    prefixes: &Prefixes,
) -> Option<Vec<String>> {
    let (Expr::Call(step), Ok(Value::List(items))) =
        (&each.loop_step.expr, context.resolve(&each.iter_range))
    else {
        return None;
    };
    let (name @ (op::LOGICAL_AND | op::LOGICAL_OR), [_, body]) = (step.func_name.as_str(), &step.args[..])
    else {
        return None;
    };
    let list = text_with_prefixes(&each.iter_range, prefixes);
    if items.is_empty() {
        return Some(vec![format!("{list} is empty")]);
    }
    // With one loop the item is named once, before its fields. With several, each field needs its owner.
    let is_alone = prefixes.is_empty() && !text(body).contains('…');
    let told = items.iter().enumerate().filter_map(|(place, item)| {
        let mut inner = context.new_inner_scope();
        inner.add_variable_from_value(each.iter_var.clone(), item.clone());
        (is_true(body, &inner) == Some(result)).then_some(())?;
        let owner = id(item).unwrap_or_else(|| format!("{list}[{place}]"));
        let prefix = if is_alone {
            String::new()
        } else {
            format!("{owner}.")
        };
        let prefixes = [&[(each.iter_var.clone(), prefix)], prefixes].concat();
        let why = reasons(body, &inner, &prefixes).join(" and ");
        Some(if is_alone && !why.is_empty() {
            format!("{owner}: {why}")
        } else {
            why
        })
    });
    let count = if result == (name == op::LOGICAL_OR) {
        1
    } else {
        ITEMS_MAX
    };
    let mut told = Vec::from_iter(told.take(count).filter(|why| !why.is_empty()));
    told.extend((count > 1 && items.len() > count).then(|| "and so on".to_owned()));
    Some(Vec::from_iter((!told.is_empty()).then(|| told.join("; "))))
}

/// The id of `item`, if it is a node. A leader's record of a follower has an id too, but is not a node.
fn id(item: &Value) -> Option<String> {
    let Value::Map(fields) = item else { return None };
    match (
        fields.map.get(&Key::from("id"))?,
        fields.map.get(&Key::from("matched")),
    ) {
        (Value::String(id), None) => Some(id.to_string()),
        _ => None,
    }
}

/// The text of `part`, with the variables of loops replaced where a field follows.
fn text_with_prefixes(part: &IdedExpr, prefixes: &Prefixes) -> String {
    let text = text(part);
    let pieces = text.split_inclusive(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let prefix = |piece: &str| {
        prefixes
            .iter()
            .find(|(variable, _)| piece.strip_suffix('.') == Some(variable))
    };
    pieces
        .map(|piece| prefix(piece).map_or(piece, |(_, prefix)| prefix))
        .collect()
}
