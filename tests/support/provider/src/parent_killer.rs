//! Kills the provider's parent process with SIGKILL, at a call that the test chooses.

use crate::world::World;
use rustix::process::{Signal, getppid, kill_process};
use std::io;

/// Kills the parent once the call log has this many finished calls, counting those of other
/// processes.
#[derive(Clone)]
pub(crate) struct ParentKiller {
    after: usize,
}

impl ParentKiller {
    /// Reads the number of calls from `TEST_PROVIDER_KILL_PARENT_AFTER`.
    pub(crate) fn from_environment() -> Option<ParentKiller> {
        let after = std::env::var("TEST_PROVIDER_KILL_PARENT_AFTER").ok()?.parse().ok()?;
        Some(ParentKiller { after })
    }

    /// Called after a call has ended and before its response is sent. If it kills the parent, it
    /// never returns, so that no response arrives. The watchdog then has to end this process.
    pub(crate) fn consider(&self, world: &World) -> io::Result<()> {
        let ended = world.calls()?.iter().filter(|call| call.phase != "started").count();
        if ended < self.after {
            return Ok(());
        }
        if let Some(parent) = getppid() {
            kill_process(parent, Signal::KILL)?;
        }
        loop {
            std::thread::park();
        }
    }
}
