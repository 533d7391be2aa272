//! The provider versions that a configuration allows.

use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use providers::install::{Locks, VersionConstraints};
use std::collections::BTreeMap;
use values::address::ProviderAddress;

/// Every provider of a configuration, the builtin one included, with the constraints of all modules
/// combined.
///
/// # Errors
/// If a constraint is invalid.
pub fn version_constraints(
    configuration: &Configuration,
) -> Result<BTreeMap<ProviderAddress, VersionConstraints>, Diagnostics> {
    let mut constraints = BTreeMap::new();
    for (provider, requirements) in configuration.provider_requirements() {
        let mut combined = VersionConstraints::default();
        for requirement in requirements {
            let parsed: VersionConstraints = requirement.text.parse().map_err(|error| {
                let error = Diagnostic::error("Invalid version constraint", format!("{error}."));
                Diagnostics::from(error.at(requirement.span))
            })?;
            combined = combined.and(&parsed);
        }
        constraints.insert(provider, combined);
    }
    Ok(constraints)
}

/// An error for each provider that the lock file lacks, or has in a version that the configuration
/// does not allow. `command` says how to update the file.
pub fn check_locks(configuration: &Configuration, locks: &Locks, command: &str) -> Diagnostics {
    let required = match version_constraints(configuration) {
        Ok(required) => required,
        Err(invalid) => return invalid,
    };
    let required = required.iter().filter(|(provider, _)| !provider.is_builtin());
    let errors = required.filter_map(|(provider, constraints)| {
        let (locked, option) = match locks.0.get(provider) {
            Some(lock) if constraints.allow(&lock.version) => return None,
            Some(lock) => (format!("version {}, which it does not allow", lock.version), " -upgrade"),
            None => ("no version of it".to_owned(), ""),
        };
        let detail = format!(
            "The configuration requires {provider}, but the committed {} has {locked}. Run `{command}{option}` in the estate's directory, and commit the lock file.",
            Locks::FILE
        );
        Some(Diagnostic::error("Provider is not locked", detail))
    });
    errors.collect()
}
