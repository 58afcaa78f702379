//! Prints the parts of a parsed expression, and adds probes that record which parts an evaluation reaches.

use cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators as op,
};
use std::mem;

/// A variable that no user can name. It is true until the evaluation runs out of time.
pub(super) const HAS_TIME: &str = "@time";

/// Prints `part` as the user could have written it, with `…` for the body of a loop.
pub(super) fn text(part: &IdedExpr) -> String {
    let list = |parts: &[IdedExpr]| Vec::from_iter(parts.iter().map(text)).join(", ");
    let operand = |part: &IdedExpr| match &part.expr {
        Expr::Call(call) if call.func_name.starts_with(['_', '@']) && call.func_name != op::INDEX => {
            format!("({})", text(part))
        }
        _ => text(part),
    };
    match &part.expr {
        Expr::Ident(name) => name.clone(),
        Expr::Literal(LiteralValue::Boolean(value)) => value.inner().to_string(),
        Expr::Literal(LiteralValue::Int(value)) => value.inner().to_string(),
        Expr::Literal(LiteralValue::String(value)) => format!("{:?}", value.inner()),
        Expr::Literal(LiteralValue::Null) => "null".to_owned(),
        Expr::Select(select) => format!("{}.{}", operand(&select.operand), select.field),
        Expr::List(items) => format!("[{}]", list(&items.elements)),
        Expr::Comprehension(each) => {
            let name = if is_filter(each) { "filter" } else { "…" };
            format!("{}.{name}({}, …)", operand(&each.iter_range), each.iter_var)
        }
        Expr::Call(CallExpr {
            func_name,
            target,
            args,
        }) => match (target, func_name.trim_matches(['_', '@']), &args[..]) {
            (Some(target), name, _) => format!("{}.{name}({})", operand(target), list(args)),
            (_, "[_]", [of, index]) => format!("{}[{}]", operand(of), text(index)),
            (_, "?_:", [is, one, other]) => {
                format!("{} ? {} : {}", operand(is), operand(one), operand(other))
            }
            (_, sign @ ("!" | "-"), [only]) => format!("{sign}{}", operand(only)),
            (_, sign, [left, right]) if sign != func_name => {
                format!("{} {sign} {}", operand(left), operand(right))
            }
            (_, name, _) => format!("{name}({})", list(args)),
        },
        _ => "…".to_owned(),
    }
}

/// Whether the loop is a `filter`. The parser has turned `filter` into a fold whose step is
/// `condition ? result + [item] : result`.
fn is_filter(each: &ComprehensionExpr) -> bool {
    let Expr::Call(step) = &each.loop_step.expr else {
        return false;
    };
    let adds_item = |branch: &IdedExpr| text(branch).ends_with(&format!(" + [{}]", each.iter_var));
    step.func_name == op::CONDITIONAL && step.args.get(1).is_some_and(adds_item)
}

/// Makes every loop ask for [`HAS_TIME`]. Makes each part that can be skipped ask for the variable `@N` first, where N is the
/// position of its text in `probes`: the right side of `&&` and `||`, a branch, and the body of a loop. Returns the depth of `part`.
pub(super) fn add_probes(part: &mut IdedExpr, probes: &mut Vec<String>) -> usize {
    let inner: Vec<(&mut IdedExpr, bool)> = match &mut part.expr {
        Expr::Select(select) => vec![(&mut select.operand, false)],
        Expr::List(list) => list.elements.iter_mut().map(|item| (item, false)).collect(),
        Expr::Map(map) => {
            let entries = map.entries.iter_mut().flat_map(|entry| match &mut entry.expr {
                EntryExpr::MapEntry(entry) => vec![&mut entry.key, &mut entry.value],
                EntryExpr::StructField(field) => vec![&mut field.value],
            });
            entries.map(|part| (part, false)).collect()
        }
        Expr::Comprehension(each) => {
            guard_with_variable(HAS_TIME.to_owned(), &mut each.loop_cond);
            vec![(&mut each.iter_range, false), (&mut each.loop_step, false)]
        }
        Expr::Call(call) => {
            let skips = [op::LOGICAL_AND, op::LOGICAL_OR, op::CONDITIONAL].contains(&call.func_name.as_str());
            call.target
                .as_deref_mut()
                .into_iter()
                .chain(&mut call.args)
                .map(|operand| (operand, skips))
                .collect()
        }
        _ => Vec::new(),
    };
    let mut depth = 0;
    for (part, can_be_skipped) in inner {
        let number = probes.len();
        let text = text(part);
        // Do not probe a constant, which claims nothing, or a part that the parser has generated.
        let is_probed = can_be_skipped && !matches!(part.expr, Expr::Literal(_)) && !text.contains('@');
        probes.extend(is_probed.then_some(text));
        depth = depth.max(add_probes(part, probes));
        if is_probed {
            guard_with_variable(format!("@{number}"), part);
        }
    }
    depth + 1
}

/// Turns `part` into `variable ? part : false`.
fn guard_with_variable(variable: String, part: &mut IdedExpr) {
    let args = [
        Expr::Ident(variable),
        mem::take(&mut part.expr),
        Expr::Literal(LiteralValue::Boolean(false.into())),
    ];
    let args = args.map(|expr| IdedExpr { id: part.id, expr }).into();
    part.expr = Expr::Call(CallExpr {
        func_name: op::CONDITIONAL.to_owned(),
        target: None,
        args,
    });
}
