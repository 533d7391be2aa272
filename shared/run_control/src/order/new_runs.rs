//! Records the runs that the board has started by itself.
//!
//! A new run's source and authors come from the board and from other runs' origins, never from a
//! run's state, which providers could forge.

use super::client::BoardClient;
use engine_model::environment::identifiers::RunId;
use run_model::author::Author;
use run_model::board::{self, Change, RunView, View};
use run_model::kind::RunKind;
use run_model::order::{Cause, Reason, Rollout, UpstreamRun};
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::released;
use run_model::run::Run;
use run_model::run_changes::RunChanges;
use run_model::source::RunSource;
use run_model::state::NewRun;
use run_store::approval;
use run_store::history::branch::Branch;
use run_store::states::RunStateError;
use std::collections::BTreeSet;

impl BoardClient<'_> {
    /// Reads a run, and records it first if it is open on the board and has no record yet.
    pub async fn ensure_run(
        &self,
        view: &View<'_>,
        estate: &EstateReference,
        id: &RunId,
    ) -> Result<Option<Run>, RunStateError> {
        if let Some(run) = self.find(estate, id).await? {
            return Ok(Some(run));
        }
        let Some(open) = view.run(estate, id) else { return Ok(None) };
        let Some(origin) = Box::pin(self.origin_of(view, estate, id, &open)).await? else {
            return Ok(None);
        };
        let (state, _) = self.states.begin_run(origin).await?;
        self.states.verify(state).await.map(Some)
    }

    pub(crate) async fn find(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<Run>, RunStateError> {
        match self.states.read_run(estate, run).await {
            Err(RunStateError::Absent { .. }) => Ok(None),
            read => read.map(Some),
        }
    }

    async fn origin_of(
        &self,
        view: &View<'_>,
        estate: &EstateReference,
        id: &RunId,
        open: &RunView<'_>,
    ) -> Result<Option<Origin>, RunStateError> {
        let branch = view.board().settings_of(estate).and_then(|settings| settings.branch.clone());
        let Some((branch, sha)) = branch.zip(open.commit) else { return Ok(None) };
        let is_head = view.board().head(&branch).is_some_and(|head| head.commit == sha);
        let branch = Branch { repository: branch.repository, name: branch.branch };
        let release = open.applies.iter().rev().find_map(|change| match change {
            Change::Release(release) => Some(release.request),
            _ => None,
        });
        let (kind, earlier) = match open.cause {
            board::Cause::Release if release.is_some() => (RunKind::Release, None),
            board::Cause::Outputs(upstream, run) => {
                (RunKind::FollowUp, self.find(upstream, run).await?)
            }
            board::Cause::Stale(run) | board::Cause::Outage(run) => {
                let earlier = self.find(estate, run).await?;
                let kind = match earlier.as_ref().map(Run::kind) {
                    Some(kind) if kind.is_requested() => RunKind::RepeatedRequest,
                    Some(RunKind::Push) if matches!(open.cause, board::Cause::Outage(_)) => {
                        RunKind::Push
                    }
                    Some(RunKind::Release) => RunKind::Release,
                    _ => RunKind::FollowUp,
                };
                (kind, earlier)
            }
            _ => (RunKind::Push, None),
        };
        let own_push = open.applies.iter().find_map(|change| match change {
            Change::Push(push) if push.commit == sha && kind == RunKind::Push => push.before,
            _ => None,
        });
        let mut origin = self.states.new_origin(&NewRun {
            run: id.clone(),
            estate: estate.clone(),
            kind,
            source: RunSource::Commit(branch.commit(sha.to_owned())),
            before: own_push.map(str::to_owned),
            author: Author::Schedule,
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        });
        if let Some(request) = release
            && kind == RunKind::Release
        {
            origin.author = Author::Principal(request.author.clone());
            if let Some(name) = &request.author_name {
                origin.names.insert(&request.author, name);
            }
            origin.rollout = Some(Rollout::for_single_run(&request.id));
            origin.wants_applied_commit = !is_head;
            origin.changes =
                Some(RunChanges { release: released::line(open), ..RunChanges::default() });
        }
        if !is_head {
            origin.skips_commands = self.has_skipped_commands(estate, sha).await?;
        }
        let Some(earlier) = earlier else { return Ok(Some(origin)) };
        // A rule against approving one's own changes covers the runs that follow from them too.
        origin.author = earlier.request.author.clone();
        origin.names = earlier.request.names.clone();
        origin.retried = earlier.request.repeats().cloned();
        origin.rollout = Some(earlier.request.rollout());
        origin.authors =
            approval::authors(self.states, self.deployment, view, &earlier).await?.logins;
        match open.cause {
            board::Cause::Outputs(..) => {
                origin.cause = Some(cause_of(&earlier, Reason::OutputsChanged));
                origin.wants_applied_commit = !is_head;
            }
            cause => {
                origin.options.new_estate = earlier.request.options.new_estate;
                origin.skips_commands |= earlier.request.skips_commands
                    && earlier.commit().is_some_and(|commit| commit.sha == sha);
                origin.wants_applied_commit = earlier.request.wants_applied_commit && !is_head;
                if matches!(cause, board::Cause::Stale(_)) {
                    origin.cause = Some(cause_of(&earlier, Reason::Stale));
                }
            }
        }
        Ok(Some(origin))
    }

    /// Whether an estate was rolled back to a commit without its commands, which would fail again.
    async fn has_skipped_commands(
        &self,
        estate: &EstateReference,
        commit: &str,
    ) -> Result<bool, RunStateError> {
        let last = self.states.estate_record(estate).await?.applied.pop();
        let Some(last) = last.filter(|last| last.commit == commit) else { return Ok(false) };
        let origin = self.states.origin(estate, &last.run).await?;
        Ok(origin.is_some_and(|origin| origin.skips_commands))
    }
}

/// The cause of a run that follows from this one.
pub(super) fn cause_of(run: &Run, reason: Reason) -> Cause {
    let rollout = if run.request.options.is_partial() {
        Rollout::for_single_run(&run.id)
    } else {
        run.request.reported_with()
    };
    let after = UpstreamRun::new(run.estate.clone(), run.id.clone(), rollout);
    Cause::new(reason, after, BTreeSet::new())
}
