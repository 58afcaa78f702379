//! Lists the commands in groups in `katakv --help`. Clap has only one heading for all of them.

use clap::Command;

/// The heading of each group, and its first command. A group reaches up to the next one, in the order in
/// which the commands are declared.
const GROUPS: [(&str, &str); 6] = [
    ("Server commands", "dev"),
    ("Data commands", "put"),
    ("Cluster commands", "status"),
    ("Backup and repair commands", "backup"),
    ("Other commands", "bench"),
    ("Contributor commands", "lockstep"),
];

/// The position of the contributors' commands. Clap lists its own command `help` at position 999.
pub(super) const CONTRIBUTOR_COMMANDS_ORDER: usize = 1000;

/// Help text wraps at the width of the terminal, or at this column if the terminal is wider.
const COLUMNS_MAX: usize = 100;

pub(super) fn with_groups(program: Command) -> Command {
    let program = program.max_term_width(COLUMNS_MAX);
    let style = *program.get_styles().get_header();
    let heading = |text: &str| format!("\n{style}{text}:{style:#}\n");

    let mut commands = String::new();
    let list = program.clone().help_template("{subcommands}").render_help();
    for (plain, styled) in list.to_string().lines().zip(list.ansi().to_string().lines()) {
        let group = GROUPS
            .iter()
            .find(|(_, first)| plain.starts_with(&format!("  {first} ")));
        commands.extend(group.map(|(text, _)| heading(text)));
        commands.extend([styled, "\n"]);
    }
    let options = heading("Options");
    program.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{commands}{options}{{options}}{{after-help}}"
    ))
}
