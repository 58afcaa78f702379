//! The file `cluster.toml` of a local cluster. Its user may edit it, so a later start changes only what its options ask for.

use super::machine;
use katakv_core::Partition;
use katakv_server::server::ServerConfig;
use katakv_wire::placement::Placement;
use katakv_wire::wire::ClusterId;
use katakv_wire::{replacement, text};
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use toml_edit::visit_mut::VisitMut;
use toml_edit::{DocumentMut, Formatted, Item, Value};

/// The ports that the options ask for: the router's, those of the nodes, and the router's ports for Redis and HTTP.
pub(super) type Addresses = Vec<SocketAddr>;

/// The comment that marks a setting which stays in the file only for as long as its option is given.
const SET_BY_OPTION_COMMENT: &str = " # only while `katakv dev` has --split-transactions";

pub(super) struct ClusterFile(DocumentMut);

impl ClusterFile {
    /// The file of a new cluster in `data`, with a new id.
    pub(super) fn new(data: &Path, addresses: &Addresses, placement: Placement) -> ClusterFile {
        let [router, nodes @ .., redis, http] = &addresses[..] else {
            unreachable!("the router has three addresses");
        };
        let cluster = ClusterId(rand::random());
        let defaults = ServerConfig::new(cluster, katakv_core::NodeId(0), [*router; 3], data.to_owned());
        let reserve_bytes = machine::reserve_bytes(
            data,
            [defaults.disk_reserve_bytes, defaults.disk_reserve_bytes_min()],
        );
        let text = format!(
            r#"cluster = "{cluster}"
nodes = {:?}
placement = {:?}

[connections]
max = 4096
per_address_max = 2048 # all clients have the same address

[router]
listen = ["{router}"]
redis = "{redis}"
http = "{http}"

[security]
credentials = ""

[disk]
reserve_bytes = {reserve_bytes} # less on a small disk
"#,
            Vec::from_iter(nodes.iter().map(SocketAddr::to_string)),
            Vec::from_iter(
                Partition::all().map(|partition| placement.replicas(partition).map(|node| node.0))
            ),
        );
        ClusterFile(text.parse().expect("it is TOML"))
    }

    pub(super) fn load(file: &Path) -> io::Result<ClusterFile> {
        let text = text::read(File::open(file)?, usize::MAX / 2)?;
        text.parse().map(ClusterFile).map_err(io::Error::other)
    }

    /// Replaces each of the `old` addresses with the corresponding `new` one.
    pub(super) fn replace_addresses(&mut self, old: &Addresses, new: &Addresses) {
        struct AddressReplacer<'a>(&'a Addresses, &'a Addresses);
        impl VisitMut for AddressReplacer<'_> {
            fn visit_string_mut(&mut self, text: &mut Formatted<String>) {
                let mut pairs = self.0.iter().zip(self.1);
                if let Some((_, new)) =
                    pairs.find(|(old, new)| old != new && old.to_string() == *text.value())
                {
                    let decor = text.decor().clone();
                    *text = Formatted::new(new.to_string());
                    *text.decor_mut() = decor;
                }
            }
        }
        AddressReplacer(old, new).visit_document_mut(&mut self.0);
    }

    pub(super) fn set_credentials(&mut self, dir: &Path) {
        self.set(["security", "credentials"], dir.to_string_lossy().as_ref().into());
    }

    /// Adds or removes the setting for `--split-transactions`, unless the user has set that key.
    pub(super) fn split_transactions(&mut self, splits: bool) {
        let [section, key] = ["redis", "split_transactions"];
        let value = self
            .0
            .get(section)
            .and_then(|section| section.get(key)?.as_value());
        let is_by_option =
            value.and_then(|value| value.decor().suffix()?.as_str()) == Some(SET_BY_OPTION_COMMENT);
        if splits && value.is_none() {
            self.set(
                [section, key],
                Value::from(true).decorated(" ", SET_BY_OPTION_COMMENT),
            );
        } else if !splits && is_by_option {
            self.forget_split_transactions();
        }
    }

    pub(super) fn forget_split_transactions(&mut self) {
        if let Some(section) = self.0.get_mut("redis").and_then(Item::as_table_like_mut) {
            section.remove("split_transactions");
        }
    }

    fn set(&mut self, [section, key]: [&str; 2], value: Value) {
        self.0.entry(section).or_insert(toml_edit::table())[key] = Item::Value(value);
    }

    /// Writes the file, unless it is unchanged.
    pub(super) fn store(&self, file: &Path) -> io::Result<()> {
        let text = self.0.to_string();
        match ClusterFile::load(file) {
            Ok(stored) if stored.0.to_string() == text => Ok(()),
            Ok(_) => replacement::replace(&file.canonicalize()?, &text, None),
            Err(_) => replacement::replace(file, &text, None),
        }
    }
}
