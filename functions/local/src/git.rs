//! Runs git in a clone.

use backends::repository::{Relation, Repository, relation};
use engine_transaction::estate::history::CommitSource;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

/// Git failed or could not be started.
#[derive(Debug)]
pub(crate) struct GitError(String);

impl std::fmt::Display for GitError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for GitError {}

/// Runs a git command and returns its output, without the final newline.
///
/// # Errors
/// If git cannot be started or fails.
pub(crate) fn run(directory: &Path, arguments: &[&str]) -> Result<String, GitError> {
    let mut git = Command::new("git");
    let output = git
        .arg("-C")
        .arg(directory)
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .map_err(|error| GitError(format!("cannot run git: {error}")))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end_matches('\n').to_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(GitError(format!("git failed: {}", text(&output.stderr))))
    }
}

/// A function that finds the commit checked out in a directory, for the state history.
pub(crate) fn checked_out_commit(directory: &Path) -> CommitSource {
    let directory = directory.to_owned();
    Arc::new(move || run(&directory, &["rev-parse", "--verify", "HEAD"]).ok())
}

/// The repository of a clone, with its current commit first. Its history is searched only if its
/// address and that commit do not match `recorded`, or no root is recorded yet.
pub(crate) fn repository(top: &Path, recorded: &Repository) -> Repository {
    let lines = |arguments: &[&str]| -> Vec<String> {
        // A partial clone must not fetch the commits that it lacks.
        let arguments = [&["-c", "protocol.allow=never"], arguments].concat();
        run(top, &arguments).unwrap_or_default().lines().map(str::to_owned).collect()
    };
    let remotes = lines(&["remote", "-v"]);
    let mut urls: Vec<(&str, &str)> =
        remotes.iter().filter_map(|line| line.split_once('\t')).collect();
    if urls.iter().any(|(name, _)| *name == "origin") {
        urls.retain(|(name, _)| *name == "origin");
    }
    let names = urls.iter().filter_map(|(_, url)| repository_name(url.split(' ').next()?));
    let mut repository = Repository { names: names.collect(), ..Repository::default() };
    let [is_shallow, head] = &lines(&["rev-parse", "--is-shallow-repository", "HEAD"])[..] else {
        return repository;
    };
    repository.commits.push(head.clone());
    if relation(&repository, recorded) != Relation::Same && !recorded.commits.is_empty() {
        let is_hash = |text: &&str| text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let hashes = recorded.commits.iter().map(String::as_str).filter(is_hash);
        let present = ["rev-list", "--no-walk", "--ignore-missing"].into_iter().chain(hashes);
        repository.commits.extend(lines(&present.collect::<Vec<_>>()));
        // A shallow clone lacks its commit's parents, but knows their hashes.
        let commit = lines(&["cat-file", "commit", "HEAD"]);
        let fields = commit.iter().take_while(|line| !line.is_empty());
        repository
            .commits
            .extend(fields.filter_map(|field| Some(field.strip_prefix("parent ")?.to_owned())));
    }
    if is_shallow == "false"
        && (recorded.roots.is_empty() || relation(&repository, recorded) != Relation::Same)
    {
        repository.roots.extend(lines(&["rev-list", "--max-parents=0", "HEAD"]));
    }
    repository
}

/// The `HOST/PATH` of a remote's URL, without credentials. `None` for a local path.
pub(crate) fn repository_name(remote: &str) -> Option<String> {
    let (host, path) = match url::Url::parse(remote).ok().filter(url::Url::has_host) {
        Some(url) => {
            // Drop an SSH port, which is not part of the host's web address.
            let port = match url.port() {
                Some(port) if url.scheme().starts_with("http") => format!(":{port}"),
                _ => String::new(),
            };
            (format!("{}{port}", url.host_str()?), url.path().to_owned())
        }
        None if remote.contains("://") => return None,
        None => {
            let (host, path) = remote.split_once(':').filter(|(host, _)| !host.contains('/'))?;
            (host.rsplit('@').next()?.to_owned(), path.to_owned())
        }
    };
    let path = path.trim_matches('/').trim_end_matches(".git");
    path.contains('/').then(|| format!("{host}/{path}"))
}

#[cfg(test)]
mod tests {
    use super::repository_name;

    #[test]
    fn a_remote_names_its_repository_without_credentials() {
        for (remote, name) in [
            ("git@github.com:acme/infra.git", Some("github.com/acme/infra")),
            ("https://ada:secret@github.com/acme/infra/", Some("github.com/acme/infra")),
            ("ssh://git@gitlab.example:2222/a/b/c.git", Some("gitlab.example/a/b/c")),
            ("https://git.example:8443/a/b.git", Some("git.example:8443/a/b")),
            ("file:///home/ada/infra", None),
            ("../infra", None),
        ] {
            assert_eq!(repository_name(remote).as_deref(), name, "{remote}");
        }
    }
}
