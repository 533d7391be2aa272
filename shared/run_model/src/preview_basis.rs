//! The files that are planned for a pull request that may be behind its branch.

use serde::{Deserialize, Serialize};
use views::short_hash;

/// Which files a pull request's preview planned. A run has no such value if the pull request
/// contains the head of its branch, because merging would not change its files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PreviewBasis {
    /// The pull request's head, merged into `base`, the head of the branch.
    Merged {
        /// The host's merge commit.
        commit: String,
        base: String,
        /// The earlier commit of the branch that the host has merged into, if its merge is
        /// outdated. The branch's changes from there to `base` are added.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outdated_base: Option<String>,
    },
    /// The pull request's own head, which lacks `behind` commits of the branch if that is known.
    Head { behind: Option<usize>, reason: NotMerged },
}

/// Why a pull request was not planned as merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NotMerged {
    Conflict,
    /// The host has no merge commit of the current heads.
    NotOffered,
    /// A review of the merged plan would also approve commits that are not part of the pull
    /// request.
    UnappliedCommits,
}

impl PreviewBasis {
    pub fn explanation(&self, branch: &str) -> String {
        let (behind, reason) = match self {
            PreviewBasis::Merged { base, .. } => {
                let base = short_hash(base);
                return format!("The pull request was planned as merged into {branch} at {base}.");
            }
            PreviewBasis::Head { behind, reason } => (behind, reason),
        };
        let distance = match behind {
            Some(1) => "is 1 commit".to_owned(),
            Some(count) => format!("is {count} commits"),
            None => "may be".to_owned(),
        };
        let reason = match reason {
            NotMerged::Conflict => "it has conflicts",
            NotMerged::NotOffered => "the host offers no current merge commit",
            NotMerged::UnappliedCommits => {
                "its review must not approve the branch's unapplied changes"
            }
        };
        format!(
            "Warning: the pull request {distance} behind {branch}.\nIt was planned without merging, because {reason}.\n\
             The plan may show changes of {branch} being undone. Update the pull request to see what merging it will do."
        )
    }
}
