//! A session at the Redis port.

use super::sessions::{Answer, Operation};
use crate::workload::{encode, read_lines};
use anyhow::Context;
use katakv_client::client::Session;
use katakv_core::Partition;
use katakv_machines::TcpStream;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use tokio::io::{AsyncWriteExt, BufReader};

/// A key in the last partition, which no oracle checks. It makes a command or a pipeline span two partitions.
const FILLER_KEY: &str = "a";

pub(super) struct RedisSession {
    server: SocketAddr,
    connection: Option<BufReader<TcpStream>>,
    /// What `KATAKV LEVEL` and `KATAKV READS` have last set.
    settings: BTreeMap<&'static str, String>,
}

impl RedisSession {
    pub fn new(server: SocketAddr) -> RedisSession {
        RedisSession {
            server,
            connection: None,
            settings: BTreeMap::new(),
        }
    }

    /// Sends the commands of all operations in one write. All puts of a pipeline must have the same level,
    /// and all gets the same mode.
    pub async fn execute(&mut self, pipeline: &[Operation]) -> anyhow::Result<Vec<Answer>> {
        let mut commands = Vec::new();
        for operation in pipeline {
            commands.push(self.prepare(operation).await?);
        }
        let answers = self.exchange(&commands).await?.into_iter().zip(pipeline);
        Ok(Vec::from_iter(answers.map(|answered| match answered {
            (Ok(value), Operation::Get { .. }) => Answer::Value(value.map(Into::into)),
            (Ok(Some(followers)), Operation::Wait) if followers == ":0" => {
                Answer::Failed("no follower has it".to_owned())
            }
            (Ok(_), _) => Answer::Done,
            (Err(error), _) if let Some(partition) = lost_partition(&error) => Answer::Lost(partition),
            (Err(error), _) if error.starts_with("UNKNOWN") => Answer::Unknown(error),
            (Err(error), _) => Answer::Failed(error),
        })))
    }

    /// Makes the connection ready for `operation`, and returns its commands. The last one's reply is the answer.
    async fn prepare(&mut self, operation: &Operation) -> anyhow::Result<Vec<String>> {
        let in_transaction = |queued| vec![command(&["MULTI"]), queued, command(&["EXEC"])];
        Ok(match operation {
            Operation::Put {
                key,
                value,
                level,
                form,
            } => {
                self.set("LEVEL", &level.to_string()).await?;
                let [key, value] = [key, value].map(|bytes| String::from_utf8_lossy(bytes));
                match form {
                    0 => vec![command(&["SET", &key, &value])],
                    1 => vec![
                        command(&["SET", FILLER_KEY, "1"]),
                        command(&["MSET", &key, &value]),
                    ],
                    2 => vec![command(&["GETSET", &key, &value])],
                    _ => in_transaction(command(&["SET", &key, &value])),
                }
            }
            Operation::Get {
                key,
                is_linearizable,
                form,
            } => {
                self.set("READS", if *is_linearizable { "leader" } else { "session" })
                    .await?;
                let key = String::from_utf8_lossy(key);
                let neighbour = if key.starts_with('{') {
                    format!("{key}+")
                } else {
                    format!("{{{key}}}+")
                };
                match form {
                    0 => vec![command(&["GET", &key])],
                    1 => vec![command(&["MGET", FILLER_KEY, &key])],
                    2 => vec![command(&["MGET", &neighbour, &key])],
                    _ => in_transaction(command(&["GET", &key])),
                }
            }
            Operation::Wait => vec![command(&["WAIT", "1", "5000"])],
            Operation::Merge => vec![command(&["KATAKV", "SESSION", &Session::default().to_string()])],
            Operation::Resume => {
                let token = self.call(&["KATAKV", "TOKEN"]).await?;
                *self = RedisSession::new(self.server);
                vec![command(&["KATAKV", "SESSION", &token])]
            }
        })
    }

    async fn set(&mut self, name: &'static str, value: &str) -> anyhow::Result<()> {
        if self.settings.insert(name, value.to_owned()).as_deref() != Some(value) {
            self.call(&["KATAKV", name, value]).await?;
        }
        Ok(())
    }

    /// Sends a command that must succeed.
    async fn call(&mut self, words: &[&str]) -> anyhow::Result<String> {
        let reply = self.exchange(&[vec![command(words)]]).await?.remove(0);
        reply.map(Option::unwrap_or_default).map_err(anyhow::Error::msg)
    }

    /// Sends groups of commands, and returns the last line or the error of each group's last reply.
    async fn exchange(
        &mut self,
        groups: &[Vec<String>],
    ) -> anyhow::Result<Vec<Result<Option<String>, String>>> {
        let connection = match &mut self.connection {
            Some(open) => open,
            none => none.insert(BufReader::new(TcpStream::connect(self.server).await?)),
        };
        connection
            .get_mut()
            .write_all(groups.concat().concat().as_bytes())
            .await?;
        let mut replies = Vec::new();
        for group in groups {
            let mut lines = Vec::new();
            for _ in group {
                lines = read_lines(connection).await.context("the server has closed it")?;
            }
            let last = lines.pop().context("a reply is empty")?;
            replies.push(match last.strip_prefix('-') {
                Some(error) => Err(error.to_owned()),
                None => Ok(Some(last).filter(|line| line != "$-1")),
            });
        }
        Ok(replies)
    }
}

/// The first partition that the error `LOST` names.
fn lost_partition(error: &str) -> Option<Partition> {
    let rest = error.strip_prefix("LOST")?;
    Partition::all().find(|partition| rest.contains(&format!(" {partition}")))
}

fn command(words: &[&str]) -> String {
    encode([&words.iter().map(|word| (*word).to_owned()).collect()])
}
