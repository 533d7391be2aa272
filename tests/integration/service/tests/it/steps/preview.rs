//! The plan of a pull request (a preview) writes only its result, and the step that reads the
//! result does not trust it.

use super::origin::assert_fails;
use super::{DEPLOYMENT, FILES, PLUMB, Scene, scene, success};
use crate::comment_body;
use engine_model::environment::stop::Deadline;
use engine_transaction::estate::Estate;
use jiff::SignedDuration;
use records::{Key, PutMode};
use run_model::reference::{Answer, Invocation, Mode, Outcome, RunReference};
use run_model::runner::{Compute, Runner};
use run_model::status::Status;
use run_store::artifact;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

impl Scene {
    fn runner(&self, compute: Compute) -> Runner {
        let now = self.environment.clock.now();
        Runner::new(compute, now, Deadline::at(now + SignedDuration::from_mins(15)))
    }

    async fn preview_on(&self, run: &RunReference, runner: &Runner) -> Value {
        let invocation = Invocation { run: run.clone() };
        json!(
            super::on_own_stack(run_worker::preview::preview_on(
                &self.environment,
                invocation,
                runner
            ))
            .await
            .unwrap()
        )
    }

    async fn preview(&self, run: &RunReference) -> Value {
        self.preview_on(run, &self.runner(Compute::Lambda)).await
    }

    pub(crate) async fn preview_and_render(&self, run: &RunReference) -> Answer {
        self.render_response(run, self.preview(run).await).await
    }

    /// Every stored file, with its content.
    fn stored(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut files = BTreeMap::new();
        let mut open = vec![self.folder.path().to_owned()];
        while let Some(path) = open.pop() {
            if path.is_file() {
                files.insert(path.clone(), std::fs::read(path).unwrap());
            } else if path != self.environment.scratch {
                open.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            }
        }
        files
    }
}

#[tokio::test]
async fn a_preview_writes_only_its_result_and_is_reported_like_a_plan() {
    let scene = scene(DEPLOYMENT);
    let run = scene.fetched_pull_request("r1", FILES).await;
    // A directory store writes its layout when it is first opened.
    let earlier = scene.fetched_pull_request("r0", FILES).await;
    scene.preview(&earlier).await;
    let records = scene.environment.stores(&run.estate.0).await.unwrap().records;
    assert_eq!(records.list("").await.unwrap(), [], "the estate is not created");
    let before = scene.stored();
    let response = scene.preview(&run).await;
    let mut written = scene.stored();
    written.retain(|path, content| before.get(path) != Some(&*content));
    let is_result = |path: &Path| path.to_string_lossy().contains("previews");
    assert!(
        written.len() == 1 && written.keys().all(|path| is_result(path)),
        "{:?}",
        written.keys()
    );
    assert_eq!(response["result"], run_model::artifact::digest(written.values().next().unwrap()));

    let answer = scene.render_response(&run, response.clone()).await;
    assert_eq!(answer, Answer::NothingToDo { run: run.clone() });
    assert_eq!(scene.render_response(&run, response).await, answer);
    let report = scene.report(&run, Outcome::Planned, None).await;
    assert_eq!(report.status, Status::Told);
    assert_eq!(report.changes.unwrap().add, 2);
    assert_eq!(report.plan_digest, None, "there is nothing to approve");
    assert_eq!(report.text.matches("2 to add").count(), 1, "{}", report.text);
    assert!(comment_body(&report).contains("terraform_data.a"), "{}", comment_body(&report));
    assert!(!format!("{report:?}").contains("canary"), "{report:?}");
}

#[tokio::test]
async fn a_preview_and_a_push_with_the_same_changes_have_one_change_digest() {
    let scene = scene(DEPLOYMENT);
    let states = scene.environment.run_states().await.unwrap();
    let digest = async |run: &RunReference| {
        states.rendering(&run.estate, &run.run).await.unwrap().unwrap().change_digest
    };
    let first = scene.fetched_pull_request("r1", FILES).await;
    scene.preview_and_render(&first).await;
    assert_eq!(digest(&first).await, None, "the estate has no lineage yet");
    let environment = &scene.environment;
    let name = first.estate.0.clone();
    let records = environment.stores(&name).await.unwrap().records;
    let clock = environment.clock.clone();
    let estate = Estate::open(records, "", name, clock, environment.random.clone()).unwrap();
    estate.create_if_absent().await.unwrap();
    let push = scene.signed("r2").await;
    scene.render(&push).await;
    let second = scene.fetched_pull_request("r3", FILES).await;
    scene.preview_and_render(&second).await;
    assert!(digest(&push).await.is_some());
    assert_eq!(digest(&second).await, digest(&push).await);
}

#[tokio::test]
async fn the_errors_of_a_preview_reach_the_report() {
    let scene = scene(DEPLOYMENT);
    let unset = "variable \"needed\" {}\n";
    let failing = "resource \"terraform_data\" \"a\" {\n  input = file(\"missing\")\n}\n";
    for (name, main, code, says) in
        [("r1", unset, "configuration", "needed"), ("r2", failing, "plan", "missing")]
    {
        let files = [("plumb.toml", PLUMB), ("network/main.tf", main)];
        let run = scene.fetched_pull_request(name, &files).await;
        assert_fails(&scene.preview_and_render(&run).await, code);
        let report = scene.report(&run, Outcome::Failed, Some(code)).await;
        assert_eq!(report.status, Status::Failed);
        assert_eq!(report.changes, None);
        assert!(report.text.contains(says) && comment_body(&report).contains(says), "{report:?}");
    }
}

#[tokio::test]
async fn a_push_is_not_previewed() {
    let scene = scene(DEPLOYMENT);
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, FILES).await);
    let response = scene.preview(&run).await;
    assert_eq!(&response["answer"], &json!("failed"));
    assert_eq!(&response["code"], &json!("unauthentic"));
}

#[tokio::test]
async fn a_slow_preview_moves_to_the_long_runner() {
    let scene = scene(DEPLOYMENT);
    let run = scene.fetched_pull_request("r1", FILES).await;
    let now = scene.environment.clock.now();
    let expired =
        Runner::new(Compute::Lambda, now, Deadline { end: now, threshold: Duration::ZERO });
    let response =
        scene.preview_on(&run, &expired.with_long_runner(Duration::from_secs(3600))).await;
    assert_eq!(response, json!({"answer": "long_runner", "run": run}));
    let build = Compute::CodeBuild { build: "stack:1".into() };
    let response = scene.preview_on(&run, &scene.runner(build.clone())).await;
    scene.render_response(&run, response).await;
    assert_eq!(scene.state(&run).await.progress.ran_on[0].compute, build);
}

#[tokio::test]
async fn a_result_that_is_replaced_foreign_malformed_or_too_large_is_refused() {
    let scene = scene(DEPLOYMENT);
    let run = scene.fetched_pull_request("r1", FILES).await;
    let artifacts = scene.environment.stores(&run.estate.0).await.unwrap().artifacts;
    let honest = scene.preview(&run).await;
    let key = Key::new(format!("~previews/{}", honest["result"].as_str().unwrap())).unwrap();
    let content = artifacts.get(&key).await.unwrap().unwrap();
    let (header, plan) = content.split_at(content.iter().position(|byte| *byte == b'\n').unwrap());
    let mut with_code: Value = serde_json::from_slice(header).unwrap();
    with_code["ending"] = json!({"failed": {"code": "@everyone"}});
    let foreign = scene.preview(&scene.fetched_pull_request("r2", FILES).await).await;
    let mut responses = vec![foreign, json!({"answer": "success"}), json!({"result": "../notes"})];
    for content in [
        b"{}\n".to_vec(),
        [header, b"\n"].concat(),
        content[..content.len() - 1].to_vec(),
        [with_code.to_string().as_bytes(), plan].concat(),
    ] {
        let stored = artifact::put_by_digest(&*artifacts, "~previews", content.into()).await;
        responses.push(json!({"result": stored.unwrap().digest}));
    }
    let large = Key::new(format!("~previews/{}", "0".repeat(64))).unwrap();
    artifacts.put(&large, vec![0; (64 << 20) + 1].into(), PutMode::Create).await.unwrap();
    responses.push(json!({"result": "0".repeat(64)}));
    for response in responses {
        assert_fails(&scene.render_response(&run, response).await, "preview");
    }
    artifacts.put(&key, "replaced".into(), PutMode::Overwrite).await.unwrap();
    assert_fails(&scene.render_response(&run, honest).await, "artifact");
    let states = scene.environment.run_states().await.unwrap();
    assert_eq!(states.rendering(&run.estate, &run.run).await.unwrap(), None);
}
