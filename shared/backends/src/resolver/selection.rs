//! Collects the facts about an estate without records, and selects the state that it uses.

use super::elsewhere::Elsewhere;
use super::owners::unreadable;
use super::{Location, Lookup, Resolution, is_denial};
use crate::RunError;
use crate::decision::{
    Decision, Facts, Intent, State, StateFacts, Target, WorkspaceChoice, decide,
};
use crate::error::StateSourceError;
use crate::pointer::Pointer;
use crate::state_content::is_empty;
use crate::state_source::{Examined, StateSource, TerraformState};
use crate::terraform::{Absence, BackendSettings, BackendState};
use engine_transaction::estate::foreign::foreign_fields;
use engine_transaction::estate::{Estate, EstateOrigin};
use futures::future::LocalBoxFuture;
use language::diagnostics::Diagnostic;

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
        copy: Box<Estate>,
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
            // The state file is in the checkout that ran the command, and may be in no other.
            if facts.is_local
                && (intent.needs_proof() || intent == Intent::Read)
                && matches!(facts.state, State::Absent)
                && let Some(estate) = own
                && estate.was_retired().await?
            {
                let doubt = "`migrate -back` has returned it to a local state file".into();
                facts.unchecked = Some(StateSourceError::NotProvenNew { doubt });
            }
            let source = match (decide(Facts::NoRecords(facts)), elsewhere) {
                (Decision::Elsewhere, Some(other_records)) => {
                    return Ok(Selection::Elsewhere(other_records));
                }
                (decision, _) => terraform.carry_out(decision, intent, state).await?,
            };
            Ok(match source {
                StateSource::Records { warning } => Selection::Records { warning },
                StateSource::Terraform { place, copy } => {
                    let warning = match intent {
                        Intent::Plan(_) => foreign_fields(&copy.read().await?).warning(&place),
                        _ => None,
                    };
                    Selection::Terraform { place, copy: Box::new(copy), warning }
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
            (_, Some(other_records)) => Err(other_records.into()),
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
        Ok(Selection::Terraform { place, copy: Box::new(copy), warning })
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
        if let State::Pointer { pointer, target, .. } = &mut facts.state
            && self.is_dangling(file.unwrap_or_default()).await
        {
            *target = if self.resolution.is_named_by(pointer) {
                Target::Deleted
            } else {
                Target::NotOnThisMachine
            };
        }
        if intent == Intent::Migrate {
            facts.rivals = self.rivals_without_records().await?;
        }
        if !intent.searches() || facts.is_initialized && !has_state {
            return Ok(None);
        }
        // A migration does not start from nothing, so records that only may be its own do not stop
        // it.
        let guesses = intent != Intent::Migrate && !facts.is_initialized;
        let in_default_store = self.resolver.in_default_store(self.resolution).await;
        let mut elsewhere = if guesses { in_default_store } else { None };
        if elsewhere.is_none() {
            match Box::pin(self.resolver.known_elsewhere(self.resolution)).await {
                Ok(other_records) => elsewhere = other_records,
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
        if facts.unchecked.is_none() {
            facts.unchecked = self.unpublished_claim().await?;
        }
        facts.choice = self.caller.workspace_choice().await?;
        if facts.choice != WorkspaceChoice::Confirmed || facts.unproven.is_some() {
            facts.other_workspaces = terraform.other_workspaces().await;
        }
        Ok(())
    }

    /// Whether a state holds only a pointer, to records that are known to be gone: from the
    /// estate's own store, or from the directory that a local pointer names.
    pub async fn is_dangling(&self, file: &[u8]) -> bool {
        let Resolution { module, location } = self.resolution;
        let Some(pointer) = Pointer::find(file) else { return false };
        if !is_empty(file) {
            return false;
        }
        // A commit must not make a run look into a directory of its choice.
        let is_users_file =
            module.backend.kind == BackendSettings::LOCAL && self.caller.local_state().is_some();
        let named_location = if is_users_file { Location::from_pointer(&pointer) } else { None };
        if named_location.is_none() && !self.resolution.is_named_by(&pointer) {
            return false;
        }
        // The records may have moved along with the checkout.
        for location in named_location.iter().chain([location]) {
            let Ok(origin) = Box::pin(self.resolver.origin(location)).await else { return false };
            if origin.and_then(|origin| origin.handover).as_ref() == Some(&pointer.id) {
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
        if !origin.has_history || configured.0.is_empty() {
            return Ok(());
        }
        let Some(recorded) = origin.backend.clone() else { return Ok(()) };
        let differs = |(name, value)| recorded.0.get(name).is_some_and(|old| old != value);
        // If the migration did not mark the state, the recorded settings may be incomplete: the
        // state may have been migrated from a file.
        let has_moved = origin.handover.is_some()
            && module.backend.names_other_state(&recorded, module.workspace.as_str());
        if !(has_moved || configured.0.iter().any(differs)) || terraform.leads_to(origin).await {
            return Ok(());
        }
        Err(StateSourceError::OtherBackend { recorded, configured }.into())
    }
}
