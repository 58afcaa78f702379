//! The names that commands and flags had before 0.1.0. They work, `--help` does not show them, and using one prints
//! the name of today.

use super::print;
use std::ffi::OsString;

/// The former name, and that of today.
const COMMANDS: [(&str, &str); 3] = [
    ("await", "await-level"),
    ("refill", "rebuild"),
    ("transfer", "transfer-leadership"),
];
const FLAGS: [(&str, &str); 4] = [
    ("ack", "level"),
    ("any", "stale"),
    ("deadline-ms", "timeout-ms"),
    ("owners", "workers"),
];

/// Has `command`, and every command in it, accept the former names.
pub(super) fn accept(command: clap::Command) -> clap::Command {
    let former = |names: &[(&'static str, &str)], name: Option<&str>| {
        let found = names.iter().find(|(_, today)| Some(*today) == name);
        found.map(|(former, _)| *former)
    };
    let aliases = former(&COMMANDS, Some(command.get_name()));
    let flag = |flag: clap::Arg| {
        let aliases = former(&FLAGS, flag.get_long());
        flag.aliases(aliases)
    };
    command.aliases(aliases).mut_args(flag).mut_subcommands(accept)
}

/// Prints a hint for each former name in a command line that was accepted.
pub(super) fn hint_at_arguments(args: &[OsString]) {
    let words = args.iter().skip(1).filter_map(|word| word.to_str());
    let flags = words.take_while(|word| *word != "--");
    let flags: Vec<&str> = flags
        .filter_map(|word| word.strip_prefix("--")?.split('=').next())
        .collect();
    for (former, today) in COMMANDS {
        if args.get(1).is_some_and(|command| command == former) {
            hint(former, today);
        }
    }
    for (former, today) in FLAGS {
        if flags.contains(&former) {
            hint(&format!("--{former}"), &format!("--{today}"));
        }
    }
}

pub(super) fn hint(former: &str, today: &str) {
    print::note(format_args!(
        "katakv: `{former}` is now called `{today}`. The former name keeps working"
    ));
}

/// Adds the former keys to the JSON of a status.
pub(super) fn add_status_keys(status: &mut serde_json::Value) {
    for partition in status["partitions"].as_array_mut().into_iter().flatten() {
        partition["on_leader_alone"] = partition["unreplicated"].clone();
        for replica in partition["replicas"].as_array_mut().into_iter().flatten() {
            replica["counts"] = replica["voter"].clone();
        }
    }
}
