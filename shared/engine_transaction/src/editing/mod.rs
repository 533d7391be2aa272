//! State edits that need no provider, such as moving an instance to another address.
//!
//! An edit runs as a transaction, with the same claims, journal and commit as an apply, so the two
//! never collide. Edits are computed from the records, and computed again once those are claimed.
//! Both results must be equal.

mod claims;
mod dependencies;
mod error;
mod execution;
mod forgetting;
mod marking;
mod moving;
mod provider_replacement;
mod recording;
mod restoring;
mod selection;

pub use error::EditError;
pub use forgetting::forget;
pub use marking::{taint, untaint};
pub use moving::{Relocation, relocate};
pub use provider_replacement::replace_provider;
pub use recording::record_import;
pub use restoring::restore;
pub use selection::{identifier, select};

use engine_model::address_prefix::AddressPrefix;
use engine_model::object::StoredObject;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{AbsoluteResource, ProviderAddress, ResourceInstance};

/// A change to the record of one instance.
#[derive(Clone, Debug, PartialEq)]
pub enum Edit {
    /// Moves all its objects to another address.
    Move(ResourceInstance),
    /// Removes the instance without deleting its remote objects.
    Forget,
    /// Taints the current object.
    Taint,
    /// Untaints the current object.
    Untaint,
    /// Assigns the objects of one provider to another.
    ReplaceProvider { from: ProviderAddress, to: ProviderAddress },
    /// Records an existing remote object for an instance that has none.
    Import(Box<StoredObject>),
}

/// Edits of one estate, by instance.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Edits {
    by_instance: BTreeMap<ResourceInstance, Edit>,
    /// Resources that are edited as a whole. Their set of instances must not change during the
    /// edit.
    whole: BTreeSet<AbsoluteResource>,
    /// The resource or module instance that is moved as a whole.
    vacated: Option<AddressPrefix>,
    restoration: restoring::Restoration,
}

impl Edits {
    /// Whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.by_instance.is_empty() && self.restoration.is_empty()
    }

    /// Whether a crash can leave some records edited, and others not.
    fn can_end_halfway(&self) -> bool {
        self.by_instance.len() > 1 || !self.restoration.is_empty()
    }

    fn add(&mut self, address: ResourceInstance, edit: Edit) {
        self.by_instance.insert(address, edit);
    }

    fn single(address: ResourceInstance, edit: Edit) -> Edits {
        Edits { by_instance: [(address, edit)].into(), ..Edits::default() }
    }
}
