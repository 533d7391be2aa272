//! Finds the estates of earlier stages that lack a run's commit, or have missed one of its pushes.

use super::Coordinator;
use super::following::Ledgers;
use crate::examining::Examiner;
use crate::shared_lookup::shared;
use run_model::changed_paths::ChangedPaths;
use run_model::ids::derived_id;
use run_model::ledger::{DoubtedFiles, Event};
use run_model::promotion::{Gap, GapReason, Promotion};
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_step::error::StepError;
use run_store::keys;
use run_store::ledger::branch::{Branch, follower};
use run_store::promotion::{add_missed, add_titles, behind};
use run_store::states::RunStateError;
use std::collections::BTreeMap;

/// The most updates of the cached ledgers that a run waits for. It then reads the ledgers itself.
const SHARED_UPDATES: usize = 3;

/// The files that differ between two commits, for each pair that the host was asked about.
type Compared = BTreeMap<[String; 2], ChangedPaths>;

impl Coordinator<'_> {
    /// The ledgers of the `earlier` estates, and those that are not up to date with the run's
    /// commit.
    pub(super) async fn read_stages(
        &self,
        run: &Run,
        earlier: &[EstateReference],
    ) -> Result<(Ledgers, Vec<Gap>), StepError> {
        let mut ledgers = Box::pin(self.earlier_ledgers(earlier)).await?;
        let Some(commit) = run.commit() else {
            let stages = &self.deployment.stages;
            let gap = |estate: &EstateReference| {
                Gap::new(estate.clone(), stages.name_of(estate), GapReason::Upload, Vec::new())
            };
            return Ok((ledgers, earlier.iter().map(gap).collect()));
        };
        let branch = Branch::from_commit(commit);
        let mut log = self.states.branch_log(&branch).await?;
        // An earlier release may have fetched the run.
        if log.as_ref().is_none_or(|log| log.since(&commit.sha).is_none()) {
            log = self.update_log(&branch).await?.or(log);
        }
        if let Some(log) = &log {
            ledgers = Box::pin(self.follow(&branch, log, ledgers)).await?;
        }
        let gaps = behind(&self.deployment, &ledgers, log.as_ref(), &commit.sha);
        Ok((ledgers, gaps))
    }

    /// The end of a stage wakes all runs of the next one, just after all its ledgers have changed.
    /// So one run updates their cache for the others. Each still checks every copy's version.
    async fn earlier_ledgers(&self, earlier: &[EstateReference]) -> Result<Ledgers, RunStateError> {
        let names: Vec<&str> = earlier.iter().map(|estate| estate.0.as_str()).collect();
        let states = &self.states;
        let id = derived_id(&names);
        for _ in 0..SHARED_UPDATES {
            if let Some(ledgers) = states.ledgers_if_cached(earlier).await? {
                return Ok(ledgers);
            }
            let update = async { states.ledgers(earlier).await.map(drop) };
            shared(states, keys::ledgers_cache_turn(id.as_str()), |_| 0, update).await?;
        }
        states.ledgers(earlier).await
    }

    /// Adds the estates that have missed a push of the run to `gaps`, those that are behind.
    pub(super) async fn promotion(
        &self,
        run: &Run,
        mut gaps: Vec<Gap>,
        earlier: &Ledgers,
    ) -> Result<Promotion, StepError> {
        let states = &self.states;
        let facts = &run.facts();
        let mut own_ledger =
            states.record_in_ledger(run, Event::StagesRead { run: facts, earlier }).await?;
        let compared = &mut Compared::new();
        for (estate, ledger) in earlier {
            for doubt in own_ledger.doubts(facts, estate, ledger) {
                let files = match &doubt.files {
                    DoubtedFiles::Listed(files) => files.clone(),
                    DoubtedFiles::ChangedSince(before) => {
                        let changed = self.changed(run, [before, &doubt.base], compared).await?;
                        ledger.own_files(follower(&self.deployment, estate).paths, &changed)
                    }
                };
                if files.is_empty()
                    || !files
                        .overlaps(&self.changed(run, [&doubt.base, &doubt.head], compared).await?)
                {
                    own_ledger = states.record_in_ledger(run, Event::DoubtResolved(&doubt)).await?;
                }
            }
        }
        add_missed(&mut gaps, &self.deployment, run, &own_ledger, earlier);
        add_titles(states, &mut gaps, earlier).await?;
        let mut promotion = Promotion::default();
        promotion.add(gaps);
        Ok(promotion)
    }

    /// The files that differ between two commits. The log cannot show that an edit was reverted.
    async fn changed(
        &self,
        run: &Run,
        commits: [&str; 2],
        compared: &mut Compared,
    ) -> Result<ChangedPaths, StepError> {
        let key = commits.map(str::to_owned);
        if !compared.contains_key(&key)
            && let Some((repositories, commit)) = self.repositories.zip(run.commit())
        {
            let repository = &*repositories.open(&commit.repository).await?;
            let examiner =
                Examiner { states: &self.states, repository, branch: &Branch::from_commit(commit) };
            let paths =
                examiner.compare(commits[0], commits[1]).await?.and_then(|range| range.paths);
            compared.extend(paths.map(|paths| (key.clone(), ChangedPaths::from_iter(paths))));
        }
        Ok(compared.get(&key).cloned().unwrap_or_else(ChangedPaths::everything))
    }
}
