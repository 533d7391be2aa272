//! One resource with its history, and the search for resources in all estates.

use super::error::ApiError;
use super::names::named;
use super::{Api, ApiRequest};
use crate::responses::{ResourceChange, ResourceDetails, ResourceNames, SearchResults};
use engine_model::environment::identifiers::{Principal, RunId};
use futures::future::try_join_all;
use run_model::author::Author;
use run_model::deployment::Action;
use run_model::headline::headline;
use run_model::reference::EstateReference;
use run_store::approval::{self, Decision};
use run_store::catalog::{Manifest, Names, Query, RecordEvent};
use run_store::journal::JournalEntry;
use run_store::states::RunStateError;
use run_store::summary::ReadBudget;
use std::collections::BTreeSet;

/// The most resources in the results of a search.
const MAX_RESULTS: usize = 100;
/// The most changes of a resource whose runs are looked up. A catalog is untrusted, and could list
/// any number.
const MAX_CHANGES: usize = 20;

impl Api<'_> {
    /// Checks the permissions for a resource's details. The action `resources` does not cover
    /// values or runs, so `read` is needed too.
    fn permitted_details<'r>(
        &self,
        request: &'r ApiRequest,
        estate: &EstateReference,
    ) -> Result<&'r Principal, ApiError> {
        self.permitted(request, Action::Read, estate)?;
        self.permitted(request, Action::Resources, estate)
    }

    async fn journal_reading(
        &self,
        principal: &Principal,
        estate: &EstateReference,
    ) -> Result<(), RunStateError> {
        let now = self.environment.clock.seconds();
        JournalEntry::new(now, principal, &[Action::Resources]).append(&self.states, estate).await
    }

    /// The resource that the query's `address` names.
    pub(super) async fn resource(
        &self,
        request: &ApiRequest,
        estate: &str,
    ) -> Result<ResourceDetails, ApiError> {
        let estate = named(estate)?;
        let principal = self.permitted_details(request, &estate)?;
        let address = request.query.get("address").ok_or_else(|| {
            ApiError::Body("the address is missing; add ?address=ADDRESS to the URL".to_owned())
        })?;
        self.journal_reading(principal, &estate).await?;
        let unknown =
            || ApiError::UnknownResource { estate: estate.0.to_string(), address: address.clone() };
        let manifest = Manifest::read(&self.states, &estate).await?.ok_or_else(unknown)?;
        let resource = manifest.resource(&self.states, &estate, address).await?;
        let resource = resource.ok_or_else(unknown)?;
        let events = resource.history.into_iter().take(MAX_CHANGES);
        let history = try_join_all(events.map(|event| self.change(&estate, event))).await?;
        let mut findings = self.states.findings(&estate).await?;
        findings.retain(|finding| finding.address == *address);
        self.refresh_findings(&estate, &mut findings);
        Ok(ResourceDetails {
            names: names(&estate, resource.names),
            ty: resource.ty,
            provider: resource.provider,
            status: resource.status,
            run: manifest.run.to_string(),
            updated: manifest.updated,
            attributes: resource.attributes,
            history,
            earlier_changes: resource.earlier_events,
            findings,
        })
    }

    /// Adds the trusted facts of an event's run, if the deployment has that run.
    async fn change(
        &self,
        estate: &EstateReference,
        event: RecordEvent,
    ) -> Result<ResourceChange, ApiError> {
        let run = event.run.as_deref().map(RunId::from_stored);
        let mut change = ResourceChange {
            event,
            on_deployment: false,
            repository: None,
            headline: None,
            title: None,
            pull_request: None,
            approved_by: None,
            earlier_commits: Vec::new(),
            authors: BTreeSet::new(),
        };
        let Some(run) = run else { return Ok(change) };
        let Some(origin) = self.states.origin(estate, &run).await? else { return Ok(change) };
        let (rendering, approval) = futures::join!(
            self.states.rendering(estate, &run),
            approval::find(&self.states, estate, &run)
        );
        let approval = approval?.filter(|approval| approval.decision == Decision::Approved);
        change.on_deployment = true;
        change.headline = Some(headline(&origin));
        change.earlier_commits = origin.earlier_commits.hashes;
        change.authors = &origin.authors | &origin.earlier_commits.authors;
        if let Some(address) = origin.commit_author {
            let person = self.deployment.person([address.as_str()]);
            let requester = self.deployment.git_logins(&origin.author.principal());
            let mut people = change.authors.iter().map(String::as_str).chain(requester);
            if !people.any(|login| person.has_login(login)) {
                change.authors.insert(address);
            }
        }
        if let Author::Login(login) = &origin.author {
            change.authors.remove(login);
        }
        change.event.principal = Some(origin.author.principal().to_string());
        (change.repository, change.event.commit) =
            origin.commit.map(|commit| (commit.repository, commit.sha)).unzip();
        change.title = origin.title.map(|title| title.to_string());
        change.pull_request = rendering?.and_then(|rendering| rendering.pull_request);
        change.approved_by = approval.map(|approval| approval.approver().to_string());
        Ok(change)
    }

    /// Searches the estates whose resources the caller may see, or the one that the query's
    /// `estate` names.
    pub(super) async fn search(
        &self,
        request: &ApiRequest,
        query: &Query,
    ) -> Result<SearchResults, ApiError> {
        let principal = request.principal.as_ref().ok_or(ApiError::Nobody)?;
        let estates = self.searchable_estates(request, principal)?;
        let budget = ReadBudget::for_request(&*self.environment.clock);
        let mut results = self.states.search(&estates, query, &budget).await?;
        if results.coverage.loading > 0 {
            let loading = results.coverage.loading;
            let estates = estates.len();
            return Err(ApiError::Loading { loading, estates });
        }
        let more_resources = results.resources.len().saturating_sub(MAX_RESULTS);
        results.resources.truncate(MAX_RESULTS);
        let shown: BTreeSet<_> = results.resources.iter().map(|(estate, _)| estate).collect();
        try_join_all(shown.into_iter().map(|estate| self.journal_reading(principal, estate)))
            .await?;
        Ok(SearchResults {
            resources: results
                .resources
                .into_iter()
                .map(|(estate, resource)| names(&estate, resource))
                .collect(),
            more_resources,
            more_estates: results.coverage.skipped,
            unpublished_estates: results.coverage.unpublished,
            masked_estates: results.coverage.masked,
        })
    }

    fn searchable_estates(
        &self,
        request: &ApiRequest,
        principal: &Principal,
    ) -> Result<Vec<EstateReference>, ApiError> {
        if request.query.contains_key("estate") {
            let estate = request.estate()?;
            self.permitted_details(request, &estate)?;
            return Ok(vec![estate]);
        }
        let mut estates = self.readable_estates(request)?;
        let action = if estates.is_empty() { Action::Read } else { Action::Resources };
        estates.retain(|estate| self.permitted_details(request, estate).is_ok());
        if estates.is_empty() {
            Err(ApiError::ForbiddenEverywhere { action, principal: principal.to_string() })
        } else {
            Ok(estates)
        }
    }
}

fn names(estate: &EstateReference, names: Names) -> ResourceNames {
    let Names { address, id, arn, removed, .. } = names;
    ResourceNames { estate: estate.0.to_string(), address, id, arn, removed }
}
