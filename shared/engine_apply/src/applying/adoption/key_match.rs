//! Compares a listed object with the plan in the arguments that identify an object of its type.

use super::unreadable::Seeding;
use super::{Objection, PlannedObject};
use crate::applying::lookup::text;
use crate::applying::settling::Settling;
use crate::applying::zero_values::is_zero_value;
use engine_model::object::Object;

pub(super) enum KeyMatch {
    /// The objection is set if another argument contradicts the plan.
    Same(Option<Objection>),
    Other,
    /// The create has no such arguments, or the object lacks one, as a gateway does until it is
    /// attached.
    Undecided,
}

impl Settling<'_> {
    /// The provider decides which values mean the same, such as the protocols `6` and `tcp`: it
    /// keeps the planned form in a read, or plans no change.
    pub(super) async fn match_key(
        &self,
        object: &Object,
        create: &PlannedObject,
    ) -> Result<KeyMatch, Objection> {
        let names = self.identifying_arguments();
        if names.first().and_then(|name| text(&create.config, name)).is_none() {
            return Ok(KeyMatch::Undecided);
        }
        let reread = self.read_as_planned(object, create, Seeding::Everything).await;
        let reread = reread.map_err(Objection::Unchecked)?.object;
        let update = self.plan_update(&reread, &create.config).await?;
        let listed = object.value.unmark_deep();
        let differing = self.contradictions(&reread.value.unmark_deep(), create, &update.planned);
        let objection = (!differing.is_empty()).then_some(Objection::Contradicts(differing));
        let mut result = KeyMatch::Same(objection);
        for name in names {
            let Some(actual) = listed.attribute(name) else { continue };
            let Some(planned) = create.config.attribute(name) else { continue };
            let is_equivalent = reread.value.attribute(name) == update.planned.attribute(name);
            if is_equivalent || is_zero_value(&actual) && is_zero_value(&planned) {
                continue;
            }
            if !actual.is_null() && actual.as_str() != Some("") {
                return Ok(KeyMatch::Other);
            }
            result = KeyMatch::Undecided;
        }
        Ok(result)
    }
}
