//! Whether the earlier stages have applied the commit of a run.

use crate::reference::EstateReference;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use views::short_hash;

/// The most estates of earlier stages that a run lists as lacking its commit.
const MAX_GAPS: usize = 20;
/// The most missing commits that are listed for one estate.
const MAX_COMMITS: usize = 5;

/// The commits of a run that earlier stages have not applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Promotion {
    /// The estates of earlier stages that have not applied the commit. If there are any, an
    /// approval must override them.
    pub gaps: Vec<Gap>,
    /// The number of such estates that are not listed.
    pub unlisted: usize,
}

/// An estate of an earlier stage that has not applied a run's commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Gap {
    pub estate: EstateReference,
    /// Empty if the run waits for it for another reason than a stage.
    pub stage: String,
    pub reason: GapReason,
    /// The newest of the commits that the estate has not applied, oldest first.
    pub commits: Vec<LackedCommit>,
    /// The number of older commits that the estate has not applied either.
    pub older_commits: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GapReason {
    /// The earlier stage's estate has not applied some of the commits.
    Behind,
    /// The earlier stage's estate has rolled the commits back.
    RolledBack,
    /// The commits were rejected or failed in the earlier stage's estate, and a later commit has
    /// reverted them.
    Reverted,
    /// The run was planned before the estate was in an earlier stage.
    NotChecked,
    /// The earlier stage's estate has no applied commit.
    NothingApplied,
    /// The host cannot compare its applied commit with the run's, or does not list the files that
    /// differ.
    Unknown,
    /// The run's source is an upload.
    Upload,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LackedCommit {
    pub sha: String,
    /// Its subject, if a run has recorded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
}

impl Promotion {
    pub fn needs_override(&self) -> bool {
        !self.gaps.is_empty()
    }

    /// Lists the first 20 of these estates.
    pub fn from_gaps(mut gaps: Vec<Gap>) -> Promotion {
        let unlisted = gaps.len().saturating_sub(MAX_GAPS);
        gaps.truncate(MAX_GAPS);
        Promotion { gaps, unlisted }
    }

    /// A warning for the approver that lists the estates of earlier stages that lack the commit.
    /// `None` if there are none.
    pub fn warning(&self) -> Option<String> {
        if !self.needs_override() {
            return None;
        }
        let has_stage = self.gaps.iter().any(|gap| !gap.stage.is_empty());
        let other = if has_stage { "an earlier stage" } else { "another estate" };
        let mut text =
            format!("This plan goes ahead of {other}, so its approval must be an override:");
        text.extend(self.gaps.iter().map(|gap| format!("\n- {}", gap.describe())));
        if self.unlisted > 0 {
            text.push_str(&format!("\n- and {} more estates", self.unlisted));
        }
        Some(text)
    }
}

impl Gap {
    /// Describes an estate that lacks `commits`, which are full hashes, oldest first. Only the
    /// newest few are kept.
    pub fn new(
        estate: EstateReference,
        stage: String,
        reason: GapReason,
        commits: Vec<String>,
    ) -> Gap {
        let older_commits = commits.len().saturating_sub(MAX_COMMITS);
        let commits = commits
            .into_iter()
            .skip(older_commits)
            .map(|sha| LackedCommit { sha, title: None })
            .collect();
        Gap { estate, stage, reason, commits, older_commits }
    }

    fn describe(&self) -> String {
        let commits = self.commits.iter().map(|LackedCommit { sha, title }| {
            let hash = short_hash(sha);
            title.as_ref().map_or_else(|| hash.clone(), |title| format!("{hash} ({title})"))
        });
        let older = (self.older_commits > 0).then(|| format!("and {} older", self.older_commits));
        let commits = commits.chain(older).collect::<Vec<_>>().join(", ");
        let problem = match self.reason {
            GapReason::Behind if commits.is_empty() => "has not applied its changes".to_owned(),
            GapReason::Behind => format!("has not applied {commits}"),
            GapReason::RolledBack => format!("has rolled back {commits}"),
            GapReason::Reverted => {
                format!(
                    "has never applied {commits}, which a later commit may have taken back there"
                )
            }
            GapReason::NotChecked => "was in no earlier stage when this plan was made".to_owned(),
            GapReason::NothingApplied => "has no applied commit; submit its branch once".to_owned(),
            GapReason::Unknown => {
                "is at a commit that the host cannot compare with this one; submit its branch once"
                    .to_owned()
            }
            GapReason::Upload => "is not known to have applied this upload".to_owned(),
        };
        if self.stage.is_empty() {
            return format!("{} {problem}", self.estate.0);
        }
        format!("{} (stage {}) {problem}", self.estate.0, self.stage)
    }
}
