//! The scheduler. Every request to the store or a provider, and every sleep, waits for it. When all
//! tasks are blocked, it lets one proceed, chosen by the seed. Simulated time advances only here.

use crate::dice::Dice;
use crate::faults::Faults;
use crate::process_id::{OUTSIDE, ProcessId};
use crate::request::{Kind, Request, Stage, Typed};
use crate::time::clocks_stand;
use crate::trace::Trace;
use crate::world::World;
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;

/// How a process ended.
#[derive(Debug)]
pub enum Ended<T> {
    /// It returned this value.
    With(T),
    /// It was killed.
    Killed,
    /// It panicked, which is always a bug.
    Panicked(String),
}

/// The result of one scheduler step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// A request, a sleeper or a fault was processed.
    Taken,
    /// No request is pending, and no process is sleeping.
    NothingToDo,
}

/// A shared handle to the scheduler.
#[derive(Clone)]
pub struct Scheduler(Arc<Mutex<Inner>>);

/// The scheduler's state.
pub struct Inner {
    /// The simulated cloud, stores and time.
    pub world: World,
    /// The rates of injected faults.
    pub faults: Faults,
    /// The log of events.
    pub trace: Trace,
    dice: Dice,
    requests: Vec<Request>,
    sleepers: Vec<Sleeper>,
    processes: BTreeMap<ProcessId, Process>,
    next: usize,
    returned_results: Vec<(ProcessId, String)>,
    /// A process that the next step kills.
    doomed: Option<ProcessId>,
}

struct Process {
    name: String,
    running: bool,
    killed: bool,
    /// It abandoned its calls at its deadline, as if it had been killed.
    cut_off: bool,
    may_fail: bool,
    abort: Option<AbortHandle>,
    frozen_until: Duration,
    frozen_for: Duration,
    /// How far its clock is ahead, in milliseconds. The offset is at most half of the allowed skew.
    ahead: i64,
}

struct Sleeper {
    process: ProcessId,
    until: Duration,
    wake: Option<oneshot::Sender<()>>,
}

/// The longest time that a delayed or repeated write takes to arrive.
const LONG_DELAY: Duration = Duration::from_secs(150);

impl Scheduler {
    #[must_use]
    pub fn new(world: World, faults: Faults, dice: Dice, trace: Trace) -> Self {
        let outside = Process {
            name: "outside".to_owned(),
            running: true,
            killed: false,
            cut_off: false,
            may_fail: false,
            abort: None,
            frozen_until: Duration::ZERO,
            frozen_for: Duration::ZERO,
            ahead: 0,
        };
        Self(Arc::new(Mutex::new(Inner {
            world,
            faults,
            trace,
            dice,
            requests: Vec::new(),
            sleepers: Vec::new(),
            processes: [(OUTSIDE, outside)].into(),
            next: 1,
            returned_results: Vec::new(),
            doomed: None,
        })))
    }

    /// Locks the scheduler's state.
    pub fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a request and waits for its response. `perform` has the effect when the scheduler
    /// picks the request, and may run twice. `answer` builds the response from its result. `lost`
    /// is returned if no response arrives.
    pub async fn send_request<E: Send + 'static, T: Send + 'static>(
        &self,
        process: ProcessId,
        kind: Kind,
        description: String,
        perform: impl FnMut(&mut World) -> (E, String) + Send + 'static,
        answer: impl FnOnce(E, &mut World) -> T + Send + 'static,
        lost: T,
    ) -> T {
        let (sender, receiver) = oneshot::channel();
        {
            let mut inner = self.lock();
            let now = inner.world.now;
            let lands_by = now + inner.world.longest_call;
            inner.requests.push(Request {
                process,
                kind,
                what: description,
                stage: Stage::Sent,
                not_before: now,
                lands_by,
                delayed: false,
                again: false,
                exchange: Box::new(Typed::new(perform, answer, lost, sender)),
            });
        }
        match receiver.await {
            Ok(answer) => answer,
            // Its process is gone.
            Err(_) => std::future::pending().await,
        }
    }

    /// Sleeps in simulated time.
    pub async fn sleep(&self, process: ProcessId, time: Duration) {
        let (sender, receiver) = oneshot::channel();
        {
            let mut inner = self.lock();
            let until = inner.world.now + time.max(Duration::from_millis(1));
            inner.sleepers.push(Sleeper { process, until, wake: Some(sender) });
        }
        if receiver.await.is_err() {
            std::future::pending().await
        }
    }

    /// The time now, since the simulation began.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.lock().world.now
    }

    /// A process's wall clock, in milliseconds since the simulation began.
    #[must_use]
    pub fn wall(&self, process: ProcessId) -> i64 {
        let inner = self.lock();
        let ahead = inner.processes.get(&process).map_or(0, |process| process.ahead);
        let now = inner.world.now.saturating_sub(inner.stopped_for(process));
        i64::try_from(now.as_millis()).unwrap_or(i64::MAX).saturating_add(ahead)
    }

    /// A process's monotonic clock.
    #[must_use]
    pub fn elapsed(&self, process: ProcessId) -> Duration {
        let inner = self.lock();
        inner.world.now.saturating_sub(inner.stopped_for(process))
    }

    /// An independent random generator for a process.
    #[must_use]
    pub fn dice(&self) -> Dice {
        self.lock().dice.fork()
    }

    /// Runs a process to its end.
    pub async fn run<T, F>(
        &self,
        name: String,
        may_fail: bool,
        work: impl FnOnce(ProcessId) -> F,
    ) -> Ended<T>
    where
        T: 'static,
        F: Future<Output = T> + 'static,
    {
        let id = {
            let mut inner = self.lock();
            let id = ProcessId(inner.next);
            inner.next += 1;
            let half = i64::try_from(inner.world.skew.as_millis()).unwrap_or(0) / 2;
            let ahead = match half {
                0 => 0,
                half => {
                    let width = usize::try_from(2 * half + 1).unwrap_or(1);
                    i64::try_from(inner.dice.below(width)).unwrap_or(0) - half
                }
            };
            let now = inner.world.now;
            inner.trace.log(now, format_args!("{name} begins, its clock {ahead} ms ahead"));
            let process = Process {
                name,
                running: true,
                killed: false,
                cut_off: false,
                may_fail,
                abort: None,
                frozen_until: Duration::ZERO,
                frozen_for: Duration::ZERO,
                ahead,
            };
            inner.processes.insert(id, process);
            id
        };
        let running = tokio::task::spawn_local(work(id));
        if let Some(process) = self.lock().processes.get_mut(&id) {
            process.abort = Some(running.abort_handle());
        }
        let ended = match running.await {
            Ok(result) => Ended::With(result),
            Err(error) if error.is_cancelled() => Ended::Killed,
            Err(error) => {
                let panic = error.into_panic();
                let text = panic
                    .downcast_ref::<String>()
                    .cloned()
                    .or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
                Ended::Panicked(text.unwrap_or_default())
            }
        };
        self.lock().clean_up_process(id);
        ended
    }

    /// Asks a process's provider to cancel its calls. Most of those that are only slow then respond
    /// soon.
    pub fn hurry(&self, process: ProcessId) {
        let mut inner = self.lock();
        let now = inner.world.now;
        let Inner { requests, dice, world, .. } = &mut *inner;
        let invocation = world.invocation(process);
        let is_too_soon = invocation.stop_requests == 1 && !invocation.has_deadline;
        if is_too_soon
            && requests
                .iter()
                .any(|request| request.process == process && request.is_awaited_call())
        {
            let violation = "CancelledEarly: the first request to stop cancels a call";
            world.things.violations.push(violation.to_owned());
        }
        for request in requests.iter_mut() {
            let waits = request.stage == Stage::Answered && request.not_before > now;
            if request.process == process
                && request.kind == Kind::Call
                && waits
                && dice.happens(700)
            {
                request.not_before = now + dice.time(Duration::from_millis(500));
            }
        }
    }

    /// Stops injecting faults, and wakes all suspended processes.
    pub fn heal(&self) {
        let mut inner = self.lock();
        inner.faults = Faults::none(inner.faults.breakage());
        inner.world.heal();
        for process in inner.processes.values_mut() {
            process.frozen_until = Duration::ZERO;
        }
        let now = inner.world.now;
        inner.trace.log(now, format_args!("all trouble ends"));
    }

    /// Records that a provider returned a result to a process. `stamp` identifies the result.
    pub fn record_result(&self, process: ProcessId, stamp: String) {
        self.lock().returned_results.push((process, stamp));
    }

    /// Records that a process abandoned its calls at its deadline.
    pub fn cut_off(&self, process: ProcessId) {
        if let Some(process) = self.lock().processes.get_mut(&process) {
            process.cut_off = true;
        }
    }

    /// The stamps of the results that were returned to processes which were not killed and did not
    /// abandon their calls.
    #[must_use]
    pub fn results_of_survivors(&self) -> Vec<String> {
        let inner = self.lock();
        let lived =
            |id| inner.processes.get(id).is_some_and(|process| !process.killed && !process.cut_off);
        inner
            .returned_results
            .iter()
            .filter(|(id, _)| lived(id))
            .map(|(_, stamp)| stamp.clone())
            .collect()
    }

    /// Processes one event, and advances the time.
    pub fn step(&self) -> Step {
        let mut inner = self.lock();
        if inner.inject_faults() {
            return Step::Taken;
        }
        loop {
            let ready = inner.ready();
            if let Some(&choice) = inner.dice.pick(&ready) {
                match choice {
                    Choice::Request(index) => inner.advance(index),
                    Choice::Sleeper(index) => {
                        let mut sleeper = inner.sleepers.swap_remove(index);
                        if let Some(wake) = sleeper.wake.take() {
                            let _ = wake.send(());
                        }
                    }
                }
                let passes = inner.dice.time(Duration::from_millis(60));
                let until = inner.world.now + passes;
                inner.pass(until);
                return Step::Taken;
            }
            match inner.next_moment() {
                Some(moment) => inner.pass(moment),
                None => return Step::NothingToDo,
            }
        }
    }
}

#[derive(Clone, Copy)]
enum Choice {
    Request(usize),
    Sleeper(usize),
}

impl Inner {
    fn is_frozen(&self, process: ProcessId) -> bool {
        self.processes.get(&process).is_some_and(|process| process.frozen_until > self.world.now)
    }

    /// How long the clock of a process has stood still.
    fn stopped_for(&self, process: ProcessId) -> Duration {
        if clocks_stand(self.faults.breakage()) {
            self.processes.get(&process).map_or(Duration::ZERO, |process| process.frozen_for)
        } else {
            Duration::ZERO
        }
    }

    fn name(&self, process: ProcessId) -> String {
        self.processes.get(&process).map_or_else(String::new, |process| process.name.clone())
    }

    /// The requests and sleepers that may proceed now.
    fn ready(&self) -> Vec<Choice> {
        let now = self.world.now;
        let requests = self.requests.iter().enumerate().filter(|(_, request)| {
            let answers = request.stage == Stage::Answered;
            request.not_before <= now && !(answers && self.is_frozen(request.process))
        });
        let sleepers = self
            .sleepers
            .iter()
            .enumerate()
            .filter(|(_, sleeper)| sleeper.until <= now && !self.is_frozen(sleeper.process));
        // Sort for determinism: the order in which a process's tasks send requests depends on its
        // hash maps.
        let mut requests: Vec<(usize, &Request)> = requests.collect();
        requests.sort_by(|(_, one), (_, other)| {
            (one.process, &one.what, one.not_before).cmp(&(
                other.process,
                &other.what,
                other.not_before,
            ))
        });
        requests
            .into_iter()
            .map(|(index, _)| Choice::Request(index))
            .chain(sleepers.map(|(index, _)| Choice::Sleeper(index)))
            .collect()
    }

    /// The next time at which a request or sleeper becomes ready.
    fn next_moment(&self) -> Option<Duration> {
        let now = self.world.now;
        let after_thaw = |process: ProcessId, moment: Duration| {
            self.processes.get(&process).map_or(moment, |process| moment.max(process.frozen_until))
        };
        let requests = self.requests.iter().map(|request| match request.stage {
            Stage::Answered => after_thaw(request.process, request.not_before),
            Stage::Sent | Stage::Forgotten => request.not_before,
        });
        let sleepers =
            self.sleepers.iter().map(|sleeper| after_thaw(sleeper.process, sleeper.until));
        requests.chain(sleepers).min().map(|moment| moment.max(now + Duration::from_millis(1)))
    }

    /// Advances the time. A provider call that reaches its latest time takes effect now, or never.
    fn pass(&mut self, until: Duration) {
        while let Some(index) = self.requests.iter().position(|request| {
            let on_its_way = matches!(request.stage, Stage::Sent | Stage::Forgotten);
            request.kind == Kind::Call && on_its_way && request.lands_by < until
        }) {
            let lands_by = self.requests[index].lands_by;
            self.world.now = self.world.now.max(lands_by);
            if self.dice.happens(500) {
                self.perform(index);
            } else {
                self.trace_request(index, "never arrives");
                self.requests[index].exchange.lose();
                self.requests.swap_remove(index);
            }
        }
        let world = &mut self.world;
        world.now = world.now.max(until);
        for line in world.strangers.act(&mut world.things, world.now) {
            self.trace.log(world.now, format_args!("{line}"));
        }
    }

    fn trace_request(&mut self, index: usize, words: &str) {
        let request = &self.requests[index];
        let name = self.processes.get(&request.process).map_or("", |process| &process.name);
        self.trace.log(self.world.now, format_args!("{name}: {}: {words}", request.what));
    }

    /// Performs a request. The response is dropped if its sender no longer waits.
    fn perform(&mut self, index: usize) {
        let Self { requests, world, .. } = self;
        let words = requests[index].exchange.perform(world);
        let slow = world.slow_until.take();
        self.trace_request(index, &words);
        let request = &mut self.requests[index];
        match request.stage {
            Stage::Forgotten => {
                self.requests.swap_remove(index);
            }
            Stage::Sent | Stage::Answered => {
                request.stage = Stage::Answered;
                request.not_before = slow.unwrap_or(self.world.now);
                let process = request.process;
                let kind = request.kind;
                let announced = std::mem::take(&mut self.world.storage.announced);
                let at_call = kind == Kind::Call || (kind == Kind::Write && announced);
                let may_fail = self.processes.get(&process).is_some_and(|process| process.may_fail);
                if at_call && may_fail && self.dice.happens(self.faults.suspended_at_call) {
                    self.suspend(process);
                }
                if at_call && may_fail && self.dice.happens(self.faults.killed_at_call) {
                    self.doomed = Some(process);
                }
            }
        }
    }

    fn advance(&mut self, index: usize) {
        let now = self.world.now;
        let request = &mut self.requests[index];
        match request.stage {
            Stage::Forgotten => return self.perform(index),
            Stage::Answered => {
                request.exchange.answer(&mut self.world);
                if request.again {
                    request.stage = Stage::Forgotten;
                    request.again = false;
                    request.not_before = now + self.dice.time(LONG_DELAY);
                } else {
                    self.requests.swap_remove(index);
                }
                return;
            }
            Stage::Sent => {}
        }
        let faults = &self.faults;
        let dice = &mut self.dice;
        match request.kind {
            Kind::Read if dice.happens(faults.read_fails) => {
                request.exchange.lose();
                self.trace_request(index, "fails");
                self.requests.swap_remove(index);
            }
            Kind::Read => self.perform(index),
            Kind::Write if dice.happens(faults.request_lost) => {
                request.exchange.lose();
                self.trace_request(index, "is lost on the way");
                self.requests.swap_remove(index);
            }
            Kind::Write if dice.happens(faults.answer_lost) => {
                request.exchange.lose();
                request.stage = Stage::Forgotten;
                self.trace_request(index, "its answer will be lost");
                self.perform(index);
            }
            Kind::Write if dice.happens(faults.write_delayed) => {
                request.exchange.lose();
                request.stage = Stage::Forgotten;
                request.not_before = now + dice.time(LONG_DELAY);
                self.trace_request(index, "is delayed, and given up");
            }
            Kind::Write if dice.happens(faults.write_repeated) => {
                let at_once = dice.happens(500);
                self.trace_request(index, "is sent twice");
                self.perform(index);
                if at_once {
                    // The sender sees the second response.
                    self.perform(index);
                } else {
                    self.requests[index].again = true;
                }
            }
            Kind::Write => self.perform(index),
            Kind::Call if dice.happens(faults.call_dies) => {
                request.exchange.lose();
                request.stage = Stage::Forgotten;
                let time_left = request.lands_by.saturating_sub(now);
                request.not_before = now + dice.time(time_left);
                let arrives = dice.happens(600);
                self.trace_request(index, "the provider dies");
                if !arrives {
                    self.requests.swap_remove(index);
                }
            }
            Kind::Call if !request.delayed && dice.happens(faults.call_delayed) => {
                request.delayed = true;
                let time_left = request.lands_by.saturating_sub(now);
                request.not_before = now + dice.time(time_left);
            }
            Kind::Call => self.perform(index),
        }
    }

    /// Randomly kills or suspends a process, or changes an object by hand. Returns whether a
    /// process was killed.
    fn inject_faults(&mut self) -> bool {
        let Faults { killed, suspended, by_hand, .. } = self.faults;
        let doomed = self.doomed.take();
        if let Some(victim) = doomed.or_else(|| self.dice.happens(killed).then(|| self.victim())?) {
            let now = self.world.now;
            let name = self.name(victim);
            self.trace.log(now, format_args!("{name} is killed"));
            if let Some(process) = self.processes.get_mut(&victim) {
                process.killed = true;
                if let Some(abort) = process.abort.take() {
                    abort.abort();
                }
            }
            self.clean_up_process(victim);
            return true;
        }
        if self.dice.happens(suspended)
            && let Some(victim) = self.victim()
        {
            self.suspend(victim);
        }
        if self.dice.happens(by_hand)
            && let Some(words) = self.world.change_by_hand()
        {
            self.trace.log(self.world.now, format_args!("by hand: {words}"));
        }
        false
    }

    fn suspend(&mut self, victim: ProcessId) {
        let time = self.dice.time(self.world.longest_suspension);
        let now = self.world.now;
        let until = now + time;
        let name = self.name(victim);
        let seconds = time.as_secs();
        self.trace.log(now, format_args!("{name} is suspended for {seconds} s"));
        if let Some(process) = self.processes.get_mut(&victim) {
            process.frozen_for += until.saturating_sub(process.frozen_until.max(now));
            process.frozen_until = until.max(process.frozen_until);
        }
    }

    fn victim(&mut self) -> Option<ProcessId> {
        let running: Vec<ProcessId> = self
            .processes
            .iter()
            .filter(|(_, process)| process.running && process.may_fail)
            .map(|(id, _)| *id)
            .collect();
        self.dice.pick(&running).copied()
    }

    /// Cleans up after a process has ended. Requests that it has already sent may still arrive.
    fn clean_up_process(&mut self, process: ProcessId) {
        let Some(entry) = self.processes.get_mut(&process) else { return };
        if !entry.running {
            return;
        }
        entry.running = false;
        self.sleepers.retain(|sleeper| sleeper.process != process);
        let now = self.world.now;
        let dice = &mut self.dice;
        self.requests.retain_mut(|request| {
            if request.process != process || request.stage == Stage::Forgotten {
                return true;
            }
            let repeated = std::mem::take(&mut request.again);
            let sent = request.stage == Stage::Sent;
            let arrives = match request.kind {
                Kind::Read => false,
                Kind::Write => (sent && dice.happens(500)) || repeated,
                Kind::Call => sent && dice.happens(600),
            };
            let latest = match request.kind {
                Kind::Call => request.lands_by.saturating_sub(now),
                Kind::Read | Kind::Write => LONG_DELAY,
            };
            request.stage = Stage::Forgotten;
            request.not_before = now + dice.time(latest);
            arrives
        });
    }
}
