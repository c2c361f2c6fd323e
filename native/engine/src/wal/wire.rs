//! The part of Postgres' protocol that a standby needs: simple queries, and WAL streaming.
//! <https://www.postgresql.org/docs/18/protocol-replication.html>

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures_util::FutureExt;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::connect::SILENCE_TIMEOUT;
use crate::error::{Error, Result};

/// Type and length of a message.
const HEADER_BYTES: usize = 5;
/// The server sends at most 128 KiB of WAL in a message.
const MAX_MESSAGE_BYTES: usize = 1024 * 1024;
/// The room that a buffer gets for reads from the socket.
pub(super) const READ_BYTES: usize = 256 * 1024;

/// One message of the server: its type and its body.
pub(super) struct Message {
    pub(super) kind: u8,
    pub(super) body: Bytes,
}

/// A message that Postgres sends while it streams its write-ahead log (WAL).
#[derive(Debug)]
pub enum Streamed {
    /// Bytes of the WAL from `start` on. The server goes on at once until it has sent everything before `end`.
    Wal { start: u64, end: u64, data: Bytes },
    /// If `reply` is true, the server wants an answer at once.
    KeepAlive { reply: bool },
}

pub(super) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

pub struct Connection {
    socket: Box<dyn Socket>,
    received: BytesMut,
}

impl Connection {
    pub(super) fn new(socket: Box<dyn Socket>) -> Connection {
        Connection {
            socket,
            received: BytesMut::with_capacity(READ_BYTES),
        }
    }

    pub(super) async fn send(&mut self, message: &[u8]) -> Result<()> {
        self.socket.write_all(message).await.map_err(lost)?;
        self.socket.flush().await.map_err(lost)
    }

    /// The body of the next message, which must belong to the authentication. It has at least four bytes.
    pub(super) async fn authentication(&mut self) -> Result<Bytes> {
        match self.next().await? {
            Message { kind: b'R', body } if body.len() >= 4 => Ok(body),
            Message { kind: b'E', body } => Err(refusal(&body)),
            other => Err(unexpected(other.kind)),
        }
    }

    /// Runs a command and gives the text columns of its rows.
    pub async fn query(&mut self, text: &str) -> Result<Vec<Vec<Option<String>>>> {
        self.send_query(text).await?;
        self.until_ready().await
    }

    /// Begins the stream; from here on only [`Self::streamed`] and [`Self::confirm`] may be called.
    pub async fn start_stream(&mut self, text: &str) -> Result<()> {
        self.send_query(text).await?;
        match self.next().await? {
            Message { kind: b'W', .. } => Ok(()),
            Message { kind: b'E', body } => Err(refusal(&body)),
            other => Err(unexpected(other.kind)),
        }
    }

    /// The next message of the stream; waits for it.
    pub async fn streamed(&mut self) -> Result<Streamed> {
        streamed(self.next().await?)
    }

    /// Whether a whole message has arrived, so that [`Self::streamed`] does not wait.
    pub fn has_more(&mut self) -> bool {
        // Take the bytes that are already waiting in the socket, so that they are written to the drives in the same flush.
        while length(&self.received).is_none_or(|length| self.received.len() < length) {
            self.make_room();
            // Ignore an error here. The next read from the socket fails too, and reports it.
            let read = self.socket.read_buf(&mut self.received).now_or_never();
            if !matches!(read, Some(Ok(1..))) || self.received.len() > 2 * MAX_MESSAGE_BYTES {
                return false;
            }
        }
        true
    }

    /// Confirms that everything before `position` is written and flushed.
    pub async fn confirm(&mut self, position: u64) -> Result<()> {
        let mut message = BytesMut::with_capacity(39);
        message.put_u8(b'd');
        message.put_i32(4 + 34);
        message.put_u8(b'r');
        for _ in ["written", "flushed", "applied"] {
            message.put_u64(position);
        }
        message.put_u64(0); // our clock, which nobody needs
        message.put_u8(0);
        self.send(&message).await
    }

    async fn send_query(&mut self, text: &str) -> Result<()> {
        let mut message = BytesMut::new();
        message.put_u8(b'Q');
        message.put_i32(text.len() as i32 + 5);
        message.put_slice(text.as_bytes());
        message.put_u8(0);
        self.send(&message).await
    }

    /// Reads Postgres's answer up to the message ReadyForQuery, and returns its rows. After an SQL error the connection is
    /// still usable, unless the server has closed it.
    pub(super) async fn until_ready(&mut self) -> Result<Vec<Vec<Option<String>>>> {
        let mut rows = Vec::new();
        let mut failure = None;
        loop {
            let message = match self.next().await {
                Ok(message) => message,
                Err(error) => return Err(failure.unwrap_or(error)),
            };
            match message.kind {
                b'Z' => return failure.map_or(Ok(rows), Err),
                b'E' => failure = Some(refusal(&message.body)),
                b'D' => rows.push(columns(message.body).ok_or_else(|| unexpected(b'D'))?),
                _ => {}
            }
        }
    }

    /// Makes room for the rest of the first message at once, so that its beginning is not moved again and again.
    fn make_room(&mut self) {
        let whole = length(&self.received).map_or(HEADER_BYTES, |all| all.min(MAX_MESSAGE_BYTES));
        if self.received.capacity() < whole.max(self.received.len() + 1) {
            self.received.reserve(whole.max(READ_BYTES));
        }
    }

    async fn next(&mut self) -> Result<Message> {
        loop {
            if let Some(message) = first_message(&mut self.received)? {
                return Ok(message);
            }
            self.make_room();
            let reading = self.socket.read_buf(&mut self.received);
            let Ok(read) = tokio::time::timeout(SILENCE_TIMEOUT, reading).await else {
                return Err(Error::internal("Postgres is silent"));
            };
            if read.map_err(lost)? == 0 {
                return Err(Error::internal("Postgres has closed the stream of its WAL"));
            }
        }
    }
}

/// Takes the first message from `received`. None until all of it has arrived.
pub(super) fn first_message(received: &mut BytesMut) -> Result<Option<Message>> {
    let Some(length) = length(received) else {
        return Ok(None);
    };
    if !(HEADER_BYTES..=MAX_MESSAGE_BYTES).contains(&length) {
        return Err(Error::internal(format!(
            "Postgres sent a message of {length} bytes"
        )));
    }
    if received.len() < length {
        return Ok(None);
    }
    let mut body = received.split_to(length).freeze();
    let kind = body.get_u8();
    body.advance(HEADER_BYTES - 1);
    Ok(Some(Message { kind, body }))
}

/// Reads a message of the WAL stream.
pub(super) fn streamed(message: Message) -> Result<Streamed> {
    let Message { kind, mut body } = message;
    if kind == b'E' {
        return Err(refusal(&body));
    }
    if kind != b'd' || body.is_empty() {
        return Err(unexpected(kind));
    }
    match body.get_u8() {
        // WAL data. Its header has three 8-byte fields: the start position, the server's end of WAL, and the server's clock.
        b'w' if body.len() >= 24 => {
            let (start, end) = (body.get_u64(), body.get_u64());
            body.advance(8);
            Ok(Streamed::Wal {
                start,
                end,
                data: body,
            })
        }
        // A keep-alive. It has the server's end of WAL and its clock (8 bytes each), and then a flag that asks for a reply.
        b'k' if body.len() >= 17 => Ok(Streamed::KeepAlive {
            reply: body[16] == 1,
        }),
        other => Err(unexpected(other)),
    }
}

/// Length of the first message, its type included. None until the length has arrived.
fn length(received: &[u8]) -> Option<usize> {
    let bytes = received.get(1..5)?;
    Some(1 + u32::from_be_bytes(bytes.try_into().expect("four bytes")) as usize)
}

/// The text columns of a DataRow. None if it is malformed.
pub(super) fn columns(mut row: Bytes) -> Option<Vec<Option<String>>> {
    let count = row.try_get_u16().ok()?;
    let column = |_| {
        let length = row.try_get_i32().ok()?;
        if length < 0 {
            return Some(None);
        }
        if row.len() < length as usize {
            return None;
        }
        let text = row.split_to(length as usize);
        Some(Some(String::from_utf8_lossy(&text).into_owned()))
    };
    (0..count).map(column).collect()
}

/// Turns an ErrorResponse of Postgres into an error, using its fields `M` (the message) and `C` (the SQLSTATE).
fn refusal(fields: &[u8]) -> Error {
    let field = |name: u8| {
        let mut texts = fields.split(|byte| *byte == 0);
        let text = texts.find(|text| text.first() == Some(&name));
        String::from_utf8_lossy(text.map_or(&[], |text| &text[1..]))
    };
    Error::internal(format!("Postgres: {} ({})", field(b'M'), field(b'C')))
}

pub(super) fn lost(error: std::io::Error) -> Error {
    Error::internal(format!("the connection to Postgres for its WAL: {error}"))
}

fn unexpected(kind: u8) -> Error {
    Error::internal(format!(
        "Postgres sent an unexpected {:?} message",
        kind as char
    ))
}
