//! Default plan and apply requests, for tests that need no special options.

use crate::apply::{ApplyRequest, PlanToApply};
use crate::plan::{MissingEstate, PlanRequest};
use crate::refresh::RefreshSettings;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::plan::clean::SuspectedDrift;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::saved_plan::DEFAULT_EXPIRY;
use engine_model::source::Source;
use engine_model::state::existing_state::NewEstate;

pub(crate) fn to_plan(source: Source) -> PlanRequest {
    PlanRequest {
        source,
        variables: Variables::new(),
        options: PlanOptions::default(),
        new_estate: NewEstate::NotDeclared,
        missing_estate: MissingEstate::Create,
        expiry: DEFAULT_EXPIRY,
        refresh: RefreshSettings::WITHOUT_INDEX,
        suspected_drift: SuspectedDrift::default(),
        commit: None,
    }
}

pub(crate) fn to_apply<'a>(plan: PlanToApply<'a>, run: &str) -> ApplyRequest<'a> {
    ApplyRequest {
        plan,
        checked_out: None,
        run: RunId::from_stored(run),
        principal: Principal::from_stored("somebody"),
        approved_by: None,
        deadline: None,
        ephemeral: Variables::new(),
        waivers: &[],
        spill: None,
        timing: None,
    }
}
