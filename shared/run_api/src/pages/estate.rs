//! `GET /estates/{estate}`: the page of an estate.

use super::rows::{repository_links, run_row};
use super::version_of;
use crate::error::ApiError;
use crate::estate_status::shown_hold;
use crate::names::named;
use crate::reading::LISTED;
use crate::{Api, ApiRequest, ApiResponse};
use run_control::order::Dependency;
use run_model::board::View;
use run_model::deployment::Action;
use run_model::run::StoredRun;
use run_store::inventory::Inventory;
use run_store::summary::RunSummary;
use views::page::{EstatePage, Link};

impl Api<'_> {
    pub(crate) async fn show_estate(
        &self,
        request: &ApiRequest,
        estate: &str,
    ) -> Result<ApiResponse, ApiError> {
        let estate = named(estate)?;
        self.permitted(request, Action::Read, &estate)?;
        let mut site = self.site(request)?;
        // A poll reads the summary and the unfinished runs, not the whole list.
        let summary = self.states.verified_summary(&estate, &*self.environment.random).await?;
        site.live_version = Some(version_of(&summary));
        if request.has_version(&site) {
            return Ok(ApiResponse::not_modified());
        }
        let states = self.states.newest_runs(&estate, LISTED).await?;
        let summary = self.states.summary_with(&estate, &states).await?;
        site.live_version = Some(version_of(&summary));

        let board = self.board_or_empty().await?;
        let view = self.states.shown_estate(&self.deployment, &View::new(&board), &estate).await?;
        let hold = shown_hold(&self.deployment, &estate, &view);
        let standing = view.standing;
        let row = |run: &RunSummary| {
            let status = run.plain_status().rolled_back_if(standing.has_undone(run));
            run_row(&self.deployment, &estate, run, &status)
        };
        let runs = states.iter().map(RunSummary::from_run).filter(|run| !run.is_untouched());
        let settings = self.deployment.estates.get(estate.0.as_str());
        let dependencies = self.dependencies(request, &estate).await?;
        let names =
            |others: Vec<Dependency>| others.into_iter().map(|other| other.estate).collect();
        let findings = self.states.findings(&estate).await?;
        let (has_drifted, last_check) = self.current_check(&estate, &summary, findings);
        let mut links = settings
            .map(|settings| repository_links(&self.deployment, settings))
            .unwrap_or_default();
        if let Some(text) = standing.line().map(|line| format!("Applied commit: {line}")) {
            links.push(match &standing.applied_run {
                Some(run) => Link::run(&text, estate.0.as_str(), run.as_str()),
                None => Link::estate(&text, estate.0.as_str()),
            });
        }
        let earlier = earlier_commits(&view.earlier_commits, &states);
        // A user may settle doubts without the permission to list resources.
        let inventory = Inventory::read(&self.states, &estate).await?;
        let waiting = summary.unfinished.iter().filter(|run| self.awaits_decision(run));
        let page = EstatePage {
            name: estate.0.to_string(),
            links,
            last_check,
            has_drifted,
            hold,
            waiting: waiting.map(row).collect(),
            runs: runs.map(|run| row(&run)).collect(),
            upstream: names(dependencies.upstream),
            downstream: names(dependencies.downstream),
            inventory: self.page_inventory(request, &estate).await?,
            operations: self
                .forms(request, &estate)
                .map(|forms| forms.all(earlier, inventory.as_ref()))
                .unwrap_or_default(),
        };
        Ok(ApiResponse::served(site.estate_page(&page)))
    }
}

/// The commits that the estate had before its applied one, newest first, each with a description.
fn earlier_commits(commits: &[String], runs: &[StoredRun]) -> Vec<(String, String)> {
    let described = commits.iter().take(LISTED).map(|sha| {
        let title = runs
            .iter()
            .map(|run| run.unverified_request())
            .filter(|request| request.commit.as_ref().is_some_and(|commit| commit.sha == *sha))
            .find_map(|request| request.title.as_ref())
            .map_or("", |title| title.as_str());
        (sha.to_owned(), format!("{sha:.7} {title}"))
    });
    described.collect()
}
