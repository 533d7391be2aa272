//! Plugin providers: starts their processes, calls them over gRPC, and stops them.

mod actions;
mod client;
mod command;
mod connection;
mod crypto;
mod environment;
mod gate;
mod handshake;
mod host;
mod lists;
mod output;
mod process;
mod provider;
mod running;
mod schemas;
mod stdio;
mod tls;
pub mod watchdog;

pub use host::{PluginHost, PluginTimeouts};
pub use provider::PluginProvider;
pub use running::{InvalidRunningPlugins, RunningPlugin};
pub use tls::Identity;

use std::ffi::OsString;
use std::path::PathBuf;

/// A plugin's program.
#[derive(Clone, Debug)]
pub struct PluginCommand {
    /// The executable.
    pub program: PathBuf,
    /// Its arguments; usually none.
    pub args: Vec<OsString>,
}

impl PluginCommand {
    /// A program without arguments.
    pub fn new(program: impl Into<PathBuf>) -> PluginCommand {
        PluginCommand { program: program.into(), args: Vec::new() }
    }
}
