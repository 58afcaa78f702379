//! The layouts in which replicas, inputs, messages and refusals are stored and sent.
//!
//! Event logs, traces and peers of earlier releases depend on these layouts: bincode writes a variant's position, and
//! JSON its name. So a type here only ever gets a new last variant, with a new version of its format. The protocol's own
//! types are free to change, because serde converts them to and from the types here.
//!
//! Whatever a layout names directly, such as [`Entry`](crate::Entry) or [`Request`](crate::Request), is stored as it is.
//! The samples of each release, and the tests that pin bytes, guard those types.

/// Serializes `$live` as the module's type `Stored`. Each row has one value in both forms. The first row that matches
/// counts, and the compiler finds a missing row.
macro_rules! stored_as {
    ($live:ty; $([$($of_live:tt)+] [$($of_stored:tt)+])+) => {
        impl Serialize for $live {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                let stored = match self.clone() {
                    $($($of_live)+ => $($of_stored)+,)+
                };
                stored.serialize(to)
            }
        }

        impl<'de> Deserialize<'de> for $live {
            #[allow(unreachable_patterns, reason = "two values may share a stored form")]
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<$live, D::Error> {
                Ok(match Stored::deserialize(from)? {
                    $($($of_stored)+ => $($of_live)+,)+
                })
            }
        }
    };
}

mod input;
mod message;
pub mod node;
mod refusal;
