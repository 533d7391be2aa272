//! The board's life, and single races between its writers.

use super::deployment::{branch, configured, head, push, request, success};
use bytes::Bytes;
use engine_model::environment::clock::Clock;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::future::{join, join_all};
use records::testing::{Answer, ObservedStore, Write};
use records::{Key, MemoryStore, Method, RecordStore};
use run_model::board::{Board, Cause, Job, Task};
use run_store::board::{BoardError, BoardStore};
use run_store::keys;
use run_store::states::RunStates;
use std::io::Write as _;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::Counter;
use test_environment::time::Time;
use test_kit::{HookedStore, StoreCall};

const ESTATES: usize = 20;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Clone, Default)]
struct Bucket {
    records: Arc<MemoryStore>,
    time: Time,
    random: Arc<Counter>,
    calls: Arc<Mutex<Vec<Method>>>,
}

fn run(test: impl AsyncFnOnce(Bucket) + 'static) {
    let bucket = Bucket::default();
    bucket.time.clone().run(async move { test(bucket).await });
}

impl Bucket {
    fn states_in(&self, store: impl RecordStore + 'static) -> RunStates {
        RunStates::new(Arc::new(store), Arc::new(self.time.clone()), self.random.clone())
    }

    /// Its calls are counted, and each takes 20 ms.
    fn states(&self) -> RunStates {
        let bucket = self.clone();
        self.states_in(HookedStore::new(self.records.clone()).before(move |call| {
            bucket.calls.lock().unwrap().push(call.method);
            let latency = bucket.time.sleep(Duration::from_millis(20));
            async move {
                latency.await;
                Ok(())
            }
        }))
    }

    fn take_calls(&self) -> Vec<Method> {
        std::mem::take(&mut self.calls.lock().unwrap())
    }

    /// Creates the board, and returns the jobs that plan its first push.
    async fn create_and_push(&self) -> Vec<Job> {
        let states = self.states();
        let store = BoardStore::new(&states);
        store.create(&configured(ESTATES, 0)).await.unwrap();
        let jobs = store.submit("push", &[push(1, ESTATES)]).await.unwrap().to_start;
        self.take_calls();
        jobs
    }

    async fn body(&self, key: &Key) -> Bytes {
        self.records.get(key).await.unwrap().unwrap().body
    }

    /// Replaces or deletes a record.
    async fn set(&self, key: &Key, body: Option<Bytes>) {
        let version = self.records.get(key).await.unwrap().unwrap().version;
        self.records.delete(key, &version).await.unwrap();
        if let Some(body) = body {
            self.records.put_if_absent(key, body).await.unwrap();
        }
    }

    /// Reports all these jobs at once, and returns the jobs that the writers must start.
    async fn burst(&self, jobs: &[Job]) -> Vec<Job> {
        let reports = jobs.iter().map(async |job| {
            let states = self.states();
            let news = [success(job, false)];
            BoardStore::new(&states).submit(&job.execution, &news).await.unwrap().to_start
        });
        join_all(reports).await.concat()
    }
}

fn gzip(text: &str) -> Bytes {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    gzip.write_all(text.as_bytes()).unwrap();
    gzip.finish().unwrap().into()
}

#[test]
fn a_writer_that_is_alone_reads_once_and_writes_once() {
    run(async |bucket| {
        let plans = bucket.create_and_push().await;
        assert_eq!(plans.len(), ESTATES);
        let states = bucket.states();
        let store = BoardStore::new(&states);
        let news = [success(&plans[0], false)];

        let first = store.submit("report", &news).await.unwrap();
        assert_eq!(bucket.take_calls(), [Method::Get, Method::PutIfVersion]);
        assert!(matches!(first.to_start[..], [Job { task: Task::Apply { .. }, .. }]));

        let retry = store.submit("report", &news).await.unwrap();
        assert_eq!(bucket.take_calls(), [Method::Get]);
        assert_eq!(retry.to_start, first.to_start);
        assert_eq!(store.submit("another", &news).await.unwrap().to_start, []);
        assert_eq!(store.read().await.unwrap(), first.board);
    });
}

#[test]
fn an_execution_that_carries_on_is_not_started() {
    run(async |bucket| {
        let plans = bucket.create_and_push().await;
        let states = bucket.states();
        let news = [success(&plans[0], true)];
        let settled = BoardStore::new(&states).submit("report", &news).await.unwrap();
        assert_eq!(settled.to_start, []);
        let next = &settled.board.jobs()[0];
        assert_eq!(next.execution, plans[0].execution);
        assert!(matches!(next.task, Task::Apply { .. }));
    });
}

#[test]
fn a_writer_whose_response_is_lost_still_gets_its_jobs() {
    run(async |bucket| {
        let plans = bucket.create_and_push().await;
        let lossy = ObservedStore::new(bucket.records.clone(), |_: &Write| Answer::Lose);
        let states = bucket.states_in(lossy);
        let news = [success(&plans[0], false)];
        let settled = BoardStore::new(&states).submit("report", &news).await.unwrap();
        assert_eq!(settled.to_start.len(), 1);
    });
}

#[test]
fn a_burst_takes_few_writes_and_then_a_writer_is_alone_again() {
    run(async |bucket| {
        let plans = bucket.create_and_push().await;
        let applies = bucket.burst(&plans).await;
        assert_eq!(applies.len(), ESTATES);
        // Without an inbox, the writers would make 210 attempts.
        let calls = bucket.take_calls();
        let attempts = calls.iter().filter(|method| **method == Method::PutIfVersion).count();
        assert!(attempts < 3 * ESTATES, "{attempts}");

        bucket.burst(&applies[..1]).await;
        assert_eq!(bucket.take_calls().len(), 5);
        bucket.burst(&applies[1..2]).await;
        assert_eq!(bucket.take_calls(), [Method::Get, Method::PutIfVersion]);
    });
}

#[test]
fn a_late_write_of_a_turn_cannot_follow_the_retry_of_its_sender() {
    run(async |bucket| {
        let plans = bucket.create_and_push().await;
        bucket.burst(&plans).await;
        let key = keys::board().unwrap();
        let with_inbox = bucket.records.get(&key).await.unwrap().unwrap().version;
        bucket.time.sleep(Duration::from_secs(61)).await;
        bucket.burst(&plans[..1]).await;
        let late = bucket.records.put_if_version(&key, "late".into(), &with_inbox).await;
        assert!(late.is_err_and(|error| error.is_conflict()));
    });
}

#[test]
fn a_writer_gives_up_in_time_if_others_always_come_first() {
    run(async |bucket| {
        bucket.create_and_push().await;
        let rival = bucket.clone();
        let beaten = HookedStore::new(bucket.records.clone()).before(move |call: StoreCall| {
            let states = rival.states();
            async move {
                if call.method.is_write() {
                    let store = BoardStore::new(&states);
                    let count = store.read().await.unwrap().head(&branch()).unwrap().count;
                    store.submit("rival", &[push(count + 1, ESTATES)]).await.unwrap();
                }
                Ok(())
            }
        });
        let states = bucket.states_in(beaten).pausing_within(Duration::from_millis(200));
        let began = bucket.time.elapsed();
        let news = [request(0, "urgent", bucket.time.seconds())];
        let result = BoardStore::new(&states).submit("request", &news).await;
        assert!(matches!(result, Err(BoardError::Contended)), "{result:?}");
        assert!(bucket.time.elapsed() - began < Duration::from_secs(1));
    });
}

#[test]
fn the_first_board_stays_and_its_jobs_go_to_the_next_writer() {
    run(async |bucket| {
        let states = bucket.states();
        let store = BoardStore::new(&states);
        assert!(matches!(store.read().await, Err(BoardError::NotCreated)));
        assert!(matches!(store.submit("push", &[]).await, Err(BoardError::NotCreated)));

        let mut first = configured(ESTATES, 0);
        first.decide([&push(1, ESTATES)]);
        let empty = Board::default();
        let (won, lost) = join(store.create(&first), store.create(&empty)).await;
        won.unwrap();
        lost.unwrap();
        store.create(&empty).await.unwrap();
        let settled = store.submit("push", &[]).await.unwrap();
        assert_eq!(settled.board, first);
        assert_eq!(settled.to_start, first.jobs());
    });
}

#[test]
fn a_lost_board_is_not_created_again() {
    run(async |bucket| {
        bucket.create_and_push().await;
        let states = bucket.states();
        let store = BoardStore::new(&states);
        // If the creator has died before it wrote the marker, the next check writes it.
        bucket.set(&keys::board_marker().unwrap(), None).await;
        store.renew().await.unwrap();

        bucket.set(&keys::board().unwrap(), None).await;
        assert!(matches!(store.read().await, Err(BoardError::Missing { .. })));
        assert!(matches!(store.submit("push", &[]).await, Err(BoardError::Missing { .. })));
        assert!(matches!(store.create(&Board::default()).await, Err(BoardError::Missing { .. })));
    });
}

#[test]
fn a_damaged_board_is_neither_used_nor_replaced() {
    run(async |bucket| {
        bucket.create_and_push().await;
        let states = bucket.states();
        let store = BoardStore::new(&states);
        let key = keys::board().unwrap();
        let intact = bucket.body(&key).await;
        let mut flipped = intact.to_vec();
        flipped[intact.len() / 2] ^= 1;
        let cut = intact.slice(..intact.len() - 1);
        for body in [Bytes::new(), flipped.into(), cut, gzip("{}"), gzip(HEADER)] {
            bucket.set(&key, Some(body.clone())).await;
            assert!(matches!(store.read().await, Err(BoardError::Damaged { .. })));
            assert!(matches!(store.submit("push", &[]).await, Err(BoardError::Damaged { .. })));
            let created = store.create(&Board::default()).await;
            assert!(matches!(created, Err(BoardError::Damaged { .. })));
            assert!(matches!(store.restore(&body).await, Err(BoardError::NotRestorable { .. })));
            assert_eq!(bucket.body(&key).await, body);
        }
        bucket.set(&key, Some(gzip(r#"{"format":2,"other":true}"#))).await;
        assert!(matches!(store.read().await, Err(BoardError::UnknownFormat { format: 2, .. })));
    });
}

/// The first line of format 1, which every later release must read.
const HEADER: &str = concat!(
    r#"{"format":1,"write_id":"01","written":1000,"#,
    r#""inbox":{"opened":900,"noted":["0000000000950-ab"]},"starters":{"run-7":"push"}}"#,
);

#[test]
fn format_1_opens() {
    run(async |bucket| {
        let board = configured(2, 1);
        let body = gzip(&format!("{HEADER}\n{}", serde_json::to_string(&board).unwrap()));
        bucket.records.put_if_absent(&Key::new("~board/board.gz").unwrap(), body).await.unwrap();
        assert_eq!(BoardStore::new(&bucket.states()).read().await.unwrap(), board);
    });
}

#[test]
fn an_earlier_version_replaces_any_board_and_plans_every_estate_again() {
    run(async |bucket| {
        let mut known = bucket.create_and_push().await;
        let states = bucket.states();
        let store = BoardStore::new(&states);
        let key = keys::board().unwrap();
        let earlier = bucket.body(&key).await;
        known.extend(store.submit("push", &[push(2, ESTATES)]).await.unwrap().to_start);

        for present in [Some(bucket.body(&key).await), Some(Bytes::from("damaged")), None] {
            bucket.set(&key, present).await;
            let restored = store.restore(&earlier).await.unwrap();
            assert_eq!(restored.head(&branch()), head(1));
            let jobs = store.submit("restore", &[]).await.unwrap().to_start;
            assert_eq!(jobs, restored.jobs());
            let plans = jobs
                .iter()
                .filter(|job| matches!(job.task, Task::Plan { cause: Cause::Restore, .. }));
            assert_eq!(plans.count(), ESTATES);
            assert!(jobs.iter().all(|job| known.iter().all(|old| old.execution != job.execution)));
            known.extend(jobs);
        }
    });
}

#[test]
fn an_idle_board_is_written_daily_and_old_inboxes_go() {
    run(async |bucket| {
        let plans = bucket.create_and_push().await;
        bucket.burst(&plans).await;
        let states = bucket.states();
        let store = BoardStore::new(&states);
        let board = store.read().await.unwrap();
        let keys = [keys::board().unwrap(), keys::board_marker().unwrap()];
        for _ in 0..7 {
            assert_ne!(bucket.records.list(&keys::board_inboxes()).await.unwrap(), []);
            let before = [bucket.body(&keys[0]).await, bucket.body(&keys[1]).await];
            bucket.time.sleep(DAY / 2).await;
            bucket.take_calls();
            store.renew().await.unwrap();
            assert_eq!(bucket.take_calls(), [Method::Get]);
            bucket.time.sleep(DAY / 2).await;
            store.renew().await.unwrap();
            assert_ne!(bucket.body(&keys[0]).await, before[0]);
            assert_ne!(bucket.body(&keys[1]).await, before[1]);
        }
        assert_eq!(bucket.records.list(&keys::board_inboxes()).await.unwrap(), []);
        let settled = store.submit("check", &[]).await.unwrap();
        assert_eq!(settled.board, board);
        assert_eq!(settled.to_start, []);
    });
}
