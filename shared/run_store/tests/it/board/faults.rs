//! The processes of the search. Their requests are slow, fail, lose their responses or arrive late,
//! their clocks are wrong, and they die.

use super::dice::Dice;
use super::oracle::Oracle;
use bytes::Bytes;
use engine_model::environment::clock::Clock;
use jiff::{SignedDuration, Timestamp};
use records::{Key, MemoryStore, RecordStore, StoreError, Version};
use run_store::board::{BoardError, BoardStore};
use run_store::keys;
use run_store::states::RunStates;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::time::Time;
use test_kit::HookedStore;
use tokio::sync::Notify;

const MAX_ATTEMPTS: usize = 200;
/// In milliseconds. It outlasts a turn and an inbox.
const STALL: u64 = 90_000;

pub(super) struct World {
    pub(super) dice: Arc<Dice>,
    pub(super) time: Time,
    pub(super) oracle: Mutex<Oracle>,
    records: Arc<MemoryStore>,
    /// In milliseconds.
    latency: u64,
    /// The chance of each kind of fault in a request, in percent.
    fault_chance: u64,
    /// How many milliseconds a clock may be wrong.
    skew: u64,
}

impl World {
    pub(super) fn new(seed: u64, time: Time) -> World {
        let dice = Arc::new(Dice::new(seed));
        World {
            time,
            oracle: Mutex::default(),
            records: Arc::default(),
            latency: dice.pick(&[10, 50, 400]),
            fault_chance: dice.pick(&[0, 1, 3, 6]),
            skew: dice.pick(&[0, 100, 10_000, 100_000]),
            dice,
        }
    }

    pub(super) fn has_fault(&self) -> bool {
        self.dice.percent(self.fault_chance)
    }

    /// Access to the store that takes no time, and never fails.
    pub(super) fn reliable_states(&self) -> RunStates {
        RunStates::new(self.records.clone(), Arc::new(self.time.clone()), self.dice.clone())
    }

    /// Runs a step in new processes until it succeeds, as Step Functions and the API's client do.
    pub(super) async fn retry<T>(
        self: &Arc<World>,
        step: impl AsyncFn(BoardStore<'_>, &Process) -> Result<T, BoardError>,
    ) -> T {
        for _ in 0..MAX_ATTEMPTS {
            let process = Process { world: self.clone(), death: Arc::default() };
            let states = process.states();
            tokio::select! {
                biased;
                () = process.death.notified() => {}
                result = step(BoardStore::new(&states), &process) => match result {
                    Ok(value) => return value,
                    Err(BoardError::Store(_) | BoardError::Contended) => {}
                    Err(error) => panic!("{error}"),
                },
            }
            self.time.sleep(self.dice.time(3000)).await;
        }
        panic!("a step never succeeds");
    }

    async fn put(&self, key: &Key, body: Bytes, expected: &Version) -> Result<Version, StoreError> {
        let version = self.records.put_if_version(key, body, expected).await?;
        if *key == keys::board()? {
            let board = BoardStore::new(&self.reliable_states()).read().await.unwrap();
            self.oracle.lock().unwrap().stored(&board);
        }
        Ok(version)
    }
}

#[derive(Clone)]
pub(super) struct Process {
    world: Arc<World>,
    death: Arc<Notify>,
}

impl Process {
    fn states(&self) -> RunStates {
        let world = &self.world;
        let sending = self.clone();
        let receiving = self.clone();
        let writing = self.clone();
        let store = HookedStore::new(world.records.clone())
            .before(move |_| sending.clone().send())
            .after(move |_, _| receiving.clone().travel())
            .on_put(move |key, body, expected| writing.clone().put(key, body, expected));
        let error = world.dice.below(2 * world.skew + 1).cast_signed() - world.skew.cast_signed();
        let clock = WrongClock(world.time.clone(), SignedDuration::from_millis(error));
        RunStates::new(Arc::new(store), Arc::new(clock), world.dice.clone())
    }

    /// A request or a response is under way. The process may die meanwhile.
    pub(super) async fn travel(self) {
        let world = &self.world;
        let is_stalled = world.has_fault() && world.dice.percent(20);
        world.time.sleep(world.dice.time(if is_stalled { STALL } else { world.latency })).await;
        if world.has_fault() && world.dice.percent(50) {
            self.death.notify_one();
            std::future::pending().await
        }
    }

    async fn send(self) -> Result<(), StoreError> {
        self.clone().travel().await;
        if self.world.has_fault() { Err(unanswered(keys::board()?)) } else { Ok(()) }
    }

    async fn put(self, key: Key, body: Bytes, expected: Version) -> Result<Version, StoreError> {
        let world = self.world;
        if world.has_fault() {
            let error = unanswered(key.clone());
            tokio::spawn(async move {
                world.time.sleep(world.dice.time(5000)).await;
                drop(world.put(&key, body, &expected).await);
            });
            return Err(error);
        }
        let result = world.put(&key, body, &expected).await;
        if world.has_fault() { Err(unanswered(key)) } else { result }
    }
}

fn unanswered(key: Key) -> StoreError {
    StoreError::Unanswered { key, source: None }
}

struct WrongClock(Time, SignedDuration);

impl Clock for WrongClock {
    fn now(&self) -> Timestamp {
        self.0.now() + self.1
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }

    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        self.0.sleep(duration)
    }
}
