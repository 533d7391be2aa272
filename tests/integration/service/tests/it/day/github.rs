//! GitHub's rate limits, as its page "Rate limits for the REST API" states them.

use super::meter::{Meter, Unit};
use super::repository::Repository;
use super::size::Size;
use async_trait::async_trait;
use bytes::Bytes;
use engine_model::environment::clock::Clock;
use http::{Request, Response};
use providers::https::{Https, HttpsError};
use serde_json::json;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use test_environment::time::Time;
use test_runs::fake_host::response;

/// The assumed time of a request.
const LATENCY: Duration = Duration::from_millis(250);
const MINUTE: Duration = Duration::from_mins(1);
const HOUR: Duration = Duration::from_hours(1);

/// A limit on the points in any period of one length.
struct Limit {
    name: &'static str,
    most: usize,
    period: Duration,
    /// The points of a read.
    read: usize,
    /// The points of a write.
    write: usize,
}

/// These are stricter than GitHub's: all endpoints share the points of a minute, every status and
/// edit counts as creating content, and the requests for an app's token count as reads.
const LIMITS: [Limit; 5] = [
    Limit { name: "requests in an hour", most: 5_000, period: HOUR, read: 1, write: 1 },
    Limit { name: "requests at once", most: 100, period: LATENCY, read: 1, write: 1 },
    Limit { name: "points in a minute", most: 900, period: MINUTE, read: 1, write: 5 },
    Limit { name: "writes in a minute", most: 80, period: MINUTE, read: 0, write: 1 },
    Limit { name: "writes in an hour", most: 500, period: HOUR, read: 0, write: 1 },
];

#[derive(Clone)]
pub(super) struct GitHub {
    repository: Arc<Mutex<Repository>>,
    /// For each limit, when each point of its period was spent.
    spent: Arc<Mutex<[VecDeque<Duration>; LIMITS.len()]>>,
    /// When the latest lookup of the branch by `fetch` ends.
    lookup_end: Arc<Mutex<Duration>>,
    time: Time,
    meter: Meter,
    size: Size,
    /// The step that the requests are counted for.
    step: String,
}

impl GitHub {
    pub(super) fn new(repository: Repository, time: Time, meter: Meter, size: Size) -> GitHub {
        let repository = Arc::new(Mutex::new(repository));
        let spent = Arc::default();
        let lookup_end = Arc::default();
        GitHub { repository, spent, lookup_end, time, meter, size, step: String::new() }
    }

    pub(super) fn used_by(&self, step: &str) -> GitHub {
        GitHub { step: step.to_owned(), ..self.clone() }
    }

    pub(super) fn repository(&self) -> MutexGuard<'_, Repository> {
        self.repository.lock().unwrap()
    }

    /// A small team stays within the limits even if its runs share nothing.
    fn require_shared_lookup(&self) {
        let now = self.time.elapsed();
        let mut end = self.lookup_end.lock().unwrap();
        if now < *end {
            self.meter.problem("two runs look up the branch at once".to_owned());
        }
        *end = now + LATENCY;
    }

    /// Spends a request's points, and returns whether all limits allow it.
    fn admits(&self, is_write: bool) -> bool {
        let now = self.time.elapsed();
        let mut is_allowed = true;
        for (limit, spent) in LIMITS.iter().zip(self.spent.lock().unwrap().iter_mut()) {
            let points = if is_write { limit.write } else { limit.read };
            let expired = spent.partition_point(|time| *time + limit.period <= now);
            spent.drain(..expired);
            spent.extend(std::iter::repeat_n(now, points));
            self.meter.peak(Unit::PeakUse, limit.name, spent.len());
            if points > 0 && spent.len() > self.size.share(limit.most) {
                self.meter
                    .problem(format!("GitHub refuses {}: too many {}", self.step, limit.name));
                is_allowed = false;
            }
        }
        is_allowed
    }
}

#[async_trait]
impl Https for GitHub {
    async fn send(&self, request: Request<Bytes>, _: u64) -> Result<Response<Bytes>, HttpsError> {
        let path = request.uri().path().trim_start_matches("/repos/acme/infra/");
        let path: Vec<&str> = path.split('/').collect();
        let mut endpoint = path.clone();
        endpoint.retain(|part| part.chars().all(char::is_alphabetic));
        let subject = format!("{}: {} {}", self.step, request.method(), endpoint.join("/"));
        self.meter.add(Unit::HostRequests, &subject, 1);
        if self.step.starts_with("Fetch") && path.starts_with(&["git", "ref", "heads"]) {
            self.require_shared_lookup();
        }
        let is_for_token = matches!(path.last(), Some(&("installation" | "access_tokens")));
        let is_write = request.method() != "GET" && !is_for_token;
        let response = if !self.admits(is_write) {
            response(403, &[], &json!({"message": "You have exceeded a rate limit"}))
        } else if is_for_token {
            response(200, &[], &json!({"id": 1, "token": "token"}))
        } else if is_write {
            self.repository().write(&path, &serde_json::from_slice(request.body()).unwrap())
        } else {
            self.repository().read(&path)
        };
        self.time.sleep(LATENCY).await;
        Ok(response)
    }
}
