//! Adds details to a run's text output and report: the plan options, why the run started, and what
//! it is waiting for. Callers must first verify the `Run` against the run's `Origin`.

use engine_model::verdict::RejectCode;
use run_model::advice::audience;
use run_model::author::Author;
use run_model::board::Kind;
use run_model::counts::PlanCounts;
use run_model::explanation::obstacle;
use run_model::hold_notice::{HeldEstate, HoldNotice};
use run_model::order::{Cause, Reason};
use run_model::reference::EstateReference;
use run_model::released;
use run_model::run::Run;
use run_model::status::Status;
use std::collections::BTreeSet;
use values::remedy::{self, Remedy};
use views::product::COMMAND;
use views::run_report::{Fact, Message, NextStep, RunReport};

/// How many downstream estates a report names.
const MAX_NAMED_ESTATES: usize = 50;

/// The lines that precede the output of a run's steps: its plan options and why it started. They
/// must not change during the run, because a client that follows the log would then print text
/// twice.
pub(crate) fn preface(state: &Run) -> String {
    let options = options(state).map(|options| format!("Options: {options}"));
    paragraph(options.into_iter().chain(state.request.cause.as_ref().map(Cause::explanation)))
}

/// The lines after the output of a run's steps.
pub(crate) fn postscript(state: &Run, api: Option<&str>) -> String {
    let obstacle = remedy::with(audience(state, api), || obstacle(state));
    let lines = released_values(state).into_iter().chain(warnings(state, api)).chain(obstacle);
    let basis = if state.status().is_final() { preview_basis(state) } else { None };
    paragraph(lines.chain(basis).chain(replanning(state).map(str::to_owned)))
}

/// What an approver must know that the plan does not show.
fn warnings(state: &Run, api: Option<&str>) -> impl Iterator<Item = String> {
    let mut warnings = Vec::new();
    if state.status() == Status::WaitingForApproval {
        if let Some(options) = options(state) {
            warnings.push(format!("This plan was requested with: {options}"));
        }
        warnings.extend(state.request.options.resolution());
    }
    warnings.extend(rollback_warning(state));
    warnings.extend(remedy::with(audience(state, api), || hold_warning(state)));
    if matches!(state.status(), Status::WaitingForApproval | Status::Told) {
        warnings.extend(downstream_warning(state, state.downstream(), state.progress.changes));
    }
    warnings.extend(stage_warning(state));
    warnings.into_iter()
}

/// Adds a run's options, cause and warnings to the report for a page or a comment.
pub(crate) fn annotate(report: &mut RunReport, state: &Run, api: Option<&str>) {
    let options = options(state).map(|options| Fact::code("Options", options));
    let cause = state.request.cause.as_ref().map(|cause| Fact::new("Cause", cause.explanation()));
    let rollback = state.request.rollback.as_ref().map(|undone| Fact::code("Rollback of", undone));
    report.facts.splice(0..0, rollback.into_iter().chain(options).chain(cause));
    let obstacle = remedy::with(audience(state, api), || obstacle(state));
    // While the run waits, its warnings are marked as errors, because errors are shown above the
    // approve button.
    let waits = state.status() == Status::WaitingForApproval;
    let warnings = warnings(state, api).map(|text| Message { error: waits, text });
    report.messages.splice(0..0, warnings);
    for text in preview_basis(state).into_iter().chain(obstacle) {
        report.messages.push(Message { error: state.progress.blocked_by.is_some(), text });
    }
    report.messages.extend(released_values(state).map(|text| Message { error: false, text }));
    report.messages.sort_by_key(|message| !message.error);
    if let Some((next, replanning)) = report.next.as_mut().zip(replanning(state)) {
        next.sentence = format!("The plan is no longer valid. Nothing was changed. {replanning}");
    }
}

/// Names the estates downstream of a pull request's estate, in the Markdown of its comment.
pub(crate) fn name_downstream(report: &mut RunReport, state: &Run) {
    if state.downstream().is_empty() || state.request.may_break_downstream() {
        return;
    }
    let sentence = format!(
        "**Downstream estates:** {}. After the merge they follow this estate, and are planned again if an output that they use changes.",
        // An estate's name has no line breaks, so only a backtick could end the code span.
        downstream_names(state.downstream(), |name| format!("`{}`", name.replace('`', "'")))
    );
    match &mut report.next {
        Some(next) => next.sentence = format!("{sentence}\n\n{}", next.sentence),
        None => report.next = Some(NextStep { sentence, commands: Vec::new() }),
    }
}

pub(super) fn preview_basis(state: &Run) -> Option<String> {
    Some(state.request.preview_basis.as_ref()?.explanation(&state.commit()?.branch))
}

pub(crate) fn rollback_warning(state: &Run) -> Option<String> {
    state.request.rollback.as_ref().map(|undone| {
        format!(
            "Warning: this is a rollback. The run's commit does not contain commit {undone}, so its plan may undo changes that were applied. A rollback always needs an approval."
        )
    })
}

/// The hold under which a run's plan was shown.
pub fn hold_of_plan(state: &Run) -> Option<HoldNotice> {
    let origin = state.origin()?;
    let reasons = origin.hold.iter().chain(origin.overruled_hold.iter()).cloned().collect();
    let branch = origin.source.branch();
    // Only a webhook starts a run that no person has requested.
    let follows_revert = !matches!(origin.author, Author::Principal(_));
    let estate = HeldEstate { name: &state.estate, branch, follows_revert, rolled_back: &[] };
    HoldNotice::new(&reasons, estate)
}

fn hold_warning(state: &Run) -> Option<String> {
    let origin = state.origin()?;
    if state.kind().is_preview() {
        // The hold's exit would apply the branch, which this plan does not show.
        let HoldNotice { cause, exit } = hold_of_plan(state)?;
        let target = origin.overruled_hold.rolled_back_to();
        let advice = if state.commit().is_some_and(|commit| target == Some(&commit.sha)) {
            format!("To plan this commit again and apply it, run `{}`.", Remedy::Resubmit)
        } else {
            format!(
                "This plan includes any change that the hold keeps back. While the hold lasts, a \
                 merge needs an approval, even after a review. {exit}"
            )
        };
        return Some(format!("Warning: the estate is on hold: {cause}. {advice}"));
    }
    (state.progress.plan.is_some() && !origin.hold.is_empty()).then(|| origin.hold.warning())
}

fn stage_warning(state: &Run) -> Option<String> {
    let promotion = state.request.promotion.as_ref()?;
    if state.progress.plan.is_some() { promotion.warning() } else { None }
}

/// Names the estates that a destroy, a replacement or a rollback may break.
pub(crate) fn downstream_warning(
    state: &Run,
    downstream: &BTreeSet<EstateReference>,
    changes: Option<PlanCounts>,
) -> Option<String> {
    if !state.request.may_break_downstream() || downstream.is_empty() {
        return None;
    }
    let consequence = if state.request.options.destroy {
        "This run does not destroy them, and they may still use what it destroys.".to_owned()
    } else if !state.request.options.replace.is_empty() {
        "They may still use the object that this run replaces, until their next run.".to_owned()
    } else if changes.is_some_and(|counts| counts.destroy > 0) {
        format!(
            "They may still use what this rollback destroys.\n\
             If a commit has added that use, cancel this run, and roll that estate back first.\n\
             If the estate has only followed an output, leave this run waiting, and first destroy \
             its object, with everything that depends on it: \
             `{COMMAND} -estate=NAME submit -apply -destroy -target=ADDRESS`. That needs the \
             actions `destroy` and `target`."
        )
    } else {
        return None;
    };
    let names = downstream_names(downstream, str::to_owned);
    Some(format!("Warning: these estates are downstream of this one: {names}. {consequence}"))
}

fn downstream_names(
    downstream: &BTreeSet<EstateReference>,
    show: impl Fn(&str) -> String,
) -> String {
    let names = downstream.iter().take(MAX_NAMED_ESTATES).map(|estate| show(estate.0.as_str()));
    let more = downstream.len().checked_sub(MAX_NAMED_ESTATES).filter(|more| *more > 0);
    names.chain(more.map(|count| format!("and {count} more"))).collect::<Vec<_>>().join(", ")
}

fn options(state: &Run) -> Option<String> {
    (!state.request.options.is_empty()).then(|| state.shown_options().arguments().join(" "))
}

/// They are hidden until the run has a plan, because only planning checks that none is sensitive.
fn released_values(state: &Run) -> Option<String> {
    let values = &state.request.released.values;
    let is_shown = !values.is_empty() && state.progress.changes.is_some();
    let values = values.iter().map(|(name, value)| (name, Some(value)));
    is_shown.then(|| format!("Released values: {}", released::arguments(values)))
}

fn replanning(state: &Run) -> Option<&'static str> {
    let is_stale = state.status() == Status::Rejected
        && state.progress.code.as_deref() == Some(RejectCode::Stale.as_str());
    let is_repetition =
        state.request.cause.as_ref().is_some_and(|cause| cause.reason == Reason::Stale);
    (is_stale && !is_repetition && state.request.board_kind() == Kind::Full)
        .then_some("A new run plans again automatically, unless the estate has a newer run.")
}

fn paragraph(lines: impl Iterator<Item = String>) -> String {
    let text: String = lines.map(|line| line + "\n").collect();
    if text.is_empty() { text } else { text + "\n" }
}
