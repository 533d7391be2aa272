//! The jobs of pull requests, in shallow clones, and what their plans lack of applied commits.

use crate::scene::{CommandOutput, Scene};
use crate::search_path;
use std::cell::Cell;
use std::process::Command;

const MAIN: &str = "refs/heads/main";
const APPLY: &str = "apply -auto-approve";

/// A repository in `origin`, beside its store and its jobs' clones.
struct Host {
    scene: Scene,
    depth: u32,
    /// Each Git command runs a minute after the one before.
    minutes: Cell<u32>,
}

struct Job<'h> {
    host: &'h Host,
    folder: String,
    reference: String,
    hash: String,
}

impl Host {
    /// A repository whose first commit is applied.
    fn new(depth: u32) -> Host {
        let host = Host { scene: Scene::new(&[]), depth, minutes: Cell::new(0) };
        let store = host.scene.path().join("store");
        let project = format!("[store.dir]\npath = {store:?}\n[estates.net]\ndirectory = '.'\n");
        host.scene.write("origin/plumb.toml", project.as_bytes());
        host.git("origin", "init -q -b main");
        host.add("web");
        host.job(MAIN).succeed(APPLY);
        host
    }

    fn git(&self, folder: &str, command: &str) -> String {
        self.minutes.set(self.minutes.get() + 1);
        let output = Command::new("git")
            .current_dir(self.scene.path().join(folder))
            .args(["-c", "user.name=Ada", "-c", "user.email=ada@example.com"])
            .args(["-c", "commit.gpgsign=false"])
            .env("GIT_COMMITTER_DATE", format!("{} +0000", 1_700_000_000 + 60 * self.minutes.get()))
            .args(command.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    fn add(&self, name: &str) {
        let block = format!("resource \"terraform_data\" {name:?} {{}}\n");
        self.scene.write(&format!("origin/{name}.tf"), block.as_bytes());
        self.git("origin", "add -A");
        self.commit();
    }

    fn commit(&self) {
        self.git("origin", "commit -q --allow-empty -m Change");
    }

    /// Adds a resource on a branch of the same name.
    fn branch(&self, name: &str) {
        self.git("origin", &format!("switch -qc {name}"));
        self.add(name);
        self.git("origin", "switch -q main");
    }

    fn test_merge(&self, name: &str) -> Job<'_> {
        let reference = format!("refs/pull/{name}/merge");
        self.git("origin", "switch -q --detach main");
        self.git("origin", &format!("merge -q --no-ff --no-edit {name}"));
        self.git("origin", &format!("update-ref {reference} HEAD"));
        self.git("origin", "switch -q main");
        self.job(&reference)
    }

    fn open(&self, name: &str) -> Job<'_> {
        self.branch(name);
        self.test_merge(name)
    }

    fn squash(&self, name: &str) -> Job<'_> {
        self.git("origin", &format!("merge -q --squash {name}"));
        self.commit();
        self.job(MAIN)
    }

    fn job(&self, reference: &str) -> Job<'_> {
        let folder = format!("job-{}", self.minutes.get());
        self.git(".", &format!("init -q {folder}"));
        self.git(&folder, "remote add origin https://git.example.com/acme/infra");
        self.git(&folder, &format!("fetch -q --depth={} ../origin {reference}", self.depth));
        self.git(&folder, "checkout -q --detach FETCH_HEAD");
        let hash = self.git(&folder, "rev-parse HEAD");
        let job = Job { host: self, folder, reference: reference.to_owned(), hash };
        job.succeed("init");
        job
    }
}

impl Job<'_> {
    fn run(&self, command: &str) -> CommandOutput {
        let command = format!("-chdir={} {command}", self.folder);
        let environment =
            [("PATH", search_path()), ("GITHUB_SHA", &self.hash), ("GITHUB_REF", &self.reference)];
        self.host.scene.run_with(&Vec::from_iter(command.split(' ')), &environment, "")
    }

    #[track_caller]
    fn succeed(&self, command: &str) {
        let output = self.run(command);
        assert_eq!(output.code, 0, "{command}\n{}\n{}", output.stdout, output.stderr);
    }

    #[track_caller]
    fn assert_lacks(&self, command: &str, applied: &Job<'_>) {
        let refused = self.run(command);
        refused.assert_refused(&format!("lacks commit {:.7}", applied.hash));
        refused.assert_refused("plan a commit that has both changes");
    }
}

#[test]
fn an_old_test_merge_is_not_applied_before_its_merge() {
    let host = Host::new(1);
    let cache = host.open("cache");
    host.branch("database");
    let database = host.squash("database");
    database.succeed(APPLY);
    cache.assert_lacks(APPLY, &database);
    host.test_merge("cache").succeed(APPLY);
}

#[test]
fn a_merge_does_not_undo_a_pull_request_that_was_applied_beside_it() {
    for (depth, is_opened_first) in [(1, true), (1, false), (20, false)] {
        let host = Host::new(depth);
        let opened_first = is_opened_first.then(|| host.open("queue"));
        let database = host.open("database");
        let queue = opened_first.unwrap_or_else(|| host.open("queue"));
        database.succeed(APPLY);
        host.squash("database");
        queue.succeed("plan -out=../old.plan");
        let merged = host.squash("queue");
        merged.assert_lacks("apply ../old.plan", &database);

        // The next pull request has the database, though not the commit that has applied it.
        host.open("next").succeed("plan -out=../next.plan");
        host.squash("next").succeed("apply ../next.plan");
    }
}

#[test]
fn pull_requests_take_turns_in_a_shared_sandbox() {
    let host = Host::new(1);
    let jobs = [host.open("first"), host.open("second")];
    for index in [0, 1, 0] {
        jobs[index].succeed(APPLY);
    }
}

#[test]
fn a_commit_beyond_a_shallow_clone_is_not_lacking() {
    let host = Host::new(4);
    host.branch("slow");
    host.add("database");
    host.job(MAIN).succeed(APPLY);
    for _ in 0..4 {
        host.commit();
    }
    host.test_merge("slow").succeed("plan -out=../slow.plan");
    host.squash("slow").succeed("apply ../slow.plan");
}

#[test]
fn a_shallow_clone_with_merges_shows_that_a_newer_head_is_behind() {
    let host = Host::new(4);
    for _ in 0..4 {
        host.commit();
    }
    host.branch("early");
    host.git("origin", "merge -q --no-ff --no-edit early");
    host.git("origin", "branch behind");
    host.add("database");
    let database = host.job(MAIN);
    database.succeed(APPLY);
    host.git("origin", "switch -q behind");
    host.add("cache");
    host.git("origin", "switch -q main");
    host.job("refs/heads/behind").succeed("plan -out=../behind.plan");
    host.squash("behind").assert_lacks("apply ../behind.plan", &database);
}
