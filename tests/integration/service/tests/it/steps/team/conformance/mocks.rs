//! The suite on the mocks of GitHub and GitLab.

use super::super::git::{self, Person};
use super::super::host::{Command, Event, Host, Merge, PullRequest, Review, Verdict, repository};
use super::{ROOT, Server, conforms, history};
use crate::reports::hosts::SkippingClock;
use engine_model::environment::clock::Clock;
use run_api::ApiRequest;
use run_model::deployment::HostKind;
use run_model::source::Commit;
use std::sync::Arc;
use test_environment::SetClock;
use vcs::host::{GitHub, GitLab, RateLimitedHttps, RepositoryHost};
use vcs::repository::CommitState;

const START: i64 = 1_000_000;

struct Mock {
    kind: HostKind,
    host: Arc<Host>,
    clock: Arc<dyn Clock>,
}

impl Mock {
    fn new(kind: HostKind) -> Mock {
        let clock = Arc::new(SkippingClock(Arc::new(SetClock::at(START))));
        let host = Arc::new(Host::new(kind, clock.clone()));
        host.lock().git = history();
        host.lock().recent_writes = Some(Vec::new());
        Mock { kind, host, clock }
    }
}

impl Server for Mock {
    fn client(&self) -> Arc<dyn RepositoryHost> {
        let https = Arc::new(RateLimitedHttps::new(self.host.clone(), self.clock.clone(), 0));
        if self.kind == HostKind::GitLab {
            Arc::new(GitLab::new(https, &self.repository(), None, None))
        } else {
            Arc::new(GitHub::new(https, &self.repository(), None, None))
        }
    }

    fn repository(&self) -> String {
        repository(self.kind).to_owned()
    }

    fn sha(&self, commit: usize) -> String {
        git::sha(commit)
    }

    async fn push(&self, after: usize) -> ApiRequest {
        let mut hosted = self.host.lock();
        let before = std::mem::replace(&mut hosted.git.head, after);
        hosted.webhook(&Event::Push { pusher: "ada", before, after }, 0)
    }

    async fn propose(&self, commit: usize) -> ApiRequest {
        let mut hosted = self.host.lock();
        if hosted.pull_requests.is_empty() {
            let (commits, reviews) = Default::default();
            hosted.pull_requests.push(PullRequest { opener: "ada", commits, reviews, merge: None });
        }
        hosted.pull_requests[0].commits.push(commit);
        hosted.webhook(&Event::PullRequest(0), 0)
    }

    async fn comment(&self, by: Person, text: &str) -> ApiRequest {
        let command = Command { pull_request: 0, by, text: text.to_owned(), written: START };
        self.host.lock().webhook(&Event::Comment(command), 0)
    }

    async fn review(&self, by: Person, verdict: Verdict) {
        let request = &mut self.host.lock().pull_requests[0];
        request.reviews.push(Review { by, verdict, commit: request.head(), submitted: START });
    }

    async fn merge(&self) {
        let hosted = &mut *self.host.lock();
        let git = &mut hosted.git;
        let request = &mut hosted.pull_requests[0];
        git.head = git.add(git::Commit::new(git.head, git.tree(git.head), "grace"));
        for original in &request.commits {
            let parent = Some(git.head);
            let original = git.commits[*original].clone();
            git.head = git.add(git::Commit { parent, pull_request: Some(0), ..original });
        }
        request.merge = Some(Merge { commit: git.head, time: START, linked: START });
    }

    async fn green(&self, commit: &Commit) -> Vec<String> {
        self.host.lock().shown_as_green(commit)
    }

    async fn rename(&self) {
        self.host.lock().is_renamed = true;
    }
}

#[tokio::test]
async fn github_conforms() {
    conforms(&Mock::new(HostKind::GitHub)).await;
}

#[tokio::test]
async fn gitlab_conforms() {
    conforms(&Mock::new(HostKind::GitLab)).await;
}

#[tokio::test]
async fn only_many_writes_to_github_are_paced() {
    for (kind, writes, seconds) in
        [(HostKind::GitHub, 20, 0), (HostKind::GitHub, 200, 180), (HostKind::GitLab, 200, 0)]
    {
        let mock = Mock::new(kind);
        let host = mock.client();
        let commit = mock.commit(&mock.sha(ROOT), None);
        for _ in 0..writes {
            host.describe(&commit.sha).await.unwrap();
            host.set_status(&commit, "plumbline", CommitState::Success, "", None).await.unwrap();
        }
        assert_eq!(mock.clock.seconds() - START, seconds);
    }
}
