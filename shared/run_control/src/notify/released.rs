//! The released constructor of [`Report`]. It cannot live in the facade, because only this crate
//! can add methods.

use super::Report;
use run_model::run::StoredRun;
use run_model::state::RunState;

impl Report {
    /// The report of a run. `api` is the address of the deployment's API, for the link.
    pub fn new(state: &RunState, text: String, api: Option<&str>) -> Report {
        Report::from_run(&StoredRun::from(state.clone()).verify(None), text, api)
    }
}
