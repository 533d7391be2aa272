//! Finds the commit that a directory has, from Git and from the variables of a CI job.

use crate::git::{output_lines, parents_of_head, remote_names, repository_name};
use engine_model::source_commit::{ANCESTOR_DIGITS, Branch, MAX_ANCESTORS, SourceCommit};
use std::path::Path;

/// Looks up an environment variable.
pub type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The variables in which a CI system describes a job.
struct CiSystem {
    commit: &'static str,
    /// The first that is set counts. A pull request is a branch of its own.
    branch: &'static [&'static str],
    /// It is set in the job of a tag, whose name the branch's variable may then have.
    tag: Option<&'static str>,
    time: TimeSource,
    /// The parts of the repository's URL.
    repository: &'static [&'static str],
}

/// Where a job finds the committer's time.
enum TimeSource {
    None,
    Variable(&'static str),
    /// The file in `GITHUB_EVENT_PATH`, if a push has started the job.
    PushEvent,
}

const CI_SYSTEMS: [CiSystem; 8] = [
    // GitHub Actions, and Gitea's.
    CiSystem {
        commit: "GITHUB_SHA",
        branch: &["GITHUB_REF"],
        tag: None,
        time: TimeSource::PushEvent,
        repository: &["GITHUB_SERVER_URL", "GITHUB_REPOSITORY"],
    },
    // GitLab.
    CiSystem {
        commit: "CI_COMMIT_SHA",
        branch: &["CI_MERGE_REQUEST_REF_PATH", "CI_COMMIT_BRANCH", "CI_COMMIT_REF_NAME"],
        tag: Some("CI_COMMIT_TAG"),
        time: TimeSource::Variable("CI_COMMIT_TIMESTAMP"),
        repository: &["CI_PROJECT_URL"],
    },
    CiSystem {
        commit: "BUILDKITE_COMMIT",
        branch: &["BUILDKITE_BRANCH"],
        tag: Some("BUILDKITE_TAG"),
        time: TimeSource::None,
        repository: &["BUILDKITE_REPO"],
    },
    CiSystem {
        commit: "CIRCLE_SHA1",
        branch: &["CIRCLE_BRANCH"],
        tag: Some("CIRCLE_TAG"),
        time: TimeSource::None,
        repository: &["CIRCLE_REPOSITORY_URL"],
    },
    CiSystem {
        commit: "BITBUCKET_COMMIT",
        branch: &["BITBUCKET_BRANCH"],
        tag: Some("BITBUCKET_TAG"),
        time: TimeSource::None,
        repository: &["BITBUCKET_GIT_HTTP_ORIGIN"],
    },
    // Azure Pipelines.
    CiSystem {
        commit: "BUILD_SOURCEVERSION",
        branch: &["BUILD_SOURCEBRANCH"],
        tag: None,
        time: TimeSource::None,
        repository: &["BUILD_REPOSITORY_URI"],
    },
    // CodeBuild names a branch only if a webhook has started the build. Its source may be a bucket.
    CiSystem {
        commit: "CODEBUILD_RESOLVED_SOURCE_VERSION",
        branch: &["CODEBUILD_WEBHOOK_HEAD_REF"],
        tag: None,
        time: TimeSource::None,
        repository: &[],
    },
    // Jenkins.
    CiSystem {
        commit: "GIT_COMMIT",
        branch: &["BRANCH_NAME"],
        tag: Some("TAG_NAME"),
        time: TimeSource::None,
        repository: &["GIT_URL"],
    },
];

/// The commit that is checked out in `directory`. `None` if neither Git nor a CI system names one.
pub fn commit_in(directory: &Path, variables: Variables<'_>) -> Option<SourceCommit> {
    let job = CI_SYSTEMS.iter().find_map(|system| Some((system, system.commit_of_job(variables)?)));
    let Some(mut head) = head_of_clone(directory) else {
        let (system, job) = job?;
        return Some(SourceCommit { time: system.time.read(&job.hash, variables), ..job });
    };
    let Some((_, job)) = job else { return Some(head) };
    // A job can check out another commit than the one that has started it. For a pull request,
    // that is usually its head instead of its test merge.
    if head.hash.starts_with(&job.hash) || job.is_of_pull_request() && head.branch.is_none() {
        head.branch = job.branch.or(head.branch);
        head.repository = head.repository.or(job.repository);
    }
    Some(head)
}

impl CiSystem {
    fn commit_of_job(&self, variables: Variables<'_>) -> Option<SourceCommit> {
        let hash = variables(self.commit).filter(|hash| is_hash(hash))?;
        let reference = self.branch.iter().find_map(|name| variables(name));
        let is_tag = self.tag.and_then(variables).is_some();
        let branch = match reference {
            Some(reference) if !is_tag && !reference.starts_with("refs/tags/") => {
                let name = reference.strip_prefix("refs/heads/").unwrap_or(&reference);
                Some(Branch { name: name.to_owned(), is_at_host: true })
            }
            _ => None,
        };
        let url: Option<Vec<String>> = self.repository.iter().map(|name| variables(name)).collect();
        let repository = url.and_then(|parts| repository_name(&parts.join("/")));
        Some(SourceCommit { hash, repository, branch, ..SourceCommit::default() })
    }
}

impl TimeSource {
    fn read(&self, hash: &str, variables: Variables<'_>) -> Option<i64> {
        let text = match self {
            TimeSource::None => return None,
            TimeSource::Variable(name) => variables(name)?,
            // Gitea's event has the author's time, which a rebase keeps.
            TimeSource::PushEvent if variables("GITEA_ACTIONS").is_some() => return None,
            TimeSource::PushEvent => time_of_push(&variables("GITHUB_EVENT_PATH")?, hash)?,
        };
        let time: jiff::Timestamp = text
            .parse()
            .inspect_err(|error| tracing::warn!(%error, "cannot read the time of the job's commit"))
            .ok()?;
        Some(time.as_second())
    }
}

fn time_of_push(path: &str, hash: &str) -> Option<String> {
    let event: serde_json::Value = std::fs::read(path)
        .and_then(|bytes| Ok(serde_json::from_slice(&bytes)?))
        .inspect_err(|error| tracing::warn!(%error, "cannot read the time of the job's commit"))
        .ok()?;
    let commit = &event["head_commit"];
    if commit["id"] == hash { commit["timestamp"].as_str().map(str::to_owned) } else { None }
}

/// Whether the text is a commit's hash, which may be abbreviated.
fn is_hash(text: &str) -> bool {
    (7..=64).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn head_of_clone(directory: &Path) -> Option<SourceCommit> {
    let count = format!("--max-count={}", MAX_ANCESTORS + 1);
    // With `--date-order`, no commit comes before any of its descendants.
    let arguments = ["rev-list", "--date-order", "--timestamp", "--parents", &count, "HEAD", "--"];
    let lines = output_lines(directory, &arguments);
    let mut history = Vec::new();
    for line in &lines {
        history.push(ListedCommit::parse(line)?);
    }
    let (head, earlier) = history.split_first()?;
    let mut ancestors: Vec<String> = earlier.iter().map(|commit| commit.hash.to_owned()).collect();

    let arguments = ["rev-parse", "--is-shallow-repository", "--symbolic-full-name", "HEAD"];
    let facts = output_lines(directory, &arguments);
    let is_shallow = facts.first().is_none_or(|is_shallow| is_shallow != "false");
    let mut parents = Vec::from_iter(head.parents.iter().map(ToString::to_string));
    if is_shallow && ancestors.is_empty() {
        parents = parents_of_head(directory);
        ancestors.clone_from(&parents);
    }
    let is_merge = parents.len() > 1;
    let has_gaps =
        is_shallow && (is_merge || earlier.iter().any(|commit| commit.parents.len() > 1));
    // A shallow clone hides the parents of its last commits. No gap comes before the first of them.
    let first_cut = history.iter().position(|commit| commit.parents.is_empty());
    let base = if is_merge { parents.first() } else { None };
    for ancestor in &mut ancestors {
        ancestor.truncate(ANCESTOR_DIGITS);
    }
    let branch = facts.get(1).and_then(|reference| reference.strip_prefix("refs/heads/"));
    Some(SourceCommit {
        hash: head.hash.to_owned(),
        repository: remote_names(directory).into_iter().next(),
        branch: branch.map(|name| Branch { name: name.to_owned(), is_at_host: false }),
        time: Some(head.time),
        ancestors,
        has_gaps,
        before_gaps: has_gaps.then_some(first_cut.unwrap_or(earlier.len())),
        base: base.map(|hash| hash.chars().take(ANCESTOR_DIGITS).collect()),
    })
}

/// A line of `git rev-list --timestamp --parents`.
struct ListedCommit<'a> {
    time: i64,
    hash: &'a str,
    parents: Vec<&'a str>,
}

impl<'a> ListedCommit<'a> {
    fn parse(line: &'a str) -> Option<ListedCommit<'a>> {
        let mut words = line.split(' ');
        let time = words.next()?.parse().ok()?;
        let hash = words.next()?;
        Some(ListedCommit { time, hash, parents: words.collect() })
    }
}
