//! The page of a rollout: its links, the order of its plans, and its Reject button.

use super::git::{Commit, GUARDED, OPEN, Person, sha};
use super::people::Method;
use super::rollouts::scenario;
use super::{APPROVER, MERGER, Stages, Team, process};
use engine_model::environment::identifiers::Principal;
use run_api::ApiRequest;
use run_model::status::Status;
use serde_json::json;

impl Team {
    pub(super) fn page(&self, person: Person, path: &str) -> String {
        let request = ApiRequest {
            method: "GET".into(),
            path: path.into(),
            headers: [("accept".to_owned(), "text/html".to_owned())].into(),
            principal: Some(Principal::from_stored(person)),
            ..ApiRequest::default()
        };
        process::run(async { self.api().await.handle(&request).await }).unwrap().body
    }
}

#[test]
fn the_page_links_to_the_pull_request_starts_with_the_waiting_plan_and_rejects_it() {
    scenario(Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false }, |team| {
        let commit = Commit::new(team.head(), team.changing(&[OPEN, GUARDED], 3), "ada");
        let (number, _) = team.open("ada", commit);
        let push = team.merge(&[number], MERGER, Method::Squash, 0);
        team.handle(push);
        let run = team.only_waiting();
        let path = format!("/rollouts/{}", sha(team.head()));
        let page = team.page(APPROVER, &path);
        assert!(page.contains(&format!("Pull request #{number}")), "{page}");
        assert!(page.find("Plan for guarded").unwrap() < page.find("Plan for open").unwrap());
        assert!(page.contains(">Reject guarded<"), "{page}");
        let author_page = team.page("ada", &path);
        assert!(author_page.contains(">Reject guarded<") && !author_page.contains(">Approve "));

        let digest = team.state(&run).progress.plan.unwrap().plan_digest;
        let rejects = |person: Person, path: &str, digest: &str| {
            let body = json!({"plans": [{"estate": "guarded", "run": run.run, "digest": digest}]});
            let response = team.post(person, &format!("{path}/reject"), &body).unwrap().unwrap();
            response["refused"] == json!([])
        };
        assert!(!rejects("stranger", &path, &digest));
        assert!(!rejects(APPROVER, &path, "another plan"));
        assert!(!rejects(APPROVER, &format!("/rollouts/{}", sha(0)), &digest));
        assert!(rejects(APPROVER, &path, &digest));
        let described = team.describe(&run);
        team.oracle.rejected(&described, APPROVER);
        team.work();
        assert_eq!(team.state(&run).status(), Status::Declined);
        assert!(!team.page(APPROVER, &path).contains(">Reject "));
    });
}
