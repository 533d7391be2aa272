//! One state of the model: the store's content, the provider's objects, and the progress of each
//! invocation.

use std::hash::{Hash, Hasher};

/// The maximum number of records in a case.
pub(crate) const RECORDS: usize = 3;
/// The maximum number of transactions in a case.
pub(crate) const PLANS: usize = 3;
/// The case's transactions, plus one probe for each record.
pub(crate) const TRANSACTIONS: usize = PLANS + RECORDS;
/// The maximum number of invocations. The last slot is reserved for the probe.
pub(crate) const INVOCATIONS: usize = 5;
/// The maximum number of remote objects. For each record there may be an initial one, one from each
/// transaction, and one from another user.
pub(crate) const OBJECTS: usize = RECORDS * (PLANS + 2);

/// The value of a remote object that was never created.
pub(crate) const NEVER: u8 = 0;
/// The value of a remote object that was deleted.
pub(crate) const GONE: u8 = 255;
/// The value of a remote object before any transaction changes it.
pub(crate) const ORIGINAL: u8 = 1;
/// The value that a manual change writes into a remote object.
pub(crate) const FOREIGN: u8 = 200;

/// The value that `plan` writes into a remote object.
pub(crate) fn value_of(plan: u8) -> u8 {
    10 + plan
}

/// The provider object that `plan` makes for `record`.
pub(crate) fn created_object(plan: u8, record: u8) -> u8 {
    (RECORDS as u8) * (plan + 1) + record
}

/// The provider object that somebody else creates with the name of `record`.
pub(crate) fn foreign_object(record: u8) -> u8 {
    created_object(PLANS as u8, record)
}

/// The record that a provider object was made for.
pub(crate) fn home(object: u8) -> u8 {
    object % RECORDS as u8
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Object {
    pub(crate) identity: u8,
    pub(crate) value: u8,
    /// The records that the object's configuration refers to, as a bit mask.
    pub(crate) dependencies: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum ClaimState {
    Claimed,
    Applying,
    /// Like `Applying`, for a create whose object can be looked up by name, because the name was
    /// free just before.
    ApplyingWithKey,
    Done,
    /// The change was not made, because the provider refused it or a dependency failed.
    Failed,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Claim {
    pub(crate) plan: u8,
    pub(crate) attempt: u8,
    /// The index of the action's provider call that is next or in flight.
    pub(crate) step: u8,
    pub(crate) state: ClaimState,
}

/// An instance's record, stored under `r/i/<address>`. The default value means that the key is
/// absent. The value also serves as its own version: records with equal fields, including
/// `write_id`, have the same ETag.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Record {
    pub(crate) write_id: u8,
    /// Zero if the record holds no object.
    pub(crate) revision: u8,
    pub(crate) object: Option<Object>,
    /// The source of a move, and its revision then. While the source has that revision, it counts
    /// as absent.
    pub(crate) moved_from: Option<(u8, u8)>,
    pub(crate) claim: Option<Claim>,
    pub(crate) doubt: bool,
}

impl Record {
    /// Whether a create is in flight that can be looked up by its name.
    pub(crate) fn has_key(&self) -> bool {
        self.claim.is_some_and(|claim| claim.state == ClaimState::ApplyingWithKey)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) enum Phase {
    #[default]
    Absent,
    Claiming,
    Executing,
    Done,
    Waiting,
    Rejected,
    Fenced,
}

/// A transaction's record, stored under `t/<plan id>`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Transaction {
    pub(crate) write_id: u8,
    pub(crate) phase: Phase,
    pub(crate) attempt: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Body {
    Record(u8, Record),
    Transaction(u8, Transaction),
}

/// The purpose of a write, which decides the writer's next step after it succeeds or is refused.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Purpose {
    Lease,
    Claim,
    Decide,
    Mark,
    Result,
    End,
    /// Removes the transaction's own claim from a record.
    Strip {
        member: u8,
        then: Option<Phase>,
    },
    Fence,
    Settle,
}

/// A conditional write, which succeeds exactly if the key still holds `expected`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Write {
    /// The transaction that writes.
    pub(crate) plan: u8,
    pub(crate) purpose: Purpose,
    pub(crate) expected: Body,
    pub(crate) body: Body,
}

/// The request that an invocation makes next, or is waiting for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Position {
    /// No request: the invocation has not begun, is dead, or has ended.
    Nowhere,
    ReadTransaction,
    /// The request of the transaction's current step.
    Step,
    /// Found another transaction's claim, and reads that transaction's record.
    AskRival {
        seen: Record,
    },
    /// Waits for the other transaction, which is alive and must release its claim.
    Wait {
        seen: Record,
        rival: Transaction,
    },
    /// Found one end of a dead transaction's move, and reads the other end.
    AskPartner {
        seen: Record,
    },
    /// Found a call in flight from a dead transaction or attempt, and reads the remote object.
    SettleByReading {
        seen: Record,
    },
    /// Resumes a change of an earlier attempt, and first reads the remote object again.
    ReadAgain {
        seen: Record,
    },
    Write(Write),
    /// The write got no response or a conflict, so the invocation reads the key back and compares.
    ReadBack(Write),
    /// The claim shows the call as started. The invocation checks the lease, and calls the
    /// provider.
    Call,
    Await,
    /// Stores the result as a stray, because it could not be written to its record.
    WriteStray,
    /// The transaction is giving up, and removes its claims one record at a time.
    Strip {
        member: u8,
        then: Option<Phase>,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Status {
    Unborn,
    Running,
    Dead,
    Ended(Ending),
}

/// How an invocation ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Ending {
    Done,
    Busy,
    Rejected,
    /// Another attempt or another transaction has taken over.
    Superseded,
    /// The lease expired before a call, and the next invocation resumes.
    Continue,
    /// One of its claims had been removed.
    Lost,
    /// The probe, which checks that a record is not blocked, has claimed it.
    Claimed,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Invocation {
    pub(crate) plan: u8,
    pub(crate) status: Status,
    pub(crate) attempt: u8,
    /// Whether its lease is still valid. All clocks agree on that in the model.
    pub(crate) lease: bool,
    pub(crate) position: Position,
    /// The index of the current step in its transaction's sequence of steps.
    pub(crate) at: u8,
    /// Its transaction as it last wrote it.
    pub(crate) transaction: Transaction,
    /// The records of its write set, as it last wrote them.
    pub(crate) known: [Record; RECORDS],
    /// A claim (transaction and attempt) that was found to have ended.
    pub(crate) ended: Option<(u8, u8)>,
    /// Members that failed, as a bit mask of records.
    pub(crate) failed: u8,
    /// The record and the index of a provider call that has not taken effect yet.
    pub(crate) in_flight: Option<(u8, u8)>,
}

impl Invocation {
    pub(crate) const UNBORN: Self = Self {
        plan: 0,
        status: Status::Unborn,
        attempt: 0,
        lease: false,
        position: Position::Nowhere,
        at: 0,
        transaction: Transaction { write_id: 0, phase: Phase::Absent, attempt: 0 },
        known: [Record {
            write_id: 0,
            revision: 0,
            object: None,
            moved_from: None,
            claim: None,
            doubt: false,
        }; RECORDS],
        ended: None,
        failed: 0,
        in_flight: None,
    };

    /// Clears the fields that only a running invocation needs, so that states which differ only in
    /// them are merged.
    pub(crate) fn stop(&mut self, status: Status) {
        self.status = status;
        self.position = Position::Nowhere;
        self.at = 0;
        self.transaction = Transaction::default();
        self.known = [Record::default(); RECORDS];
        self.ended = None;
        self.failed = 0;
        if !matches!(status, Status::Dead) {
            self.lease = false;
            self.in_flight = None;
        }
    }
}

impl Hash for Invocation {
    /// Skips the fields that are constant unless the invocation is running. Hashing them would
    /// dominate the checker's time.
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.status.hash(hasher);
        if self.status == Status::Unborn {
            return;
        }
        (self.plan, self.attempt, self.lease, self.in_flight).hash(hasher);
        if self.status == Status::Running {
            (self.position, self.at, self.transaction, self.known, self.ended, self.failed)
                .hash(hasher);
        }
    }
}

/// The records and objects as a plan saw them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Planned {
    pub(crate) made: bool,
    /// Whether the plan was made after the initial state, so that it can differ between states.
    pub(crate) late: bool,
    pub(crate) revision: [u8; RECORDS],
    pub(crate) object: [Option<Object>; RECORDS],
    /// How many changes each record had seen when the plan was made.
    pub(crate) changes: [u8; RECORDS],
}

impl Hash for Planned {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if self.late {
            (self.made, self.revision, self.object, self.changes).hash(hasher);
        }
    }
}

/// How many more faults may happen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Faults {
    /// An invocation dies, between any two steps.
    pub crashes: u8,
    /// A write lands and its answer is lost.
    pub lost_answers: u8,
    /// A write gets no response, and takes effect later or never.
    pub delayed_writes: u8,
    /// A running invocation is suspended until its lease has expired, and then continues.
    pub thaws: u8,
    /// The provider refuses a call.
    pub refusals: u8,
    /// Somebody changes or deletes a provider object by hand.
    pub interferences: u8,
    /// Somebody else creates an object with a name that a plan uses.
    pub foreign_creates: u8,
}

/// The complete state of the model at one moment.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct State {
    pub(crate) records: [Record; RECORDS],
    pub(crate) transactions: [Transaction; TRANSACTIONS],
    /// For each record, the transactions that have stored a stray result under `r/s/`, as a bit
    /// mask.
    pub(crate) strays: [u8; RECORDS],
    /// The value of each provider object.
    pub(crate) world: [u8; OBJECTS],
    /// Provider objects that somebody changed by hand, as a bit mask.
    pub(crate) interfered: u16,
    pub(crate) planned: [Planned; TRANSACTIONS],
    pub(crate) invocations: [Invocation; INVOCATIONS],
    pub(crate) delayed: [Option<Write>; 2],
    pub(crate) faults: Faults,
    // Counters from which new ids are taken.
    pub(crate) record_writes: [u8; RECORDS],
    pub(crate) revisions: [u8; RECORDS],
    pub(crate) transaction_writes: [u8; TRANSACTIONS],
    // The remaining fields are bookkeeping for the invariants. The protocol cannot see them.
    /// Objects whose plan has seen that their name is free, as a bit mask.
    pub(crate) seen_free: u16,
    /// Other people's objects that are indistinguishable from a planned one, as a bit mask.
    pub(crate) lookalikes: u16,
    /// Transactions whose read set was unchanged when their last claim was written, as a bit mask.
    pub(crate) reads_held: u8,
    /// How many times each record was changed.
    pub(crate) changes: [u8; RECORDS],
    /// For each transaction and record: the number of the change that it made, from 1; 0 for none.
    pub(crate) changed: [[u8; RECORDS]; PLANS],
}

impl State {
    pub(crate) fn stored(&self, key: Body) -> Body {
        match key {
            Body::Record(record, _) => Body::Record(record, self.records[record as usize]),
            Body::Transaction(plan, _) => Body::Transaction(plan, self.transactions[plan as usize]),
        }
    }

    /// Whether the lease of `plan`'s current attempt is still valid.
    pub(crate) fn lease_runs(&self, plan: u8) -> bool {
        let attempt = self.transactions[plan as usize].attempt;
        self.invocations.iter().any(|invocation| {
            invocation.plan == plan && invocation.attempt == attempt && invocation.lease
        })
    }

    /// Whether a provider call of `plan`, of `attempt` or before, may still take effect.
    pub(crate) fn may_take_effect(&self, plan: u8, attempt: u8) -> bool {
        self.invocations.iter().any(|invocation| {
            invocation.plan == plan
                && invocation.attempt <= attempt
                && invocation.in_flight.is_some()
        })
    }

    pub(crate) fn running(&self) -> bool {
        self.invocations.iter().any(|invocation| invocation.status == Status::Running)
    }
}
