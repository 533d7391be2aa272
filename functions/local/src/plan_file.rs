//! Reads and writes plan files.

use crate::failure::Failure;
use crate::whole_file::{self, Readers};
use engine_model::saved_plan::{SavedPlanError, UnverifiedPlan};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use values::remedy::PLUMB;

/// The size limit of a plan file. No plan is this large, so a larger file was named by mistake.
const MAX_PLAN_BYTES: u64 = 1 << 30;

/// This many bytes at the start of a file show whether it is a plan.
const RECOGNIZABLE: u64 = 64;

/// The content of a plan file whose successor has not been written.
const INVALIDATED: &[u8] = b"Plumbline: the latest plan for this file did not succeed.\n";

/// Reads a plan file's bytes.
///
/// # Errors
/// If the file is unreadable, too large or invalidated.
pub(crate) fn read(path: &str) -> Result<Vec<u8>, Failure> {
    let failed = |error: io::Error| {
        Failure::error(
            format!("Failed to load \"{path}\" as a plan file"),
            format!("The file could not be read: {error}."),
        )
    };
    let file = File::open(path).map_err(failed)?;
    let mut content = Vec::new();
    file.take(MAX_PLAN_BYTES + 1).read_to_end(&mut content).map_err(failed)?;
    if content == INVALIDATED {
        let detail = format!(
            "The latest plan for {path} failed, was rejected or is still running, and it has invalidated the earlier plan in that file. Create a new one with \"{PLUMB} plan -out=FILE\"."
        );
        return Err(Failure::error("The plan is incomplete", detail));
    }
    if content.len() as u64 > MAX_PLAN_BYTES {
        Err(failed(io::Error::other("it exceeds the size limit for plans")))
    } else {
        Ok(content)
    }
}

/// The file of `plan -out`, while the plan is being made.
pub(crate) struct PendingPlan<'a> {
    path: &'a str,
    is_saved: bool,
}

impl<'a> PendingPlan<'a> {
    /// Invalidates an earlier plan in the file, so that it cannot be taken for the new one even if
    /// this process is killed. Any other content stays until the plan is saved.
    ///
    /// # Errors
    /// If the file holds a plan and cannot be written.
    pub(crate) fn begin(path: &'a str) -> Result<PendingPlan<'a>, Failure> {
        if holds_plan(Path::new(path)) {
            write(path, INVALIDATED)?;
        }
        Ok(PendingPlan { path, is_saved: false })
    }

    /// Writes the plan.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn save(mut self, content: &[u8]) -> Result<(), Failure> {
        write(self.path, content)?;
        self.is_saved = true;
        Ok(())
    }
}

impl Drop for PendingPlan<'_> {
    fn drop(&mut self) {
        if !self.is_saved {
            whole_file::release_reader(Path::new(self.path));
        }
    }
}

fn holds_plan(path: &Path) -> bool {
    let mut start = Vec::new();
    path.is_file()
        && File::open(path).and_then(|file| file.take(RECOGNIZABLE).read_to_end(&mut start)).is_ok()
        && !matches!(UnverifiedPlan::parse(&start), Err(SavedPlanError::NotAPlan))
}

/// Only its owner may read a plan file, because it holds sensitive values.
fn write(path: &str, content: &[u8]) -> Result<(), Failure> {
    whole_file::write(Path::new(path), content, Readers::Owner).map_err(|error| {
        Failure::error(
            "Failed to write plan file",
            format!("The plan file could not be written to {path}: {error}."),
        )
    })
}
