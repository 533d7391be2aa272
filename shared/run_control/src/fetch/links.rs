//! Decides which committed symbolic links a checkout has as links.

use super::definition_files;
use modules::bundle::{BundleFiles, Gap};
use std::collections::BTreeSet;

const UNIT_FILES: [&str; 2] = ["/terragrunt.hcl", "/terragrunt.hcl.json"];

/// Restores the links, and removes and returns the gaps.
///
/// A linked directory with Terragrunt units stays a copy. A unit is known by the directory in which
/// Terragrunt calls Terraform, so two links to one unit would get each other's outputs.
pub(super) fn restore(files: &mut BundleFiles) -> Vec<Gap> {
    let mut copied: BTreeSet<String> =
        files.link_texts().keys().filter(|link| has_unit(files, link)).cloned().collect();
    if !copied.is_empty() && !uses_terragrunt(files) {
        copied.clear();
    }
    files.finish_checkout(&copied)
}

fn has_unit(files: &BundleFiles, link: &str) -> bool {
    files
        .below(link)
        .any(|(path, _)| path != link && UNIT_FILES.iter().any(|name| path.ends_with(name)))
}

fn uses_terragrunt(files: &BundleFiles) -> bool {
    let project = files.get(project_settings::FILE);
    let text = project.and_then(|file| language::encoding::decode(&file.content).ok());
    text.is_some_and(|text| definition_files::has_terragrunt_estate(&text))
}
