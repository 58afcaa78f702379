//! The two halves of a connection: encrypted if this process has credentials, otherwise plain.

pub mod in_process;
pub mod inflow;
mod lookup;
mod socket;

pub use katakv_platform::tcp::{ReadHalf, WriteHalf};
pub use socket::Socket;
pub(crate) use socket::Unresolved;

use crate::security::{Credentials, Holder};
use crate::timeout::Timeout;
use std::io;
use std::mem;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// Accepts a connection. With credentials, the other end must show a certificate of the same authority, and its
/// holder is returned, too. Returns `None` if the other end closes at once, as port checks do.
pub async fn accept(
    socket: Socket,
    credentials: Option<&Credentials>,
) -> io::Result<Option<(ReadHalf, WriteHalf, Option<Holder>)>> {
    let Some(credentials) = credentials else {
        let (reader, writer) = socket.into_split()?;
        return Ok(Some((reader, writer, None)));
    };
    let accepting = TlsAcceptor::from(credentials.server()).accept(socket.into_duplex()?);
    let stream = match accepting.await {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        accepted => accepted?,
    };
    let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let holder = certificate.and_then(Holder::of);
    let holder = holder.ok_or_else(|| io::Error::other("its certificate names no node, router or client"))?;
    let (reader, writer) = split_tls_stream(stream);
    Ok(Some((reader, writer, Some(holder))))
}

/// Accepts a connection that needs no client certificate: for HTTP, and for Redis clients. Also returns the
/// server name that the client asked for in the TLS handshake, if any.
pub async fn accept_anyone(
    socket: Socket,
    credentials: Option<&Credentials>,
) -> io::Result<((ReadHalf, WriteHalf), Option<String>)> {
    let Some(credentials) = credentials else {
        return Ok((socket.into_split()?, None));
    };
    let stream = TlsAcceptor::from(credentials.https())
        .accept(socket.into_duplex()?)
        .await?;
    let name = stream.get_ref().1.server_name().map(str::to_owned);
    Ok((split_tls_stream(stream), name))
}

/// Sets up a connection that this process has opened. With credentials, performs the TLS handshake, in which
/// the other end must present the certificate of the given holder.
pub async fn connect(
    socket: Socket,
    security: Option<&(Credentials, Holder)>,
    within: Timeout,
) -> io::Result<(ReadHalf, WriteHalf)> {
    let Some((credentials, holder)) = security else {
        return socket.into_split();
    };
    let connector = TlsConnector::from(credentials.client());
    let handshake = connector.connect(holder.server_name(), socket.into_duplex()?);
    let connected = within.stage(|| "the handshake".into(), handshake).await;
    let failed = |error: io::Error| io::Error::new(error.kind(), format!("no TLS with {holder}: {error}"));
    Ok(split_tls_stream(connected.map_err(failed)?))
}

/// Whether `error` says that the other end rejected this process's certificate. If so, the other end has read
/// nothing else.
pub fn is_certificate_rejected(error: &io::Error) -> bool {
    use rustls::AlertDescription::{
        AccessDenied, BadCertificate, CertificateExpired, CertificateRequired, CertificateRevoked,
        CertificateUnknown, DecryptError, UnknownCA, UnsupportedCertificate,
    };
    let error = error
        .get_ref()
        .and_then(|error| error.downcast_ref::<rustls::Error>());
    matches!(
        error,
        Some(rustls::Error::AlertReceived(
            AccessDenied
                | BadCertificate
                | CertificateExpired
                | CertificateRequired
                | CertificateRevoked
                | CertificateUnknown
                | DecryptError
                | UnknownCA
                | UnsupportedCertificate
        ))
    )
}

fn split_tls_stream<S>(stream: S) -> (ReadHalf, WriteHalf)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (reader, writer) = tokio::io::split(stream);
    let writer = TlsWriter { writer, encrypted: 0 };
    (Box::new(TlsReader(reader)), Box::new(writer))
}

/// A TLS reader that treats a close without `close_notify` as a normal end, like a plain connection. TLS has
/// that message to detect truncation. Frames carry their length, so truncation is noticed anyway.
struct TlsReader<R>(R);

impl<R: AsyncRead + Unpin> AsyncRead for TlsReader<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match ready!(Pin::new(&mut self.0).poll_read(cx, buf)) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
            read => Poll::Ready(read),
        }
    }
}

/// A TLS writer that flushes each write. So, as on a plain connection, a write is done when the operating
/// system has the bytes. TLS alone would buffer some until the next write or flush.
struct TlsWriter<W> {
    writer: W,
    /// How many bytes of the current write are encrypted, but not yet fully flushed.
    encrypted: usize,
}

impl<W: AsyncWrite + Unpin> AsyncWrite for TlsWriter<W> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        if self.encrypted == 0 {
            self.encrypted = ready!(Pin::new(&mut self.writer).poll_write(cx, buf))?;
        }
        ready!(Pin::new(&mut self.writer).poll_flush(cx))?;
        Poll::Ready(Ok(mem::take(&mut self.encrypted)))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::authority::{self, Wanted};
    use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, duplex};
    use tokio::net::UnixStream;

    #[tokio::test]
    async fn what_a_slow_reader_has_yet_to_take_is_sent_once() {
        let (own, mut other) = duplex(100);
        // Like TLS, it takes everything, and passes on what the system has room for.
        let (reader, mut writer) = split_tls_stream(BufWriter::new(own));
        let (first, second) = ([1; 60], [2; 60]);
        let sending = async {
            writer.write_all(&first).await.unwrap();
            writer.write_all(&second).await.unwrap();
            drop((reader, writer));
        };
        let mut received = Vec::new();
        let (_, read) = tokio::join!(sending, other.read_to_end(&mut received));
        read.unwrap();
        assert_eq!(received, [first, second].concat());
    }

    /// The first is an operator's mistake, and is logged. The second is a port check.
    #[tokio::test]
    async fn a_client_that_does_not_speak_tls_is_an_error_and_a_silent_one_is_not() {
        let dir = tempfile::tempdir().unwrap();
        authority::issue(dir.path(), &Wanted::default()).unwrap();
        let credentials = Credentials::open(dir.path().join("node0")).unwrap();
        for (sent, is_error) in [(&b"GET / HTTP/1.1"[..], true), (b"", false)] {
            let (mut client, server) = UnixStream::pair().unwrap();
            client.write_all(sent).await.unwrap();
            client.shutdown().await.unwrap();
            let accepted = accept(Socket::Unix(server), Some(&credentials)).await;
            assert_eq!(accepted.is_err(), is_error);
        }
    }

    /// Fails each read.
    struct Failing(io::ErrorKind);

    impl AsyncRead for Failing {
        fn poll_read(self: Pin<&mut Self>, _: &mut Context<'_>, _: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Err(self.0.into()))
        }
    }

    /// A rejected certificate arrives as such an error.
    #[tokio::test]
    async fn only_a_missing_last_message_of_tls_is_no_error() {
        let read = async |kind| TlsReader(Failing(kind)).read(&mut [0]).await.ok();
        assert_eq!(read(io::ErrorKind::UnexpectedEof).await, Some(0));
        assert_eq!(read(io::ErrorKind::InvalidData).await, None);
    }
}
