//! The hosted service, under the Rust paths of earlier releases.
//!
//! This crate re-exports the stable items of the internal crates `run_model`, `run_store`, `vcs`,
//! `run_step`, `run_worker`, `run_control` and `run_api`. If a working item differs from the
//! released one, it keeps a frozen copy or a wrapper.

mod compat;
mod released;

#[doc(hidden)]
pub use compat::*;

/// The HTTP API for webhooks, runs and approvals. It turns requests into executions, and never
/// waits for a run.
pub mod api {
    pub use crate::released::api::Api;
    pub use crate::released::route::{ROUTES, Route};
    pub use run_api::{
        ApiError, ApiRequest, ApiResponse, Authentication, LARGEST_UPLOAD, LoginError,
    };
}

/// A client for a deployment's API. Requests are signed with AWS credentials, or carry a bearer
/// token.
pub mod client {
    pub use run_api::client::{Authorization, RemoteApi, RemoteApiError, in_query};
}

/// The settings of a deployment: which repositories may plan which estates, and who may do what.
pub mod deployment {
    pub use crate::released::deployment::Deployment;
    pub use crate::released::deployment_tables::{AccessTable, DeployedEstate};
    pub use crate::released::repository_table::{HostKind, RepositoryTable};
    pub use run_model::deployment::{
        Action, ChatEvent, ChatService, ChatTable, DeploymentError, DriftSchedule, DriftTable,
        GitHubAppTable, GitLoginTable, Identity, Input, LoginTable, ModulesTable, MuteRule,
        Notifications, OBJECT, PrincipalTable, ProviderSource, WebhookTable,
    };

    /// Names of principals, as they appear in `deployment.toml` and journals.
    pub mod principal {
        pub use run_model::deployment::principal::{iam, jwt};
    }
}

/// The findings of each estate's drift checks, kept from one check to the next so that only changes
/// are announced.
pub mod drift {
    pub use run_store::drift::Transitions;
}

/// The resources that a step uses: stores, keys, secrets and provider packages, on AWS or under
/// `plumb serve`.
pub mod environment {

    /// Resolves an estate's inputs in the step that uses them. They are never stored or passed to
    /// another step.
    pub mod estate_inputs {
        pub use crate::released::environment::EstateInputs;
    }

    /// The setup of every function: it opens stores, the key, the configuration and providers from
    /// the deployment's environment and a source archive. All functions share this one path, so
    /// that they cannot differ.
    pub mod function {
        pub use crate::released::environment::FunctionEnvironment;
        pub use crate::released::project::OpenBundle;
        pub use run_step::environment::function::FunctionEnvironmentError;
    }

    /// The deployment of `plumb serve`, which stores in a folder the data that a stack stores in
    /// AWS.
    pub mod local {
        pub use crate::released::project::LocalDeployment;
        pub use crate::released::repositories::Clones;
        pub use run_step::environment::local::{
            AccessTokens, Handover, NewToken, OwnerFileError, SecretFiles,
        };
    }

    /// Provider packages for functions: fetched from the deployment's mirror by lock file,
    /// verified, and kept while there is room.
    pub mod provider_mirror {
        pub use crate::released::environment::install;
        pub use run_step::environment::provider_mirror::{
            MirrorError, PackageFolder, UnpackedChecksums, mirrored_versions, package_key,
        };
    }

    /// Downloads provider packages from the sources that a deployment allows. A package is
    /// verified, and never unpacked or run.
    pub mod provider_sources {
        pub use crate::released::environment::ProviderSources;
    }

    /// The temporary directory of a step: the `HOME` and `TMPDIR` of the programs that it starts.
    pub mod step_folder {
        pub use run_step::environment::step_folder::StepFolder;
    }

    /// The stores of a deployment that belong to no estate: states of runs, settings, provider
    /// packages.
    pub mod stores {
        pub use crate::released::project::DeploymentStores;
    }
}

/// Turns CloudTrail events into targeted drift checks, and says which call caused a finding.
pub mod events {
    pub use crate::released::events::{Windows, receive, receive_in};
    pub use crate::released::project::suspected_drift_in;
    pub use run_api::intake::Receipt;
    pub use run_control::window::{WindowAnswer, WindowInvocation, WindowReference};
    pub use run_store::events::ResourceIndex;
}

/// Builds the report of a run and sends it to repository hosts, chat channels, SNS and webhooks.
pub mod notify {
    pub use crate::released::notify::{Outbox, listeners, recipients};
    pub use crate::released::run_state::run_report;
    pub use run_control::notify::{
        Delivery, DeliveryInvocation, EstateLook, HostNotifier, Notifier, NotifyError,
        OutboxResponse, Report, SignedWebhook, SweepReport, Topic, comment, status_line,
    };
}

/// Runs estates in the order of their dependencies, and starts the runs that follow from another
/// run.
pub mod order {
    pub use crate::released::order::Coordinator;
    pub use crate::released::run_state::explanation;
    pub use run_control::order::{
        Dependencies, Dependency, OrderAction, OrderAnswer, OrderInvocation,
    };
    pub use run_model::codes::BLOCKED;
    pub use run_model::order::{Blocker, Cause, Reason, Rollout, RunOrder, UpstreamRun};
    pub use run_model::used_outputs::UsedOutputs;
}

/// The stored data of a run: its source, state, approval and artifacts, and drift scans over many
/// runs.
pub mod run {

    /// Approvals: who approved or declined which plan.
    pub mod approval {
        pub use crate::released::approval::check;
        pub use run_store::approval::{
            Approval, ApprovalError, ApprovingReview, Decision, find, record, require,
        };
    }

    /// Artifacts: immutable blobs that steps pass by reference. Each read verifies the digest.
    pub mod artifact {
        pub use run_model::artifact::{ArtifactReference, digest};
        pub use run_store::artifact::{ArtifactError, get, put, put_by_digest};
    }

    /// A summary of an estate's records, with secrets masked. The `api` function cannot read
    /// records, so other steps publish this for it.
    pub mod inventory {
        pub use run_store::inventory::{Inventory, OutputSummary, ResourceStatus, ResourceSummary};
    }

    /// The options, such as targets, of a run that does more than plan its estate as configured.
    /// They are stored with the run's request.
    pub mod options {
        pub use run_model::options::{OptionsError, RunOptions, Unresolved};
    }

    /// The origin of a run: what was requested, by whom, and which source archive was fetched for
    /// it.
    pub mod origin {
        pub use run_model::origin::{Origin, OriginError};
    }

    /// The payloads that the state machine passes between steps. They hold only references, never
    /// configuration, values or plans, so execution histories contain no secrets and payloads do
    /// not grow with the estate.
    pub mod reference {
        pub use run_model::reference::{
            Answer, EstateReference, Invocation, Mode, Outcome, PlanReference, ReportInvocation,
            RunReference,
        };
    }

    /// A run's plan as people see it. Only `report`, which runs no providers, can write these
    /// records and the artifacts that they name.
    pub mod rendering {
        pub use run_store::rendering::Rendering;
    }

    /// Where a step runs: in a function with a short time limit, or on the long runner.
    pub mod runner {
        pub use run_model::runner::{Compute, Runner, StepAnswer, StepLocation, StepName};
    }

    /// The source of a run: a commit, a revision that names one, or uploaded files.
    pub mod source {
        pub use run_model::source::{Commit, Revision, RevisionName, RunSource};
    }

    /// The state of a run: its request, progress and result.
    pub mod state {
        pub use run_model::author::Author;
        pub use run_model::codes::UNTOUCHED;
        pub use run_model::counts::ChangeCounts;
        pub use run_model::state::{NewRun, RunState};
        pub use run_model::status::Status;
        pub use run_store::states::{Begun, RunStateError, RunStates};
    }

    /// Drift scans. A scan (`Sweep` in the code) checks every estate that a schedule covers, each
    /// in its own run, and ends with one report.
    pub mod sweep {
        pub use run_model::sweep::{
            ReportAnswer, ReportEvent, SweepAnswer, SweepEnd, SweepInvocation, SweepReference,
        };
        pub use run_store::sweep::key;
    }

    /// The kinds of runs that the deployment starts for drift by itself.
    pub mod trigger {
        pub use run_model::trigger::DriftTrigger;
    }
}

/// The steps of a run, one per Lambda function. Their inputs and outputs are references to stored
/// data.
pub mod steps {
    pub use crate::released::steps::{
        apply, apply_on, fetch, plan, plan_on, preview_on, render, render_with_reviews, report,
        report_sweep, validate, validate_on,
    };
    pub use run_control::fetch::module_installation::ModuleNetwork;
    pub use run_control::render::RenderInvocation;
    pub use run_control::report::Reported;
    pub use run_control::sweep::SweepReported;
    pub use run_step::error::StepError;
    pub use run_step::workload::{Workload, measured};
    pub use run_worker::preview::PreviewAnswer;
}

/// GitHub and GitLab: their APIs and their webhooks.
pub mod vcs {

    /// Clients for the GitHub and GitLab APIs: source archives, commit statuses and comments.
    pub mod host {
        pub use crate::released::repositories::RepositoryHosts;
        pub use ::vcs::host::{
            GitHub, GitLab, MergedPullRequest, PostedComment, RepositoryHost, Review, ReviewVerdict,
        };
    }

    /// Read access to git repositories for `fetch`, and the rules for which commits a request may
    /// name.
    pub mod repository {
        pub use ::vcs::repository::{CommitState, Comparison, RefKind, Repositories, Repository};
        pub use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
    }

    /// Authenticates and parses webhooks for pushes, pull requests and comments.
    pub mod webhook {
        pub use crate::released::webhook::{
            GitHubWebhook, GitLabWebhook, PlanAgain, Trigger, WebhookAction,
        };
        pub use ::vcs::webhook::{Delivery, WebhookError};
    }
}
