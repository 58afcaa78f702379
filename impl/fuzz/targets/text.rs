//! What is only decoded: frames, tokens, configurations.

use katakv::session::Session;
use katakv_codec as codec;
use katakv_core::NodeId;
use katakv_server::config::ConfigFile;
use katakv_wire::wire::{ClientFrame, Hello, NodeFrame, ServerFrame};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::path::PathBuf;

/// The input is the value of a frame, of any type.
pub fn frames(input: &[u8]) {
    decode_again::<Hello>(input);
    decode_again::<ClientFrame>(input);
    decode_again::<ServerFrame>(input);
    decode_again::<NodeFrame>(input);
}

fn decode_again<T: DeserializeOwned + Serialize + PartialEq + Debug>(input: &[u8]) {
    if let Ok(value) = codec::decode::<T>(input) {
        let again = codec::decode(&codec::encode(&value));
        assert_eq!(again.ok(), Some(value));
    }
}

/// The input is a token, or one that only lacks its checksum.
pub fn token(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let with_checksum = format!("{text}:{:08x}", crc32c::crc32c(text.as_bytes()));
    for token in [&*text, &with_checksum] {
        if let Ok(session) = token.parse::<Session>() {
            assert_eq!(session.to_string(), token);
        }
    }
}

/// The input is a configuration file.
pub fn config(input: &[u8]) {
    if let Ok(file) = String::from_utf8_lossy(input).parse::<ConfigFile>() {
        for node in file.nodes().placement.nodes() {
            file.server(node, PathBuf::new());
        }
        file.server(NodeId(u8::MAX), PathBuf::new());
    }
}
