//! How large a package may be.

/// Size limits for a package, so that a hostile one cannot fill the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackageLimits {
    /// The maximum size of the archive in bytes.
    pub archive: u64,
    /// The maximum total size of its files in bytes.
    pub unpacked: u64,
    /// The maximum number of files and directories.
    pub entries: usize,
}

impl Default for PackageLimits {
    /// Ten times the size of the largest package in a public registry.
    fn default() -> PackageLimits {
        PackageLimits { archive: 2 << 30, unpacked: 10 << 30, entries: 100_000 }
    }
}
