//! Tests of the backends and of the settings that they are opened with, through the public
//! interface.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod credential_endpoint;
mod eks;
mod error;
mod key_file;
mod project;
mod repositories;
mod state_content;
mod terraform;
