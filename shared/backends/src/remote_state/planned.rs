//! Lays a preview's [`Overlay`] over the results of reads. A read that has failed or was denied
//! stays so, unless the reader may get the outputs without the backend.

use super::{Outputs, StateFiles};
use crate::planned_outputs::{Overlay, StateName};
use crate::resolver::EstatesRead;
use crate::resolver::readers::Wanted;
use crate::terraform::BackendSettings;
use engine_model::planned_upstream::{StateSelector, UpstreamChange};
use engine_model::record_format::key::EstateName;
use project_settings::workspace::WorkspaceName;
use providers::{RemoteOutputs, RemoteStateError, RemoteStateRequest};
use std::sync::Arc;

impl StateFiles {
    /// Returns planned outputs in place of the recorded ones.
    #[must_use]
    pub fn with_overlay(self, overlay: Option<Arc<Overlay>>) -> StateFiles {
        StateFiles { overlay, ..self }
    }

    /// `None` unless this request has returned planned outputs.
    pub fn planned_change(&self, request: &RemoteStateRequest) -> Option<Arc<UpstreamChange>> {
        self.overlay.as_ref()?.upstream.change_of(&StateSelector::from_request(request))
    }

    /// Returns whether the estate that one request has `read` has planned outputs.
    pub(super) fn add_planned(
        &self,
        read: &EstatesRead,
        selector: StateSelector,
        outputs: &mut Outputs,
    ) -> bool {
        let Some(overlay) = &self.overlay else { return false };
        let Some(estate) = overlay.find_by_records(&read.names()) else { return false };
        overlay.apply(estate, selector, outputs);
        true
    }

    pub(super) fn as_planned(
        &self,
        request: &RemoteStateRequest,
        read: &EstatesRead,
        mut recorded: Result<RemoteOutputs, RemoteStateError>,
    ) -> Result<RemoteOutputs, RemoteStateError> {
        match &mut recorded {
            Ok(RemoteOutputs { values: outputs, .. }) => {
                self.add_planned(read, StateSelector::from_request(request), outputs);
            }
            Err(RemoteStateError::Absent { .. }) => {
                if let Some(outputs) = self.new_estate_outputs(request, read) {
                    return Ok(RemoteOutputs { values: outputs, warning: None });
                }
            }
            Err(_) => {}
        }
        recorded
    }

    /// The estate that will have a state which could not be read, and which no records replace.
    /// Also notes that it was requested.
    pub(super) fn future_owner(&self, wanted: &Wanted<'_>) -> Option<&EstateName> {
        let known_estates = &wanted.failure.and(self.estates.as_ref())?.known;
        let workspace = WorkspaceName::new(wanted.workspace).ok()?;
        let state = StateName::new(
            wanted.backend,
            &workspace,
            &known_estates.working_directory,
            &known_estates.root,
        );
        self.read.add_absent(state.clone());
        Some(&self.overlay.as_ref()?.find_by_state(&state)?.records)
    }

    /// The planned outputs for a state that does not exist. Also notes that it was requested.
    fn new_estate_outputs(
        &self,
        request: &RemoteStateRequest,
        read: &EstatesRead,
    ) -> Option<Outputs> {
        let selector = StateSelector::from_request(request);
        let mut outputs = Outputs::new();
        if !read.names().is_empty() {
            return self.add_planned(read, selector, &mut outputs).then_some(outputs);
        }
        let known_estates = &self.estates.as_ref()?.known;
        let backend = BackendSettings::of_value(&request.backend, &request.config).ok()?;
        let backend = backend.with_variables(|name| self.variable(name));
        let workspace = WorkspaceName::new(&request.workspace).ok()?;
        let state = StateName::new(
            &backend,
            &workspace,
            &known_estates.working_directory,
            &known_estates.root,
        );
        self.read.add_absent(state.clone());
        let overlay = self.overlay.as_ref()?;
        overlay.apply(overlay.find_by_absent_state(&state)?, selector, &mut outputs);
        Some(outputs)
    }
}
