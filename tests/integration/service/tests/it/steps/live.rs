//! The progress of a step is published while it works, and a person can stop it.

use super::long_runner::{LONG, build, invocation, lambda, refused, stays};
use super::{DEPLOYMENT, PLUMB, Scene, scene, success};
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::Principal;
use jiff::Timestamp;
use providers::plugin::watchdog::WatchdogCommand;
use run_control::run_log::run_log;
use run_model::board::{self, ChangedOutputs, News, View};
use run_model::hold::{HoldReason, Push};
use run_model::run::StoredRun;

use run_model::origin::Origin;
use run_model::reference::{Answer, Mode, Outcome, RunReference};
use run_model::status::Status;
use run_worker::apply::apply_on;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use test_environment::{OneBucket, SetClock};
use test_servers::{Answer as Response, BucketServer};

/// A minimal watchdog that starts provisioners as the real one does.
pub(super) const WATCHDOG: &str =
    r#"[ "$1" = gate ] || exec cat; head -c1 >/dev/null; shift; exec "$@" </dev/null"#;

/// The pause between two batches of progress.
pub(super) const LOG_INTERVAL: Duration = Duration::from_millis(900);

/// A clock on which the pause between two batches is short and is counted. Its time stands still.
struct QuickClock(Arc<dyn Clock>, Arc<AtomicUsize>);

impl Clock for QuickClock {
    fn now(&self) -> Timestamp {
        self.0.now()
    }
    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let is_interval = duration == LOG_INTERVAL;
        self.1.fetch_add(usize::from(is_interval), Ordering::SeqCst);
        Box::pin(tokio::time::sleep(if is_interval { duration / 10 } else { duration }))
    }
}

/// A fixture that can run provisioners, and a counter of the pauses between batches of progress
/// that have begun.
fn live_scene() -> (Scene, Arc<AtomicUsize>) {
    live_scene_with("")
}

/// `settings` continues the estate's table.
fn live_scene_with(settings: &str) -> (Scene, Arc<AtomicUsize>) {
    // Without an estimate, a provisioner needs the long runner.
    let deployment = format!("{DEPLOYMENT}{settings}[durations]\nterraform_data = \"10s\"\n");
    let mut scene = scene(&deployment);
    let intervals = Arc::new(AtomicUsize::new(0));
    let environment = &mut scene.environment;
    let args = ["-c", WATCHDOG, "watchdog"].map(Into::into).to_vec();
    environment.watchdog = WatchdogCommand { program: "/bin/sh".into(), args };
    environment.inherited.push(("PATH".into(), "/usr/bin:/bin".into()));
    environment.clock = Arc::new(QuickClock(environment.clock.clone(), intervals.clone()));
    (scene, intervals)
}

/// Moves the runs and the artifacts to an emulated bucket.
pub(super) fn with_bucket(scene: &mut Scene) -> BucketServer {
    let bucket = BucketServer::start();
    scene.environment.store_environment = Arc::new(OneBucket);
    for (name, value) in [
        ("BUCKET", BucketServer::BUCKET),
        ("ENDPOINT", &bucket.endpoint()),
        ("REGION", "eu-west-1"),
        ("PATH_STYLE", "true"),
    ] {
        scene.environment.variables.insert(format!("PLUMB__ARTIFACTS__S3__{name}"), value.into());
    }
    bucket
}

impl Scene {
    /// A validated run. `WAIT` in its configuration is a command that waits for [`Scene::release`].
    pub(super) async fn ready_to_apply(&self, run: &str, configuration: &str) -> RunReference {
        self.validated(&self.begin(run, Mode::Deploy).await, configuration).await
    }

    async fn validated(&self, run: &RunReference, configuration: &str) -> RunReference {
        let released = self.folder.path().join("released");
        let wait = format!("until [ -e {} ]; do sleep 0.02; done", released.display());
        let configuration = configuration.replace("WAIT", &wait);
        let files = [("plumb.toml", PLUMB), ("network/main.tf", &configuration)];
        let run = success(self.fetch(run, &files).await);
        let run = self.plan_for_approval(&run).await;
        self.approve(&run).await;
        success(self.validate(&run).await)
    }

    pub(super) fn release(&self) {
        std::fs::write(self.folder.path().join("released"), "").unwrap();
    }

    async fn log(&self, run: &RunReference) -> String {
        let states = self.environment.run_states().await.unwrap();
        let state = states.read_with_rendering(&run.estate, &run.run).await.unwrap();
        run_log(&state, &self.environment.stores(&run.estate.0).await.unwrap(), None).await
    }

    async fn log_with(&self, run: &RunReference, line: &str) -> String {
        let mut log = String::new();
        for _ in 0..4000 {
            log = self.log(run).await;
            if log.contains(line) {
                return log;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("{line:?} never appeared in {log}");
    }

    pub(super) async fn stop(&self, run: &RunReference) {
        let states = self.environment.run_states().await.unwrap();
        let mark = |origin: &mut Origin| origin.stopped_by = Some(Principal::from_stored("grace"));
        states.change_origin(&run.estate, &run.run, mark).await.unwrap();
    }
}

fn provisioned(name: &str, after: &str, command: &str) -> String {
    format!(
        "resource \"terraform_data\" \"{name}\" {{\n  depends_on = [{after}]\n  \
         provisioner \"local-exec\" {{ command = \"{command}\" }}\n}}\n"
    )
}

#[tokio::test]
async fn lines_and_failures_appear_during_an_apply_masked_and_stay_in_the_log() {
    let (scene, _) = live_scene();
    let commands = [
        r"printf 'key can%s \\007\\n' ary-77",
        r"printf 'coloured can\\033[01;31m\\033[Kary\\033[m-77\\n'",
        r"printf 'split can%s\\nry\\n-77 end\\n' a",
        r"printf 'begun can%s\\n77 end\\n' ary-",
    ];
    // No argument of the provisioner is sensitive, so the engine does not hide its output.
    let configuration = r#"resource "terraform_data" "key" { input = sensitive("canary-77") }"#
        .to_owned()
        + "\n"
        + &provisioned("first", "", &commands.join("; "))
        + &provisioned("broken", "terraform_data.first", "exit 3")
        + &provisioned("slow", "", "WAIT");
    let run = scene.ready_to_apply("r1", &configuration).await;
    let planned = scene.log(&run).await;
    let (answer, during) = tokio::join!(scene.apply(&run), async {
        let log = scene.log_with(&run, "terraform_data.broken: Creation errored after 0s").await;
        let state = scene.state(&run).await;
        scene.release();
        assert_eq!(state.status(), Status::Applying);
        assert_eq!(state.progress.logs[0].failures.len(), 1);
        assert!(!format!("{state:?}").contains("canary"), "{state:?}");
        log
    });
    assert!(matches!(answer, Answer::Failed { code, .. } if code == "apply"));
    for line in [
        "terraform_data.slow: Creating...\n",
        "terraform_data.first (local-exec): key (sensitive value) ⟨U+0007⟩\n",
        "(local-exec): coloured (sensitive value)\n",
        "split cana\nterraform_data.first (local-exec): (sensitive value)\nterraform_data.first (local-exec): (sensitive value) end\n",
        "begun (sensitive value)\nterraform_data.first (local-exec): (sensitive value) end\n",
        "terraform_data.first: Creation complete after 0s [id=",
    ] {
        assert!(during.contains(line), "{line}: {during}");
    }
    let after = scene.log(&run).await;
    assert!(during.starts_with(&planned) && after.starts_with(&during), "it only grows: {after}");
    assert!(after.find("slow: Creation complete").unwrap() < after.find("Error: ").unwrap());
    let report = scene.report(&run, Outcome::Failed, Some("apply")).await;
    assert!(!report.text.contains("Creating..."), "notifications have no progress");
}

#[tokio::test]
async fn a_secret_that_is_split_decorated_or_cut_is_in_neither_the_lines_nor_the_error() {
    let (scene, _) = live_scene();
    let commands = [
        r"printf 'correct%s \\nhorse \\nbattery\\n' ''",
        r"printf 'Zq7%s\\033(B\\033[mSECRETvalue99\\n' ''",
        r"printf 'Zq7%s\\033[\\n31mSECRETvalue99\\n' ''",
    ];
    // The log shows the provisioner's command too, so the commands that print secrets go in a
    // script.
    let script = scene.folder.path().join("prints.sh");
    let commands = commands.join("\n").replace(r"\\", r"\");
    let cut = "echo Zq7SECRETvalue99; head -c 8180 /dev/zero | tr '\\0' x";
    std::fs::write(&script, format!("if [ $1 = cut ]; then {cut}; else\n{commands}\nfi; exit 1\n"))
        .unwrap();
    let configuration =
        r#"resource "terraform_data" "key" { input = sensitive(["correct horse battery", "Zq7SECRETvalue99"]) }"#.to_owned()
            + "\n"
            + &provisioned("split", "", &format!("sh {} split", script.display()))
            + &provisioned("cut", "", &format!("sh {} cut", script.display()));
    let run = scene.ready_to_apply("r1", &configuration).await;
    assert!(matches!(scene.apply(&run).await, Answer::Failed { .. }));
    let log = scene.log(&run).await;
    let unwrapped = log.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(unwrapped.matches("exit status 1").count(), 2, "{log}");
    assert!(["horse", "battery", "value99"].iter().all(|part| !log.contains(part)), "{log}");
}

#[tokio::test]
async fn many_lines_take_one_write_of_the_state_for_each_interval() {
    let (mut scene, intervals) = live_scene();
    let bucket = with_bucket(&mut scene);
    let command =
        "for i in 1 2 3 4 5 6; do seq -f line-$i-%g 500; sleep 0.1; done; echo $((6*7)) done; WAIT";
    let run = scene.ready_to_apply("r1", &provisioned("a", "", command)).await;
    bucket.take_received();
    intervals.store(0, Ordering::SeqCst);
    let (answer, during) = tokio::join!(scene.apply(&run), async {
        let log = scene.log_with(&run, "42 done").await;
        scene.release();
        log
    });
    success(answer);
    let lines = |log: &str| -> Vec<String> {
        log.lines().filter_map(|line| Some(line.split_once("): line-")?.1.to_owned())).collect()
    };
    let expected_lines: Vec<_> =
        (1..=6).flat_map(|i| (1..=500).map(move |n| format!("{i}-{n}"))).collect();
    assert!(
        lines(&during) == expected_lines && lines(&scene.log(&run).await) == expected_lines,
        "{during}"
    );
    let received = bucket.take_received();
    let writes = |part: &str| {
        received.iter().filter(|request| request.is_write() && request.key.contains(part)).count()
    };
    // The log publisher and the poll for a stop request each count intervals. The step itself
    // writes twice.
    let most = intervals.load(Ordering::SeqCst) / 2 + 3;
    assert!(writes("/state") <= most && writes("notes/") <= most + 2, "{most}: {received:?}");
    assert!(writes("") < (2 * most + 20).max(60), "{received:?}");
}

#[tokio::test]
async fn an_apply_succeeds_while_its_progress_cannot_be_written() {
    let (mut scene, _) = live_scene();
    let bucket = with_bucket(&mut scene);
    let started = scene.folder.path().join("started");
    let command = format!("touch {}; echo $((6*7)) rows; WAIT", started.display());
    let run = scene.ready_to_apply("r1", &provisioned("a", "", &command)).await;
    let refused = Arc::new(AtomicUsize::new(0));
    let is_broken = Arc::new(AtomicBool::new(true));
    let count = refused.clone();
    let fails = is_broken.clone();
    bucket.intercept(move |request| {
        let is_refused = request.is_write() && fails.load(Ordering::SeqCst) && started.exists();
        count.fetch_add(usize::from(is_refused), Ordering::SeqCst);
        is_refused.then(|| Response::s3_error(403, "AccessDenied", "no"))
    });
    let (answer, ()) = tokio::join!(scene.apply(&run), async {
        let began = std::time::Instant::now();
        while refused.load(Ordering::SeqCst) < 2 {
            assert!(began.elapsed() < Duration::from_mins(5), "no progress was written");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        is_broken.store(false, Ordering::SeqCst);
        scene.log_with(&run, "42 rows").await;
        scene.release();
    });
    success(answer);
    assert_eq!(scene.log(&run).await.matches("42 rows").count(), 1);
}

#[tokio::test]
async fn a_stop_records_the_call_in_flight_and_starts_no_other() {
    let (scene, _) = live_scene();
    let configuration =
        provisioned("a", "", "WAIT") + &provisioned("b", "terraform_data.a", "true");
    let run = scene.validated(&scene.push().await, &configuration).await;
    let (answer, ()) = tokio::join!(scene.apply(&run), async {
        scene.log_with(&run, "terraform_data.a (local-exec): Executing").await;
        scene.stop(&run).await;
        scene.log_with(&run, "Stopping, as requested by grace").await;
        scene.release();
    });
    assert!(matches!(&answer, Answer::Failed { code, .. } if code == "stopped"), "{answer:?}");
    let report = scene.report(&run, Outcome::Failed, Some("stopped")).await;
    assert_eq!(report.status, Status::Failed);
    assert!(!scene.log(&run).await.contains("terraform_data.b: Creating"));
    let board = scene.board().await;
    let view = View::new(&board);
    assert_eq!(view.estate(&run.estate).unwrap().applied, None);
    assert_eq!(view.lacked(&run.estate).len(), 1);

    // No claim is left, and the next plan is held and has only the rest.
    let next = scene.ready_to_apply("r2", &configuration).await;
    let states = scene.environment.run_states().await.unwrap();
    let hold = states.read_run(&next.estate, &next.run).await.unwrap().request.hold;
    assert_eq!(
        hold,
        [HoldReason::Refused { push: Push::Commit("1a2b".into()) }].into_iter().collect()
    );
    let changes = scene.state(&next).await.progress.changes.unwrap();
    assert_eq!(changes.add, 1);
    assert_eq!(changes.destroy, 0);
    success(scene.apply(&next).await);
    let log = scene.log(&next).await;
    let order = ["a: Refreshing state... [id=", "1 to add", "b: Creating...", "Apply complete!"];
    assert!(order.map(|line| log.find(line).unwrap()).is_sorted(), "{log}");

    let preview =
        scene.fetched_pull_request("r3", &[("plumb.toml", PLUMB), ("network/main.tf", "")]).await;
    scene.preview_and_render(&preview).await;
    let log = scene.log(&preview).await;
    assert!(
        log.find("b: Refreshing state...").unwrap() < log.find("2 to destroy").unwrap(),
        "{log}"
    );
}

/// The scheduled check gives up an apply whose state has not been written for an hour.
#[tokio::test]
async fn a_command_that_prints_nothing_still_shows_that_its_apply_is_alive() {
    let folder = tempfile::tempdir().unwrap();
    let released = folder.path().join("released");
    let (mut scene, intervals) = live_scene_with(&format!(
        "after_apply = ['migrate']\n[commands.migrate]\ntime_out = '8m'\n\
         run = 'echo at\\ work; until [ -e {} ]; do sleep 0.02; done'\n",
        released.display()
    ));
    let clock = Arc::new(SetClock::at(scene.environment.clock.seconds()));
    scene.environment.clock = Arc::new(QuickClock(clock.clone(), intervals.clone()));
    let run = scene.ready_to_apply("r1", r#"resource "terraform_data" "a" {}"#).await;
    let (answer, updated) = tokio::join!(scene.apply(&run), async {
        scene.log_with(&run, "at work").await;
        clock.advance(6 * 60);
        let begun = intervals.load(Ordering::SeqCst);
        let mut updated = 0;
        while updated != clock.seconds() && intervals.load(Ordering::SeqCst) < begun + 100 {
            tokio::time::sleep(Duration::from_millis(20)).await;
            updated = scene.state(&run).await.progress.updated;
        }
        std::fs::write(&released, "").unwrap();
        updated
    });
    success(answer);
    assert_eq!(updated, clock.seconds());
}

/// A run that has paused after some of its changes, and its configuration.
async fn paused_apply() -> (Scene, RunReference, String) {
    let (mut scene, _) = live_scene();
    // More resources than can be applied at once.
    let configuration = provisioned("a", "", "WAIT").replace("depends_on = []", "count = 12");
    let run = scene.ready_to_apply("r1", &configuration).await;
    let (answer, ()) = tokio::join!(scene.apply(&run), async {
        scene.log_with(&run, "(local-exec): Executing").await;
        scene.environment.handover.ask();
        scene.release();
    });
    assert!(matches!(answer, Answer::Continue { .. }), "{answer:?}");
    scene.environment.handover = Default::default();
    (scene, run, configuration)
}

#[tokio::test]
async fn a_paused_run_that_was_taken_over_fails_even_after_its_transaction_is_cleaned_up() {
    const HOUR: i64 = 3600;
    for (delay, expected) in
        [(HOUR, "apply"), (HOUR, "stopped"), (48 * HOUR, "apply"), (48 * HOUR, "stopped")]
    {
        let (mut scene, run, configuration) = paused_apply().await;
        let later = Arc::new(SetClock::at(scene.environment.clock.seconds() + delay));
        scene.environment.clock = Arc::new(QuickClock(later, Arc::default()));
        // The scheduled check has given it up, but it has not been reported yet.
        let job = scene.board().await.jobs().remove(0).id;
        let outputs = ChangedOutputs::Unknown;
        scene
            .submit(News::Ended { job, outcome: board::Outcome::Lost, outputs, continues: false })
            .await;
        let apply = async |run: &RunReference| {
            stays(apply_on(&scene.environment, invocation(run), &lambda(&scene)).await.unwrap())
        };
        success(apply(&scene.ready_to_apply("r2", &configuration).await).await);
        if expected == "stopped" {
            scene.stop(&run).await;
        }
        let answer = apply(&run).await;
        assert_eq!(answer, Answer::Failed { run: run.clone(), code: expected.into() }, "{delay}");
        let log = scene.log(&run).await;
        assert!(!log.contains("nothing was changed"), "{log}");
    }
}

#[tokio::test]
async fn a_stop_between_two_invocations_ends_the_paused_transaction() {
    let (scene, run, configuration) = paused_apply().await;
    let created = scene.log(&run).await.matches("Creation complete").count();
    scene.stop(&run).await;
    assert!(matches!(scene.apply(&run).await, Answer::Failed { code, .. } if code == "stopped"));
    let log = scene.log(&run).await;
    assert!(created < 12 && log.matches(": Creating...").count() == created, "{log}");
    scene.report(&run, Outcome::Failed, Some("stopped")).await;
    let next = scene.ready_to_apply("r2", &configuration).await;
    let changes = scene.state(&next).await.progress.changes.unwrap();
    assert_eq!(changes.add + created as u64, 12);
    assert_eq!(changes.destroy, 0);
    success(scene.apply(&next).await);
}

#[tokio::test]
async fn a_stopped_apply_that_gets_no_build_ends_its_transaction_in_lambda() {
    let (mut scene, _) = live_scene();
    let configuration = provisioned("a", "", "WAIT").replace("depends_on = []", "count = 12");
    let run = scene.ready_to_apply("r1", &configuration).await;
    let first = build(&scene);
    let (answer, ()) =
        tokio::join!(apply_on(&scene.environment, invocation(&run), &first), async {
            scene.log_with(&run, "(local-exec): Executing").await;
            scene.environment.handover.ask();
            scene.release();
        });
    assert!(matches!(stays(answer.unwrap()), Answer::Continue { .. }));
    scene.environment.handover = Default::default();
    let created = scene.log(&run).await.matches("Creation complete").count();

    scene.stop(&run).await;
    for builds in [1, 0] {
        let answer = stays(refused(&scene, &run, builds).await);
        assert_eq!(answer, Answer::Continue { run: run.clone() });
    }
    let runner = lambda(&scene).with_long_runner(LONG);
    let answer = stays(apply_on(&scene.environment, invocation(&run), &runner).await.unwrap());
    assert_eq!(answer, Answer::Failed { run: run.clone(), code: "stopped".into() });
    let log = scene.log(&run).await;
    assert!(created < 12 && log.matches(": Creating...").count() == created, "{log}");
    scene.report(&run, Outcome::Failed, Some("stopped")).await;
    // The clock stands still, so this would be busy if a claim were left.
    success(scene.apply(&scene.ready_to_apply("r2", &configuration).await).await);
}

#[tokio::test]
async fn forged_progress_neither_follows_the_plan_nor_quotes_its_file() {
    let scene = scene(DEPLOYMENT);
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, super::FILES).await);
    let run = scene.plan_for_approval(&run).await;
    let forged = serde_json::json!([{
        "step": "apply",
        "notes_before": u64::MAX,
        "parts": [run.plan.as_ref().unwrap().artifact],
        "tail": "No changes.\n",
    }]);
    let before = scene.log(&run).await;
    let forge = |state: &mut StoredRun| {
        state.progress.logs = serde_json::from_value(forged.clone()).unwrap()
    };
    let states = scene.environment.run_states().await.unwrap();
    states.change_run(&run.estate, &run.run, forge).await.unwrap();
    let log = scene.log(&run).await;
    assert!(log.find("No changes.").unwrap() < log.find("will be created").unwrap(), "{log}");
    assert_eq!(log.replace("No changes.\n\n", ""), before);
}

#[tokio::test]
async fn a_stop_before_the_first_write_cancels_whatever_the_state_says() {
    let (scene, _) = live_scene();
    let run = scene.ready_to_apply("r1", &provisioned("a", "", "true")).await;
    scene.stop(&run).await;
    assert!(matches!(scene.apply(&run).await, Answer::Failed { code, .. } if code == "cancelled"));
    assert!(!scene.log(&run).await.contains("Creating"));
}

#[tokio::test]
async fn the_state_of_a_run_cannot_stop_its_apply() {
    let (scene, _) = live_scene();
    let run = scene.ready_to_apply("r1", &provisioned("a", "", "true")).await;
    let states = scene.environment.run_states().await.unwrap();
    let forge = |state: &mut StoredRun| {
        state.request_copy_mut().stopped_by = Some(Principal::from_stored("grace"))
    };
    states.change_run(&run.estate, &run.run, forge).await.unwrap();
    success(scene.apply(&run).await);
    assert_eq!(
        states.read_with_rendering(&run.estate, &run.run).await.unwrap().request.stopped_by,
        None
    );
}
