//! What a valid recording has shown.

use super::coverage::TransitionCounts;
use super::recording::reader::EventLog;
use katakv_model_process::text::grouped;
use katakv_model_proof::refinement;
use katakv_node::event_log::End;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    pub events: usize,
    pub seconds: f64,
    /// The events that were inputs, each replayed through `step`.
    pub inputs: usize,
    pub starts: usize,
    /// How many event logs were cut off, as by `kill -9`.
    pub gaps: usize,
    /// How many nodes started with an empty disk after a rebuild.
    pub rebuilds: usize,
    /// How many snapshots replicas have installed.
    pub snapshots: usize,
    /// How many events were skipped because their replica had installed a snapshot whose content a gap hides.
    pub skipped: usize,
    /// How many messages can only have been sent during a gap.
    pub unrecorded: usize,
    pub event_logs: Vec<EventLog>,
    /// How often each property was checked.
    pub checked: BTreeMap<&'static str, u64>,
    /// The model's other properties, and why a recording does not show whether they hold.
    pub not_checked: BTreeMap<&'static str, &'static str>,
    #[serde(skip)]
    pub transitions: TransitionCounts,
}

impl Report {
    /// Whether any property was evaluated. A recording in which no replica takes a step shows nothing.
    pub fn has_checked(&self) -> bool {
        self.checked.values().any(|times| *times > 0)
    }

    /// How many steps refine the proved protocol.
    pub fn refined(&self) -> u64 {
        self.checked.get(refinement::NAME).copied().unwrap_or_default()
    }

    /// How many of the replayed inputs and restarts were not checked against the proved protocol.
    pub fn unchecked(&self) -> u64 {
        self.transitions.total().saturating_sub(self.refined())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.seconds;
        let rate = self.events as f64 / seconds.max(1e-9);
        writeln!(
            f,
            "{} events in {seconds:.2} s ({}/s), {} of them inputs",
            grouped(self.events),
            grouped(rate.round() as usize),
            grouped(self.inputs)
        )?;
        writeln!(
            f,
            "{} starts, {} of them after a rebuild",
            grouped(self.starts),
            grouped(self.rebuilds)
        )?;
        let cut_off = self.event_logs.iter().filter(|log| log.end.is_none()).count();
        writeln!(
            f,
            "{} event logs cut off; {} messages can only be from there",
            grouped(cut_off),
            grouped(self.unrecorded)
        )?;
        writeln!(f, "{} snapshots installed", grouped(self.snapshots))?;
        if self.skipped > 0 {
            writeln!(f, "{} events skipped", grouped(self.skipped))?;
        }
        writeln!(
            f,
            "{} steps refined, {} unchecked",
            grouped(self.refined() as usize),
            grouped(self.unchecked() as usize)
        )?;
        for EventLog { file, events, end } in &self.event_logs {
            let end = match end {
                None => "cut off".into(),
                Some(End::Stopped) => format!("until {}", End::Stopped),
                Some(end) => format!("then the node ran on without recording: {end}"),
            };
            writeln!(f, "{file}: {} events, {end}", grouped(*events))?;
        }
        let (unseen, checked) = self
            .checked
            .iter()
            .partition::<Vec<_>, _>(|(_, times)| **times == 0);
        for (name, times) in checked {
            let times = grouped(*times as usize);
            writeln!(f, "holds: {name:<42} {times:>11} times checked")?;
        }
        for (name, _) in unseen {
            writeln!(
                f,
                "not checked: {name}: the recording has nothing that it is about"
            )?;
        }
        for (name, why) in &self.not_checked {
            writeln!(f, "not checked: {name}: {why}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_has_checked_something_once_a_property_was_evaluated() {
        let report = |times| Report {
            checked: [("one", 0), ("other", times)].into(),
            ..Report::default()
        };
        assert_eq!([0, 1].map(|times| report(times).has_checked()), [false, true]);
    }

    #[test]
    fn counts_have_commas() {
        let report = Report {
            events: 12_000,
            seconds: 2.0,
            inputs: 3_000,
            checked: [(refinement::NAME, 1_234_567)].into(),
            ..Report::default()
        };
        let text = report.to_string();
        assert!(
            text.starts_with("12,000 events in 2.00 s (6,000/s), 3,000 of them inputs\n"),
            "{text}"
        );
        assert!(text.contains("1,234,567 steps refined"), "{text}");
        assert!(text.contains("1,234,567 times checked"), "{text}");
    }
}
