//! Plans again for an empty plan that another run has overtaken. Its apply would otherwise report
//! success for an estate that no longer matches the configuration.

use super::targets_of;
use crate::context::OperationContext;
use crate::validate::{require_uninterrupted, with_ephemeral};
use backends::RunError;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::plan::deferral::Deferral;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::saved_plan::SavedPlan;
use engine_model::source;
use engine_model::verdict::{PLAN_AGAIN, RejectCode, Stage, Verdict};
use engine_transaction::estate::EstateReading;
use engine_transaction::transaction::commit_order::is_empty_and_overtaken;
use language::module::Configuration;
use language::variables::{InputValue, ValueSource};
use std::sync::Arc;

/// The configuration of the commit that has merged a pull request. Unlike the pull request's own,
/// it has the changes of those that were merged meanwhile.
#[derive(Clone)]
pub struct MergedConfiguration {
    pub configuration: Arc<Configuration>,
    /// The values that replace or complete the plan's, such as those of committed files.
    pub variables: Variables,
}

/// The refusal of an empty plan, unless a new one with the same variables is empty too.
pub(super) async fn check(
    context: &OperationContext,
    saved: &SavedPlan,
    ephemeral: &Variables,
    merged: Option<&MergedConfiguration>,
    reading: &EstateReading,
) -> Result<Option<Verdict>, RunError> {
    if !is_empty_and_overtaken(saved, reading) {
        return Ok(None);
    }
    let mut variables = Variables::new();
    for (name, value) in &with_ephemeral(saved, ephemeral.clone()).variables {
        let input = InputValue { value: value.clone(), source: ValueSource::Caller };
        variables.insert(name.clone(), input);
    }
    let configuration = match merged {
        None => source::from_bundle(&saved.bundle).0.configuration,
        Some(merged) => {
            variables.extend(merged.variables.clone());
            variables
                .retain(|name, _| merged.configuration.root.module.variables.contains_key(name));
            merged.configuration.clone()
        }
    };
    let engine = context.unobserved();
    let planning = engine.plan(&configuration, variables, reading.state.clone(), options_of(saved));
    // Its errors are not shown: they may quote a secret that only the other run has marked.
    let (plan, diagnostics) = Box::pin(planning).await;
    require_uninterrupted(context)?;
    // The other changes of a merge are those of pull requests whose jobs are still to come.
    let change = if merged.is_some() { undoing_change(&plan, saved) } else { any_change(&plan) };
    let result = match change {
        _ if diagnostics.has_errors() => "fails".to_owned(),
        Some(subject) => format!("would change {subject}"),
        None => return Ok(None),
    };
    let message = format!(
        "the plan has no changes, but another run has changed the estate since it was made, and a \
         new plan with the same variables {result}"
    );
    Ok(Some(Verdict::reject(Stage::Records, RejectCode::Stale, message).remedy(PLAN_AGAIN)))
}

fn options_of(saved: &SavedPlan) -> PlanOptions {
    let has_deferred = !saved.plan.changes.deferred.is_empty();
    PlanOptions {
        mode: saved.plan.mode,
        refresh: !saved.options.skip_refresh,
        targets: targets_of(saved),
        excludes: saved.options.excludes.iter().filter_map(|text| text.parse().ok()).collect(),
        deferral: if has_deferred { Deferral::Allowed } else { Deferral::Refused },
        ..PlanOptions::default()
    }
}

fn any_change(plan: &Plan) -> Option<String> {
    if let Some(change) = plan.effective_changes().next() {
        return Some(change.address.to_string());
    }
    match changed_outputs(plan).next() {
        Some(name) => Some(format!("output.{name}")),
        None => plan.changes_anything().then(|| "the estate".to_owned()),
    }
}

/// An instance or output that another run has changed since `saved`, and `plan` changes again.
fn undoing_change(plan: &Plan, saved: &SavedPlan) -> Option<String> {
    let states = [&saved.plan.previous, &plan.previous];
    for change in plan.effective_changes() {
        let [then, now] = states
            .map(|state| state.instances.get(&change.address).map(|instance| &instance.revision));
        if then != now {
            return Some(change.address.to_string());
        }
    }
    for name in changed_outputs(plan) {
        let [then, now] =
            states.map(|state| state.outputs.get(name).map(|output| output.value.unmark_deep()));
        if then != now {
            return Some(format!("output.{name}"));
        }
    }
    None
}

fn changed_outputs(plan: &Plan) -> impl Iterator<Item = &Arc<str>> {
    let outputs = plan.changes.outputs.iter();
    outputs.filter(|(_, change)| change.action != Action::NoOp).map(|(name, _)| name)
}
