//! A real Git repository, and the kinds of checkout in which people and CI jobs plan its commits.

use super::files::Files;
use engine_model::source_commit::SourceCommit;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;

pub(super) struct NewCommit {
    /// The name of a branch, or a whole reference.
    pub(super) branch: String,
    /// The indexes of earlier commits.
    pub(super) parents: Vec<usize>,
    pub(super) time: i64,
    pub(super) files: Files,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Checkout {
    Full,
    FullDetached,
    FullJob,
    Shallow,
    /// A shallow clone with a detached head, whose branch only a variable names.
    ShallowJob,
    /// A job whose image has no Git.
    ArchiveJob,
    /// The same, with a CI system that has the commit's time.
    TimedArchiveJob,
}

impl Checkout {
    pub(super) fn has_history(self) -> bool {
        matches!(self, Checkout::Full | Checkout::FullDetached | Checkout::FullJob)
    }
}

pub(super) struct Repository {
    folder: TempDir,
    branches: Vec<String>,
    times: Vec<i64>,
    pub(super) hashes: Vec<String>,
}

fn git(directory: &Path, arguments: &[&str], input: &str) {
    let mut child = Command::new("git")
        .current_dir(directory)
        .envs([("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_CONFIG_NOSYSTEM", "1")])
        .args(["-c", "core.fsync=none", "-c", "maintenance.auto=false"])
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
}

impl Repository {
    /// Each commit also gets a branch `at/INDEX`, from which it can be cloned.
    pub(super) fn new(commits: &[NewCommit]) -> Repository {
        let folder = TempDir::new().unwrap();
        let mut script = String::new();
        for (index, NewCommit { parents, time, files, .. }) in commits.iter().enumerate() {
            let message = format!("Commit {index}");
            script += &format!("commit refs/heads/at/{index}\nmark :{}\n", index + 1);
            script += &format!("committer Ada <ada@example.com> {time} +0000\n");
            script += &format!("data {}\n{message}\n", message.len());
            for (keyword, parent) in ["from", "merge"].iter().zip(parents) {
                script += &format!("{keyword} :{}\n", parent + 1);
            }
            script += "deleteall\n";
            for (path, text) in files {
                script += &format!("M 644 inline {path}\ndata {}\n{text}\n", text.len());
            }
        }
        git(folder.path(), &["init", "--bare", "--template=", "origin"], "");
        git(&folder.path().join("origin"), &["fast-import", "--export-marks=../marks"], &script);
        let marks = std::fs::read_to_string(folder.path().join("marks")).unwrap();
        let hashes = marks.lines().map(|line| line.split_once(' ').unwrap().1.to_owned()).collect();
        let branches = commits.iter().map(|new| new.branch.clone()).collect();
        Repository { folder, branches, times: commits.iter().map(|new| new.time).collect(), hashes }
    }

    /// The commit as the CLI finds it in a new checkout, which lacks all later commits.
    pub(super) fn check_out(&self, index: usize, checkout: Checkout) -> SourceCommit {
        let clone = TempDir::new_in(self.folder.path()).unwrap();
        let hash = &self.hashes[index];
        let branch = &self.branches[index];
        if !matches!(checkout, Checkout::ArchiveJob | Checkout::TimedArchiveJob) {
            let origin = format!("file://{}/origin", self.folder.path().display());
            let depth = if checkout.has_history() { "--single-branch" } else { "--depth=1" };
            let at = format!("--branch=at/{index}");
            git(clone.path(), &["clone", "-n", "--template=", depth, &at, &origin, "."], "");
            if matches!(checkout, Checkout::Full | Checkout::Shallow) {
                git(clone.path(), &["branch", "-m", branch], "");
            } else {
                git(clone.path(), &["update-ref", "--no-deref", "HEAD", hash], "");
            }
        }
        let mut variables = BTreeMap::new();
        if matches!(checkout, Checkout::FullJob | Checkout::ShallowJob | Checkout::ArchiveJob) {
            let prefix = if branch.starts_with("refs/") { "" } else { "refs/heads/" };
            variables.insert("GITHUB_SHA", hash.clone());
            variables.insert("GITHUB_REF", format!("{prefix}{branch}"));
        } else if checkout == Checkout::TimedArchiveJob {
            let time = jiff::Timestamp::from_second(self.times[index]).unwrap();
            variables.insert("CI_COMMIT_SHA", hash.clone());
            variables.insert("CI_COMMIT_REF_NAME", branch.clone());
            variables.insert("CI_COMMIT_TIMESTAMP", time.to_string());
        }
        backends::checkout::commit_in(clone.path(), &|name| variables.get(name).cloned()).unwrap()
    }
}
