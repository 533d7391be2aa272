//! The settings that decide which files of a repository's commits a run gets.

use super::DeploymentError;
use super::file::File;
use std::collections::BTreeMap;

/// The keys of a repository's table that concern its checkouts.
#[derive(Clone, Debug, Default)]
pub struct CheckoutSettings {
    /// The repositories that its commits may use as submodules, at any depth.
    pub submodules: Vec<String>,
    /// Whether every estate gets only the files that it is seen to use, even if the commit is small or the estate runs programs.
    pub partial: bool,
}

impl CheckoutSettings {
    /// The settings of each repository.
    pub(super) fn of(file: &File) -> Result<BTreeMap<String, CheckoutSettings>, DeploymentError> {
        let mut all = BTreeMap::new();
        for (name, entry) in &file.repositories {
            let submodules = entry.submodules.clone();
            if let Some(unknown) = submodules.iter().find(|it| !file.repositories.contains_key(*it))
            {
                return Err(DeploymentError::Entry {
                    table: format!("repositories.{name:?}"),
                    problem: format!(
                        "`submodules` names {unknown:?}, which is not defined; add [repositories.{unknown:?}], with a `token` \
                         unless it is public"
                    ),
                });
            }
            all.insert(
                name.clone(),
                CheckoutSettings { submodules, partial: entry.partial_checkout },
            );
        }
        Ok(all)
    }
}
