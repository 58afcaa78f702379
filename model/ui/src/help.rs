//! The first page of `--help` in the model checker and the conformance suite.

use clap::Command;

const GUARANTEES: &str = "  \
  replication       Replicas apply one log, and sync before they acknowledge.
  failover          A new leader takes over, with every committed write.
  read-your-writes  A client reads its own write, or learns that it was lost.";

/// Clap lists its own command `help` at position 999.
const ORDER_AFTER_HELP: usize = 1000;

/// Makes the help of `program` begin with the guarantees, and list its commands in `groups`. Each group has a heading and
/// the names of its commands. Commands without a group follow the last one. The commands for `contributors` end the list,
/// under a heading of their own. Clap itself has only one heading for all.
pub fn with_groups(program: Command, groups: &[(&str, &[&str])], contributors: &[&str]) -> Command {
    let names = Vec::from_iter(groups.iter().flat_map(|(_, names)| names.iter().copied()));
    let program = program.mut_subcommands(|command| {
        let position_in = |names: &[&str]| names.iter().position(|name| *name == command.get_name());
        let position = match position_in(contributors) {
            Some(position) => ORDER_AFTER_HELP + position,
            None => position_in(&names).unwrap_or(names.len()),
        };
        command.display_order(position)
    });
    let groups = [groups, &[("Contributor commands", contributors)]].concat();
    let style = *program.get_styles().get_header();
    let heading = |text: &str| format!("\n{style}{text}:{style:#}\n");

    let mut commands = String::new();
    let list = program.clone().help_template("{subcommands}").render_help();
    for (plain, styled) in list.to_string().lines().zip(list.ansi().to_string().lines()) {
        let name = plain.strip_prefix("  ").and_then(|line| line.split(' ').next());
        let group = groups.iter().find(|(_, names)| names.first().copied() == name);
        commands.extend(group.map(|(text, _)| heading(text)));
        commands.extend([styled, "\n"]);
    }
    let options = heading("Options");
    program.help_template(format!(
        "{{about}}:\n{GUARANTEES}\n\n{{usage-heading}} {{usage}}\n{commands}{options}{{options}}{{after-help}}"
    ))
}
