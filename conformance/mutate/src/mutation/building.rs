//! Builds the tests once, with every mistake behind a switch.

use super::{Mistake, packages};
use crate::changes::{Change, change_at, insert};
use crate::workspace::{Build, CompilerError, TestProgram, Workspace, root};
use anyhow::ensure;
use katakv_model_process::terminal::note;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The options of Cargo for one package, or for all.
pub(super) fn package_options(package: Option<&str>) -> Vec<&str> {
    package.map_or(vec!["--workspace"], |package| vec!["--package", package])
}

/// The options of Cargo that select the targets with `test = false`, of one package or of the workspace.
fn extra_target_options(package: Option<&str>) -> anyhow::Result<Vec<&'static str>> {
    let Some(name) = package else {
        return Ok(vec!["--test=sweeps"]);
    };
    let packages = packages::in_dependency_order(&root())?;
    let has = |path| {
        packages
            .iter()
            .any(|it| it.name == name && it.folder.join(path).exists())
    };
    let mut options = Vec::new();
    options.extend(has("src/lib.rs").then_some("--lib"));
    options.extend(has("tests").then_some("--test=*"));
    Ok(options)
}

/// Builds the tests with all mistakes, and leaves out those that do not compile.
pub(super) fn build(
    package: Option<&str>,
    tests: &[String],
    mistakes: &mut Vec<Mistake>,
) -> anyhow::Result<(Workspace, Vec<TestProgram>)> {
    let mut cargo = [vec!["test", "--no-run"], package_options(package)].concat();
    // No one command of Cargo selects both the default targets and further ones.
    let further = match tests {
        [] => [cargo.clone(), extra_target_options(package)?].concat(),
        _ => Vec::new(),
    };
    for name in tests {
        match name.as_str() {
            "lib" => cargo.push("--lib"),
            name => cargo.extend(["--test", name]),
        }
    }
    loop {
        let workspace = Workspace::new("mutation", |path, source| {
            let here = mistakes.iter().filter(|mistake| mistake.file == path);
            let changes: Vec<Change> = here.filter_map(|mistake| mistake.change(source)).collect();
            (!changes.is_empty())
                .then(|| insert(&changes, source))
                .transpose()
        })?;
        let Build {
            mut tests,
            mut errors,
            ..
        } = workspace.build(&cargo)?;
        if errors.is_empty() && !further.is_empty() {
            let mut more = workspace.build(&further)?;
            more.tests
                .retain(|new| tests.iter().all(|old| old.path != new.path));
            tests.extend(more.tests);
            errors = more.errors;
        }
        if errors.is_empty() {
            return Ok((workspace, tests));
        }
        let blamed = errors
            .iter()
            .flat_map(|error| suspected_mistakes(error, mistakes, workspace.path()));
        let broken = BTreeSet::from_iter(blamed);
        ensure!(
            !broken.is_empty(),
            "the tests do not compile:\n{}",
            errors[0].text
        );
        note(format_args!(
            "building again, without {} that do not compile",
            broken.len()
        ));
        mistakes.retain(|mistake| !broken.contains(&mistake.name));
    }
}

/// The names of the mistakes that may have caused `error`, in the copy at `root`. If the compiler points at none, they are those
/// of the first file that it names and that has any: a mistake can also break the signature of its function, or a caller.
fn suspected_mistakes(error: &CompilerError, mistakes: &[Mistake], root: &Path) -> Vec<String> {
    let pointed_at = error.places.iter().find_map(|(file, byte)| {
        let text = std::fs::read_to_string(root.join(file)).ok()?;
        text.get(..*byte).and_then(|_| change_at(&text, *byte))
    });
    let in_file = |(file, _): &(PathBuf, usize)| {
        let own = mistakes.iter().filter(|mistake| mistake.file == *file);
        Vec::from_iter(own.map(|mistake| mistake.name.clone()))
    };
    let mut by_file = error.places.iter().map(in_file);
    match pointed_at {
        Some(name) => vec![name],
        None => by_file.find(|names| !names.is_empty()).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_blamed_on_the_mistake_at_its_place_or_else_on_those_of_its_file() {
        let root = tempfile::tempdir().unwrap();
        let text = "fn f() { match active() {\n\"one\" => { wrong() }\n_ => {}\n} }";
        std::fs::write(root.path().join("a.rs"), text).unwrap();
        let mistakes = [("one", "a.rs"), ("two", "a.rs"), ("three", "b.rs")].map(|(name, file)| {
            let at = serde_json::json!({ "line": 1, "column": 1 });
            let span = serde_json::json!({ "start": at, "end": at });
            let mistake = serde_json::json!({ "name": name, "package": "", "file": file, "span": span, "replacement": "" });
            serde_json::from_value::<Mistake>(mistake).unwrap()
        });
        let blamed = |places: &[(&str, usize)]| {
            let places = places.iter().map(|(file, byte)| (file.into(), *byte)).collect();
            let text = String::new();
            suspected_mistakes(&CompilerError { text, places }, &mistakes, root.path())
        };
        assert_eq!(
            blamed(&[("b.rs", 0), ("a.rs", text.find("wrong").unwrap())]),
            ["one"]
        );
        assert_eq!(blamed(&[("c.rs", 0), ("a.rs", 3)]), ["one", "two"]);
        assert_eq!(blamed(&[("c.rs", 0)]), [""; 0]);
    }
}
