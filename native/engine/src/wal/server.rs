//! What a receiver asks a server before it streams: its identity, its earlier timelines, and the receiver's slot.
//! <https://www.postgresql.org/docs/18/protocol-replication.html>

use super::records::WalPosition;
use super::wire::Connection;
use crate::error::{Error, Result};

/// Size of Postgres' WAL segments, unless initdb was given another one.
const SEGMENT_BYTES: u64 = 16 * 1024 * 1024;

/// The position at which a promotion or a recovery has left the timeline `parent`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Fork {
    pub(super) parent: u32,
    pub(super) position: u64,
}

/// Returns the server's timeline, and the end of its WAL. `expected` has a system identifier and a timeline.
pub(super) async fn identify(
    connection: &mut Connection,
    expected: &Option<(String, u32)>,
) -> Result<(u32, u64)> {
    let rows = connection.query("IDENTIFY_SYSTEM").await?;
    let timeline = first(&rows, 1).and_then(|text| text.parse().ok());
    let flushed = first(&rows, 2).and_then(position);
    let (Some(system), Some(timeline), Some(flushed)) = (first(&rows, 0), timeline, flushed) else {
        return Err(Error::internal("Postgres does not identify itself"));
    };
    match expected {
        Some((id, of)) if id != system || *of != timeline => {
            Err(Error::internal("another database server answers now"))
        }
        _ => Ok((timeline, flushed)),
    }
}

/// The forks that lead to `timeline`, oldest first. A timeline that was set with pg_resetwal has none.
pub(super) async fn forks(connection: &mut Connection, timeline: u32) -> Result<Vec<Fork>> {
    if timeline == 1 {
        return Ok(Vec::new());
    }
    let command = format!("TIMELINE_HISTORY {timeline}");
    match connection.query(&command).await {
        Ok(rows) => Ok(parse_history(first(&rows, 1).unwrap_or_default())),
        Err(error) if is_file_missing(&error) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// A history file has a line for each fork: the parent, the position and a reason. It may have comments, too.
fn parse_history(text: &str) -> Vec<Fork> {
    let fork = |line: &str| {
        let mut fields = line.split_whitespace();
        Some(Fork {
            parent: fields.next()?.parse().ok()?,
            position: position(fields.next()?)?,
        })
    };
    text.lines().filter_map(fork).collect()
}

/// The oldest WAL that the slot keeps: the start of the segment with the first unconfirmed byte.
pub(super) async fn oldest_kept(connection: &mut Connection, slot: &str) -> Result<u64> {
    let read = format!("READ_REPLICATION_SLOT \"{slot}\"");
    let mut rows = connection.query(&read).await?;
    if first(&rows, 1).is_none() {
        // The slot does not exist yet, or Postgres has invalidated it because it kept too much WAL.
        if first(&rows, 0).is_some() {
            drop_slot(connection, slot).await?;
        }
        let create = format!("CREATE_REPLICATION_SLOT \"{slot}\" PHYSICAL (RESERVE_WAL)");
        connection.query(&create).await?;
        rows = connection.query(&read).await?;
    }
    let kept = first(&rows, 1).and_then(position).map(segment_start);
    kept.ok_or_else(|| Error::internal("the replication slot keeps no WAL"))
}

pub(super) async fn start_stream(
    connection: &mut Connection,
    slot: &str,
    from: WalPosition,
) -> Result<()> {
    let command = format!(
        "START_REPLICATION SLOT \"{slot}\" PHYSICAL {:X}/{:X} TIMELINE {}",
        from.position >> 32,
        from.position & 0xffff_ffff,
        from.timeline,
    );
    connection.start_stream(&command).await
}

pub(super) async fn drop_slot(connection: &mut Connection, slot: &str) -> Result<()> {
    let command = format!("DROP_REPLICATION_SLOT \"{slot}\"");
    connection.query(&command).await.map(drop)
}

/// SQLSTATE undefined_file: the server does not have a segment or a history file.
pub(super) fn is_file_missing(error: &Error) -> bool {
    error.text.ends_with("(58P01)")
}

/// SQLSTATE object_not_in_prerequisite_state. A slot that was invalidated for being idle still shows a position, so only
/// this error of START_REPLICATION reveals it.
pub(super) fn is_slot_invalid(error: &Error) -> bool {
    error.text.ends_with("(55000)")
}

pub(super) fn segment_start(position: u64) -> u64 {
    position - position % SEGMENT_BYTES
}

fn first(rows: &[Vec<Option<String>>], column: usize) -> Option<&str> {
    rows.first()?.get(column)?.as_deref()
}

/// Parses a WAL position as Postgres writes it: `16/B374D848`.
fn position(text: &str) -> Option<u64> {
    let (high, low) = text.split_once('/')?;
    let word = |text| u32::from_str_radix(text, 16).ok().map(u64::from);
    Some(word(high)? << 32 | word(low)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_file_may_have_comments_and_empty_lines() {
        let text = "1\t0/3000158\tno recovery target specified\n\n# 2 0/1\n4\t1/A\tbefore 2026\n";
        let fork = |parent, position| Fork { parent, position };
        assert_eq!(
            parse_history(text),
            [fork(1, 0x300_0158), fork(4, 0x1_0000_000a)]
        );
    }
}
