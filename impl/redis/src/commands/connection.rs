//! Commands on the connection itself.

use super::{
    Access, Command, Run, check_database, printable_word, unknown_subcommand, uppercase, wrong_argument_count,
};
use crate::answer::{Answer, Protocol};
use crate::commands::state::Connection;
use crate::failure::{Code, Failure};
use katakv_client::client::{Client, EntryId, Error, Partition};
use katakv_core::{Bytes, RequestBody, Transaction, decimal};
use katakv_wire::wire::AccessToken;
use std::time::Duration;
use tokio::time::Instant;

/// How long the name of a connection may be.
const NAME_BYTES_MAX: usize = 256;

/// How often the access token of a client that sends commands is checked, and how long a command may wait for that.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(60);
const TOKEN_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "PING",
        syntax: "[message]",
        summary: "`PONG`, or the message",
        arity: -1,
        run: Run::Keys(|_, words| match &words[1..] {
            [] => Ok(Answer::Status("PONG")),
            [message] => Ok(Answer::Bytes(message.clone())),
            _ => Err(wrong_argument_count("PING").into()),
        }),
        ..Command::BASE
    },
    Command {
        name: "ECHO",
        syntax: "message",
        summary: "the message",
        arity: 2,
        run: Run::Keys(|_, words| Ok(Answer::Bytes(words[1].clone()))),
        ..Command::BASE
    },
    Command {
        name: "HELLO",
        syntax: "[2 | 3 [AUTH user token] [SETNAME name]]",
        summary: "chooses the version of the protocol",
        arity: -1,
        access: Access::Anybody,
        run: Run::Cluster(|connection, _, words| Box::pin(hello(connection, words))),
        ..Command::BASE
    },
    Command {
        name: "AUTH",
        syntax: "[user] token",
        summary: "shows an access token, as `katakv certs` makes them. It decides what the client may do; the \
                  user does not matter",
        arity: -2,
        access: Access::Anybody,
        run: Run::Cluster(|connection, _, words| {
            Box::pin(async move {
                match &words[1..] {
                    [token] => authenticate(connection, None, token).await,
                    [user, token] => authenticate(connection, Some(user), token).await,
                    _ => Err(Failure::syntax()),
                }
            })
        }),
        ..Command::BASE
    },
    Command {
        name: "SELECT",
        syntax: "0",
        summary: "there is one database",
        arity: 2,
        run: Run::Connection(|_, words| check_database(&words[1]).map(|()| Answer::OK)),
        ..Command::BASE
    },
    Command {
        name: "CLIENT",
        syntax: "ID | INFO | GETNAME | SETNAME name | SETINFO attribute value",
        summary: "the number of the connection, its addresses, its name, and that of its library",
        arity: -2,
        run: Run::Connection(client_subcommand),
        ..Command::BASE
    },
    Command {
        name: "RESET",
        summary: "forgets everything about the connection, with its session",
        access: Access::Anybody,
        is_never_queued: true,
        run: Run::Connection(|connection, _| {
            connection.reset();
            Ok(Answer::Status("RESET"))
        }),
        ..Command::BASE
    },
    Command {
        name: "QUIT",
        summary: "ends the connection",
        access: Access::Anybody,
        is_never_queued: true,
        run: Run::Connection(|connection, _| {
            connection.quits = true;
            Ok(Answer::OK)
        }),
        ..Command::BASE
    },
];

async fn hello(connection: &mut Connection, words: &[Bytes]) -> Result<Answer, Failure> {
    let mut protocol = connection.protocol;
    let mut name = None;
    if let Some(version) = words.get(1) {
        let not_a_number = || Failure::error("Protocol version is not an integer or out of range");
        protocol = match decimal(version).ok_or_else(not_a_number)? {
            2 => Protocol::Resp2,
            3 => Protocol::Resp3,
            _ => return Err(Failure::new(Code::NoProto, "unsupported protocol version")),
        };
        let mut options = &words[2..];
        while let [option, rest @ ..] = options {
            options = match (uppercase(option).as_str(), rest) {
                ("AUTH", [user, token, rest @ ..]) => {
                    authenticate(connection, Some(user), token).await?;
                    rest
                }
                ("SETNAME", [wanted, rest @ ..]) => {
                    name = Some(check_name(wanted)?);
                    rest
                }
                _ => {
                    let why = format!("Syntax error in HELLO option '{}'", printable_word(option));
                    return Err(Failure::error(why));
                }
            };
        }
    }
    if connection.must_authenticate() {
        let why = "HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH \
                   <user> <pass> option can be used to authenticate the client and select the RESP protocol \
                   version at the same time";
        return Err(Failure::new(Code::NoAuth, why));
    }
    connection.protocol = protocol;
    connection.name = name.unwrap_or_else(|| connection.name.clone());
    Ok(Answer::map([
        ("server", Answer::text("katakv")),
        ("version", Answer::text(super::server::REDIS_VERSION)),
        ("proto", Answer::Integer(protocol.version())),
        ("id", Answer::Integer(connection.handle.id as i64)),
        ("mode", Answer::text(connection.mode())),
        ("role", Answer::text("master")),
        ("modules", Answer::List(Vec::new())),
    ]))
}

impl Connection {
    /// Fails unless the client has the role `write`. Only nodes know the roles, so this sends a node an empty
    /// transaction. The node checks the role before it refuses the transaction as invalid.
    pub(crate) async fn check_writer(&mut self) -> Result<(), Error> {
        if self.gateway.credentials.is_none() {
            return Ok(());
        }
        let transaction = Transaction::default();
        let level = self.level;
        let cluster = self.gateway.cluster.for_client(self.access_token);
        let empty = RequestBody::Transact { transaction, level };
        let checked = match Box::pin(cluster.request(Partition(0), &empty, 0)).await {
            Ok(_) | Err(Error::Invalid(_)) => Ok(()),
            Err(denied @ Error::PermissionDenied { .. }) => Err(denied),
            Err(error) => return Err(error),
        };
        self.is_writer = Some(checked.is_ok());
        checked
    }

    /// Ends the connection if its access token has been revoked. Redis does the same if a user is deleted.
    ///
    /// The token is checked at a node after a command was denied. It is also checked periodically, because
    /// some commands need no node.
    pub(crate) async fn end_if_revoked(&mut self, answers: &[Answer]) {
        let is_denied = |answer: &Answer| answer.has_failure(Failure::is_denied);
        let is_due = |checked: Instant| checked.elapsed() >= TOKEN_CHECK_INTERVAL;
        if self.token_checked.is_some_and(is_due) || answers.iter().any(is_denied) {
            self.token_checked = self.token_checked.map(|_| Instant::now());
            // End the connection only if the node rejects the token itself. A denied command may only mean
            // that the token's role is too low. If no node answers in time, the client goes on.
            let client = self.client.with_timeout(TOKEN_CHECK_TIMEOUT);
            let checked = check_token(&client).await;
            self.quits |= matches!(checked, Err(Error::PermissionDenied { .. }));
        }
    }
}

/// Checks the access token of `client`. Only nodes know the tokens, so this sends a request that every valid
/// token allows.
async fn check_token(client: &Client) -> Result<(), Error> {
    client.fate(Partition(0), EntryId::ZERO).await.map(drop)
}

async fn authenticate(
    connection: &mut Connection,
    user: Option<&Bytes>,
    token: &Bytes,
) -> Result<Answer, Failure> {
    let wrong = || {
        Failure::new(
            Code::WrongPass,
            "invalid username-password pair or user is disabled.",
        )
    };
    if connection.gateway.credentials.is_none() {
        // As in Redis without a password: the only user is `default`, and any password is right. Libraries look for
        // these errors.
        return match user.map(|user| &user[..]) {
            Some(b"default") => Ok(Answer::OK),
            Some(_) => Err(wrong()),
            None => Err(Failure::error(
                "AUTH <password> called without any password configured for the default user. Are you sure \
                 your configuration is correct?",
            )),
        };
    }
    let token: AccessToken = String::from_utf8_lossy(token).parse().map_err(|_| wrong())?;
    let client = connection.gateway.client.with_token(token);
    match check_token(&client).await {
        Ok(()) => {
            connection.authenticate(token);
            Ok(Answer::OK)
        }
        Err(Error::PermissionDenied { .. }) => Err(wrong()),
        Err(error) => Err(error.into()),
    }
}

fn check_name(name: &Bytes) -> Result<Bytes, Failure> {
    match name.len() <= NAME_BYTES_MAX && name.iter().all(u8::is_ascii_graphic) {
        true => Ok(name.clone()),
        false => Err(Failure::error(
            "Client names cannot contain spaces, newlines or special characters, or be very long",
        )),
    }
}

fn client_subcommand(connection: &mut Connection, words: &[Bytes]) -> Result<Answer, Failure> {
    match (uppercase(&words[1]).as_str(), &words[2..]) {
        ("ID", []) => Ok(Answer::Integer(connection.handle.id as i64)),
        ("INFO", []) => Ok(Answer::text(format!(
            "id={} addr={} laddr={} name={} age={} idle=0 flags={} db=0 sub=0 psub=0 ssub=0 multi=-1 watch={} \
             qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0 cmd=client|info user=default redir=-1 \
             resp={} lib-name={} lib-ver={}\n",
            connection.handle.id,
            connection.handle.addr,
            connection.own_address,
            String::from_utf8_lossy(&connection.name),
            connection.listing.opened.elapsed().as_secs(),
            if connection.reads_anywhere { "r" } else { "N" },
            connection.watched.len(),
            connection.protocol.version(),
            String::from_utf8_lossy(&connection.library[0]),
            String::from_utf8_lossy(&connection.library[1]),
        ))),
        ("GETNAME", []) if connection.name.is_empty() => Ok(Answer::Null),
        ("GETNAME", []) => Ok(Answer::Bytes(connection.name.clone())),
        ("SETNAME", [name]) => {
            connection.name = check_name(name)?;
            Ok(Answer::OK)
        }
        ("SETINFO", [attribute, value]) => {
            let place = ["LIB-NAME", "LIB-VER"]
                .iter()
                .position(|it| *it == uppercase(attribute));
            let unknown = || {
                Failure::error(format_args!(
                    "Unrecognized option '{}'",
                    printable_word(attribute)
                ))
            };
            connection.library[place.ok_or_else(unknown)?] = check_name(value)?;
            Ok(Answer::OK)
        }
        _ => Err(unknown_subcommand(words)),
    }
}
