//! The trial of `plumb doctor -trial`: runs of a built-in estate that prove a stack where it is
//! deployed.
//!
//! The estate is not in `Deployment::estates`, so no list, page, webhook or scan finds it, and no
//! principal has a permission on it. The API serves it only to the holder of a [`Grant`].

mod grant;
mod probe;
mod quota;
mod roles;

pub use crate::deployment::trial::{ESTATE, is_trial};
pub use grant::Grant;
pub use probe::{Assumption, Probe, Purpose, RoleAttempt, StepLocation, TrialStep, Uploads};
pub use quota::{API_RESERVATION, LambdaQuota, Sufficiency};
pub use roles::{RoleVerdict, judge_roles};

use crate::kind::RunKind;
use crate::options::RunOptions;
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::SavedPlan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The request header with the secret of a [`Grant`].
pub const HEADER: &str = "plumb-trial";

const PROJECT: &str = "[estates.\"~trial\"]\ndirectory = \".\"\n";
const CONFIGURATION_FILE: &str = "main.tf";
const CONFIGURATION: &str = r#"variable "stage" {
  default = ""
}

resource "terraform_data" "trial" {
  input = "plumb doctor -trial"
}
"#;
/// The engine adds this file of digests to every plan.
const RECORDED_INPUTS: &str = ".terraform/plumbline-inputs.json";
const ADDRESS: &str = "terraform_data.trial";
/// The Terraform variable that records which [`Stage`] of the trial a run belongs to.
const STAGE_VARIABLE: &str = "stage";

/// The estate's files, by path.
pub const FILES: [(&str, &str); 2] =
    [(project_settings::FILE, PROJECT), (CONFIGURATION_FILE, CONFIGURATION)];

/// Whether a plan has only the built-in configuration. No person reads a trial's plan before it is
/// approved, and a provider that has outlived its invocation of `plan` could sign one with a
/// provisioner.
pub fn is_built_in(plan: &SavedPlan) -> bool {
    let files = plan.bundle.files.iter().map(|(path, content)| (&**path, &**content));
    files
        .filter(|(path, _)| *path != RECORDED_INPUTS)
        .eq([(CONFIGURATION_FILE, CONFIGURATION.as_bytes())])
        && plan.options.written_files_digest.is_none()
}

/// One run of a trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// Plans as for a pull request.
    Preview,
    /// Creates the resource, in Lambda.
    Create,
    /// Replaces the resource, on the long runner.
    LongRunner,
    Drift,
    Destroy,
}

impl Stage {
    /// The trial stages whose steps record their checks in a [`Probe`], each with its value of the
    /// `stage` variable.
    const PROBING: [(Stage, &str); 3] = [
        (Stage::Preview, "preview"),
        (Stage::Create, "create"),
        (Stage::LongRunner, "long_runner"),
    ];

    pub fn kind(self) -> RunKind {
        match self {
            Stage::Preview => RunKind::RequestedPreview,
            Stage::Create | Stage::LongRunner | Stage::Destroy => RunKind::Submitted,
            Stage::Drift => RunKind::RequestedCheck,
        }
    }

    pub fn options(self) -> RunOptions {
        let variables = Stage::PROBING
            .iter()
            .filter(|(stage, _)| *stage == self)
            .map(|(_, name)| (STAGE_VARIABLE.to_owned(), (*name).to_owned()));
        RunOptions {
            variables: variables.collect(),
            new_estate: matches!(self, Stage::Preview | Stage::Create),
            replace: if self == Stage::LongRunner {
                BTreeSet::from([ADDRESS.to_owned()])
            } else {
                BTreeSet::new()
            },
            destroy: self == Stage::Destroy,
            ..RunOptions::default()
        }
    }

    /// The stage of a run, if it belongs to a trial and its steps store a [`Probe`].
    pub fn probing(estate: &EstateName, options: &RunOptions) -> Option<Stage> {
        if !is_trial(estate) {
            return None;
        }
        let value = options.variables.get(STAGE_VARIABLE)?;
        Stage::PROBING.iter().find(|(_, name)| name == value).map(|(stage, _)| *stage)
    }

    /// The steps that store a [`Probe`] if the run succeeds, each with where it runs.
    pub fn places(self) -> Vec<StepLocation> {
        let steps: &[TrialStep] = match self {
            Stage::Preview => &[TrialStep::Preview],
            Stage::Create | Stage::LongRunner => {
                &[TrialStep::Plan, TrialStep::Validate, TrialStep::Apply]
            }
            Stage::Drift | Stage::Destroy => &[],
        };
        let on_long_runner = self == Stage::LongRunner;
        steps.iter().map(|step| StepLocation { on_long_runner, step: *step }).collect()
    }
}
