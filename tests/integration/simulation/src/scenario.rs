//! The workload of one simulation. Teams plan and apply concurrently on one estate, dead applies
//! are resumed or taken over, and an operator resolves strays and doubts.

mod interrupts;

use crate::configuration::Configuration;
use crate::dice::Dice;
use crate::focus::Focus;
use crate::process::{ProcessConfig, new_context};
use crate::process_id::{OUTSIDE, ProcessId};
use crate::provider::facts;
use crate::scheduler::{Ended, Scheduler};
use crate::thing::{NAMED, PlanNumber};
use backends::RunError;
use engine_model::applied::Ending;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::environment::stop::Deadline;
use engine_model::plan::clean::SuspectedDrift;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::saved_plan::{HmacKey, SavedPlan};
use engine_model::source::{self, Modules, Source};
use engine_model::state::existing_state::NewEstate;
use engine_transaction::transaction::{TransactionError, is_only_busy};
use handlers::apply::{ApplyRequest, CallTiming, PlanToApply};
use handlers::plan::{MissingEstate, PlanKind, PlanRequest};
use handlers::refresh::RefreshSettings;
use interrupts::Interrupts;
use jiff::SignedDuration;
use language::files::Memory;
use language::module::{LoadInputs, Queries};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use values::Value;
use values::address::ResourceInstance;

/// A saved plan, with the facts that the invariants need.
#[derive(Clone)]
pub(crate) struct MadePlan {
    pub(crate) number: PlanNumber,
    pub(crate) saved: Arc<SavedPlan>,
    pub(crate) bytes: Arc<[u8]>,
    /// The length of the store's history when the plan was finished.
    pub(crate) made_at: usize,
    /// The label of each instance's remote object.
    pub(crate) labels: BTreeMap<ResourceInstance, String>,
    /// The labels of the objects that the plan may change, both before and after the change.
    pub(crate) changes: BTreeSet<String>,
}

/// The state that all actors of a simulation share.
#[derive(Clone)]
pub(crate) struct Scenario {
    pub(crate) scheduler: Scheduler,
    pub(crate) process_config: ProcessConfig,
    focus: Focus,
    /// Whether every result that a provider returns to a surviving process must end up in a record.
    /// That holds if the stores lose nothing and no process is stopped.
    pub(crate) answers_are_recorded: bool,
    plans: Arc<Mutex<Vec<MadePlan>>>,
    violations: Arc<Mutex<Vec<String>>>,
    expiry: i64,
}

fn key() -> HmacKey {
    HmacKey::new([7; 32])
}

pub(crate) fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// How an invocation of an apply ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Invoked {
    /// The plan cannot be applied again.
    Over,
    /// The same plan may be applied again.
    Again,
    Killed,
}

impl Scenario {
    pub(crate) fn new(
        scheduler: Scheduler,
        process_config: ProcessConfig,
        focus: Focus,
        expiry: i64,
    ) -> Self {
        Self {
            scheduler,
            process_config,
            focus,
            answers_are_recorded: !matches!(focus, Focus::Everything | Focus::Names),
            plans: Arc::default(),
            violations: Arc::default(),
            expiry,
        }
    }

    pub(crate) fn plans(&self) -> Vec<MadePlan> {
        self.plans.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn violations(&self) -> Vec<String> {
        self.violations.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn violated(&self, violation: String) {
        self.log(format_args!("VIOLATION {violation}"));
        self.violations.lock().unwrap_or_else(PoisonError::into_inner).push(violation);
    }

    pub(crate) fn log(&self, line: std::fmt::Arguments<'_>) {
        let mut inner = self.scheduler.lock();
        let now = inner.world.now;
        inner.trace.log(now, line);
    }

    pub(crate) async fn pause(&self, dice: &mut Dice, most: Duration) {
        let time = dice.time(most);
        self.scheduler.sleep(OUTSIDE, time).await;
    }

    fn next_number(&self) -> PlanNumber {
        self.scheduler.lock().world.things.next_plan()
    }

    /// Makes a plan. `None` if planning failed or its process was killed.
    pub(crate) async fn plan(
        &self,
        configuration: &Configuration,
        may_fail: bool,
    ) -> Option<MadePlan> {
        let number = self.next_number();
        let scenario = self.clone();
        let files: Memory = [("main.tf", configuration.text())].into_iter().collect();
        let name = format!("plan {number}");
        if self.scheduler.lock().trace.is_kept() {
            self.log(format_args!("{name} is of\n{}", configuration.text()));
        }
        let work = move |process| async move { scenario.make_plan(process, number, files).await };
        match self.scheduler.run(name.clone(), may_fail, work).await {
            Ended::With(Ok(made_plan)) => {
                self.log(format_args!(
                    "{name} is {}: {}",
                    made_plan.saved.id,
                    summary(&made_plan.saved)
                ));
                let changes = made_plan.changes.clone();
                self.scheduler.lock().world.things.changed_by.insert(number, changes);
                self.show_to_strangers(&made_plan.saved);
                self.plans.lock().unwrap_or_else(PoisonError::into_inner).push(made_plan.clone());
                Some(made_plan)
            }
            Ended::With(Err(reason)) => {
                self.log(format_args!("{name} fails: {reason}"));
                None
            }
            Ended::Killed => None,
            Ended::Panicked(reason) => {
                self.violated(format!("Panicked: {name}: {reason}"));
                None
            }
        }
    }

    fn show_to_strangers(&self, saved: &SavedPlan) {
        let world = &mut self.scheduler.lock().world;
        for change in &saved.plan.changes.resources {
            let is_new = change.before.is_null() && &*change.address.resource.ty == NAMED;
            if is_new && let Some(planned) = facts(&change.after) {
                world.strangers.before_apply(&planned, world.now);
            }
        }
    }

    /// Leaves an interrupted apply alone for a while, if the focus asks for that.
    async fn stay_away(&self, dice: &mut Dice) {
        if let Some(absence) = self.focus.absence(dice) {
            self.scheduler.sleep(OUTSIDE, absence).await;
        }
    }

    async fn make_plan(
        self,
        process: ProcessId,
        number: PlanNumber,
        files: Memory,
    ) -> Result<MadePlan, String> {
        let context = new_context(&self.scheduler, process, None, &self.process_config, files)
            .map_err(|error| error.to_string())?;
        let source = read_source(&context)?;
        let request = PlanRequest {
            source,
            variables: Variables::new(),
            options: PlanOptions::default(),
            new_estate: NewEstate::NotDeclared,
            missing_estate: MissingEstate::Create,
            expiry: self.expiry,
            refresh: RefreshSettings::WITHOUT_INDEX,
            suspected_drift: SuspectedDrift::default(),
            commit: None,
        };
        let outcome = handlers::plan::plan(&context, request, PlanKind::Ordinary)
            .await
            .map_err(|error| error.to_string())?;
        if outcome.diagnostics.has_errors() || !outcome.saved.plan.complete {
            let errors: Vec<String> = outcome
                .diagnostics
                .iter()
                .filter(|diagnostic| diagnostic.is_error())
                .map(|error| format!("{}: {}", error.summary, error.detail))
                .collect();
            return Err(errors.join("; "));
        }
        let encoded = outcome.saved.encode(&key()).await.map_err(|error| error.to_string())?;
        let bytes = encoded.bytes.to_vec().into();
        let label = |value: &Value| {
            value.attribute("label").and_then(|label| label.as_str().map(str::to_owned))
        };
        let mut labels = BTreeMap::new();
        let mut changes = BTreeSet::new();
        for change in &outcome.saved.plan.changes.resources {
            if !outcome.saved.write_set.contains_key(&change.address) {
                continue;
            }
            for value in [&change.before, &change.after] {
                if let Some(label) = label(value) {
                    changes.insert(label.clone());
                    labels.insert(change.address.clone(), label);
                }
            }
        }
        let made_at = self.scheduler.lock().world.storage.history.len();
        let saved = Arc::new(outcome.saved);
        Ok(MadePlan { number, saved, bytes, made_at, labels, changes })
    }

    /// Applies a plan in one invocation.
    pub(crate) async fn apply(
        &self,
        made_plan: &MadePlan,
        name: &str,
        may_fail: bool,
        dice: &mut Dice,
    ) -> Invoked {
        // The slice is rolled even if it is not used, so that seeds keep their meaning.
        let rolled_slice = dice.happens(400).then(|| seconds(8) + dice.time(seconds(40)));
        let slice = if may_fail { rolled_slice } else { None };
        let interrupted = if may_fail { Interrupts::rolled(dice, self.focus) } else { None };
        let run = RunId::from_stored(format!("run-{}-{:04x}", made_plan.number, dice.below(65536)));
        let scenario = self.clone();
        let plan = made_plan.clone();
        let work = move |process| async move {
            scenario.apply_in(process, plan, run, slice, interrupted).await
        };
        match self.scheduler.run(name.to_owned(), may_fail, work).await {
            Ended::With((invoked, words)) => {
                self.log(format_args!("{name} ends: {words}"));
                invoked
            }
            Ended::Killed => Invoked::Killed,
            Ended::Panicked(reason) => {
                self.violated(format!("Panicked: {name}: {reason}"));
                Invoked::Over
            }
        }
    }

    async fn apply_in(
        self,
        process: ProcessId,
        made_plan: MadePlan,
        run: RunId,
        slice: Option<Duration>,
        interrupted: Option<Interrupts>,
    ) -> (Invoked, String) {
        let number = Some(made_plan.number);
        let context = match new_context(
            &self.scheduler,
            process,
            number,
            &self.process_config,
            Memory::default(),
        ) {
            Ok(context) => context,
            Err(e) => return (Invoked::Over, e.to_string()),
        };
        let deadline = slice.and_then(|slice| {
            let slice = SignedDuration::try_from(slice).ok()?;
            let end = context.environment.clock.now().checked_add(slice).ok()?;
            Some(Deadline { end, threshold: seconds(6) })
        });
        self.scheduler.lock().world.invocation(process).has_deadline = deadline.is_some();
        let key = key();
        let timing = CallTiming {
            started: context.environment.clock.now(),
            settings: self.process_config.durations.clone(),
            handover: seconds(20),
        };
        let request = ApplyRequest {
            plan: PlanToApply::Saved { bytes: &made_plan.bytes, verifier: &key },
            checked_out: None,
            run,
            principal: Principal::from_stored(format!("p{}", made_plan.number)),
            approved_by: None,
            deadline,
            ephemeral: Variables::new(),
            waivers: &[],
            spill: None,
            timing: Some(timing),
        };
        let stop = context.stop.clone();
        let person = self.interrupt(process, stop, interrupted);
        let outcome = tokio::select! {
            biased;
            outcome = handlers::apply::apply(&context, request, None, None) => outcome,
            () = person => return (Invoked::Over, String::new()),
        };
        // A process that was suspended past its deadline had no time to end cleanly.
        if deadline.is_some_and(|deadline| context.environment.clock.now() >= deadline.end) {
            self.scheduler.cut_off(process);
        }
        match outcome {
            Ok(outcome) => match &outcome.applied {
                Some(applied) => {
                    let errors: Vec<&str> = outcome
                        .diagnostics
                        .iter()
                        .filter(|diagnostic| diagnostic.is_error())
                        .map(|error| &*error.summary)
                        .collect();
                    let again = match applied.ending {
                        Ending::Continue => Invoked::Again,
                        Ending::Done | Ending::Interrupted => Invoked::Over,
                    };
                    (again, format!("{:?} {:?} {errors:?}", applied.ending, applied.summary))
                }
                None => {
                    let rejects: Vec<&str> = outcome
                        .verdicts
                        .iter()
                        .filter(|verdict| verdict.is_reject())
                        .map(|verdict| &*verdict.message)
                        .collect();
                    let again = if is_only_busy(&outcome.verdicts) {
                        Invoked::Again
                    } else {
                        Invoked::Over
                    };
                    (again, format!("rejected {rejects:?}"))
                }
            },
            Err(error) => {
                let again = match &error {
                    RunError::Transaction(TransactionError::Used { .. }) => Invoked::Over,
                    _ => Invoked::Again,
                };
                (again, error.to_string())
            }
        }
    }

    /// Runs one team. It plans, waits for approval, applies in as many invocations as it takes, and
    /// may then make another change.
    async fn team(self, mut configuration: Configuration, mut dice: Dice) {
        for _ in 0..self.focus.rounds() {
            self.pause(&mut dice, self.focus.pause(seconds(40))).await;
            self.work(&configuration, &mut dice).await;
            configuration = configuration.changed(&mut dice);
        }
    }

    async fn work(&self, configuration: &Configuration, dice: &mut Dice) {
        let mut last_plan = None;
        for _ in 0..3 {
            last_plan = self.plan(configuration, true).await;
            if last_plan.is_some() {
                break;
            }
        }
        let Some(made_plan) = last_plan else { return };
        self.pause(dice, self.focus.pause(seconds(60))).await;
        for attempt in 1..=6 {
            let name = format!("apply {}.{attempt}", made_plan.number);
            let invoked = if dice.happens(150) {
                let mut first_dice = dice.fork();
                let mut right = dice.fork();
                let first_name = format!("{name}a");
                let other = format!("{name}b");
                let twin = async {
                    let after = right.time(seconds(10));
                    self.scheduler.sleep(OUTSIDE, after).await;
                    self.apply(&made_plan, &other, true, &mut right).await
                };
                let (first_outcome, other) =
                    tokio::join!(self.apply(&made_plan, &first_name, true, &mut first_dice), twin);
                if first_outcome == Invoked::Over || other == Invoked::Over {
                    Invoked::Over
                } else {
                    first_outcome
                }
            } else {
                self.apply(&made_plan, &name, true, dice).await
            };
            if invoked == Invoked::Killed {
                self.stay_away(dice).await;
            }
            match invoked {
                Invoked::Over => return,
                Invoked::Killed if dice.happens(300) => return,
                Invoked::Killed => self.pause(dice, seconds(90)).await,
                Invoked::Again => self.pause(dice, seconds(25)).await,
            }
        }
    }

    /// Runs the whole scenario.
    pub(crate) async fn play(self, mut dice: Dice) {
        let base = Configuration::rolled(&mut dice, self.focus);
        let faults = {
            let mut inner = self.scheduler.lock();
            let none = crate::faults::Faults::none(inner.faults.breakage());
            dice.happens(800).then(|| std::mem::replace(&mut inner.faults, none))
        };
        if let Some(faults) = faults {
            if let Some(made_plan) = self.plan(&base, false).await {
                self.apply(&made_plan, "first apply", false, &mut dice).await;
            }
            self.scheduler.lock().faults = faults;
        }
        if self.focus == Focus::Names {
            self.scheduler.lock().world.strangers.start();
        }
        let mut teams = Vec::new();
        let mut last = base.clone();
        for _ in 0..self.focus.teams(&mut dice) {
            let from = if dice.happens(700) { &base } else { &last };
            last = from.changed(&mut dice);
            teams.push(tokio::task::spawn_local(self.clone().team(last.clone(), dice.fork())));
        }
        if dice.happens(300) {
            teams.push(tokio::task::spawn_local(self.clone().operator(base.clone(), dice.fork())));
        }
        for team in teams {
            if let Err(error) = team.await {
                self.violated(format!("Panicked: a team: {error}"));
            }
        }
        self.scheduler.heal();
        self.recover(&last, &mut dice).await;
    }
}

pub(crate) fn read_source(context: &handlers::OperationContext) -> Result<Source, String> {
    let (source, diagnostics) =
        source::read(&LoadInputs::new(&*context.environment.files), Modules::All, Queries::Ignored);
    if diagnostics.has_errors() {
        let errors: Vec<String> =
            diagnostics.iter().map(|diagnostic| diagnostic.summary.clone()).collect();
        return Err(errors.join("; "));
    }
    Ok(source)
}

pub(crate) fn summary(saved: &SavedPlan) -> String {
    let changes = saved
        .plan
        .changes
        .resources
        .iter()
        .filter(|change| change.action != engine_model::plan::changes::Action::NoOp);
    let mut words: Vec<String> = changes
        .map(|change| match &change.deposed {
            Some(key) => format!("{:?} {} deposed {key}", change.action, change.address),
            None => format!("{:?} {}", change.action, change.address),
        })
        .collect();
    words.extend(saved.plan.moves.iter().map(|(now, was)| format!("move {was} to {now}")));
    let reads: Vec<String> = saved.read_set.keys().map(ToString::to_string).collect();
    if !reads.is_empty() {
        words.push(format!("reading {}", reads.join(", ")));
    }
    if words.is_empty() { "no changes".to_owned() } else { words.join(", ") }
}
