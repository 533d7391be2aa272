//! Decides how many refreshes may run at once, from how long they take. The number for one service
//! is its *window*.
//!
//! A provider does not report throttling. It waits a second or more and retries, so a throttled
//! read is one that takes that much longer than the quickest read of its type. The total grows
//! while reads are quick. After a provider configuration's first slow read, each of its services
//! has a window of its own, which shrinks quickly and grows slowly, as TCP's does.

use engine_model::hashing::{HashMap, HashSet};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use values::address::ProviderConfigAddress;

const MIN_WINDOW: usize = 2;
const MAX_WINDOW: usize = 32;
/// The total grows by one for this many quick reads.
const QUICK_READS_PER_STEP: usize = 2;
/// A slow read divides the window by this.
const REDUCTION: usize = 3;
/// A read that has run this much longer than expected is probably being retried.
const SLOW: Duration = Duration::from_millis(700);
/// A read that has run this much longer than expected may be waiting for a retry.
const LATE: Duration = Duration::from_millis(150);
/// The total does not grow while more than one read in this many is late.
const LATE_SHARE: usize = 8;
/// After this many slow reads at the smallest window, concurrency is not what makes them slow.
const MAX_UNEXPLAINED_SLOW_READS: usize = 2;

type Service = (ProviderConfigAddress, Arc<str>);

pub(super) struct Read {
    pub(super) service: Service,
    pub(super) ty: Arc<str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct ReadId(u64);

pub(super) struct Windows {
    /// The least total.
    parallelism: usize,
    /// The total that an earlier plan has reached.
    earlier: usize,
    maximum: usize,
    /// The quick reads that count towards the total.
    quick: usize,
    services: HashMap<Service, ServiceState>,
    /// The provider configurations that have had a slow read.
    slowed: HashSet<ProviderConfigAddress>,
    waiting: BTreeMap<ReadId, Read>,
    running: BTreeMap<ReadId, Running>,
    next_id: u64,
}

struct ServiceState {
    window: Window,
    running: usize,
    /// The shortest read of each type.
    quickest: HashMap<Arc<str>, Duration>,
}

#[derive(Clone, Copy)]
enum Window {
    /// A share of the total.
    Shared,
    Own(OwnWindow),
    /// The parallelism, because the durations of its reads vary for other reasons.
    Fixed,
}

#[derive(Clone, Copy)]
struct OwnWindow {
    size: usize,
    /// The quick reads since the size changed.
    quick: usize,
    /// Reads that started before this say nothing about the current size.
    reduced_at: Option<Duration>,
    unexplained: usize,
}

struct Running {
    read: Read,
    started: Duration,
    is_slow: bool,
}

impl OwnWindow {
    fn with_size(size: usize) -> Window {
        Window::Own(OwnWindow { size, quick: 0, reduced_at: None, unexplained: 0 })
    }

    fn is_current(&self, started: Duration) -> bool {
        self.reduced_at.is_none_or(|reduced| started >= reduced)
    }

    fn after_slow_read(self, now: Duration) -> Window {
        let is_unexplained = self.size == MIN_WINDOW && self.reduced_at.is_some();
        match self.unexplained + usize::from(is_unexplained) {
            MAX_UNEXPLAINED_SLOW_READS => Window::Fixed,
            unexplained => Window::Own(OwnWindow {
                size: (self.size / REDUCTION).max(MIN_WINDOW),
                quick: 0,
                reduced_at: Some(now),
                unexplained,
            }),
        }
    }

    fn after_quick_read(self) -> Window {
        Window::Own(match self.quick + 1 {
            quick if quick < self.size => OwnWindow { quick, ..self },
            _ => OwnWindow { size: (self.size + 1).min(MAX_WINDOW), quick: 0, ..self },
        })
    }
}

impl Windows {
    pub(super) fn new(parallelism: usize, earlier: usize, maximum: usize) -> Windows {
        Windows {
            parallelism,
            earlier,
            maximum,
            quick: 0,
            services: HashMap::default(),
            slowed: HashSet::default(),
            waiting: BTreeMap::new(),
            running: BTreeMap::new(),
            next_id: 0,
        }
    }

    /// Adds a read that waits to start. Starting one takes time for each that waits, so add only
    /// one of each type at a time.
    pub(super) fn enqueue(&mut self, read: Read) -> ReadId {
        let window = if self.slowed.contains(&read.service.0) {
            OwnWindow::with_size(self.parallelism)
        } else {
            Window::Shared
        };
        let new = || ServiceState { window, running: 0, quickest: HashMap::default() };
        self.services.entry(read.service.clone()).or_insert_with(new);
        self.next_id += 1;
        self.waiting.insert(ReadId(self.next_id), read);
        ReadId(self.next_id)
    }

    /// Starts a waiting read of the least busy service that has room.
    pub(super) fn start_next(&mut self, now: Duration) -> Option<ReadId> {
        let total = self.running.len();
        if total >= self.maximum || self.waiting.is_empty() {
            return None;
        }
        let has_shared_room =
            total < self.parallelism || total < self.shared_total() && !self.are_many_late(now);
        let (_, id) = self
            .waiting
            .iter()
            .filter_map(|(id, read)| {
                let service = self.services.get(&read.service)?;
                let has_room = match service.window {
                    Window::Shared => has_shared_room && service.running < MAX_WINDOW,
                    Window::Own(window) => service.running < window.size,
                    Window::Fixed => service.running < self.parallelism,
                };
                // Throttling cannot be noticed before a service's first response, so it gets half a
                // share until then.
                let weight = if service.quickest.is_empty() { 2 } else { 1 };
                has_room.then_some((service.running * weight, *id))
            })
            .min()?;
        let read = self.waiting.remove(&id)?;
        self.services.get_mut(&read.service)?.running += 1;
        self.running.insert(id, Running { read, started: now, is_slow: false });
        Some(id)
    }

    fn shared_total(&self) -> usize {
        let grown = self.parallelism + self.quick / QUICK_READS_PER_STEP;
        grown.max(self.earlier).min(self.maximum)
    }

    /// The total with which the next plan may start. After a slow read, it has to grow its own.
    pub(super) fn reached(&self) -> usize {
        if self.slowed.is_empty() { self.shared_total() } else { 0 }
    }

    /// Adapts to the duration of a running read that has just ended, and to the others that have
    /// become slow.
    pub(super) fn measure(&mut self, id: ReadId, now: Duration) {
        self.reduce_for_slow_reads(now);
        let may_grow = !self.are_many_late(now);
        let Some(running) = self.running.get(&id) else { return };
        let Some(service) = self.services.get_mut(&running.read.service) else { return };
        let took = now.saturating_sub(running.started);
        let quickest = service.quickest.entry(running.read.ty.clone()).or_insert(took);
        *quickest = took.min(*quickest);
        match service.window {
            _ if running.is_slow || !may_grow => {}
            Window::Shared => self.quick += 1,
            Window::Own(window) if window.is_current(running.started) => {
                service.window = window.after_quick_read();
            }
            Window::Own(_) | Window::Fixed => {}
        }
    }

    /// Does not wait for a slow read to end: while newer reads use up the rate, its retries may
    /// never succeed.
    fn reduce_for_slow_reads(&mut self, now: Duration) {
        let is_newly_slow =
            |running: &Running| !running.is_slow && self.exceeds(running, SLOW, now);
        let slow = self.running.iter().filter(|(_, running)| is_newly_slow(running));
        for id in slow.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Some(running) = self.running.get_mut(&id) else { continue };
            running.is_slow = true;
            let key = running.read.service.clone();
            let started = running.started;
            if self.slowed.insert(key.0.clone()) {
                self.separate_services_of(&key.0);
            }
            if let Some(service) = self.services.get_mut(&key)
                && let Window::Own(window) = service.window
                && window.is_current(started)
            {
                service.window = window.after_slow_read(now);
            }
        }
    }

    /// Forgets a read, whether it waits or runs.
    pub(super) fn remove(&mut self, id: ReadId) {
        self.waiting.remove(&id);
        if let Some(running) = self.running.remove(&id)
            && let Some(service) = self.services.get_mut(&running.read.service)
        {
            service.running -= 1;
        }
    }

    /// Gives each service the window that it uses now. One that is throttled makes it likely that
    /// others are close to their limits.
    fn separate_services_of(&mut self, provider: &ProviderConfigAddress) {
        for (_, service) in self.services.iter_mut().filter(|((owner, _), _)| owner == provider) {
            service.window = OwnWindow::with_size(match service.running {
                0 => self.parallelism,
                running => running.max(MIN_WINDOW),
            });
        }
    }

    fn are_many_late(&self, now: Duration) -> bool {
        let late = self.running.values().filter(|running| self.exceeds(running, LATE, now));
        late.count() * LATE_SHARE > self.running.len()
    }

    /// Whether a read has taken this much longer than expected, which is a quarter more than the
    /// quickest of its type.
    fn exceeds(&self, running: &Running, margin: Duration, now: Duration) -> bool {
        let service = self.services.get(&running.read.service);
        let quickest = service.and_then(|service| service.quickest.get(&running.read.ty));
        quickest.is_some_and(|quickest| {
            now.saturating_sub(running.started) > *quickest + *quickest / 4 + margin
        })
    }
}
