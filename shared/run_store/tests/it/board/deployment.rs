//! The estates and the news that the board's tests use.

use engine_model::environment::identifiers::RunId;
use run_model::board::{
    Board, BranchName, ChangedOutputs, Concern, Dependencies, EstateSettings, Head, Job, Kind,
    Movement, News, Outcome, Plan, PlanDigest, PlanResult, PushNews, Request, RequestedCommit,
    Settings, Task,
};
use run_model::reference::EstateReference;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn estate(number: usize) -> EstateReference {
    EstateReference::try_from(format!("estate-{number:03}")).unwrap()
}

pub(super) fn branch() -> BranchName {
    BranchName { repository: "github.com/acme/infra".to_owned(), branch: "main".to_owned() }
}

/// A board without pushes. The first `staging` of its estates are a stage before the others.
pub(super) fn configured(estates: usize, staging: usize) -> Board {
    let mut settings = Settings { version: 1, estates: BTreeMap::new() };
    for number in 0..estates {
        let stage = Some(usize::from(number >= staging));
        let entry = EstateSettings {
            branch: Some(branch()),
            has_webhooks: true,
            stage,
            ..Default::default()
        };
        settings.estates.insert(estate(number), entry);
    }
    let mut board = Board::default();
    board.decide([&News::Configured(settings)]);
    board
}

/// The head after so many pushes.
pub(super) fn head(count: u64) -> Option<Head> {
    (count > 0).then(|| Head { commit: commit(count), count })
}

pub(super) fn commit(number: u64) -> String {
    format!("{number:040x}")
}

/// The push with this number, from 1, which concerns all estates.
pub(super) fn push(number: u64, estates: usize) -> News {
    News::Pushed(PushNews {
        branch: branch(),
        before: head(number - 1),
        commit: commit(number),
        movement: Movement::Forward,
        concerns: (0..estates).map(|number| (estate(number), Concern::Known)).collect(),
        runs: BTreeMap::new(),
        unrecorded: [].into(),
    })
}

/// A person submits the head to an estate.
pub(super) fn request(number: usize, run: &str, at: i64) -> News {
    News::Requested(Request {
        at,
        runs: BTreeMap::from([(estate(number), RunId::from_stored(run))]),
        commit: RequestedCommit::Head,
        kind: Kind::Full,
        replaces_uploads: false,
        is_rollback: false,
        saved_plan: None,
    })
}

/// The news that a job has gone well. Every plan has changes.
pub(super) fn success(job: &Job, continues: bool) -> News {
    let id = job.id.clone();
    match job.task {
        Task::Plan { .. } => {
            News::Planned { job: id, plan: plan(job), concerns: vec![], continues }
        }
        Task::Apply { .. } => {
            let outputs = ChangedOutputs::Named(BTreeSet::new());
            News::Ended { job: id, outcome: Outcome::Succeeded, outputs, continues }
        }
        Task::Report(_) => News::Reported { run: id.run },
    }
}

fn plan(job: &Job) -> Plan {
    Plan {
        digest: PlanDigest(job.id.run.to_string()),
        result: PlanResult::Changes,
        changes_outputs: false,
        removal: None,
        deletes: BTreeSet::new(),
        creates: BTreeSet::from(["aws_sqs_queue".to_owned()]),
        has_only_commands: false,
        is_not_enabled: false,
        has_objection: false,
        dependencies: Dependencies { is_complete: true, ..Dependencies::default() },
    }
}
