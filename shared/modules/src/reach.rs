//! Where packages may come from.

/// The locations that modules may be fetched from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Remote hosts and local files, for a configuration that belongs to the local user.
    Everything,
    /// Only remote hosts. Use it if anyone who can push to the repository can choose the addresses.
    Networks,
}
