//! GitHub's comparison of two commits.

use super::api::Api;
use super::listed_commit::ListedCommit;
use super::paging::PAGE;
use crate::commits::{HistoryCommit, MAX_COMMITS, RangeCommit};
use crate::repository::{Additions, Comparison};
use run_model::host_error::HostError;
use serde::Deserialize;
use values::quote::percent_encoded;

/// The most files that GitHub lists in a comparison.
const COMPARED_FILES: usize = 300;

#[derive(Deserialize)]
struct Compared {
    ahead_by: usize,
    behind_by: Option<usize>,
    /// Without paging, only the newest 250.
    #[serde(default)]
    commits: Vec<ListedCommit>,
    files: Option<Vec<ChangedFile>>,
}

#[derive(Deserialize)]
struct ChangedFile {
    filename: String,
    previous_filename: Option<String>,
}

/// One page of a commit's history.
pub(super) async fn history(
    api: &Api,
    repository: &str,
    sha: &str,
    page: usize,
) -> Result<Vec<HistoryCommit>, HostError> {
    let sha = percent_encoded(sha);
    let path = format!("{repository}/commits?sha={sha}&per_page={PAGE}&page={page}");
    Ok(api.get::<Vec<ListedCommit>>(&path).await?.iter().map(Into::into).collect())
}

/// The path of a comparison in `/repos/OWNER/NAME`.
pub(super) fn path(repository: &str, base: &str, head: &str) -> String {
    format!("{repository}/compare/{}...{}", percent_encoded(base), percent_encoded(head))
}

/// Reads a comparison with one request, which lists the commits only if they are few.
pub(super) async fn read(api: &Api, path: &str) -> Result<Additions, HostError> {
    let Compared { ahead_by, behind_by, commits, files } = api.get(path).await?;
    let names = |file: ChangedFile| file.previous_filename.into_iter().chain([file.filename]);
    let files = files.filter(|files| files.len() < COMPARED_FILES);
    let files = files.map(|files| files.into_iter().flat_map(names).collect());
    Ok(Additions {
        comparison: if ahead_by == 0 { Comparison::Contained } else { Comparison::Ahead { files } },
        commits: (commits.len() == ahead_by).then(|| commits.into_iter().map(Into::into).collect()),
        contains_base: behind_by == Some(0),
    })
}

/// Reads the commits of a large comparison page by page. `None` if they are too many.
pub(super) async fn all_commits(
    api: &Api,
    path: &str,
) -> Result<Option<Vec<RangeCommit>>, HostError> {
    let mut range_commits = Vec::new();
    for page in 1..=MAX_COMMITS / PAGE {
        let Compared { ahead_by, commits, .. } =
            api.get(&format!("{path}?per_page={PAGE}&page={page}")).await?;
        let is_last = commits.len() < PAGE;
        range_commits.extend(commits.into_iter().map(RangeCommit::from));
        if range_commits.len() == ahead_by {
            return Ok(Some(range_commits));
        }
        if is_last || ahead_by > MAX_COMMITS {
            break;
        }
    }
    Ok(None)
}
