//! Which commits a request may name.

use super::hosted::Hosted;
use super::{DEPLOYMENT, FILES, scene, success};
use run_model::reference::{Answer, Mode, Outcome};
use run_model::source::RevisionName::{self, Hash, Ref};
use run_model::source::{Revision, RunSource};
use serde_json::json;

fn hosted() -> Hosted {
    let hosted = Hosted::with(FILES);
    for (sha, ahead_by) in [("older", 0), ("unmerged", 1), ("forked", 1)] {
        hosted.commit(sha, &json!({"ahead_by": ahead_by}));
    }
    hosted.points("ref/heads/feature/a", "commit", "unmerged");
    hosted.points("ref/pull/7/head", "commit", "forked");
    hosted.points("ref/tags/main", "commit", "unmerged");
    hosted.points("ref/tags/v1", "tag", "annotation");
    hosted.points("tags/annotation", "commit", "older");
    hosted
}

fn named(name: RevisionName) -> RunSource {
    RunSource::Revision(Revision {
        repository: "github.com/acme/infra".into(),
        branch: "main".into(),
        name,
    })
}

#[tokio::test]
async fn any_branch_is_planned_but_only_the_estates_is_applied_and_no_fork_is_either() {
    let hosted = hosted();
    let off_branch = Err("is not on the estate's branch main");
    for (name, mode, expected) in [
        (Ref("main".into()), Mode::Deploy, Ok("1a2b")),
        (Ref("main".into()), Mode::Drift, Ok("1a2b")),
        (Ref("v1".into()), Mode::Deploy, Ok("older")),
        (Hash("older".into()), Mode::Deploy, Ok("older")),
        (Ref("feature/a".into()), Mode::Plan, Ok("unmerged")),
        (Ref("feature/a".into()), Mode::Deploy, off_branch),
        (Hash("forked".into()), Mode::Plan, off_branch),
        (Hash("unknown".into()), Mode::Plan, off_branch),
        (Ref("pull/7/head".into()), Mode::Plan, Err("has no branch or tag")),
    ] {
        let scene = scene(DEPLOYMENT);
        let run = scene.begin_at("r1", mode, named(name.clone())).await;
        let answer = scene.fetch_from(&hosted, &run).await.unwrap();
        assert_eq!(matches!(answer, Answer::Success { .. }), expected.is_ok(), "{name}, {mode}");
        let report = scene.report(&run, Outcome::Failed, None).await;
        assert_eq!(report.commit.as_ref().map(|commit| &*commit.sha), expected.ok());
        assert!(report.text.contains(expected.err().unwrap_or_default()), "{}", report.text);
    }
}

#[tokio::test]
async fn a_run_keeps_its_commit_when_the_branch_moves() {
    let scene = scene(DEPLOYMENT);
    let hosted = hosted();
    let run = scene.begin_at("r1", Mode::Plan, named(Ref("main".into()))).await;
    success(scene.fetch_from(&hosted, &run).await.unwrap());
    hosted.points("ref/heads/main", "commit", "without-an-archive");
    success(scene.fetch_from(&hosted, &run).await.unwrap());
    assert_eq!(scene.state(&run).await.unverified_request().commit.as_ref().unwrap().sha, "1a2b");
}
