//! Whether an HTTP request may come from a web page of another site.
//!
//! A page can make a browser send requests to any port that the browser reaches. The browser names the page
//! in the header `Origin`. A page can also point its own host name at a local address (DNS rebinding). The
//! browser then lets the page read the answers, and sends the page's host name in the header `Host`. So a
//! server answers only to names that no attacker can own.

use core::net::IpAddr;

/// Top-level domains under which nobody can register a name on the internet.
const PRIVATE_DOMAINS: [&str; 6] = ["localhost", "localdomain", "internal", "local", "arpa", "svc"];

/// The headers of a request that say where it comes from.
#[derive(Clone, Copy, Debug)]
pub struct Headers<'a> {
    /// The header `Host`. A browser always sends it.
    pub host: Option<&'a str>,
    /// The header `Origin`.
    pub origin: Option<&'a str>,
}

impl Headers<'_> {
    /// Whether the request must be refused. `is_own` says whether a lower-case name is one of the server's
    /// configured names.
    pub fn are_foreign(self, is_own: impl Fn(&str) -> bool) -> bool {
        let is_of_this_site = |origin: &str| {
            let site = origin.split_once("://").map(|(_, site)| site);
            site.zip(self.host)
                .is_some_and(|(site, host)| site.eq_ignore_ascii_case(host))
        };
        let is_safe = |host| {
            let name = host_without_port(host).to_ascii_lowercase();
            let is_private = name
                .rsplit_once('.')
                .is_none_or(|(_, domain)| PRIVATE_DOMAINS.contains(&domain));
            is_private || name.parse::<IpAddr>().is_ok() || is_own(&name)
        };
        !self.origin.is_none_or(is_of_this_site) || !self.host.is_none_or(is_safe)
    }
}

/// The name or address in `host`. The port does not count, because it may be forwarded.
fn host_without_port(host: &str) -> &str {
    let name = match host.strip_prefix('[') {
        Some(address) => address.split(']').next(),
        None => host.split(':').next(),
    };
    name.unwrap_or(host).trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn are_foreign(host: Option<&str>, origin: Option<&str>) -> bool {
        Headers { host, origin }.are_foreign(|name| name == "db.example.com")
    }

    #[test]
    fn a_host_is_an_address_a_private_name_or_a_configured_one() {
        let own = "127.0.0.1:1 10.0.0.7 [::1]:9 [::ffff:10.0.0.7] localhost:8080 a.localhost katakv:7201 \
                   katakv-0.katakv.default.svc.cluster.local DB.example.com.:443";
        for host in own.split_whitespace() {
            assert!(!are_foreign(Some(host), None), "{host}");
        }
        let foreign =
            "other.example:1 localhost.other.example 127.0.0.1.other.example a.db.example.com other.example.";
        for host in foreign.split_whitespace() {
            assert!(are_foreign(Some(host), None), "{host}");
        }
        assert!(!are_foreign(None, None));
    }

    #[test]
    fn an_origin_is_the_site_itself() {
        for (origin, expected) in [
            ("http://localhost:3000", false),
            ("http://localhost:3001", true),
            ("https://other.example", true),
            ("null", true),
        ] {
            assert_eq!(
                are_foreign(Some("localhost:3000"), Some(origin)),
                expected,
                "{origin}"
            );
        }
        assert!(are_foreign(None, Some("http://localhost")));
        assert!(are_foreign(Some("other.example"), Some("http://other.example")));
    }
}
