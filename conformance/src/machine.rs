//! The resource limits of the machine that runs the suite. A check that hits one says nothing about the
//! protocol.

use katakv_model_ui::report::PartResult;
use katakv_replay::harness::Divergence;
use katakv_simulation::data_dir;
use katakv_storage::disk::{Mode, disk};
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit, setrlimit};
use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

/// The limit of open files that the suite asks for. macOS allows no more, whatever its hard limit says.
const FILES_WANTED: u64 = 10_240;

/// The most open files and bytes of disk space that one replayed cluster needs.
const CLUSTER_FILES: u64 = 48;
const CLUSTER_BYTES: u64 = 8 << 20;

/// The machine has kept a check from running.
#[derive(Debug, thiserror::Error)]
#[error("{trouble}, and no verdict on the protocol: {0}", trouble = PartResult::TROUBLE)]
pub struct Trouble(String);

/// Real processes have failed a check, and the machine is not the cause.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Failure(pub String);

impl Trouble {
    /// The trouble that `text` reports. It is text because it may come from the log of another process.
    pub fn in_text(text: &str) -> Option<Trouble> {
        let advice: [(&[Errno], &str); 4] = [
            (&[Errno::MFILE, Errno::NFILE], "Raise `ulimit -n`"),
            (
                &[
                    Errno::NOSPC,
                    Errno::DQUOT,
                    Errno::FBIG,
                    Errno::ROFS,
                    Errno::ACCESS,
                ],
                "Choose another TMPDIR or --data",
            ),
            (&[Errno::NOMEM, Errno::AGAIN], "Allow more memory and processes"),
            (
                &[Errno::ADDRNOTAVAIL, Errno::ADDRINUSE, Errno::NETUNREACH],
                "It needs free ports at 127.0.0.1",
            ),
        ];
        let mut known = advice
            .into_iter()
            .flat_map(|(errors, next)| errors.iter().map(move |error| (error, next)));
        known.find_map(|(error, next)| {
            let words = io::Error::from(*error).to_string();
            let words = words.split(" (").next()?;
            text.contains(words).then(|| Trouble(format!("{words}. {next}")))
        })
    }

    /// Like `in_text`, but also reports a full disk at `dir`. On a full disk, a node cannot even log why it
    /// exits.
    pub fn in_text_or_full_disk(dir: &Path, error: &str) -> Option<Trouble> {
        let is_full = data_dir::free_bytes(dir) == Some(0);
        Trouble::in_text(error)
            .or_else(|| Trouble::in_text(&io::Error::from(Errno::NOSPC).to_string()).filter(|_| is_full))
    }
}

/// Fails if the machine has kept a node from taking its step.
pub fn ensure_no_trouble(divergence: &Divergence, data_dir: &Path) -> anyhow::Result<()> {
    match Trouble::in_text_or_full_disk(data_dir, &format!("{:?}", divergence.mismatch)) {
        Some(trouble) => Err(anyhow::anyhow!("{divergence}").context(trouble)),
        None => Ok(()),
    }
}

/// What [`check_syncs`] says where it cannot tell.
pub const SYNCS_NOT_CHECKED: &str =
    "Left out on this system: whether the log's syncs reach the operating system.";

/// Checks that each kind of sync of the server reaches the operating system, and says so in a sentence.
///
/// No crash of a process shows a missing sync. But Linux refuses to sync `/dev/null`, so a sync that succeeds
/// there has made no system call.
pub fn check_syncs() -> Result<&'static str, String> {
    let path = Path::new("/dev/null");
    let is_refused = fs::File::open(path).is_ok_and(|file| file.sync_data().is_err());
    let (true, Ok(file)) = (is_refused, disk().open(path, Mode::Write)) else {
        return Ok(SYNCS_NOT_CHECKED);
    };
    let calls = [
        ("File::sync_data", file.sync_data()),
        ("File::sync_all", file.sync_all()),
        ("Disk::sync", disk().sync(path)),
    ];
    match calls.iter().find(|(_, result)| result.is_ok()) {
        Some((name, _)) => Err(format!(
            "NOT SYNCED: the storage's `{name}` does not reach the operating system."
        )),
        None => Ok("The log's syncs reach the operating system."),
    }
}

/// Keeps the logs of the processes in `dir`, which have failed with `error`, and adds each node's last error.
/// Returns a [`Failure`], or [`Trouble`] if the logs show that the machine is the cause.
pub fn attach_node_logs(dir: &Path, error: anyhow::Error) -> anyhow::Error {
    data_dir::keep(dir);
    let files = fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .map(|file| file.path());
    let logs =
        BTreeMap::from_iter(files.filter_map(|file| Some((file.clone(), fs::read_to_string(file).ok()?))));
    let last_errors = String::from_iter(logs.iter().filter_map(|(file, log)| {
        Some(format!(
            "\nThe last error of {}: {}",
            file.file_stem()?.display(),
            last_error(log)?
        ))
    }));
    let logs = String::from_iter(logs.into_values());
    // A rejected recording is the nodes' fault, whatever trouble the machine has had.
    let is_wrong = matches!(
        error.downcast_ref(),
        Some(katakv_validate::ValidateError::Rejected(_))
    );
    let trouble = Trouble::in_text_or_full_disk(dir, &format!("{error:#} {logs}")).filter(|_| !is_wrong);
    let error = anyhow::anyhow!(
        "{error:#}.{last_errors}\nThe nodes' logs are kept in {}",
        dir.display()
    );
    match trouble {
        Some(trouble) => error.context(trouble),
        None => Failure(error.to_string()).into(),
    }
}

/// The last line of a node's `log` that reports an error, or the message of its last panic.
fn last_error(log: &str) -> Option<&str> {
    let with_previous = std::iter::once("").chain(log.lines()).zip(log.lines());
    let errors = with_previous.filter_map(|(previous, line)| {
        let logged = line.split_once(" ERROR ").map(|(_, message)| message);
        let fatal = line.strip_prefix("katakv-conformance: ");
        logged
            .or(fatal)
            .or(previous.contains(" panicked at ").then_some(line))
    });
    errors.last()
}

/// Lets this process and its children open more files, as far as the hard limit allows. Returns how many.
pub fn raise_open_file_limit() -> u64 {
    let mut limit = getrlimit(Resource::Nofile);
    let wanted = FILES_WANTED.min(limit.maximum.unwrap_or(u64::MAX));
    limit.current = limit.current.map(|current| current.max(wanted));
    // If this fails, the old limit stays in effect.
    let _ = setrlimit(Resource::Nofile, limit);
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// How many of the `wanted` clusters can run at once with this many open `files` and free `bytes`. At least
/// one.
pub fn concurrent_clusters(wanted: usize, files: u64, bytes: u64) -> usize {
    (files / CLUSTER_FILES)
        .min(bytes / CLUSTER_BYTES)
        .clamp(1, wanted as u64) as usize
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_simulation::data_dir::DataDir;

    #[test]
    fn no_more_clusters_run_than_fit() {
        let fit = [(256, 1 << 30), (9_000, 64 << 20), (9_000, 1 << 30), (8, 0)]
            .map(|(files, bytes)| concurrent_clusters(20, files, bytes));
        assert_eq!(fit, [5, 8, 20, 1]);
        assert_eq!(Some(raise_open_file_limit()), getrlimit(Resource::Nofile).current);
    }

    #[test]
    fn logs_are_kept_after_a_failure_and_show_trouble_with_the_machine() {
        for (logged, is_trouble) in [(Errno::MFILE, true), (Errno::CONNREFUSED, false)] {
            let dirs = [(); 2].map(|()| DataDir::new(None).unwrap());
            let [failed, other] = dirs.each_ref().map(|dir| dir.path().to_owned());
            fs::write(failed.join("n0.log"), format!("{:?}", io::Error::from(logged))).unwrap();
            let error = attach_node_logs(&failed, anyhow::anyhow!("no write was acknowledged"));
            drop(dirs);
            assert_eq!(
                (error.is::<Trouble>(), other.exists()),
                (is_trouble, false),
                "{error:#}"
            );
            fs::remove_dir_all(failed).expect("it is kept");
        }
    }

    #[test]
    fn a_failure_has_the_last_error_of_each_node() {
        let dir = tempfile::tempdir().unwrap();
        for (file, log) in [
            (
                "n0.log",
                "1 ERROR first\nkatakv-conformance: store has lost data\n",
            ),
            ("n1.log", "1 ERROR disk fails\n2  INFO stopped\n"),
            (
                "n2.log",
                "thread 'wal' panicked at log.rs:1:\nnot synced\nnote: backtrace\n",
            ),
            ("n3.log", "1  INFO opened\n"),
        ] {
            fs::write(dir.path().join(file), log).unwrap();
        }
        let error = attach_node_logs(dir.path(), anyhow::anyhow!("refused"));
        let expected = "refused.\nThe last error of n0: store has lost data\nThe last error of n1: disk fails\n\
                        The last error of n2: not synced\nThe nodes' logs";
        assert!(
            error.downcast_ref::<Failure>().unwrap().0.starts_with(expected),
            "{error}"
        );
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn syncs_reach_the_operating_system() {
        assert_eq!(check_syncs(), Ok("The log's syncs reach the operating system."));
    }
}
