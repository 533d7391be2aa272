//! `GET /`: the rollouts that wait for approval, recent ones, and every estate with its last run and drift check.

use super::rollout_list::{ListedRun, rollout_rows};
use super::rows::run_row;
use super::version_of;
use crate::error::ApiError;
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::environment::identifiers::RunId;
use futures::future::try_join_all;
use run_model::author::Author;
use run_model::deployment::Action;
use run_model::reference::EstateReference;
use run_store::drift::is_outside_change_since;
use run_store::states::RunStateError;
use run_store::summary::overview::Overview;
use run_store::summary::{ReadBudget, RunSummary};
use std::collections::{BTreeMap, BTreeSet};
use views::findings::Finding;
use views::page::{EstateRow, HomePage, RunRow, Turn};

/// The most waiting runs whose plans one request compares with newer findings.
const COMPARED: usize = 10;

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
        let mut dashboard = self.dashboard(request, &overview, findings, &outdated);
        let standings = self.states.standings(&estates).await?.into_iter();
        dashboard.applied =
            standings.filter_map(|(estate, it)| Some((estate.0.to_string(), it.line()?))).collect();
        let mut site = self.site(request)?;
        site.loading = overview.loading;
        site.live_version = Some(version_of(&(&dashboard, overview.loading)));
        if request.has_version(&site) {
            return Ok(ApiResponse::not_modified());
        }
        Ok(ApiResponse::served(site.home_page(&dashboard)))
    }

    /// The waiting runs whose plans depend on something that has drifted since.
    async fn outdated_runs<'o>(
        &self,
        overview: &'o Overview,
        findings: &BTreeMap<EstateReference, Vec<Finding>>,
    ) -> Result<BTreeSet<&'o RunId>, RunStateError> {
        let (now, mut comparisons) = (self.environment.clock.seconds(), Vec::new());
        for (estate, summary) in &overview.estates {
            let findings = findings.get(estate).map_or(&[][..], Vec::as_slice);
            for run in summary.unfinished.iter().filter(|run| run.is_waiting(now)) {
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
        overview: &Overview,
        mut findings: BTreeMap<EstateReference, Vec<Finding>>,
        outdated: &BTreeSet<&RunId>,
    ) -> HomePage {
        let (mut dashboard, now) = (HomePage::default(), self.environment.clock.seconds());
        let mut runs = Vec::new();
        for (estate, summary) in &overview.estates {
            let row = |run: &RunSummary| RunRow {
                drifted_since_plan: outdated.contains(&run.run),
                ..run_row(&self.deployment, estate, run)
            };
            for run in summary.recent_runs() {
                let turn = match run.is_waiting(now) {
                    true if self.waits_for_user(request, estate, run) => Turn::User,
                    true => Turn::Others,
                    false => Turn::Nobody,
                };
                runs.push(ListedRun { summary: run, row: row(run), turn });
            }
            let findings = findings.remove(estate).unwrap_or_default();
            let (has_drifted, last_check) = self.current_check(estate, summary, findings);
            dashboard.estates.push(EstateRow {
                name: estate.0.to_string(),
                last_run: summary.last_run().map(row),
                last_check,
                has_drifted,
            });
        }
        dashboard.rollouts = rollout_rows(runs);
        dashboard
    }

    /// Whether the user may approve the estate's runs and is not an author of this one. It only sorts the list: an approval checks
    /// the authors again, including those of earlier pushes.
    fn waits_for_user(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
        run: &RunSummary,
    ) -> bool {
        let Ok(principal) = self.permitted(request, Action::Approve, estate) else { return false };
        let requested_it = matches!(&run.author, Author::Principal(author) if author == principal);
        let wrote_it = self
            .deployment
            .principal(principal)
            .is_some_and(|table| run.logins.iter().any(|login| table.has_login(login)));
        self.deployment.approvals(&estate.0).author_may_approve || !(requested_it || wrote_it)
    }
}
