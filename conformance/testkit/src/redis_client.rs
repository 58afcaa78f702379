//! A client of the Redis protocol that sends what people type, and shows answers as one line.

use std::net::SocketAddr;
use std::pin::Pin;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

pub struct RedisClient<S = TcpStream>(BufReader<S>);

/// The server takes no quotes in a typed line, so a command with some goes as a list of its words.
fn request(command: &str) -> String {
    if !command.contains('"') {
        return format!("{command}\r\n");
    }
    let parts = command.split('"').enumerate();
    let words = parts.flat_map(|(place, part)| part.split(move |sign| sign == ' ' && place % 2 == 0));
    let words = words.filter(|word| !word.is_empty());
    let words = Vec::from_iter(words.map(|word| format!("${}\r\n{word}\r\n", word.len())));
    format!("*{}\r\n{}", words.len(), words.concat())
}

impl RedisClient {
    /// Connects as soon as somebody listens.
    pub async fn connect(address: SocketAddr) -> RedisClient {
        loop {
            if let Ok(stream) = TcpStream::connect(address).await {
                return RedisClient(BufReader::new(stream));
            }
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> RedisClient<S> {
    pub fn on(stream: S) -> RedisClient<S> {
        RedisClient(BufReader::new(stream))
    }

    /// Sends a command, and returns its answer.
    pub async fn ask(&mut self, command: &str) -> String {
        self.0.write_all(request(command).as_bytes()).await.unwrap();
        self.answer().await
    }

    /// Sends commands together, and returns their answers.
    pub async fn ask_together(&mut self, commands: &[String]) -> Vec<String> {
        let lines = String::from_iter(commands.iter().map(|command| request(command)));
        self.0.write_all(lines.as_bytes()).await.unwrap();
        let mut answers = Vec::new();
        for _ in commands {
            answers.push(self.answer().await);
        }
        answers
    }

    /// Writes a key. Returns whether the server still answers.
    pub async fn is_open(&mut self) -> bool {
        let mut line = String::new();
        self.0.write_all(b"SET k v\r\n").await.is_ok()
            && self.0.read_line(&mut line).await.is_ok_and(|bytes| bytes > 0)
    }

    fn answer(&mut self) -> Pin<Box<dyn Future<Output = String> + Send + '_>> {
        Box::pin(async move {
            let mut line = String::new();
            self.0.read_line(&mut line).await.unwrap();
            let (kind, rest) = line.trim_end().split_at(1);
            match kind {
                "$" | "*" if rest == "-1" => "nil".to_owned(),
                "$" => {
                    let mut text = vec![0; rest.parse::<usize>().unwrap() + 2];
                    self.0.read_exact(&mut text).await.unwrap();
                    String::from_utf8(text).unwrap().trim_end().to_owned()
                }
                "*" => {
                    let mut items = Vec::new();
                    for _ in 0..rest.parse().unwrap() {
                        items.push(self.answer().await);
                    }
                    format!("[{}]", items.join(" "))
                }
                _ => rest.to_owned(),
            }
        })
    }
}
