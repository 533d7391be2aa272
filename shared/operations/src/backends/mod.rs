//! Places where state is kept: record stores, Terraform's backends, remote state and the state mirror.

pub mod remote_state;
pub mod state_source;
pub mod terraform;

/// A copy of the records as a Terraform state file, for tools that read state files.
pub mod state_mirror {
    pub use backends::state_mirror::{MirrorError, MirrorObject, MirrorPlace, keep, recognize};
    pub use backends::terraform::Held;
}

/// Opens the stores that `plumb.toml` configures.
pub mod stores {
    pub use backends::StoreEnvironment as StoreSurroundings;
    pub use backends::stores::{
        StoreDirectories as Places, Stores, StoresError, connect, prefix_of,
    };
    pub use backends::terraform::NEXT_TO_STATE;
}
