//! Stores in a bucket of S3 or of an S3-compatible server.
//!
//! | module | responsibility |
//! |---|---|
//! | `settings` | the settings and their validation |
//! | `connection` | the clients, built from the settings and the caller's SDK configuration |
//! | `records`, `artifacts` | the stores |
//! | `settling` | conditional writes whose response may be lost |
//! | `objects`, `listing` | individual requests, and the pages of listings |
//! | `write_options`, `default_key`, `object_kind` | the encryption, ACL and tag of a write |
//! | `pacing` | the concurrency limit and the retry schedule |
//! | `probing` | tests whether an S3-compatible server enforces conditions |
//! | `answer`, `failure` | classify failed requests and name their causes |
//! | `denial` | parses access-denied messages |
//! | `policy`, `refused_write` | find the header or key that a refused write lacks |
//! | `denied_remedy`, `key_remedy`, `commands` | remedies and their commands |
//! | `contract` | checks the settings of the bucket and its KMS key |

mod answer;
mod artifacts;
mod commands;
mod connection;
pub mod contract;
mod default_key;
mod denial;
mod denied_remedy;
mod failure;
mod key_remedy;
mod listing;
mod object_kind;
mod objects;
mod pacing;
mod payload;
mod policy;
mod probe_keys;
mod probing;
mod records;
mod refused_write;
mod region;
mod server_clock;
mod settings;
mod settling;
mod write_options;

pub use artifacts::S3Artifacts;
pub use commands::Commands;
pub use connection::S3Connection;
pub use default_key::DefaultKey;
pub use object_kind::ObjectKind;
pub use records::S3Store;
pub use settings::{S3Settings, S3Timeouts};
pub use write_options::{WriteOptions, WriteOptionsSource};
