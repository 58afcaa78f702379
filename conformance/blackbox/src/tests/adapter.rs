//! Lines that the suite would never send to our own replica. `conformance/tests/checks/your_node.rs` takes it
//! through the stages.

use crate::adapter::serve;
use crate::lines::{Event, Input, json};
use katakv_core::{
    Base, Config, Entry, EntryId, Epoch, Index, Limits, NodeId, Op, Payload, Record, Tail, rebuild,
};
use katakv_model_actors::MEMBERS;
use std::io::{self, BufReader, Read};

#[test]
fn a_line_without_an_end_is_refused_before_all_of_it_is_read() {
    let mut line = io::repeat(b' ').take(32 << 20);
    let error = serve(BufReader::new(&mut line), Vec::new()).unwrap_err();
    assert_eq!(error.to_string(), "line 1 is longer than 16 MiB");
    assert!(line.limit() > 0);
}

#[test]
fn a_wrong_line_is_an_error() {
    let event = Event::start(&Config::new(NodeId(0), MEMBERS, Limits::default()));
    let start = json(&Input { seq: 0, event });
    let synced = r#"{"seq":1,"type":"synced","count":1}"#;
    let stranger = r#"{"seq":1,"type":"message","from":9,"message":{"type":"vote","epoch":1}}"#;
    let with = |record: Record| start.replace("[]", &json(&[record]));
    let delete = Entry {
        id: EntryId::new(Epoch(1), Index(1)),
        payload: Payload::Op(Op::Delete { key: "k".into() }),
    };
    let tail = Some(Tail {
        after: Index::ZERO,
        entries: vec![delete].into(),
    });
    let base = Some(Base::Compacted(Default::default()));
    for (input, error) in [
        ("hello".to_owned(), "line 1 is no input"),
        (synced.to_owned(), "must be `start`"),
        (format!("{start}\n{synced}"), "only 0 records"),
        (format!("{start}\n{stranger}"), "line 2 is no input"),
        (start.replace("[1,2]", "[1,0]"), "ids must differ"),
        (start.replace(":64", ":0"), "at least 1"),
        (with(rebuild(1)), "has not written"),
        (
            with(Record {
                tail,
                ..Record::default()
            }),
            "has not written",
        ),
        (
            with(Record {
                base,
                ..Record::default()
            }),
            "has not written",
        ),
    ] {
        let found = format!("{:#}", serve(input.as_bytes(), Vec::new()).unwrap_err());
        assert!(found.contains(error), "{input}: {found}");
    }
}
