//! The interface through which an apply records each result as soon as it has it.

pub mod in_memory;

use crate::estate::EstateError;
use async_trait::async_trait;
use engine_model::checks::CheckResults;
use engine_model::object::DeposedKey;
use engine_model::object::concealment::HiddenPaths;
use engine_model::plan::actions::FollowingAction;
use engine_model::record_format::body::fields::RecordedDefinition;
use engine_model::record_format::body::transaction::InvocationStanding;
use engine_model::record_format::body::{
    CallDetails, Candidate, Claim, ClaimedAction, ClaimedObject, ProvisionersStanding,
};
use engine_model::state::{InstanceState, OutputState, State};
use language::diagnostics::{Cause, Diagnostic};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{ProviderConfigAddress, ResourceInstance};

/// A result could not be recorded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{summary}")]
pub struct RecordError {
    /// A one-line summary.
    pub summary: String,
    /// The cause, the risk that results from it, and the remedy.
    pub detail: String,
    /// Whether one report of the store's failure can replace this error.
    pub is_outage: bool,
}

impl RecordError {
    pub fn new(summary: impl Into<String>, detail: String) -> RecordError {
        RecordError { summary: summary.into(), detail, is_outage: false }
    }

    /// Marks the error as an outage if `cause` is a failure of the store. Use it only if nothing is
    /// lost: the change was not started, its result is saved in a file, or the next apply repeats
    /// or settles it.
    #[must_use]
    pub fn note_outage(self, cause: &EstateError) -> RecordError {
        RecordError { is_outage: matches!(cause, EstateError::Store(_)), ..self }
    }
}

impl From<RecordError> for Diagnostic {
    fn from(error: RecordError) -> Diagnostic {
        let cause = error.is_outage.then_some(Cause::StoreOutage);
        Diagnostic { cause, ..Diagnostic::error(error.summary, error.detail) }
    }
}

/// A provider call that is about to be made.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The object that the call changes.
    pub object: ClaimedObject,
    /// The operation: [`ClaimedAction::Create`], `Update` or `Delete`. A replacement has two calls.
    pub action: ClaimedAction,
    /// The provider configuration that gets the call, if it may differ from the recorded object's.
    pub provider: Option<ProviderConfigAddress>,
    /// For a create-before-destroy replacement: the key under which the same write deposes the
    /// current object.
    pub put_aside: Option<DeposedKey>,
    /// The paths that are hidden after the call. The same write records them, because a refresh
    /// may see the new values before the result is recorded.
    pub hidden_paths: HiddenPaths,
    /// Whether the object of a create is [kept](engine_model::object::kept). Another run may adopt
    /// it after its block is gone.
    pub is_kept: bool,
    /// A request token by which the provider can find the object of a create.
    pub token: Option<String>,
    pub details: CallDetails,
    /// The progress of the object's creation-time provisioners, if it has any.
    pub provisioners: Option<ProvisionersStanding>,
    /// Whether the call or its provisioners may change anything outside the record.
    pub reaches_outside: bool,
    /// The actions that are owed once the call is sent.
    pub following: Vec<FollowingAction>,
}

impl Call {
    /// A call with external effects, and without a token or key by which its outcome could be found
    /// later.
    pub fn new(object: ClaimedObject, action: ClaimedAction) -> Call {
        Call {
            object,
            action,
            provider: None,
            put_aside: None,
            hidden_paths: HiddenPaths::default(),
            is_kept: false,
            token: None,
            details: CallDetails::default(),
            provisioners: None,
            reaches_outside: true,
            following: Vec::new(),
        }
    }

    /// Whether the call must be recorded before it is made. A call that affects only the record
    /// need not be: if its result is lost, it has left no trace, and the next invocation repeats
    /// it.
    pub fn needs_announcement(&self) -> bool {
        self.reaches_outside || self.put_aside.is_some() || self.provisioners.is_some()
    }
}

/// The reason why a provider call must not be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallRefused {
    /// This invocation may start no more calls. That is not a failure, and another invocation may
    /// resume.
    #[error(transparent)]
    NothingMore(#[from] NothingMore),
    /// The start of the call could not be recorded, so this instance and its dependents fail.
    #[error(transparent)]
    Unrecorded(#[from] RecordError),
}

/// Why this invocation begins no further provider call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NothingMore {
    /// Less time is left before the deadline than a call may need.
    #[error("there is not enough time left to start another change; the next invocation continues")]
    TimeIsUp,
    /// The lease has expired, because it was not renewed in time or this process was suspended.
    #[error(
        "the lease has expired and another invocation may be running, so no more changes are started here"
    )]
    LeaseEnded,
    /// Another invocation has taken over the transaction, or has ended it as dead.
    #[error(
        "another invocation has taken over the transaction, so no more changes are started here"
    )]
    TakenOver,
}

/// The progress of an instance's change, as recorded with a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// The plan has more work on the instance: the second call of a replacement, an update after a
    /// move or import, or another of its objects.
    Between,
    /// The change is complete.
    Done,
    /// The change failed. Its dependents are skipped, also by later invocations.
    Failed,
    /// The object was created, and its provisioners are left to the next invocation.
    BeforeProvisioners,
    /// The object was created, and its provisioners are starting. Another write follows when they
    /// end. Without that write, their progress is unknown.
    Provisioning,
}

/// The latest records, from which the outputs are derived.
#[derive(Clone, Debug, Default)]
pub struct RecordsNow {
    /// All instances. This invocation's latest results may be missing.
    pub state: Arc<State>,
    /// Whether no other run has written since this invocation read the records.
    pub alone: bool,
}

/// The result of writing the outputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputsWritten {
    /// All outputs already had these values.
    Unchanged,
    /// At least one output was written.
    Written,
    /// Another run has written an output since it was read. All outputs must be derived again from
    /// the latest records.
    OthersWereFirst,
}

/// Writes an apply's progress and results to the records of one estate.
///
/// Implementations write by compare-and-swap, and are called from many tasks at once for different
/// instances. Provider calls for one instance run one at a time, because a record can describe only
/// one call in flight.
#[async_trait]
pub trait Recorder: Send + Sync {
    /// The progress of the action with this
    /// [id](engine_model::plan::actions::ActionInvocation::id). `None` if it has not started.
    async fn invocation(&self, id: &str) -> Option<InvocationStanding> {
        let _ = id;
        None
    }

    /// Durably records that an action is about to be invoked. [`Recorder::end_invocation`] must
    /// follow, whatever the outcome. `shown` is the action's name in messages. If it follows a
    /// call, it is no longer owed.
    async fn begin_invocation(
        &self,
        id: &str,
        shown: &str,
        following: Option<&FollowingAction>,
    ) -> Result<(), CallRefused> {
        let _ = (id, shown, following);
        Ok(())
    }

    /// Records that these actions are not owed, although they were never started. If that fails,
    /// the next plan shows them.
    async fn strike_actions(&self, actions: &[FollowingAction]);

    /// Records the outcome of an action.
    async fn end_invocation(
        &self,
        id: &str,
        standing: InvocationStanding,
    ) -> Result<(), RecordError> {
        let _ = (id, standing);
        Ok(())
    }

    /// Durably records that the apply does not invoke the actions with these ids. A recorder whose
    /// applies cannot be resumed need not remember them.
    async fn skip_invocations(&self, ids: &[String]) -> Result<(), RecordError> {
        let _ = ids;
        Ok(())
    }

    /// Whether [`Recorder::skip_invocations`] has recorded this id.
    async fn is_invocation_skipped(&self, id: &str) -> bool {
        let _ = id;
        false
    }

    /// Durably records that a provider is about to change an object, if the call [needs
    /// that](Call::needs_announcement). [`Recorder::write`] or [`Recorder::doubt`] must follow,
    /// whatever the outcome. Provisioners that an earlier invocation left to do are recorded in the
    /// same way.
    async fn begin(&self, address: &ResourceInstance, call: &Call) -> Result<(), CallRefused> {
        let _ = (address, call);
        Ok(())
    }

    /// Checks whether provider calls may still start, as [`Recorder::begin`] does, but without a
    /// write. Call it before work that is only useful if a call follows.
    fn may_begin(&self) -> Result<(), NothingMore> {
        Ok(())
    }

    /// Moves an object's record from `from` to `address`. The object is recorded exactly once, even
    /// if the process dies halfway.
    async fn write_moved(
        &self,
        from: &ResourceInstance,
        address: &ResourceInstance,
        state: &InstanceState,
        step: Step,
    ) -> Result<(), RecordError>;

    /// Durably records the objects of an instance. If there is no current or deposed object, the
    /// instance is removed. `state.version` and `state.revision` are ignored, because the recorder
    /// knows which version it last read or wrote.
    async fn write(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
        step: Step,
    ) -> Result<(), RecordError>;

    /// Notes for the apply log that the next write forgets the object that a replacement keeps.
    fn log_forgetting(&self, address: &ResourceInstance) {
        let _ = address;
    }

    /// Records that the outcome of a create is unknown, so its object may exist. No more work is
    /// done on the instance, and its other objects stay as recorded. `candidates` are the
    /// objects that the create may have made.
    async fn doubt(
        &self,
        address: &ResourceInstance,
        claim: &Claim,
        candidates: Vec<Candidate>,
    ) -> Result<(), RecordError> {
        let _ = (address, claim, candidates);
        Ok(())
    }

    /// The candidates of the instance's doubt.
    fn candidates(&self, address: &ResourceInstance) -> Vec<Candidate> {
        let _ = address;
        Vec::new()
    }

    /// This transaction's claim on the instance, as it is recorded now.
    fn claim(&self, address: &ResourceInstance) -> Option<Claim> {
        let _ = address;
        None
    }

    /// Records the refreshed values or configured settings of an instance that the plan does not
    /// change, and keeps its revision. The write expects `state.version`, which the plan read, or
    /// else the last known version. A conflict is ignored, because the other writer has newer data.
    async fn refresh(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
    ) -> Result<(), RecordError>;

    /// Reads the outputs, and then all instances. A run that writes an instance after this also
    /// writes the outputs later, so the last run to write an output has seen all records.
    async fn records_now(&self) -> Result<RecordsNow, RecordError>;

    /// The estate's output definitions by name, as [`Recorder::records_now`] last read them.
    fn output_definitions(&self) -> BTreeMap<String, RecordedDefinition> {
        BTreeMap::new()
    }

    /// The new address of each instance whose block another run may have renamed, as
    /// [`Recorder::records_now`] last read them.
    fn renames(&self) -> BTreeMap<ResourceInstance, ResourceInstance> {
        BTreeMap::new()
    }

    /// Sets the root outputs, and removes those that only `planned` has. An output that equals its
    /// value in `planned` is not written, because another run may have changed it since. Each write
    /// expects the version that was read before the instances that the output is derived from.
    async fn write_outputs(
        &self,
        planned: &BTreeMap<Arc<str>, OutputState>,
        outputs: &BTreeMap<Arc<str>, Value>,
    ) -> Result<OutputsWritten, RecordError>;

    /// Records the results of all conditions. A conflict is ignored, because the other run's
    /// results are newer.
    async fn write_checks(&self, checks: &CheckResults) -> Result<(), RecordError> {
        let _ = checks;
        Ok(())
    }
}
