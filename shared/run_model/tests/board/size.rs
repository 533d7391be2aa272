//! The size of a large deployment's board, and the time of a decision.

use run_model::board::{
    Board, BranchName, ChangedOutputs, Concern, Dependencies, EstateSettings, EstateStatus, Head,
    Job, Movement, News, Outcome, Plan, PlanDigest, PlanResult, PushNews, RunStatus, Settings,
    Task, View,
};
use run_model::reference::EstateReference;
use run_model::used_outputs::UsedOutputs;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const ESTATES: usize = 500;
const STAGE_SIZE: usize = ESTATES / 2;
/// An estate of the first stage, whose plans always fail.
const BROKEN: usize = 1;

/// Each stage has teams of ten estates, which read the team's first one.
struct Deployment {
    board: Board,
    branch: BranchName,
    names: Vec<EstateReference>,
    pushes: usize,
}

impl Deployment {
    fn new() -> Deployment {
        let branch =
            BranchName { repository: "github.com/acme/infra".into(), branch: "main".into() };
        let mut names = Vec::new();
        let mut estates = BTreeMap::new();
        for index in 0..ESTATES {
            let stage = index / STAGE_SIZE;
            let name = format!("{}-estate-{index:03}", ["staging", "production"][stage]);
            let name = EstateReference::try_from(name).unwrap();
            let settings = EstateSettings {
                branch: Some(branch.clone()),
                has_webhooks: true,
                paths_digest: format!("{index:032x}"),
                stage: Some(stage),
                requires_approval: stage == 1,
                ..EstateSettings::default()
            };
            estates.insert(name.clone(), settings);
            names.push(name);
        }
        let mut board = Board::default();
        board.decide([&News::Configured(Settings { version: 1, estates })]);
        Deployment { board, branch, names, pushes: 0 }
    }

    fn head(&self) -> Head {
        Head { commit: format!("{:040x}", self.pushes), count: self.pushes as u64 }
    }

    /// A push that may concern every estate. It is known to concern the broken one, and a third of
    /// the others.
    fn push(&mut self) -> News {
        let before = (self.pushes > 0).then(|| self.head());
        self.pushes += 1;
        let mut concerns = BTreeMap::new();
        for (index, name) in self.names.iter().enumerate() {
            if index == BROKEN || (index + self.pushes).is_multiple_of(3) {
                concerns.insert(name.clone(), Concern::Known);
            }
        }
        News::Pushed(PushNews {
            branch: self.branch.clone(),
            before,
            commit: self.head().commit,
            movement: Movement::Forward,
            concerns,
            runs: BTreeMap::new(),
            unrecorded: [].into(),
        })
    }

    fn result_of(&self, job: Job) -> News {
        let name = job.id.estate.0.as_str();
        let index: usize = name[name.len() - 3..].parse().unwrap();
        match job.task {
            Task::Plan { .. } => {
                let plan = Plan {
                    digest: PlanDigest(format!("{:064x}", self.pushes)),
                    result: if index == BROKEN { PlanResult::Failed } else { PlanResult::Changes },
                    changes_outputs: false,
                    removal: None,
                    deletes: BTreeSet::new(),
                    creates: BTreeSet::from(["aws_sqs_queue".into()]),
                    has_only_commands: false,
                    is_not_enabled: false,
                    has_objection: false,
                    dependencies: Dependencies {
                        estates: BTreeSet::from([self.names[index - index % 10].clone()]),
                        outputs: UsedOutputs::Named(BTreeSet::from(["vpc_id".into()])),
                        is_complete: index != BROKEN,
                    },
                };
                News::Planned { job: job.id, plan, concerns: Vec::new(), continues: true }
            }
            Task::Apply { .. } => {
                let outputs = ChangedOutputs::Named(BTreeSet::new());
                News::Ended { job: job.id, outcome: Outcome::Succeeded, outputs, continues: true }
            }
            Task::Report(_) => News::Reported { run: job.id.run },
        }
    }

    fn finish_jobs(&mut self) {
        loop {
            let jobs = self.board.jobs().into_iter();
            let news: Vec<News> = jobs.map(|job| self.result_of(job)).collect();
            if news.is_empty() {
                return;
            }
            self.board.decide(&news);
        }
    }

    /// Pushes in bursts, and lets all jobs end after each.
    fn after_pushes(count: usize, burst: usize) -> Deployment {
        let mut deployment = Deployment::new();
        while deployment.pushes < count {
            let news: Vec<News> = (0..burst).map(|_| deployment.push()).collect();
            deployment.board.decide(&news);
            deployment.finish_jobs();
        }
        deployment
    }

    fn assert_small(&self) {
        let view = View::new(&self.board);
        let status = |index| view.estate(&self.names[index]).unwrap().status;
        assert_eq!(status(0), EstateStatus::UpToDate);
        assert_eq!(status(BROKEN), EstateStatus::NeedsRetry);
        assert_eq!(status(STAGE_SIZE), EstateStatus::Running(RunStatus::Queued));
        assert_eq!(view.commits().len(), self.pushes);
        let size = serde_json::to_vec(&self.board).unwrap().len();
        assert!(size < 1_000_000, "{size} bytes");
    }
}

#[test]
fn the_board_stays_under_a_megabyte_with_an_estate_that_is_never_fixed() {
    Deployment::after_pushes(1_000, 500).assert_small();
}

#[test]
#[ignore = "needs an optimised build; scripts/soak runs it"]
fn a_decision_takes_under_a_tenth_of_a_second() {
    let mut deployment = Deployment::after_pushes(1_000, 10);
    deployment.assert_small();
    eprintln!("the board has {} bytes", serde_json::to_vec(&deployment.board).unwrap().len());
    let mut slowest = Duration::ZERO;
    let mut news = vec![deployment.push()];
    while !news.is_empty() {
        // The fastest of a few attempts is the one that other processes have disturbed least.
        let mut fastest = Duration::MAX;
        let before = deployment.board.clone();
        for _ in 0..5 {
            deployment.board.clone_from(&before);
            let start = Instant::now();
            deployment.board.decide(&news);
            fastest = fastest.min(start.elapsed());
        }
        slowest = slowest.max(fastest);
        let jobs = deployment.board.jobs().into_iter();
        news = jobs.map(|job| deployment.result_of(job)).collect();
    }
    eprintln!("the slowest decision took {slowest:?}");
    assert!(slowest < Duration::from_millis(100));
}
