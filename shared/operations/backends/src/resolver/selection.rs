//! Collects the facts about an estate without records, and selects the state that it uses.

use super::elsewhere::Elsewhere;
use super::entry::{Entry, Sought};
use super::owners::{Found, Unregistered, unreadable};
use super::{Location, Lookup, Resolution, is_denial};
use crate::RunError;
use crate::decision::{
    Claimant, Decision, Facts, Intent, State, StateFacts, WorkspaceChoice, decide, estate_of,
};
use crate::error::StateSourceError;
use crate::pointer::Pointer;
use crate::state_content::{has_content, is_empty, parse};
use crate::state_source::{Examined, StateSource, TerraformState};
use crate::terraform::{Absence, BackendSettings, BackendState};
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::{Estate, EstateOrigin};
use futures::future::LocalBoxFuture;
use language::diagnostics::Diagnostic;
use project_settings::paths::normalize;
use std::path::Path;

/// The state that a command or run reads.
pub enum Selection {
    /// The estate's records, which may be empty.
    Records {
        /// Why they may be out of date.
        warning: Option<Diagnostic>,
    },
    /// Terraform's state, because the estate has no records.
    Terraform {
        place: String,
        /// A copy in memory. Writes to it are discarded.
        copy: Estate,
        /// Why it may be out of date.
        warning: Option<Diagnostic>,
    },
    /// The estate does not exist, and its remote backend has no state.
    Empty,
    /// The estate does not exist, and is not known to be new.
    Unknown(StateSourceError),
    /// The estate has no records in its store, but may have some in another.
    Elsewhere(Elsewhere),
}

impl<'a> Lookup<'a> {
    /// Selects the state to use. `own` is the estate at the resolved location, or `None` if its
    /// store does not exist.
    ///
    /// # Errors
    /// If the records cannot be read, the state is another estate's, or the caller needs current
    /// records and Terraform's state has changes that they lack.
    pub fn select(
        self,
        terraform: &'a TerraformState,
        own: Option<&'a Estate>,
        intent: Intent,
    ) -> LocalBoxFuture<'a, Result<Selection, RunError>> {
        Box::pin(async move {
            let (mut facts, state) = match terraform.examine(own, intent).await {
                Ok(Examined::Records(warning)) => return Ok(Selection::Records { warning }),
                Ok(Examined::NoRecords(facts, state)) => (facts, state),
                Err(error) => return self.without_access(terraform, intent, error).await,
            };
            let file = state.as_ref().ok().and_then(|state| state.file.as_deref());
            let elsewhere = self.collect(terraform, &mut facts, file).await?;
            let source = match (decide(Facts::NoRecords(facts)), elsewhere) {
                (Decision::Elsewhere, Some(found)) => return Ok(Selection::Elsewhere(found)),
                (decision, _) => terraform.carry_out(decision, intent, state).await?,
            };
            Ok(match source {
                StateSource::Records { warning } => Selection::Records { warning },
                StateSource::Terraform { place, copy } => {
                    Selection::Terraform { place, copy, warning: None }
                }
                StateSource::Empty => Selection::Empty,
                StateSource::Unknown(error) => Selection::Unknown(error),
            })
        })
    }

    /// Checks that an estate without records may get its first ones from `state`.
    ///
    /// # Errors
    /// If the state is, or may be, that of other records.
    pub async fn admit(
        &self,
        terraform: &TerraformState,
        state: BackendState,
        intent: Intent,
    ) -> Result<(), RunError> {
        let file = state.file.clone();
        let mut facts = Box::new(terraform.facts(intent, &Ok(state)).await);
        let mut elsewhere = self.collect(terraform, &mut facts, file.as_deref()).await?;
        if !intent.searches() {
            elsewhere = self.resolver.known_elsewhere(self.resolution).await?;
            facts.is_elsewhere = elsewhere.is_some();
        }
        match (decide(Facts::NoRecords(facts)), elsewhere) {
            (Decision::Refused(error) | Decision::Doubt(error), _) => Err(error.into()),
            (_, Some(found)) => Err(found.into()),
            (_, None) => Ok(()),
        }
    }

    /// IAM policies written for Terraform often allow only the state's key. That is enough to read
    /// the state, but not the records next to it.
    async fn without_access(
        &self,
        terraform: &TerraformState,
        intent: Intent,
        error: RunError,
    ) -> Result<Selection, RunError> {
        if !is_denial(&error)
            || !self.resolution.location.is_next_to_object()
            || intent.is_declared()
        {
            return Err(error);
        }
        let Ok(StateSource::Terraform { place, copy }) =
            Box::pin(terraform.for_showing(None)).await
        else {
            return Err(error);
        };
        let detail = format!(
            "Access to {} is denied. If this state was migrated, it is out of date.",
            self.resolution.store()
        );
        let warning = Some(Diagnostic::warning("The records were not checked", detail));
        Ok(Selection::Terraform { place, copy, warning })
    }

    /// Adds the facts that the state itself does not show. Returns any records in a former store.
    async fn collect(
        &self,
        terraform: &TerraformState,
        facts: &mut StateFacts,
        file: Option<&[u8]>,
    ) -> Result<Option<Elsewhere>, RunError> {
        let intent = facts.intent;
        let has_state = matches!(facts.state, State::Content | State::Pointer { .. });
        facts.claimants = Box::pin(self.claimants(file)).await?;
        if let (State::Pointer { is_dangling, .. }, Intent::Declare | Intent::Restore) =
            (&mut facts.state, intent)
        {
            *is_dangling = self.is_dangling(file.unwrap_or_default()).await;
        }
        if intent == Intent::Migrate {
            facts.rivals = self.rivals_without_records().await?;
        }
        if !intent.searches() || facts.is_initialized && !has_state {
            return Ok(None);
        }
        // A migration does not start from nothing, so records that only may be its own do not stop it.
        let guesses = intent != Intent::Migrate && !facts.is_initialized;
        let mut elsewhere =
            self.resolver.in_default_store(self.resolution).await.filter(|_| guesses);
        if elsewhere.is_none() {
            match Box::pin(self.resolver.known_elsewhere(self.resolution)).await {
                Ok(found) => elsewhere = found,
                Err(error) => facts.unchecked = Some(unreadable(error)),
            }
        }
        facts.is_elsewhere = elsewhere.is_some();
        if intent.needs_proof() && matches!(facts.state, State::Absent | State::Empty) {
            Box::pin(self.collect_proof(terraform, facts)).await?;
        }
        Ok(elsewhere)
    }

    async fn collect_proof(
        &self,
        terraform: &TerraformState,
        facts: &mut StateFacts,
    ) -> Result<(), RunError> {
        if matches!(facts.state, State::Absent) {
            match terraform.confirm_absence().await {
                Ok(Absence::Proven) => {}
                Ok(Absence::Unproven(reason)) => facts.unproven = Some(reason),
                Err(error) => facts.unchecked = Some(StateSourceError::unread(&error)),
            }
        }
        facts.choice = self.caller.workspace_choice().await?;
        if facts.choice != WorkspaceChoice::Confirmed || facts.unproven.is_some() {
            facts.other_workspaces = terraform.other_workspaces().await;
        }
        Ok(())
    }

    /// The other estates of the store whose records may stand for the state, strongest tie first.
    async fn claimants(&self, file: Option<&[u8]>) -> Result<Vec<Claimant>, RunError> {
        let (module, owners) = (&self.resolution.module, self.caller.owners());
        let own = module.owner()?;
        let sought = Sought {
            module,
            directory: own.directory.clone(),
            pointer: file.and_then(Pointer::find),
            version: file.filter(|file| has_content(file)).and_then(parse),
        };
        let is_other = |entry: &Entry| {
            estate_of(entry.name.as_str()) != module.estate.as_str()
                || own.name.is_none() && entry.directory.is_some()
        };
        let is_tied = |entry: &Entry| is_other(entry) && entry.tie(&sought).is_some();
        let found = owners.find(Unregistered::for_state(file), &is_tied).await;
        // A run's checkout is temporary, so advice names the file from the estate's directory.
        let depth =
            module.checkout.strip_prefix(&module.root).map_or(0, |it| normalize(it).iter().count());
        let project = "../".repeat(depth) + project_settings::FILE;
        let claimant = |Found { entry, estate, origin }| {
            Some(Claimant {
                tie: entry.tie(&sought).filter(|_| !origin.moved)?,
                name: entry.name.to_string(),
                is_declared: entry.directory.is_some()
                    || module.existing_owner(&origin.recorded_owner(), &own).is_some(),
                relation: self.relation(&origin),
                store: if owners.is_shared() { project.clone() } else { estate.location() },
            })
        };
        let mut claimants: Vec<_> =
            found.map_err(unreadable)?.into_iter().filter_map(claimant).collect();
        claimants.sort_by_key(|it| it.tie);
        Ok(claimants)
    }

    async fn rivals_without_records(&self) -> Result<Vec<String>, StateSourceError> {
        let (mut rivals, module) = (self.caller.rivals(), &self.resolution.module);
        let is_rival = |entry: &Entry| {
            entry.workspace == module.workspace
                && rivals.iter().any(|it| it == estate_of(entry.name.as_str()))
        };
        let found = self
            .caller
            .owners()
            .find(Unregistered::Indexed, &is_rival)
            .await
            .map_err(unreadable)?;
        // An unlisted directory is no estate of `plumb.toml`, and may be a second way into one.
        rivals.retain(|name| {
            module.table().is_some()
                && !found.iter().any(|it| name == estate_of(it.entry.name.as_str()))
        });
        Ok(rivals)
    }

    /// Whether a state holds only a pointer, to records that are known to be gone: from the
    /// estate's own store, or from the directory that a local pointer names.
    pub async fn is_dangling(&self, file: &[u8]) -> bool {
        let Resolution { module, location } = self.resolution;
        let Some(pointer) = Pointer::find(file).filter(|_| is_empty(file)) else { return false };
        let Ok(name) = EstateName::new(&pointer.estate) else { return false };
        let named = if Path::new(&pointer.store).is_absolute() {
            let named = Location::in_directory(pointer.store.into(), name);
            Some(named).filter(|it| {
                module.backend.kind == BackendSettings::LOCAL || it.is_same_as(location)
            })
        } else {
            (pointer.store == self.resolution.store() && name == *location.name())
                .then(|| location.clone())
        };
        let Some(named) = named else { return false };
        // The records may have moved along with the checkout.
        for location in [&named, location] {
            let origin = Box::pin(self.resolver.origin(location)).await;
            if !origin.is_ok_and(|it| it.and_then(|it| it.handover).as_ref() != Some(&pointer.id)) {
                return false;
            }
        }
        true
    }

    /// Refuses records that replaced a different state than the module's. It is for callers that
    /// cannot use [`Location::standing_for`], because they may lack some of the backend's settings.
    ///
    /// # Errors
    /// If a setting differs from the recorded one, and the state there does not point to the
    /// records.
    pub async fn refuse_other_backend(
        &self,
        terraform: &TerraformState,
        origin: &EstateOrigin,
    ) -> Result<(), RunError> {
        let module = &self.resolution.module;
        let configured = module.backend.location();
        let is_comparable = origin.has_history && !configured.0.is_empty();
        let Some(recorded) = origin.backend.clone().filter(|_| is_comparable) else {
            return Ok(());
        };
        let differs = |(name, value)| recorded.0.get(name).is_some_and(|old| old != value);
        // If the migration did not mark the state, the recorded settings may be incomplete: the state may have been migrated from a file.
        let has_moved = origin.handover.is_some()
            && module.backend.names_other_state(&recorded, module.workspace.as_str());
        if !(has_moved || configured.0.iter().any(differs)) || terraform.leads_to(origin).await {
            return Ok(());
        }
        Err(StateSourceError::OtherBackend { recorded, configured }.into())
    }
}
