//! The facts that a claim stores about its call, so that any run can settle the call without the
//! plan.

use super::fields::{CREATE, CreateIntent, DESTINATION};
use super::upgrade;
use super::{Claim, Destination, UnknownFields};
use serde_json::Value as Json;

/// The details of a call in flight.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CallDetails {
    /// `None` if it is unknown. A missing object then proves nothing.
    pub destination: Option<Destination>,
    /// Set for a create whose object can be looked up or listed.
    pub create: Option<CreateIntent>,
}

impl CallDetails {
    /// The value of [`Claim::stored_details`].
    pub fn to_stored(&self) -> Option<Json> {
        let mut fields = UnknownFields::new();
        DESTINATION.write(&mut fields, self.destination.as_ref());
        CREATE.write(&mut fields, self.create.as_ref());
        (!fields.is_empty()).then_some(Json::Object(fields))
    }
}

impl Claim {
    pub fn details(&self) -> CallDetails {
        let Some(stored) = &self.stored_details else { return CallDetails::default() };
        let declared = stored.as_object().map(|fields| CallDetails {
            destination: DESTINATION.read(fields),
            create: CREATE.read(fields),
        });
        let is_empty = stored.as_object().is_some_and(UnknownFields::is_empty);
        if let Some(details) =
            declared.filter(|details| is_empty || *details != CallDetails::default())
        {
            return details;
        }
        CallDetails { destination: None, create: Some(upgrade::intent_from_key(stored)) }
    }

    /// The intent of a create. It is empty if the claim has none.
    pub fn intent(&self) -> CreateIntent {
        self.details().create.unwrap_or_default()
    }

    /// Whether a provider can be asked for the object of this create, or for candidates.
    pub fn can_be_looked_up(&self) -> bool {
        self.token.is_some() || self.details().create.is_some()
    }

    /// Drops the create's values to make the claim smaller. Returns whether it had any.
    pub fn drop_intended_values(&mut self) -> bool {
        let mut details = self.details();
        let had_values = details.create.as_mut().is_some_and(|create| {
            create.existing = None;
            create.values.take().is_some()
        });
        if had_values {
            self.stored_details = details.to_stored();
        }
        had_values
    }
}
