//! The addresses at which servers listen, and at which others reach them.
//!
//! ```
//! # use katakv_wire as katakv;
//! use katakv::Address;
//!
//! let named: Address = "db1.example.com:7101".parse()?;
//! let local: Address = "unix:/run/katakv-router/router.sock".parse()?;
//! assert!(local.is_local() && !named.is_local());
//! assert!("db1.example.com".parse::<Address>().is_err(), "the port is missing");
//! # Ok::<(), katakv::AddressError>(())
//! ```

use serde::{Deserialize, Serialize, Serializer};
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;

/// The prefix that marks the path of a Unix socket in the text of an address.
const UNIX_PREFIX: &str = "unix:";

/// The address of a server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub enum Address {
    /// An IP address and a port.
    Ip(SocketAddr),
    /// A host name and a port. The name is resolved for each attempt to connect.
    Name(String, u16),
    /// A Unix socket, for processes on the same machine. As a text it begins with `unix:`.
    Unix(PathBuf),
}

/// A text is not an address. Correct it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not an address. Write a host and a port, such as db1.example.com:7101 or 127.0.0.1:7101, or the \
     path of a Unix socket, such as unix:/run/katakv.sock"
)]
pub struct AddressError(String);

impl Address {
    /// Whether only processes on this machine can connect to the address.
    pub fn is_local(&self) -> bool {
        match self {
            Address::Ip(address) => address.ip().is_loopback(),
            Address::Name(name, _) => name == "localhost",
            Address::Unix(_) => true,
        }
    }

    /// The name of the host, if the address has one.
    pub fn host_name(&self) -> Option<&str> {
        match self {
            Address::Name(name, _) => Some(name),
            Address::Ip(_) | Address::Unix(_) => None,
        }
    }

    /// Whether the system chooses the port, so that any number of servers may have this address.
    pub fn is_any_port(&self) -> bool {
        match self {
            Address::Ip(address) => address.port() == 0,
            Address::Name(_, port) => *port == 0,
            Address::Unix(_) => false,
        }
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Address {
        Address::Ip(address)
    }
}

impl Serialize for Address {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.to_string())
    }
}

impl TryFrom<String> for Address {
    type Error = AddressError;

    fn try_from(text: String) -> Result<Address, AddressError> {
        text.parse()
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Address, AddressError> {
        let error = || AddressError(text.to_owned());
        let text = text.trim();
        if let Some(path) = text.strip_prefix(UNIX_PREFIX) {
            return match path.strip_prefix("//").unwrap_or(path) {
                "" => Err(error()),
                path => Ok(Address::Unix(path.into())),
            };
        }
        // Accept URLs, as other programs do. The schemes of TLS are refused, because an address does not
        // switch TLS on.
        if let Some((scheme, rest)) = text.split_once("://") {
            let rest = rest.trim_end_matches('/');
            let address = match scheme.to_ascii_lowercase().as_str() {
                _ if rest.contains("://") => None,
                "redis" => {
                    let rest = rest.strip_suffix("/0").unwrap_or(rest);
                    rest.parse().or_else(|_| format!("{rest}:6379").parse()).ok()
                }
                "http" | "tcp" => rest.parse().ok(),
                _ => None,
            };
            return address.ok_or_else(error);
        }
        if let Ok(address) = text.parse() {
            return Ok(Address::Ip(address));
        }
        let (name, port) = text.rsplit_once(':').ok_or_else(error)?;
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
        // The last part of a name is never a number, but that of a mistyped IP address is.
        let is_number = name
            .rsplit('.')
            .next()
            .is_some_and(|last| last.parse::<u64>().is_ok());
        match port.parse() {
            Ok(port) if !name.is_empty() && name.bytes().all(is_name) && !is_number => {
                Ok(Address::Name(name.to_owned(), port))
            }
            _ => Err(error()),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Ip(address) => address.fmt(f),
            Address::Name(name, port) => write!(f, "{name}:{port}"),
            Address::Unix(path) => write!(f, "{UNIX_PREFIX}{}", path.display()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_without_a_port_can_be_that_of_several_servers() {
        let is_any_port = |text: &str| text.parse::<Address>().unwrap().is_any_port();
        assert!(is_any_port("localhost:0") && is_any_port("127.0.0.1:0"));
        assert!(
            !is_any_port("localhost:7101") && !is_any_port("127.0.0.1:7101") && !is_any_port("unix:/run/k")
        );
    }

    #[test]
    fn addresses_are_read_as_they_are_written() {
        for text in [
            "127.0.0.1:7101",
            "[::1]:7101",
            "db-1.katakv.svc.cluster.local:7101",
            "localhost:0",
            "unix:/run/katakv.sock",
        ] {
            assert_eq!(
                text.parse::<Address>().map(|address| address.to_string()),
                Ok(text.into())
            );
        }
        for text in [
            "",
            "db1",
            ":7101",
            "db1:",
            "db1:70000",
            "127.0.0.1",
            "127.0.0.256:1",
            "::1:7101",
            "a b:1",
            "unix:",
        ] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_url_is_an_address_if_it_says_no_more() {
        let parse = |text: &str| text.parse::<Address>().ok().map(|address| address.to_string());
        for url in [
            "redis://db1:6379",
            "redis://db1",
            "REDIS://db1:6379/0",
            "http://db1:6379/",
            " db1:6379\r",
        ] {
            assert_eq!(parse(url).as_deref(), Some("db1:6379"), "{url}");
        }
        assert_eq!(parse("unix:///run/k").as_deref(), Some("unix:/run/k"));
        for url in [
            "rediss://db1:6379",
            "https://db1:1",
            "redis://db1:6379/1",
            "redis://me@db1:6379",
            "http://db1",
        ] {
            assert_eq!(parse(url), None, "{url}");
        }
    }

    #[test]
    fn only_this_machine_is_local() {
        for (text, is_local) in [
            ("127.0.0.9:1", true),
            ("localhost:1", true),
            ("unix:katakv.sock", true),
            ("0.0.0.0:1", false),
            ("localhost.example.com:1", false),
        ] {
            assert_eq!(text.parse::<Address>().unwrap().is_local(), is_local, "{text}");
        }
    }
}
