//! The JSON of Terraform's state, plan and `jsonencode`.
//!
//! Numbers keep all their digits, strings are normalized to Unicode NFC, and `<`, `>` and `&` are
//! escaped. Input may be nested up to [`MAX_DEPTH`] levels.

mod plain;
mod plan;
pub mod reader;
mod typed;
mod types;
mod writer;

pub use plain::{decode, encode, implied_type};
pub use plan::{known_part, sensitive_as_bool, unknown_as_bool};
pub use typed::{from_json, to_json};
pub use types::{type_from_json, type_to_json};

/// The maximum nesting depth of input.
pub const MAX_DEPTH: usize = 10_000;

/// A value or type cannot be read from or written as JSON.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct JsonError(pub String);

type Result<T, E = JsonError> = std::result::Result<T, E>;

fn error<T>(message: impl Into<String>) -> Result<T> {
    Err(JsonError(message.into()))
}
