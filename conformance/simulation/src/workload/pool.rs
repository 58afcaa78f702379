//! A Redis connection that many requests share. Requests that wait together go out as one pipeline.

use super::redis::{encode, read_lines};
use katakv_machines::TcpStream;
use std::net::SocketAddr;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot};

/// Commands that are sent with no other request in between, and the channel for the lines of their replies.
type Exchange = (Vec<Vec<String>>, oneshot::Sender<Vec<String>>);

#[derive(Clone)]
pub struct SharedConnection(mpsc::UnboundedSender<Exchange>);

impl SharedConnection {
    pub fn open(server: SocketAddr) -> SharedConnection {
        let (sender, exchanges) = mpsc::unbounded_channel();
        tokio::spawn(serve(server, exchanges));
        SharedConnection(sender)
    }

    /// Sends commands, which are separated by semicolons. The receiver fails if the connection has broken.
    pub fn send(&self, commands: &str) -> oneshot::Receiver<Vec<String>> {
        let words = |command: &str| command.split(' ').map(str::to_owned).collect();
        let (sender, replies) = oneshot::channel();
        let _ = self.0.send((commands.split("; ").map(words).collect(), sender));
        replies
    }
}

async fn serve(server: SocketAddr, mut exchanges: mpsc::UnboundedReceiver<Exchange>) -> Option<()> {
    let mut stream = BufReader::new(TcpStream::connect(server).await.ok()?);
    let mut waiting = Vec::new();
    while exchanges.recv_many(&mut waiting, usize::MAX).await > 0 {
        let bytes = encode(waiting.iter().flat_map(|(commands, _)| commands));
        stream.write_all(bytes.as_bytes()).await.ok()?;
        for (commands, sender) in waiting.drain(..) {
            let mut lines = Vec::new();
            for _ in commands {
                lines.extend(read_lines(&mut stream).await?);
            }
            let _ = sender.send(lines);
        }
    }
    Some(())
}
