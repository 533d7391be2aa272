//! Recognizes Terragrunt, which runs `plumb` in a disposable copy of a unit.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::reporter::to_stderr;
use backends::resolver::DEFAULT_STORE as STORE;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha1::{Digest, Sha1};
use std::path::{Path, PathBuf};

/// The directory in a unit that holds its copies.
pub(crate) const CACHE: &str = ".terragrunt-cache";
/// A file at the top of each copy, even if `download_dir` puts the copy outside the unit.
const COPY_MARKER: &str = ".terragrunt-source-version";
const CONFIGURATIONS: [&str; 2] = ["terragrunt.hcl", "terragrunt.hcl.json"];
/// The variable that names the unit's directory, for a copy outside the unit's own cache.
const UNIT_VARIABLE: &str = "PLUMB_UNIT_DIR";

/// A working directory that Terragrunt may delete at any time.
pub(crate) struct WorkingCopy {
    /// Everything in this directory is disposable.
    pub(crate) cache: PathBuf,
    /// The unit that was copied, if it is known.
    pub(crate) unit: Option<PathBuf>,
}

impl WorkingCopy {
    pub(crate) fn detect(
        directory: &Path,
        environment: &ProcessEnvironment,
    ) -> Option<WorkingCopy> {
        let is_cache = |folder: &&Path| folder.file_name().is_some_and(|name| name == CACHE);
        let marked = || directory.ancestors().find(|folder| folder.join(COPY_MARKER).is_file());
        let own_cache = directory.ancestors().find(is_cache);
        let cache = own_cache.or_else(marked)?.to_owned();
        let unit = match environment.get(UNIT_VARIABLE) {
            Some(unit) => Path::new(unit).canonicalize().ok(),
            None => own_cache.and_then(|cache| unit_of(directory, cache)),
        };
        Some(WorkingCopy { cache, unit })
    }

    /// Makes sure that records can be kept outside the cache, and moves out those that an earlier
    /// version left there.
    ///
    /// # Errors
    /// If the unit is not known, or the records cannot be moved.
    pub(crate) fn keep_records_out_of_cache(&self, directory: &Path) -> Result<(), Failure> {
        let Some(unit) = &self.unit else {
            let detail = format!(
                "{} is a copy in Terragrunt's download directory. Plumbline needs the unit's own directory to find plumb.toml and to keep records safe. Use the default download directory, or set {UNIT_VARIABLE} to get_terragrunt_dir() in the env_vars of an extra_arguments block.",
                directory.display()
            );
            return Err(Failure::error("Unknown Terragrunt unit", detail));
        };
        let cached = directory.join(STORE);
        let kept = unit.join(STORE);
        if cached == kept || !cached.join("layout").is_file() {
            return Ok(());
        }
        let from = cached.display();
        let to = kept.display();
        std::fs::rename(&cached, &kept).map_err(|error| {
        let detail = format!(
            "{from} would be lost with the cache, and could not be moved to {to}: {error}. Move it there yourself, or delete it if {to} has the current records."
        );
        Failure::error("Records are in Terragrunt's cache", detail)
    })?;
        to_stderr(&format!("Note: moved the records from Terragrunt's cache to {to}.\n"));
        Ok(())
    }
}

/// The unit that a copy was made from: the parent of the cache, if the copy is named after it or
/// has the same Terragrunt configuration. Several units can share a cache, and confusing them would
/// mix their records.
fn unit_of(directory: &Path, cache: &Path) -> Option<PathBuf> {
    let unit = cache.parent()?;
    // This also holds for the outdated copy in which Terragrunt reads a dependency's outputs.
    let name = URL_SAFE_NO_PAD.encode(Sha1::digest(unit.as_os_str().as_encoded_bytes()));
    if directory.starts_with(cache.join(name)) {
        return Some(unit.to_owned());
    }
    // To read a dependency's outputs, Terragrunt puts only the backend into a folder directly in
    // the cache.
    let is_for_outputs = directory.parent() == Some(cache);
    let is_copy = |name: &&str| {
        std::fs::read(unit.join(name)).is_ok_and(|original| {
            is_for_outputs
                || std::fs::read(directory.join(name)).is_ok_and(|content| content == original)
        })
    };
    CONFIGURATIONS.iter().any(is_copy).then(|| unit.to_owned())
}

/// Whether Terragrunt may have started this process. It sets no variable, and asks for the version
/// in the unit's directory.
pub(crate) fn may_be_caller(directory: &Path) -> bool {
    let parent = std::os::unix::process::parent_id();
    CONFIGURATIONS.iter().any(|name| directory.join(name).is_file())
        || operating_system::process_name(parent).is_some_and(|name| name.starts_with("terragrunt"))
}
