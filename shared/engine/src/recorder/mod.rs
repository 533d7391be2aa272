//! The interface through which an apply records each result as soon as it has it.

pub mod in_memory;

use crate::checks::CheckResults;
use crate::object::DeposedKey;
use crate::record::body::{Candidate, Claim, ClaimedAction, ClaimedObject, ProvisionersStanding};
use crate::state::{InstanceState, OutputState, State};
use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::{ProviderConfigAddress, ResourceInstance};
use values::{Path, Value};

/// A result could not be recorded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{summary}")]
pub struct RecordError {
    /// One line.
    pub summary: String,
    /// What happened, what it endangers, and what mends it.
    pub detail: String,
}

/// A provider call that is about to be made.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The object that is in flight from now on.
    pub object: ClaimedObject,
    /// What happens to it: [`ClaimedAction::Create`], `Update` or `Delete`; a replacement has two calls.
    pub action: ClaimedAction,
    /// Who is asked, where that need not be the provider configuration of what is recorded.
    pub provider: Option<ProviderConfigAddress>,
    /// Before a create: the current object is put aside under this key, in the same write.
    pub put_aside: Option<DeposedKey>,
    /// What is sensitive afterwards is recorded so already, in the same write. Whoever reads the
    /// world before the result is recorded finds the new values.
    pub sensitive_paths: Vec<Path>,
    /// A request token by which the provider finds what it was asked to create.
    pub token: Option<String>,
    /// The key by which the object of a create can be found, with what else is needed to settle the create.
    pub import_identity: Option<serde_json::Value>,
    /// How far the provisioners are that run once the object is made, where it has any.
    pub provisioners: Option<ProvisionersStanding>,
    /// Whether it may change anything outside the record, itself or by what runs with it.
    pub reaches_outside: bool,
}

impl Call {
    /// A call that reaches outside and leaves nothing by which its outcome could be found out later.
    pub fn new(object: ClaimedObject, action: ClaimedAction) -> Call {
        Call {
            object,
            action,
            provider: None,
            put_aside: None,
            sensitive_paths: Vec::new(),
            token: None,
            import_identity: None,
            provisioners: None,
            reaches_outside: true,
        }
    }

    /// Whether the record has to tell of it before it is made. Of a call that stays within the record nothing is left
    /// where its end is not recorded, and whoever goes on makes it again.
    pub fn needs_announcement(&self) -> bool {
        self.reaches_outside || self.put_aside.is_some() || self.provisioners.is_some()
    }
}

/// A provider must not be called.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallRefused {
    /// No failure: nothing more is begun in this invocation, and another may go on.
    #[error(transparent)]
    NothingMore(#[from] NothingMore),
    /// The call could not be written down before it is made: this instance and its dependents fail.
    #[error(transparent)]
    Unrecorded(#[from] RecordError),
}

/// Why this invocation begins no further provider call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NothingMore {
    /// Less time is left before the deadline than a call may need.
    #[error("there is not enough time left to start another change; the next invocation continues")]
    TimeIsUp,
    /// The lease could not be renewed in time, or this process was suspended beyond its end.
    #[error(
        "the lease has expired and another invocation may be running, so no more changes are started here"
    )]
    LeaseEnded,
    /// Another invocation has the transaction, or has fenced it.
    #[error(
        "another invocation has taken over the transaction, so no more changes are started here"
    )]
    TakenOver,
}

/// How far an action is that a plan invokes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InvocationStanding {
    /// It was begun, and nothing says that it has ended: whoever finds it so and has not begun it knows nothing of it.
    Begun,
    /// It did its work.
    Done,
    /// It did not.
    Failed,
    /// Nobody knows what it has done.
    InDoubt,
}

/// How far an instance is once its result is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// More is to be done to it by this plan: between the two calls of a replacement, after a move or an
    /// import that an update follows, after one of several objects.
    Between,
    /// Nothing more is done to it.
    Done,
    /// Nothing more is done to it, since something failed; its dependents are skipped by every later
    /// invocation too.
    Failed,
    /// The object is recorded before its call has finished. Only earlier releases write this.
    Unfinished,
    /// The object is made, and its provisioners are left to the next invocation.
    BeforeProvisioners,
    /// The object is made and its provisioners are run from now on. This is no end: another write follows, and where
    /// none does, nobody knows how far they came.
    Provisioning,
}

/// What the records say by now, for what is derived from all of them.
#[derive(Clone, Debug, Default)]
pub struct RecordsNow {
    /// All instances, the last results of this invocation perhaps excepted.
    pub state: Arc<State>,
    /// Whether nobody else has written since this invocation looked at them.
    pub alone: bool,
}

/// What came of writing outputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputsWritten {
    /// All were recorded so already.
    Unchanged,
    /// Some were written.
    Written,
    /// Somebody else has written one since it was read: all are to be derived again, from the records as they are
    /// by now.
    OthersWereFirst,
}

/// Records of one estate, as apply writes them. Implementations write by compare-and-swap and are
/// called from many tasks at once, for different instances; calls to the provider for one instance are
/// made one after the other, since a record tells of one call in flight.
#[async_trait]
pub trait Recorder: Send + Sync {
    /// How far an action is that the plan invokes, by its [id](crate::plan::actions::ActionInvocation::id); `None` where it was
    /// not begun.
    async fn invocation(&self, id: &str) -> Option<InvocationStanding> {
        let _ = id;
        None
    }

    /// An action is about to be invoked: when this returns, the transaction says so durably. Whatever comes of it,
    /// [`Recorder::end_invocation`] follows. `shown` names it to people.
    async fn begin_invocation(&self, id: &str, shown: &str) -> Result<(), CallRefused> {
        let _ = (id, shown);
        Ok(())
    }

    /// What came of an action.
    async fn end_invocation(
        &self,
        id: &str,
        standing: InvocationStanding,
    ) -> Result<(), RecordError> {
        let _ = (id, standing);
        Ok(())
    }

    /// A provider is about to be asked to change an object: when this returns, the record says so durably, where the
    /// call [needs it](Call::needs_announcement).
    /// Whatever the call comes to, [`Recorder::write`] or [`Recorder::doubt`] follows. Provisioners that an earlier
    /// invocation has left are announced in the same way.
    async fn begin(&self, address: &ResourceInstance, call: &Call) -> Result<(), CallRefused> {
        let _ = (address, call);
        Ok(())
    }

    /// Whether provider calls may still be begun: the same answer as [`Recorder::begin`] would give, without
    /// a write. Asked before work that only a call would justify.
    fn may_begin(&self) -> Result<(), NothingMore> {
        Ok(())
    }

    /// An object is recorded at `address` from now on, and at `from` no more. Killed half way, it
    /// leaves records in which the object is recorded once.
    async fn write_moved(
        &self,
        from: &ResourceInstance,
        address: &ResourceInstance,
        state: &InstanceState,
        step: Step,
    ) -> Result<(), RecordError>;

    /// What the instance consists of from now on; neither current nor deposed objects: it is gone.
    /// When this returns, the record is durable. `state.version` and `state.revision` are ignored:
    /// the recorder knows which version it wrote or read last.
    async fn write(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
        step: Step,
    ) -> Result<(), RecordError>;

    /// What became of a create cannot be found out: the record says from now on that the object may exist,
    /// and nothing more is done to the instance. Other objects stay as they are recorded.
    async fn doubt(&self, address: &ResourceInstance, claim: &Claim) -> Result<(), RecordError> {
        let _ = (address, claim);
        Ok(())
    }

    /// Like [`Recorder::doubt`], with the objects that the create may have made.
    #[doc(hidden)]
    async fn doubt_with(
        &self,
        address: &ResourceInstance,
        claim: &Claim,
        candidates: Vec<Candidate>,
    ) -> Result<(), RecordError> {
        let _ = candidates;
        self.doubt(address, claim).await
    }

    /// The candidates of the instance's doubt.
    #[doc(hidden)]
    fn candidates(&self, address: &ResourceInstance) -> Vec<Candidate> {
        let _ = address;
        Vec::new()
    }

    /// This transaction's claim on the instance, as it is recorded now.
    #[doc(hidden)]
    fn claim(&self, address: &ResourceInstance) -> Option<Claim> {
        let _ = address;
        None
    }

    /// What a read of the world, or the configuration alone, says of an instance that no action
    /// changes: written from `state.version`, the version that the plan read (where there is none, from what
    /// is known), keeping the revision. A conflict is ignored, since whoever wrote meanwhile knows better.
    async fn refresh(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
    ) -> Result<(), RecordError>;

    /// Reads the outputs first, and all instances after them: whoever writes an instance later than that writes the
    /// outputs later too, so that of several runs the last to write an output has seen all records.
    async fn records_now(&self) -> Result<RecordsNow, RecordError>;

    /// The values of all root outputs from now on; those of `planned` that are not named are gone.
    /// What is as in `planned` stays as it is: another run may have changed it since. Each is written from what was
    /// read of it before the instances from which it is derived.
    async fn write_outputs(
        &self,
        planned: &BTreeMap<Arc<str>, OutputState>,
        outputs: &BTreeMap<Arc<str>, Value>,
    ) -> Result<OutputsWritten, RecordError>;

    /// What all conditions of the configuration came to. A conflict is ignored: another run has found out since.
    async fn write_checks(&self, checks: &CheckResults) -> Result<(), RecordError> {
        let _ = checks;
        Ok(())
    }
}
