//! Brings an estate's ledger up to its branch, and lets it decide whether a run plans.

use super::changes::unless_permanent_failure;
use crate::examining::Examiner;
use crate::{origin, run_changes};
use run_model::author::Author;
use run_model::branch_log::{BranchLog, CommitPosition, Delivery, Move};
use run_model::codes::{SOURCE, SUPERSEDED, UNTOUCHED};
use run_model::earlier_commits::EarlierCommits;
use run_model::kind::RunKind;
use run_model::ledger::{Effect, Event, Follower, Impact, Ledger, Proposal, Skip};
use run_model::reference::Answer;
use run_model::source::Commit;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_store::ledger::branch::{Branch, follower};
use run_store::states::RunStateError;
use values::quote::shell_word;
use values::remedy::Remedy;
use vcs::repository::{Comparison, Repository};

/// The most attempts to place a commit, if other runs keep moving the ledger meanwhile.
const ATTEMPTS: u32 = 8;

/// Why a commit has no place in the ledger.
#[derive(Clone, Copy)]
enum Unplaced {
    /// A force push has removed it, or the host lags behind its webhook.
    OffBranch,
    /// It may be older than the applied commit.
    UnknownOrder,
}

/// Returns the step's response if the run ends without a plan.
pub(super) async fn admit(
    step: &mut Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<Option<Answer>, StepError> {
    let (ledger, log, decision) = decide(step, repository, commit).await?;
    step.states.supersede_obsolete(&step.run.estate, &ledger).await?;
    let again = format!("{} -apply {}", Remedy::Submit, shell_word(&commit.branch));
    let (code, text) = match decision {
        Ok(Effect::Plan { rollback, last_edit }) => {
            record_last_edit(step, commit, last_edit).await?;
            let included = ledger.contributions(&step.state.facts());
            let included = included
                .iter()
                .rev()
                .filter_map(|edit| Some((edit.commit.as_ref()?, &edit.authors)));
            let earlier = EarlierCommits::from_commits(included, &commit.sha);
            origin::record_earlier_commits(step, earlier).await?;
            origin::record_rollback(step, rollback).await?;
            run_changes::record(step, &ledger, Some(&log)).await?;
            return Ok(None);
        }
        Ok(Effect::Skip(Skip::Untouched)) => {
            (UNTOUCHED, "The push does not change any files that this estate uses.".to_owned())
        }
        Ok(Effect::Skip(Skip::Duplicate)) => {
            (UNTOUCHED, "Another run has already planned the changes of this push.".to_owned())
        }
        Ok(Effect::Skip(Skip::Outdated)) => (
            SUPERSEDED,
            format!(
                "A later push may have changed this estate, so applying this commit could revert \
                 it. If no newer run is in progress, start one: {again}"
            ),
        ),
        Err(Unplaced::OffBranch) => (
            SUPERSEDED,
            "The branch does not contain this commit. Either a force push removed it, or the host \
             lags behind its webhook; in that case a new run starts when it has caught up."
                .to_owned(),
        ),
        Err(Unplaced::UnknownOrder) => (
            SOURCE,
            format!(
                "The host cannot compare this commit with the applied commit {}, so applying it \
                 might undo later changes. Apply the branch instead: {again}",
                ledger.applied_commit().unwrap_or_default()
            ),
        ),
    };
    let output = StepOutput::default().line(&text);
    if code != UNTOUCHED {
        return step.failed(code, output).await.map(Some);
    }
    step.note(output, |state| state.progress.code = Some(UNTOUCHED.to_owned())).await?;
    Ok(Some(Answer::NothingToDo { run: step.run.clone() }))
}

async fn decide(
    step: &Step<'_>,
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<(Ledger, BranchLog, Result<Effect, Unplaced>), StepError> {
    let Step { states, state: run, .. } = step;
    let deployment = step.environment.deployment().await?;
    let branch = &Branch::from_commit(commit);
    step.settings(&deployment)?;
    let examiner = Examiner { states, repository, branch };
    let estate = follower(&deployment, &run.estate);
    // `api` normally records the delivery. Repeating that changes nothing.
    if let (RunKind::Push, Author::Login(pusher)) = (run.kind(), run.request.author.clone()) {
        let before = run.previous_commit().map(str::to_owned);
        let authors = run.request.authors.clone();
        let delivery = Delivery { before, after: commit.sha.clone(), pusher, authors };
        states.record_delivery(&deployment, branch, &delivery).await?;
    }
    for _ in 0..ATTEMPTS {
        let read = states.ledger(run).await?;
        let mut log = examiner.update(Some(&commit.sha)).await?;
        // The log may have begun only after the push that gives the estate its first run.
        if let Some(position) = read
            .position()
            .or(run.previous_commit())
            .filter(|position| log.since(position).is_none())
        {
            log = examiner
                .extend(&log, position, |moved| affects_estate(&read, estate, moved))
                .await?;
        }
        let follow = Event::BranchMoved { estate, log: &log };
        let mut followed = read.clone();
        followed.handle(&follow);
        let mut place = place(repository, &log, &followed, &commit.sha).await?;
        let mut earlier = Vec::new();
        if !run.facts().trigger.follows_branch()
            && let Ok(place) = &mut place
            && let Some(oldest) = followed.history().next()
            && place.later.contains(oldest)
        {
            let moves = examiner
                .moves(&log, &commit.sha, oldest, |moved| affects_estate(&read, estate, moved));
            earlier = moves.await?.unwrap_or_default();
            place.later.extend(earlier.iter().map(|moved| moved.after.clone()));
        }
        let proposal = place.map(|place| Proposal { run: run.facts(), place });
        let decide = |ledger: &mut Ledger| {
            if (ledger.position(), ledger.applied()) != (read.position(), read.applied()) {
                return None;
            }
            ledger.handle(&follow);
            ledger.handle(&Event::HistoryExtended { estate, moves: &earlier });
            match &proposal {
                Ok(proposal) => ledger.handle(&Event::Proposed(proposal)).map(Ok),
                Err(Unplaced::OffBranch) => {
                    ledger.handle(&Event::OffBranch(&run.facts()));
                    Some(Err(Unplaced::OffBranch))
                }
                Err(unplaced) => Some(Err(*unplaced)),
            }
        };
        if let (ledger, Some(decision)) = states.change_ledger(run, decide).await? {
            return Ok((ledger, log, decision));
        }
    }
    Err(RunStateError::Contended { run: run.id.clone() }.into())
}

fn affects_estate(ledger: &Ledger, estate: Follower<'_>, step: &Move) -> bool {
    ledger.impact_of(estate, step) != Impact::Unaffected
}

/// The host is asked only about a commit that the log does not have as a position.
async fn place(
    repository: &dyn Repository,
    log: &BranchLog,
    ledger: &Ledger,
    commit: &str,
) -> Result<Result<CommitPosition, Unplaced>, StepError> {
    if let Some(position) = log.place(commit) {
        return Ok(Ok(position));
    }
    if contains(repository, log.head(), commit).await? != Some(true) {
        return Ok(Err(Unplaced::OffBranch));
    }
    let mut position =
        CommitPosition { later: [].into(), within: log.move_with(commit).map(str::to_owned) };
    if let Some(applied) = ledger.applied_commit() {
        match contains(repository, commit, applied).await? {
            Some(true) => {}
            Some(false) => {
                position.later.insert(applied.to_owned());
            }
            None => return Ok(Err(Unplaced::UnknownOrder)),
        }
    }
    for other in ledger.history().rev().collect::<Vec<_>>() {
        if !position.later.contains(other)
            && contains(repository, commit, other).await? == Some(true)
        {
            break;
        }
        position.later.insert(other.to_owned());
    }
    Ok(Ok(position))
}

/// Whether `commit` is `other` or descends from it. `None` if the host cannot say.
async fn contains(
    repository: &dyn Repository,
    commit: &str,
    other: &str,
) -> Result<Option<bool>, StepError> {
    if commit == other {
        return Ok(Some(true));
    }
    Ok(unless_permanent_failure(repository.compare(commit, other).await)?
        .map(|comparison| comparison == Comparison::Contained))
}

/// The run is reported on the pull request of `edit`, the commit that last changed the estate. If
/// it brings no commit, that is the one of the upstream estate that has caused it.
async fn record_last_edit(
    Step { states, state: run, .. }: &Step<'_>,
    commit: &Commit,
    edit: Option<String>,
) -> Result<(), RunStateError> {
    let edit = match (edit, &run.request.cause) {
        (Some(edit), _) => edit,
        (None, Some(cause)) => states.last_edit(cause.after.estate.0.as_str(), commit).await?.sha,
        (None, None) => return Ok(()),
    };
    if edit == commit.sha {
        return Ok(());
    }
    states.record_last_edit(run.estate.0.as_str(), commit, &edit).await
}
