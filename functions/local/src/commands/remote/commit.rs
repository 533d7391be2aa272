//! The commit that a command names: a hash, a prefix of one, or a Git revision.

use super::output::parse;
use super::{api, refused};
use crate::failure::Failure;
use crate::flags::Flags;
use crate::session::Session;
use backends::git;
use run_api::client::{RemoteApiError, in_query};
use run_api::responses::RolloutView;
use run_model::ids::is_commit_prefix;
use run_model::source::RevisionName;

/// Without a clone, a shorter name such as `2024` is taken for a branch or tag.
const MIN_SUBMITTED_PREFIX_LENGTH: usize = 7;

/// The commit's full hash, or a prefix that only the deployment can expand.
pub(super) fn hash_or_prefix(session: &Session, name: &str) -> Option<String> {
    if let Some(RevisionName::Hash(sha)) = RevisionName::of_hash(name) {
        return Some(sha);
    }
    let arguments = ["rev-parse", "--verify", "--end-of-options", &format!("{name}^{{commit}}")];
    let local_sha = git::run(&session.directory.path, &arguments)
        .ok()
        .filter(|sha| RevisionName::of_hash(sha).is_some());
    local_sha.or_else(|| is_commit_prefix(name).then(|| name.to_ascii_lowercase()))
}

/// Like [`hash_or_prefix`], with an error if the name is no commit.
pub(super) fn known_commit(session: &Session, name: &str) -> Result<String, Failure> {
    hash_or_prefix(session, name).ok_or_else(|| {
        let detail = format!(
            "{name:?} is not a commit of this repository. Run the command in a clone that has it, or give its hash."
        );
        Failure::error("Unknown commit", detail)
    })
}

/// The query that limits a request to the estate that `-estate` names, if any.
pub(super) fn estate_query(session: &Session) -> Result<String, Failure> {
    if session.names_estate() {
        Ok(format!("?estate={}", in_query(super::estate(session)?.as_str())))
    } else {
        Ok(String::new())
    }
}

/// The argument of `submit` as a full hash. A branch or tag stays a name, because the clone may be
/// behind its host.
pub(super) async fn submitted_revision(
    session: &Session,
    flags: &Flags,
) -> Result<Option<String>, Failure> {
    let [name] = flags.positional.as_slice() else { return Ok(None) };
    let revision = match hash_or_prefix(session, name) {
        _ if is_branch_or_tag(session, name) => None,
        Some(prefix) if prefix.len() < MIN_SUBMITTED_PREFIX_LENGTH => None,
        Some(prefix) if is_commit_prefix(&prefix) => expand(session, flags, &prefix).await?,
        hash => hash,
    };
    Ok(revision.or_else(|| Some(name.clone())))
}

async fn expand(session: &Session, flags: &Flags, prefix: &str) -> Result<Option<String>, Failure> {
    let path = format!("/rollouts/{prefix}{}", estate_query(session)?);
    match api(session, flags).await?.get(&path).await {
        Ok(response) => Ok(Some(parse::<RolloutView>(&response)?.commit)),
        Err(RemoteApiError::Refused { status, .. }) if matches!(status.as_u16(), 403 | 404) => {
            Ok(None)
        }
        Err(error) => Err(refused(error)),
    }
}

fn is_branch_or_tag(session: &Session, name: &str) -> bool {
    let [branch, tag, remote] =
        ["heads", "tags", "remotes/*"].map(|kind| format!("refs/{kind}/{name}"));
    let arguments = ["for-each-ref", "--count=1", &branch, &tag, &remote];
    name != "HEAD"
        && git::run(&session.directory.path, &arguments).is_ok_and(|refs| !refs.is_empty())
}
