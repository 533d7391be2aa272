//! Gives an imported object the planned values of the arguments that its provider cannot read.
//!
//! An import leaves arguments such as `force_destroy` unset, or guesses them, as with
//! `skip_final_snapshot`. No schema says which they are. So the object is read again with the
//! planned values in place: the provider overwrites all that it can read.

use super::{PlannedObject, write_only};
use crate::applying::lookup::with_attributes;
use crate::applying::settling::Settling;
use crate::applying::zero_values::is_zero_value;
use engine_evaluate::change_rules::without_unknowns;
use engine_model::object::Object;
use language::diagnostics::Diagnostic;
use std::sync::Arc;
use values::{Kind, Value};

/// Which imported values are replaced before the second read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Seeding {
    /// Replace text and collections too, so that the provider keeps the planned form of an
    /// equivalent value.
    Everything,
    /// Replace only blank values, booleans and numbers. A user may adopt an object with another
    /// name, and the provider needs that name to read it.
    KeepingNames,
}

pub(super) struct Reread {
    /// The object as it was read again, without sensitivity marks and write-only values.
    pub(super) object: Object,
    /// The arguments that have their planned values although the import found none, with the blank
    /// values that it found.
    pub(super) unread: Vec<(Arc<str>, Value)>,
}

impl Settling<'_> {
    pub(super) async fn read_as_planned(
        &self,
        imported: &Object,
        create: &PlannedObject,
        seeding: Seeding,
    ) -> Result<Reread, Vec<Diagnostic>> {
        let conceal = |value: &Value| write_only::conceal(&create.config, value, self.schema);
        let first = conceal(&imported.value);
        let seeds: Vec<_> = first
            .as_map()
            .into_iter()
            .flatten()
            .filter_map(|(name, read)| Some((name, read, self.seed(name, read, create, seeding)?)))
            .collect();
        let value =
            with_attributes(&first, seeds.iter().map(|(name, _, seed)| (&***name, seed.clone())));
        let mut object = Object { value: conceal(&value), ..imported.clone() };
        if seeds.is_empty() {
            return Ok(Reread { object, unread: Vec::new() });
        }
        let again = self.read_quietly(&object).await.map_err(|f| self.diagnostics(f))?;
        let is_same =
            |again: &Object| again.value.unmark_deep().attribute("id") == first.attribute("id");
        let again = again.filter(is_same).ok_or_else(|| vec![self.not_found_again()])?;
        object = Object { value: conceal(&again.value), ..again };
        let unread = seeds
            .into_iter()
            .filter(|(name, read, seed)| {
                let is_kept = object.value.attribute(name).as_ref() == Some(seed);
                is_kept && is_zero_value(read) && !is_zero_value(seed) && &***name != "timeouts"
            })
            .map(|(name, read, _)| (name.clone(), read.clone()))
            .collect();
        Ok(Reread { object, unread })
    }

    /// The planned value to put in place of the one that was `read`.
    fn seed(
        &self,
        name: &str,
        read: &Value,
        create: &PlannedObject,
        seeding: Seeding,
    ) -> Option<Value> {
        let config = create.config.attribute(name)?;
        let planned = create.planned.attribute(name)?;
        let attribute = self.schema.block.attributes.get(name);
        let is_left_to_provider =
            attribute.is_some_and(|a| a.computed && (!a.optional || planned.is_null()));
        let is_replaceable = is_zero_value(read)
            || matches!(read.kind(), Kind::Bool(_) | Kind::Number(_))
            || seeding == Seeding::Everything && !is_zero_value(&planned);
        let is_usable = config.is_wholly_known() && planned.is_known() && !is_left_to_provider;
        let seed = without_unknowns(&planned);
        (is_usable && is_replaceable && seed != *read).then_some(seed)
    }

    fn not_found_again(&self) -> Diagnostic {
        let detail = format!(
            "The provider found an object for {}, but not when it read it again with the configured arguments. Check that the object still exists, and that it is the one that the configuration describes.",
            self.address
        );
        Diagnostic::error("The object cannot be read", detail).for_address(self.address.to_string())
    }
}
