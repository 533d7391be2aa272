//! Verdicts on recorded inputs that belong to no single change: provider blocks, outputs and
//! written files.

use super::change_difference::overlap;
use super::unexplained::{on_input, refusal};
use crate::planner::fresh_inputs::{Cause, ChangedProvider};
use engine_model::plan::reads::LookedAt;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::input_digest::Parts;
use engine_model::saved_plan::inputs::PlanInputs;
use engine_model::verdict::{Outcome, PLAN_AGAIN, Stage, Verdict};
use engine_model::waiver::Waiver;
use language::files::FileSystem;
use std::collections::{BTreeMap, BTreeSet};
use values::Path;
use values::address::ResourceInstance;
use values::remedy::Remedy;

/// Values are not shown, since a credential that is not marked as sensitive may be among them.
pub(super) fn provider(
    saved: &SavedPlan,
    changed: &ChangedProvider,
    waivers: &[Waiver],
) -> Vec<Verdict> {
    let ChangedProvider { argument, cause, has_list } = changed;
    let advice = if *has_list {
        ""
    } else {
        ". If it is a credential, wrap it in sensitive() in the provider block"
    };
    let causes = match cause {
        Cause::DataSources(causes) => causes,
        Cause::File => {
            let message = format!(
                "{argument} has changed since the plan was made, because of a file or a path that it uses{advice}"
            );
            return vec![refusal(message).remedy(format!("restore it, or {PLAN_AGAIN}"))];
        }
        Cause::Volatile => {
            let message = format!(
                "{argument} differs on every read, so no plan could match it; the planned value is applied"
            );
            return vec![Verdict::new(Stage::Resources, Outcome::Warn, message)];
        }
    };
    let is_narrowed = causes.iter().any(|(address, path)| may_configure(saved, address, path));
    let mut verdicts = Vec::new();
    for (address, path) in causes {
        if is_narrowed && !may_configure(saved, address, path) {
            continue;
        }
        if waivers.iter().any(|waiver| waiver.accepts(address, Some(path))) {
            continue;
        }
        let input = Waiver::at(address, path);
        let message = format!(
            "this value configures a provider and has changed since the plan was made, so {argument} would differ{advice}"
        );
        let remedy = Remedy::PlanAgainOrAccept(&input.to_string()).to_string();
        verdicts.push(on_input(refusal(message), &input).remedy(remedy));
    }
    verdicts
}

/// Whether a provider block may use this path of a data source, as far as the read set shows.
fn may_configure(saved: &SavedPlan, address: &ResourceInstance, path: &Path) -> bool {
    match saved.read_set.get(address).map(|member| &member.looked_at) {
        Some(LookedAt::Configuring(used)) => used.iter().any(|used| overlap(used, path)),
        _ => true,
    }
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

/// At most one verdict for each data source. `rebuilt` lists those whose files validation has tried
/// to write again.
pub(super) fn written_files(
    inputs: &PlanInputs,
    files: &dyn FileSystem,
    rebuilt: &BTreeSet<ResourceInstance>,
) -> Vec<Verdict> {
    let mut verdicts = BTreeMap::<ResourceInstance, Verdict>::new();
    for (address, file) in inputs.written_files().filter(|(_, file)| file.reaches_change) {
        if verdicts.get(&address).is_some_and(Verdict::is_reject) {
            continue;
        }
        let ty = &*address.resource.ty;
        let is_read_again = inputs.read_again.contains(ty) && !inputs.read_once.contains(ty);
        let is_rebuilt = rebuilt.contains(&address);
        let Some(problem) = file.problem(files, is_rebuilt) else { continue };
        // The verdict has no address, because `-accept-drift` cannot restore a file.
        let message = format!("the file of {address}: {problem}");
        let is_missing = file.is_missing(files);
        let verdict = if is_missing && !is_rebuilt {
            let message = format!(
                "{message}; the apply builds it again, and uses it only if it has the planned content"
            );
            Verdict::new(Stage::Resources, Outcome::NotChecked, message)
        } else if is_missing {
            refusal(message)
                .remedy(format!("copy it from where the plan was made, or {PLAN_AGAIN}"))
        } else if is_read_again {
            refusal(format!("{message}. {}", read_once_advice(ty))).remedy(PLAN_AGAIN)
        } else {
            refusal(message).remedy(format!(
                "copy it from where the plan was made; or restore its sources and delete it, so that it is built again; or {PLAN_AGAIN}"
            ))
        };
        verdicts.insert(address, verdict);
    }
    verdicts.into_values().collect()
}

/// Names the setting that ends the refusals of a type of data source.
pub(super) fn read_once_advice(ty: &str) -> String {
    format!("To have plans read {ty} only once, add it to language.read_once in plumb.toml")
}
