//! The text of reports, and the requests to repository hosts.

pub(crate) mod access;
mod archives;
mod chat;
mod checkouts;
mod delivery;
mod exact_ranges;
pub(crate) mod fake_host;
mod ledger;
mod merge_authors;
mod merging;
mod paging;
mod pipelines;
mod pushes;
mod ranges;
mod redirects;
mod released_holds;
mod released_order;
mod rig;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use project_settings::secrets::Secret;
use providers::https::{Https, HttpsClient, HttpsError};
use run_control::notify::{
    EstateLook, HostNotifier, Notifier, Report, SignedWebhook, SweepReport, comment, status_line,
};
use run_model::codes::UNTOUCHED;
use run_model::counts::ChangeCounts;
use run_model::deployment::HostKind;
use run_model::reference::Mode;
use run_model::source::Commit;
use run_model::status::Status;
use serde_json::json;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_servers::{Page, Site};
use vcs::host::{GitHub, GitLab, RepositoryHost};
use vcs::repository::{CommitState, RefKind, Repository};
use views::drift_report::{DriftLook, DriftOutcome};
use views::run_report::{Counts, PlanReport, RunReport};

fn commit(repository: &str) -> Commit {
    Commit {
        repository: repository.into(),
        sha: "1a2b3c".into(),
        branch: "main".into(),
        pull_request: Some(7),
    }
}

fn report(status: Status, text: &str) -> Report {
    Report {
        run: "r1".into(),
        estate: "network".into(),
        mode: Mode::Plan,
        status,
        code: None,
        changes: Some(ChangeCounts { add: 1, change: 2, destroy: 3, import: 0 }),
        has_changes: true,
        plan_digest: Some("d1".into()),
        commit: Some(commit("github.com/acme/infra")),
        link: Some("https://api.example/runs/r1?estate=network".into()),
        text: text.into(),
        details: None,
    }
}

/// A fake repository host that records its requests.
#[derive(Default)]
struct Host {
    asked: Mutex<Vec<(String, String, String)>>,
    comments: &'static str,
    /// The response that lists the pull requests of a commit.
    requests: &'static str,
}

#[async_trait]
impl Https for Host {
    async fn send(
        &self,
        request: Request<Bytes>,
        _limit: u64,
    ) -> Result<Response<Bytes>, HttpsError> {
        let method = request.method().to_string();
        let address = request.uri().to_string();
        let body = String::from_utf8_lossy(request.body()).into_owned();
        let answer = match address.rsplit('/').next() {
            _ if method != "GET" || address.contains("archive") => "{}",
            _ if address.contains("tarball") => "{}",
            Some("pulls" | "merge_requests") => self.requests,
            _ => self.comments,
        };
        self.asked.lock().unwrap().push((method, address, body));
        Ok(Response::new(Bytes::from(answer)))
    }
}

impl Host {
    fn requests(&self) -> Vec<String> {
        let requests = std::mem::take(&mut *self.asked.lock().unwrap());
        requests.into_iter().map(|(method, address, _)| format!("{method} {address}")).collect()
    }
}

#[test]
fn a_status_fits_and_says_what_changes() {
    let line = status_line(&report(Status::WaitingForApproval, ""));
    assert_eq!(line, "Waiting for approval: 1 to add, 2 to change, 3 to destroy");
    let failed = Report { code: Some("c".repeat(300)), ..report(Status::Failed, "") };
    assert!(status_line(&failed).len() <= 140 && status_line(&failed).ends_with("3 to destroy"));
}

#[test]
fn a_status_counts_forgets_and_moves() {
    let counts = Counts { forget: 4, moved: 5, ..Counts::default() };
    let plan = Some(PlanReport { counts, ..PlanReport::default() });
    let details = Some(Box::new(RunReport { plan, ..RunReport::default() }));
    let line = status_line(&Report { details, ..report(Status::Told, "") });
    assert!(line.ends_with("3 to destroy, 4 to forget, 5 to move"), "{line}");
}

#[test]
fn a_comment_is_folded_cut_and_cannot_be_broken_out_of() {
    let text = comment(&report(Status::WaitingForApproval, "before\n````\n</details>\nafter"));
    assert!(text.starts_with("<!-- plumbline estate=network -->\n"), "{text}");
    assert!(text.contains("\n`````\nbefore"), "the fence is longer than what is in it: {text}");
    let long = comment(&report(Status::Told, &"x".repeat(200_000)));
    assert!(long.len() < 65_536 && long.contains("truncated"), "{}", long.len());
    assert!(long.ends_with("</details>\n"));
    let hostile = Report { estate: "a --> b".into(), ..report(Status::Told, "") };
    assert_eq!(comment(&hostile).lines().next(), Some("<!-- plumbline estate=a - -> b -->"));
}

#[test]
fn ends_are_told_as_what_they_are() {
    assert_eq!(CommitState::of(Status::WaitingForApproval), CommitState::Pending);
    assert_eq!(CommitState::of(Status::Told), CommitState::Success);
    assert_eq!(CommitState::of(Status::Superseded), CommitState::Failure);
}

#[tokio::test]
async fn github_has_one_comment_that_is_kept_up_to_date() {
    let ours = r#"[{"id": 3, "body": "hello"}, {"id": 9, "body": "<!-- plumbline estate=network -->\nold"}]"#;
    for (comments, last) in [
        ("[]", "POST https://api.github.com/repos/acme/infra/issues/7/comments"),
        (ours, "PATCH https://api.github.com/repos/acme/infra/issues/comments/9"),
    ] {
        let host = Arc::new(Host { comments, ..Host::default() });
        let github =
            GitHub::new(host.clone(), "github.com/acme/infra", None, Some(Secret::new("t")));
        HostNotifier(Arc::new(github)).notify(&report(Status::Told, "text")).await.unwrap();
        let requests = host.requests();
        assert_eq!(requests[0], "POST https://api.github.com/repos/acme/infra/statuses/1a2b3c");
        assert_eq!(requests.last().map(String::as_str), Some(last));
        assert_eq!(requests.len(), 3);
    }
}

#[tokio::test]
async fn what_a_request_brought_to_its_branch_is_told_in_the_requests_comment() {
    let merged = r#"[{"number": 5, "merged_at": null, "base": {"ref": "main"}},
        {"number": 6, "merged_at": "2026-01-20T09:14:00Z", "base": {"ref": "next"}},
        {"number": 8, "merged_at": "2026-01-20T09:14:00Z", "base": {"ref": "main"}}]"#;
    let pushed = |mode: Mode, repository: &str| Report {
        mode,
        commit: Some(Commit { pull_request: None, ..commit(repository) }),
        ..report(Status::WaitingForApproval, "text")
    };
    let root = "https://api.github.com/repos/acme/infra";
    for (mode, requests, last) in [
        (Mode::Deploy, merged, format!("POST {root}/issues/8/comments")),
        (Mode::Apply, merged, format!("POST {root}/issues/8/comments")),
        (Mode::Deploy, "[]", format!("GET {root}/commits/1a2b3c/pulls")),
        (Mode::Plan, merged, format!("POST {root}/statuses/1a2b3c")),
    ] {
        let host = Arc::new(Host { comments: "[]", requests, ..Host::default() });
        let github = GitHub::new(host.clone(), "github.com/acme/infra", None, None);
        let report = pushed(mode, "github.com/acme/infra");
        HostNotifier(Arc::new(github)).notify(&report).await.unwrap();
        let text = host.asked.lock().unwrap().last().unwrap().2.clone();
        assert_eq!(host.requests().last(), Some(&last), "{mode} {requests}");
        let link = "(https://api.example/runs/r1?estate=network)";
        assert_eq!(text.contains(link), last.ends_with("comments"), "{text}");
    }
    let requests = r#"[{"iid": 3, "state": "opened", "target_branch": "main"},
        {"iid": 9, "state": "merged", "target_branch": "main"}]"#;
    let host = Arc::new(Host { comments: "[]", requests, ..Host::default() });
    let gitlab = GitLab::new(host.clone(), "gitlab.com/acme/infra", None, None);
    let report = pushed(Mode::Deploy, "gitlab.com/acme/infra");
    HostNotifier(Arc::new(gitlab)).notify(&report).await.unwrap();
    let root = "https://gitlab.com/api/v4/projects/acme%2Finfra";
    let requests = host.requests();
    assert_eq!(requests[3], format!("GET {root}/repository/commits/1a2b3c/merge_requests"));
    assert_eq!(requests.last(), Some(&format!("POST {root}/merge_requests/9/notes")));
}

#[tokio::test]
async fn gitlab_is_asked_in_its_own_words() {
    let host = Arc::new(Host { comments: "[]", ..Host::default() });
    let gitlab = GitLab::new(host.clone(), "gitlab.com/acme/platform/infra", None, None);
    gitlab.archive("1a2b3c", 1 << 20).await.unwrap();
    let existing = gitlab.find_comment(7, "marker").await.unwrap();
    gitlab.put_comment(7, existing, "text").await.unwrap();
    let root = "https://gitlab.com/api/v4/projects/acme%2Fplatform%2Finfra";
    assert_eq!(
        host.requests(),
        [
            format!("GET {root}/repository/archive.tar.gz?sha=1a2b3c"),
            format!("GET {root}/merge_requests/7/notes?per_page=100&page=1"),
            format!("POST {root}/merge_requests/7/notes"),
        ]
    );
    assert_eq!(HostKind::for_repository("gitlab.example.com/a/b"), HostKind::GitLab);
    assert_eq!(HostKind::for_repository("github.example.com/gitlab/b"), HostKind::GitHub);
    assert_eq!(HostKind::for_repository("gitea.example.com/a/b"), HostKind::Gitea);
}

#[tokio::test]
async fn what_is_sent_elsewhere_is_signed_and_holds_no_text() {
    let host = Arc::new(Host::default());
    let webhook = SignedWebhook {
        https: host.clone(),
        url: "https://example.com/told".into(),
        secret: Secret::new("key"),
    };
    webhook.notify(&report(Status::Applied, "canary-77")).await.unwrap();
    let requests = host.asked.lock().unwrap();
    let (_, _, body) = &requests[0];
    assert!(body.contains("\"status\":\"applied\"") && !body.contains("canary"), "{body}");
    assert_eq!(format!("{:?}", Secret::new("key")), "Secret(…)");
}

#[tokio::test]
async fn whoever_was_not_told_is_named_without_what_authorises_there() {
    let webhook = SignedWebhook {
        https: Arc::new(HttpsClient::new(Duration::from_secs(120))),
        url: "http://user:canary-1@example.com/canary-2?token=canary-3".into(),
        secret: Secret::new("key"),
    };
    let error = webhook.notify(&report(Status::Applied, "")).await.unwrap_err().to_string();
    assert!(error.starts_with("cannot notify example.com: "), "{error}");
    assert!(!error.contains("canary"), "{error}");
}

#[tokio::test]
async fn nothing_is_sent_in_the_clear() {
    let client = HttpsClient::new(Duration::from_secs(120));
    let request = Request::get("http://example.com/").body(Bytes::new()).unwrap();
    let refused = client.send(request, 10).await;
    assert!(matches!(refused, Err(HttpsError::Insecure(_))), "{refused:?}");
}

/// A drift scan of `estates` estates, in which a third have drifted and a third could not be
/// checked.
fn sweep(estates: usize) -> SweepReport {
    let outcomes = [DriftOutcome::Clean, DriftOutcome::NotChecked, DriftOutcome::Drifted];
    let looks = (0..estates).map(|number| EstateLook {
        estate: format!("estate-{number:05}"),
        look: DriftLook {
            run: format!("{number:032}"),
            at: 1_000_000,
            outcome: outcomes[number % 3],
            objects: number,
            code: Some("c".repeat(60)),
            link: Some(format!("https://api.example/runs/{number:032}?estate=estate-{number:05}")),
        },
    });
    SweepReport::new("s1", looks.collect(), Some("https://api.example"))
}

#[test]
fn a_sweep_names_what_differs_first_and_fits_into_a_message() {
    let small = sweep(6);
    assert_eq!(small.estates, 6);
    assert_eq!(small.drifted, 2);
    assert_eq!(small.not_checked, 2);
    assert_eq!(small.left_out, 0);
    let estates: Vec<&str> = small.looks.iter().map(|look| look.estate.as_str()).collect();
    assert_eq!(estates, ["estate-00002", "estate-00005", "estate-00001", "estate-00004"]);
    let large = sweep(30_000);
    assert_eq!(large.drifted, 10_000);
    assert_eq!(large.not_checked, 10_000);
    assert_eq!(large.left_out + large.looks.len(), 20_000);
    assert!(large.looks.iter().all(|look| look.look.outcome == DriftOutcome::Drifted));
    // The size limit of an SNS message.
    assert!(serde_json::to_vec(&large).unwrap().len() < 256 << 10);
    assert_eq!(sweep(0).line(), "Drift: 0 of 0 estates have drifted");
}

#[tokio::test]
async fn the_notified_address_is_told_of_a_sweep_and_the_host_is_not() {
    let host = Arc::new(Host::default());
    let url = "https://told.example/hook".to_owned();
    let secret = Secret::new("s");
    let webhook = SignedWebhook { https: host.clone(), url, secret };
    webhook.notify_of_sweep(&sweep(3)).await.unwrap();
    let (_, address, body) = host.asked.lock().unwrap().pop().unwrap();
    assert!(address.starts_with("https://told.example"), "{address}");
    let body: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!((&body["drift"], &body["drifted"]), (&"s1".into(), &1.into()));
    assert_eq!(body["looks"][0]["outcome"], "drifted");
    let github = GitHub::new(host.clone(), "github.com/acme/infra", None, Some(Secret::new("t")));
    HostNotifier(Arc::new(github)).notify_of_sweep(&sweep(3)).await.unwrap();
    assert!(host.requests().is_empty());
}

#[tokio::test]
async fn a_token_that_may_not_read_pull_requests_tells_of_a_push_by_its_status() {
    let site = Site::start_plain();
    site.put("/repos/acme/infra/statuses/1a2b3c", Page::json("{}"));
    let https = Arc::new(HttpsClient::new(Duration::from_secs(60)));
    let github = GitHub::new(https, "github.com/acme/infra", Some(&site.url("")), None);
    let notifier = HostNotifier(Arc::new(github));
    let commit = Some(Commit { pull_request: None, ..commit("github.com/acme/infra") });
    let pushed = Report { mode: Mode::Deploy, commit, ..report(Status::Applied, "") };
    for (requests_left, is_delivered) in [("4999", true), ("0", false)] {
        let refusal = Page::status(403).with_header("x-ratelimit-remaining", requests_left);
        site.put("/repos/acme/infra/commits/1a2b3c/pulls", refusal);
        assert_eq!(notifier.notify(&pushed).await.is_ok(), is_delivered);
    }
}

#[tokio::test]
async fn an_untouched_estate_gets_a_status_and_no_new_comment() {
    let ours = r#"[{"id": 9, "body": "<!-- plumbline estate=network -->\nold"}]"#;
    for (comments, methods) in [("[]", "POST GET"), (ours, "POST GET PATCH")] {
        let host = Arc::new(Host { comments, ..Host::default() });
        let github = GitHub::new(host.clone(), "github.com/acme/infra", None, None);
        let untouched = Report { code: Some(UNTOUCHED.into()), ..report(Status::NothingToDo, "") };
        HostNotifier(Arc::new(github)).notify(&untouched).await.unwrap();
        let requests = host.asked.lock().unwrap();
        assert_eq!(
            requests.iter().map(|(method, ..)| &**method).collect::<Vec<_>>().join(" "),
            methods
        );
    }
}

#[tokio::test]
async fn gitlab_finds_a_branch_whose_name_has_a_slash() {
    let site = Site::start_plain();
    let https = Arc::new(HttpsClient::new(Duration::from_secs(60)));
    let gitlab = GitLab::new(https, "gitlab.com/acme/infra", Some(&site.url("")), None);
    let branch = Page::json(json!({"commit": {"id": "b"}}).to_string());
    site.put("/projects/acme%2Finfra/repository/branches/feature%2Fa", branch);
    assert_eq!(gitlab.commit_at(RefKind::Branch, "feature/a").await.unwrap(), "b");
}

#[tokio::test]
async fn a_requested_plan_leaves_the_status_of_the_push_alone() {
    let host = Arc::new(Host::default());
    let github = GitHub::new(host.clone(), "github.com/acme/infra", None, None);
    let commit = Some(Commit { pull_request: None, ..commit("github.com/acme/infra") });
    HostNotifier(Arc::new(github))
        .notify(&Report { commit, ..report(Status::Told, "") })
        .await
        .unwrap();
    assert!(host.asked.lock().unwrap()[0].2.contains("plumbline/network/plan"));
}
