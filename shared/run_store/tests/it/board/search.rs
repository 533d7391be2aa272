//! A seeded search: pushes, requests and executions all write the board at once, through faults.
//!
//! No scheduled check starts missing jobs here, so retries alone must start every job.
//! `RECORD_SEEDS=100..200` chooses other seeds.

use super::deployment::{commit, configured, push, request, success};
use super::faults::World;
use engine_model::environment::clock::Clock;
use run_model::board::{Board, Job, News};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use test_environment::time::Time;
use tokio::task::{JoinHandle, spawn_local};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const ROUNDS: u64 = 2;
const PUSHES_PER_ROUND: u64 = 2;

#[derive(Clone)]
struct Team {
    world: Arc<World>,
    estates: usize,
    /// How many milliseconds may pass between two things that a person or an execution does.
    pace: u64,
    executions: Rc<RefCell<BTreeSet<String>>>,
    tasks: Rc<RefCell<Vec<JoinHandle<()>>>>,
}

impl Team {
    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.tasks.borrow_mut().push(spawn_local(task));
    }

    async fn finish_tasks(&self) {
        loop {
            let Some(task) = self.tasks.borrow_mut().pop() else { return };
            task.await.unwrap();
        }
    }

    async fn pause(&self) {
        self.world.time.sleep(self.world.dice.time(self.pace)).await;
    }

    /// One step of a function: it submits its news, and starts the jobs that it gets.
    async fn submit(&self, sender: &str, news: News) -> Board {
        let news = [news];
        let attempts = self.world.retry(async |store, process| {
            let settled = store.submit(sender, &news).await?;
            self.world.oracle.lock().unwrap().acknowledged(sender, &news[0], &settled);
            for job in settled.to_start {
                process.clone().travel().await;
                self.start(job);
            }
            Ok(settled.board)
        });
        attempts.await
    }

    /// As in Step Functions, a name starts only one execution.
    fn start(&self, job: Job) {
        if self.executions.borrow_mut().insert(job.execution.clone()) {
            self.spawn(self.clone().execute(job));
        }
    }

    async fn execute(self, mut job: Job) {
        loop {
            self.pause().await;
            self.world.oracle.lock().unwrap().executed(&job);
            let news = success(&job, self.world.dice.percent(50));
            let board = self.submit(&format!("{:?}", job.id), news).await;
            match board.jobs().into_iter().find(|next| next.execution == job.execution) {
                Some(next) => job = next,
                None => return,
            }
        }
    }

    async fn create(self, board: Board) {
        self.world.retry(async |store, _| store.create(&board).await).await;
    }

    async fn renew(self) {
        self.pause().await;
        self.world.retry(async |store, _| store.renew().await).await;
    }

    async fn push(self, number: u64) {
        self.submit(&format!("push-{number}"), push(number, self.estates)).await;
    }

    async fn request(self, run: String) {
        self.pause().await;
        let estate = self.world.dice.below(self.estates as u64) as usize;
        self.submit(&run, request(estate, &run, self.world.time.seconds())).await;
    }

    async fn work(self) {
        let dice = &self.world.dice;
        let board = configured(self.estates, dice.below(self.estates as u64) as usize);
        for _ in 0..3 {
            self.spawn(self.clone().create(board.clone()));
        }
        self.finish_tasks().await;
        let mut pushes = 0;
        for _ in 0..ROUNDS {
            for _ in 0..PUSHES_PER_ROUND {
                pushes += 1;
                self.spawn(self.clone().renew());
                self.clone().push(pushes).await;
                for number in 0..dice.below(4) {
                    self.spawn(self.clone().request(format!("request-{pushes}-{number}")));
                }
                self.pause().await;
            }
            self.finish_tasks().await;
            self.world.oracle.lock().unwrap().check_end(self.estates, &commit(pushes));
            self.world.time.sleep(DAY).await;
        }
    }
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("RECORD_SEEDS") else { return 0..20 };
    let (first, end) = text.split_once("..").unwrap();
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
fn no_news_is_lost_and_each_job_is_started_once() {
    for seed in seeds() {
        println!("RECORD_SEEDS={seed}..{}", seed + 1);
        let time = Time::default();
        let world = Arc::new(World::new(seed, time.clone()));
        let estates = world.dice.pick(&[2, 4, 8]);
        let pace = world.dice.pick(&[50, 1000, 20_000]);
        let team = Team { world, estates, pace, executions: Rc::default(), tasks: Rc::default() };
        time.run(team.work());
    }
}
