//! Authentication and authorization: who may connect, and what they may do.
//!
//! Every process has a directory with its credentials. Its certificate names it: `node-2.katakv`,
//! `router.katakv`, `write.client.katakv`. All certificates of a cluster come from one authority.
//!
//! - `holder.rs`: who a certificate is for
//! - `tokens.rs`: which access token gives which role
//! - `files.rs`: reads the directory; `credentials.rs`: keeps it in memory, and reads it again when it
//!   changes
//! - `settings.rs`: which process may run without credentials
//! - `authority.rs`: makes credentials
//!
//! `stream` encrypts connections with these credentials.
//! [`ClientRequest::role_needed`](crate::wire::ClientRequest::role_needed) says which role a request needs.

mod any_node;
#[cfg(any(test, feature = "authority"))]
pub mod authority;
mod credentials;
mod files;
mod holder;
mod settings;
mod tokens;

pub use credentials::Credentials;
pub use files::CredentialsError;
pub use holder::Holder;
pub use settings::warn_if_open;
pub use settings::{SecurityError, SecuritySettings};
