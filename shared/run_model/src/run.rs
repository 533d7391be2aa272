//! A run: its request, its progress and its status.
//!
//! Functions that run providers can write a run's state, which has a copy of its request, but not
//! its [`Origin`]. So a state is read as a [`StoredRun`], and becomes a [`Run`] once its request is
//! taken from the origin.

pub mod lifecycle;
mod stored;

pub use stored::{RequestCopy, StoredRun};

use crate::codes::{ABANDONED, BLOCKED, UNAVAILABLE};
use crate::kind::RunKind;
use crate::options::RunOptions;
use crate::order::Rollout;
use crate::origin::Origin;
use crate::progress::RunProgress;
use crate::reference::{EstateReference, RunReference};
use crate::source::Commit;
use crate::state::previous_commit;
use crate::status::Status;
use engine_model::environment::identifiers::{Principal, RunId, WriteId};
use engine_model::verdict::RejectCode;
use std::collections::BTreeSet;

/// A run whose request can be trusted. Its status and progress cannot: every step writes them.
///
/// Only [`lifecycle::handle`] changes the status, or stops the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run<R = Origin> {
    pub id: RunId,
    pub estate: EstateReference,
    pub request: R,
    pub progress: RunProgress,
    status: Status,
    cancelled_by: Option<Principal>,
    superseded_by: Option<RunId>,
    /// Whether `request` was read from a stored origin.
    has_origin: bool,
    write_id: WriteId,
}

/// The request of either a [`Run`] or a [`StoredRun`], for code that lists or resumes runs and
/// grants nothing.
pub trait AnyRequest: Send + Sync {
    fn unverified(&self) -> &Origin;
}

impl AnyRequest for Origin {
    fn unverified(&self) -> &Origin {
        self
    }
}

impl<R> Run<R> {
    pub fn status(&self) -> Status {
        self.status
    }

    pub fn cancelled_by(&self) -> Option<&Principal> {
        self.cancelled_by.as_ref()
    }

    /// The newer run that replaced it.
    pub fn superseded_by(&self) -> Option<&RunId> {
        self.superseded_by.as_ref()
    }

    /// Whether it has ended without its turn, although neither a person nor its commit is the
    /// reason. A later run can then still apply that commit.
    pub fn was_passed_over(&self) -> bool {
        let code = self.progress.code.as_deref();
        match self.status {
            Status::Superseded | Status::TimedOut => true,
            Status::Failed => matches!(code, Some(BLOCKED | ABANDONED | UNAVAILABLE)),
            Status::Rejected => code == Some(RejectCode::Stale.as_str()),
            _ => false,
        }
    }

    /// Whether it was cancelled or superseded. No further step starts, but it may not have ended
    /// yet.
    pub fn is_stopped(&self) -> bool {
        self.cancelled_by.is_some() || self.superseded_by.is_some()
    }
}

impl<R: AnyRequest> Run<R> {
    /// The request, which a provider may have forged. No permission may depend on it.
    pub fn unverified_request(&self) -> &Origin {
        self.request.unverified()
    }

    /// The reference that the state machine passes between steps.
    pub fn reference(&self) -> RunReference {
        RunReference {
            run: self.id.clone(),
            estate: self.estate.clone(),
            mode: self.unverified_request().mode(),
            bundle: self.progress.bundle.clone(),
            plan: self.progress.plan.clone(),
            job: None,
        }
    }

    /// The run's options as shown to people. Values of variables are hidden until the run has a
    /// plan, because only planning checks that none of them is sensitive.
    pub fn shown_options(&self) -> RunOptions {
        let options = &self.unverified_request().options;
        match self.progress.changes {
            Some(_) => options.clone(),
            None => options.without_values(),
        }
    }
}

impl Run {
    /// The request, if it was stored as an origin. Otherwise the run has only the copy in its
    /// state.
    pub fn origin(&self) -> Option<&Origin> {
        self.has_origin.then_some(&self.request)
    }

    pub fn kind(&self) -> RunKind {
        self.request.kind()
    }

    /// The run's commit. `None` for an upload, or a revision that is not resolved yet.
    pub fn commit(&self) -> Option<&Commit> {
        self.request.commit.as_ref()
    }

    /// The estates downstream, for the run of a pull request, a destroy or a rollback.
    pub fn downstream(&self) -> &BTreeSet<EstateReference> {
        if self.request.may_break_downstream() {
            &self.request.downstream
        } else {
            &self.progress.downstream
        }
    }

    /// The authors that the run's push, its request or the run that caused it names.
    pub fn named_authors(&self) -> BTreeSet<String> {
        // A run that another has caused keeps that one's pusher, who may only have merged.
        match self.request.cause {
            Some(_) => self.request.authors.clone(),
            None => self.request.logins().map(str::to_owned).collect(),
        }
    }

    /// The commit that the run's push followed.
    pub fn previous_commit(&self) -> Option<&str> {
        previous_commit(self.request.before.as_deref())
    }

    /// Whether the push of the run's commit has started it, directly or through other runs. A retry
    /// counts as the run that it repeats, unless it is a rollback. So does a release that has taken
    /// the place of a push's run.
    pub fn follows_from_its_commit(&self) -> bool {
        let changes = self.request.changes.as_ref();
        let replaces_push = changes.is_some_and(|own| {
            own.release.is_some() && (own.follows_outputs || !own.applies.listed.is_empty())
        });
        self.kind().plans_and_applies()
            && self.request.options.is_empty()
            && (self.request.requester().is_none() || replaces_push)
            && !self.request.is_submitted_rollback()
            && self.commit().map(Rollout::for_commit) == Some(self.request.reported_with())
    }
}
