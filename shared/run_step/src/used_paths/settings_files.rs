//! The variable and backend files that `plumb.toml` gives to estates, as paths of the repository.

use crate::environment::function::{OpenBundle, real_path_in};
use project_settings::EstateTable;
use project_settings::paths::normalize;
use run_model::used_paths::Links;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The ends of the names of files that Terraform loads without being told to.
const LOADED: [&str; 4] = [".tf", ".tofu", ".auto.tfvars", "terraform.tfvars"];

pub fn for_estate(estate: &EstateTable) -> impl Iterator<Item = PathBuf> {
    estate
        .var_files
        .iter()
        .chain(&estate.backend_files)
        .map(|file| normalize(&estate.directory.join(file)))
}

/// Those of the bundle's estate. If its directory is a link, they start at the link's target.
pub fn for_own_estate(bundle: &OpenBundle) -> BTreeSet<PathBuf> {
    let directory = own_directory(bundle);
    bundle
        .settings
        .var_files
        .iter()
        .chain(&bundle.settings.backend_files)
        .map(|file| normalize(&directory.join(file)))
        .chain(for_estate(&bundle.settings))
        .collect()
}

/// The estate's directory without links. For Terragrunt, that is the unit and not its copy.
pub(super) fn own_directory(bundle: &OpenBundle) -> PathBuf {
    let written = &bundle.settings.directory;
    real_path_in(&bundle.root, &bundle.root.join(written)).unwrap_or_else(|| normalize(written))
}

/// Those of other estates that this one does not load.
pub fn for_other_estates(bundle: &OpenBundle, links: &Links) -> BTreeSet<PathBuf> {
    let mut own = for_own_estate(bundle);
    // A link may give such a file a name under which it is loaded automatically.
    own.extend(links.0.values().cloned());
    let directory = own_directory(bundle);
    let is_loaded = |file: &PathBuf| {
        let name = file.to_string_lossy();
        let end = LOADED.into_iter().find(|end| name.trim_end_matches(".json").ends_with(end));
        // Variable files are loaded only from the root module's directory.
        end.is_some_and(|end| !end.ends_with(".tfvars") || file.parent() == Some(&directory))
    };
    bundle
        .estates
        .values()
        .flat_map(for_estate)
        .filter(|file| !own.contains(file) && !is_loaded(file))
        .collect()
}
