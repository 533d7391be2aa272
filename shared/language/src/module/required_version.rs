//! Checks `required_version` against the releases of Terraform and OpenTofu whose language is
//! implemented.

use super::tree::Configuration;
use super::{Module, VersionRequirement};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::dialect::MODULE_FILES;
use crate::source::Sources;
use crate::version::{
    COMPATIBLE_TERRAFORM_VERSION, NEWEST_KNOWN_MINOR, Version, VersionConstraints,
    compatible_releases, newer_known_releases,
};

/// The last patch of each minor release of OpenTofu 1 that is implemented.
const OPENTOFU_PATCHES: [(u64, u64); 6] = [(6, 3), (7, 10), (8, 11), (9, 4), (10, 10), (11, 5)];
const OPENTOFU_RANGE: &str = "1.6 to 1.11.5";
const ROOT: &str = "This configuration";

/// The program whose versions a constraint names.
#[derive(Clone, Copy, PartialEq)]
enum Program {
    Terraform,
    OpenTofu,
    /// A `.tf` file in OpenTofu's dialect may be written for either.
    Either,
}

impl Program {
    fn detect(
        module: &Module,
        requirement: &VersionRequirement,
        sources: Option<&Sources>,
    ) -> Program {
        let file = sources.map(|sources| sources.name(requirement.span.file)).unwrap_or_default();
        match module.dialect {
            _ if MODULE_FILES.iter().any(|(_, tofu)| file.ends_with(tofu)) => Program::OpenTofu,
            Dialect::OpenTofu => Program::Either,
            Dialect::Terraform => Program::Terraform,
        }
    }

    /// Whether an implemented release satisfies the constraint.
    fn satisfies(self, requirement: &VersionRequirement) -> bool {
        let matches = |release: Version| requirement.constraints.matches(&release);
        self != Program::OpenTofu && compatible_releases().any(matches)
            || self != Program::Terraform && opentofu_releases().any(matches)
    }

    /// Whether a later release satisfies the constraint, whose additions are refused by name.
    fn will_satisfy(self, requirement: &VersionRequirement) -> bool {
        self != Program::OpenTofu
            && newer_known_releases().any(|release| requirement.constraints.matches(&release))
    }

    fn error(self, subject: &str, advice: &str) -> Diagnostic {
        let (article, name, range) = match self {
            Program::OpenTofu => ("an", "OpenTofu", OPENTOFU_RANGE.to_owned()),
            _ => ("a", "Terraform", format!("1.0 to {COMPATIBLE_TERRAFORM_VERSION}")),
        };
        Diagnostic::error(
            format!("Unsupported {name} Core version"),
            format!(
                "{subject} requires {article} {name} version outside the range that Plumbline implements, {range}. {advice}"
            ),
        )
    }
}

/// Checks every module of a configuration.
pub(super) fn check(configuration: &Configuration) -> Diagnostics {
    configuration
        .modules()
        .flat_map(|node| {
            let called =
                node.source.as_ref().map(|source| format!("Module {} (from {source})", node.path));
            let subject = called.as_deref().unwrap_or(ROOT);
            unmet_versions_of(&node.module, subject, Some(&configuration.sources))
        })
        .collect()
}

/// The likely cause of the errors in a module that is written for another release. It has no
/// location, so it is shown before them.
pub(super) fn cause_of_errors(module: &Module, sources: &Sources) -> Option<Diagnostic> {
    module.settings.required_version.iter().find_map(|requirement| {
        let program = Program::detect(module, requirement, Some(sources));
        (!program.satisfies(requirement) && !program.will_satisfy(requirement)).then(|| {
            let file = sources.name(requirement.span.file);
            let subject = format!("The constraint {:?} in {file}", requirement.text);
            program.error(&subject, "That may be the cause of the module's other errors.")
        })
    })
}

/// Reports each `required_version` constraint of a root module that no compatible Terraform release
/// satisfies. It is only a warning if a newer release does whose syntax is known.
pub fn unmet_versions(root: &Module) -> Diagnostics {
    unmet_versions_of(root, ROOT, None)
}

/// Like [`unmet_versions`], but judges a constraint in a `.tofu` file by OpenTofu's releases.
#[doc(hidden)]
pub fn unmet_versions_by_file(root: &Module, sources: &Sources) -> Diagnostics {
    unmet_versions_of(root, ROOT, Some(sources))
}

fn unmet_versions_of(module: &Module, subject: &str, sources: Option<&Sources>) -> Diagnostics {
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
        let program = Program::detect(module, requirement, sources);
        if diagnostics.len() > before || program.satisfies(requirement) {
            continue;
        }
        if program.will_satisfy(requirement) {
            diagnostics.push(Diagnostic::warning(
                "Newer Terraform version required",
                format!(
                    "{subject} requires a Terraform version after {COMPATIBLE_TERRAFORM_VERSION}, which is the one that Plumbline implements. It is evaluated as in {COMPATIBLE_TERRAFORM_VERSION}, and syntax that was added up to 1.{NEWEST_KNOWN_MINOR} is refused by name. To hide this warning, set ignore_required_version = true under [language] in plumb.toml."
                ),
            ).at(requirement.span));
            continue;
        }
        let advice = "Change the constraint, or skip this check by setting ignore_required_version = true under [language] in plumb.toml.";
        diagnostics.push(program.error(subject, advice).at(requirement.span));
    }
    diagnostics
}

fn opentofu_releases() -> impl Iterator<Item = Version> {
    OPENTOFU_PATCHES.into_iter().flat_map(|(minor, last)| {
        (0..=last).filter_map(move |patch| format!("1.{minor}.{patch}").parse().ok())
    })
}
