//! Reads and writes Terraform state files, format version 4.

mod check_results;
mod form;
mod legacy_providers;
mod reading;
mod writing;

pub use reading::{StateFileError, read, read_whole};
pub use writing::{write, write_whole};

/// The format that is read and written.
const FORMAT: u64 = 4;

/// The type of the data resource that points from a migrated state to its records. It is not part
/// of the state that is read.
pub const POINTER_TYPE: &str = "terraform_remote_state";
/// The name of the data resource that points from a migrated state to its records.
pub const POINTER_NAME: &str = "plumbline_records";
