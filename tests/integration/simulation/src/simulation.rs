//! Runs one simulation, and reports its result.

use crate::breakage::Breakage;
use crate::dice::Dice;
use crate::faults::Faults;
use crate::focus::Focus;
use crate::idle::Idle;
use crate::invariants::broken;
use crate::process::ProcessConfig;
use crate::scenario::Scenario;
use crate::scheduler::{Scheduler, Step};
use crate::situation::Situation;
use crate::thing::{NAMED, THING};
use crate::trace::Trace;
use crate::world::{Times, World};
use engine_model::transaction_config::TransactionConfig;
use engine_model::turns::TurnPolicy;
use records::BulkRead;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::task::LocalSet;

/// More steps than any simulation needs.
const MAX_STEPS: u64 = 200_000;

/// What to simulate.
#[derive(Clone, Copy, Debug)]
pub struct Simulation {
    /// Determines every random choice.
    pub seed: u64,
    /// A deliberate bug to inject.
    pub breakage: Option<Breakage>,
    /// Whether the trace keeps its lines, and not only their fingerprint.
    pub traced: bool,
}

/// The result of a simulation.
#[derive(Debug)]
pub struct Report {
    /// The violated invariants. Empty if the simulation passed.
    pub violations: Vec<String>,
    /// The situations that it has reached.
    pub reached: BTreeSet<Situation>,
    /// The number of scheduler steps.
    pub steps: u64,
    /// The log of events.
    pub trace: Trace,
    /// How long it took, in simulated time.
    pub lasted: Duration,
}

impl Simulation {
    /// A simulation without a deliberate bug or a kept trace.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, breakage: None, traced: false }
    }

    /// Runs the simulation. The same settings always give the same events.
    ///
    /// # Errors
    /// If the async runtime cannot be created.
    pub fn run(self) -> std::io::Result<Report> {
        let mut dice = Dice::new(self.seed);
        let focus = Focus::rolled(self.seed, &mut dice, self.breakage);
        let faults = Faults::rolled(&mut dice, focus, self.breakage);
        let terms = TransactionConfig {
            plan_expiry: if dice.happens(300) { 400 } else { 24 * 60 * 60 },
            lease: 20,
            margin: 10,
            skew: 2,
            wait_for_busy: 10,
            attempts_without_progress: 3,
            parallelism: 1 + dice.below(4),
        };
        let time = |seconds: i64| Duration::from_secs(seconds.unsigned_abs());
        let lease = time(terms.lease);
        let margin = time(terms.margin);
        let skew = time(terms.skew);
        let mut world = World::new(&mut dice, &faults, &Times { lease, margin, skew });
        if focus == Focus::Names {
            world.vary_named_type(self.breakage);
        }
        let bulk_read = if dice.happens(500) { BulkRead::WithList } else { BulkRead::OneByOne };
        // Vary the estimate of calls: too short, about right, or unset so that the estate has to
        // learn it.
        let setting = [Some(0), Some(6), None][(self.seed % 3) as usize];
        let is_slow = world.things.ownership.named_type.is_slow
            && self.breakage != Some(Breakage::AdoptSlowTypes);
        let settings = [(THING, setting), (NAMED, if is_slow { Some(600) } else { setting })];
        let durations = settings
            .into_iter()
            .filter_map(|(ty, seconds)| Some((ty.to_owned(), Duration::from_secs(seconds?))))
            .collect();
        // Most seeds let applies overlap, as those of an exempt provider do.
        let turns = if self.seed % 7 == 6 { TurnPolicy::ByProviders } else { TurnPolicy::Never };
        let process_config =
            ProcessConfig { terms, bulk_read, parallelism: 1 + dice.below(4), durations, turns };
        let trace = Trace::new(self.traced);
        let scheduler = Scheduler::new(world, faults, dice.fork(), trace);
        let scenario = Scenario::new(scheduler.clone(), process_config, focus, terms.plan_expiry);
        let idle = Idle::default();
        let parks = idle.clone();
        let runtime =
            Builder::new_current_thread().on_thread_park(move || parks.parks()).build()?;
        let processes = LocalSet::new();
        let driven = processes.run_until(drive(&scheduler, &scenario, &idle, dice));
        let (mut violations, steps) = runtime.block_on(driven);
        drop(processes);
        drop(runtime);
        let mut inner = scheduler.lock();
        violations.sort();
        violations.dedup();
        let lasted = inner.world.now;
        let reached = std::mem::take(&mut inner.world.things.reached);
        Ok(Report { violations, reached, steps, trace: std::mem::take(&mut inner.trace), lasted })
    }
}

async fn drive(
    scheduler: &Scheduler,
    scenario: &Scenario,
    idle: &Idle,
    dice: Dice,
) -> (Vec<String>, u64) {
    let mut steps = 0;
    let played = tokio::task::spawn_local(scenario.clone().play(dice));
    let mut stuck = steps_until(scheduler, idle, &mut steps, || played.is_finished()).await;
    let reading = match stuck {
        Some(_) => None,
        None => {
            let scenario = scenario.clone();
            let looked = tokio::task::spawn_local(async move { scenario.reading().await });
            stuck = steps_until(scheduler, idle, &mut steps, || looked.is_finished()).await;
            match stuck {
                Some(_) => None,
                None => looked.await.ok().flatten(),
            }
        }
    };
    let mut violations = match stuck {
        Some(_) => scenario.violations(),
        None => broken(scenario, reading.as_ref()),
    };
    violations.extend(stuck);
    (violations, steps)
}

/// Steps the scheduler until `over` holds. Returns a violation if it never does.
async fn steps_until(
    scheduler: &Scheduler,
    idle: &Idle,
    steps: &mut u64,
    over: impl Fn() -> bool,
) -> Option<String> {
    loop {
        idle.reached().await;
        if over() {
            return None;
        }
        if scheduler.step() == Step::NothingToDo {
            return Some("Ends: nobody can go on".to_owned());
        }
        *steps += 1;
        if *steps > MAX_STEPS {
            return Some(format!("Ends: not after {MAX_STEPS} steps"));
        }
    }
}
