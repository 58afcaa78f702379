//! How wrong code gets into a source file: all of it at once, and at most one piece is active.

use anyhow::Context;
use std::collections::BTreeMap;
use std::ops::Range;
use syn::spanned::Spanned;
use syn::visit::Visit;

/// The variable that has the name of the active change. Without it, the code is unchanged.
pub const ACTIVE_CHANGE_VAR: &str = "KATAKV_SEEDED_BUG";
/// The variable that has the name of a file. The changes in all functions that are called are noted there.
pub const REACHED_FILE_VAR: &str = "KATAKV_SEEDED_BUGS_REACHED";

/// Other code for a part of a function.
pub struct Change {
    pub name: String,
    /// Which bytes of the source it replaces.
    pub place: Range<usize>,
    pub replace: String,
}

/// `source` with all of `changes` in it. A function that has some gets a second body for each, and chooses
/// one when it is called, as [`ACTIVE_CHANGE_VAR`] says. The variable is read once, because some of these
/// functions are called very often.
///
/// # Errors
/// A change is not in a function, or in a `const` one, which cannot choose.
pub fn insert(changes: &[Change], source: &str) -> anyhow::Result<String> {
    let bodies = FunctionBodies::of(source)?;
    let mut changed: BTreeMap<(usize, usize), Vec<&Change>> = BTreeMap::new();
    for change in changes {
        let body = bodies
            .enclosing_body(&change.place)
            .with_context(|| format!("{} is not in a function", change.name))?;
        changed.entry((body.start, body.end)).or_default().push(change);
    }
    let mut text = source.to_owned();
    // The last one first, so that the others keep their places.
    for ((start, end), changes) in changed.into_iter().rev() {
        let mut chosen = dispatch_prologue(changes.iter().map(|change| change.name.as_str()));
        for Change { name, place, replace } in changes {
            let (before, after) = (&source[start..place.start], &source[place.end..end]);
            chosen += &format!("{name:?} => {before}{replace}{after}\n");
        }
        let correct = &source[start..end];
        text.replace_range(start..end, &format!("{{ {chosen}_ => {correct}\n}} }}"));
    }
    Ok(text)
}

/// The change to which the byte `at` belongs, in a text that [`insert`] has made.
pub fn change_at(text: &str, at: usize) -> Option<String> {
    // `insert` begins a line for each body of a function with changes, and one after the last body.
    let is_inserted = |line: &&str| {
        let is_change = line.starts_with('"') && line.contains("\" => {");
        is_change || line.starts_with("_ => {") || line.starts_with("} }")
    };
    let body = text[..at].lines().rfind(is_inserted)?;
    let (name, _) = body.split_once("\" => {")?;
    let name = syn::parse_str::<syn::LitStr>(&format!("{name}\""));
    Some(name.ok()?.value())
}

/// How a function with `changes` begins.
fn dispatch_prologue<'a>(changes: impl Iterator<Item = &'a str>) -> String {
    let names: String = changes.flat_map(|name| [name, "\n"]).collect();
    let note = format!(
        "if let Ok(file) = std::env::var({REACHED_FILE_VAR:?}) {{ \
         let file = std::fs::File::options().append(true).create(true).open(file); \
         std::io::Write::write_all(&mut file.unwrap(), {names:?}.as_bytes()).unwrap(); }}"
    );
    let read = format!("std::env::var({ACTIVE_CHANGE_VAR:?}).unwrap_or_default()");
    format!(
        "static __MISTAKE: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| {{ {note} {read} }}); \
         match __MISTAKE.as_str() {{\n"
    )
}

/// Where the bodies of a file's functions are that can have changes: not in `const` functions, and not in functions
/// inside of others.
#[derive(Default)]
pub struct FunctionBodies(Vec<Range<usize>>);

impl FunctionBodies {
    pub fn of(source: &str) -> anyhow::Result<FunctionBodies> {
        let mut bodies = FunctionBodies::default();
        bodies.visit_file(&syn::parse_file(source)?);
        Ok(bodies)
    }

    /// The body that has `place` in it.
    pub fn enclosing_body(&self, place: &Range<usize>) -> Option<&Range<usize>> {
        let mut bodies = self.0.iter();
        bodies.find(|body| body.start < place.start && place.end < body.end)
    }

    fn add(&mut self, signature: &syn::Signature, body: &syn::Block) {
        if signature.constness.is_none() {
            self.0.push(body.span().byte_range());
        }
    }
}

impl<'ast> Visit<'ast> for FunctionBodies {
    fn visit_item_fn(&mut self, function: &'ast syn::ItemFn) {
        self.add(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &'ast syn::ImplItemFn) {
        self.add(&function.sig, &function.block);
    }

    fn visit_trait_item_fn(&mut self, function: &'ast syn::TraitItemFn) {
        if let Some(body) = &function.default {
            self.add(&function.sig, body);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_has_a_body_for_each_of_its_changes() {
        let source = "fn f() { call(a, b) }\nfn g() { call(c) }\nfn h() { other() }";
        let change = |name: &str, find: &str| Change {
            name: name.into(),
            place: source.find(find).map(|start| start..start + find.len()).unwrap(),
            replace: "call(b, a)".into(),
        };
        let changes = [change("swapped", "call(a, b)"), change("\"b\" => a", "other()")];
        let chooser = |name: &str| dispatch_prologue([name].into_iter()).trim_end().to_owned();
        let expected = [
            &format!("fn f() {{ {}", chooser("swapped")),
            r#""swapped" => { call(b, a) }"#,
            "_ => { call(a, b) }",
            "} }",
            "fn g() { call(c) }",
            &format!("fn h() {{ {}", chooser("\"b\" => a")),
            r#""\"b\" => a" => { call(b, a) }"#,
            "_ => { other() }",
            "} }",
        ];
        let text = insert(&changes, source).unwrap();
        assert_eq!(text, expected.join("\n"));
        let owners: Vec<Option<String>> = text
            .match_indices("call(")
            .map(|(at, _)| change_at(&text, at))
            .collect();
        let expected = [Some("swapped"), None, None, Some("\"b\" => a")];
        assert_eq!(owners, expected.map(|name| name.map(String::from)));
        assert!(insert(&changes[..1], &source.replace("fn f", "const fn f")).is_err());
    }

    #[test]
    fn a_text_that_reaches_the_left_edge_does_not_end_a_change() {
        let source = "fn f() { page(\"a {\n}\n_\n\"); last() }";
        let start = source.find("last").unwrap();
        let change = Change {
            name: "other".into(),
            place: start..start + "last".len(),
            replace: "wrong".into(),
        };
        let text = insert(&[change], source).unwrap();
        let owner = |word| change_at(&text, text.find(word).unwrap());
        assert_eq!((owner("wrong"), owner("last")), (Some("other".into()), None));
    }
}
