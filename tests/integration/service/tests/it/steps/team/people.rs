//! The actions of simulated people. An action at the repository host returns a webhook event, which
//! reaches the deployment only if the simulation delivers it.

use super::git::{Commit, Person, Tree};
use super::host::{Command, Event, Merge, PullRequest, Review, Verdict};
use super::{PLANNER, Team};
use engine_model::environment::clock::Clock;
use run_api::ApiError;
use run_model::approvers::Refusal;
use run_model::reference::RunReference;
use run_store::approval::ApprovalError;
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug)]
pub(super) enum Method {
    /// One commit by the person who opened the pull request. It names no other author.
    Squash,
    Rebase,
}

impl Team {
    /// The content of the branch.
    pub(super) fn tree(&self) -> Tree {
        let git = &self.host.lock().git;
        git.tree(git.head)
    }

    pub(super) fn head(&self) -> usize {
        self.host.lock().git.head
    }

    fn emit(&mut self, event: Event) -> usize {
        let id = self.events.len();
        self.log_event(format!("event {id}: {event:?}"));
        let webhook = self.host.lock().webhook(&event, id);
        self.events.push((event, webhook));
        id
    }

    pub(super) fn commit(&self, commit: Commit) -> usize {
        let Commit { parent, tree, author, co_author, pull_request, layout, .. } = commit;
        let added = self.host.lock().git.add(commit);
        self.log_event(format!(
            "commit {added} after {parent:?}: {tree:?} by {author}, {co_author:?}, #{pull_request:?}, {layout:?}"
        ));
        added
    }

    /// Pushes a commit to the branch.
    pub(super) fn push(&mut self, pusher: Person, author: Person, tree: Tree) -> usize {
        let commit = self.commit(Commit::new(self.head(), tree, author));
        self.move_branch(pusher, commit)
    }

    /// Pushes a commit that exists, with force if necessary.
    pub(super) fn move_branch(&mut self, pusher: Person, after: usize) -> usize {
        let before = std::mem::replace(&mut self.host.lock().git.head, after);
        self.announce_push(pusher, before)
    }

    fn announce_push(&mut self, pusher: Person, before: usize) -> usize {
        self.clock.advance(1);
        self.oracle.pushed(pusher, before, self.machine.ready().is_empty());
        self.emit(Event::Push { pusher, before, after: self.head() })
    }

    /// Opens a pull request with one commit. Returns its number and the event.
    pub(super) fn open(&mut self, opener: Person, commit: Commit) -> (usize, usize) {
        let request = PullRequest { opener, commits: Vec::new(), reviews: Vec::new(), merge: None };
        let number = self.host.lock().pull_requests.len();
        self.host.lock().pull_requests.push(request);
        (number, self.extend(number, commit))
    }

    /// Adds a commit to a pull request.
    pub(super) fn extend(&mut self, number: usize, commit: Commit) -> usize {
        self.clock.advance(1);
        let commit = self.commit(commit);
        let mut hosted = self.host.lock();
        let request = &mut hosted.pull_requests[number];
        request.commits.push(commit);
        self.log_event(format!("#{number} of {} has {:?}", request.opener, request.commits));
        drop(hosted);
        self.emit(Event::PullRequest(number))
    }

    pub(super) fn review(&self, number: usize, by: Person, verdict: Verdict) {
        self.clock.advance(1);
        self.log_event(format!("{by} reviews #{number}: {verdict:?}"));
        let request = &mut self.host.lock().pull_requests[number];
        let commit = request.head();
        let submitted = self.clock.seconds();
        request.reviews.push(Review { by, verdict, commit, submitted });
    }

    /// Lands pull requests in one push, as a merge queue does. The host links them to their commits
    /// after `delay` seconds.
    pub(super) fn merge(
        &mut self,
        numbers: &[usize],
        by: Person,
        method: Method,
        delay: i64,
    ) -> usize {
        let before = self.head();
        let time = self.clock.seconds() + 1;
        for number in numbers.iter().copied() {
            let hosted = self.host.lock();
            let git = &hosted.git;
            let request = &hosted.pull_requests[number];
            let parts: Vec<(usize, Commit)> = match method {
                Method::Rebase => request
                    .commits
                    .iter()
                    .map(|commit| (*commit, git.commits[*commit].clone()))
                    .collect(),
                Method::Squash => {
                    let base = git.parent(request.commits[0]);
                    let head = request.head();
                    vec![(head, Commit::new(base, git.tree(head), request.opener))]
                }
            };
            drop(hosted);
            for (source, part) in parts {
                let tree = self.host.lock().git.replayed(part.parent.unwrap(), source);
                let parent = Some(self.head());
                let pull_request = Some(number);
                let landed = self.commit(Commit { parent, tree, pull_request, ..part });
                self.host.lock().git.head = landed;
            }
            let merge = Merge { commit: self.head(), time, linked: time + delay };
            self.host.lock().pull_requests[number].merge = Some(merge);
        }
        self.announce_push(by, before)
    }

    /// Puts a commit into the merge queue.
    pub(super) fn enqueue(&mut self, commit: usize) -> usize {
        self.clock.advance(1);
        self.host.lock().queued.insert(commit);
        self.emit(Event::MergeGroup(commit))
    }

    pub(super) fn comment(&mut self, pull_request: usize, by: Person, text: &str) -> usize {
        self.clock.advance(1);
        let text = text.to_owned();
        let written = self.clock.seconds();
        self.emit(Event::Comment(Command { pull_request, by, text, written }))
    }

    /// Delivers an event. Returns the response, unless `api` dies.
    pub(super) fn deliver(&mut self, event: usize) -> Option<Value> {
        let (meaning, request) = self.events[event].clone();
        let is_comment = matches!(meaning, Event::Comment(_));
        let mut open = if is_comment { self.open_runs() } else { Vec::new() };
        let response = self
            .invoke("api", &format!("event {event}"), self.answer(&request))
            .map(Result::unwrap);
        self.log_event(format!("event {event} is delivered: {}", json!(response)));
        match (meaning, &response) {
            (Event::Push { pusher, before, after }, Some(_)) => {
                self.oracle.push_delivered(pusher, before, after, self.machine.unfetched());
            }
            (Event::Comment(command), _) => {
                open.retain(|run| self.is_deployed(&run.reference()) && run.commit().is_some());
                let mut waiting = Vec::new();
                for run in open {
                    waiting.push((self.describe(&run.reference()), run.progress.plan.is_none()));
                }
                self.oracle.commented(&command, &waiting, response.as_ref());
            }
            _ => {}
        }
        response
    }

    /// Requests a run that applies. `request` has its source and options.
    pub(super) fn submit(&self, person: Person, estate: usize, mut request: Value) {
        self.clock.advance(1);
        request["estate"] = json!(self.names.for_estate(estate));
        request["apply"] = json!(true);
        let response = self.post(person, "/runs", &request).map(Result::unwrap);
        self.log_event(format!("{person} submits {request}: {}", json!(response)));
    }

    /// Makes a release for which the estate need not declare a variable. The settings must be
    /// [`allowing_releases`].
    pub(super) fn release(&self, estate: usize) {
        self.clock.advance(1);
        let estates = [self.names.for_estate(estate)];
        let body = json!({"estates": estates, "unset": ["image"]});
        self.post(PLANNER, "/releases", &body).unwrap().unwrap();
    }

    /// Retries a run, and repeats the request until `api` responds.
    pub(super) fn retry(&mut self, run: &RunReference, person: Person) {
        self.clock.advance(1);
        let path = format!("/runs/{}/retry", run.run);
        let body = json!({"estate": run.estate});
        let response = std::iter::repeat_with(|| self.post(person, &path, &body)).flatten().next();
        self.log_event(format!("{person} retries {}: {response:?}", run.run));
        if let Ok(started) = response.unwrap() {
            let requester = self.describe(run).requester;
            let retry = started["run"].as_str().unwrap().to_owned();
            self.retries.entry(retry).or_insert(requester);
            self.oracle.count("retries");
        }
    }

    fn decide(
        &self,
        run: &RunReference,
        person: Person,
        verb: &str,
        overrides: bool,
    ) -> Option<Result<Value, ApiError>> {
        self.clock.advance(1);
        let digest = &run.plan.as_ref().unwrap().plan_digest;
        let body = json!({"estate": run.estate, "plan_digest": digest, "override": overrides});
        let response = self.post(person, &format!("/runs/{}/{verb}", run.run), &body);
        self.log_event(format!("{person} tries to {verb} {}: {response:?}", run.run));
        response
    }

    /// Returns whether the API has accepted the approval.
    pub(super) fn approve(&mut self, run: &RunReference, person: Person) -> bool {
        self.approve_with(run, person, false)
    }

    pub(super) fn approve_overriding(&mut self, run: &RunReference, person: Person) -> bool {
        self.approve_with(run, person, true)
    }

    fn approve_with(&mut self, run: &RunReference, person: Person, overrides: bool) -> bool {
        let response = self.decide(run, person, "approve", overrides);
        let run = self.describe(run);
        if overrides && !matches!(response, Some(Err(_))) {
            self.oracle.overridden(&run);
        }
        match &response {
            Some(Ok(_)) => self.oracle.approved(&run, person),
            None => self.oracle.may_have_approved(&run, person),
            Some(Err(ApiError::Approval(ApprovalError::Refused(Refusal::OwnChange {
                ..
            })))) => {
                self.oracle.refused_as_author(&run, person);
            }
            Some(Err(ApiError::NeedsOverride { .. })) => self.oracle.refused_without_override(&run),
            Some(Err(_)) => {}
        }
        matches!(response, Some(Ok(_)))
    }

    /// Cancels a run that has begun, and repeats the request until `api` responds.
    pub(super) fn cancel(&mut self, run: &RunReference, person: Person) {
        if self.state(run).status().is_final() {
            return;
        }
        self.clock.advance(1);
        let path = format!("/runs/{}/cancel", run.run);
        let body = json!({"estate": run.estate});
        let response = std::iter::repeat_with(|| self.post(person, &path, &body)).flatten().next();
        self.log_event(format!("{person} cancels {}: {response:?}", run.run));
        if response.unwrap().is_ok() {
            self.oracle.cancelled(&self.describe(run));
        }
    }

    /// Returns whether the API has accepted the rejection.
    pub(super) fn reject(&mut self, run: &RunReference, person: Person) -> bool {
        let response = self.decide(run, person, "reject", false);
        let run = self.describe(run);
        match &response {
            Some(Ok(body)) if body["decision"] == "cancelled" => {
                self.oracle.rejected_after_approval(&run, person);
            }
            Some(Ok(_)) => self.oracle.rejected(&run, person),
            None => self.oracle.may_have_rejected(&run),
            Some(Err(_)) => {}
        }
        matches!(response, Some(Ok(_)))
    }
}

pub(super) fn allowing_releases(settings: &str) -> String {
    let settings = settings.replace("'cancel'", "'cancel', 'release'");
    settings.replace("approvals =", "run_variables = ['image']\napprovals =")
}
