//! Which changes concern an estate.

use super::hosted::Hosted;
use super::{DEPLOYMENT, FILES, PLUMB, Scene, commit, scene, success};
use engine_model::environment::identifiers::RunId;
use run_model::author::Author;
use run_model::kind::RunKind;
use run_model::reference::{Answer, Mode, Outcome};
use run_model::source::{Commit, RunSource};
use run_model::state::NewRun;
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

#[tokio::test]
async fn a_push_that_is_delivered_late_does_not_undo_a_later_one() {
    for (later, outdated) in [("modules/vpc/main.tf", true), ("README.md", false)] {
        let scene = planned_once().await;
        let hosted = Hosted::with(FILES);
        let commits = json!([{"sha": "later"}]);
        let files = json!([{"filename": later}]);
        hosted.commit(
            "later",
            &json!({"ahead_by": 1, "behind_by": 0, "commits": commits, "files": files}),
        );
        hosted.points("ref/heads/main", "commit", "later");
        match scene.fetch_from(&hosted, &scene.begin("r2", Mode::Deploy).await).await.unwrap() {
            Answer::Failed { code, .. } => assert!(outdated && code == "superseded", "{code}"),
            answer => assert!(!outdated, "{answer:?}"),
        }
    }
}

#[tokio::test]
async fn a_push_that_creates_the_branch_supersedes_the_runs_of_the_deleted_one() {
    let mut scene = planned_once().await;
    let deleted = RunSource::Commit(Commit { sha: "deleted".into(), ..commit() });
    let older = scene.begin_at("older", Mode::Deploy, deleted).await;
    let hosted = Hosted::with(FILES);
    hosted.commit("deleted", &json!({"ahead_by": 0, "files": []}));
    hosted.points("ref/heads/main", "commit", "deleted");
    success(scene.fetch_from(&hosted, &older).await.unwrap());
    scene.environment.clock = Arc::new(SetClock::at(1_000_060));
    let states = scene.environment.run_states().await.unwrap();
    let new = NewRun {
        run: RunId::from_stored("created"),
        estate: older.estate.clone(),
        kind: RunKind::Push,
        source: RunSource::Commit(commit()),
        before: Some("0".repeat(40)),
        author: Author::Login("ada".into()),
        authors: Default::default(),
        bundle: None,
        plan: None,
    };
    let push = states.begin_run(states.new_origin(&new)).await.unwrap().0.reference();
    success(scene.fetch_from(&Hosted::with(FILES), &push).await.unwrap());
    let state = states.stored_run(&older.estate, &older.run).await.unwrap();
    assert_eq!(state.superseded_by(), Some(&push.run));
}
