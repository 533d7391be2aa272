//! `GET /`: the rollouts that wait for approval, recent ones, and every estate with its last run
//! and drift check.

use super::displaced_runs::DisplacedRuns;
use super::rollout_list::{ListedRun, rollout_rows};
use super::rows::run_row;
use super::version_of;
use crate::error::ApiError;
use crate::estate_status::shown_hold;
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::environment::identifiers::RunId;
use futures::future::try_join_all;
use run_model::approvers::{Occasion, may_approve};
use run_model::board::View;
use run_model::reference::EstateReference;
use run_store::drift::is_outside_change_since;
use run_store::standing::ShownEstate;
use run_store::states::RunStateError;
use run_store::summary::overview::Overview;
use run_store::summary::{ReadBudget, RunSummary};
use std::collections::{BTreeMap, BTreeSet};
use views::findings::Finding;
use views::page::{EstateRow, HomePage, RolloutRow, RunRow, Turn};

/// The most waiting runs whose plans one request compares with newer findings.
const COMPARED: usize = 10;

/// What the page's lists of runs are built from.
struct Sources<'a> {
    overview: &'a Overview,
    estates_shown: BTreeMap<EstateReference, ShownEstate>,
    /// See [`Api::outdated_runs`].
    outdated: BTreeSet<&'a RunId>,
    displaced: DisplacedRuns,
}

impl Api<'_> {
    pub(crate) async fn show_dashboard(
        &self,
        request: &ApiRequest,
    ) -> Result<ApiResponse, ApiError> {
        let estates = self.readable_estates(request)?;
        let budget = ReadBudget::for_request(&*self.environment.clock);
        let mut overview = self.states.overview(&estates, &budget).await?;
        self.states.verify_unfinished(&mut overview, &*self.environment.random).await?;
        let findings = self.states.findings_of_all(&estates, &budget).await?;
        let outdated = self.outdated_runs(&overview, &findings).await?;
        let board = self.board().await?;
        let estates_shown =
            self.states.shown_estates(&self.deployment, &View::new(&board), &estates).await?;
        let mut sources = Sources {
            overview: &overview,
            estates_shown,
            outdated,
            displaced: DisplacedRuns::new(),
        };
        let mut dashboard = self.dashboard(request, &sources, findings);
        let mut site = self.site(request)?;
        site.loading = overview.loading;
        site.live_version = Some(version_of(&(&dashboard, overview.loading)));
        if request.has_version(&site) {
            return Ok(ApiResponse::not_modified());
        }
        // These runs have ended, so a poll does not have to read them.
        sources.displaced = self.displaced_runs(&overview, &dashboard.rollouts).await?;
        if !sources.displaced.is_empty() {
            dashboard.rollouts = self.listed_rollouts(request, &sources);
        }
        Ok(ApiResponse::served(site.home_page(&dashboard)))
    }

    pub(super) fn awaits_decision(&self, run: &RunSummary) -> bool {
        run.is_waiting(self.environment.clock.seconds(), self.deployment.plan_expiry())
    }

    /// The waiting runs whose plans depend on something that has drifted since.
    async fn outdated_runs<'o>(
        &self,
        overview: &'o Overview,
        findings: &BTreeMap<EstateReference, Vec<Finding>>,
    ) -> Result<BTreeSet<&'o RunId>, RunStateError> {
        let mut comparisons = Vec::new();
        for (estate, summary) in &overview.estates {
            let findings = findings.get(estate).map_or(&[][..], Vec::as_slice);
            for run in summary.unfinished.iter().filter(|run| self.awaits_decision(run)) {
                let is_newer = |finding| is_outside_change_since(finding, run.requested);
                if comparisons.len() < COMPARED && findings.iter().any(is_newer) {
                    comparisons.push(async move {
                        let drift = self.states.compare_with_plan(estate, &run.run, findings).await;
                        drift.map(|drift| drift.map(|_| &run.run))
                    });
                }
            }
        }
        Ok(try_join_all(comparisons).await?.into_iter().flatten().collect())
    }

    fn dashboard(
        &self,
        request: &ApiRequest,
        sources: &Sources<'_>,
        mut findings: BTreeMap<EstateReference, Vec<Finding>>,
    ) -> HomePage {
        let mut dashboard = HomePage::default();
        for (estate, summary) in &sources.overview.estates {
            let row = |run| self.listed_run(request, sources, estate, run).row;
            let findings = findings.remove(estate).unwrap_or_default();
            let (has_drifted, last_check) = self.current_check(estate, summary, findings);
            dashboard.estates.push(EstateRow {
                name: estate.0.to_string(),
                last_run: summary.last_run().map(row),
                last_check,
                has_drifted,
            });
        }
        dashboard.rollouts = self.listed_rollouts(request, sources);
        for (estate, shown) in &sources.estates_shown {
            let name = estate.0.to_string();
            dashboard.applied.extend(shown.standing.line().map(|line| (name.clone(), line)));
            let hold = shown_hold(&self.deployment, estate, shown);
            dashboard.holds.extend(hold.map(|hold| (name, hold)));
        }
        dashboard
    }

    fn listed_rollouts(&self, request: &ApiRequest, sources: &Sources<'_>) -> Vec<RolloutRow> {
        let mut runs = Vec::new();
        for (estate, summary) in &sources.overview.estates {
            let displaced = sources.displaced.get(estate).into_iter().flatten();
            for run in summary.recent_runs().chain(displaced) {
                // The run stays in its rollout, with the result of the one that has applied it.
                let shown = summary.run_in_place_of(run).unwrap_or(run);
                let listed = self.listed_run(request, sources, estate, shown);
                let row = RunRow { requested: run.requested, ..listed.row };
                runs.push(ListedRun { summary: run, row, ..listed });
            }
        }
        rollout_rows(runs)
    }

    fn listed_run<'r>(
        &self,
        request: &ApiRequest,
        sources: &Sources<'_>,
        estate: &EstateReference,
        run: &'r RunSummary,
    ) -> ListedRun<'r> {
        let is_undone =
            sources.estates_shown.get(estate).is_some_and(|shown| shown.standing.has_undone(run));
        let status = run.plain_status().rolled_back_if(is_undone);
        let row = RunRow {
            drifted_since_plan: sources.outdated.contains(&run.run),
            ..run_row(&self.deployment, estate, run, &status)
        };
        let turn = if !self.awaits_decision(run) {
            Turn::Nobody
        } else if self.waits_for_user(request, estate, run) {
            Turn::User
        } else {
            Turn::Others
        };
        ListedRun { summary: run, row, label: status.label, turn }
    }

    /// Whether the user may approve a run, by the copy of its authors. It only sorts the list.
    fn waits_for_user(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
        run: &RunSummary,
    ) -> bool {
        let Some(principal) = &request.principal else { return false };
        let authors = run.plan_authors.clone().unwrap_or_default();
        may_approve(&self.deployment, &estate.0, &principal.into(), Occasion::Waiting, &authors)
            .is_ok()
    }
}
