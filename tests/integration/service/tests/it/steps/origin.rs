//! A run's origin, the trusted record of what was requested and by whom, decides what it may do.
//! Invocations, responses and run states do not.

use super::hosted::Hosted;
use super::jobs::AnySecret;
use super::{DEPLOYMENT, FILES, Scene, commit, scene, success};
use engine_model::environment::identifiers::Principal;
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::{PlanSigner, SavedPlan, UnverifiedPlan};
use run_api::{Api, ApiRequest};
use run_control::jobs::JobAnswer;
use run_model::approvers::{Occasion, Refusal};
use run_model::author::Author;
use run_model::board::View;
use run_model::kind::RunKind;
use run_model::origin::{Admission, Origin};
use run_model::reference::{Answer, EstateReference, Mode, Outcome, PlanReference, RunReference};
use run_model::run::StoredRun;
use run_model::source::{Commit, Revision, RevisionName, RunSource};
use run_model::status::Status;
use run_store::approval::ApprovalError;
use run_store::{approval, artifact};
use serde_json::json;
use test_runs::{forge_kind, forge_status};

pub(super) fn without_approvals() -> Scene {
    scene(&format!("{DEPLOYMENT}[approvals]\nrequired = false\n"))
}

#[track_caller]
pub(super) fn assert_fails(answer: &Answer, expected: &str) {
    assert!(matches!(answer, Answer::Failed { code, .. } if code == expected), "{answer:?}");
}

#[track_caller]
pub(super) fn assert_ends(answer: &JobAnswer, expected: &str) {
    let has_failed = matches!(
        answer,
        JobAnswer::Ended { outcome: Outcome::Failed, code: Some(code), .. } if code == expected
    );
    assert!(has_failed, "{answer:?}");
}

#[track_caller]
pub(super) fn admitted(answer: JobAnswer) -> RunReference {
    match answer {
        JobAnswer::Apply { run } => run,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
pub(super) fn waiting(answer: JobAnswer) -> RunReference {
    match answer {
        JobAnswer::AwaitsApproval { run } => run,
        other => panic!("{other:?}"),
    }
}

impl Scene {
    /// A run that is planned, and not rendered yet.
    pub(super) async fn signed(&self, name: &str) -> RunReference {
        let run = success(self.fetch(&self.begin(name, Mode::Deploy).await, FILES).await);
        self.sign(&run).await
    }

    /// Plans a run, of which the board hears nothing.
    pub(super) async fn sign(&self, run: &RunReference) -> RunReference {
        let run = success(self.try_to_plan(run).await.unwrap());
        assert!(run.plan.is_some());
        run
    }

    /// Admits the plan of `run` without the board, so that only the other checks can refuse it.
    pub(super) async fn forge_admission(&self, run: &RunReference) {
        let admission = Admission::Plan(run.plan.clone().unwrap().plan_digest);
        let states = self.environment.run_states().await.unwrap();
        let admit = |origin: &mut Origin| origin.admission = admission.clone();
        states.change_origin(&run.estate, &run.run, admit).await.unwrap();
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
        let run = match mode {
            Mode::Deploy => scene.push().await,
            _ => scene.begin_at(&format!("r{index}"), mode, source).await,
        };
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
    // Without a board, the forged run would count as one of an earlier release.
    scene.board().await;
    scene.change(&run, |state| forge_kind(state, RunKind::Push)).await;
    let as_push = RunReference { mode: Mode::Deploy, ..run };
    assert_fails(&scene.fetch(&as_push, FILES).await, "unauthentic");
    assert_fails(&scene.try_to_plan(&as_push).await.unwrap(), "unauthentic");
}

#[tokio::test]
async fn a_signed_plan_is_not_applied_in_a_run_that_only_plans() {
    let scene = without_approvals();
    let push = admitted(scene.render(&scene.signed("r1").await).await);
    let drift = success(scene.fetch(&scene.begin("r2", Mode::Drift).await, FILES).await);
    for run in [scene.fetched_pull_request("r3", FILES).await, drift] {
        assert_eq!(run.bundle, push.bundle, "only the run differs");
        for mode in [run.mode, Mode::Deploy, Mode::Apply] {
            let run = RunReference { mode, plan: push.plan.clone(), ..run.clone() };
            scene.forge_admission(&run).await;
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
    let files = [FILES, &[("network/script.sh", "")]].concat();
    let other = success(scene.fetch(&scene.begin("r0", Mode::Deploy).await, &files).await);
    let other = scene.sign(&other).await;
    let run = scene.signed("r1").await;
    let swapped = RunReference { bundle: other.bundle, plan: other.plan, ..run.clone() };
    assert_fails(&scene.try_to_plan(&swapped).await.unwrap(), "unauthentic");
    let key = scene.environment.key().await.unwrap();
    let unrefreshed = scene.with_changed_plan(&run, &key, |plan| plan.options.skip_refresh = true);
    let archive = run.bundle.clone();
    for run in [swapped, unrefreshed.await] {
        let response = RunReference { bundle: archive.clone(), ..run.clone() };
        assert_ends(&scene.render(&response).await, "unauthentic");
        scene.forge_admission(&run).await;
        assert_fails(&scene.apply(&run).await, "unauthentic");
    }
    scene.assert_nothing_applied().await;
}

#[tokio::test]
async fn a_plan_of_another_estate_is_not_applied() {
    let scene = without_approvals();
    let run = scene.signed("r1").await;
    let key = scene.environment.key().await.unwrap();
    let database = EstateName::new("database").unwrap();
    let other = scene.with_changed_plan(&run, &key, |plan| plan.estate = database.clone()).await;
    scene.forge_admission(&other).await;
    let answer = scene.apply(&other).await;
    assert!(matches!(answer, Answer::Rejected { .. }), "{answer:?}");
    let moved = RunReference { estate: EstateReference(database), ..other };
    assert_fails(&scene.apply(&moved).await, "run_state");
    scene.assert_nothing_applied().await;
}

#[tokio::test]
async fn a_plan_that_the_board_has_not_admitted_is_not_applied() {
    let refuses = async |scene: &Scene, run: &RunReference| {
        assert_fails(&scene.apply(run).await, "unauthentic");
        let text = scene.current_report(run).await.text;
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains("it is not this plan's turn to be applied"), "{text}");
        scene.assert_nothing_applied().await;
    };
    let strict = scene(DEPLOYMENT);
    let run = waiting(strict.render(&strict.signed("r1").await).await);
    strict.record_approval(&run).await;
    refuses(&strict, &run).await;

    let lax = without_approvals();
    let run = lax.signed("r1").await;
    // A worker can write the run's state.
    for status in [Status::Planned, Status::Approved, Status::Applying] {
        lax.change(&run, |state| forge_status(state, status)).await;
        refuses(&lax, &run).await;
    }

    // An admission is for one plan of the run.
    let lax = without_approvals();
    let first = lax.signed("r1").await;
    let second = lax.sign(&RunReference { plan: None, ..first.clone() }).await;
    let second = admitted(lax.render(&second).await);
    refuses(&lax, &first).await;
    success(lax.apply(&second).await);
}

#[tokio::test]
async fn a_run_for_an_earlier_plan_applies_that_plan_only() {
    let grace = "[principals.grace]\nestates = ['*']\nactions = ['apply', 'approve']\n\
                 git_logins = ['grace']\n";
    let scene = scene(&format!("{DEPLOYMENT}{grace}"));
    let other = scene.signed("r0").await.plan;
    let plan = waiting(scene.render(&scene.signed("r1").await).await).plan.unwrap();
    let body = json!({"estate": "network", "run": "r1", "plan_digest": plan.plan_digest});
    let request = ApiRequest {
        method: "POST".into(),
        path: format!("/plans/{}/apply", plan.id),
        body: body.to_string().into(),
        principal: Some(Principal::from_stored("grace")),
        ..ApiRequest::default()
    };
    let api = Api::open(&scene.environment, &scene.started, &AnySecret).await.unwrap();
    api.handle(&request).await.unwrap();
    let run = scene.started.runs().into_iter().find(|run| run.mode == Mode::Apply).unwrap();
    let other = RunReference { plan: other, ..run };
    assert_fails(&scene.validate(&other).await, "unauthentic");
    assert!(matches!(scene.apply(&other).await, Answer::Failed { .. }));
    scene.assert_nothing_applied().await;

    let answer = scene.begin_job(&Hosted::with(&[]), &other).await.unwrap();
    let JobAnswer::Validate { run } = answer else { panic!("{answer:?}") };
    assert_eq!(run.plan, Some(plan));
    let run = success(scene.apply(&success(scene.validate(&run).await)).await);
    let report = scene.report(&run, Outcome::Applied, None).await;
    assert_eq!(report.details.unwrap().plan.unwrap().counts.create, 2);
}

#[tokio::test]
async fn a_run_without_an_origin_can_only_finish_an_approved_apply() {
    for scene in [scene(DEPLOYMENT), without_approvals()] {
        let run = scene.signed("r1").await;
        scene.remove_origin(&run).await;
        // Repeating the request does not write the missing record of the request (the run's
        // origin).
        scene.begin("r1", Mode::Deploy).await;
        assert_fails(&scene.fetch(&run, FILES).await, "unauthentic");
        assert_fails(&scene.try_to_plan(&run).await.unwrap(), "unauthentic");
        assert_ends(&scene.render(&run).await, "unauthentic");
        scene.change(&run, |state| forge_status(state, Status::Applying)).await;
        assert!(matches!(scene.apply(&run).await, Answer::Failed { .. }));
        scene.record_approval(&run).await;
        scene.change(&run, |state| forge_status(state, Status::Approved)).await;
        assert_fails(&scene.apply(&run).await, "unauthentic");
        scene.assert_nothing_applied().await;
        scene.change(&run, |state| forge_status(state, Status::Applying)).await;
        success(scene.apply(&run).await);
    }
}

#[tokio::test]
async fn an_author_cannot_approve_after_being_removed_from_the_state() {
    let ada = "[principals.ada]\nestates = ['*']\nactions = ['approve']\ngit_logins = ['ada']\n";
    let scene = scene(&format!("{DEPLOYMENT}{ada}"));
    let run = success(scene.fetch(&scene.push().await, FILES).await);
    let run = scene.plan_for_approval(&run).await;
    scene.change(&run, |state| state.request_copy_mut().author = Author::Schedule).await;
    let states = scene.environment.run_states().await.unwrap();
    let deployment = scene.environment.deployment().await.unwrap();
    let state = states.read_run(&run.estate, &run.run).await.unwrap();
    let ada = Principal::from_stored("ada");
    let digest = run.plan.unwrap().plan_digest;
    approval::waiting_plan(&state, &digest).unwrap();
    let board = scene.board().await;
    let view = View::new(&board);
    let checked = approval::check(&states, &deployment, &view, &state, &ada, Occasion::Waiting);
    assert!(matches!(checked.await, Err(ApprovalError::Refused(Refusal::OwnChange { .. }))));
}
