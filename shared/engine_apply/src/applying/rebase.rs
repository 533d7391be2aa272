//! Starts the updates of a validated plan from the objects as they are now.
//!
//! Many providers send the whole object with an update. A value under `ignore_changes`, or one that
//! the configuration does not set, may have changed since the plan without refusing it. An update
//! from the object that the plan read would then write the old value back.

use engine_evaluate::change_rules::{Untouched, changed_unset_paths, ignore_changes};
use engine_model::object::Object;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::saved_plan::configurable_attributes;
use engine_model::unset::is_empty;
use engine_model::value_paths::restore_path;
use values::schema::Block;
use values::{Path, PathStep, Value};

/// The values that one update takes from a fresh read. There is always at least one.
pub(super) struct Rebase<'a> {
    schema: &'a Block,
    change: &'a ResourceInstanceChange,
    fresh: &'a Object,
    /// The paths under `ignore_changes` that have changed. Their fresh values are always used.
    ignored: Vec<Path>,
    /// The unset paths that have changed, and how the saved update treats them. Computed-only
    /// attributes are included, because a provider may derive them from the other values.
    unset: Vec<(Path, Untouched)>,
}

impl<'a> Rebase<'a> {
    /// `None` if no ignored or unset argument has changed.
    pub(super) fn new(
        schema: &'a Block,
        change: &'a ResourceInstanceChange,
        config: &Value,
        ignored: &[Path],
        fresh: &'a Object,
    ) -> Option<Rebase<'a>> {
        let old = change.before.unmark_deep();
        let new = fresh.value.unmark_deep();
        let has_changed =
            |path: &&Path| ignore_changes(&new, &old, std::slice::from_ref(*path)) != old;
        let ignored: Vec<Path> = ignored.iter().filter(has_changed).cloned().collect();
        let ty = &change.address.resource.ty;
        let unset = changed_unset_paths(ty, schema, config, &old, &new)
            .into_iter()
            .filter(|path| !ignored.iter().any(|other| path.starts_with(other)));
        let unset = unset
            .filter_map(|path| {
                let untouched = Untouched::at(&path, &old, &change.after)?;
                Some((path, untouched))
            })
            .collect();
        Rebase { schema, change, fresh, ignored, unset }.with_matching_entity_tag().if_needed()
    }

    /// If an argument keeps an outdated value, so do the computed-only attributes. A new entity tag
    /// beside an old value would hide the difference from a provider with conditional reads.
    fn with_matching_entity_tag(mut self) -> Self {
        if self.keeps_outdated_argument() {
            let old = self.arguments_of(&self.change.before);
            let new = self.arguments_of(&self.fresh.value);
            self.unset.retain(|(path, _)| path.get(&old) != path.get(&new));
        }
        self
    }

    /// If only computed-only attributes have changed, the plan's are used: a provider may rely on a
    /// revision or an entity tag to detect a concurrent change.
    fn if_needed(self) -> Option<Self> {
        let old = self.arguments_of(&self.change.before);
        let new = self.arguments_of(&self.prior_value());
        (old != new).then_some(self)
    }

    fn arguments_of(&self, object: &Value) -> Value {
        configurable_attributes(self.schema, &object.unmark_deep())
    }

    fn keeps_outdated_argument(&self) -> bool {
        self.arguments_of(&self.prior_value()) != self.arguments_of(&self.fresh.value)
    }

    /// The object that the update starts from. `seen` is the one that the plan read.
    pub(super) fn prior(&self, seen: &Object) -> Object {
        // Private data may hold an entity tag too.
        let object = if self.keeps_outdated_argument() { seen } else { self.fresh };
        Object { value: self.prior_value(), ..object.clone() }
    }

    /// Other differences, such as accepted drift, keep their planned values.
    fn prior_value(&self) -> Value {
        let fresh = &self.fresh.value;
        let value = ignore_changes(fresh, &self.change.before, &self.ignored);
        self.unset.iter().fold(value, |value, (path, _)| restore_path(&value, fresh, path))
    }

    /// The saved update's planned values, changed to those that the provider may plan from
    /// [`Rebase::prior`].
    pub(super) fn expected(&self, planned: &Value) -> Value {
        let mut expected = ignore_changes(planned, &self.change.after, &self.ignored);
        for path in &self.ignored {
            // A map that has lost its only key may be planned as null or as empty.
            let Some((PathStep::Key(_), map)) = path.0.split_last() else { continue };
            let map = Path(map.to_vec());
            if [&expected, planned]
                .iter()
                .all(|value| map.get(value).is_some_and(|entry| is_empty(&entry)))
            {
                expected = restore_path(&expected, planned, &map);
            }
        }
        self.unset
            .iter()
            .filter(|(_, untouched)| *untouched == Untouched::Kept)
            .fold(expected, |expected, (path, _)| restore_path(&expected, &self.fresh.value, path))
    }

    /// Whether the update still uses a fresh value for an argument that the configuration does not
    /// set. A retry could do without it.
    pub(super) fn can_narrow(&self) -> bool {
        !self.unset.is_empty()
    }

    /// The fresh values to try next, after the provider has planned an update that differs from the
    /// saved one. Drops those of the unset arguments that the provider did not carry over into its
    /// plan, or, if it carried all over, those of all unset arguments. Returns `None` if no fresh
    /// value is left.
    pub(super) fn narrowed(mut self, planned: &Value) -> Option<Self> {
        let count = self.unset.len();
        self.unset.retain(|(path, untouched)| {
            let now = Untouched::at(path, &self.fresh.value, planned);
            now == Some(Untouched::Kept) || now == Some(*untouched)
        });
        if self.unset.len() == count {
            self.unset.clear();
        }
        self.with_matching_entity_tag().if_needed()
    }
}
