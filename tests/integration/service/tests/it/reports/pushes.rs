//! The requests of `report` about a push: the files that it changed, and its place in the
//! branch's history.

use super::rig::{FILES, rig};
use crate::steps::success;
use run_control::jobs::JobAnswer;
use run_model::board::View;
use run_model::branch_log::Delivery;
use run_model::reference::{Answer, Mode};
use run_store::approval;
use run_store::history::branch::Branch;
use serde_json::json;
use std::collections::BTreeSet;
use test_runs::fake_host::{GITHUB, GITLAB, response, sha};

const NETWORK: &[(&str, &str)] = &[("network/main.tf", "network/main.tf")];
const README: &[(&str, &str)] = &[("README.md", "README.md")];

fn is_superseded(answer: &JobAnswer) -> bool {
    matches!(answer, JobAnswer::Ended { code: Some(code), .. } if code == "superseded")
}

#[tokio::test]
async fn a_file_that_is_moved_out_of_an_estate_affects_it_and_the_push_is_compared_once() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        for estate in ["network", "service"] {
            rig.fetched_push(estate, '0', 'a').await;
        }
        rig.follows('a', 'b', &[("network/vpc.tf", "attic/vpc.tf")]);
        rig.head('b');
        rig.fetch_job(&rig.push("network", 'a', 'b').await).await;
        assert!(rig.is_skipped(&rig.push("service", 'a', 'b').await).await);
        assert_eq!(rig.host.count("compare"), 2, "once in each direction");
    }
}

#[tokio::test]
async fn what_a_force_push_removes_affects_an_estate() {
    let rig = rig(GITLAB).await;
    rig.compare('a', 'b', README);
    rig.compare('b', 'a', NETWORK);
    rig.archive('b', FILES);
    rig.head('b');
    rig.fetch_job(&rig.push("network", 'a', 'b').await).await;
}

#[tokio::test]
async fn a_push_that_cannot_be_compared_is_retried_or_planned() {
    let rig = rig(GITHUB).await;
    rig.archive('b', FILES);
    rig.head('b');
    let run = rig.push("network", 'a', 'b').await;
    for _ in 0..4 {
        rig.host.once("compare", response(502, &[], &json!({})));
    }
    assert!(rig.start(&run).await.unwrap_err().is_retryable());
    // The host no longer has the previous commit.
    rig.fetch_job(&run).await;
}

#[tokio::test]
async fn a_newer_push_supersedes_an_older_run_only_of_the_estates_that_it_affects() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        let network = rig.fetched_push("network", 'a', 'b').await;
        let service = rig.fetched_push("service", 'a', 'b').await;
        rig.follows('b', 'c', NETWORK);
        rig.head('c');
        let newer = rig.push("network", 'b', 'c').await;
        rig.start(&newer).await.unwrap();
        assert_eq!(rig.successor(&network).await, Some(newer.run));
        assert!(rig.is_skipped(&rig.push("service", 'b', 'c').await).await);
        assert_eq!(rig.successor(&service).await, None);
    }
}

#[tokio::test]
async fn a_redelivered_old_push_supersedes_nothing() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        rig.follows('a', 'b', NETWORK);
        rig.follows('b', 'e', NETWORK);
        let newest = rig.fetched_push("network", 'd', 'e').await;
        let old = rig.push("network", 'a', 'b').await;
        assert!(is_superseded(&rig.start(&old).await.unwrap()));
        assert_eq!(rig.successor(&newest).await, None);
    }
}

#[tokio::test]
async fn a_reset_supersedes_what_it_removes_and_a_removed_commit_is_not_applied() {
    let rig = rig(GITHUB).await;
    rig.follows('b', 'c', NETWORK);
    rig.follows('c', 'd', NETWORK);
    rig.follows('b', 'd', NETWORK);
    let removed = rig.fetched_push("network", 'b', 'c').await;
    rig.head('b');
    rig.start(&rig.push("network", 'd', 'b').await).await.unwrap();
    let reset = rig.successor(&removed).await.unwrap();
    let board = rig.scene.board().await;
    assert_eq!(View::new(&board).run(&removed.estate, &reset).unwrap().commit, Some(&*sha('b')));
    let late = rig.push("network", 'c', 'd').await;
    assert!(is_superseded(&rig.start(&late).await.unwrap()));
    assert_eq!(rig.open_runs("network").await, [reset]);
}

#[tokio::test]
async fn an_old_push_is_not_applied_if_the_host_does_not_list_what_followed() {
    let rig = rig(GITHUB).await;
    rig.follows('a', 'b', NETWORK);
    rig.follows('b', 'c', &[README[0]; 300]);
    rig.head('c');
    assert!(is_superseded(&rig.start(&rig.push("network", 'a', 'b').await).await.unwrap()));
}

#[tokio::test]
async fn a_merge_group_is_fetched_only_for_the_estates_that_it_affects() {
    let rig = rig(GITHUB).await;
    rig.follows('a', 'b', NETWORK);
    rig.head('a');
    for is_known in [false, true] {
        let run = rig.begin("service", Mode::Plan, rig.commit('b', None), None).await;
        assert_eq!(matches!(rig.fetch(&run).await.unwrap(), Answer::NothingToDo { .. }), is_known);
        rig.record_plan("service", 'a').await;
    }
    success(
        rig.fetch(&rig.begin("network", Mode::Plan, rig.commit('b', None), None).await)
            .await
            .unwrap(),
    );
}

#[tokio::test]
async fn the_subject_of_a_commit_is_read_once_if_no_delivery_has_named_it() {
    for repository in [GITHUB, GITLAB] {
        let rig = rig(repository).await;
        let commit = format!("/commits/{}", sha('a'));
        rig.host.json(&commit, &json!({"message": "Add a queue\n\nIt is needed."}));
        for estate in ["network", "service"] {
            let run = rig.fetched_push(estate, '0', 'a').await;
            assert_eq!(
                rig.scene.state(&run).await.unverified_request().title.as_ref().unwrap().as_str(),
                "Add a queue"
            );
        }
        assert_eq!(rig.host.count(&commit), 1);
    }
}

#[tokio::test]
async fn a_commit_that_arrives_with_the_merge_of_a_pull_belongs_to_that_push() {
    let rig = rig(GITHUB).await;
    rig.finish(&rig.fetched_push("network", '0', 'a').await).await;
    // Grace pushes b. Ada has c, merges b into it, and pushes that as d.
    let commit = |digit| {
        let parents =
            if digit == 'd' { "cb" } else { "a" }.chars().map(|commit| json!({"sha": sha(commit)}));
        json!({"sha": sha(digit), "parents": parents.collect::<Vec<_>>()})
    };
    for (base, head, added) in
        [('a', 'd', "bcd"), ('a', 'b', "b"), ('a', 'c', "c"), ('b', 'd', "cd"), ('c', 'd', "bd")]
    {
        let files =
            [('b', README), ('c', NETWORK)].into_iter().filter(|file| added.contains(file.0));
        let files: Vec<_> = files.map(|(_, files)| json!({"filename": files[0].0})).collect();
        let commits: Vec<_> = added.chars().map(commit).collect();
        let compared =
            json!({"ahead_by": added.len(), "behind_by": 0, "commits": commits, "files": files});
        rig.host.json(&format!("compare/{}...{}", sha(base), sha(head)), &compared);
    }
    let states = rig.scene.environment.run_states().await.unwrap();
    let deployment = rig.scene.environment.deployment().await.unwrap();
    let hers = Delivery {
        before: Some(sha('a')),
        after: sha('b'),
        pusher: "grace".into(),
        authors: [].into(),
    };
    states
        .record_delivery(&deployment, &Branch::from_commit(&rig.commit('b', None)), &hers)
        .await
        .unwrap();
    let run = rig.fetched_push("network", 'b', 'd').await;
    let run = states.read_run(&run.estate, &run.run).await.unwrap();
    let board = rig.scene.board().await;
    let view = View::new(&board);
    let no_pull_requests = Some(Default::default());
    let authors = approval::authors_with(&states, &deployment, &view, &run, no_pull_requests);
    let authors = authors.await.unwrap();
    assert_eq!(authors.logins, BTreeSet::from(["ada".to_owned()]));
}
