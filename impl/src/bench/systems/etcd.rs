//! etcd, in its own protocol, gRPC. The messages declare only the fields that are used. Their tags are those
//! of etcd's `rpc.proto`.

use super::katakv::{ReadKind, scan_prefix};
use crate::bench::workload::{StoreClient, TTL, Write, transaction_keys};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
    #[prost(int64, tag = "3")]
    lease: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct LeaseGrantResponse {
    #[prost(int64, tag = "2")]
    id: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct LeaseGrantRequest {
    #[prost(uint64, tag = "1")]
    seconds: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct TxnRequest {
    #[prost(message, repeated, tag = "2")]
    success: Vec<RequestOp>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RequestOp {
    #[prost(message, optional, tag = "2")]
    put: Option<PutRequest>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DeleteRangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    /// Empty for one key.
    #[prost(bytes = "vec", tag = "2")]
    range_end: Vec<u8>,
    /// If true, any member answers from its own state, which may be stale. Otherwise the read is
    /// linearizable.
    #[prost(bool, tag = "7")]
    serializable: bool,
}

/// Stands for any response whose fields are not needed.
#[derive(Clone, PartialEq, prost::Message)]
struct Response {}

#[derive(Clone, PartialEq, prost::Message)]
struct StatusRequest {}

#[derive(Clone, PartialEq, prost::Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

/// A client with one connection, which its clones share.
#[derive(Clone)]
pub struct Etcd {
    grpc: Grpc<Channel>,
    reads: ReadKind,
}

impl Etcd {
    /// Connects to `address`, such as `http://127.0.0.1:2379`.
    ///
    /// # Errors
    /// Returns a message for the user if the server cannot be reached.
    pub async fn connect(address: String, reads: ReadKind) -> Result<Etcd, String> {
        let endpoint = Endpoint::from_shared(address).map_err(|error| error.to_string())?;
        let channel = endpoint.connect().await.map_err(|error| error.to_string())?;
        let grpc = Grpc::new(channel);
        Ok(Etcd { grpc, reads })
    }

    /// Whether the member at the other end says that it is the leader.
    pub async fn is_leader(&mut self) -> Result<bool, String> {
        let status: StatusResponse = self
            .call("/etcdserverpb.Maintenance/Status", StatusRequest {})
            .await?;
        Ok(status
            .header
            .is_some_and(|header| header.member_id == status.leader))
    }

    async fn call<Q, R>(&mut self, path: &'static str, request: Q) -> Result<R, String>
    where
        Q: prost::Message + Send + Sync + 'static,
        R: prost::Message + Default + Send + Sync + 'static,
    {
        self.grpc.ready().await.map_err(|error| error.to_string())?;
        let codec = ProstCodec::<Q, R>::default();
        let request = tonic::Request::new(request);
        let response = self.grpc.unary(request, PathAndQuery::from_static(path), codec);
        response
            .await
            .map(tonic::Response::into_inner)
            .map_err(|status| status.to_string())
    }
}

impl StoreClient for Etcd {
    async fn write(&mut self, kind: Write, key: &[u8], value: &[u8]) -> Result<(), String> {
        let put = |key: &[u8], lease| PutRequest {
            key: key.to_vec(),
            value: value.to_vec(),
            lease,
        };
        let Response {} = match kind {
            Write::Put => self.call("/etcdserverpb.KV/Put", put(key, 0)).await?,
            Write::Ttl => {
                let grant = LeaseGrantRequest {
                    seconds: TTL.as_secs(),
                };
                let LeaseGrantResponse { id } = self.call("/etcdserverpb.Lease/LeaseGrant", grant).await?;
                self.call("/etcdserverpb.KV/Put", put(key, id)).await?
            }
            Write::Transaction => {
                let success = transaction_keys(key)
                    .map(|key| RequestOp {
                        put: Some(put(&key, 0)),
                    })
                    .into();
                self.call("/etcdserverpb.KV/Txn", TxnRequest { success }).await?
            }
            Write::Delete => {
                let delete = DeleteRangeRequest { key: key.to_vec() };
                self.call("/etcdserverpb.KV/DeleteRange", delete).await?
            }
        };
        Ok(())
    }

    async fn get(&mut self, key: &[u8]) -> Result<(), String> {
        let (key, range_end) = match self.reads {
            ReadKind::Scan => (scan_prefix(key), [scan_prefix(key), &[u8::MAX]].concat()),
            _ => (key, Vec::new()),
        };
        let request = RangeRequest {
            key: key.to_vec(),
            range_end,
            serializable: self.reads != ReadKind::Linearizable,
        };
        let Response {} = self.call("/etcdserverpb.KV/Range", request).await?;
        Ok(())
    }
}
