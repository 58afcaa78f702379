//! The tables that `katakv-model` and the conformance suite print.

use crate::properties;
use crate::search::check::ScopeReport;
use crate::search::random_walks::Walks;
use tabular::{Table, row};

/// The titles of the columns of [`scope`].
pub fn scope_titles() -> String {
    let titles = [
        "scope",
        "states",
        "unique",
        "depth",
        "seconds",
        "unique/s",
        "MiB",
        "collision",
        "recovers",
        "verdict",
    ];
    scope_line(titles.map(str::to_owned))
}

/// The result of one scope in a line. It can be printed before those of other scopes are known: the columns
/// have a fixed width.
pub fn scope(report: &ScopeReport) -> String {
    scope_line([
        report.scope.name.to_owned(),
        grouped(report.states),
        grouped(report.unique),
        report.depth.to_string(),
        format!("{:.1}", report.seconds),
        grouped((report.unique as f64 / report.seconds.max(1e-6)) as usize),
        report.memory_mib.to_string(),
        format!("{:.0e}", report.collision_probability()),
        recovers(report),
        verdict(report),
    ])
}

fn scope_line(
    [
        scope,
        states,
        unique,
        depth,
        seconds,
        rate,
        mib,
        collision,
        recovers,
        verdict,
    ]: [String; 10],
) -> String {
    format!(
        "{scope:<23}  {states:>11}  {unique:>10}  {depth:>5}  {seconds:>7}  {rate:>8}  {mib:>5}  \
         {collision:>9}  {recovers:<16}  {verdict}"
    )
}

/// What follows the lines of the scopes: what the columns mean, and the verdict on each property over all
/// scopes.
pub fn scopes_summary(reports: &[ScopeReport]) -> String {
    let exhausted = reports.iter().filter(|report| report.exhausted).count();
    let unique = grouped(reports.iter().map(|report| report.unique).sum());
    let collision: f64 = reports.iter().map(ScopeReport::collision_probability).sum();
    let mut text = format!(
        "MiB: the highest resident memory of the process during the search.\n\
         collision: the probability that two unique states had the same fingerprint; one was skipped then.\n\
         recovers: the replicas recover from every state if messages arrive and so many timers fire.\n\
         {exhausted} of {} scopes exhausted, {unique} unique states, collision {collision:.0e}.\n\n{}",
        reports.len(),
        properties_table(reports)
    );
    for report in reports.iter().filter(|report| !report.missing.is_empty()) {
        text += &format!(
            "\n{} does not show: {}\n",
            report.scope.name,
            report.missing.join("; ")
        );
    }
    text
}

/// With how many timers the replicas recover from every state of the scope.
fn recovers(report: &ScopeReport) -> String {
    match &report.recovery {
        None => "-".into(),
        Some(recovery) if recovery.stuck > 0 => format!("{} STUCK", grouped(recovery.stuck)),
        Some(recovery) => format!("within {} timers", recovery.timers),
    }
}

fn verdict(report: &ScopeReport) -> String {
    if !report.violated.is_empty() {
        format!("VIOLATED: {}", report.violated.join(", "))
    } else if let Some(Walks { seed, from, to }) = report.walks {
        format!("not exhausted: walks {from}..{to} of seed {seed}")
    } else if !report.exhausted {
        format!("not exhausted: {} states left", grouped(report.left))
    } else if report
        .recovery
        .as_ref()
        .is_some_and(|recovery| recovery.stuck > 0)
    {
        "exhausted, the replicas do not always recover".into()
    } else if !report.missing.is_empty() {
        format!("exhausted, {} witnesses missing", report.missing.len())
    } else {
        "exhausted, all hold".into()
    }
}

fn properties_table(reports: &[ScopeReport]) -> String {
    let mut table = Table::new("{:<}  {:<}").with_row(row!("property", "verdict"));
    let open = reports.iter().find(|report| !report.exhausted);
    for property in properties::ALL {
        let violated = reports
            .iter()
            .find(|report| report.violated.contains(&property.name));
        let verdict = match (violated, open) {
            (Some(report), _) => format!("VIOLATED in {}", report.scope.name),
            (None, Some(report)) => format!("not exhausted: {}", report.scope.name),
            (None, None) => "holds".into(),
        };
        table.add_row(row!(property.name, verdict));
    }
    table.to_string()
}

/// `1234567` as `1 234 567`.
pub fn grouped(number: usize) -> String {
    let digits = number.to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy);
    groups.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::check;
    use crate::search::recoverability::Recoverability;
    use crate::transitions::system::System;
    use crate::world::scope::Scope;
    use katakv_core::Sound;

    #[test]
    fn not_all_holds_if_a_state_is_stuck() {
        let mut report = check::exhaust(System::new(Scope::BASE, &Sound), 1, |_| {});
        assert_eq!(verdict(&report), "exhausted, all hold");
        report.recovery = Some(Recoverability {
            states: report.unique,
            stuck: 1,
            timers: 2,
            nearest: None,
        });
        let line = scope(&report);
        assert!(line.contains("1 STUCK  "), "{line}");
        assert!(line.ends_with("do not always recover"), "{line}");
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!(grouped(0), "0");
        assert_eq!(grouped(999), "999");
        assert_eq!(grouped(1_234_567), "1 234 567");
    }
}
