//! The limits on what an archive may hold.

/// Limits for unpacking.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The maximum unpacked size in bytes, including headers.
    pub bytes: u64,
    pub entries: u64,
    /// The maximum length of a path in bytes.
    pub path: usize,
}

impl Default for Bounds {
    fn default() -> Bounds {
        Bounds { bytes: 256 << 20, entries: 50_000, path: 1024 }
    }
}

/// The size limits for a commit that is read as an outline.
pub const OUTLINE_BOUNDS: Bounds = Bounds { bytes: 4 << 30, entries: 500_000, path: 1024 };
