//! Verdicts on changes that differ for a reason outside the write set and the read set.

use super::change_difference::{ChangeDifference, ChangeDifferences};
use crate::planner::replanning::Replanned;
use engine_evaluate::provider::diagnostics::locate;
use engine_model::difference::differences;
use engine_model::saved_plan::{CanonicalChanges, ChangeKey, SavedPlan};
use engine_model::upstream_secrets::UpstreamSecrets;
use engine_model::verdict::{Outcome, PLAN_AGAIN, RejectCode, Stage, Verdict};
use engine_model::waiver::Waiver;
use language::module::Configuration;
use values::Path;
use values::remedy::Remedy;

pub(super) fn refusal(message: impl Into<String>) -> Verdict {
    Verdict::reject(Stage::Resources, RejectCode::Drifted, message)
}

fn on_change(verdict: Verdict, key: &ChangeKey) -> Verdict {
    match key {
        ChangeKey::Object(address, _) => verdict.on(address),
        ChangeKey::Invocation(_) => verdict,
    }
}

pub(super) fn on_input(verdict: Verdict, input: &Waiver) -> Verdict {
    Verdict { path: input.path.clone(), ..verdict.on(&input.address) }
}

pub(super) fn failure() -> Verdict {
    refusal("the changes could not be planned again")
        .remedy("fix the errors that are reported with this verdict, then try again")
}

/// Verdicts on changes that differ even when planned from the values that the saved plan read.
/// `-accept-drift` cannot accept these, because the apply would fail on them.
pub(super) fn changes(
    saved: &SavedPlan,
    configuration: &Configuration,
    planned: &CanonicalChanges,
    baseline: &Replanned,
    change_differences: &ChangeDifferences,
) -> Vec<Verdict> {
    // The errors say more than a list of the changes that they kept from being planned.
    if !baseline.errors.is_empty() {
        return fallback(baseline, change_differences);
    }
    let secrets = UpstreamSecrets::of(&saved.plan);
    let verdict = |(key, difference): (&ChangeKey, &ChangeDifference)| {
        let values = planned.get(key).zip(baseline.changes.get(key)).and_then(|(planned, now)| {
            let planned = secrets.mark(&planned.after);
            let now = secrets.mark(&now.after);
            let mut value_differences = differences(None, &planned, &now, &[]).into_iter();
            value_differences
                .find(|value_difference| difference.after().first() == Some(&value_difference.path))
        });
        let source_location =
            difference.after().first().and_then(|path| location(configuration, key, path));
        let message = format!(
            "{}: a file, a path or a provider setting that it uses{} has changed since the plan was made",
            difference.describe(key, false),
            source_location
                .map_or_else(String::new, |source_location| format!(" ({source_location})"))
        );
        let remedy = format!("restore it, or {PLAN_AGAIN}");
        let verdict = on_change(refusal(message), key).remedy(remedy);
        match values {
            Some(value_difference) => Verdict {
                path: Some(value_difference.path.to_string()),
                ..verdict.compared(value_difference.planned, value_difference.actual)
            },
            None => verdict,
        }
    };
    change_differences.iter().map(verdict).collect()
}

/// The file and line of the argument at a path.
fn location(configuration: &Configuration, key: &ChangeKey, path: &Path) -> Option<String> {
    let ChangeKey::Object(address, _) = key else { return None };
    let span = locate(&configuration.resource(&address.config())?.config, path)?;
    let range = configuration.sources.range(span);
    Some(format!("{} line {}", range.filename, range.start.line))
}

/// Data sources that alter changes through a provider's configuration. Their values are not shown,
/// since an unmarked credential may be among them.
pub(super) fn changed_inputs(
    inputs: &[Waiver],
    baseline: &Replanned,
    change_differences: &ChangeDifferences,
) -> Vec<Verdict> {
    let consequence = change_differences
        .iter()
        .next()
        .map(|(key, difference)| difference.describe(key, !baseline.errors.is_empty()))
        .unwrap_or_else(|| "the changes cannot be planned again".into());
    let verdict = |input: &Waiver| {
        let message = format!(
            "this value configures a provider and has changed since the plan was made, so {consequence}"
        );
        let remedy = Remedy::PlanAgainOrAccept(&input.to_string()).to_string();
        on_input(refusal(message), input).remedy(remedy)
    };
    inputs.iter().map(verdict).collect()
}

pub(super) fn volatile_input(input: &Waiver) -> Verdict {
    let message = "this value configures a provider and differs on every read, so no plan could match it; the planned value is applied";
    on_input(Verdict::new(Stage::Resources, Outcome::Warn, message), input)
}

/// Refusals that say only which changes differ.
pub(super) fn fallback(pass: &Replanned, change_differences: &ChangeDifferences) -> Vec<Verdict> {
    if !pass.errors.is_empty() {
        return vec![
            change_differences.keys().next().map_or_else(failure, |key| on_change(failure(), key)),
        ];
    }
    let verdict = |(key, difference): (&ChangeKey, &ChangeDifference)| {
        on_change(refusal(difference.describe(key, false)), key).remedy(PLAN_AGAIN)
    };
    change_differences.iter().map(verdict).collect()
}
