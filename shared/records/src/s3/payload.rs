//! The content of a write: bytes in memory, or a file that is read while it is sent.

use std::path::Path;

use aws_sdk_s3::primitives::ByteStream;
use bytes::Bytes;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};

use super::answer::Failure;

/// Bytes in one read of a file.
const BUFFER: usize = 1 << 20;

#[derive(Clone, Copy)]
pub(super) enum Payload<'a> {
    Memory(&'a Bytes),
    File { path: &'a Path, size: u64 },
}

impl<'a> From<&'a Bytes> for Payload<'a> {
    fn from(bytes: &'a Bytes) -> Self {
        Self::Memory(bytes)
    }
}

impl Payload<'_> {
    pub(super) fn size(self) -> u64 {
        match self {
            Self::Memory(bytes) => bytes.len() as u64,
            Self::File { size, .. } => size,
        }
    }

    /// The body of one request.
    pub(super) async fn stream(self) -> Result<ByteStream, Failure> {
        match self {
            Self::Memory(bytes) => Ok(ByteStream::from(bytes.clone())),
            Self::File { path, .. } => ByteStream::read_from()
                .path(path)
                .buffer_size(BUFFER)
                .build()
                .await
                .map_err(Failure::not_sent),
        }
    }

    /// Whether a stored object has this content. A file is compared piece by piece.
    pub(super) async fn equals(self, mut stored: ByteStream) -> Result<bool, Failure> {
        let path = match self {
            Self::Memory(bytes) => {
                let stored = stored.collect().await.map_err(Failure::unreadable)?;
                return Ok(stored.into_bytes() == *bytes);
            }
            Self::File { path, .. } => path,
        };
        let file = tokio::fs::File::open(path).await.map_err(Failure::not_sent)?;
        let mut file = BufReader::with_capacity(BUFFER, file);
        let mut contents = Vec::new();
        while let Some(piece) = stored.try_next().await.map_err(Failure::unreadable)? {
            contents.clear();
            let mut next = (&mut file).take(piece.len() as u64);
            next.read_to_end(&mut contents).await.map_err(Failure::not_sent)?;
            if contents != piece {
                return Ok(false);
            }
        }
        Ok(file.fill_buf().await.map_err(Failure::not_sent)?.is_empty())
    }
}
