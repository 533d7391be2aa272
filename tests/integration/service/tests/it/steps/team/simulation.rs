//! A seeded simulation. A seed selects the host, the settings and the layout of the files. People
//! then take random [`actions`], while deliveries are lost, late and repeated, the host fails or
//! lags, and any function can die after any write. `TEAM_SEEDS=FIRST..END` or
//! `TEAM_SEEDS=1,2` runs other seeds.

mod actions;
mod decisions;
mod monorepo;
mod openings;
mod readers;

use super::files::{InputLocation, Layout};
use super::git::{Commit, ESTATES, GUARDED, OPEN, REVIEWED};
use super::{Faults, STACK, Setup, Stages, Team};
use run_model::deployment::HostKind;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

/// Seeds with both hosts, every arrangement of stages and four openings. Only the soak runs the
/// seeds below, which have found faults.
const GATE: [u64; 5] = [7, 8, 10, 16, 19];
/// Seeds in which a force push removes an applied commit, or one that was never applied.
const FORCE_PUSHES: [u64; 9] = [8, 48, 58, 189, 930_003, 930_220, 940_012, 2_201_624, 2_204_135];
/// Seeds in which a rollback that waits, or that has nothing to do, keeps an estate from its head.
const PINS: [u64; 2] = [3, 9];
/// Seeds in which a plan holds a later stage, a superseded commit turns out to be unrelated, a
/// superseded run's step fails, a merge queue's push waits, and a renamed estate waits.
const MISLEADING_REPORTS: [u64; 6] = [13, 14, 18, 33, 34, 43];
/// Seeds in which a lagging host ends a run that has a job, a superseded run reports late, and a
/// follow-up finds its commit unrelated.
const LATE_REPORTS: [u64; 6] = [910_164, 910_102, 910_198, 930_107, 930_519, 930_643];

/// Seeds in which a push hides what its commits do: a person submits one from inside it, and it
/// both reverts staging and renames an estate of production.
const MIXED_PUSHES: [u64; 2] = [930_203, 930_378];
/// Seeds in which one push is a rollback for only some of its estates.
const MIXED_ROLLOUTS: [u64; 1] = [941_157];
/// Seeds in which a reader follows a later commit's outputs, and a renamed estate is applied while
/// another of its runs plans.
const OVERLAPS: [u64; 2] = [2_200_033, 2_200_198];
/// Seeds in which a waiting run with options becomes a rollback, a push has only a retry and a
/// submit at its commit, and a host lags behind a push that leaves an estate unaffected.
const BYSTANDERS: [u64; 3] = [2_200_365, 2_200_520, 2_200_555];
/// Seeds in which an empty submit replaces a rollback, an author approves after someone else, and a
/// run is repeated at a later commit.
const LATECOMERS: [u64; 3] = [2_201_021, 2_201_300, 2_201_684];
const SOAK: Range<u64> = 0..200;
const ACTIONS: usize = 5;
/// The most scheduled checks after the last action that may still start a run.
const MAX_CHECKS: usize = 4;
/// The situations that some seed of a soak must reach.
const REQUIRED: &[&str] = &[
    "GitHub",
    "GitLab",
    "a shared directory",
    "applies after a rename",
    "applies after a decision upstream",
    "applies by early approval",
    "applies by review",
    "applies of an added estate",
    "applies of what an earlier stage has declined",
    "applies of what an earlier stage has failed",
    "applies of what an earlier stage has never had",
    "applies of what an earlier stage has rolled back",
    "approvals in comments",
    "behind: broken",
    "behind: rolled back",
    "behind: waits for a stuck estate",
    "cancellations",
    "commits that a later run has applied",
    "destroys",
    "force pushes that are undone",
    "held runs that are approved",
    "holds that are shown",
    "next steps that are shown",
    "no required approvals",
    "offers to roll back",
    "overrides",
    "pull requests of a held estate",
    "pushes of many commits",
    "pushes of many files",
    "pushes outside a root module",
    "pushes to a lagging host",
    "queued commits that are not applied",
    "rejections",
    "retries",
    "rollbacks of several estates",
    "steps that outlast their retries",
    "stopped applies",
    "titles of earlier changes",
    "titles of rollbacks",
    "unrelated edits of plumb.toml",
];

impl Team {
    fn from_seed(seed: u64) -> Team {
        let stages = match seed % 5 {
            2 => Stages { estates: &[&[GUARDED], &[OPEN]], own_approval: false },
            3 => Stages { estates: &[&[GUARDED], &[REVIEWED, OPEN]], own_approval: false },
            4 => Stages { estates: &[&[OPEN], &[GUARDED, REVIEWED]], own_approval: true },
            _ => Stages::default(),
        };
        let (host, host_name) = match seed % 2 {
            0 => (HostKind::GitHub, "GitHub"),
            _ => (HostKind::GitLab, "GitLab"),
        };
        let estates = vec![GUARDED, REVIEWED, OPEN];
        let has_approvals = !seed.is_multiple_of(3);
        let has_shared_directory = matches!(seed % 7, 1 | 4);
        let setup = Setup {
            host,
            estates,
            stages,
            is_combined: seed % 4 < 2,
            has_approvals,
            has_shared_directory,
        };
        // Neighbouring seeds would otherwise begin with similar choices.
        let mut team = Team::with_setup(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15), setup);
        team.oracle.count(host_name);
        if !has_approvals {
            team.oracle.count("no required approvals");
        }
        if has_shared_directory {
            team.oracle.count("a shared directory");
        }
        let locations = match team.pick(5) {
            0 | 1 => [InputLocation::MainFile; 3],
            _ if has_shared_directory => [InputLocation::SharedFile; 3],
            2 => [InputLocation::SharedFile, team.any_location(), InputLocation::SharedFile],
            _ => [(); 3].map(|()| team.any_location()),
        };
        let downstream =
            if stages.own_approval { REVIEWED } else { team.one_of(&[REVIEWED, OPEN, OPEN]) };
        let (is_chained, reads_upstream) =
            team.one_of(&[(false, false), (true, false), (true, true), (true, true)]);
        let reads_upstream = reads_upstream && !has_shared_directory;
        team.log_event(format!(
            "{:?}, {locations:?}; estate {downstream} is chained: {is_chained}, reads: {reads_upstream}",
            team.oracle.setup
        ));
        let mut hosted = team.host.lock();
        let git = &mut hosted.git;
        git.commits[0].layout = Some(Layout { locations, ..Layout::default() });
        git.downstream = downstream;
        git.is_chained = is_chained;
        git.reads_upstream = reads_upstream;
        drop(hosted);
        team
    }

    /// Ends the faults, and lets the scheduled checks run until one starts nothing but itself.
    fn quieten(&mut self) {
        self.faults = Faults::None;
        self.log_event("the faults end".to_owned());
        self.restart();
        self.work();
        for _ in 0..MAX_CHECKS {
            let executions = self.machine.names().len();
            self.clock.advance(5 * 60);
            self.schedule();
            self.work();
            if self.machine.names().len() == executions + 1 {
                return;
            }
        }
        panic!("every scheduled check starts more work");
    }

    fn check_quiet(&mut self) {
        for run in [self.waiting(), self.queued()].concat() {
            assert!(self.is_deployed(&run), "a run of a removed estate still waits: {}", run.run);
        }
        for run in self.waiting() {
            let run = self.describe(&run);
            self.oracle.presenting(&run);
            self.oracle.check_waiting(&run);
        }
        for estate in 0..ESTATES.len() {
            self.check_converged(estate);
        }
        self.oracle.check_comments();
        self.oracle.check_final_statuses(self.waiting().is_empty());
        self.read_rollouts();
        self.read_estate_pages();
        self.oracle.rested();
    }

    /// Whatever has happened before, a push that changes everything reaches every estate.
    fn check_recovers(&mut self) {
        let tree = [[100_000; 2]; 3];
        // This costs as much as two actions, so most seeds that have converged omit it.
        let has_head = |estate: usize| {
            self.oracle.has_records(estate) && self.inputs(estate) == self.tree()[estate]
        };
        if (0..ESTATES.len()).all(has_head) && self.pick(4) > 0 {
            return;
        }
        let layout = Some(Layout { generated_files: 0, ..self.layout() });
        let commit = self.commit(Commit { layout, ..Commit::new(self.head(), tree, "ada") });
        let push = self.move_branch("ada", commit);
        self.handle(push);
        self.settle();
        let real = [GUARDED, REVIEWED, OPEN].map(|estate| self.inputs(estate));
        assert_eq!(real, tree, "the last push has not reached every estate");
    }

    /// Checks the estates when all is quiet, and again when every run is approved.
    fn come_to_rest(&mut self) {
        self.quieten();
        self.check_quiet();
        if !self.waiting().is_empty() {
            self.settle();
            self.check_quiet();
        }
    }

    fn simulate(&mut self, seed: u64) {
        let mut actions = ACTIONS;
        if self.open_with(seed) {
            self.come_to_rest();
            actions -= 2;
        }
        self.faults = Faults::Random;
        for _ in 0..actions {
            self.act();
            self.read_rollouts();
            self.pass_time(self.pick(20));
        }
        self.come_to_rest();
        self.propose_to_held_estate();
        if self.oracle.setup.host == HostKind::GitHub && seed % 3 == 1 {
            self.land_queue();
            self.come_to_rest();
        }
        if seed % 7 < 2 {
            self.roll_back_everything();
            self.come_to_rest();
        }
        self.check_recovers();
    }
}

/// Runs a seed. Returns the situations that it has reached, and why it has failed.
fn run(seed: u64) -> (BTreeSet<String>, Option<String>) {
    let mut team = Team::from_seed(seed);
    let result = catch_unwind(AssertUnwindSafe(|| stacker::grow(STACK, || team.simulate(seed))));
    let failure = result.err().map(|panic| {
        let literal = panic.downcast_ref::<&str>().copied();
        let message = literal.or(panic.downcast_ref::<String>().map(String::as_str));
        format!("seed {seed}: {}", message.unwrap_or_default())
    });
    match &failure {
        Some(failure) => {
            let statuses = team.host.lock().status_log.join("\n");
            eprintln!("{failure}\nafter:\n{}\nstatuses:\n{statuses}", team.log.take().join("\n"));
        }
        None => eprintln!("seed {seed}: passed"),
    }
    let crashes = team.crashes.take().into_keys().map(|(name, _)| format!("crashes of {name}"));
    (crashes.chain(team.oracle.counts.keys().map(ToString::to_string)).collect(), failure)
}

fn seeds() -> Vec<u64> {
    match std::env::var("TEAM_SEEDS") {
        Ok(seeds) => match seeds.split_once("..") {
            Some((first, end)) => (first.parse::<u64>().unwrap()..end.parse().unwrap()).collect(),
            None => seeds.split(',').map(|seed| seed.parse().unwrap()).collect(),
        },
        Err(_) if std::env::var_os("PLUMB_TEST_SOAK").is_some() => soak_seeds(),
        Err(_) => GATE.to_vec(),
    }
}

fn soak_seeds() -> Vec<u64> {
    let found = [
        &FORCE_PUSHES[..],
        &PINS,
        &MISLEADING_REPORTS,
        &LATE_REPORTS,
        &MIXED_PUSHES,
        &MIXED_ROLLOUTS,
        &OVERLAPS,
        &BYSTANDERS,
        &LATECOMERS,
    ];
    SOAK.chain(found.concat().into_iter().filter(|seed| !SOAK.contains(seed))).collect()
}

#[test]
fn every_estate_converges_on_its_branch_or_needs_a_person() {
    let remaining_seeds = Mutex::new(seeds().into_iter());
    let work = || {
        std::iter::from_fn(|| remaining_seeds.lock().unwrap().next()).map(run).collect::<Vec<_>>()
    };
    let results: Vec<_> = std::thread::scope(|scope| {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let threads: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    let mut failures = Vec::new();
    let mut reached = BTreeMap::<String, usize>::new();
    for (situations, failure) in results {
        failures.extend(failure);
        for situation in situations {
            *reached.entry(situation).or_default() += 1;
        }
    }
    for (situation, seeds) in &reached {
        eprintln!("{seeds:>5} seeds: {situation}");
    }
    let is_soak = seeds() == soak_seeds();
    let missed = REQUIRED.iter().filter(|situation| is_soak && !reached.contains_key(**situation));
    failures.extend(missed.map(|situation| format!("no seed has reached {situation:?}")));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
