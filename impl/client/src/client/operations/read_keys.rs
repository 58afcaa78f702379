//! Reads several keys of one partition with one request, from one state.
//!
//! Both reads return `None` if the caller has to read the keys one by one instead: the keys or their values exceed the
//! [limits](katakv_core::limits::READ_BYTES_MAX), one key would hold up the others, or the replica may run 0.9.0.

use super::keys::any_key_in;
use super::read::GetResponse;
use super::{Client, Route};
use crate::client::routing::to_replicas::Pins;
use katakv_core::session::{Read, Token};
use katakv_core::{Bytes, Correct, Partition, Reply, RequestBody};
use katakv_policy::connection::ConnectionRules;
use katakv_wire::session::Session;
use katakv_wire::wire::{Error, Response};
use std::sync::Arc;

impl Client {
    /// As [`Client::get`] for each of `keys`, or `None` if they have to be read one by one.
    pub async fn get_keys(
        &self,
        session: &mut Session,
        partition: Partition,
        keys: &[Bytes],
    ) -> Result<Option<Vec<GetResponse>>, Error> {
        let body = |_: &Read, token: &Token| RequestBody::ReadKeys {
            keys: keys.to_vec(),
            seen: token.position(),
        };
        let Response { node, reply, .. } = match self.read(session, partition, Read::session(), body).await {
            // If the request as a whole is invalid, let the caller read the keys one by one, so that each
            // gets its own answer.
            Err(Error::Invalid(_)) => return Ok(None),
            response => response?,
        };
        let Reply::Values { found, at } = reply else {
            return Err(Client::unexpected_reply());
        };
        let responses = Vec::from_iter(found.into_iter().map(|found| GetResponse {
            version: found.as_ref().map(|it| it.version),
            expires_ms: found.as_ref().and_then(|it| it.expires_ms),
            value: found.map(|it| it.value),
            at,
            node,
        }));
        Ok((responses.len() == keys.len()).then_some(responses))
    }

    /// As [`Client::get_newest`] for each of `keys`, or `None` if they have to be read one by one.
    ///
    /// A linearizable read of any key returns the leader's position, and the keys may be read from that state
    /// or any later one. To save a round trip, the keys are read at the same time. They are read again if a
    /// write has come in between.
    pub async fn get_newest_keys(
        &self,
        session: &mut Session,
        partition: Partition,
        keys: &[Bytes],
    ) -> Result<Option<Vec<GetResponse>>, Error> {
        let leader = match &self.route {
            Route::Nodes(nodes) => nodes.leaders.get(partition),
            Route::Router(_) => None,
        };
        let at_leader = Client {
            pins: leader.map(|leader| Arc::new(Pins::at(partition, leader))),
            ..self.clone()
        };
        let mut early = session.clone();
        // `Err(None)` ends both reads if the keys have to be read one by one.
        let both = tokio::try_join!(
            biased;
            async { at_leader.get_keys(&mut early, partition, keys).await?.ok_or(None) },
            async { Ok(self.get_newest(session, any_key_in(partition)).await?.at) },
        );
        let (found, newest) = match both {
            Ok(both) => both,
            Err(error) => return error.map_or(Ok(None), Err),
        };
        match found.first().map(|first| first.at) {
            Some(at) if Correct.may_use_early_read(at, newest) => {
                session.record_read(partition, at);
                Ok(Some(found))
            }
            _ => Box::pin(at_leader.get_keys(session, partition, keys)).await,
        }
    }
}
