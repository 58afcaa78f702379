//! One incarnation of a replica. Hands each input from the suite to tokio tasks, and runs the tasks until
//! they are idle.

use crate::{Node, Start, host, parse};
use serde_json::{Map, Value, json};
use std::rc::Rc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::SetOnce;
use tokio::task::LocalSet;

pub(crate) struct Incarnation<N> {
    /// Empty until [`Node::start`] returns, which may wait for the disk.
    node: Rc<SetOnce<N>>,
    tasks: LocalSet,
    runtime: Runtime,
}

impl<N: Node> Incarnation<N> {
    pub fn start(start: Start) -> std::io::Result<Self> {
        host::reset(start.seed);
        let mut builder = Builder::new_current_thread();
        #[cfg(tokio_unstable)]
        builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&start.seed.to_le_bytes()));
        let runtime = builder.enable_time().start_paused(true).build()?;
        let node = Rc::new(SetOnce::new());
        let tasks = LocalSet::new();
        let started = node.clone();
        tasks.spawn_local(async move { _ = started.set(N::start(start).await) });
        Ok(Incarnation { node, tasks, runtime })
    }

    pub fn step(&self, input: &Value) -> Value {
        let ticks = input["type"] == "timeout";
        self.tasks.block_on(&self.runtime, async {
            self.dispatch(input);
            // The paused clock advances only when no task can run, so this sleep waits until all tasks are
            // idle.
            tokio::time::sleep(if ticks { N::TICK } else { Duration::from_millis(1) }).await;
        });
        let _virtual_clock = self.runtime.enter();
        let mut answer = json!(host::with(|host| std::mem::take(&mut host.outputs)));
        answer["seq"] = input["seq"].clone();
        answer["leads"] = json!(self.node.get().and_then(N::leads));
        answer["members"] = json!(self.node.get().and_then(N::members));
        if input["type"] == "start" {
            answer["offers"] = offers(N::offers());
        }
        if input["type"] == "start" || ticks {
            answer["timer"] = json!("tick");
        }
        answer
    }

    fn dispatch(&self, input: &Value) {
        match input["type"].as_str() {
            Some("start" | "timeout") => {}
            Some("synced") => {
                let count: usize = parse(&input["count"]);
                for when_durable in host::with(|host| Vec::from_iter(host.unsynced.drain(..count))) {
                    when_durable();
                }
            }
            Some("message") => self.receive(parse(&input["from"]), input["message"].clone()),
            Some("requests") => {
                for request in parse::<Vec<Value>>(&input["requests"]) {
                    self.spawn(async move |node| {
                        let mut reply = reply(node, &request)
                            .await
                            .unwrap_or(json!({"type": "not_leader"}));
                        reply["id"] = request["id"].clone();
                        host::with(|host| host.outputs.replies.push(reply));
                    });
                }
            }
            _ => {
                let command = parse(input);
                self.spawn(async move |node| node.command(command).await);
            }
        }
    }

    fn receive(&self, from: u64, mut message: Value) {
        let body = message["body"].take();
        if let Some(id) = message["answers"].as_str() {
            // Nobody waits for a reply that is late or repeated.
            if let Some(caller) = host::with(|host| host.pending.remove(id)) {
                _ = caller.send(body);
            }
            return;
        }
        self.spawn(async move |node| {
            let kind: String = parse(&message["type"]);
            if let Some(body) = node.serve(from, &kind, body).await
                && let Some(id) = message.get("call")
            {
                host::transmit(
                    from,
                    json!({"type": kind + "_reply", "answers": id, "body": body}),
                );
            }
        });
    }

    fn spawn(&self, work: impl AsyncFnOnce(&N) + 'static) {
        let node = self.node.clone();
        self.tasks
            .spawn_local(async move { work(node.wait().await).await });
    }
}

/// A library's destructors may spawn tasks or read the clock, so they run inside the runtime.
impl<N> Drop for Incarnation<N> {
    fn drop(&mut self) {
        let _context = self.runtime.enter();
        self.tasks = LocalSet::new();
        self.node = Rc::default();
    }
}

async fn reply(node: &impl Node, request: &Value) -> Option<Value> {
    let key = parse(&request["key"]);
    if request["type"] == "put" {
        let at = node.put(key, parse(&request["value"])).await?;
        Some(json!({"type": "written", "at": at}))
    } else {
        let (value, at) = node.get(key).await?;
        Some(json!({"type": "value", "value": value, "at": at}))
    }
}

fn offers(own: Value) -> Value {
    let mut offers = json!({"levels": ["quorum"], "reads": "linearizable", "timers": {"tick": 1}});
    // Without `tokio_unstable` the runtime cannot be seeded, so `select!` picks a ready branch at random.
    if !cfg!(tokio_unstable) {
        offers["deterministic"] = json!(false);
    }
    for (name, value) in parse::<Map<_, _>>(&own) {
        offers[name] = value;
    }
    offers
}
