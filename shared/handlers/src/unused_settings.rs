//! Warns of settings in `plumb.toml` that have no effect.

use engine_model::plan::Plan;
use engine_model::source;
use language::diagnostics::Diagnostic;
use language::files::{ConfinedDisk, Disk};
use language::module::{Configuration, LoadInputs};
use project_settings::{EstateTable, Project};
use providers::limits::CallLimit;
use std::collections::BTreeSet;
use std::path::Path;

const SUMMARY: &str = "A setting in plumb.toml has no effect";

/// The settings that a plan was made with.
pub struct PlanSettings<'a> {
    pub project: &'a Project,
    /// The folder of `plumb.toml`.
    pub root: &'a Path,
    /// The root module that was planned.
    pub directory: &'a Path,
    /// `None` if `plumb.toml` does not list the estate.
    pub estate: Option<&'a EstateTable>,
}

impl PlanSettings<'_> {
    pub fn warnings(&self, configuration: &Configuration, plan: &Plan) -> Vec<Diagnostic> {
        let has_approvals = self.project.approvals.is_some()
            || self.estate.is_some_and(|estate| estate.approvals.is_some());
        let mut warnings = Vec::new();
        if has_approvals {
            warnings.push(Diagnostic::warning(
                SUMMARY,
                "`approvals` is ignored, because a commit could change it. Only a deployment asks for approvals, by the rules under [approvals] in its deployment.toml. Move the setting there, or remove it.",
            ));
        }
        let limits = self.unmatched_limits(configuration, plan).unwrap_or_default();
        warnings.extend(limits.into_iter().map(limit_warning));
        warnings
    }

    /// The limits that match nothing in any estate. `None` if that is not known.
    fn unmatched_limits(
        &self,
        configuration: &Configuration,
        plan: &Plan,
    ) -> Option<Vec<&CallLimit>> {
        // An unlisted root module in a subfolder may share the file with others.
        if self.estate.is_none() && self.directory != self.root {
            return None;
        }
        let mut limits: Vec<_> = self.project.limits.iter().collect();
        // The plan also has the types whose blocks were deleted.
        limits.retain(|limit| {
            !plan.schemas.0.keys().any(|(provider, _, ty)| limit.applies_to(provider, ty))
                && !matches(limit, configuration)
        });
        let mut seen: BTreeSet<_> = self.estate.iter().map(|estate| &estate.directory).collect();
        for estate in self.project.estates.values() {
            if limits.is_empty() || !seen.insert(&estate.directory) {
                continue;
            }
            let files =
                ConfinedDisk::new(Disk::new(self.root.join(&estate.directory)), &[self.root]);
            let mut inputs = LoadInputs::new(&files);
            inputs.dialect = self.project.language.dialect;
            inputs.ignore_required_version = true;
            let (source, load_diagnostics) = source::from_fetched(&inputs);
            if estate.is_prepared()
                || load_diagnostics.has_errors()
                || source.bundle.files.is_empty()
            {
                return None;
            }
            limits.retain(|limit| !matches(limit, &source.configuration));
        }
        Some(limits)
    }
}

fn matches(limit: &CallLimit, configuration: &Configuration) -> bool {
    configuration.modules().any(|node| {
        node.module.resources.values().any(|block| {
            let provider = node.module.provider_for_local_name(&block.provider_config().local_name);
            limit.applies_to(&provider, &block.address.ty)
        })
    })
}

fn limit_warning(limit: &CallLimit) -> Diagnostic {
    let provider = limit.provider.iter().map(|provider| format!(" of the provider {provider:?}"));
    let types = (!limit.types.is_empty()).then(|| format!(" with a type in {:?}", limit.types));
    let criteria: String = provider.chain(types).collect();
    let detail = format!(
        "A [[limits]] table matches nothing, because no estate has a resource or data source{criteria}. Correct the table, or remove it."
    );
    Diagnostic::warning(SUMMARY, detail)
}
