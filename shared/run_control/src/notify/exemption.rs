//! The results of runs that a commit's statuses leave out.

use run_model::codes::NOT_ENABLED;
use run_model::run::Run;
use run_model::status::Status;
use serde::{Deserialize, Serialize};

/// The codes of failures that lie with an estate's files, settings or records. After another one,
/// such as a crash, it is not known whether the preview has read a changed file.
const BROKEN: [&str; 10] = [
    "configuration",
    "contract",
    "credentials",
    "deployment",
    "existing_state",
    "plan",
    "prepare",
    "providers",
    "store",
    "tools",
];

/// Why an estate counts as not affected by a commit, although it has had a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Exemption {
    NotEnabled,
    /// Its preview has failed, and the pull request is not known to affect it.
    UnrelatedFailure,
}

impl Exemption {
    pub(super) fn for_run(run: &Run) -> Option<Exemption> {
        let code = run.progress.code.as_deref()?;
        let is_broken = run.status() == Status::Rejected
            || (run.status() == Status::Failed && BROKEN.contains(&code));
        if run.request.is_undeclared && code == NOT_ENABLED {
            Some(Exemption::NotEnabled)
        } else {
            (is_broken && run.request.unrelated_files.is_some())
                .then_some(Exemption::UnrelatedFailure)
        }
    }

    /// The description of the estate's passing status on a pull request.
    pub(super) fn description(self) -> &'static str {
        match self {
            Exemption::NotEnabled => "Not enabled yet",
            Exemption::UnrelatedFailure => {
                "The estate fails, but this change is not known to affect it"
            }
        }
    }
}
