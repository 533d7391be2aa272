//! Files that data sources write outside the checkout, such as `/tmp/function.zip`. A later step
//! finds nothing at that path, or another plan's file, so they are stored with the plan.

use crate::disk_lock::DiskAccess;
use bytes::Bytes;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::effects::runs_program;
use engine_model::saved_plan::inputs::written::{archive_path, is_temporary};
use language::module::Configuration;
use modules::bundle::Bounds;
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::step_disk::StepDisk;
use run_step::error::StepError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, Metadata, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// A plan's needs outside the checkout.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct OutsideFiles {
    /// The lock that `validate` and `apply` need under `plumb serve`.
    pub(crate) access: Option<DiskAccess>,
    pub(crate) stored: Vec<OutsideFile>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OutsideFile {
    /// Absolute, or relative to the root module.
    path: PathBuf,
    mode: u32,
    /// The content is a separate entry of the stored archive.
    #[serde(skip)]
    pub(crate) content: Bytes,
}

/// Finds the outside files of a plan. It must be created before planning.
pub(crate) struct Collector {
    disk: StepDisk,
    /// The start of planning, by the file system's clock.
    started: (i64, i64),
    /// Whether only this function uses the machine's temporary directories.
    owns_machine: bool,
}

impl Collector {
    pub(crate) fn start(
        environment: &FunctionEnvironment,
        disk: StepDisk,
    ) -> Result<Collector, StepError> {
        let marker =
            tempfile::tempfile_in(&environment.scratch)
                .and_then(|file| file.metadata())
                .map_err(|source| StepError::Machine { what: "the scratch directory", source })?;
        Ok(Collector {
            disk,
            started: changed_at(&marker),
            owns_machine: environment.local.is_none(),
        })
    }

    /// Whether planning has relied on an outside file. An archive counts even if no change uses
    /// it, because the hash of another step's archive may have hidden the change.
    pub(crate) fn has_affected(&self, saved: &SavedPlan) -> bool {
        let is_outside = |path: &Path| self.disk.outside(path).is_some();
        let inputs = saved.inputs().unwrap_or_default();
        inputs.written_files().any(|(_, file)| is_outside(file.path()))
            || saved.plan.refreshed.iter().any(|(address, read)| {
                read.configuration
                    .as_ref()
                    .is_some_and(|configuration| self.is_outside_archive(address, configuration))
            })
    }

    pub(crate) fn collect(&self, saved: &SavedPlan, configuration: &Configuration) -> OutsideFiles {
        let inputs = saved.inputs().unwrap_or_default();
        let paths: BTreeMap<_, _> = inputs
            .written_files()
            .map(|(_, file)| file.path())
            .filter_map(|path| Some((path, self.disk.outside(path)?)))
            .collect();
        let writes_during_apply = saved.plan.effective_changes().any(|change| {
            !change.after.is_null()
                && (self.is_outside_archive(&change.address, &change.after)
                    || configuration.resource(&change.address.config()).is_some_and(runs_program))
        });
        let access = if writes_during_apply || !paths.is_empty() {
            Some(DiskAccess::Exclusive)
        } else {
            (!inputs.read_again.is_empty()).then_some(DiskAccess::Shared)
        };
        // The other half is for the checkout's files. The apply builds a file that is not stored.
        let mut room = Bounds::default().bytes / 2;
        let stored = paths.into_iter().filter_map(|(path, real)| {
            let metadata =
                real.metadata().ok().filter(|metadata| self.is_built(&real, metadata))?;
            room = room.checked_sub(metadata.len())?;
            let content = fs::read(real).ok()?.into();
            Some(OutsideFile { path: path.to_owned(), mode: metadata.mode(), content })
        });
        OutsideFiles { access, stored: stored.collect() }
    }

    /// An unknown path counts as outside.
    fn is_outside_archive(&self, address: &ResourceInstance, arguments: &Value) -> bool {
        let is_outside = |path: &str| self.disk.outside(Path::new(path)).is_some();
        address.resource.mode == ResourceMode::Data
            && archive_path(&address.resource, arguments)
                .is_some_and(|path| path.as_str().is_none_or(is_outside))
    }

    /// A program's result may also name a file of the machine, which no step may replace.
    fn is_built(&self, real: &Path, metadata: &Metadata) -> bool {
        metadata.is_file()
            && (changed_at(metadata) >= self.started || self.owns_machine && is_temporary(real))
    }
}

fn changed_at(metadata: &Metadata) -> (i64, i64) {
    (metadata.ctime(), metadata.ctime_nsec())
}

impl OutsideFiles {
    /// Puts the stored files back, in place of whatever is at their paths.
    pub(crate) fn restore(self, disk: &StepDisk) {
        for file in self.stored {
            if let Some(real) = disk.outside(&file.path) {
                // After a failure, the engine's check of the digest names the file and the remedy.
                if let Err(error) = file.write(&real) {
                    tracing::warn!(%error, "cannot restore a file outside the checkout");
                }
            }
        }
    }
}

impl OutsideFile {
    fn write(&self, real: &Path) -> io::Result<()> {
        let directory = real.parent().unwrap_or(real);
        fs::create_dir_all(directory)?;
        let mut file = tempfile::NamedTempFile::new_in(directory)?;
        file.write_all(&self.content)?;
        file.as_file().set_permissions(Permissions::from_mode(self.mode & 0o777))?;
        file.persist(real)?;
        Ok(())
    }
}
