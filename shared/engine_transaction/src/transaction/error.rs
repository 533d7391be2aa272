use crate::estate::EstateError;
use crate::recorder::RecordError;
use engine_model::environment::clock::moment;
use engine_model::environment::identifiers::{PlanId, Principal, RunId};
use engine_model::record_format::body::{BodyError, Phase, TransactionBody};
use records::StoreError;
use std::fmt;
use values::address::ResourceInstance;
use values::remedy::PLUMB;

/// The holder of a transaction's lease or lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holder {
    /// The run that the transaction's record names.
    Run(RunId, Principal),
    /// A local process that has not written the record yet.
    Process,
}

impl Holder {
    pub(crate) fn from_transaction(body: &TransactionBody) -> Holder {
        Holder::Run(body.run.clone(), body.principal.clone())
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Holder::Run(run, principal) => write!(f, "run {run} by {principal}"),
            Holder::Process => f.write_str("another process on this machine"),
        }
    }
}

/// The way out for the run or plan `id`, if the outcome of one of its calls cannot be looked up.
pub fn if_lookups_keep_failing(id: impl fmt::Display) -> String {
    format!(
        "If the cause cannot be fixed, run `{PLUMB} force-release {id}`. An interrupted create is \
         then in doubt until you adopt or dismiss it, and any other object stays recorded"
    )
}

/// A transaction cannot begin or continue.
#[derive(Debug, thiserror::Error)]
pub enum TransactionError {
    /// The plan was already applied, rejected or abandoned.
    #[error(
        "plan {plan} was already used by run {run} ({principal}); its status is {phase}. A plan \
         can be applied only once, so nothing was changed. Create a new one with `{PLUMB} plan`"
    )]
    Used {
        plan: PlanId,
        /// The phase that its transaction reached.
        phase: Phase,
        /// The run that used it.
        run: RunId,
        /// The principal who started the run that used the plan.
        principal: Principal,
    },
    /// Another invocation is applying this plan.
    #[error(
        "plan {plan} is being applied by {holder}, whose lease expires at {}. Nothing was changed \
         here. Wait for it to finish, or retry the same plan after that time",
        moment(*until)
    )]
    Busy {
        plan: PlanId,
        holder: Holder,
        /// When its lease ends, seconds since the epoch.
        until: i64,
    },
    /// Another invocation took this transaction over.
    #[error(
        "another invocation has taken over plan {plan} and continues it, so no more changes are started here"
    )]
    TakenOver { plan: PlanId },
    /// The outcome of a dead transaction's provider call cannot be determined now.
    #[error(
        "run {run} by {principal} was interrupted while changing {address}, and the result cannot \
         be determined yet: {reason}. This plan changed nothing; run the same command again later. \
         {}",
        if_lookups_keep_failing(run)
    )]
    Unsettled {
        /// The instance in flight.
        address: Box<ResourceInstance>,
        /// The run that was stopped.
        run: RunId,
        /// Who started the interrupted run.
        principal: Principal,
        /// Why the provider could not be asked.
        reason: String,
    },
    /// The transaction is not running, so there is nothing to release.
    #[error(
        "the transaction of plan {plan} is {phase}: it holds no claims, and nothing was changed"
    )]
    NotAtWork {
        plan: PlanId,
        /// The phase that its transaction reached.
        phase: Phase,
    },
    /// The transaction's process is still running on this machine.
    #[error(
        "{holder} is applying plan {plan} in a process that is still running on this machine. \
         Nothing was changed. Stop that process to release its claims immediately"
    )]
    AliveHere { plan: PlanId, holder: Holder },
    /// This machine's clock differs too much from the store's.
    #[error(
        "this machine's clock is {} seconds {} the store's, but leases require a difference of at \
         most {skew} seconds. Nothing was changed; correct the clock, then run the same command \
         again",
        ahead.abs(), if *ahead > 0 { "behind" } else { "ahead of" }
    )]
    Clocks {
        /// By how many seconds the store's clock is ahead of this machine's.
        ahead: i64,
        /// How much clocks may differ, in seconds.
        skew: i64,
    },
    /// The estate cannot be read or written.
    #[error(transparent)]
    Estate(#[from] EstateError),
}

impl From<StoreError> for TransactionError {
    fn from(error: StoreError) -> TransactionError {
        TransactionError::Estate(error.into())
    }
}
impl From<BodyError> for TransactionError {
    fn from(error: BodyError) -> TransactionError {
        TransactionError::Estate(error.into())
    }
}

impl TransactionError {
    /// An error that this one has caused. See [`RecordError::note_outage`] for when to use it.
    pub fn to_record_error(&self, summary: &str, detail: String) -> RecordError {
        let error = RecordError::new(summary, detail);
        match self {
            TransactionError::Estate(cause) => error.note_outage(cause),
            _ => error,
        }
    }
}
