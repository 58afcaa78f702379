//! Chooses the address at which this process reaches each node. A node may have several: one from the
//! configuration, one from the cluster's node list, and one found through `join`. The process keeps to one
//! address until that fails, or until somebody else answers there.

use katakv_core::NodeId;
use katakv_wire::Address;
use katakv_wire::connection::endpoint::Endpoint;
use katakv_wire::placement::KnownLayout;
use katakv_wire::security::{Credentials, Holder};
use katakv_wire::stream::in_process::Connector;
use katakv_wire::timeout::Timeout;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub(super) struct Routes {
    pub(super) configured: Vec<Address>,
    pub(super) credentials: Option<Credentials>,
    /// If this process is a node: its id, and an in-memory connector to its own server.
    pub(super) own_node: OnceLock<(NodeId, Connector)>,
    known: KnownLayout,
    pub(super) found: Mutex<BTreeMap<NodeId, Address>>,
    /// For each node, the endpoint in use, and whether it has failed.
    chosen: RwLock<BTreeMap<NodeId, (Arc<Endpoint>, bool)>>,
}

impl Routes {
    pub(super) fn new(
        configured: Vec<Address>,
        credentials: Option<Credentials>,
        known: KnownLayout,
    ) -> Arc<Routes> {
        let (found, chosen) = Default::default();
        Arc::new(Routes {
            configured,
            credentials,
            own_node: OnceLock::new(),
            known,
            found,
            chosen,
        })
    }

    /// Returns the addresses of `node`, the most likely one first. The configured address comes first,
    /// because this process may reach the node by another route than others do. The former address is
    /// included, because a node that was given a new address listens at the former one until it restarts.
    pub(super) fn addresses(&self, node: NodeId) -> Vec<Address> {
        let (layout, found) = (self.known.now(), self.found.lock());
        let list = layout.list();
        let configured = self.configured.get(usize::from(node.0));
        let former = list.remarks.former.iter().rfind(|(of, _)| *of == node);
        let all = [
            configured.filter(|address| !list.is_former(node, address)),
            layout.address(node),
            found.get(&node),
            former.map(|(_, address)| address),
        ];
        let mut addresses = Vec::new();
        for address in all.into_iter().flatten() {
            if !layout.is_removed(node) && !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }
        addresses
    }

    /// Returns the endpoint to use for `node`, and moves on to the next address after a failure. Returns
    /// `None` if the node does not exist or was removed.
    pub(super) fn endpoint(&self, node: NodeId) -> Option<Arc<Endpoint>> {
        if let Some((endpoint, false)) = self.chosen.read().get(&node) {
            return Some(Arc::clone(endpoint));
        }
        let (addresses, mut chosen) = (self.addresses(node), self.chosen.write());
        chosen.retain(|other, _| !self.known.now().is_removed(*other));
        let first = addresses.first()?;
        let to = |address: &Address| {
            let security = self.credentials.clone().map(|own| (own, Holder::Node(node)));
            let endpoint = Endpoint::new(address.clone(), security).with_guess(address != first);
            let own_node = self.own_node.get().filter(|(own, _)| *own == node);
            Arc::new(endpoint.with_in_process(own_node.map(|(_, connector)| connector.clone())))
        };
        let (endpoint, has_failed) = chosen.entry(node).or_insert_with(|| (to(first), false));
        let next = addresses
            .iter()
            .skip_while(|address| *address != endpoint.address())
            .nth(1)
            .unwrap_or(first);
        if std::mem::take(has_failed) && next != endpoint.address() {
            *endpoint = to(next);
        }
        Some(Arc::clone(endpoint))
    }

    /// See [`Endpoint::discard_silent`].
    pub(super) fn discard_silent(&self, attempt: Timeout) {
        for (endpoint, _) in self.chosen.read().values() {
            endpoint.discard_silent(attempt);
        }
    }

    /// Records that `node` has not answered at `endpoint`, so that the next request goes to its next address.
    pub(super) fn note_no_answer(&self, node: NodeId, endpoint: &Endpoint) {
        if let Some((chosen, has_failed)) = self.chosen.write().get_mut(&node) {
            *has_failed |= chosen.address() == endpoint.address();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Group, Index, MembershipChange};
    use katakv_policy::node_list::NodeList;
    use katakv_wire::placement::{LISTING, Nodes, notes};

    const NODE: NodeId = NodeId(1);

    fn at(port: u16) -> Address {
        Address::Name("db".into(), port)
    }

    #[test]
    fn each_known_address_is_tried_in_turn_and_none_of_a_removed_node() {
        let nodes = Nodes::new([1, 2, 3].map(at).into(), None).unwrap();
        let routes = Routes::new(nodes.addresses.clone(), None, KnownLayout::new(&nodes));
        let commit = |change: fn(&mut NodeList<Address>) -> Result<(), String>| {
            let list = routes.known.now().list().next(change).unwrap().unwrap();
            let Ok(MembershipChange::Note(note)) = notes::keep_list(&list) else {
                panic!("it fits")
            };
            let (at, members) = (Index(list.version), routes.known.now().members(LISTING));
            routes.known.committed(LISTING, &Group { at, members, note });
        };
        let fail = |()| {
            let endpoint = routes.endpoint(NODE).unwrap();
            routes.note_no_answer(NODE, &Endpoint::new(at(9), None));
            assert!(Arc::ptr_eq(&endpoint, &routes.endpoint(NODE).unwrap()));
            (0..2).for_each(|_| routes.note_no_answer(NODE, &endpoint));
            endpoint
        };
        assert!(Arc::ptr_eq(&fail(()), &fail(())), "its connections stay");
        commit(|list| list.correct(vec![(NODE, at(4))]));
        routes.found.lock().insert(NODE, at(5));
        assert_eq!(
            [(); 4].map(fail).map(|tried| tried.address().clone()),
            [4, 5, 2, 4].map(at)
        );
        commit(|list| list.correct(vec![(NODE, at(2))]));
        commit(|list| list.readdress(NODE, at(6), None));
        assert_eq!(routes.addresses(NODE), [6, 5, 2].map(at));
        commit(|list| list.remove_unmarked(NODE, &[]));
        assert!(routes.endpoint(NODE).is_none() && routes.chosen.read().is_empty());
    }
}
