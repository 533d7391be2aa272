//! `GET /estates/{estate}/resource` and `GET /search`: pages for browsers, and JSON for programs.

use super::inventory::status_warning;
use super::rows::{Label, commit_links};
use crate::error::ApiError;
use crate::responses::{ResourceChange, ResourceDetails, ResourceNames};
use crate::{Api, ApiRequest, ApiResponse};
use run_model::author::{Author, short_name};
use run_model::source::Commit;
use run_store::catalog::{MASK, Query};
use serde_json::Value as Json;
use views::findings::Finding;
use views::page::{HistoryRow, Link, Listing, ResourcePage, SearchPage, SearchRow};
use views::short_hash;

impl Api<'_> {
    pub(crate) async fn show_resource(
        &self,
        request: &ApiRequest,
        estate: &str,
    ) -> Result<ApiResponse, ApiError> {
        let resource = self.resource(request, estate).await?;
        if !request.is_from_browser() {
            return Ok(ApiResponse::json(200, &resource));
        }
        let forms = |estate: &str, finding: &Finding| self.finding_forms(request, estate, finding);
        let page = self.site(request)?.resource_page(&self.resource_content(resource), &forms);
        Ok(ApiResponse::served(page))
    }

    pub(crate) async fn show_search(&self, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
        let site = self.site(request)?;
        let text = request.query.get("q").cloned().unwrap_or_default();
        let results = match Query::new(&text) {
            Some(query) => Some(self.search(request, &query).await?),
            None => None,
        };
        if !request.is_from_browser() {
            let problem = "the search has no letter or digit; give an address, an ID or an ARN";
            let results = results.ok_or_else(|| ApiError::Body(problem.to_owned()))?;
            return Ok(ApiResponse::json(200, &results));
        }
        let page = SearchPage {
            query: text,
            caveats: results.iter().flat_map(|results| results.caveats()).collect(),
            results: results.map(|results| results.resources.into_iter().map(search_row).collect()),
        };
        Ok(ApiResponse::served(site.search_page(&page)))
    }

    fn resource_content(&self, resource: ResourceDetails) -> ResourcePage {
        let ResourceNames { estate, address, id, arn, removed } = resource.names;
        let facts = [
            ("ID", id),
            ("ARN", arn),
            ("Type", Some(resource.ty)),
            ("Provider", resource.provider),
        ];
        let attributes = match resource.attributes {
            Some(attributes) => Listing::Items(attributes.into_iter().map(attribute).collect()),
            None if removed => Listing::Unavailable("The estate no longer records it.".to_owned()),
            None => Listing::Unavailable(
                "No object is recorded, or no run has had the schema that tells which attributes are sensitive."
                    .to_owned(),
            ),
        };
        ResourcePage {
            warning: if removed { Some("removed") } else { status_warning(resource.status) },
            facts: facts.into_iter().filter_map(|(label, text)| Some((label, text?))).collect(),
            as_of: resource.updated,
            findings: resource.findings,
            history: resource
                .history
                .into_iter()
                .map(|event| self.history_row(&estate, event))
                .collect(),
            earlier_changes: resource.earlier_changes,
            attributes,
            estate,
            address,
        }
    }

    fn history_row(&self, estate: &str, change: ResourceChange) -> HistoryRow {
        let ResourceChange { event, on_deployment, repository, pull_request, .. } = change;
        let repository = repository.unwrap_or_default();
        let is_found = event.kind.is_found();
        let mut name = "Run";
        let mut commits = Vec::new();
        // A run that has only found a change is not its cause.
        if !is_found {
            if let Some(headline) = &change.headline {
                name = &headline.what;
            }
            commits.extend(event.commit.map(|sha| (sha, pull_request)));
            commits.extend(change.earlier_commits.into_iter().map(|sha| (sha, None)));
        }
        let mut links = Vec::new();
        if on_deployment && let Some(run) = event.run {
            links.push(Link::run(name, estate, &run));
        }
        for (sha, pull_request) in commits {
            // An apply from the CLI may have used files that were not committed.
            let noun = if on_deployment { "Commit" } else { "Checkout of" };
            let label = format!("{noun} {}", short_hash(&sha));
            let commit =
                Commit { repository: repository.clone(), sha, branch: String::new(), pull_request };
            match commit_links(&self.deployment, &commit, Label::Long) {
                host_links if host_links.is_empty() => links.push(Link::text(&label)),
                host_links => links.extend(host_links),
            }
        }
        let person = |principal: String| {
            short_name(principal.strip_prefix("git:").unwrap_or(&principal)).to_owned()
        };
        let mut commit_authors: Vec<String> = change.authors.into_iter().collect();
        let mut author = event.principal.map(person);
        // The schedule has only found a push whose webhook was lost.
        if author.as_deref() == Some(Author::Schedule.principal().as_str())
            && !is_found
            && !commit_authors.is_empty()
        {
            author = Some(std::mem::take(&mut commit_authors).join(", "));
        }
        HistoryRow {
            time: event.time,
            kind: event.kind.label(),
            attributes: event.attributes,
            author,
            approver: change.approved_by.map(person),
            commit_authors,
            is_found,
            links,
        }
    }
}

/// Strings are shown without quotes, because many hold JSON or several lines.
fn attribute((name, value): (String, Json)) -> (String, String) {
    match value {
        Json::String(text) if !text.is_empty() => (name, text),
        other => (name, format!("{other:#}").replace(&format!("\"{MASK}\""), MASK)),
    }
}

fn search_row(ResourceNames { estate, address, id, arn, removed }: ResourceNames) -> SearchRow {
    let mut names: Vec<String> = id.into_iter().chain(arn).collect();
    names.dedup();
    SearchRow { estate, address, names, is_removed: removed }
}
