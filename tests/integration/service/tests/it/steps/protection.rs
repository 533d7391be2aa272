//! The steps of a protected estate. tests/e2e/protected-estates runs them under the stack's roles.

use super::{DEPLOYMENT, FILES, Scene, scene, success};
use engine_model::record_format::key::{EstateKeys, EstateName};
use run_control::jobs::JobAnswer;
use run_control::run_output::run_text;
use run_control::selection::WithWorkers;
use run_model::protection::{ESTATES_VARIABLE, ProtectedEstates};
use run_model::reference::{Answer, Mode, Outcome, RunReference};
use run_store::artifact;
use serde_json::json;

fn protect(scene: &mut Scene, estates: &str) {
    scene.environment.variables.insert(ESTATES_VARIABLE.to_owned(), estates.to_owned());
}

#[tokio::test]
async fn only_the_response_for_a_protected_estate_selects_the_protected_workers() {
    let mut scene = scene(DEPLOYMENT);
    let run = scene.begin("r1", Mode::Deploy).await;
    for (estates, expected) in [
        ("network-*", json!({"answer": "success", "run": run})),
        ("app,network", json!({"answer": "success", "run": run, "protected": true})),
    ] {
        protect(&mut scene, estates);
        let answer = Answer::Success { run: run.clone() };
        assert_eq!(json!(WithWorkers::for_run(answer, &run, &scene.environment)), expected);
    }
}

#[tokio::test]
async fn a_state_waits_for_a_minute_longer_than_its_worker_can_run() {
    let mut scene = scene(DEPLOYMENT);
    let run = scene.begin("r1", Mode::Deploy).await;
    for (parameter, timeout) in [("900", 960), ("1800", 1860)] {
        let variables = &mut scene.environment.variables;
        variables.insert("PLUMB_WORKER_TIMEOUT_SECONDS".to_owned(), parameter.to_owned());
        let answer = Answer::Success { run: run.clone() };
        let response = json!(WithWorkers::for_run(answer, &run, &scene.environment));
        assert_eq!(response["worker_timeout"], timeout);
    }
}

#[tokio::test]
async fn a_protected_run_leaves_no_artifact_that_standard_workers_can_read() {
    let mut scene = scene(DEPLOYMENT);
    let run = scene.begin("r1", Mode::Deploy).await;
    let unmarked = scene.environment.stores(&run.estate.0).await.unwrap().artifacts;
    let earlier = artifact::put_by_digest(&*unmarked, "notes", "earlier".into()).await.unwrap();
    protect(&mut scene, "network");
    let planned = scene.plan_for_approval(&success(scene.fetch(&run, FILES).await)).await;
    for folder in ["bundles/", "notes/"] {
        for entry in unmarked.list(folder).await.unwrap() {
            let key = entry.key.as_str();
            assert!(key == earlier.key || key.contains("/~protected"), "{key}");
        }
    }
    let own_artifacts = scene.environment.stores(&run.estate.0).await.unwrap().artifacts;
    assert_eq!(artifact::get(&*own_artifacts, &earlier).await.unwrap(), "earlier");
    let archive = planned.bundle.as_ref().unwrap();
    assert_eq!(
        own_artifacts.list(&archive.key).await.unwrap().len(),
        1,
        "sizes are checked by listing"
    );
}

/// A worker can list all keys, and `report` has permission to read the one that it names.
#[tokio::test]
async fn report_reads_no_protected_artifact_for_a_standard_run() {
    let note = format!("notes/{:d<64}", "~protected");
    for (key, is_read) in [(&*note, false), ("core_5fdb/plans/1", false), ("app/plans/1", true)] {
        let mut scene = scene(DEPLOYMENT);
        protect(&mut scene, "core_db");
        let run = scene.begin("r1", Mode::Deploy).await;
        let stores = scene.environment.stores(&run.estate.0).await.unwrap();
        let stored = artifact::put(&*stores.artifacts, key, "secret".into()).await.unwrap();
        let mut planned = scene.sign(&success(scene.fetch(&run, FILES).await)).await;
        key.clone_into(&mut planned.plan.as_mut().unwrap().artifact.key);
        assert!(matches!(
            scene.render(&planned).await,
            JobAnswer::Ended { outcome: Outcome::Failed, .. }
        ));
        let states = scene.environment.run_states().await.unwrap();
        let state = states.read_run(&run.estate, &run.run).await.unwrap();
        let text = run_text(&state, &stores, None).await;
        // The digest would let the worker name the artifact as its own drift findings.
        assert_eq!(text.contains(&stored.digest), is_read, "{text}");
        assert_eq!(artifact::get(&*stores.artifacts, &stored).await.is_ok(), is_read, "{key}");
    }
}

#[tokio::test]
async fn a_failed_run_says_if_its_estate_has_moved_to_the_other_workers() {
    for (before, after, expected) in [
        ("", "network", Some("was added to")),
        ("network", "", Some("was removed from")),
        ("network", "app,network", None),
        ("", "app", None),
    ] {
        let mut scene = scene(DEPLOYMENT);
        protect(&mut scene, before);
        let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, FILES).await);
        protect(&mut scene, after);
        // The state machine may repeat the step.
        scene.report(&run, Outcome::Failed, Some("run_state")).await;
        let text = scene.report(&run, Outcome::Failed, Some("run_state")).await.text;
        assert_eq!(text.matches("ProtectedEstates").count(), usize::from(expected.is_some()));
        assert!(
            expected.is_none_or(|expected| text.contains(expected) && text.contains("retry")),
            "{text}"
        );
    }
}

/// Plans a run that has to be refused, and returns its text.
async fn refusal(scene: &Scene, run: &RunReference) -> String {
    let answer = scene.plan(&success(scene.fetch(run, FILES).await)).await;
    assert!(matches!(&answer, Answer::Failed { code, .. } if code == "deployment"), "{answer:?}");
    scene.report(run, Outcome::Failed, Some("deployment")).await.text
}

#[tokio::test]
async fn a_standard_estate_whose_workspace_matches_an_entry_is_refused() {
    let mut scene = scene(&format!("{DEPLOYMENT}workspace = 'eu-production'\n"));
    protect(&mut scene, "*-production");
    let text = refusal(&scene, &scene.begin("r1", Mode::Deploy).await).await;
    assert!(text.contains("network..eu-production") && text.contains("Add the estate"), "{text}");
}

#[tokio::test]
async fn a_released_stray_that_matches_an_entry_is_named_before_any_work() {
    let mut scene = scene(DEPLOYMENT);
    protect(&mut scene, "*-production");
    let run = scene.begin("r1", Mode::Deploy).await;
    let address = "terraform_data.to-production".parse().unwrap();
    let keys = EstateKeys::new("", &run.estate.0).unwrap();
    let folder = engine_model::record_format::body::upgrade::stray_folder(&keys, &address);
    let key = records::Key::new(folder + run.run.as_str()).unwrap();
    let stores = scene.environment.stores(&run.estate.0).await.unwrap();
    stores.records.put_if_absent(&key, "{}".into()).await.unwrap();
    let text = refusal(&scene, &run).await;
    assert!(text.contains(key.as_str()) && text.contains("adopt or dismiss"), "{text}");
}

#[test]
fn a_name_that_keys_cut_before_its_suffix_is_not_left_unprotected() {
    let name = EstateName::new(&format!("{}-production", "é".repeat(40))).unwrap();
    let check = |entries| ProtectedEstates::parse(entries).check(&name, &name);
    assert!(check("*-production").unwrap_err().to_string().contains("would not protect"));
    check("*-production,%c3%a9*").unwrap();
}
