//! The events of one node, over all its starts.

use katakv_core::NodeId;
use katakv_node::event_log::{End, Event, EventLogError, EventLogReader, files};
use serde::Serialize;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// What the reader has found next in a node's event logs.
pub enum Next {
    Event,
    /// The event log was cut off. What the process did afterwards is not recorded.
    Gap,
    End,
}

/// Reads all event logs of a node. The next event can be inspected before it is taken.
pub struct EventReader {
    files: VecDeque<PathBuf>,
    open: Option<EventLogReader>,
    next: Option<Event>,
    /// How the open file ended, if it says so.
    pub end: Option<End>,
    /// The version of the file that was opened last.
    pub version: u32,
    closed: Vec<EventLog>,
    /// The last inspected event: its file, and its number there, counted from 0.
    pub position: (Rc<Path>, usize),
}

/// One file: what one start of a node has recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EventLog {
    pub file: String,
    pub events: usize,
    /// Why the event log ends. `None` if it was cut off, as by `kill -9`.
    pub end: Option<End>,
}

impl EventLog {
    fn of(open: &EventLogReader, end: Option<End>) -> EventLog {
        let file = open.path().file_name().unwrap_or_default();
        EventLog {
            file: file.to_string_lossy().into_owned(),
            events: open.events(),
            end,
        }
    }
}

/// Returns the highest node id that begins the name of a file in `dir`. Errors are ignored here, and reported
/// when the files are opened.
pub fn last_node(dir: &Path) -> NodeId {
    let id = |file: std::fs::DirEntry| {
        file.file_name()
            .to_str()?
            .strip_prefix('n')?
            .split_once('-')?
            .0
            .parse()
            .ok()
    };
    let ids = dir.read_dir().into_iter().flatten().flatten().filter_map(id);
    NodeId(ids.filter(|id| *id < u8::MAX).max().unwrap_or(0))
}

impl EventReader {
    pub fn open(dir: &Path, node: NodeId) -> Result<EventReader, EventLogError> {
        let files: VecDeque<PathBuf> = files(dir, node)?.into();
        Ok(EventReader {
            position: (files.front().map_or(dir, PathBuf::as_path).into(), 0),
            files,
            open: None,
            next: None,
            end: None,
            version: 0,
            closed: Vec::new(),
        })
    }

    /// Reads ahead to the next event, gap or end.
    pub fn advance(&mut self) -> Result<Next, EventLogError> {
        loop {
            if self.next.is_some() {
                return Ok(Next::Event);
            }
            let Some(open) = &mut self.open else {
                let Some(path) = self.files.pop_front() else {
                    return Ok(Next::End);
                };
                self.position = (path.as_path().into(), 0);
                self.version = self.open.insert(EventLogReader::open(&path)?).version();
                self.end = None;
                continue;
            };
            match open.next_event()? {
                Some(event) => {
                    if let Event::Ended(end) = event {
                        self.end = Some(end);
                    }
                    self.position.1 = open.events() - 1;
                    self.next = Some(event);
                }
                None if self.end == Some(End::Stopped) => self.close(),
                None if self.files.is_empty() => return Ok(Next::End),
                None => return Ok(Next::Gap),
            }
        }
    }

    /// The next event, after [`advance`](EventReader::advance) has found one.
    pub fn peek(&self) -> Option<&Event> {
        self.next.as_ref()
    }

    pub fn take(&mut self) -> Option<Event> {
        self.next.take()
    }

    /// Closes the open file, so that reading continues with the next one. This is also how to pass a gap.
    pub fn close(&mut self) {
        let closed = self.open.take().map(|open| EventLog::of(&open, self.end));
        self.closed.extend(closed);
    }

    /// Whether the node has no event logs.
    pub fn is_absent(&self) -> bool {
        self.files.is_empty() && self.open.is_none() && self.closed.is_empty()
    }

    pub fn is_over(&self) -> bool {
        self.files.is_empty() && self.next.is_none()
    }

    /// Every file that was opened so far.
    pub fn event_logs(&self) -> Vec<EventLog> {
        let open = self.open.as_ref().map(|open| EventLog::of(open, self.end));
        self.closed.iter().cloned().chain(open).collect()
    }

    /// How many events were read.
    pub fn events(&self) -> usize {
        let closed: usize = self.closed.iter().map(|closed| closed.events).sum();
        closed + self.open.as_ref().map_or(0, EventLogReader::events)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_node_has_the_id_255() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["n4-00000001.events", "n255-00000001.events", "notes"] {
            std::fs::write(dir.path().join(name), "").unwrap();
        }
        assert_eq!(last_node(dir.path()), NodeId(4));
    }
}
