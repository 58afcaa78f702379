//! A copy of the workspace, in which wrong code is built.

use anyhow::{Context, ensure};
use serde_json::{Deserializer, Value};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::iter::successors;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The copy, in a directory of its own in `target`. It stays there, so that the next run builds only what has changed.
/// Nobody else builds there, so other builds need not wait, and nobody runs a program with bugs by mistake.
pub struct Workspace {
    copy: PathBuf,
    target: PathBuf,
    _lock: File,
}

/// Where the sources are that this program was built from.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// What Cargo has built.
#[derive(Debug, Default)]
pub struct Build {
    pub programs: Vec<PathBuf>,
    /// Those of them that have tests.
    pub tests: Vec<TestProgram>,
    /// If there are any, the programs are not complete.
    pub errors: Vec<CompilerError>,
}

#[derive(Debug)]
pub struct TestProgram {
    pub path: PathBuf,
    /// The folder of the package that has the source, even if `katakv-unit-tests` builds it.
    pub folder: PathBuf,
}

#[derive(Debug)]
pub struct CompilerError {
    pub text: String,
    /// Files, from the root of the workspace, and the byte at which the wrong code begins. The most important place
    /// comes first.
    pub places: Vec<(PathBuf, usize)>,
}

impl Workspace {
    /// The copy in `target/NAME`. `change` gets each source file's path from the root, and its text, and returns
    /// another text, if it has one.
    pub fn new(
        name: &str,
        change: impl Fn(&Path, &str) -> anyhow::Result<Option<String>>,
    ) -> anyhow::Result<Workspace> {
        let root = root();
        let sources = read_source_files(&root).with_context(|| {
            format!(
                "the sources that this program was built from are needed in {}",
                root.display()
            )
        })?;
        let target = std::env::var_os("CARGO_TARGET_DIR").map_or(root.join("target"), PathBuf::from);
        let target = std::path::absolute(target)?;
        let dir = target.join(name);
        let copy = dir.join("workspace");
        fs::create_dir_all(&copy)?;
        let lock = File::create(dir.join("lock"))?;
        lock.try_lock().context("another process does the same")?;
        let is_seeded = !dir.join("target").exists() && target.join("debug").exists();
        if is_seeded {
            fs::remove_dir_all(&copy)?;
            fs::create_dir(&copy)?;
            seed(&target.join("debug/build"), &dir.join("target/debug/build"))?;
        }
        for path in read_source_files(&copy)?
            .keys()
            .filter(|path| !sources.contains_key(*path))
        {
            fs::remove_file(copy.join(path))?;
        }
        let mut wrong = Vec::new();
        for (path, mut content) in sources {
            let mut unchanged_since = is_seeded.then_some(fs::metadata(root.join(&path))?.modified()?);
            if path.extension().is_some_and(|extension| extension == "rs")
                && let Some(changed) = change(&path, str::from_utf8(&content)?)?
            {
                (content, unchanged_since) = (changed.into_bytes(), None);
                wrong.push(path.clone());
            }
            // Cargo does not compile a test again for its package's program, so it would start the unchanged
            // one. `src` comes first.
            let tests = path.ancestors().find(|folder| folder.ends_with("tests"));
            let is_wrong = |src: PathBuf| wrong.iter().any(|file| file.starts_with(&src));
            let is_stale = tests.is_some_and(|tests| is_wrong(tests.with_file_name("src")));
            // Cargo rebuilds what has a new modification time.
            let path = copy.join(path);
            if is_stale || fs::read(&path).ok().as_ref() != Some(&content) {
                fs::create_dir_all(path.parent().context("a file is in a directory")?)?;
                fs::write(&path, content)?;
                if let Some(time) = unchanged_since.filter(|_| !is_stale) {
                    File::open(&path)?.set_modified(time)?;
                }
            }
        }
        Ok(Workspace {
            copy,
            target: dir.join("target"),
            _lock: lock,
        })
    }

    /// The root of the copy.
    pub fn path(&self) -> &Path {
        &self.copy
    }

    /// Builds what `cargo` names. An error of the compiler is an error.
    pub fn build_without_errors(&self, cargo: &[&str]) -> anyhow::Result<Build> {
        let build = self.build(cargo)?;
        let errors = Vec::from_iter(build.errors.iter().map(|error| &*error.text));
        ensure!(
            errors.is_empty(),
            "the code does not compile:\n{}",
            errors.join("\n")
        );
        Ok(build)
    }

    /// Runs Cargo.
    pub fn build(&self, cargo: &[&str]) -> anyhow::Result<Build> {
        let output = Command::new("cargo")
            .args(cargo)
            .args(["--quiet", "--locked", "--message-format=json"])
            .current_dir(&self.copy)
            .env("CARGO_TARGET_DIR", &self.target)
            // Wrong code may leave other code unused, so warnings must not be errors.
            .env_remove("RUSTFLAGS")
            .output()
            .context("cargo does not start")?;
        let mut build = Build::default();
        for message in Deserializer::from_slice(&output.stdout).into_iter::<Value>() {
            let message = message?;
            build
                .programs
                .extend(message["executable"].as_str().map(PathBuf::from));
            if let (Some(path), Some(source)) = (
                message["executable"].as_str(),
                message["target"]["src_path"].as_str(),
            ) && message["profile"]["test"] == true
            {
                let source = fs::canonicalize(source)?;
                let folder = source
                    .ancestors()
                    .find(|folder| folder.join("Cargo.toml").exists());
                let (path, folder) = (path.into(), folder.context("a test is in a package")?.into());
                build.tests.push(TestProgram { path, folder });
            }
            if message["message"]["level"] == "error" {
                build.errors.push(CompilerError::new(&message["message"]));
            }
        }
        ensure!(
            output.status.success() || !build.errors.is_empty(),
            "cargo fails, {}:\n{}",
            output.status,
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(build)
    }
}

impl CompilerError {
    fn new(message: &Value) -> CompilerError {
        let mut spans: Vec<&Value> = message["spans"].as_array().into_iter().flatten().collect();
        spans.sort_by_key(|span| span["is_primary"] != true);
        let notes = message["children"].as_array().into_iter().flatten();
        spans.extend(notes.filter_map(|note| note["spans"].as_array()).flatten());
        // A place within a macro is followed by the place that has called the macro.
        let with_callers = |span| successors(Some(span), |span: &&Value| span["expansion"].get("span"));
        let place = |span: &Value| {
            let byte = span["byte_start"].as_u64()?;
            Some((span["file_name"].as_str()?.into(), byte as usize))
        };
        CompilerError {
            text: message["rendered"].as_str().unwrap_or_default().to_owned(),
            places: spans
                .into_iter()
                .flat_map(with_callers)
                .filter_map(place)
                .collect(),
        }
    }
}

/// Begins a build with what another has compiled, so that only the crates with wrong code and those above them are compiled
/// again. The compiler replaces its large files and never changes one, so these are linked.
fn seed(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (path, copy) = (entry.path(), to.join(entry.file_name()));
        // A build script may change its output in place.
        let is_compiled = from.ends_with("out") && !from.with_file_name("run").exists();
        let is_large = is_compiled && path.extension().is_none_or(|extension| extension != "d");
        if path.is_dir() {
            seed(&path, &copy)?;
        } else if !is_large || fs::hard_link(&path, &copy).is_err() {
            fs::copy(&path, &copy)?;
            File::open(&copy)?.set_modified(entry.metadata()?.modified()?)?;
        }
    }
    Ok(())
}

/// Every file below `root`, except for what Git and Cargo keep there.
fn read_source_files(root: &Path) -> anyhow::Result<BTreeMap<PathBuf, Vec<u8>>> {
    let (mut files, mut dirs) = (BTreeMap::new(), vec![root.to_owned()]);
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            if path.ends_with(".git") || path.ends_with("target") {
                continue;
            }
            if path.is_dir() {
                dirs.push(path);
            } else {
                let content = fs::read(&path)?;
                files.insert(path.strip_prefix(root)?.to_owned(), content);
            }
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_within_a_macro_has_the_place_of_the_call() {
        let dir = tempfile::tempdir().unwrap();
        let source = "pub fn two() -> [Vec<u8>; 2] { [vec![1]; 2] }";
        fs::write(dir.path().join("wrong.rs"), source).unwrap();
        let options = ["--crate-type=lib", "--emit=metadata", "--error-format=json"];
        let mut rustc = Command::new("rustc");
        rustc.args(options).arg("wrong.rs").current_dir(&dir);
        let errors = rustc.output().unwrap().stderr;
        let first = Deserializer::from_slice(&errors).into_iter().next();
        let places = CompilerError::new(&first.unwrap().unwrap()).places;
        let call = (PathBuf::from("wrong.rs"), source.find("vec!").unwrap());
        assert!(places.contains(&call), "{places:?}");
    }
}
