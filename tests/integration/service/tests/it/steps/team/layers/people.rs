//! The requests of people to the host and the API.

use super::super::git::{Commit, Person, sha};
use super::super::host::Event;
use super::super::service::Faults;
use super::super::{APPROVER, PLANNER, process};
use super::World;
use super::content::{Content, Push};
use super::oracle::Violation;
use super::variant::Estate;
use engine_model::environment::identifiers::Principal;
use run_api::{ApiError, ApiRequest};
use run_model::reference::RunReference;
use serde_json::{Value, json};

const AUTHOR: Person = "ada";

/// The response to a request that was repeated until `api` responded.
struct Response {
    result: Result<Value, ApiError>,
    /// Whether `api` has died during an earlier attempt, which may have had its effect.
    was_repeated: bool,
}

impl World {
    fn get(&self, path: String) -> Result<Value, ApiError> {
        let request = ApiRequest {
            method: "GET".into(),
            path,
            principal: Some(Principal::from_stored(APPROVER)),
            ..ApiRequest::default()
        };
        process::run(self.service.answer(&request))
    }

    fn post(&mut self, person: Person, path: &str, body: &Value) -> Response {
        self.service.clock.advance(1);
        let mut was_repeated = false;
        loop {
            if let Some(result) = self.service.post(person, path, body) {
                let shown = match &result {
                    Ok(_) => "accepted".to_owned(),
                    Err(error) => format!("{error:?}"),
                };
                let estate = body["estate"].as_str().unwrap_or("all estates");
                self.log(format!("> {person} posts {path} for {estate}: {shown}"));
                return Response { result, was_repeated };
            }
            was_repeated = true;
        }
    }

    /// Pushes a commit. While there are faults, its webhook may be lost.
    pub(super) fn push(&mut self, content: Content, description: &str) {
        self.service.clock.advance(1);
        let before = self.oracle.head();
        let mut hosted = self.service.host.lock();
        let files = Some(content.files(&self.variant));
        let commit = Commit { files, ..Commit::new(before, hosted.git.tree(before), AUTHOR) };
        let after = hosted.git.add(commit);
        hosted.git.head = after;
        let webhook = hosted.webhook(&Event::Push { pusher: AUTHOR, before, after }, after);
        drop(hosted);
        self.oracle.pushed(content);
        self.log(format!("> push {after}: {description}"));
        if self.service.fails(5) {
            self.log("its webhook is lost".to_owned());
            self.oracle.count("lost webhooks");
        } else if let Some(response) =
            self.service.invoke("api", "a webhook", self.service.answer(&webhook))
        {
            response.unwrap();
        }
    }

    /// Starts a run. `api` does not die, because the oracle has to know the run.
    fn request_run(&mut self, estate: Estate, path: &str, mut body: Value) -> bool {
        body["estate"] = json!(estate.to_string());
        let faults = std::mem::replace(&mut self.service.faults, Faults::None);
        let response = self.post(PLANNER, path, &body);
        self.service.faults = faults;
        let Ok(started) = response.result else { return false };
        let id = started["run"].as_str().unwrap();
        self.log(format!("that starts {id}: {body}"));
        self.oracle.requested(id, estate);
        true
    }

    pub(super) fn submit_head(&mut self, estate: Estate) {
        self.request_run(estate, "/runs", json!({"ref": "main", "apply": true}));
    }

    pub(super) fn submit_rollback(&mut self, estate: Estate, commit: Push) {
        self.oracle.requested_rollback(estate, commit);
        self.request_run(estate, "/runs", json!({"commit": sha(commit), "apply": true}));
    }

    pub(super) fn retry(&mut self, reference: &RunReference) {
        let estate = Estate::from_name(reference.estate.0.as_str());
        if self.request_run(estate, &format!("/runs/{}/retry", reference.run), json!({})) {
            self.oracle.count("retries");
        }
    }

    fn post_to_run(&mut self, reference: &RunReference, verb: &str, mut body: Value) -> Response {
        body["estate"] = json!(reference.estate);
        let mut person = PLANNER;
        if matches!(verb, "approve" | "reject") {
            body["plan_digest"] = json!(reference.plan.as_ref().unwrap().plan_digest);
            person = APPROVER;
        }
        self.post(person, &format!("/runs/{}/{verb}", reference.run), &body)
    }

    /// Approves a final plan. Returns whether the API has accepted that.
    pub(super) fn approve(&mut self, reference: &RunReference, may_override: bool) -> bool {
        let run = self.describe(reference).unwrap();
        let mut response = self.post_to_run(reference, "approve", json!({}));
        if matches!(response.result, Err(ApiError::StagesChanged { .. })) {
            response = self.post_to_run(reference, "approve", json!({}));
        }
        if let Err(ApiError::NeedsOverride { warning, .. }) = &response.result {
            self.oracle.needs_override(&run, warning);
            if !may_override {
                return false;
            }
            self.oracle.count("overrides");
            response = self.post_to_run(reference, "approve", json!({"override": true}));
        }
        if response.result.is_ok() || response.was_repeated {
            self.oracle.approved(&run);
        }
        response.result.is_ok()
    }

    /// Approves the early and final plans that the rollout of a commit offers.
    pub(super) fn approve_rollout(&mut self, commit: Push) {
        let path = format!("/rollouts/{}", sha(commit));
        let Ok(rollout) = self.get(path.clone()) else { return };
        let mut plans = Vec::new();
        for member in rollout["estates"].as_array().unwrap() {
            if member["approvable"]["needs_override"] == false {
                plans.push(json!({
                    "estate": member["estate"],
                    "run": member["run"]["run"],
                    "digest": member["approvable"]["digest"],
                }));
            }
        }
        if plans.is_empty() {
            return;
        }
        let response = self.post(APPROVER, &format!("{path}/approve"), &json!({"plans": plans}));
        let body = response.result.unwrap();
        let approved = body["approved"].as_array().unwrap();
        for plan in plans {
            if !response.was_repeated && approved.iter().all(|entry| entry["run"] != plan["run"]) {
                continue;
            }
            let reference = json!({"run": plan["run"], "estate": plan["estate"], "mode": "deploy"});
            let reference: RunReference = serde_json::from_value(reference).unwrap();
            let run = self.describe(&reference).unwrap();
            if self.service.state(&reference).progress.plan.is_some() {
                self.log(format!("that approves the final plan of {run:?}"));
                self.oracle.approved(&run);
            } else {
                self.log(format!("that approves the early plan of {run:?}"));
                self.oracle.count("early approvals");
            }
        }
    }

    /// `verb` is `reject`, `cancel` or `stop`.
    pub(super) fn decline(&mut self, reference: &RunReference, verb: &str) {
        let state = self.service.state(reference);
        if state.status().is_final() || state.superseded_by().is_some() {
            return;
        }
        let run = self.describe(reference).unwrap();
        let is_accepted = self.post_to_run(reference, verb, json!({})).result.is_ok();
        self.oracle.declined(&run, is_accepted);
        if is_accepted {
            self.oracle.count(match verb {
                "reject" => "rejections",
                "cancel" => "cancellations",
                _ => "stops",
            });
        }
    }

    /// Makes one estate read-only, or none.
    pub(super) fn set_frozen(&mut self, frozen: Option<Estate>) {
        self.log(format!("> the frozen estate is now {frozen:?}"));
        self.service.upload(&self.variant.settings(frozen));
        match self.get("/estates".to_owned()) {
            Ok(_) => self.oracle.set_frozen(frozen),
            Err(error) => {
                self.oracle.report(Violation::FreezeStopsService, error.to_string());
                self.log("> the freeze is undone".to_owned());
                self.service.upload(&self.variant.settings(self.oracle.frozen()));
            }
        }
    }
}
