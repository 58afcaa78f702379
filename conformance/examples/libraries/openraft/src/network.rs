//! Both ends of the library's RPCs. Appends are not pipelined.

use crate::Types;
use crate::state::Store;
use crate::store::Values;
use kit::parse;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::{SnapshotOf, VoteOf};
use openraft::{AnyError, EmptyNode, Raft, RaftNetworkFactory, RaftNetworkV2, Snapshot};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

type Rpc<T> = Result<T, RPCError<Types>>;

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
    async fn call<T: DeserializeOwned>(&self, kind: &str, body: impl Serialize, option: RPCOption) -> Rpc<T> {
        let timeout = option.soft_ttl() * self.network.timeout_factor;
        let reply = kit::call(self.to, kind, body, timeout).await;
        reply.ok_or_else(|| NetworkError::new(&AnyError::error("no reply in time")).into())
    }
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = Values;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Rpc<AppendResult<Types>> {
        let reply: Result<_, Value> = self.call("append", rpc, option).await?;
        Ok(reply.map_err(rejection_from_json))
    }

    async fn vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Rpc<VoteResponse<Types>> {
        self.call("vote", rpc, option).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Rpc<VoteResponse<Types>> {
        self.call("pre_vote", rpc, option).await
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Rpc<TransferLeaderResponse<Types>> {
        self.call("transfer", rpc, option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        Snapshot { meta, snapshot }: SnapshotOf<Types, Values>,
        _cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        Ok(self.call("snapshot", (vote, meta, snapshot), option).await?)
    }
}

/// Handles an RPC from a peer. Returns `None` if openraft has had a fatal error; `Replica::leads` then panics
/// with that error.
pub async fn serve(raft: &Raft<Types, Store>, kind: &str, body: &Value) -> Option<Value> {
    Some(match kind {
        "append" => {
            let result = raft.append_entries(parse(body)).await.ok()?;
            json!(result.map_err(rejection_to_json))
        }
        "vote" => json!(raft.vote(parse(body)).await.ok()?),
        "pre_vote" => json!(raft.pre_vote(parse(body)).await.ok()?),
        "transfer" => json!(raft.handle_transfer_leader(parse(body)).await.ok()?),
        "snapshot" => {
            let (vote, meta, snapshot) = parse(body);
            let snapshot = Snapshot { meta, snapshot };
            json!(raft.install_full_snapshot(vote, snapshot).await.ok()?)
        }
        _ => unreachable!("no client calls {kind}"),
    })
}

/// Encodes a rejected append by hand, because `AppendError` does not implement serde's traits.
fn rejection_to_json(rejection: AppendError<Types>) -> Value {
    match rejection {
        AppendError::HigherVote(vote) => json!({"higher": vote}),
        AppendError::Conflict { log_id, hint } => {
            json!({"conflict": log_id, "hint": hint.map(|hint| hint.log_ids)})
        }
    }
}

fn rejection_from_json(rejection: Value) -> AppendError<Types> {
    match rejection.get("higher") {
        Some(vote) => AppendError::HigherVote(parse(vote)),
        None => AppendError::Conflict {
            log_id: parse(&rejection["conflict"]),
            hint: parse::<Option<Vec<_>>>(&rejection["hint"]).map(ConflictHint::new),
        },
    }
}
