//! Each exclusion in `.cargo/mutants.toml` must match a mistake. One that matches nothing has outlived its
//! code, and would silently excuse the next function of that name.

use anyhow::{Context, ensure};
use regex::Regex;
use regex_syntax::ast::{self, Ast};
use serde::Deserialize;
use std::ops::Range;
use std::path::Path;

const FILE: &str = ".cargo/mutants.toml";

#[derive(Deserialize)]
struct Exclusions {
    #[serde(default)]
    exclude_globs: Vec<String>,
    #[serde(default)]
    exclude_re: Vec<String>,
}

/// Fails if an exclusion of the workspace at `root` matches nothing. `mistakes` are the names of all of them.
pub fn check(root: &Path, mistakes: &[&str]) -> anyhow::Result<()> {
    let text = std::fs::read_to_string(root.join(FILE)).with_context(|| format!("cannot read {FILE}"))?;
    let exclusions: Exclusions = toml::from_str(&text).with_context(|| format!("cannot parse {FILE}"))?;
    let mut unused = exclusions.exclude_globs;
    // Each glob is a file, or all that is below a folder.
    unused.retain(|glob| !root.join(glob.trim_end_matches("/**")).exists());
    for pattern in &exclusions.exclude_re {
        for case in pattern_alternatives(pattern)? {
            let regex = Regex::new(&case)?;
            if !mistakes.iter().any(|name| regex.is_match(name)) {
                unused.push(case);
            }
        }
    }
    ensure!(
        unused.is_empty(),
        "these exclusions in {FILE} match nothing. Remove them, or update their names:\n  {}",
        unused.join("\n  ")
    );
    Ok(())
}

/// `pattern`, narrowed to each of its alternatives in turn. Otherwise `a|b` would hide that `b` is gone.
fn pattern_alternatives(pattern: &str) -> anyhow::Result<Vec<String>> {
    let ast = ast::parse::Parser::new().parse(pattern);
    let ast = ast.with_context(|| format!("{FILE} has a wrong pattern"))?;
    let cases = expand_alternatives(pattern, &ast);
    if cases.is_empty() {
        return Ok(vec![pattern.to_owned()]);
    }
    Ok(cases)
}

/// The text of `ast`, once for each alternative in it. Empty if `ast` has no alternatives.
fn expand_alternatives(pattern: &str, ast: &Ast) -> Vec<String> {
    let parts: Vec<&Ast> = match ast {
        Ast::Alternation(alternation) => {
            let of_branch = |branch: &Ast| match expand_alternatives(pattern, branch) {
                cases if cases.is_empty() => vec![pattern[byte_range(branch)].to_owned()],
                cases => cases,
            };
            return alternation.asts.iter().flat_map(of_branch).collect();
        }
        Ast::Concat(concat) => concat.asts.iter().collect(),
        Ast::Group(group) => vec![&group.ast],
        Ast::Repetition(repetition) => vec![&repetition.ast],
        _ => Vec::new(),
    };
    let mut cases = Vec::new();
    for part in parts {
        let before = &pattern[byte_range(ast).start..byte_range(part).start];
        let after = &pattern[byte_range(part).end..byte_range(ast).end];
        let inner = expand_alternatives(pattern, part);
        cases.extend(inner.iter().map(|case| format!("{before}{case}{after}")));
    }
    cases
}

fn byte_range(ast: &Ast) -> Range<usize> {
    ast.span().start.offset..ast.span().end.offset
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_alternative_is_a_case() {
        assert_eq!(pattern_alternatives(r"a \| b").unwrap(), [r"a \| b"]);
        assert_eq!(
            pattern_alternatives("(a|b) in (c|d)?|e").unwrap(),
            [
                "(a) in (c|d)?",
                "(b) in (c|d)?",
                "(a|b) in (c)?",
                "(a|b) in (d)?",
                "e"
            ]
        );
        assert!(pattern_alternatives("(a").is_err());
    }

    #[test]
    fn an_exclusion_that_matches_nothing_is_named() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join(".cargo")).unwrap();
        let check = |exclusions: &str| {
            std::fs::write(root.path().join(FILE), exclusions).unwrap();
            check(root.path(), &["src/log.rs:1:2: replace < with <= in Log::append"])
        };
        check("exclude_globs = ['.cargo/**']\nexclude_re = ['<= in Log::append']").unwrap();
        for (exclusions, named) in [
            ("exclude_re = ['Log::(append|purge)']", ":\n  Log::(purge)"),
            ("exclude_re = ['Log::purge']", ":\n  Log::purge"),
            ("exclude_globs = ['fuzz/**']", ":\n  fuzz/**"),
        ] {
            let error = check(exclusions).unwrap_err().to_string();
            assert!(error.ends_with(named), "{error}");
        }
    }
}
