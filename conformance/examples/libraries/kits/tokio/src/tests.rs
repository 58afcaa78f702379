//! Tests the kit with a script of inputs and expected answers. The kit for Go is tested with the same script.

use crate::{Incarnation, Node, Position, Start, call, parse, send, sync};
use serde_json::{Value, json};
use tokio::sync::Mutex;

/// Syncs each put under a lock, and asks n1 for each get.
struct Toy(Mutex<u64>);

impl Node for Toy {
    fn offers() -> Value {
        json!({})
    }

    async fn start(start: Start) -> Toy {
        if start.records.is_empty() {
            sync("formatted").await;
        }
        Toy(Mutex::new(0))
    }

    async fn serve(&self, from: u64, kind: &str, body: Value) -> Option<Value> {
        if kind == "remind" {
            tokio::time::sleep(Toy::TICK / 2).await;
            send(from, "reminder", &body);
        }
        Some(body)
    }

    async fn put(&self, _key: String, value: String) -> Option<Position> {
        let mut index = self.0.lock().await;
        sync(value).await;
        *index += 1;
        Some(Position::new(1, *index))
    }

    async fn get(&self, key: String) -> Option<(Option<String>, Position)> {
        let value = call(1, "ask", key, Toy::TICK * 3 / 2).await?;
        Some((value, Position::default()))
    }

    fn leads(&self) -> Option<u64> {
        None
    }
}

#[test]
fn the_script_gets_its_answers() {
    let mut current = None;
    let script = include_str!("../script.txt").lines();
    let lines: Vec<_> = script.filter(|line| line.starts_with(['>', '<'])).collect();
    assert!(!lines.is_empty());
    for pair in lines.chunks(2) {
        let input: Value = pair[0][1..].parse().unwrap();
        let expected: Value = pair[1][1..].parse().unwrap();
        if input["type"] == "start" {
            drop(current.take());
            current = Some(Incarnation::<Toy>::start(parse(&input)).unwrap());
        }
        let answer = current.as_ref().unwrap().step(&input);
        for key in ["records", "messages", "replies"] {
            assert_eq!(&answer[key], expected.get(key).unwrap_or(&json!([])), "{input}");
        }
    }
}
