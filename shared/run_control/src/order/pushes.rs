//! Brings the board up to a branch's log.

use super::PARALLELISM;
use super::client::{BoardClient, OrderError};
use crate::examining::Examiner;
use crate::size_limits::SizeLimits;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::board::{Board, Concern, Head, Movement, News, PushNews};
use run_model::branch_log::{BranchLog, Move};
use run_model::estate_record::{EstateRecord, Knowledge};
use run_model::ids::{repetition_of, run_of};
use run_model::reference::{EstateReference, Mode};
use run_model::source::Commit;
use run_model::status::Status;
use run_step::error::StepError;
use run_store::history::branch::{Branch, follower};
use run_store::states::RunStateError;
use run_store::tally::TallyId;
use std::collections::{BTreeMap, BTreeSet};
use vcs::repository::Repository;

/// The most attempts to note pushes, if other writers keep noting some of them.
const ATTEMPTS: u32 = 8;

type Records = BTreeMap<EstateReference, EstateRecord>;

/// The ID of a run that has not begun.
struct UnusedId {
    estate: EstateReference,
    run: RunId,
    is_recorded: bool,
}

impl BoardClient<'_> {
    /// Examines a branch, and notes its new pushes. See [`Examiner::update`] for `pushed`.
    pub(crate) async fn follow_branch(
        &self,
        board: Board,
        repository: &dyn Repository,
        branch: &Branch,
        pushed: Option<&str>,
    ) -> Result<(Board, BranchLog), StepError> {
        let limits = SizeLimits::for_function(self.environment);
        let examiner = Examiner { states: self.states, repository, branch, limits };
        let mut log = Box::pin(examiner.update(pushed)).await?;
        if let Some(head) = board.head(&branch.on_board())
            && log.since(&head.commit).is_none()
        {
            log = Box::pin(examiner.extend(&log, &head.commit, |_| true)).await?;
        }
        Ok(Box::pin(self.note_log(board, branch, log)).await?)
    }

    /// Notes the pushes of a log that was read after the board.
    pub async fn note_log(
        &self,
        mut board: Board,
        branch: &Branch,
        mut log: BranchLog,
    ) -> Result<(Board, BranchLog), OrderError> {
        for _ in 0..ATTEMPTS {
            let pushes = self.new_pushes(&board, branch, &log).await?;
            if pushes.is_empty() {
                return Ok((board, log));
            }
            let news: Vec<News> = pushes.into_iter().map(News::Pushed).collect();
            board = self.submit(&news).await?;
            if board.head(&branch.on_board()).is_some_and(|head| head.commit == log.head()) {
                return Ok((board, log));
            }
            // Another writer came first, and may have had a newer log.
            log = self.states.branch_log(branch).await?.unwrap_or(log);
        }
        Err(RunStateError::BoardContended.into())
    }

    /// Notes a push that has no move, because the log begins with its commit. That is so if it has
    /// created the branch, or if the branch's first check came before its webhook.
    pub(super) async fn note_first_push(
        &self,
        head: Head,
        commit: &Commit,
        before: Option<&str>,
    ) -> Result<Board, OrderError> {
        let branch = Branch::from_commit(commit);
        let estates = branch.estates(self.deployment);
        let mut push = PushNews {
            branch: branch.on_board(),
            before: Some(head),
            commit: commit.sha.clone(),
            movement: Movement::Forward,
            concerns: BTreeMap::new(),
            runs: BTreeMap::new(),
            unrecorded: BTreeSet::new(),
        };
        self.name_runs(&mut push, estates.iter(), commit, before).await?;
        self.submit(&[News::Pushed(push)]).await
    }

    async fn new_pushes(
        &self,
        board: &Board,
        branch: &Branch,
        log: &BranchLog,
    ) -> Result<Vec<PushNews>, RunStateError> {
        let name = branch.on_board();
        let head = board.head(&name);
        let has_news = |head: &Head| log.since(&head.commit).is_some_and(|moves| !moves.is_empty());
        if !board.has_branch(&name) || !head.as_ref().is_none_or(has_news) {
            return Ok(Vec::new());
        }
        let mut estates = branch.estates(self.deployment);
        estates.retain(|estate| board.settings_of(estate).is_some());
        let records = self.states.estate_records(&estates, usize::MAX).await?;

        let mut pushes = Vec::new();
        let mut head = head.unwrap_or_else(|| {
            let start = start(branch, log, &records);
            let head = Head { commit: start.commit.clone(), count: 1 };
            pushes.push(start);
            head
        });
        let mut heads: Vec<String> = board.heads(&name).map(str::to_owned).collect();
        heads.extend(pushes.iter().map(|start| start.commit.clone()));
        let has_webhooks = branch.is_followed(self.deployment);
        let mut concerned = BTreeSet::new();
        let mut last_before = None;
        // Without webhooks, a pipeline may submit each commit of a push in turn.
        let moves = log.since(&head.commit).unwrap_or_default();
        for push in moves.chunk_by(|previous, next| has_webhooks && previous.push == next.push) {
            let Some(last) = push.last() else { continue };
            let mut concerns = BTreeMap::new();
            for (estate, record) in &records {
                let known = if concerned.contains(estate) {
                    Knowledge::Partial
                } else {
                    record.knowledge(board, estate)
                };
                let concern = record.concern_of(follower(self.deployment, estate), push, known);
                if concern != Concern::Unrelated {
                    concerned.insert(estate);
                }
                concerns.insert(estate.clone(), concern);
            }
            let next = Head { commit: last.after.clone(), count: head.count + 1 };
            last_before = Some(head.commit.clone());
            pushes.push(PushNews {
                branch: name.clone(),
                before: Some(std::mem::replace(&mut head, next)),
                commit: last.after.clone(),
                movement: movement(push, &mut heads),
                concerns,
                runs: BTreeMap::new(),
                unrecorded: BTreeSet::new(),
            });
            heads.push(last.after.clone());
        }
        // All runs are of the head.
        if has_webhooks && let Some(last) = pushes.last_mut() {
            let commit = branch.commit(head.commit);
            self.name_runs(last, concerned.into_iter(), &commit, last_before.as_deref()).await?;
        }
        Ok(pushes)
    }

    /// Gives the runs of a push the IDs that its webhook gives them.
    async fn name_runs(
        &self,
        push: &mut PushNews,
        estates: impl Iterator<Item = &EstateReference>,
        commit: &Commit,
        before: Option<&str>,
    ) -> Result<(), RunStateError> {
        let mut reads = Vec::new();
        for estate in estates {
            reads.push(self.unused_id(estate, run_of(commit, estate, Mode::Deploy, before)));
        }
        let ids: Vec<UnusedId> = iter(reads).buffer_unordered(PARALLELISM).try_collect().await?;
        for UnusedId { estate, run, is_recorded } in ids {
            if !is_recorded {
                push.unrecorded.insert(estate.clone());
            }
            push.runs.insert(estate, run);
        }
        let settings = self.deployment.repositories.get(&commit.repository);
        // Without this list, which a webhook writes, a commit gets no combined status.
        if !push.unrecorded.is_empty() && settings.is_some_and(|table| table.combined_status) {
            let tally = TallyId::for_commit(commit, Mode::Deploy);
            self.states.expect_runs(&tally, commit, &[]).await?;
        }
        Ok(())
    }

    /// A branch can make the same move twice.
    async fn unused_id(
        &self,
        estate: &EstateReference,
        mut run: RunId,
    ) -> Result<UnusedId, RunStateError> {
        let is_recorded = loop {
            match self.states.stored_run(estate, &run).await {
                Ok(state) if state.status() != Status::Requested => run = repetition_of(&run),
                Ok(_) => break true,
                Err(RunStateError::Absent { .. }) => break false,
                Err(error) => return Err(error),
            }
        };
        Ok(UnusedId { estate: estate.clone(), run, is_recorded })
    }
}

/// Where the board begins to follow a branch. An estate that has had runs comes from another branch
/// or from outside the order, and the log's earlier pushes were not meant for it. The last one
/// still counts, because it may be the push that has brought the estate here, and has its authors.
fn start(branch: &Branch, log: &BranchLog, records: &Records) -> PushNews {
    let mut concerns = BTreeMap::new();
    for (estate, _) in records.iter().filter(|(_, record)| record.has_had_run()) {
        concerns.insert(estate.clone(), Concern::Known);
    }
    let last_push = log.moves().chunk_by(|previous, next| previous.push == next.push).next_back();
    let commit = match last_push {
        Some([first, ..]) if !concerns.is_empty() => &first.before,
        _ => log.start(),
    };
    PushNews {
        branch: branch.on_board(),
        before: None,
        commit: commit.to_owned(),
        movement: Movement::Start,
        concerns,
        runs: BTreeMap::new(),
        unrecorded: BTreeSet::new(),
    }
}

/// Also drops the `heads` that a force push has removed.
fn movement(push: &[Move], heads: &mut Vec<String>) -> Movement {
    if push.iter().all(|step| step.removed.as_ref().is_some_and(BTreeSet::is_empty)) {
        return Movement::Forward;
    }
    heads.retain(|head| push.iter().all(|step| step.removed.is_some() && !step.removes(head)));
    Movement::Forced { kept: heads.last().cloned() }
}
