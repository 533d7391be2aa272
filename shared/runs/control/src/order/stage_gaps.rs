//! Finds the estates of earlier rollout stages that have not applied a commit.
//!
//! An estate counts as having applied a commit if its last applied commit is that one or a later one, or if none of its files differ
//! between the two. The git host has to be asked for this, because an estate's ledger does not know commits whose runs have not started.

use super::Coordinator;
use records::{Key, StoreError};
use run_model::ids::derived_id;
use run_model::ledger::{Change, Ledger};
use run_model::promotion::{Gap, GapReason};
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_step::error::StepError;
use run_store::document::{Document, IfDamaged};
use run_store::keys;
use run_store::ledger::branch::Branch;
use run_store::ledger::used_paths::touched_estates;
use run_store::states::RunStateError;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use vcs::range::CommitOrder;

/// A cache that saves requests to the git host. For each estate of a branch, it holds the newest commit up to which the estate's files
/// are known to be unchanged since its last apply. Most estates share that commit, so one comparison with a new commit serves them all.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Checkpoints(BTreeMap<EstateReference, Checkpoint>);

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Checkpoint {
    applied: String,
    unchanged_until: String,
}

impl Document for Checkpoints {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

/// The git host's comparison of the run's commit with a base commit, such as the one that an estate of an earlier stage has applied.
struct Comparison {
    order: CommitOrder,
    /// The commits that the run's commit contains and the base commit does not. `None` if the git host does not list them.
    added: Option<Vec<String>>,
    /// The estates whose files the commits in `added` change.
    touched: BTreeSet<EstateReference>,
    /// Whether the git host has listed the changed files. If it has not, `touched` contains every estate of the branch.
    has_files: bool,
}

/// Finds the estates of earlier rollout stages that have not applied a commit. Caches the git host's comparisons, so each is
/// requested once.
pub(super) struct GapFinder<'a> {
    coordinator: &'a Coordinator<'a>,
    /// The run's commit. `None` if the run's configuration was uploaded instead of fetched from git.
    commit: Option<&'a Commit>,
    comparisons: BTreeMap<String, Option<Comparison>>,
}

impl<'a> GapFinder<'a> {
    pub(super) fn new(coordinator: &'a Coordinator<'a>, commit: Option<&'a Commit>) -> Self {
        GapFinder { coordinator, commit, comparisons: BTreeMap::new() }
    }

    /// The estates among `ledgers` that have not applied the run's commit, those of the earliest stage first.
    pub(super) async fn gaps(
        &mut self,
        ledgers: &BTreeMap<EstateReference, Ledger>,
    ) -> Result<Vec<Gap>, StepError> {
        let Coordinator { states, deployment, .. } = self.coordinator;
        let stages = &deployment.stages;
        let gap = |estate: &EstateReference, reason, commits| {
            Gap::new(estate.clone(), stages.name_of(estate), reason, commits)
        };
        let Some(commit) = self.commit else {
            return Ok(ledgers.keys().map(|it| gap(it, GapReason::Upload, Vec::new())).collect());
        };
        let key = key(commit).map_err(RunStateError::from)?;
        let known: Checkpoints = states.document(&key).await?.unwrap_or_default();
        let (mut gaps, mut advanced) = (Vec::new(), BTreeMap::new());
        for (estate, ledger) in ledgers {
            let Some(applied) = ledger.applied_commit() else {
                gaps.push(gap(estate, GapReason::NothingApplied, Vec::new()));
                continue;
            };
            let checkpoint = known.0.get(estate).filter(|it| it.applied == applied);
            let checkpoint = checkpoint.filter(|_| ledger.unapplied.is_empty());
            let mut lacked = None;
            for base in checkpoint.map(|it| &*it.unchanged_until).into_iter().chain([applied]) {
                let Some(comparison) = self.compare(base, commit).await? else { continue };
                let commits = comparison.lacked_by(estate, ledger, &commit.sha);
                if !commits.is_empty() && !comparison.has_files && ledger.unapplied.is_empty() {
                    continue;
                }
                if commits.is_empty() && comparison.order == CommitOrder::Ahead {
                    let (applied, unchanged_until) = (applied.to_owned(), commit.sha.clone());
                    advanced.insert(estate.clone(), Checkpoint { applied, unchanged_until });
                }
                if lacked.insert(commits).is_empty() {
                    break;
                }
            }
            match lacked {
                None => gaps.push(gap(estate, GapReason::Unknown, Vec::new())),
                Some(commits) if commits.is_empty() => {}
                Some(commits) => gaps.push(gap(estate, GapReason::Behind, commits)),
            }
        }
        if !advanced.is_empty() {
            let advance = |stored: &mut Option<Checkpoints>| {
                stored.get_or_insert_default().0.extend(advanced.clone());
            };
            states.change_document(&key, advance).await?;
        }
        gaps.sort_by_key(|gap| stages.position(&gap.estate));
        Ok(gaps)
    }

    /// Compares `commit` with `base`, and caches the result. `None` if the git host cannot compare them.
    async fn compare(
        &mut self,
        base: &str,
        commit: &Commit,
    ) -> Result<Option<&Comparison>, StepError> {
        if !self.comparisons.contains_key(base) {
            let comparison = self.request(base, commit).await?;
            self.comparisons.insert(base.to_owned(), comparison);
        }
        Ok(self.comparisons.get(base).and_then(Option::as_ref))
    }

    async fn request(&self, base: &str, commit: &Commit) -> Result<Option<Comparison>, StepError> {
        let Some(range) = self.coordinator.compare(&commit.repository, base, &commit.sha).await?
        else {
            return Ok(None);
        };
        let Coordinator { states, deployment, .. } = self.coordinator;
        let (branch, files) = (Branch::of(commit), range.paths.as_deref());
        let touched = touched_estates(states, deployment, &branch, files).await;
        Ok(Some(Comparison {
            order: range.order,
            added: range.added.map(|added| added.into_iter().map(|it| it.sha).collect()),
            touched: touched.into_iter().collect(),
            has_files: range.paths.is_some(),
        }))
    }
}

impl Comparison {
    /// The commits up to `sha` that affect `estate` and that it has not applied, oldest first.
    fn lacked_by(&self, estate: &EstateReference, ledger: &Ledger, sha: &str) -> Vec<String> {
        if self.order == CommitOrder::Behind {
            return Vec::new();
        }
        // The estate's last applied commit can itself be listed as unapplied, and then counts too. That happens if the commit was
        // planned again because an upstream output changed, and that run has not succeeded.
        let is_due = |commit: &&str| {
            *commit == sha
                || Some(*commit) == ledger.applied_commit()
                || self.added.as_ref().is_none_or(|added| added.iter().any(|it| it == commit))
        };
        let seen = ledger.unapplied.iter().filter_map(Change::commit).filter(is_due);
        let seen: Vec<String> = seen.map(str::to_owned).collect();
        if !seen.is_empty() || !self.touched.contains(estate) {
            return seen;
        }
        self.added.clone().filter(|it| !it.is_empty()).unwrap_or_else(|| vec![sha.to_owned()])
    }
}

fn key(commit: &Commit) -> Result<Key, StoreError> {
    keys::stage_checkpoint(derived_id(&[&commit.repository, &commit.branch]).as_str())
}
