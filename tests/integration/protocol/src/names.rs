//! Objects with unique names: other people create them too, and an interrupted create is looked up
//! by its name.
//!
//! An object's name is the record that it was made for. The model has no time, so it omits the
//! rules about slow types, creation times and late resumes, each of which only turns an adoption
//! into a doubt.

use crate::case::Call;
use crate::model::Model;
use crate::rules::{Invariant, Mutation};
use crate::state::{
    FOREIGN, GONE, NEVER, OBJECTS, PLANS, State, created_object, foreign_object, home, value_of,
};

/// The result of looking for the object of an interrupted create.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lookup {
    Absent,
    Adopt(u8),
    Doubt,
}

/// The object that has the name of `record`.
pub(crate) fn holder_of_name(state: &State, record: u8) -> Option<u8> {
    (0..OBJECTS as u8).find(|&object| {
        home(object) == record && ![NEVER, GONE].contains(&state.world[object as usize])
    })
}

/// Another user creates an object. It is a *lookalike* if it equals the object that a plan would
/// create after seeing that the name was free.
pub(crate) fn create_foreign(state: &mut State, record: u8, value: u8) {
    let object = foreign_object(record);
    state.world[object as usize] = value;
    let is_planned_by = |plan: u8| {
        value == value_of(plan) && state.seen_free & 1 << created_object(plan, record) != 0
    };
    if (0..PLANS as u8).any(is_planned_by) {
        state.lookalikes |= 1 << object;
    }
}

/// Checks that a transaction may update or delete an object.
pub(crate) fn check_owner(state: &State, object: u8) -> Result<(), Invariant> {
    if object == foreign_object(home(object)) && state.lookalikes & 1 << object == 0 {
        Err(Invariant::NotOurs)
    } else {
        Ok(())
    }
}

impl Model {
    /// The records and values for which another user may create an object now.
    pub(crate) fn foreign_creates(&self, state: &State) -> Vec<(u8, u8)> {
        let mut creates = Vec::new();
        for (number, plan) in self.case.plans.iter().enumerate() {
            for member in &plan.members {
                let is_free = holder_of_name(state, member.record).is_none()
                    && state.world[foreign_object(member.record) as usize] == NEVER;
                if is_free && member.action.calls().contains(&Call::Create) {
                    creates.push((member.record, value_of(number as u8)));
                    creates.push((member.record, FOREIGN));
                }
            }
        }
        creates.sort_unstable();
        creates.dedup();
        creates
    }

    /// The check before a create. The name may be used to find the object later only if no object
    /// has it yet.
    pub(crate) fn take_name_as_key(&self, state: &mut State, plan: u8, record: u8) -> bool {
        if !self.case.names {
            return false;
        }
        let is_free = holder_of_name(state, record).is_none();
        if is_free {
            state.seen_free |= 1 << created_object(plan, record);
        }
        is_free || self.without(Mutation::SkipNameCheck)
    }

    /// The adoption rule: the object that has the name is adopted only if it has the planned value.
    pub(crate) fn look_up_name(&self, state: &State, plan: u8, record: u8) -> Lookup {
        let Some(object) = holder_of_name(state, record) else { return Lookup::Absent };
        let is_as_planned = state.world[object as usize] == value_of(plan);
        if is_as_planned || self.without(Mutation::AdoptByName) {
            Lookup::Adopt(object)
        } else {
            Lookup::Doubt
        }
    }
}
