//! The holder of a certificate: a node, a router or a client.

use crate::wire::Role;
use katakv_core::NodeId;
use rustls::pki_types::{CertificateDer, ServerName};
use std::fmt;

/// The process that a certificate is for, as given by the certificate's DNS name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    /// `node-2.katakv`
    Node(NodeId),
    /// `router.katakv`
    Router,
    /// `write.client.katakv`. The role is only a name: a client's access token decides what it may do.
    Client(Role),
    /// Whichever node answers. No certificate has this holder: a caller expects it if it knows only an address.
    AnyNode,
}

impl Holder {
    /// The holder that the certificate names. `None` if it names nobody, or more than one.
    pub(crate) fn of(certificate: &CertificateDer<'_>) -> Option<Holder> {
        let certificate = webpki::EndEntityCert::try_from(certificate).ok()?;
        let mut holders = certificate.valid_dns_names().filter_map(Holder::from_name);
        holders.next().filter(|_| holders.next().is_none())
    }

    /// The holder with this name, if there is one.
    fn from_name(name: &str) -> Option<Holder> {
        let stem = name.strip_suffix(".katakv")?;
        let node = stem.strip_prefix("node-").and_then(|id| id.parse().ok());
        let client = stem.strip_suffix(".client").and_then(|role| role.parse().ok());
        let holder = node
            .map(|id| Holder::Node(NodeId(id)))
            .or(client.map(Holder::Client))
            .unwrap_or(Holder::Router);
        // Accept only the canonical name of a holder: `node-02` and `node-+2` name nobody.
        (holder.to_string() == name).then_some(holder)
    }

    /// The name that the certificate at the other end must have.
    pub(crate) fn server_name(self) -> ServerName<'static> {
        ServerName::try_from(self.to_string()).expect("it is a DNS name")
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Holder::Node(node) => write!(f, "node-{}.katakv", node.0),
            Holder::Router => f.write_str("router.katakv"),
            Holder::AnyNode => f.write_str("any-node.katakv"),
            Holder::Client(role) => write!(f, "{role}.client.katakv"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_holder_has_exactly_one_name() {
        let clients = Role::ALL.map(Holder::Client);
        for holder in [Holder::Node(NodeId(0)), Holder::Node(NodeId(29)), Holder::Router]
            .into_iter()
            .chain(clients)
        {
            assert_eq!(Holder::from_name(&holder.to_string()), Some(holder));
        }
        for nobody in [
            "node-02.katakv",
            "node-+2.katakv",
            "node-300.katakv",
            "*.katakv",
            "*.client.katakv",
            "root.client.katakv",
            "katakv",
            "node-2.katakv.example.com",
            "node-2",
        ] {
            assert_eq!(Holder::from_name(nobody), None, "{nobody}");
        }
    }
}
