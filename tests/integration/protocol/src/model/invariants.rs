//! Invariants over whole states. Individual steps check the others.

use super::{Model, refers_to};
use crate::rules::Invariant;
use crate::state::{GONE, NEVER, OBJECTS, PLANS, RECORDS, State, foreign_object, home};

/// No two records hold the same object. The source of a move does not count once the target names
/// it.
pub(crate) fn one_record_per_object(state: &State) -> Result<(), Invariant> {
    for (key, record) in state.records.iter().enumerate() {
        let Some(object) = record.object else { continue };
        for (other_key, other) in state.records.iter().enumerate().skip(key + 1) {
            let is_same = other.object.is_some_and(|other| other.identity == object.identity);
            let void = other.moved_from == Some((key as u8, record.revision))
                || record.moved_from == Some((other_key as u8, other.revision));
            if is_same && !void {
                return Err(Invariant::TwoRecords);
            }
        }
    }
    Ok(())
}

/// The transactions that changed something have a serial order in which each would have read the
/// same values.
pub(crate) fn serializable(model: &Model, state: &State) -> Result<(), Invariant> {
    let mut before = [[false; PLANS]; PLANS];
    let effective = |plan: usize| state.changed[plan].iter().any(|&change| change != 0);
    for reader in (0..PLANS).filter(|&plan| effective(plan)) {
        for writer in (0..PLANS).filter(|&plan| plan != reader && effective(plan)) {
            let replaced = model.plans[reader].identity_reads.iter().filter(|&&read| {
                model.plans[writer].member(read).is_some_and(|member| !member.action.keeps_object())
            });
            for &read in model.plans[reader].reads.iter().chain(replaced) {
                match state.changed[writer][read as usize] {
                    0 => {}
                    change if change > state.planned[reader].changes[read as usize] => {
                        before[reader][writer] = true
                    }
                    _ => before[writer][reader] = true,
                }
            }
            for record in 0..RECORDS {
                let reader_change = state.changed[reader][record];
                let other = state.changed[writer][record];
                if reader_change != 0 && other != 0 {
                    before[reader.min(writer)][reader.max(writer)] |=
                        (reader_change < other) == (reader < writer);
                    before[reader.max(writer)][reader.min(writer)] |=
                        (reader_change < other) != (reader < writer);
                }
            }
        }
    }
    for middle in 0..PLANS {
        for from in 0..PLANS {
            for to in 0..PLANS {
                before[from][to] |= before[from][middle] && before[middle][to];
            }
        }
    }
    if (0..PLANS).any(|plan| before[plan][plan]) { Err(Invariant::Serializable) } else { Ok(()) }
}

/// In a final state, after a probe has visited every record, no object is lost and none refers to a
/// deleted one.
pub(crate) fn settled(model: &Model, state: &State) -> Result<(), Invariant> {
    for identity in 0..OBJECTS {
        let value = state.world[identity];
        let interfered = state.interfered & 1 << identity != 0;
        let holder = state.records.iter().position(|record| {
            record.object.is_some_and(|object| object.identity as usize == identity)
        });
        let exists = value != NEVER && value != GONE;
        let noted = |record: usize| state.records[record].doubt || state.strays[record] != 0;
        match holder {
            Some(record) => {
                let recorded = state.records[record].object.map(|object| object.value);
                if recorded != Some(value) && !interfered && !noted(record) {
                    return Err(Invariant::ResultLost);
                }
            }
            None if identity as u8 == foreign_object(home(identity as u8)) => {}
            None if exists && !noted(home(identity as u8) as usize) => {
                return Err(Invariant::ResultLost);
            }
            None => {}
        }
    }
    for deleted in 0..RECORDS {
        let by_transaction = (0..PLANS).any(|plan| {
            state.changed[plan][deleted] != 0
                && model.plans[plan]
                    .member(deleted as u8)
                    .is_some_and(|member| member.action.deletes())
        });
        if by_transaction
            && state.records[deleted].object.is_none()
            && state.records.iter().any(|record| refers_to(record, 1 << deleted))
        {
            return Err(Invariant::Dangling);
        }
    }
    Ok(())
}
