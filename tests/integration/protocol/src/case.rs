//! Defines a case to explore: a few transactions, the records that each changes and reads, and the
//! faults that may happen.

use crate::state::{
    Faults, INVOCATIONS, ORIGINAL, Object, PLANS, Planned, RECORDS, Record, State, Transaction,
};
use crate::state::{Invocation, NEVER, OBJECTS, TRANSACTIONS};

/// What a transaction does to one record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// One provider call, after which the object exists.
    Create,
    /// One provider call, after which the object has another value.
    Update,
    /// One provider call, after which the object is gone.
    Delete,
    /// Two provider calls: delete, then create.
    Replace,
    /// Changes only the record, without a provider call, as the builtin provider does.
    UpdateRecord,
    /// The target of a move from the record with this index.
    MoveFrom(u8),
    /// The source of a move to the record with this index.
    MoveTo(u8),
}

/// One provider call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Call {
    Create,
    Update,
    Delete,
}

impl Action {
    pub(crate) fn calls(self) -> &'static [Call] {
        match self {
            Self::Create => &[Call::Create],
            Self::Update => &[Call::Update],
            Self::Delete => &[Call::Delete],
            Self::Replace => &[Call::Delete, Call::Create],
            Self::UpdateRecord | Self::MoveFrom(_) | Self::MoveTo(_) => &[],
        }
    }

    /// Whether the action removes the record's object without replacing it.
    pub(crate) fn deletes(self) -> bool {
        self == Self::Delete
    }

    /// Whether the record holds the same object afterwards.
    pub(crate) fn keeps_object(self) -> bool {
        matches!(self, Self::Update | Self::UpdateRecord)
    }

    /// Whether the action requires the record to hold an object.
    pub(crate) fn needs_object(self) -> bool {
        !matches!(self, Self::Create | Self::MoveFrom(_))
    }
}

/// A record that a transaction changes.
#[derive(Clone, Copy, Debug)]
pub struct Member {
    /// The record's index.
    pub record: u8,
    pub action: Action,
    /// The records that it depends on after the change, as a bit mask. Those in the same write set
    /// are changed first.
    pub dependencies: u8,
}

/// One transaction of a case.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The write set, in the order in which it is executed.
    pub members: Vec<Member>,
    /// The indices of the records that the plan reads but does not change.
    pub reads: Vec<u8>,
    /// The records of which it reads only attributes that no update changes, such as the id.
    pub identity_reads: Vec<u8>,
    /// The maximum number of invocations that apply it, concurrently or one after another.
    pub invocations: u8,
    /// Whether it may be planned at any time, from the records at that moment. Otherwise it is
    /// planned from the initial state.
    pub late: bool,
}

impl Plan {
    pub(crate) fn member(&self, record: u8) -> Option<&Member> {
        self.members.iter().find(|member| member.record == record)
    }

    pub(crate) fn deleted(&self) -> u8 {
        self.members
            .iter()
            .filter(|member| member.action.deletes())
            .fold(0, |mask, member| mask | 1 << member.record)
    }
}

/// A scenario whose every interleaving is explored.
#[derive(Clone, Debug)]
pub struct Case {
    /// Its name in reports, in tests and on the command line.
    pub name: &'static str,
    /// A description of what the case demonstrates.
    pub about: &'static str,
    pub plans: Vec<Plan>,
    /// The records that hold an object initially, as a bit mask.
    pub existing: u8,
    /// Whether the provider can find the object of a create by its request token.
    pub tokens: bool,
    /// Whether objects have unique names, by which an interrupted create is looked up.
    pub names: bool,
    /// Two records that are addresses of one object, before and after a rename. A plan that creates
    /// either finds the other by the aliases in its claim.
    pub renamed: Option<[u8; 2]>,
    /// Which faults may happen, and how often.
    pub faults: Faults,
}

impl Case {
    /// The other address of a renamed record's object.
    pub(crate) fn namesake(&self, record: u8) -> Option<u8> {
        let pair = self.renamed.filter(|pair| pair.contains(&record))?;
        pair.into_iter().find(|other| *other != record)
    }

    pub(crate) fn initial(&self) -> State {
        let mut records = [Record::default(); RECORDS];
        let mut world = [NEVER; OBJECTS];
        let mut writes = [0; RECORDS];
        let mut revisions = [0; RECORDS];
        for record in (0..RECORDS).filter(|record| self.existing & 1 << record != 0) {
            records[record] = Record {
                write_id: 1,
                revision: 1,
                object: Some(Object { identity: record as u8, value: ORIGINAL, dependencies: 0 }),
                ..Record::default()
            };
            world[record] = ORIGINAL;
            writes[record] = 1;
            revisions[record] = 1;
        }
        let mut state = State {
            records,
            transactions: [Transaction::default(); TRANSACTIONS],
            strays: [0; RECORDS],
            world,
            interfered: 0,
            planned: [Planned::default(); TRANSACTIONS],
            invocations: [Invocation::UNBORN; INVOCATIONS],
            delayed: [None; 2],
            faults: self.faults,
            record_writes: writes,
            revisions,
            transaction_writes: [0; TRANSACTIONS],
            seen_free: 0,
            lookalikes: 0,
            reads_held: 0,
            changes: [0; RECORDS],
            changed: [[0; RECORDS]; PLANS],
        };
        for (index, _) in self.plans.iter().enumerate().filter(|(_, plan)| !plan.late) {
            state.planned[index] = planned_now(&state);
        }
        state
    }
}

/// Makes a plan from the current state.
pub(crate) fn planned_now(state: &State) -> Planned {
    let mut planned = Planned { made: true, changes: state.changes, ..Planned::default() };
    for (record, body) in state.records.iter().enumerate() {
        planned.revision[record] = body.revision;
        // Planning refreshes the resource, so the plan depends on the remote object and not on its
        // recorded value.
        planned.object[record] = body
            .object
            .map(|object| Object { value: state.world[object.identity as usize], ..object });
    }
    planned
}
