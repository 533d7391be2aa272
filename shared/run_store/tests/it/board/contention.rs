//! Measures 500 reports that reach the board within two seconds. `scripts/soak bursts` runs it, and
//! `docs/internals/board.md` has the figures.

use super::deployment::{configured, push, success};
use super::dice::Dice;
use super::network::{Conditions, Function, Network};
use engine_model::environment::clock::Clock;
use run_model::board::{Job, News, Task};
use run_store::board::BoardStore;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::time::Time;
use test_servers::BucketServer;
use tokio::task::spawn_local;

const REPORTS: usize = 500;
/// In milliseconds.
const WINDOW: u64 = 2000;
const HOUR: Duration = Duration::from_secs(3600);
const PUSHES: u64 = 100;
/// How long Step Functions waits before it repeats a function that has died.
const RETRY_INTERVAL: Duration = Duration::from_secs(15);
/// Half of the time after which a writer gives up.
const MAX_WAIT: Duration = Duration::from_secs(30);
const MAX_REQUESTS_PER_REPORT: usize = 25;

/// Returns how long the report's last attempt took, and the jobs that it must start.
async fn report(network: Arc<Network>, function: Function, job: Job) -> (Duration, Vec<Job>) {
    let time = &network.time;
    let fatal = network.conditions.lock().unwrap().unwrap().fatal;
    time.sleep(network.dice.time(WINDOW)).await;
    let news = [success(&job, false)];
    loop {
        let began = time.elapsed();
        let lifetime = if network.dice.percent(fatal) { network.dice.time(WINDOW) } else { HOUR };
        tokio::select! {
            biased;
            () = function.death.notified() => {}
            () = time.sleep(lifetime) => {}
            result = BoardStore::new(&function.states).submit(&job.execution, &news) => {
                return (time.elapsed() - began, result.unwrap().to_start);
            }
        }
        network.counts.lock().unwrap().deaths += 1;
        time.sleep(RETRY_INTERVAL).await;
    }
}

async fn burst(network: Arc<Network>, conditions: Conditions) -> String {
    let mut board = configured(REPORTS, 0);
    let pushes: Vec<News> = (1..=PUSHES).map(|number| push(number, REPORTS)).collect();
    board.decide(&pushes);
    let api = network.function().await;
    let store = BoardStore::new(&api.states);
    store.create(&board).await.unwrap();
    let plans = store.submit("push", &[]).await.unwrap().to_start;
    assert_eq!(plans.len(), REPORTS);
    let mut reports = Vec::new();
    for job in plans {
        reports.push(report(network.clone(), network.function().await, job));
    }

    *network.conditions.lock().unwrap() = Some(conditions);
    if conditions.throttled > 0 {
        spawn_local(network.clone().hold_back_time());
    }
    let tasks: Vec<_> = reports.into_iter().map(spawn_local).collect();
    let mut waits = Vec::new();
    let mut started = Vec::new();
    let mut largest_share = 0;
    for task in tasks {
        let (wait, jobs) = task.await.unwrap();
        waits.push(wait);
        largest_share = largest_share.max(jobs.len());
        started.extend(jobs);
    }
    *network.conditions.lock().unwrap() = None;

    started.sort_by(|a, b| a.id.cmp(&b.id));
    assert_eq!(started.len(), REPORTS);
    assert!(started.iter().all(|job| matches!(job.task, Task::Apply { .. })));
    assert!(started == store.read().await.unwrap().jobs(), "each apply must be started once");
    waits.sort();
    let counts = *network.counts.lock().unwrap();
    let figures = format!(
        "median {:.1} s, worst {:.1} s, {:.1} requests each, {} versions, {} deaths, \
         at most {largest_share} jobs for one writer, a board of {} kB",
        waits[REPORTS / 2].as_secs_f64(),
        waits[REPORTS - 1].as_secs_f64(),
        counts.requests as f64 / REPORTS as f64,
        counts.versions,
        counts.deaths,
        network.server.get("~board/board.gz").unwrap().len() / 1000,
    );
    assert!(waits[REPORTS - 1] < MAX_WAIT, "{figures}");
    assert!(counts.requests < MAX_REQUESTS_PER_REPORT * REPORTS, "{figures}");
    figures
}

#[expect(clippy::print_stdout, reason = "the figures are the result")]
fn measure(name: &str, faults: Conditions) {
    for latency in [20, 80] {
        let time = Time::default();
        let network = Arc::new(Network {
            server: BucketServer::start(),
            time: time.clone(),
            dice: Arc::new(Dice::new(latency)),
            conditions: Mutex::default(),
            counts: Mutex::default(),
        });
        let figures = time.run(burst(network, Conditions { latency, ..faults }));
        println!("{latency} ms, {name}: {figures}");
    }
}

#[test]
#[ignore = "a measurement, which scripts/soak runs"]
fn without_faults() {
    measure("no faults", Conditions::default());
}

#[test]
#[ignore = "a measurement, which scripts/soak runs"]
fn with_throttling() {
    measure("throttling", Conditions { throttled: 10, ..Conditions::default() });
}

#[test]
#[ignore = "a measurement, which scripts/soak runs"]
fn with_writers_that_die() {
    measure("deaths", Conditions { fatal: 10, fatal_turns: 2, ..Conditions::default() });
}
