//! The settings of the built-in estate of `plumb doctor -trial`.

use super::{Action, DeployedEstate, Deployment, PrincipalTable};
use engine_model::environment::identifiers::Principal;
use engine_model::record_format::key::EstateName;
use project_settings::Approvals;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::Duration;

/// The name of the estate. `run.asl.json` has it too.
pub const ESTATE: &str = "~trial";
const RESOURCE_TYPE: &str = "terraform_data";

pub fn is_trial(estate: &EstateName) -> bool {
    estate.as_str() == ESTATE
}

/// The built-in estate's settings. It has no roles, secrets or policy, whatever the deployment's
/// settings are.
static SETTINGS: LazyLock<DeployedEstate> = LazyLock::new(|| DeployedEstate {
    approvals: Some(Approvals { required: true, author_may_approve: true, by_review: false }),
    durations: [(RESOURCE_TYPE.to_owned(), Duration::from_secs(1))].into_iter().collect(),
    ..DeployedEstate::default()
});

impl Deployment {
    /// The settings that the API uses for requests of `plumb doctor -trial`. They contain only the
    /// built-in trial estate and this principal.
    pub fn for_trial(principal: &Principal) -> Deployment {
        let permissions = PrincipalTable {
            estates: [ESTATE.to_owned()].into(),
            actions: [Action::Read, Action::Approve, Action::Cancel].into(),
            git_logins: BTreeSet::new(),
        };
        Deployment {
            estates: [(ESTATE.to_owned(), SETTINGS.clone())].into(),
            principals: [(principal.to_string(), permissions)].into(),
            ..Deployment::default()
        }
    }

    /// The entry of an estate, or the built-in one.
    pub(super) fn entry(&self, estate: &EstateName) -> Option<&DeployedEstate> {
        if is_trial(estate) { Some(&*SETTINGS) } else { self.estates.get(estate.as_str()) }
    }
}
