//! Places where state is kept: record stores, Terraform's backends, remote state and the state
//! mirror.

pub mod remote_state;
pub mod state_source;
pub mod stores;
pub mod terraform;

/// A copy of the records as a Terraform state file, for tools that read state files.
pub mod state_mirror {
    pub use backends::state_mirror::{MirrorError, MirrorObject, MirrorPlace, keep, recognize};
    pub use backends::terraform::Held;
}
