//! Both ends of the library's RPCs. Appends are not pipelined.

use crate::Types;
use kit::parse;
use openraft::error::{Fatal, NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{AnyError, EmptyNode, Raft, RaftNetwork, RaftNetworkFactory, Snapshot, Vote};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

type Rpc<T> = Result<T, RPCError<u64, EmptyNode, RaftError<u64>>>;

#[derive(Clone, Copy)]
pub struct Network {
    /// Multiplies the timeout that the library suggests for an RPC.
    pub timeout_factor: u32,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Client {
        Client { network: *self, to }
    }
}

pub struct Client {
    network: Network,
    to: u64,
}

impl Client {
    async fn call<T: DeserializeOwned>(
        &self,
        kind: &str,
        body: impl Serialize,
        option: RPCOption,
    ) -> Result<T, NetworkError> {
        let timeout = option.soft_ttl() * self.network.timeout_factor;
        let reply = kit::call(self.to, kind, body, timeout).await;
        reply.ok_or_else(|| NetworkError::new(&AnyError::error("no reply in time")))
    }
}

impl RaftNetwork<Types> for Client {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Rpc<AppendEntriesResponse<u64>> {
        Ok(self.call("append", rpc, option).await?)
    }
    async fn vote(&mut self, rpc: VoteRequest<u64>, option: RPCOption) -> Rpc<VoteResponse<u64>> {
        Ok(self.call("vote", rpc, option).await?)
    }
    async fn full_snapshot(
        &mut self,
        vote: Vote<u64>,
        Snapshot { meta, snapshot }: Snapshot<Types>,
        _cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        Ok(self.call("snapshot", (vote, meta, snapshot), option).await?)
    }
}

/// Handles an RPC from a peer. Returns `None` if openraft has had a fatal error; `Replica::leads` then panics
/// with that error.
pub async fn serve(raft: &Raft<Types>, kind: &str, body: &Value) -> Option<Value> {
    Some(match kind {
        "append" => {
            let result = raft.append_entries(parse(body)).await.ok()?;
            json!(result)
        }
        "vote" => json!(raft.vote(parse(body)).await.ok()?),
        "snapshot" => {
            let (vote, meta, snapshot) = parse(body);
            let snapshot = Snapshot { meta, snapshot };
            json!(raft.install_full_snapshot(vote, snapshot).await.ok()?)
        }
        _ => unreachable!("no client calls {kind}"),
    })
}
