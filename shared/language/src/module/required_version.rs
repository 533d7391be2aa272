//! Checks `required_version` and `compatible_with` against the releases of Terraform or OpenTofu
//! whose language is implemented.

use std::ops::RangeInclusive;

use super::tree::Configuration;
use super::{Module, VersionRequirement};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::source::Sources;
use crate::version::{Version, VersionConstraints};

/// Patch releases add no syntax, so every patch number up to this one counts as implemented.
const MAX_PATCH: u64 = 99;
const ROOT: &str = "This configuration";

/// The minor versions of release 1 that are implemented. Both programs keep the configurations of
/// their earlier 1.x releases working.
fn implemented_minors(dialect: Dialect) -> RangeInclusive<u64> {
    match dialect {
        Dialect::Terraform => 0..=17,
        Dialect::OpenTofu => 6..=13,
    }
}

/// Whether an implemented release of the dialect's program satisfies the constraint.
fn is_satisfied(dialect: Dialect, requirement: &VersionRequirement) -> bool {
    let mut release =
        Version { segments: Vec::new(), prerelease: String::new(), metadata: String::new() };
    for minor in implemented_minors(dialect).rev() {
        for patch in 0..=MAX_PATCH {
            release.segments.clear();
            release.segments.extend([1, minor, patch]);
            if requirement.constraints.matches(&release) {
                return true;
            }
        }
    }
    false
}

fn unsupported_version(dialect: Dialect, subject: &str, advice: &str) -> Diagnostic {
    let (summary, program) = match dialect {
        Dialect::Terraform => ("Unsupported Terraform Core version", "a Terraform"),
        Dialect::OpenTofu => ("Incompatible module", "an OpenTofu"),
    };
    let (oldest, newest) = implemented_minors(dialect).into_inner();
    let detail = format!(
        "{subject} requires {program} version outside the range that Plumbline implements, 1.{oldest} to 1.{newest}. {advice}"
    );
    Diagnostic::error(summary, detail)
}

/// Checks every module of a configuration.
pub(super) fn check(configuration: &Configuration) -> Diagnostics {
    configuration
        .modules()
        .flat_map(|node| {
            let called =
                node.source.as_ref().map(|source| format!("Module {} (from {source})", node.path));
            unmet_versions_of(&node.module, called.as_deref().unwrap_or(ROOT))
        })
        .collect()
}

/// The likely cause of the errors in a module that is written for another release. It has no
/// location, so it is shown before them.
pub(super) fn cause_of_errors(module: &Module, sources: &Sources) -> Option<Diagnostic> {
    let mut requirements = module.settings.required_version.iter();
    let unmet = requirements.find(|requirement| !is_satisfied(module.dialect, requirement))?;
    let subject = format!("The constraint {:?} in {}", unmet.text, sources.name(unmet.span.file));
    let advice = "That may be the cause of the module's other errors.";
    Some(unsupported_version(module.dialect, &subject, advice))
}

/// Reports each version constraint of a root module that no implemented release satisfies.
pub fn unmet_versions(root: &Module) -> Diagnostics {
    unmet_versions_of(root, ROOT)
}

fn unmet_versions_of(module: &Module, subject: &str) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for requirement in &module.settings.required_version {
        let before = diagnostics.len();
        for constraint in VersionConstraints::prereleases(&requirement.text) {
            diagnostics.push(Diagnostic::error(
                "Invalid required_version constraint",
                format!(
                    "Prerelease version constraints are not supported: {constraint}. Remove the prerelease information from the constraint. Prerelease versions of terraform will match constraints using their version core only."
                ),
            ).at(requirement.span));
        }
        if diagnostics.len() == before && !is_satisfied(module.dialect, requirement) {
            let advice = "Change the constraint, or skip this check by setting ignore_required_version = true under [language] in plumb.toml.";
            let error = unsupported_version(module.dialect, subject, advice);
            diagnostics.push(error.at(requirement.span));
        }
    }
    diagnostics
}
