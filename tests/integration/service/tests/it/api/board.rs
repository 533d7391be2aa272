//! Tells the board what `report` would, for runs that have no Git host and make no plan.

use super::DIGEST;
use crate::steps::jobs::Started;
use run_control::order::{self, BoardClient};
use run_model::board::{
    Board, ChangedOutputs, Concern, Dependencies, Job, Movement, News, Outcome, Plan, PlanDigest,
    PlanResult, PushNews, RequestedCommit, SavedPlan, Task, View,
};
use run_model::branch_log::Move;
use run_model::ids::run_of;
use run_model::origin::Origin;
use run_model::reference::Mode;
use run_model::run::StoredRun;
use run_model::source::{Commit, Revision, RevisionName, RunSource};
use run_model::status::Status;
use run_model::used_outputs::UsedOutputs;
use run_step::environment::function::FunctionEnvironment;
use run_store::history::branch::{Branch, follower};
use run_store::history::log::StoredLog;
use run_store::states::RunStates;
use std::collections::{BTreeMap, BTreeSet};

/// The commit of each branch before its first push.
const START: &str = "start";

/// The executions that its news calls for are never started.
pub(super) struct BoardWriter<'a> {
    pub(super) environment: &'a FunctionEnvironment,
    pub(super) states: &'a RunStates,
}

fn job_of(board: &Board, run: &StoredRun) -> Option<Job> {
    board.jobs().into_iter().find(|job| job.id.run == run.id)
}

pub(crate) fn plan(result: PlanResult) -> Plan {
    Plan {
        digest: PlanDigest(DIGEST.to_owned()),
        result,
        changes_outputs: false,
        removal: None,
        deletes: BTreeSet::new(),
        creates: BTreeSet::new(),
        has_only_commands: false,
        is_not_enabled: false,
        has_objection: false,
        dependencies: Dependencies::default(),
    }
}

impl BoardWriter<'_> {
    pub(super) async fn submit(&self, news: &[News]) -> Board {
        let deployment = self.environment.deployment().await.unwrap();
        let executions = Started::default();
        let sender = "test".to_owned();
        let client =
            BoardClient::new(self.environment, self.states, &deployment, &executions, sender);
        client.open().await.unwrap();
        client.submit(news).await.unwrap()
    }

    /// Puts a run on the board, unless it is there.
    pub(super) async fn admit(&self, run: &StoredRun) -> Board {
        let board = self.submit(&[]).await;
        if board.has_run(&run.estate, &run.id) {
            return board;
        }
        let origin = self.states.origin(&run.estate, &run.id).await.unwrap().unwrap();
        let commit = match &origin.source {
            RunSource::Commit(commit) => return self.note_push(board, commit, &origin).await,
            RunSource::Revision(Revision { name: RevisionName::Hash(sha), .. })
                if board.push_of(&run.estate, sha).is_some() =>
            {
                RequestedCommit::Pushed(sha.clone())
            }
            _ => RequestedCommit::Head,
        };
        let request = order::request(&origin, commit, self.environment.clock.seconds());
        self.submit(&[News::Requested(request)]).await
    }

    /// The push concerns the estates for which its webhook has recorded a run.
    async fn note_push(&self, mut board: Board, commit: &Commit, origin: &Origin) -> Board {
        let branch = Branch::from_commit(commit);
        let mut concerns = BTreeMap::new();
        let mut runs = BTreeMap::new();
        let deployment = self.environment.deployment().await.unwrap();
        for estate in branch.estates(&deployment) {
            let run = run_of(commit, &estate, Mode::Deploy, origin.before.as_deref());
            if self.states.stored_run(&estate, &run).await.is_ok() {
                let has_paths = !follower(&deployment, &estate).paths.listed().is_empty();
                let concern = if has_paths { Concern::Known } else { Concern::Possible };
                concerns.insert(estate.clone(), concern);
                runs.insert(estate, run);
            } else {
                concerns.insert(estate, Concern::Unrelated);
            }
        }
        let files: Vec<String> =
            runs.keys().map(|estate| format!("{}/main.tf", estate.0)).collect();
        let append = |stored: &mut StoredLog| {
            if stored.log.moves().is_empty() {
                stored.log.restart(START);
            }
            let files = files.iter().collect();
            let step = Move::unknown(stored.log.head(), &commit.sha);
            stored.log.append(vec![Move { files, removed: Some(BTreeSet::new()), ..step }]);
        };
        self.states.change_log(&branch, START, append).await.unwrap();

        let branch = branch.on_board();
        if board.head(&branch).is_none() {
            let start = PushNews {
                branch: branch.clone(),
                before: None,
                commit: START.to_owned(),
                movement: Movement::Start,
                concerns: concerns.keys().map(|name| (name.clone(), Concern::Unrelated)).collect(),
                runs: BTreeMap::new(),
                unrecorded: [].into(),
            };
            board = self.submit(&[News::Pushed(start)]).await;
        }
        let before = board.head(&branch);
        let commit = commit.sha.clone();
        let push = PushNews {
            branch,
            before,
            commit,
            movement: Movement::Forward,
            concerns,
            runs,
            unrecorded: [].into(),
        };
        self.submit(&[News::Pushed(push)]).await
    }

    /// Ends the run's plan job. Returns what the board was told, or `None` if there is no such job.
    pub(super) async fn plan(&self, run: &StoredRun, result: PlanResult) -> Option<SavedPlan> {
        self.note_plan(run, plan(result)).await
    }

    async fn note_plan(&self, run: &StoredRun, plan: Plan) -> Option<SavedPlan> {
        let job = job_of(&self.admit(run).await, run)?;
        if !matches!(job.task, Task::Plan { .. }) {
            return None;
        }
        let saved = SavedPlan { plan: plan.clone(), job: job.id.number };
        let concerns = Vec::new();
        self.submit(&[News::Planned { job: job.id, plan, concerns, continues: false }]).await;
        Some(saved)
    }

    /// Takes a run of a push as far as a status. With `NothingToDo` its push was unrelated. A run
    /// that has left the board stays as it is.
    pub(super) async fn advance(&self, run: &StoredRun, status: Status) {
        let estate = run.estate.clone();
        let board = self.submit(&[]).await;
        let commit = &run.unverified_request().commit.as_ref().unwrap().sha;
        if !board.has_run(&estate, &run.id) && board.push_of(&estate, commit).is_some() {
            return;
        }
        match status {
            Status::WaitingForApproval => drop(self.plan(run, PlanResult::Changes).await),
            Status::Failed => drop(self.plan(run, PlanResult::Failed).await),
            Status::Declined => {
                self.plan(run, PlanResult::Changes).await;
                self.submit(&[News::Declined { estate, run: run.id.clone() }]).await;
            }
            Status::NothingToDo => {
                let board = self.admit(run).await;
                let job = job_of(&board, run).unwrap().id;
                let concerns =
                    vec![(board.planned_push(&estate, &run.id).unwrap(), Concern::Unrelated)];
                let dependencies = Dependencies::default();
                self.submit(&[News::Learned { job, dependencies, concerns }]).await;
                self.end(run, Outcome::Refused, &[]).await;
            }
            Status::Applied => {
                self.plan(run, PlanResult::Changes).await;
                self.approve(run).await;
                self.end(run, Outcome::Succeeded, &[]).await;
            }
            _ => {}
        }
    }

    /// Applies a run that changes an output.
    pub(super) async fn apply_with_output(&self, run: &StoredRun) {
        self.note_plan(run, Plan { changes_outputs: true, ..plan(PlanResult::Changes) }).await;
        self.approve(run).await;
        self.end(run, Outcome::Succeeded, &["id"]).await;
    }

    /// Notes that a planning run reads all outputs of another's estate.
    pub(super) async fn note_read(&self, run: &StoredRun, upstream: &StoredRun) {
        let job = job_of(&self.admit(run).await, run).unwrap().id;
        let estates = [upstream.estate.clone()].into();
        let dependencies = Dependencies { estates, outputs: UsedOutputs::All, is_complete: true };
        self.submit(&[News::Learned { job, dependencies, concerns: Vec::new() }]).await;
    }

    async fn approve(&self, run: &StoredRun) {
        let board = self.submit(&[]).await;
        let shown = View::new(&board).run(&run.estate, &run.id).unwrap().approval.unwrap();
        let estate = run.estate.clone();
        self.submit(&[News::Approved { estate, run: run.id.clone(), shown }]).await;
    }

    async fn end(&self, run: &StoredRun, outcome: Outcome, outputs: &[&str]) {
        let job = job_of(&self.submit(&[]).await, run).unwrap().id;
        let outputs =
            ChangedOutputs::Named(outputs.iter().map(|name| (*name).to_owned()).collect());
        let ended = News::Ended { job, outcome, outputs, continues: false };
        self.submit(&[ended, News::Reported { run: run.id.clone() }]).await;
    }
}
