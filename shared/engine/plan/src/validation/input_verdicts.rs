//! Verdicts on recorded inputs that belong to no single change: provider blocks, outputs and written files.

use super::change_difference::overlap;
use super::unexplained::{on_input, refusal};
use crate::planner::fresh_inputs::ChangedProvider;
use engine_model::plan::reads::LookedAt;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::input_digest::Parts;
use engine_model::saved_plan::inputs::{PlanInputs, WrittenFile, WrittenState};
use engine_model::verdict::{Outcome, PLAN_AGAIN, Stage, Verdict};
use engine_model::waiver::Waiver;
use language::files::FileSystem;
use std::collections::BTreeSet;
use values::Path;
use values::address::ResourceInstance;
use values::remedy::Remedy;

/// Values are not shown, since a credential that is not marked as sensitive may be among them.
pub(super) fn provider(saved: &SavedPlan, changed: &ChangedProvider) -> Vec<Verdict> {
    const CREDENTIAL: &str = "If it is a credential, wrap it in sensitive() in the provider block";
    let ChangedProvider { argument, causes } = changed;
    if causes.is_empty() {
        let message = format!(
            "{argument} has changed since the plan was made, because of a file or a path that it uses. {CREDENTIAL}"
        );
        return vec![refusal(message).remedy(format!("restore it, or {PLAN_AGAIN}"))];
    }
    let is_used = |(address, path): &&(ResourceInstance, Path)| match saved
        .read_set
        .get(address)
        .map(|member| &member.looked_at)
    {
        Some(LookedAt::Configuring(used)) => used.iter().any(|used| overlap(used, path)),
        _ => true,
    };
    let is_narrowed = causes.iter().any(|cause| is_used(&cause));
    let verdict = |(address, path): &(ResourceInstance, Path)| {
        let input = Waiver::at(address, path);
        let message = format!(
            "this value configures a provider and has changed since the plan was made, so {argument} would differ. {CREDENTIAL}"
        );
        let remedy = Remedy::PlanAgainOrAccept(&input.to_string()).to_string();
        on_input(refusal(message), &input).remedy(remedy)
    };
    causes.iter().filter(|cause| !is_narrowed || is_used(cause)).map(verdict).collect()
}

pub(super) fn outputs(planned: &Parts, now: &Parts) -> Vec<Verdict> {
    let changed = planned.iter().filter(|(name, digest)| now.get(*name) != Some(*digest));
    let verdict = |name: &String| {
        let message = format!(
            "a new plan would have a different value for output.{name}: a file that it uses has changed since the plan was made"
        );
        refusal(message).remedy(format!("restore it, or {PLAN_AGAIN}"))
    };
    changed.map(|(name, _)| verdict(name)).collect()
}

/// `rebuilt` lists the data sources whose files validation has tried to write again.
pub(super) fn written_files(
    inputs: &PlanInputs,
    files: &dyn FileSystem,
    rebuilt: &BTreeSet<ResourceInstance>,
) -> Vec<Verdict> {
    let verdict = |(address, file): (ResourceInstance, &WrittenFile)| {
        let path = file.shown_path();
        let verdict = match (file.state(files), rebuilt.contains(&address)) {
            (WrittenState::Same, _) => return None,
            (WrittenState::Missing, false) => {
                let message = format!(
                    "{path} is missing; the apply builds it again, and uses it only if it has the planned content"
                );
                Verdict::new(Stage::Resources, Outcome::NotChecked, message)
            }
            (WrittenState::Missing, true) => {
                refusal(format!("{path} is missing, and could not be built again"))
                    .remedy(format!("copy it from where the plan was made, or {PLAN_AGAIN}"))
            }
            (WrittenState::Different, is_rebuilt) => {
                let how = if is_rebuilt { "was missing, and was built again with" } else { "has" };
                refusal(format!("{path} {how} other content than it had when the plan was made")).remedy(
                    format!("restore its sources and delete it so that it is built again, or {PLAN_AGAIN}"),
                )
            }
        };
        // The verdict has no address, because `-accept-drift` cannot restore a file.
        Some(Verdict { message: format!("the file of {address}: {}", verdict.message), ..verdict })
    };
    inputs.written_files().filter(|(_, file)| file.reaches_change).filter_map(verdict).collect()
}
