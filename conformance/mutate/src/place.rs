//! Finds the code that a seeded bug replaces.

use crate::changes::Change;
use anyhow::{Context, anyhow, bail};
use katakv_conformance::seeded_bugs::catalog::SeededBug;
use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::ops::Range;

/// The bug, in the source of its file.
pub fn change(bug: &SeededBug, source: &str) -> anyhow::Result<Change> {
    Ok(Change {
        name: bug.name.clone(),
        place: replaced_range(bug, source)?,
        replace: bug.replace.clone(),
    })
}

/// Where the code is that the bug replaces.
///
/// Code is compared token by token: spaces, line breaks, comments and trailing commas do not count. So a
/// bug survives rustfmt and lines that move. A changed identifier breaks it, and a test says so.
fn replaced_range(bug: &SeededBug, source: &str) -> anyhow::Result<Range<usize>> {
    let (code, find) = (tokens(source)?, tokens(&bug.find)?);
    let is_match = |window: &&[Token]| {
        window
            .iter()
            .zip(&find)
            .all(|(one, other)| one.text == other.text)
    };
    let mut matches = code.windows(find.len()).filter(is_match);
    match (matches.next(), matches.next()) {
        (Some([first, .., last]), None) => Ok(first.range.start..last.range.end),
        (None, _) => bail!("{} does not contain `{}`", bug.file.display(), bug.find),
        _ => bail!("{} contains `{}` more than once", bug.file.display(), bug.find),
    }
}

struct Token {
    text: String,
    range: Range<usize>,
}

fn tokens(code: &str) -> anyhow::Result<Vec<Token>> {
    let stream: TokenStream = code
        .parse()
        .map_err(|error| anyhow!("{error}"))
        .context("this is not Rust code")?;
    let mut tokens = Vec::new();
    flatten(stream, &mut tokens);
    Ok(tokens)
}

fn flatten(stream: TokenStream, tokens: &mut Vec<Token>) {
    for tree in stream {
        let TokenTree::Group(group) = tree else {
            let (text, range) = (tree.to_string(), tree.span().byte_range());
            tokens.push(Token { text, range });
            continue;
        };
        let [open, close] = match group.delimiter() {
            Delimiter::Parenthesis => ["(", ")"],
            Delimiter::Brace => ["{", "}"],
            Delimiter::Bracket => ["[", "]"],
            Delimiter::None => ["", ""],
        };
        tokens.push(Token {
            text: open.into(),
            range: group.span_open().byte_range(),
        });
        flatten(group.stream(), tokens);
        tokens.pop_if(|last| last.text == ",");
        tokens.push(Token {
            text: close.into(),
            range: group.span_close().byte_range(),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::insert;
    use crate::workspace::root;
    use katakv_conformance::seeded_bugs::catalog::ALL;
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::PathBuf;

    #[test]
    fn every_bug_still_applies() {
        let root = root();
        for bug in ALL.iter() {
            let source = fs::read_to_string(root.join(&bug.file)).unwrap();
            let change = change(bug, &source).unwrap();
            let changed = insert(&[change], &source).unwrap_or_else(|error| panic!("{}: {error}", bug.name));
            assert!(tokens(&changed).is_ok(), "{}", bug.name);
        }
        // Directories are named after them.
        let names: BTreeSet<&str> = ALL.iter().map(|bug| bug.name.as_str()).collect();
        assert_eq!(names.len(), ALL.len(), "two bugs have the same name");
    }

    #[test]
    fn formatting_does_not_count_and_the_place_must_be_unique() {
        let bug = SeededBug {
            find: "call(a, b)".into(),
            replace: "call(b, a)".into(),
            name: "swapped".into(),
            description: String::new(),
            file: PathBuf::new(),
            tests: Default::default(),
        };
        let place = |source: &str| replaced_range(&bug, source);
        let source = "fn f() { call(\n  a, // the first\n  b,\n); }";
        assert_eq!(&source[place(source).unwrap()], &source[9..source.len() - 3]);
        assert!(place("fn f() { call(a, c); }").is_err());
        assert!(place("fn f() { call(a, b); call(a, b) }").is_err());
    }
}
