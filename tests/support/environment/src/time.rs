//! Simulated time, which jumps to the next timer whenever all tasks wait.

use engine_model::environment::clock::Clock;
use jiff::Timestamp;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::runtime::{Builder, Handle, LocalOptions};
use tokio::sync::oneshot;

const START: Timestamp = Timestamp::constant(1_767_225_600, 0);
/// In an unoptimized build, a step needs more stack than a test thread has.
const STACK: usize = 32 << 20;

/// A clock for the tasks of [`Time::run`]. Clones are the same clock.
#[derive(Clone, Default)]
pub struct Time(Arc<Mutex<Timers>>);

#[derive(Default)]
struct Timers {
    now: Duration,
    due: BTreeMap<Duration, Vec<oneshot::Sender<()>>>,
}

impl Time {
    /// Runs a future, and the tasks that it spawns, on this thread.
    pub fn run<T: 'static>(&self, work: impl Future<Output = T> + 'static) -> T {
        let time = self.clone();
        let runtime = Builder::new_current_thread()
            .enable_time()
            .max_blocking_threads(1)
            .thread_stack_size(STACK)
            .on_thread_park(move || time.advance_if_idle())
            .build_local(LocalOptions::default())
            .unwrap();
        let task = runtime.spawn_local(work);
        stacker::grow(STACK, || runtime.block_on(task)).unwrap()
    }

    fn advance_if_idle(&self) {
        // Work on the one blocking thread takes no simulated time, and may wake a task.
        let (finished, has_finished) = std::sync::mpsc::channel();
        tokio::task::spawn_blocking(move || finished.send(()));
        has_finished.recv().unwrap();
        let mut is_woken = Handle::current().metrics().global_queue_depth() > 0;
        let mut timers = self.0.lock().unwrap();
        while !is_woken && let Some((time, sleepers)) = timers.due.pop_first() {
            timers.now = time;
            for sleeper in sleepers {
                is_woken |= sleeper.send(()).is_ok();
            }
        }
    }
}

impl Clock for Time {
    fn now(&self) -> Timestamp {
        START + self.elapsed()
    }

    fn elapsed(&self) -> Duration {
        self.0.lock().unwrap().now
    }

    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let time = self.clone();
        Box::pin(async move {
            let (sleeper, woken) = oneshot::channel();
            let end = time.elapsed().saturating_add(duration);
            time.0.lock().unwrap().due.entry(end).or_default().push(sleeper);
            woken.await.unwrap();
        })
    }
}
