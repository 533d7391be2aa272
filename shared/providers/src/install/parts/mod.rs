//! A verified package in parts, which can be downloaded, checked and decompressed at the same time.
//!
//! A provider is one large file, so both its zip entry and its checksums can only be processed from
//! start to end. Here the contents of all files are concatenated and cut into parts. Each part is a
//! zstd frame, and the frames are stored one after the other.

mod join;
mod list;
mod split;

pub(super) use join::join;
pub use list::PartList;
pub(super) use split::split;
