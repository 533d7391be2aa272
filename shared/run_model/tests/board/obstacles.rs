//! The second half of the oracle: each wait and hold that people are shown has a true cause, and
//! nothing is stuck.

use crate::history::{History, Verdict, require};
use crate::layout::{Estate, Estates, Layout, reachable};
use crate::repository::commit_of;
use run_model::board::{
    Change, EstateStatus, EstateView, Hold, Kind, Outcome, Reason, RunStatus, RunView, Setback,
    SetbackCause,
};

/// `causes` are the setbacks that the run's hold names to people.
pub(crate) fn judge_run(
    history: &History,
    estate: Estate,
    run: &RunView<'_>,
    causes: &[SetbackCause<'_>],
) -> Verdict {
    let before = reachable(estate, |later| {
        &history.possible_inputs(later) | &history.layout.in_earlier_stages(later)
    });
    for other in run.waiting_for.iter().map(|name| Layout::estate(name)) {
        let is_related = before.contains(&other) || history.may_read(other, estate);
        require(is_related, &format!("waits for an unrelated estate: {estate:?} {other:?}"))?;
    }
    for hold in &run.holds {
        let finding = format!("a needless hold, {:?}: {estate:?} {hold:?}", hold.reason);
        require(has_cause(history, estate, &before, run, hold, causes), &finding)?;
    }
    for cause in causes {
        let is_hold = |hold: &Hold<'_>| {
            hold.reason == Reason::Setback(cause.setback) && hold.estates.contains(&cause.estate)
        };
        let finding = format!("a named cause holds nothing: {estate:?} {cause:?}");
        require(run.holds.iter().any(is_hold), &finding)?;
    }
    let is_required = history.layout.needs_approval(estate) && run.kind != Kind::Revert;
    require(
        !run.needs_person || is_required || !run.holds.is_empty(),
        "needs a person for no reason",
    )
}

fn has_cause(
    history: &History,
    estate: Estate,
    before: &Estates,
    run: &RunView<'_>,
    hold: &Hold<'_>,
    causes: &[SetbackCause<'_>],
) -> bool {
    let layout = &history.layout;
    let life = &history.lives[&estate];
    let commit = run.commit.map_or(0, commit_of);
    let named: Estates = hold.estates.iter().map(|name| Layout::estate(name)).collect();
    let staging = layout.in_earlier_stages(estate);
    let is_forgotten = history.is_forgotten(estate.branch(), commit);
    let has_gone_beyond = |other: &Estate| {
        let life = &history.lives[other];
        is_forgotten
            || life.forgotten.contains(&life.has)
            || life.best() > commit
            || life.applies.iter().any(|(_, applied, _)| *applied > commit)
    };
    match hold.reason {
        Reason::UndoesPush => has_gone_beyond(&estate),
        Reason::DropsRollback => history.sent_back.contains(&estate),
        Reason::UndoesRun(kind) => {
            let last_match = life.matches.last().map_or(0, |(time, _)| *time);
            life.applies.iter().any(|(time, _, applied)| *applied == kind && *time > last_match)
        }
        Reason::UndoesRelease | Reason::ReleaseAfterRollback => {
            history.sent_back.contains(&estate) && history.has_had_release(estate)
        }
        Reason::HasOptions => matches!(run.kind, Kind::Partial | Kind::Variables | Kind::Destroy),
        Reason::RevertBringsChange => run.kind == Kind::Revert && !run.applies.is_empty(),
        Reason::SkipsStages => run.kind == Kind::Upload && !staging.is_empty(),
        Reason::OpenChange => {
            let mut related = before.iter().chain([&estate]);
            history.rearranged.is_some() || related.any(|other| history.is_rewired(*other))
        }
        Reason::Restored => life.restored.is_some(),
        Reason::AheadOfStage => named.is_subset(&staging),
        Reason::MayBeInUse => {
            named.iter().all(|reader| history.may_read(*reader, estate) && has_gone_beyond(reader))
        }
        Reason::OwnApproval => layout.own_approvals.contains(&estate),
        Reason::Objection => life.endings.iter().any(|(.., outcome)| *outcome == Outcome::Lost),
        Reason::Setback(setback) => named.iter().all(|other| {
            let is_in_reach = match setback {
                Setback::Failed | Setback::Skipped => staging.contains(other),
                _ => *other == estate || before.contains(other),
            };
            let changes: Vec<_> = causes
                .iter()
                .filter(|cause| cause.setback == setback && Layout::estate(cause.estate) == *other)
                .map(|cause| cause.change.clone())
                .collect();
            is_in_reach && !changes.is_empty() && has_happened(history, *other, setback, &changes)
        }),
    }
}

fn has_happened(
    history: &History,
    estate: Estate,
    setback: Setback,
    changes: &[Change<'_>],
) -> bool {
    let life = &history.lives[&estate];
    let has_ended = |outcomes: &[Outcome]| {
        life.endings
            .iter()
            .any(|(_, kind, outcome)| *kind == Kind::Full && outcomes.contains(outcome))
    };
    match setback {
        Setback::Declined => has_ended(&[Outcome::Declined, Outcome::Stopped]),
        Setback::Failed => has_ended(&[Outcome::Failed]),
        Setback::RolledBack => history.sent_back.contains(&estate) || life.has_gone_back(),
        Setback::Forced => changes.iter().all(|change| match change {
            Change::Push(push) => history.repository.commits[commit_of(push.commit)].kept.is_some(),
            Change::Release(_) | Change::Run(_) | Change::Settings => false,
        }),
        // Something must have come after the oldest of the changes.
        Setback::Skipped => match changes.first() {
            Some(Change::Push(push)) => {
                commit_of(push.commit) + 1 < history.repository.commits.len()
                    || !history.sent_back.is_empty()
                    || history.lives.values().any(|life| life.applies.len() > 1)
            }
            _ => true,
        },
        Setback::Circular => history.may_be_in_cycle(estate),
    }
}

/// With no job left and all pushes noted, an estate is as its branch says, or a person can act.
pub(crate) fn judge_rest(
    history: &History,
    estate: Estate,
    shown: &EstateView<'_>,
    runs: &[RunView<'_>],
) -> Verdict {
    let life = &history.lives[&estate];
    let is_paused = history.layout.paused.contains(&estate);
    for run in runs {
        let is_explained = match run.status {
            RunStatus::Queued => !run.waiting_for.is_empty(),
            RunStatus::WaitingForApproval | RunStatus::OnHold => run.approval.is_some(),
            RunStatus::Paused => is_paused,
            RunStatus::Planning | RunStatus::Applying => false,
        };
        require(is_explained, &format!("a run is stuck: {estate:?} {run:?}"))?;
    }
    let last = life
        .endings
        .iter()
        .rfind(|(_, kind, outcome)| *kind == Kind::Full && *outcome != Outcome::Superseded);
    let is_true = match shown.status {
        EstateStatus::Running(_) => true,
        EstateStatus::NeedsRetry => {
            let is_lost = last.is_some_and(|(.., outcome)| *outcome == Outcome::Lost);
            require(!is_lost, &format!("an outage is not made up for: {estate:?}"))?;
            life.endings.iter().any(|(_, kind, outcome)| {
                *kind != Kind::Full || !matches!(outcome, Outcome::Succeeded | Outcome::Superseded)
            }) || history.sent_back.contains(&estate)
        }
        EstateStatus::RolledBack => history.sent_back.contains(&estate),
        EstateStatus::Apart(kind) => life.applies.iter().any(|(.., applied)| *applied == kind),
        EstateStatus::NotSubmitted => history.layout.without_webhooks.contains(&estate),
        EstateStatus::UpToDate => {
            let head = history.repository.head(estate.branch());
            let mut lacked = history.cloud.lacks(&history.repository, estate, head);
            lacked.retain(|address, _| !life.drifted.contains(address));
            require(
                lacked.is_empty(),
                &format!("up to date, but the cloud differs: {estate:?} {lacked:?}"),
            )?;
            history.judge_image_at_rest(estate)?;
            true
        }
    };
    require(is_true, &format!("a status without a cause, {:?}: {estate:?}", shown.status))
}
