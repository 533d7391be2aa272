//! The requirements for a Git host, its client and its webhooks. They are checked against the mocks
//! of GitHub and GitLab, and against a real Gitea. The expected values come from [`history`].

mod gitea;
mod gitea_merges;
mod gitea_server;
mod mocks;

use super::files::{InputLocation, Layout};
use super::git::{self, Git, Person};
use super::host::{Verdict, address};
use super::machine::SECRET;
use modules::bundle::{CommitFiles, TreeMode};
use project_settings::secrets::Secret;
use run_api::{ApiRequest, Route};
use run_model::host_error::HostErrorKind::Absent;
use run_model::reference::Mode;
use run_model::source::Commit;
use std::collections::BTreeSet;
use std::sync::Arc;
use vcs::commits::RangeCommit;
use vcs::host::MergedPullRequest;
use vcs::host::{RepositoryHost, ReviewVerdict};
use vcs::markers::{PLANS, Signature};
use vcs::range::{CommitOrder, CommitRange};
use vcs::repository::{CommitState, Comparison, RefKind, TestMerge, read_file};
use vcs::webhook::{Command, Delivery, Event, GitHubWebhook, GitLabWebhook, Trigger, WebhookError};

/// The first head of `main`, and the commit of the annotated tag `v1`.
const ROOT: usize = 0;
/// The commit at which the two lines of history part.
const FORK: usize = 1;
/// The commits of the pull request.
const PROPOSED: [usize; 2] = [2, 3];
/// The first commit of the other line. It renames a file.
const RENAME: usize = 4;
/// The end of the other line, whose commits and files exceed the limits of lists and pages.
const LARGE: usize = 60;
const LIMIT: u64 = 1 << 20;

/// The actions of people at a host that has the commits of [`history`]. An action that Plumbline
/// reacts to returns the host's webhook.
trait Server {
    fn client(&self) -> Arc<dyn RepositoryHost>;
    fn repository(&self) -> String;
    fn sha(&self, commit: usize) -> String;
    /// Ada moves `main` to a commit, by force if necessary.
    async fn push(&self, commit: usize) -> ApiRequest;
    /// Ada opens the pull request, or adds a commit to it.
    async fn propose(&self, commit: usize) -> ApiRequest;
    async fn comment(&self, by: Person, text: &str) -> ApiRequest;
    async fn review(&self, by: Person, verdict: Verdict);
    /// Grace adds a commit to `main`, and then merges the pull request by rebasing it.
    async fn merge(&self);
    /// The successful statuses that people see on a commit, or on its pull request.
    async fn green(&self, commit: &Commit) -> Vec<String>;
    /// Renames the repository, if the host redirects writes to the new name.
    async fn rename(&self);

    fn commit(&self, sha: &str, pull_request: Option<u64>) -> Commit {
        let repository = self.repository();
        let branch = "main".to_owned();
        Commit { repository, sha: sha.to_owned(), branch, pull_request }
    }
}

fn history() -> Git {
    let mut git = Git::new();
    let layout = |file, generated_files| {
        let locations =
            [InputLocation::DataFile(file), InputLocation::Module, InputLocation::MainFile];
        Some(Layout { locations, generated_files, ..Layout::default() })
    };
    let edit =
        |parent, input, author| git::Commit::new(parent, [[1, 1], [1, input], [1, 1]], author);
    git.add(git::Commit { layout: layout(0, 0), ..edit(ROOT, 1, "ada") });
    git.add(git::Commit { co_author: Some("carol"), ..edit(FORK, 2, "bob") });
    git.add(edit(PROPOSED[0], 3, "ada"));
    git.add(git::Commit { layout: layout(1, 0), ..edit(FORK, 1, "ada") });
    for parent in RENAME..LARGE {
        git.add(edit(parent, 1, "ada"));
    }
    git.commits[LARGE].layout = layout(1, 1_100);
    git
}

async fn conforms(server: &impl Server) {
    reports_pushes(server).await;
    finds_refs(server).await;
    serves_files(server).await;
    let number = reports_a_pull_request(server).await;
    compares_commits(server).await;
    shows_the_latest_status(server, number).await;
    keeps_one_comment(server, number).await;
    reports_a_merge(server, number).await;
    accepts_writes_after_a_rename(server).await;
}

fn verified(request: &ApiRequest, secret: &str) -> Result<Event, WebhookError> {
    let delivery = Delivery { headers: &request.headers, body: &request.body };
    let secret = Secret::new(secret);
    match Route::parse(&request.method, &request.path).unwrap() {
        Route::GitHubWebhook | Route::GiteaWebhook => {
            GitHubWebhook::read(delivery)?.verify(&secret)
        }
        Route::GitLabWebhook => GitLabWebhook::read(delivery)?.verify(&secret),
        other => panic!("{other:?} is no webhook"),
    }
}

fn event(request: &ApiRequest) -> Event {
    assert!(matches!(verified(request, "another"), Err(WebhookError::Unauthentic(_))));
    verified(request, SECRET).unwrap()
}

fn trigger(request: &ApiRequest) -> Trigger {
    match event(request) {
        Event::Runs(trigger) => trigger,
        other => panic!("{other:?} starts no runs"),
    }
}

fn differing_paths(base: usize, head: usize) -> Vec<String> {
    history().straight_diff(base, head).statuses().into_keys().collect()
}

/// A webhook lists every changed file or none, also for a long push and a force push.
async fn reports_pushes(server: &impl Server) {
    for (before, after) in [(ROOT, LARGE), (LARGE, PROPOSED[0]), (PROPOSED[0], FORK)] {
        let push = trigger(&server.push(after).await);
        assert_eq!(push.commit, server.commit(&server.sha(after), None));
        assert_eq!(push.mode, Mode::Deploy);
        assert_eq!(&*push.login, "ada");
        assert_eq!(push.before, Some(server.sha(before)));
        let changed = BTreeSet::from_iter(differing_paths(before, after));
        assert!(push.files.is_none_or(|files| changed.is_subset(&files.into_iter().collect())));
    }
}

async fn finds_refs(server: &impl Server) {
    let host = server.client();
    assert_eq!(host.commit_at(RefKind::Branch, "main").await.unwrap(), server.sha(FORK));
    assert_eq!(host.commit_at(RefKind::Tag, "v1").await.unwrap(), server.sha(ROOT));
    for (kind, name) in [(RefKind::Branch, "mai"), (RefKind::Branch, "v1"), (RefKind::Tag, "main")]
    {
        assert_eq!(host.commit_at(kind, name).await.unwrap_err().kind, Absent, "{name}");
    }
}

async fn serves_files(server: &impl Server) {
    let host = server.client();
    let sha = server.sha(LARGE);
    let files = history().files(LARGE);
    let archive = host.archive(&sha, LIMIT).await.unwrap();
    let archived = CommitFiles::outline(&archive, &sha, |_| false).unwrap();
    assert!(files.keys().all(|path| archived.contains(path)));
    let mut tree = host.tree(&sha).await.unwrap().unwrap();
    tree.retain(|entry| entry.mode != TreeMode::Directory);
    assert_eq!(BTreeSet::from_iter(tree.iter().map(|entry| &entry.path)), files.keys().collect());
    for path in ["guarded/main.tf", "app/0.js"] {
        let entry = tree.iter().find(|entry| entry.path == path).unwrap();
        assert_eq!(host.blob(&entry.id, LIMIT).await.unwrap(), files[path]);
        assert_eq!(read_file(&*host, &sha, path, u64::MAX).await.unwrap().unwrap(), files[path]);
    }
    assert_eq!(read_file(&*host, &sha, "absent", u64::MAX).await.unwrap(), None);
    let described = host.describe(&sha).await.unwrap();
    assert!(described.message.starts_with("Edit"), "{described:?}");
    assert_eq!(described.author, address("ada"));
}

async fn reports_a_pull_request(server: &impl Server) -> u64 {
    let host = server.client();
    let mut number = 0;
    for commit in PROPOSED {
        let proposal = trigger(&server.propose(commit).await);
        let sha = server.sha(commit);
        number = proposal.commit.pull_request.unwrap();
        assert_eq!(proposal.commit, server.commit(&sha, Some(number)));
        assert_eq!(proposal.mode, Mode::Plan);
        assert_eq!(&*proposal.login, "ada");
        let head = host.pull_request_head(number).await.unwrap().unwrap();
        assert_eq!((&head.sha, head.target.as_deref()), (&sha, Some("main")));
        assert_eq!(host.pull_request_of(&proposal.commit).await.unwrap(), None);
        // Test merges are optional.
        match host.test_merge(number).await {
            Ok(TestMerge::Commit { parents, .. }) => assert_eq!(parents, [server.sha(FORK), sha]),
            Ok(other) => assert_ne!(other, TestMerge::Conflict),
            Err(error) => assert!(!error.is_retryable(), "{error}"),
        }
        if commit == PROPOSED[0] {
            server.review("carol", Verdict::Approved).await;
        }
    }
    number
}

async fn compares_commits(server: &impl Server) {
    let host = server.client();
    let git = history();
    let assert_lists = |listed: Option<Vec<RangeCommit>>, expected: Vec<usize>| {
        assert_eq!(listed.as_ref().map(Vec::len), Some(expected.len()));
        for (listed, commit) in listed.into_iter().flatten().zip(expected) {
            assert_eq!(listed.sha, server.sha(commit));
            assert_eq!(listed.parent, Some(server.sha(git.parent(commit))));
            assert!(
                git.commits[commit]
                    .authors()
                    .all(|author| listed.authors.contains(&address(author)))
            );
        }
    };
    for (base, head, order) in [
        (FORK, FORK, CommitOrder::Identical),
        (FORK, RENAME, CommitOrder::Ahead),
        (ROOT, LARGE, CommitOrder::Ahead),
        (RENAME, FORK, CommitOrder::Behind),
        (RENAME, PROPOSED[1], CommitOrder::Diverged),
    ] {
        let [from, to] = [base, head].map(|commit| server.sha(commit));
        let range = CommitRange::exact(&*host, &from, &to).await.unwrap();
        assert_eq!(range.order, order);
        assert_eq!(range.paths, Some(differing_paths(base, head)));
        assert_lists(range.added, git.added(base, head));
        assert_lists(range.removed, git.added(head, base));
        match host.compare(&from, &to).await.unwrap() {
            Comparison::Contained => assert!(git.contains(base, head)),
            Comparison::Ahead { files: None } => assert_eq!(head, LARGE),
            Comparison::Ahead { files: Some(files) } => {
                let proposed = differing_paths(git.merge_base(base, head), head);
                assert!(!git.contains(base, head));
                assert_eq!(BTreeSet::from_iter(files), BTreeSet::from_iter(proposed));
            }
        }
    }
    let known_sha = server.sha(FORK);
    let missing = git::sha(0xffff);
    for (base, head) in [(&known_sha, &missing), (&missing, &known_sha)] {
        assert_eq!(host.compare(base, head).await.unwrap_err().kind, Absent);
    }
    assert_eq!(host.archive(&missing, LIMIT).await.unwrap_err().kind, Absent);
}

async fn shows_the_latest_status(server: &impl Server, number: u64) {
    let host = server.client();
    let link = Some("https://plumbline.example/runs/1");
    for (commit, pull_request) in [(FORK, None), (PROPOSED[1], Some(number))] {
        let commit = server.commit(&server.sha(commit), pull_request);
        for state in [CommitState::Pending, CommitState::Success, CommitState::Failure] {
            host.set_status(&commit, "plumbline/a", state, "Text", link).await.unwrap();
            let expected = (state == CommitState::Success).then_some("plumbline/a");
            assert_eq!(server.green(&commit).await, expected.as_slice());
        }
    }
}

fn signature(id: &str) -> Signature {
    Signature { id: id.to_owned(), name: Some("production".to_owned()) }
}

async fn keeps_one_comment(server: &impl Server, number: u64) {
    let host = server.client();
    let Event::Command(comment) = event(&server.comment("bob", "plumb plan a").await) else {
        panic!("the comment is no command")
    };
    assert_eq!(comment.pull_request, number);
    assert_eq!(&*comment.login, "bob");
    assert_eq!(comment.command, Command::Plan(vec!["a".to_owned()]));
    assert!(comment.is_open && comment.written.is_some());
    host.put_comment(number, None, "Another comment").await.unwrap();
    host.put_comment(number, None, &signature("a1").header(PLANS)).await.unwrap();
    assert_eq!(host.find_comment(number, PLANS).await.unwrap(), None);
    for text in ["first", "second"] {
        let existing = host.find_comment(number, PLANS).await.unwrap();
        assert_eq!(existing.is_some(), text == "second");
        host.put_comment(number, existing, &format!("{PLANS}\n{text}")).await.unwrap();
    }
    let mut marked = host.marked_comments(number).await.unwrap();
    marked.sort_by_key(|comment| comment.id);
    let signatures: Vec<_> =
        marked.iter().map(|comment| Signature::from_comment(&comment.body)).collect();
    assert_eq!(signatures, [Some(signature("a1")), None]);
}

async fn reports_a_merge(server: &impl Server, number: u64) {
    for (by, verdicts) in [
        ("grace", [Verdict::ChangesRequested, Verdict::Approved]),
        ("bob", [Verdict::Approved, Verdict::ChangesRequested]),
        ("heidi", [Verdict::Approved, Verdict::Dismissed]),
    ] {
        for verdict in verdicts {
            server.review(by, verdict).await;
        }
    }
    server.merge().await;
    let host = server.client();
    let head = host.commit_at(RefKind::Branch, "main").await.unwrap();
    let added = host.additions(&server.sha(FORK), &head).await.unwrap().commits.unwrap();
    let added: Vec<Commit> = added.iter().map(|commit| server.commit(&commit.sha, None)).collect();
    let [direct, first, last] = &added[..] else { panic!("{added:?}") };
    let elsewhere = Commit { branch: "next".to_owned(), ..last.clone() };
    for (commit, expected) in [(direct, None), (first, Some(number)), (&elsewhere, None)] {
        assert_eq!(host.pull_request_of(commit).await.unwrap(), expected, "{commit:?}");
        assert_eq!(merged_with(&*host, commit, PLANS).await, None);
    }
    let merged = merged_with(&*host, last, PLANS).await.unwrap();
    assert_eq!(merged.number, number);
    assert_eq!(&merged.head, &server.sha(PROPOSED[1]));
    assert_eq!(merged.commits, PROPOSED.map(|commit| server.sha(commit)).into());
    let authors = merged.authors.iter().filter_map(|author| author.split('@').next());
    assert_eq!(BTreeSet::from_iter(authors), ["ada", "bob", "carol"].into());
    assert_eq!(merged.comment.unwrap().body, format!("{PLANS}\nsecond"));
    // A deployment gets its own comment, or else that of an earlier release.
    for (id, expected) in [("a1", Some(signature("a1"))), ("a", None)] {
        let merged_request = merged_with(&*host, last, &signature(id).prefix(PLANS)).await;
        assert_eq!(
            Signature::from_comment(&merged_request.unwrap().comment.unwrap().body),
            expected
        );
    }
    // Carol has approved an earlier commit.
    let standing = (merged.reviews.iter())
        .filter(|review| review.verdict != ReviewVerdict::Dismissed)
        .filter(|review| review.commit.as_ref().is_none_or(|commit| *commit == merged.head));
    assert_eq!(
        Vec::from_iter(standing.map(|review| (&*review.login, review.verdict))),
        [("bob", ReviewVerdict::ChangesRequested), ("grace", ReviewVerdict::Approved)]
    );
}

async fn accepts_writes_after_a_rename(server: &impl Server) {
    server.rename().await;
    let commit = server.commit(&server.sha(ROOT), None);
    server.client().set_status(&commit, "moved", CommitState::Success, "", None).await.unwrap();
    assert_eq!(server.green(&commit).await, ["moved"]);
}

/// The pull request that has brought a commit to its branch, if the commit has all of it.
async fn merged_with(
    host: &dyn RepositoryHost,
    commit: &Commit,
    marker: &str,
) -> Option<MergedPullRequest> {
    let number = host.pull_request_of(commit).await.unwrap()?;
    let merge = host.merge(number).await.unwrap();
    let is_result = merge.result.as_ref() == Some(&commit.sha);
    if !is_result && !merge.is_whole_in(commit, host).await.unwrap() {
        return None;
    }
    let discussion = host.discussion(&merge, marker).await.unwrap();
    Some(merge.with(discussion, marker).unwrap())
}
