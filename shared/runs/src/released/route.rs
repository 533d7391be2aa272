//! The released routes of the API.

use run_api::{self as working, ApiError};

/// The released methods and paths. The length is part of the type, so this copy cannot grow.
pub const ROUTES: [(&str, &str); 29] = [
    ("POST", "/webhooks/github"),
    ("POST", "/webhooks/gitlab"),
    ("POST", "/runs"),
    ("GET", "/runs"),
    ("GET", "/runs/{run}"),
    ("POST", "/runs/{run}/approve"),
    ("POST", "/runs/{run}/reject"),
    ("POST", "/runs/{run}/cancel"),
    ("POST", "/runs/{run}/stop"),
    ("POST", "/runs/{run}/retry"),
    ("POST", "/plans/{plan}/apply"),
    ("GET", "/rollouts/{commit}"),
    ("POST", "/rollouts/{commit}/approve"),
    ("GET", "/estates"),
    ("GET", "/estates/{estate}/drift"),
    ("POST", "/estates/{estate}/drift"),
    ("POST", "/estates/{estate}/findings/{finding}/acknowledge"),
    ("GET", "/estates/{estate}/outputs"),
    ("GET", "/estates/{estate}/resources"),
    ("GET", "/estates/{estate}/resource"),
    ("GET", "/search"),
    ("GET", "/estates/{estate}/dependencies"),
    ("GET", "/estates/{estate}/journal"),
    ("GET", "/drift"),
    ("POST", "/events"),
    ("GET", "/trial"),
    ("POST", "/trial"),
    ("GET", "/"),
    ("GET", "/estates/{estate}"),
];

/// A route, with the parameters from its path.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are named as in the path")]
pub enum Route {
    /// A webhook delivery from GitHub.
    GitHubWebhook,
    /// A webhook delivery from GitLab.
    GitLabWebhook,
    /// Plan an estate.
    StartRun,
    /// The runs of an estate.
    ListRuns,
    /// One run.
    ShowRun { run: String },
    /// Approve a run's plan.
    ApproveRun { run: String },
    /// Reject a run's plan.
    RejectRun { run: String },
    /// Cancel a run that has not started applying.
    CancelRun { run: String },
    /// Apply a plan that an earlier run made.
    ApplyPlan { plan: String },
    /// The estates.
    ListEstates,
    /// The latest drift findings of an estate.
    ShowDrift { estate: String },
    /// The latest drift findings of all estates.
    ReportDrift,
    /// Check an estate for drift now.
    CheckDrift { estate: String },
    /// Silence a drift finding for a time.
    AcknowledgeFinding { estate: String, finding: String },
    /// An estate's outputs.
    ShowOutputs { estate: String },
    /// An estate's resources.
    ListResources { estate: String },
    /// The estates upstream and downstream of an estate.
    ShowDependencies { estate: String },
    /// The day-two operations that were requested of an estate.
    ShowJournal { estate: String },
    /// Receive CloudTrail events.
    ReceiveEvents,
    /// The dashboard.
    ShowDashboard,
    /// The page of an estate.
    ShowEstate { estate: String },
}

impl Route {
    /// Whether it is a repository host's webhook, which is authenticated by its own secret.
    pub fn is_webhook(&self) -> bool {
        matches!(self, Route::GitHubWebhook | Route::GitLabWebhook)
    }

    /// The route of a method and path.
    ///
    /// # Errors
    /// If there is no such route, or this enum has no variant for it. `Api::answer` serves those
    /// routes too.
    pub fn of(method: &str, path: &str) -> Result<Route, ApiError> {
        Ok(match working::Route::parse(method, path)? {
            working::Route::GitHubWebhook => Route::GitHubWebhook,
            working::Route::GitLabWebhook => Route::GitLabWebhook,
            working::Route::StartRun => Route::StartRun,
            working::Route::ListRuns => Route::ListRuns,
            working::Route::ShowRun { run } => Route::ShowRun { run },
            working::Route::ApproveRun { run } => Route::ApproveRun { run },
            working::Route::RejectRun { run } => Route::RejectRun { run },
            working::Route::CancelRun { run } => Route::CancelRun { run },
            working::Route::ApplyPlan { plan } => Route::ApplyPlan { plan },
            working::Route::ListEstates => Route::ListEstates,
            working::Route::ShowDrift { estate } => Route::ShowDrift { estate },
            working::Route::ReportDrift => Route::ReportDrift,
            working::Route::CheckDrift { estate } => Route::CheckDrift { estate },
            working::Route::AcknowledgeFinding { estate, finding } => {
                Route::AcknowledgeFinding { estate, finding }
            }
            working::Route::ShowOutputs { estate } => Route::ShowOutputs { estate },
            working::Route::ListResources { estate } => Route::ListResources { estate },
            working::Route::ShowDependencies { estate } => Route::ShowDependencies { estate },
            working::Route::ShowJournal { estate } => Route::ShowJournal { estate },
            working::Route::ReceiveEvents => Route::ReceiveEvents,
            working::Route::ShowDashboard => Route::ShowDashboard,
            working::Route::ShowEstate { estate } => Route::ShowEstate { estate },
            _ => return Err(ApiError::NoRoute),
        })
    }
}
