//! Finds the parts of the caller's identity that reach a plan's changes.
//!
//! The read set names the attributes that changes read, but an expression may discard them, as
//! `coalesce` does. It names none for a data source that is read whole, as in
//! `data.aws_caller_identity.this[*].account_id`. So the planned values count as well.

use super::caller_sources::CALLER_SOURCES;
use super::substitution::text;
use super::{CALLER_IDENTITY, FIXED_SESSION, SESSION_CONTEXT};
use engine_model::plan::changes::Action;
use engine_model::plan::reads::LookedAt;
use engine_model::saved_plan::SavedPlan;
use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeSet, HashMap};
use values::address::{ModuleInstance, ResourceInstance, ResourceMode};
use values::{Path, Value};

/// The attributes that contain the name of the caller's session.
pub(super) const SESSION_ATTRIBUTES: [&str; 3] = ["arn", "user_id", "session_name"];

/// A data source that reports an identity, and that a change depends on.
pub(super) struct IdentityRead<'p> {
    pub(super) address: &'p ResourceInstance,
    looked_at: &'p LookedAt,
    /// `None` if it is not read until the apply.
    value: Option<&'p Value>,
}

impl<'p> IdentityRead<'p> {
    pub(super) fn ty(&self) -> &'p str {
        &self.address.resource.ty
    }

    pub(super) fn is_deferred(&self) -> bool {
        self.value.is_none()
    }

    pub(super) fn text(&self, attribute: &str) -> Option<&'p str> {
        text(self.value?, attribute)
    }

    /// Whether only provider blocks and ephemeral values use it.
    pub(super) fn only_configures(&self) -> bool {
        matches!(self.looked_at, LookedAt::Configuring(_))
    }

    /// Whether the read set names the attribute.
    fn names(&self, attribute: &str) -> bool {
        let path = Path::attribute(attribute);
        match self.looked_at {
            LookedAt::Whole => false,
            LookedAt::Paths(reads) => reads.iter().any(|read| read.path == path),
            LookedAt::Configuring(paths) => paths.contains(&path),
        }
    }

    /// Whether the attribute is read, by its name or with the whole data source.
    fn covers(&self, attribute: &str) -> bool {
        let is_whole = match self.looked_at {
            LookedAt::Configuring(paths) => paths.iter().any(Path::is_root),
            other => other.is_whole(),
        };
        is_whole || self.names(attribute)
    }
}

/// Attributes that a plan uses, as `ADDRESS.ATTRIBUTE`.
pub(super) struct Uses {
    /// The attributes whose values reach a change.
    pub(super) reaching: Vec<String>,
    /// The attributes that are read by name, whether or not they reach a change.
    pub(super) read: Vec<String>,
}

/// The part of a plan whose uses count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum User {
    Changes,
    /// The outputs that change. Another estate may grant access with one.
    Outputs,
}

/// How one plan uses identities.
pub(super) struct Usage<'p> {
    saved: &'p SavedPlan,
    pub(super) user: User,
    pub(super) reads: Vec<IdentityRead<'p>>,
    /// The modules with a session context among `reads`.
    context_modules: BTreeSet<&'p ModuleInstance>,
    /// All strings that the changes set, one per line.
    changed_strings: OnceCell<String>,
    /// Many modules read the same identity, and each value is searched for once.
    searches: RefCell<HashMap<&'p str, bool>>,
}

impl<'p> Usage<'p> {
    pub(super) fn from_plan(saved: &'p SavedPlan) -> Usage<'p> {
        let members = saved
            .read_set
            .iter()
            .chain(&saved.write_set)
            .map(|(address, member)| (address, &member.looked_at));
        Usage::new(saved, User::Changes, members)
    }

    /// The read set does not cover outputs, so every identity that the plan has read counts.
    pub(super) fn for_outputs(saved: &'p SavedPlan) -> Usage<'p> {
        static WHOLE: LookedAt = LookedAt::Whole;
        Usage::new(
            saved,
            User::Outputs,
            saved.plan.refreshed.keys().map(|address| (address, &WHOLE)),
        )
    }

    fn new(
        saved: &'p SavedPlan,
        user: User,
        members: impl Iterator<Item = (&'p ResourceInstance, &'p LookedAt)>,
    ) -> Usage<'p> {
        let reads: Vec<_> = members
            .filter(|(address, _)| is_identity(address))
            .map(|(address, looked_at)| {
                let object =
                    saved.plan.refreshed.get(address).and_then(|read| read.current.as_ref());
                IdentityRead { address, looked_at, value: object.map(|object| &object.value) }
            })
            .collect();
        let contexts = reads.iter().filter(|read| read.ty() == SESSION_CONTEXT);
        Usage {
            saved,
            user,
            context_modules: contexts.map(|read| &read.address.module).collect(),
            reads,
            changed_strings: OnceCell::new(),
            searches: RefCell::default(),
        }
    }

    /// The uses of attributes with real values. One reaches a change if the change contains its
    /// value.
    pub(super) fn value_uses(&self, reads: &[&IdentityRead<'p>], attributes: &[&str]) -> Uses {
        Uses {
            reaching: select(reads, attributes, |read, attribute| {
                read.covers(attribute)
                    && read.text(attribute).is_some_and(|text| self.is_in_change(text))
            }),
            read: select(reads, attributes, IdentityRead::names),
        }
    }

    /// The uses of attributes that contain a placeholder. One also counts as reaching a change if
    /// an unknown value may hide it.
    pub(super) fn placeholder_uses(
        &self,
        reads: &[&IdentityRead<'p>],
        attributes: &[&str],
        placeholder: &'static str,
    ) -> Uses {
        // A session context removes the session's name from the caller's ARN.
        let is_named = |read: &IdentityRead<'p>, attribute: &str| {
            let feeds_context = attribute == "arn"
                && read.ty() == CALLER_IDENTITY
                && self.context_modules.contains(&read.address.module);
            read.names(attribute) && !feeds_context
        };
        let read = select(reads, attributes, is_named);
        let reaching = if !reads.is_empty() && self.is_in_change(placeholder) {
            if read.is_empty() {
                select(reads, attributes, |read, attribute| {
                    read.covers(attribute) && read.text(attribute).is_some()
                })
            } else {
                read.clone()
            }
        } else if !read.is_empty() && !self.changed_values().all(Value::is_wholly_known) {
            select(reads, attributes, |read, attribute| {
                is_named(read, attribute) && !read.only_configures()
            })
        } else {
            Vec::new()
        };
        Uses { reaching, read }
    }

    fn is_in_change(&self, text: &'p str) -> bool {
        let strings = self
            .changed_strings
            .get_or_init(|| strings(self.changed_values()).collect::<Vec<_>>().join("\n"));
        let mut searches = self.searches.borrow_mut();
        *searches.entry(text).or_insert_with(|| !text.is_empty() && strings.contains(text))
    }

    /// The planned values of the changes and the arguments of actions, except for the identity's
    /// own data sources; or the changed outputs.
    fn changed_values(&self) -> impl Iterator<Item = &'p Value> {
        let changes = &self.saved.plan.changes;
        let changed = changes
            .resources
            .iter()
            .filter(|change| change.action != Action::NoOp && !is_identity(&change.address));
        let arguments = changes.actions.all.iter().map(|action| &action.config);
        let outputs = changes.outputs.values().filter(|output| output.action != Action::NoOp);
        let values: Vec<_> = match self.user {
            User::Changes => changed.map(|change| &change.after).chain(arguments).collect(),
            User::Outputs => outputs.map(|output| &output.after).collect(),
        };
        values.into_iter()
    }
}

/// Whether the apply's session must really have the name that the configuration sees: a change
/// reads the name, or an object has it, such as a key whose policy admits only that session.
pub fn needs_fixed_session(saved: &SavedPlan) -> bool {
    let reads_name = |read: &IdentityRead<'_>| {
        let is_substituted = read.text("arn").is_none_or(|arn| arn.ends_with(FIXED_SESSION));
        read.ty() == CALLER_IDENTITY
            && is_substituted
            && SESSION_ATTRIBUTES.iter().any(|attribute| read.covers(attribute))
    };
    let managed = saved
        .plan
        .changes
        .resources
        .iter()
        .filter(|change| change.address.resource.mode == ResourceMode::Managed);
    let objects = managed.flat_map(|change| [&change.before, &change.after]);
    Usage::from_plan(saved).reads.iter().any(reads_name)
        || strings(objects).any(|text| text.contains(FIXED_SESSION))
}

fn is_identity(address: &ResourceInstance) -> bool {
    let ty = &*address.resource.ty;
    address.resource.mode == ResourceMode::Data
        && (ty == SESSION_CONTEXT || CALLER_SOURCES.iter().any(|source| source.ty == ty))
}

/// The selected attributes of the reads, as `ADDRESS.ATTRIBUTE`.
fn select<'p>(
    reads: &[&IdentityRead<'p>],
    attributes: &[&str],
    is_selected: impl Fn(&IdentityRead<'p>, &str) -> bool,
) -> Vec<String> {
    let selected = reads
        .iter()
        .flat_map(|read| attributes.iter().map(move |attribute| (*read, *attribute)))
        .filter(|(read, attribute)| is_selected(read, attribute));
    selected.map(|(read, attribute)| format!("{}.{attribute}", read.address)).collect()
}

/// The known strings in the values, at any depth.
pub(super) fn strings<'v>(
    values: impl IntoIterator<Item = &'v Value>,
) -> impl Iterator<Item = &'v str> {
    let mut pending: Vec<&Value> = values.into_iter().collect();
    std::iter::from_fn(move || {
        loop {
            let value = pending.pop()?;
            if let Some(text) = value.as_str() {
                return Some(text);
            }
            pending.extend(value.as_slice().into_iter().flatten());
            pending.extend(value.as_map().into_iter().flat_map(|map| map.values()));
        }
    })
}
