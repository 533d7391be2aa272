//! A run's origin, the trusted record of what was requested and by whom, decides what it may do.
//! Invocations, responses and run states do not.

use super::hosted::Hosted;
use super::{DEPLOYMENT, FILES, Scene, commit, scene, success};
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::{PlanSigner, SavedPlan, UnverifiedPlan};
use run_model::approvers::{Occasion, Refusal};
use run_model::author::Author;
use run_model::kind::RunKind;
use run_model::reference::{Answer, EstateReference, Mode, Outcome, PlanReference, RunReference};
use run_model::run::StoredRun;
use run_model::source::{Commit, Revision, RevisionName, RunSource};
use run_model::status::Status;
use run_store::approval::ApprovalError;
use run_store::{approval, artifact};
use serde_json::json;
use test_runs::forge_kind;

pub(super) fn without_approvals() -> Scene {
    scene(&format!("{DEPLOYMENT}[approvals]\nrequired = false\n"))
}

#[track_caller]
pub(super) fn assert_fails(answer: &Answer, expected: &str) {
    assert!(matches!(answer, Answer::Failed { code, .. } if code == expected), "{answer:?}");
}

impl Scene {
    /// A push that is planned, and not rendered yet.
    pub(super) async fn planned(&self, name: &str) -> RunReference {
        let run = success(self.fetch(&self.begin(name, Mode::Deploy).await, FILES).await);
        let run = self.plan(&run).await.run().clone();
        assert!(run.plan.is_some());
        run
    }

    pub(super) async fn fetched_pull_request(
        &self,
        name: &str,
        files: &[(&str, &str)],
    ) -> RunReference {
        let source = RunSource::Commit(Commit { pull_request: Some(7), ..commit() });
        success(self.fetch(&self.begin_at(name, Mode::Plan, source).await, files).await)
    }

    pub(super) async fn change(
        &self,
        run: &RunReference,
        change: impl Fn(&mut StoredRun) + Send + Sync,
    ) {
        let states = self.environment.run_states().await.unwrap();
        states.change_run(&run.estate, &run.run, change).await.unwrap();
    }

    /// The run with a changed copy of its plan, signed with `key`.
    pub(super) async fn with_changed_plan(
        &self,
        run: &RunReference,
        key: &dyn PlanSigner,
        change: impl FnOnce(&mut SavedPlan),
    ) -> RunReference {
        let artifacts = self.environment.stores(&run.estate.0).await.unwrap().artifacts;
        let reference = run.plan.clone().unwrap();
        let bytes = artifact::get(&*artifacts, &reference.artifact).await.unwrap();
        let mut plan = UnverifiedPlan::parse(&bytes).unwrap().contents_for_showing().clone();
        change(&mut plan);
        let file = plan.encode(key).await.unwrap();
        let stored = artifact::put_by_digest(&*artifacts, "network/plans", file.bytes).await;
        let plan = PlanReference {
            plan_digest: file.digest.to_string(),
            artifact: stored.unwrap(),
            ..reference
        };
        RunReference { plan: Some(plan), ..run.clone() }
    }

    /// Deletes the trusted record of a run's request (its origin), as if an older version that
    /// wrote none had started the run.
    async fn remove_origin(&self, run: &RunReference) {
        let store = self.runs_store().await;
        let key = records::Key::new(format!("~origins/network/{}", run.run)).unwrap();
        let record = store.get(&key).await.unwrap().unwrap();
        store.delete(&key, &record.version).await.unwrap();
    }

    async fn assert_nothing_applied(&self) {
        let stores = self.environment.stores(&EstateName::new("network").unwrap()).await.unwrap();
        assert_eq!(stores.records.list("network/j/").await.unwrap(), []);
    }
}

#[tokio::test]
async fn fetch_records_the_commit_its_place_and_the_archive() {
    let scene = scene(DEPLOYMENT);
    let hosted = Hosted::with(FILES);
    hosted.commit("other", &json!({"ahead_by": 1, "files": []}));
    hosted.points("ref/heads/feature", "commit", "other");
    let named = |name: &str| {
        let Commit { repository, branch, .. } = commit();
        RunSource::Revision(Revision { repository, branch, name: RevisionName::Ref(name.into()) })
    };
    let other = Commit { sha: "other".into(), ..commit() };
    let proposed = Commit { pull_request: Some(7), ..other.clone() };
    let cases = [
        (Mode::Deploy, RunSource::Commit(commit()), "1a2b", true),
        (Mode::Drift, named("main"), "1a2b", true),
        (Mode::Plan, named("feature"), "other", false),
        (Mode::Plan, RunSource::Commit(proposed), "other", false),
        // A commit as a merge queue reports it.
        (Mode::Plan, RunSource::Commit(other), "other", false),
    ];
    let states = scene.environment.run_states().await.unwrap();
    for (index, (mode, source, sha, on_branch)) in cases.into_iter().enumerate() {
        let run = scene.begin_at(&format!("r{index}"), mode, source).await;
        // Forge these fields in the run's state. None of them may have an effect.
        let elsewhere = Commit { sha: "elsewhere".into(), ..commit() };
        scene
            .change(&run, |state| {
                state.request_copy_mut().source = RunSource::Commit(elsewhere.clone());
                state.request_copy_mut().commit = Some(elsewhere.clone());
            })
            .await;
        let run = success(scene.fetch_from(&hosted, &run).await.unwrap());
        let origin = states.origin(&run.estate, &run.run).await.unwrap().unwrap();
        assert_eq!(origin.commit.unwrap().sha.as_str(), sha);
        assert_eq!(origin.on_branch, on_branch);
        assert_eq!(origin.archive, run.bundle);
        if !on_branch {
            assert_fails(&scene.plan(&run).await, "unauthentic");
        }
    }
}

#[tokio::test]
async fn a_pull_request_cannot_pass_for_a_push() {
    let scene = without_approvals();
    let run = scene.fetched_pull_request("r1", FILES).await;
    scene.change(&run, |state| forge_kind(state, RunKind::Push)).await;
    let as_push = RunReference { mode: Mode::Deploy, ..run };
    assert_fails(&scene.fetch(&as_push, FILES).await, "unauthentic");
    assert_fails(&scene.plan(&as_push).await, "unauthentic");
}

#[tokio::test]
async fn a_signed_plan_is_not_applied_in_a_run_that_only_plans() {
    let scene = without_approvals();
    let push = scene.planned("r1").await;
    let drift = success(scene.fetch(&scene.begin("r2", Mode::Drift).await, FILES).await);
    for run in [scene.fetched_pull_request("r3", FILES).await, drift] {
        assert_eq!(run.bundle, push.bundle, "only the run differs");
        for mode in [run.mode, Mode::Deploy, Mode::Apply] {
            let run = RunReference { mode, plan: push.plan.clone(), ..run.clone() };
            assert_fails(&scene.validate(&run).await, "unauthentic");
            assert_fails(&scene.apply(&run).await, "unauthentic");
        }
    }
    scene.assert_nothing_applied().await;
    success(scene.apply(&push).await);
}

#[tokio::test]
async fn a_plan_of_another_archive_or_with_other_options_is_not_applied() {
    let scene = without_approvals();
    let run = scene.planned("r1").await;
    let files = [FILES, &[("network/script.sh", "")]].concat();
    let other = success(scene.fetch(&scene.begin("r2", Mode::Deploy).await, &files).await);
    let other = success(scene.plan(&other).await);
    let swapped = RunReference { run: run.run.clone(), ..other };
    assert_fails(&scene.plan(&swapped).await, "unauthentic");
    let key = scene.environment.key().await.unwrap();
    let unrefreshed = scene.with_changed_plan(&run, &key, |plan| plan.options.skip_refresh = true);
    for run in [swapped, unrefreshed.await] {
        assert_fails(&scene.render(&run).await, "unauthentic");
        assert_fails(&scene.apply(&run).await, "unauthentic");
    }
    scene.assert_nothing_applied().await;
}

#[tokio::test]
async fn a_plan_of_another_estate_is_not_applied() {
    let scene = without_approvals();
    let run = scene.planned("r1").await;
    let key = scene.environment.key().await.unwrap();
    let database = EstateName::new("database").unwrap();
    let other = scene.with_changed_plan(&run, &key, |plan| plan.estate = database.clone()).await;
    let answer = scene.apply(&other).await;
    assert!(matches!(answer, Answer::Rejected { .. }), "{answer:?}");
    let moved = RunReference { estate: EstateReference(database), ..other };
    assert_fails(&scene.apply(&moved).await, "run_state");
    scene.assert_nothing_applied().await;
}

#[tokio::test]
async fn a_run_for_an_earlier_plan_applies_that_plan_only() {
    let scene = without_approvals();
    let first = scene.planned("r1").await;
    let second = scene.planned("r2").await;
    let states = scene.environment.run_states().await.unwrap();
    let first_origin = states.origin(&first.estate, &first.run).await.unwrap().unwrap();
    let origin = first_origin.applying(
        RunId::from_stored("r3"),
        first.plan.unwrap(),
        first_origin.requested,
    );
    let run = states.begin_run(origin).await.unwrap().0.reference();
    let other = RunReference { plan: second.plan, ..run.clone() };
    assert_fails(&scene.render(&other).await, "unauthentic");
    assert_fails(&scene.apply(&other).await, "unauthentic");
    scene.assert_nothing_applied().await;
    let run = success(scene.apply(&success(scene.render(&run).await)).await);
    let report = scene.report(&run, Outcome::Applied, None).await;
    assert_eq!(report.details.unwrap().plan.unwrap().counts.create, 2);
}

#[tokio::test]
async fn a_run_without_an_origin_can_only_finish_an_approved_plan() {
    for scene in [scene(DEPLOYMENT), without_approvals()] {
        let run = scene.planned("r1").await;
        scene.remove_origin(&run).await;
        // Repeating the request does not write the missing record of the request (the run's
        // origin).
        scene.begin("r1", Mode::Deploy).await;
        assert_fails(&scene.fetch(&run, FILES).await, "unauthentic");
        assert_fails(&scene.plan(&run).await, "unauthentic");
        assert_fails(&scene.render(&run).await, "unauthentic");
        let waiting = scene.report(&run, Outcome::Waiting, None).await;
        assert_eq!(waiting.status, Status::WaitingForApproval);
        assert!(matches!(scene.apply(&run).await, Answer::Failed { .. }));
        scene.assert_nothing_applied().await;
        scene.approve(&run).await;
        success(scene.apply(&success(scene.validate(&run).await)).await);
    }
}

#[tokio::test]
async fn an_author_cannot_approve_after_being_removed_from_the_state() {
    let ada = "[principals.ada]\nestates = ['*']\nactions = ['approve']\ngit_logins = ['ada']\n";
    let scene = scene(&format!("{DEPLOYMENT}{ada}"));
    let run = scene.planned("r1").await;
    scene.report(&run, Outcome::Waiting, None).await;
    scene.change(&run, |state| state.request_copy_mut().author = Author::Schedule).await;
    let states = scene.environment.run_states().await.unwrap();
    let deployment = scene.environment.deployment().await.unwrap();
    let state = states.read_run(&run.estate, &run.run).await.unwrap();
    let ada = Principal::from_stored("ada");
    let digest = run.plan.unwrap().plan_digest;
    approval::waiting_plan(&state, &digest).unwrap();
    let checked = approval::check(&states, &deployment, &state, &ada, Occasion::Waiting);
    assert!(matches!(checked.await, Err(ApprovalError::Refused(Refusal::OwnChange { .. }))));
}
