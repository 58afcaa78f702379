//! Which access token gives which role: the file `tokens` of a node.
//!
//! ```text
//! # name role SHA-256 of the token
//! billing write 5e88...
//! ```

use crate::text;
use crate::wire::{AccessToken, Role};
use ring::digest::{SHA256, digest};
use std::str::FromStr;

/// The text is not an access token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not an access token: 64 hexadecimal digits")]
pub struct InvalidToken;

impl FromStr for AccessToken {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<AccessToken, InvalidToken> {
        decode(text).map(AccessToken).ok_or(InvalidToken)
    }
}

/// The access tokens that a node accepts. The node stores only their hashes, so reading its disk gives nobody
/// a role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Tokens(pub(super) Vec<TokenLine>);

/// One line of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TokenLine {
    /// The name of the token's owner, for people to read.
    pub(super) name: String,
    pub(super) role: Role,
    hash: [u8; 32],
}

impl TokenLine {
    #[cfg(any(test, feature = "authority"))]
    pub(super) fn new(name: &str, role: Role, token: &AccessToken) -> TokenLine {
        TokenLine {
            name: name.to_owned(),
            role,
            hash: hash(token),
        }
    }

    fn parse(line: &str) -> Option<TokenLine> {
        let mut words = line.split_whitespace();
        let name = words.next()?;
        let role = words.next()?;
        let hash = words.next()?;
        words.next().is_none().then_some(())?;
        Some(TokenLine {
            name: name.to_owned(),
            role: role.parse().ok()?,
            hash: decode(hash)?,
        })
    }
}

impl Tokens {
    /// The role that `token` gives, if any.
    pub(super) fn role(&self, token: &AccessToken) -> Option<Role> {
        let hash = hash(token);
        // The comparison need not take constant time: its time depends on the hash, which reveals nothing
        // about other tokens.
        let lines = self.0.iter().filter(|line| line.hash == hash);
        lines.map(|line| line.role).max()
    }

    /// Parses the file. The error is only the number of the first wrong line, because that line may hold a
    /// secret by mistake.
    pub(super) fn parse(text: &str) -> Result<Tokens, usize> {
        let lines = text::entries(text).map(|(number, line)| TokenLine::parse(line).ok_or(number));
        lines.collect::<Result<Vec<_>, _>>().map(Tokens)
    }

    /// The text of the file.
    #[cfg(any(test, feature = "authority"))]
    pub(super) fn text(&self) -> String {
        let lines = self
            .0
            .iter()
            .map(|TokenLine { name, role, hash }| format!("{name} {role} {}\n", hex::encode(hash)));
        std::iter::once("# name role SHA-256 of the token\n".to_owned())
            .chain(lines)
            .collect()
    }
}

/// Decodes a token, or the hash of one.
fn decode(text: &str) -> Option<[u8; 32]> {
    hex::decode(text).ok()?.try_into().ok()
}

fn hash(token: &AccessToken) -> [u8; 32] {
    let hash = digest(&SHA256, &token.0);
    hash.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_has_its_role_until_its_line_is_gone() {
        let (own, other) = (AccessToken([7; 32]), AccessToken([8; 32]));
        let tokens = Tokens(vec![TokenLine::new("billing", Role::Write, &own)]);
        let text = tokens.text();
        assert_eq!(Tokens::parse(&text), Ok(tokens.clone()));
        assert_eq!(
            (tokens.role(&own), tokens.role(&other)),
            (Some(Role::Write), None)
        );
        assert!(!text.contains(&hex::encode(own.0)), "only the hash is kept");
        let without = text.replace("billing", "# billing");
        assert_eq!(Tokens::parse(&without).unwrap().role(&own), None);
    }

    #[test]
    fn an_invalid_line_is_named_by_its_number() {
        let hash = hex::encode([7; 32]);
        for wrong in [
            "billing".to_owned(),
            format!("billing root {hash}"),
            format!("billing read {}", &hash[1..]),
            format!("billing read {hash} {hash}"),
            format!("billing read {}", hash.replace('0', "g")),
        ] {
            assert_eq!(Tokens::parse(&format!("# one\n\n{wrong}\n")), Err(3), "{wrong}");
        }
    }
}
