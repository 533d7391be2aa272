//! The stored form of the board: a [`Header`] and the [`Board`], as two lines of JSON in gzip.
//!
//! A writer that waits reads the record several times, and parses only the first line.

use bytes::Bytes;
use engine_model::environment::identifiers::WriteId;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use run_model::board::Board;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};

/// Raise it with the format of the [`Board`] too, or an older release reports a damaged board.
const FORMAT: u32 = 1;
/// Level 1 hardly shortens hexadecimal text, and higher levels gain little for their time.
const COMPRESSION: Compression = Compression::new(2);

/// Data that coordinates the board's writers. No rule of the order depends on it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Header {
    format: u32,
    /// Makes each body unique, so that no version repeats.
    pub(super) write_id: WriteId,
    /// In milliseconds since the epoch.
    pub(super) written: i64,
    /// Set while too many writers have news for each to write the board itself.
    pub(super) inbox: Option<Inbox>,
    /// Each execution that has a job, with the sender that must start it.
    pub(super) starters: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Inbox {
    /// In milliseconds since the epoch. It also names the inbox's folder.
    pub(super) opened: i64,
    /// The tickets of the news that the board has taken from it.
    pub(super) noted: BTreeSet<String>,
}

impl Header {
    pub(super) fn new(write_id: WriteId, written: i64) -> Header {
        Header { format: FORMAT, write_id, written, inbox: None, starters: BTreeMap::new() }
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum FormatError {
    #[error("it has the unknown format {0}")]
    Unknown(u32),
    #[error(transparent)]
    Gzip(#[from] io::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// A record whose checksum is correct, and whose board is not parsed yet.
pub(super) struct Unpacked {
    pub(super) header: Header,
    board: String,
}

#[derive(Deserialize)]
struct Format {
    format: u32,
}

impl Unpacked {
    pub(super) fn new(body: &[u8]) -> Result<Unpacked, FormatError> {
        let mut header = String::new();
        GzDecoder::new(body).read_to_string(&mut header)?;
        let board = header.split_off(header.find('\n').unwrap_or(header.len()));
        let Format { format } = serde_json::from_str(&header)?;
        if format != FORMAT {
            return Err(FormatError::Unknown(format));
        }
        Ok(Unpacked { header: serde_json::from_str(&header)?, board })
    }

    pub(super) fn board(&self) -> Result<Board, FormatError> {
        Ok(serde_json::from_str(&self.board)?)
    }
}

pub(super) fn pack(header: &Header, board: &Board) -> io::Result<Bytes> {
    let mut text = serde_json::to_vec(header)?;
    text.push(b'\n');
    serde_json::to_writer(&mut text, board)?;
    let mut gzip = GzEncoder::new(Vec::new(), COMPRESSION);
    gzip.write_all(&text)?;
    Ok(gzip.finish()?.into())
}
