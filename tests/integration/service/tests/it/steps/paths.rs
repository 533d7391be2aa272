//! Which changes concern an estate.

use super::hosted::Hosted;
use super::origin::assert_fails;
use super::{DEPLOYMENT, FILES, PLUMB, Scene, commit, scene, success};
use engine_model::environment::identifiers::RunId;
use run_control::jobs::JobAnswer;
use run_model::author::Author;
use run_model::board::View;
use run_model::ids::run_of;
use run_model::kind::RunKind;
use run_model::reference::{Answer, EstateReference, Mode, Outcome, RunReference};
use run_model::source::{Commit, RunSource};
use run_model::state::NewRun;
use run_model::status::Status;
use serde_json::{Value, json};
use std::sync::Arc;
use test_environment::SetClock;

/// An estate whose `paths` name neither its module nor its file of values, and that was planned
/// once.
async fn planned_once() -> Scene {
    let plumb = format!("{PLUMB}var_files = ['../shared.tfvars']");
    let files = [
        ("plumb.toml", plumb.as_str()),
        ("shared.tfvars", ""),
        ("network/main.tf", "module \"a\" {\n  source = \"../modules/vpc\"\n}\n"),
        ("modules/vpc/main.tf", ""),
    ];
    let scene = scene(&format!("{DEPLOYMENT}paths = ['network', './scripts/']"));
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    scene.plan(&run).await;
    scene.report(&run, Outcome::Planned, None).await;
    scene
}

/// Whether a pull request is planned if the host reports that it changes these files.
async fn is_planned(scene: &Scene, files: Value) -> bool {
    let hosted = Hosted::with(FILES);
    hosted.commit("proposed", &json!({"ahead_by": 1, "files": files}));
    let proposed = Commit { sha: "proposed".into(), pull_request: Some(7), ..commit() };
    let id = RunId::new(&*scene.environment.random);
    let run = scene.begin_at(id.as_str(), Mode::Plan, RunSource::Commit(proposed)).await;
    match scene.fetch_from(&hosted, &run).await.unwrap() {
        Answer::Success { .. } => true,
        Answer::NothingToDo { .. } => false,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_pull_request_is_planned_where_it_changes_what_the_estate_uses() {
    let scene = planned_once().await;
    for (file, planned) in [
        ("network/main.tf", true),
        ("scripts/setup.sh", true),
        ("modules/vpc/templates/new.tftpl", true),
        ("shared.tfvars", true),
        ("plumb.toml", true),
        ("network-old/main.tf", false),
        ("modules/database/main.tf", false),
        ("README.md", false),
    ] {
        assert_eq!(is_planned(&scene, json!([{"filename": file}])).await, planned, "{file}");
    }
    let moved_away = json!([{"filename": "attic/a.tf", "previous_filename": "network/a.tf"}]);
    assert!(is_planned(&scene, moved_away).await);
}

#[tokio::test]
async fn and_where_the_host_does_not_name_all_files() {
    let scene = planned_once().await;
    let many = (0..300).map(|n| json!({"filename": format!("docs/{n}")}));
    for files in [many.collect(), Value::Null, json!("nonsense")] {
        assert!(is_planned(&scene, files).await);
    }
}

#[tokio::test]
async fn what_is_not_known_yet_or_is_missing_concerns_an_estate() {
    let scene = scene(&format!("{DEPLOYMENT}paths = ['network']"));
    assert!(is_planned(&scene, json!([{"filename": "README.md"}])).await);
    let files =
        [("plumb.toml", PLUMB), ("network/main.tf", "module \"a\" { source = \"../forgotten\" }")];
    let fetched = scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await;
    assert!(matches!(fetched, Answer::Failed { .. }));
    assert!(is_planned(&scene, json!([{"filename": "forgotten/main.tf"}])).await);
}

/// Records the run of a webhook.
pub(super) async fn delivered(
    scene: &Scene,
    pusher: &str,
    before: &str,
    after: &str,
) -> RunReference {
    let commit = Commit { sha: after.into(), ..commit() };
    let estate = "network".to_owned().try_into().unwrap();
    let new = NewRun {
        run: run_of(&commit, &estate, Mode::Deploy, Some(before)),
        estate,
        kind: RunKind::Push,
        source: RunSource::Commit(commit),
        before: Some(before.into()),
        author: Author::Login(pusher.into()),
        authors: Default::default(),
        bundle: None,
        plan: None,
    };
    let states = scene.environment.run_states().await.unwrap();
    states.begin_run(states.new_origin(&new)).await.unwrap().0.reference()
}

/// The only open run of the estate, and its commit.
async fn open_run(scene: &Scene, estate: &EstateReference) -> (RunId, String) {
    let board = scene.board().await;
    let view = View::new(&board);
    let runs = view.estate(estate).unwrap().runs;
    let [run] = runs[..] else { panic!("{runs:?}") };
    (run.clone(), view.run(estate, run).unwrap().commit.unwrap().to_owned())
}

#[tokio::test]
async fn a_push_that_is_delivered_late_does_not_undo_a_later_one() {
    for later in ["modules/vpc/main.tf", "README.md"] {
        let scene = planned_once().await;
        let hosted = Hosted::with(FILES);
        hosted.advance(&[("1a2b", ""), ("early", "network/main.tf"), ("later", later)]);
        let early = delivered(&scene, "ada", "1a2b", "early").await;
        assert_fails(&scene.fetch_from(&hosted, &early).await.unwrap(), "superseded");
        let (run, commit) = open_run(&scene, &early.estate).await;
        assert_eq!(commit, "later");
        assert!(scene.started.runs().iter().any(|started| started.run == run));
    }
}

#[tokio::test]
async fn a_push_that_creates_the_branch_supersedes_the_runs_of_the_deleted_one() {
    let mut scene = planned_once().await;
    let hosted = Hosted::with(FILES);
    hosted.advance(&[("1a2b", ""), ("deleted", "network/main.tf")]);
    let older = delivered(&scene, "ada", "1a2b", "deleted").await;
    success(scene.fetch_from(&hosted, &older).await.unwrap());
    scene.environment.clock = Arc::new(SetClock::at(1_000_060));
    hosted.points("ref/heads/main", "commit", "1a2b");
    let push = delivered(&scene, "ada", &"0".repeat(40), "1a2b").await;
    scene.begin_job(&hosted, &push).await.unwrap();
    let (run, commit) = open_run(&scene, &push.estate).await;
    assert_eq!(commit, "1a2b");
    let answer = scene.resume(&older).await;
    let JobAnswer::Ended { run: older, outcome, .. } = answer else { panic!("{answer:?}") };
    assert_eq!(scene.report(&older, outcome, None).await.status, Status::Superseded);
    assert_eq!(scene.state(&older).await.superseded_by(), Some(&run));
}
