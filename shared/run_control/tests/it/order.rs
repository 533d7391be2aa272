//! The order of runs across estates. The tests play the state machine and the steps.

use async_trait::async_trait;
use engine_model::environment::identifiers::{Principal, RunId};
use records::testing::{Answer, ObservedStore, Write};
use records::{CountingStore, Key, MemoryStore, RecordStore};
use run_control::order::{Coordinator, OrderAction, OrderAnswer, OrderInvocation};
use run_model::author::Author;
use run_model::deployment::Deployment;
use run_model::explanation::explanation;
use run_model::kind::RunKind;
use run_model::options::RunOptions;
use run_model::reference::{EstateReference, Mode};
use run_model::run::StoredRun;
use run_model::run::lifecycle::Event;
use run_model::source::{Commit, Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_model::status::Status;
use run_model::used_outputs::UsedOutputs;
use run_store::states::RunStates;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use test_environment::{Counter, SetClock};
use test_runs::{apply_event, forge_kind, forge_status, usual_kind};
use tokio::sync::Notify;

const REPOSITORY: &str = "github.com/acme/infra";

/// A fake state machine. Like Step Functions, it starts one execution for each name.
#[derive(Default)]
struct Machine {
    names: Mutex<BTreeSet<String>>,
    started: Mutex<Vec<(String, String)>>,
    woken: Mutex<BTreeSet<String>>,
}

#[async_trait]
impl Executions for Machine {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        if self.names.lock().unwrap().insert(name.to_owned()) {
            let estate = input["run"]["estate"].as_str().unwrap().to_owned();
            self.started.lock().unwrap().push((estate, name.to_owned()));
        }
        Ok(())
    }
    async fn succeed(&self, token: &str) -> Result<(), ExecutionError> {
        self.woken.lock().unwrap().insert(token.to_owned());
        Ok(())
    }
    async fn fail(&self, token: &str, error: &str) -> Result<(), ExecutionError> {
        self.woken.lock().unwrap().insert(format!("{token} {error}"));
        Ok(())
    }
}

struct Fixture {
    store: Arc<CountingStore<MemoryStore>>,
    clock: Arc<SetClock>,
    states: RunStates,
    deployment: Deployment,
    machine: Machine,
}

fn estate(name: &str) -> EstateReference {
    name.to_owned().try_into().unwrap()
}

fn commit(sha: &str) -> Commit {
    Commit {
        repository: REPOSITORY.into(),
        sha: sha.into(),
        branch: "main".into(),
        pull_request: None,
    }
}

fn blocked() -> OrderAnswer {
    OrderAnswer::Failed { code: "blocked".into() }
}

impl Fixture {
    /// A deployment with these estates. Each is given with the estates whose outputs a drift check
    /// has seen it read.
    async fn new(estates: &[(&str, &[&str])]) -> Fixture {
        let table = |name: &str| format!("[estates.{name}]\nrepository = {REPOSITORY:?}\n");
        let tables: String = estates.iter().map(|(name, _)| table(name)).collect();
        let deployment = Deployment::parse(&format!("[repositories.{REPOSITORY:?}]\n{tables}"));
        let store = Arc::new(CountingStore::new(MemoryStore::new()));
        let clock = Arc::new(SetClock::at(1_000_000));
        let states = RunStates::new(store.clone(), clock.clone(), Arc::new(Counter::default()));
        let fixture = Fixture {
            store,
            clock,
            states,
            deployment: deployment.unwrap(),
            machine: Machine::default(),
        };
        for (name, upstream) in estates.iter().filter(|(_, upstream)| !upstream.is_empty()) {
            let run = fixture.begin(name, "c0", Mode::Drift, Author::Schedule, json!({})).await;
            let read: BTreeSet<_> = upstream.iter().map(|name| estate(name)).collect();
            fixture.change(&run, |state| state.progress.read.clone_from(&read)).await;
            fixture.end(&run, Status::NothingToDo, &[]).await;
        }
        fixture
    }

    async fn begin(
        &self,
        name: &str,
        sha: &str,
        mode: Mode,
        author: Author,
        options: Value,
    ) -> StoredRun {
        self.clock.advance(1);
        let source = if matches!(author, Author::Principal(_)) {
            let name = RevisionName::Hash(sha.to_owned());
            RunSource::Revision(Revision {
                repository: REPOSITORY.into(),
                branch: "main".into(),
                name,
            })
        } else {
            RunSource::Commit(commit(sha))
        };
        let mut origin = self.states.new_origin(&NewRun {
            run: RunId::from_stored(
                format!("{name}-{sha}-{}", author.principal()).replace(':', "-"),
            ),
            estate: estate(name),
            kind: usual_kind(mode, &source, &author),
            source,
            before: None,
            author,
            authors: BTreeSet::new(),
            bundle: None,
            plan: None,
        });
        origin.options = serde_json::from_value::<RunOptions>(options).unwrap();
        let (state, _) = self.states.begin_run(origin).await.unwrap();
        self.fetch(&state, sha).await
    }

    async fn push(&self, name: &str, sha: &str) -> StoredRun {
        self.begin(name, sha, Mode::Deploy, Author::Login("ada".into()), json!({})).await
    }

    async fn submit(&self, name: &str, sha: &str, options: Value) -> StoredRun {
        let grace = Author::Principal(Principal::from_stored("grace"));
        self.begin(name, sha, Mode::Deploy, grace, options).await
    }

    /// A push that may plan at once.
    async fn admitted(&self, name: &str, sha: &str) -> StoredRun {
        let run = self.push(name, sha).await;
        assert_eq!(self.check(&run).await, OrderAnswer::Success);
        run
    }

    /// Does what `fetch` does for a commit on the branch.
    async fn fetch(&self, run: &StoredRun, sha: &str) -> StoredRun {
        let key = Key::new(format!("~origins/{}/{}", run.estate.0, run.id)).unwrap();
        let record = self.store.get(&key).await.unwrap().unwrap();
        let mut origin: Value = serde_json::from_slice(&record.body).unwrap();
        origin["on_branch"] = json!(true);
        origin["commit"] = json!(commit(sha));
        self.store.put_if_version(&key, origin.to_string().into(), &record.version).await.unwrap();
        self.change(run, |state| forge_status(state, Status::Fetched)).await
    }

    async fn change(
        &self,
        run: &StoredRun,
        change: impl Fn(&mut StoredRun) + Send + Sync,
    ) -> StoredRun {
        self.states.change_run(&run.estate, &run.id, change).await.unwrap()
    }

    async fn invoke(&self, states: RunStates, order: OrderAction, run: &StoredRun) -> OrderAnswer {
        let task_token = (order == OrderAction::Wait).then(|| run.id.to_string());
        let invocation =
            OrderInvocation { order, run: run.reference(), machine: String::new(), task_token };
        let coordinator = Coordinator::new(states, self.deployment.clone().into(), &self.machine);
        coordinator.handle(invocation).await.unwrap()
    }

    /// Checks a run, and lets it wait if it has to.
    async fn check(&self, run: &StoredRun) -> OrderAnswer {
        let answer = self.invoke(self.states.clone(), OrderAction::Check, run).await;
        if answer == OrderAnswer::Waiting {
            self.invoke(self.states.clone(), OrderAction::Wait, run).await;
        }
        answer
    }

    /// Ends a run, without starting or waking the runs that depend on it.
    async fn finish(&self, run: &StoredRun, status: Status, changed_outputs: &[&str]) {
        self.clock.advance(1);
        let changed: BTreeSet<String> =
            changed_outputs.iter().map(|output| (*output).to_owned()).collect();
        self.change(run, |state| state.progress.changed_outputs.clone_from(&changed)).await;
        let state = self.states.read_run(&run.estate, &run.id).await.unwrap();
        if state.kind().applies() {
            let code = state.progress.code.as_deref();
            self.states.close_in_ledger(&state, status, code, None).await.unwrap();
        }
        self.change(run, |state| forge_status(state, status)).await;
    }

    async fn end(&self, run: &StoredRun, status: Status, changed_outputs: &[&str]) {
        self.finish(run, status, changed_outputs).await;
        self.invoke(self.states.clone(), OrderAction::FollowUp, run).await;
    }

    async fn end_with_code(&self, run: &StoredRun, status: Status, code: &str) {
        self.change(run, |state| state.progress.code = Some(code.to_owned())).await;
        self.end(run, status, &[]).await;
    }

    /// Whether the step that starts a run's downstream runs finishes, if its function dies at write
    /// number `last_write`.
    async fn follow_up_survives(&self, run: &StoredRun, last_write: u64) -> bool {
        let dead = Arc::new(Notify::new());
        let dies = dead.clone();
        let store: Arc<dyn RecordStore> = self.store.clone();
        let store = ObservedStore::new(store, move |write: &Write| {
            if write.number < last_write {
                return Answer::Deliver;
            }
            dies.notify_one();
            Answer::Withhold
        });
        let states =
            RunStates::new(Arc::new(store), self.clock.clone(), Arc::new(Counter::from(1 << 20)));
        tokio::select! {
            biased;
            () = dead.notified() => false,
            _ = self.invoke(states, OrderAction::FollowUp, run) => true,
        }
    }

    /// The runs that have started by themselves since the last call, fetched at the head of the
    /// branch.
    async fn started<const N: usize>(&self, head: &str, expected: [&str; N]) -> [StoredRun; N] {
        let mut started = std::mem::take(&mut *self.machine.started.lock().unwrap());
        started.sort();
        assert_eq!(started.iter().map(|(name, _)| &**name).collect::<Vec<_>>(), expected);
        let mut runs = Vec::new();
        for (name, run) in started {
            let state =
                self.states.stored_run(&estate(&name), &RunId::from_stored(run)).await.unwrap();
            runs.push(self.fetch(&state, head).await);
        }
        runs.try_into().unwrap()
    }

    fn was_woken(&self, run: &StoredRun) -> bool {
        self.machine.woken.lock().unwrap().remove(run.id.as_str())
    }

    async fn explanation(&self, run: &StoredRun) -> String {
        explanation(&self.states.read_run(&run.estate, &run.id).await.unwrap()).unwrap()
    }
}

const CHAIN: &[(&str, &[&str])] =
    &[("network", &[]), ("database", &["network"]), ("service", &["database"])];
const PAIR: &[(&str, &[&str])] = &[("network", &[]), ("service", &["network"])];

#[tokio::test]
async fn a_run_waits_through_an_untouched_estate_wherever_a_function_dies() {
    for last_write in 1.. {
        let fixture = Fixture::new(CHAIN).await;
        let network = fixture.admitted("network", "c1").await;
        let service = fixture.push("service", "c1").await;
        assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting);
        assert!(!fixture.was_woken(&service));

        fixture.finish(&network, Status::Applied, &["vpc"]).await;
        let survived = fixture.follow_up_survives(&network, last_write).await;
        assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting, "write {last_write}");
        fixture.invoke(fixture.states.clone(), OrderAction::FollowUp, &network).await;
        assert!(fixture.was_woken(&service));
        let [database] = fixture.started("c1", ["database"]).await;
        assert_eq!(database.unverified_request().author, network.unverified_request().author);
        assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting);
        assert!(fixture.explanation(&service).await.contains("upstream estate database"));

        assert_eq!(fixture.check(&database).await, OrderAnswer::Success);
        fixture.end(&database, Status::Applied, &["endpoint"]).await;
        assert!(fixture.was_woken(&service));
        assert_eq!(fixture.check(&service).await, OrderAnswer::Success);
        // Repeating the step that starts downstream runs starts nothing: `service` already has a
        // run, so it needs no second one.
        for run in [&network, &database] {
            fixture.invoke(fixture.states.clone(), OrderAction::FollowUp, run).await;
        }
        fixture.started("c1", []).await;
        if survived {
            assert!(last_write > 3);
            break;
        }
    }
}

#[tokio::test]
async fn a_waiting_run_does_the_follow_up_that_was_lost() {
    let fixture = Fixture::new(CHAIN).await;
    let network = fixture.admitted("network", "c1").await;
    let service = fixture.push("service", "c1").await;
    fixture.finish(&network, Status::Applied, &["vpc"]).await;
    fixture.clock.advance(900);
    assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting);
    fixture.started("c1", ["database"]).await;
}

#[tokio::test]
async fn an_upstream_run_that_does_not_succeed_blocks_until_one_does() {
    use Status::{Cancelled, Declined, Failed, Rejected, TimedOut};
    for status in [Failed, Declined, Cancelled, TimedOut, Rejected] {
        let fixture = Fixture::new(CHAIN).await;
        let network = fixture.admitted("network", "c1").await;
        let service = fixture.push("service", "c1").await;
        assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting);
        fixture.end(&network, status, &[]).await;
        assert!(fixture.was_woken(&service));
        assert_eq!(fixture.check(&service).await, blocked());
        let explanation = fixture.explanation(&service).await;
        let ending = run_model::plain_status::PlainStatus::with_code(status, None).to_string();
        assert!(
            explanation.contains(network.id.as_str()) && explanation.contains(&ending),
            "{explanation}"
        );
        fixture.end_with_code(&service, Failed, "blocked").await;

        let fix = fixture.admitted("network", "c2").await;
        fixture.end(&fix, Status::Applied, &[]).await;
        let [again] = fixture.started("c2", ["service"]).await;
        assert_eq!(fixture.check(&again).await, OrderAnswer::Success);
    }
}

#[tokio::test]
async fn other_commits_and_earlier_failures_do_not_hold_up_a_submitted_run() {
    let fixture = Fixture::new(PAIR).await;
    let network = fixture.admitted("network", "c1").await;
    fixture.admitted("service", "c2").await;
    fixture.end(&network, Status::Declined, &[]).await;
    assert_eq!(
        fixture.check(&fixture.submit("service", "c1", json!({})).await).await,
        OrderAnswer::Success
    );
}

#[tokio::test]
async fn a_run_follows_the_successor_of_a_superseded_run() {
    let fixture = Fixture::new(PAIR).await;
    let older = fixture.admitted("network", "c1").await;
    let service = fixture.push("service", "c1").await;
    let newer = fixture.admitted("network", "c2").await;
    fixture
        .change(&older, |state| apply_event(state, &Event::SupersededBy(newer.id.clone())))
        .await;
    fixture.end(&older, Status::Superseded, &[]).await;
    assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting);
    assert!(fixture.explanation(&service).await.contains(newer.id.as_str()));

    // A newer push of the waiting estate includes its changes, so it waits too.
    let pushed = fixture.push("service", "c3").await;
    assert_eq!(fixture.check(&pushed).await, OrderAnswer::Waiting);
    fixture.end(&newer, Status::Applied, &[]).await;
    assert!(fixture.was_woken(&pushed));
    assert_eq!(fixture.check(&pushed).await, OrderAnswer::Success);
}

#[tokio::test]
async fn a_wait_ends_when_the_run_is_cancelled_or_after_a_week() {
    let fixture = Fixture::new(PAIR).await;
    let _network = fixture.admitted("network", "c1").await;
    let service = fixture.push("service", "c1").await;
    fixture.clock.advance(7 * 24 * 60 * 60);
    assert_eq!(fixture.check(&service).await, blocked());
    fixture
        .change(&service, |state| {
            apply_event(state, &Event::CancelledBy(Principal::from_stored("grace")))
        })
        .await;
    assert_eq!(fixture.check(&service).await, OrderAnswer::Failed { code: "cancelled".into() });
}

#[tokio::test]
async fn only_a_used_output_plans_downstream() {
    let fixture = Fixture::new(PAIR).await;
    let service = fixture.push("service", "c1").await;
    fixture
        .change(&service, |state| {
            state.progress.uses = UsedOutputs::Named(["vpc".to_owned()].into())
        })
        .await;
    fixture.check(&service).await;
    fixture
        .change(&service, |state| {
            forge_status(state, Status::WaitingForApproval);
            state.progress.task_token = Some("t".into());
        })
        .await;
    fixture.end(&fixture.admitted("network", "c2").await, Status::Applied, &["other"]).await;
    fixture.started("c2", []).await;
    fixture.end(&fixture.admitted("network", "c3").await, Status::Applied, &["vpc"]).await;
    let [again] = fixture.started("c3", ["service"]).await;
    assert!(fixture.explanation(&again).await.contains("changed an output"));
}

#[tokio::test]
async fn an_output_stays_used_until_its_removal_is_applied() {
    let fixture = Fixture::new(PAIR).await;
    for (commit, output) in [("c1", "vpc"), ("c2", "dns")] {
        let service = fixture.push("service", commit).await;
        let uses = UsedOutputs::Named([output.to_owned()].into());
        fixture.change(&service, |state| state.progress.uses = uses.clone()).await;
        fixture.check(&service).await;
        fixture.change(&service, |state| forge_status(state, Status::WaitingForApproval)).await;
    }
    fixture.end(&fixture.admitted("network", "c3").await, Status::Applied, &["vpc"]).await;
    fixture.started("c3", ["service"]).await;
}

#[tokio::test]
async fn an_untouched_run_does_not_stand_in_for_the_run_of_changed_outputs() {
    let fixture = Fixture::new(CHAIN).await;
    let network = fixture.admitted("network", "c1").await;
    let database = fixture.push("database", "c1").await;
    let service = fixture.push("service", "c1").await;
    fixture.end(&network, Status::Applied, &["vpc"]).await;
    let [planned] = fixture.started("c1", ["database"]).await;
    fixture.end_with_code(&database, Status::NothingToDo, "untouched").await;
    assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting);
    assert_eq!(fixture.check(&planned).await, OrderAnswer::Success);
    fixture.end(&planned, Status::NothingToDo, &[]).await;
    fixture.started("c1", []).await;
    assert_eq!(fixture.check(&service).await, OrderAnswer::Success);
}

#[tokio::test]
async fn a_destroyed_estate_is_not_created_again_automatically() {
    let fixture = Fixture::new(PAIR).await;
    let destroy = fixture.submit("service", "c1", json!({"destroy": true})).await;
    fixture.check(&destroy).await;
    let run = fixture.states.read_run(&destroy.estate, &destroy.id).await.unwrap();
    fixture.states.close_in_ledger(&run, Status::Applied, None, None).await.unwrap();
    fixture.end(&destroy, Status::Applied, &[]).await;
    fixture.end(&fixture.admitted("network", "c2").await, Status::Applied, &["vpc"]).await;
    fixture.started("c2", []).await;
}

#[tokio::test]
async fn estates_in_a_cycle_do_not_wait_for_each_other_and_come_to_rest() {
    let fixture = Fixture::new(&[("a", &["b"]), ("b", &["a"])]).await;
    let a = fixture.admitted("a", "c1").await;
    let b = fixture.admitted("b", "c1").await;
    fixture.end(&b, Status::NothingToDo, &[]).await;
    // The plan of `b` read no other estate, which removed the cycle. A drift check that reads `a`
    // restores it.
    let check = fixture.begin("b", "c1", Mode::Drift, Author::Schedule, json!({})).await;
    fixture.change(&check, |state| state.progress.read = [estate("a")].into()).await;
    fixture.end(&check, Status::NothingToDo, &[]).await;
    let mut run = a;
    for (other, next) in [("b", Some("b")), ("a", Some("a")), ("b", None)] {
        fixture.change(&run, |state| state.progress.read = [estate(other)].into()).await;
        fixture.end(&run, Status::Applied, &["time"]).await;
        match next {
            Some(next) => [run] = fixture.started("c1", [next]).await,
            None => break,
        }
        assert_eq!(fixture.check(&run).await, OrderAnswer::Success);
    }
    fixture.started("c1", []).await;
}

#[tokio::test]
async fn a_stale_run_is_planned_again_once_with_its_options() {
    let fixture = Fixture::new(PAIR).await;
    let network = fixture.submit("network", "c1", json!({"replace": ["a.b"]})).await;
    fixture.check(&network).await;
    let service = fixture.push("service", "c1").await;
    fixture.end_with_code(&network, Status::Rejected, "stale").await;
    let [again] = fixture.started("c1", ["network"]).await;
    assert_eq!(&again.unverified_request().options, &network.unverified_request().options);
    assert_eq!(again.unverified_request().source, RunSource::Commit(commit("c1")));
    assert_eq!(fixture.check(&service).await, OrderAnswer::Waiting);
    fixture.end_with_code(&again, Status::Rejected, "stale").await;
    fixture.started("c1", []).await;
    assert_eq!(fixture.check(&service).await, blocked());
}

#[tokio::test]
async fn a_stale_run_is_not_planned_again_after_a_newer_one() {
    let fixture = Fixture::new(PAIR).await;
    let older = fixture.admitted("network", "c1").await;
    fixture.end(&fixture.admitted("network", "c2").await, Status::Applied, &[]).await;
    fixture.end_with_code(&older, Status::Rejected, "stale").await;
    fixture.started("c2", []).await;
}

#[tokio::test]
async fn a_pull_request_changes_no_dependencies_and_starts_nothing() {
    let fixture = Fixture::new(&[("network", &[]), ("service", &[])]).await;
    let preview =
        fixture.begin("service", "p1", Mode::Plan, Author::Login("eve".into()), json!({})).await;
    fixture
        .change(&preview, |state| {
            forge_kind(state, RunKind::Push);
            state.progress.read = [estate("network")].into();
        })
        .await;
    fixture.end(&preview, Status::Told, &["x"]).await;
    fixture.end(&fixture.admitted("network", "c1").await, Status::Applied, &["vpc"]).await;
    fixture.started("c1", []).await;
}

#[tokio::test]
async fn requests_do_not_grow_with_unrelated_estates() {
    let mut totals = Vec::new();
    for others in [0, 1000] {
        let names: Vec<String> = (0..others).map(|number| format!("e{number}")).collect();
        let unrelated = names.iter().map(|name| (name.as_str(), &[][..]));
        let fixture =
            Fixture::new(&CHAIN.iter().copied().chain(unrelated).collect::<Vec<_>>()).await;
        let network = fixture.admitted("network", "c1").await;
        let service = fixture.push("service", "c1").await;
        fixture.store.reset();
        fixture.check(&service).await;
        fixture.end(&network, Status::Applied, &["vpc"]).await;
        totals.push(fixture.store.reset().total());
    }
    assert!(totals[0] == totals[1] && totals[0] < 70, "{totals:?}");
}
