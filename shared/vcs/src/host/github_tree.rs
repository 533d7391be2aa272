//! Lists the tree of a commit at GitHub, which truncates a recursive listing at 100 000 entries or
//! 7 MB.

use super::api::{Api, MAX_RESPONSE_BYTES};
use crate::repository::unless_absent;
use modules::bundle::{GitHubTree, OUTLINE_BOUNDS, TreeEntry, TreeMode};
use run_model::host_error::HostError;
use values::quote::percent_encoded;

/// The most directories of one commit that are listed separately.
const MAX_DIRECTORIES: usize = 300;

/// Every entry of a commit's tree. A directory whose listing is truncated is listed one
/// subdirectory at a time.
pub(super) async fn list(
    api: &Api,
    repository: &str,
    sha: &str,
) -> Result<Option<Vec<TreeEntry>>, HostError> {
    let mut all_entries = Vec::new();
    let mut waiting = vec![(String::new(), sha.to_owned())];
    for _ in 0..MAX_DIRECTORIES {
        let Some((prefix, id)) = waiting.pop() else { break };
        let entries = match get(api, repository, &id, "?recursive=1").await? {
            Some(GitHubTree { tree, truncated: false }) => tree,
            Some(_) => {
                let listing =
                    get(api, repository, &id, "").await?.filter(|listing| !listing.truncated);
                let direct_entries = listing.ok_or_else(|| api.too_many_files(sha))?.tree;
                let directories =
                    direct_entries.iter().filter(|entry| entry.mode == TreeMode::Directory);
                waiting.extend(
                    directories.map(|entry| (format!("{prefix}{}/", entry.path), entry.id.clone())),
                );
                direct_entries
            }
            None if prefix.is_empty() => return Ok(None),
            None => return Err(api.too_many_files(sha)),
        };
        let placed =
            |entry: TreeEntry| TreeEntry { path: format!("{prefix}{}", entry.path), ..entry };
        all_entries.extend(entries.into_iter().map(placed));
        if all_entries.len() as u64 > OUTLINE_BOUNDS.entries {
            return Err(api.too_many_files(sha));
        }
    }
    if waiting.is_empty() { Ok(Some(all_entries)) } else { Err(api.too_many_files(sha)) }
}

async fn get(
    api: &Api,
    repository: &str,
    id: &str,
    query: &str,
) -> Result<Option<GitHubTree>, HostError> {
    let path = format!("{repository}/git/trees/{}{query}", percent_encoded(id));
    let body = unless_absent(api.get_bytes(&path, 4 * MAX_RESPONSE_BYTES).await)?;
    body.map(|body| api.parse_response(&path, &body)).transpose()
}
