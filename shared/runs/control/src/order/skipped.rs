//! Finds the commits of a run that an earlier stage has skipped, and may have taken back before it applied a later one.
//!
//! The ledger of the earlier stage says which commits it has applied. The rest comes from the branch's history, so the result is the
//! same whether a skipped commit's run was superseded or rejected, has failed, or never started.

use super::Coordinator;
use run_model::ledger::{CommitOutcome, Landing, Ledger};
use run_model::promotion::{Gap, GapReason};
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_model::source::Commit;
use run_step::error::StepError;
use run_store::ledger::branch::Branch;
use run_store::ledger::used_paths::{own_files, touched_estates};
use std::collections::BTreeMap;
use vcs::range::{CommitOrder, CommitRange};

/// The most commits between a skipped and an applied one that are examined. With more, the skipped one does not pass.
const MOST_BETWEEN: usize = 100;

/// The branch's history, as it concerns a run of a later stage.
struct History<'a> {
    coordinator: &'a Coordinator<'a>,
    estate: &'a EstateReference,
    commit: &'a Commit,
}

/// The files of one estate that a range changes. `None` if the host does not list them, so that it may be any.
type Files = Option<Vec<String>>;

fn is_unchanged(files: Option<&[String]>) -> bool {
    files.is_some_and(<[String]>::is_empty)
}

fn overlap(one: Option<&[String]>, other: Option<&[String]>) -> bool {
    match one.zip(other) {
        Some((one, other)) => one.iter().any(|file| other.contains(file)),
        None => !is_unchanged(one) && !is_unchanged(other),
    }
}

impl Coordinator<'_> {
    /// The estates among `earlier` that have skipped a commit of the run, which does not pass with their later ones. `own` is the ledger of
    /// the run's estate.
    pub(super) async fn skipped_commits(
        &self,
        run: &Run,
        own: &Ledger,
        earlier: &BTreeMap<&EstateReference, &Ledger>,
    ) -> Result<Vec<Gap>, StepError> {
        let Some(commit) = run.commit() else { return Ok(Vec::new()) };
        let history = History { coordinator: self, estate: &run.estate, commit };
        let changes = own.included(&run.ledger_entry()).iter();
        let mut landings: Vec<&Landing> = changes.filter_map(|it| it.landing.as_ref()).collect();
        landings.dedup();
        let mut skipped = BTreeMap::<EstateReference, Vec<String>>::new();
        for landing in landings {
            let has_skipped = |ledger: &Ledger| {
                !ledger.outcome(&landing.after).is_some_and(CommitOutcome::is_success)
            };
            if !earlier.values().any(|ledger| has_skipped(ledger)) {
                continue;
            }
            let edit = history.range(&landing.before, &landing.after).await?;
            let files = edit.as_ref().and_then(|edit| edit.paths.as_deref());
            for estate in
                touched_estates(&self.states, &self.deployment, &Branch::of(commit), files).await
            {
                let Some(ledger) = earlier.get(&estate).filter(|ledger| has_skipped(ledger)) else {
                    continue;
                };
                let files = history.files(&estate, edit.as_ref()).await?;
                if !history.passes(&landing.after, files.as_deref(), &estate, ledger).await?
                    && history.is_in_plan(landing, edit.as_ref()).await?
                {
                    skipped.entry(estate).or_default().push(landing.after.clone());
                }
            }
        }
        let gap = |(estate, commits): (EstateReference, Vec<String>)| {
            let stage = self.deployment.stages.name_of(&estate);
            Gap::new(estate, stage, GapReason::Reverted, commits)
        };
        Ok(skipped.into_iter().map(gap).collect())
    }
}

impl History<'_> {
    async fn range(&self, base: &str, head: &str) -> Result<Option<CommitRange>, StepError> {
        self.coordinator.compare(&self.commit.repository, base, head).await
    }

    /// The range from `base` to `head`, if `head` contains `base`.
    async fn forward(&self, base: &str, head: &str) -> Result<Option<CommitRange>, StepError> {
        let range = self.range(base, head).await?;
        Ok(range.filter(|it| matches!(it.order, CommitOrder::Ahead | CommitOrder::Identical)))
    }

    /// The range to `commit` from the last of `earlier` that it contains. All of those descend from the first, and the commits of merged
    /// branches may be interleaved in them.
    async fn since_parent(
        &self,
        earlier: &[&str],
        commit: &str,
    ) -> Result<Option<CommitRange>, StepError> {
        let Some((first, others)) = earlier.split_first() else { return Ok(None) };
        let Some(since_first) = self.forward(first, commit).await? else { return Ok(None) };
        for other in others.iter().rev() {
            if let Some(range) = self.forward(other, commit).await? {
                return Ok(Some(range));
            }
        }
        Ok(Some(since_first))
    }

    async fn files(
        &self,
        estate: &EstateReference,
        range: Option<&CommitRange>,
    ) -> Result<Files, StepError> {
        let Some(files) = range.and_then(|range| range.paths.as_ref()) else { return Ok(None) };
        let Coordinator { states, deployment, .. } = self.coordinator;
        let settings = deployment.estates.get(estate.0.as_str());
        let paths = settings.map_or(&[][..], |settings| &settings.paths);
        Ok(Some(own_files(states, estate, paths, files).await?))
    }

    /// Whether a change reaches the run's estate: the run's commit contains it, and has not reverted it there too.
    async fn is_in_plan(
        &self,
        landing: &Landing,
        edit: Option<&CommitRange>,
    ) -> Result<bool, StepError> {
        if self.forward(&landing.after, &self.commit.sha).await?.is_none() {
            return Ok(false);
        }
        let net = self.range(&landing.before, &self.commit.sha).await?;
        let (edited, net) =
            (self.files(self.estate, edit).await?, self.files(self.estate, net.as_ref()).await?);
        Ok(overlap(edited.as_deref(), net.as_deref()))
    }

    /// Whether `skipped`, which changes these `files` of an earlier stage's estate, passes with a later commit there.
    async fn passes(
        &self,
        skipped: &str,
        files: Option<&[String]>,
        earlier: &EstateReference,
        ledger: &Ledger,
    ) -> Result<bool, StepError> {
        if is_unchanged(files) {
            return Ok(true);
        }
        // Find the first commit after `skipped` that the estate has applied.
        let mut next = None;
        let applied: Vec<_> = ledger.outcomes.iter().filter(|(_, it)| it.is_success()).collect();
        for (commit, outcome) in applied.into_iter().rev() {
            let Some(range) = self.forward(skipped, commit).await? else { break };
            if is_unchanged(self.files(earlier, Some(&range)).await?.as_deref()) {
                return Ok(true);
            }
            next = Some((range, *outcome));
        }
        let between = match next {
            Some((range, CommitOutcome::Applied)) => range.added,
            // Its plan had no changes, or its files are as before, so that it needed no plan.
            _ => return Ok(false),
        };
        let Some(between) = between.filter(|it| it.len() <= MOST_BETWEEN) else { return Ok(false) };
        let mut descendants = vec![skipped];
        for commit in &between {
            // A commit of a merged branch that lacks `skipped` counts with its merge.
            let Some(edit) = self.since_parent(&descendants, &commit.sha).await? else { continue };
            descendants.push(&commit.sha);
            if overlap(files, self.files(earlier, Some(&edit)).await?.as_deref())
                && self.files(self.estate, Some(&edit)).await?.is_none_or(|own| own.is_empty())
            {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
