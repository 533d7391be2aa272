//! Builds the context of a simulated process: its clock, randomness, stores and providers.

use crate::dice::Dice;
use crate::process_id::ProcessId;
use crate::provider::simulated_providers;
use crate::scheduler::Scheduler;
use crate::store::SimulatedStore;
use crate::thing::PlanNumber;
use crate::time::BEGINNING;
use engine_model::durations::DurationSettings;
use engine_model::environment::Environment;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use engine_model::environment::stop::Stop;
use engine_model::record_format::key::EstateName;
use engine_model::transaction_config::TransactionConfig;
use engine_model::turns::TurnPolicy;
use engine_transaction::estate::Estate;
use handlers::OperationContext;
use jiff::{SignedDuration, Timestamp};
use language::files::Memory;
use records::{BulkRead, StoreError};
use std::collections::BTreeMap;
use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

struct SimulatedClock {
    scheduler: Scheduler,
    process: ProcessId,
}

impl Clock for SimulatedClock {
    fn now(&self) -> Timestamp {
        let begun = Timestamp::from_second(BEGINNING).unwrap_or(Timestamp::UNIX_EPOCH);
        let since = SignedDuration::from_millis(self.scheduler.wall(self.process));
        begun.checked_add(since).unwrap_or(Timestamp::MAX)
    }
    fn elapsed(&self) -> Duration {
        self.scheduler.elapsed(self.process)
    }
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let scheduler = self.scheduler.clone();
        let process = self.process;
        Box::pin(async move { scheduler.sleep(process, duration).await })
    }
}

struct SimulatedRandom(Mutex<Dice>);

impl Random for SimulatedRandom {
    fn fill(&self, bytes: &mut [u8]) {
        let mut dice = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for part in bytes.chunks_mut(8) {
            let roll = dice.roll().to_le_bytes();
            for (byte, roll) in part.iter_mut().zip(roll) {
                *byte = roll;
            }
        }
    }
}

/// The settings that all processes of a simulation share.
#[derive(Clone)]
pub struct ProcessConfig {
    /// The timeouts and limits of transactions.
    pub terms: TransactionConfig,
    /// Whether the store reads records in bulk or one by one.
    pub bulk_read: BulkRead,
    /// How many instances are worked on at once.
    pub parallelism: usize,
    /// The configured estimates of provider calls.
    pub durations: DurationSettings,
    /// Which applies run one at a time.
    pub turns: TurnPolicy,
}

/// The context in which a simulated process runs operations.
///
/// # Errors
/// Never, because the estate's name is a valid constant.
pub fn new_context(
    scheduler: &Scheduler,
    process: ProcessId,
    plan: Option<PlanNumber>,
    process_config: &ProcessConfig,
    files: Memory,
) -> Result<OperationContext, StoreError> {
    let clock: Arc<dyn Clock> = Arc::new(SimulatedClock { scheduler: scheduler.clone(), process });
    let random: Arc<dyn Random> = Arc::new(SimulatedRandom(Mutex::new(scheduler.dice())));
    let store = SimulatedStore::new(scheduler.clone(), process, process_config.bulk_read);
    let name = EstateName::new("e").map_err(|_| StoreError::RootMissing { root: "e".into() })?;
    let estate = Estate::open(Arc::new(store.clone()), "", name, clock.clone(), random.clone())?;
    let estate = estate.with_artifacts(Arc::new(store)).taking_turns(process_config.turns);
    let providers = simulated_providers(scheduler.clone(), process, plan, random.clone());
    let environment = Environment {
        files: Arc::new(files),
        working_directory: PathBuf::from("/"),
        process_directories: None,
        home_directory: None,
        clock,
        random,
        providers: Arc::new(providers),
        hooks: Vec::new(),
        parallelism: process_config.parallelism,
        workspace: "default".into(),
    };
    Ok(OperationContext {
        estate,
        contract: None,
        environment,
        stop: Stop::new(),
        terms: process_config.terms,
        locked: BTreeMap::new(),
    })
}
