//! An estate's outputs, resources, dependencies and journal.

use super::error::ApiError;
use super::names::named;
use super::{Api, ApiRequest, ApiResponse};
use crate::responses::{EstateDependencies, EstateJournal, EstateOutputs, EstateResources};
use run_control::order::{Dependencies, Dependency, Graph};
use run_model::deployment::Action;
use run_model::reference::EstateReference;
use run_store::inventory::Inventory;
use run_store::journal::{JournalEntry, Month};

impl Api<'_> {
    pub(super) async fn show_outputs(
        &self,
        request: &ApiRequest,
        estate: &str,
    ) -> Result<ApiResponse, ApiError> {
        let stored = self.outputs(request, &named(estate)?).await?;
        let (run, updated) =
            stored.as_ref().map(|inventory| (inventory.run.to_string(), inventory.updated)).unzip();
        let outputs = stored.map(|inventory| inventory.outputs).unwrap_or_default();
        let body = EstateOutputs { estate: estate.to_owned(), run, updated, outputs };
        Ok(ApiResponse::json(200, &body))
    }

    pub(super) async fn list_resources(
        &self,
        request: &ApiRequest,
        estate: &str,
    ) -> Result<ApiResponse, ApiError> {
        let stored = self.resources(request, &named(estate)?).await?;
        let (run, updated) =
            stored.as_ref().map(|inventory| (inventory.run.to_string(), inventory.updated)).unzip();
        let (total, resources) =
            stored.map(|inventory| (inventory.total, inventory.resources)).unwrap_or_default();
        let body = EstateResources { estate: estate.to_owned(), run, updated, total, resources };
        Ok(ApiResponse::json(200, &body))
    }

    pub(super) async fn show_dependencies(
        &self,
        request: &ApiRequest,
        estate: &str,
    ) -> Result<ApiResponse, ApiError> {
        let Dependencies { upstream, downstream, .. } =
            self.dependencies(request, &named(estate)?).await?;
        let body = EstateDependencies { estate: estate.to_owned(), upstream, downstream };
        Ok(ApiResponse::json(200, &body))
    }

    pub(super) async fn show_journal(
        &self,
        request: &ApiRequest,
        name: &str,
    ) -> Result<ApiResponse, ApiError> {
        let estate = named(name)?;
        self.permitted(request, Action::Read, &estate)?;
        let month = match request.query.get("month") {
            None => Month::at(self.environment.clock.seconds()),
            Some(text) => Month::parse(text).ok_or_else(|| {
                ApiError::Body("`month` must be a year and a month, such as 2026-01".to_owned())
            })?,
        };
        let entries = JournalEntry::all_of(&self.states, &estate, month).await?;
        let body = EstateJournal { estate: name.to_owned(), month: month.to_string(), entries };
        Ok(ApiResponse::json(200, &body))
    }

    /// The estate's inventory without its resources.
    pub(super) async fn outputs(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
    ) -> Result<Option<Inventory>, ApiError> {
        let stored = self.inventory(request, Action::Outputs, estate).await?;
        Ok(stored.map(|mut inventory| {
            inventory.resources = Vec::new();
            inventory.total = 0;
            inventory
        }))
    }

    /// The estate's inventory without its outputs.
    pub(super) async fn resources(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
    ) -> Result<Option<Inventory>, ApiError> {
        let stored = self.inventory(request, Action::Resources, estate).await?;
        Ok(stored.map(|mut inventory| {
            inventory.outputs.clear();
            inventory
        }))
    }

    /// The estate's direct dependencies, among the estates that the principal may read.
    pub(super) async fn dependencies(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
    ) -> Result<Dependencies, ApiError> {
        self.permitted(request, Action::Read, estate)?;
        let mut dependencies =
            Graph::read(&self.states, &self.deployment).await?.dependencies(estate);
        let is_visible = |other: &Dependency| {
            named(&other.estate)
                .is_ok_and(|estate| self.permitted(request, Action::Read, &estate).is_ok())
        };
        dependencies.upstream.retain(is_visible);
        dependencies.downstream.retain(is_visible);
        Ok(dependencies)
    }

    async fn inventory(
        &self,
        request: &ApiRequest,
        action: Action,
        estate: &EstateReference,
    ) -> Result<Option<Inventory>, ApiError> {
        let principal = self.permitted(request, action, estate)?;
        let entry = JournalEntry::new(self.environment.clock.seconds(), principal, &[action]);
        entry.append(&self.states, estate).await?;
        Ok(Inventory::read(&self.states, estate).await?)
    }
}
