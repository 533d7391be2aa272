//! Finds the parts of the caller's identity that reach a plan's changes.
//!
//! The read set names the attributes that changes read. It has none for a data source that is read whole, as in
//! `data.aws_caller_identity.this[*].account_id`, so the planned values decide in that case.

use super::substitution::text;
use super::{CALLER_IDENTITY, CALLER_SOURCES, FIXED_SESSION, SESSION_CONTEXT};
use engine::plan::changes::Action;
use engine::plan::reads::LookedAt;
use engine::saved_plan::SavedPlan;
use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeSet, HashMap};
use values::address::{ModuleInstance, ResourceInstance, ResourceMode};
use values::{Path, Value};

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

    fn label(&self, attribute: &str) -> String {
        format!("{}.{attribute}", self.address)
    }
}

/// How one plan uses identities.
pub(super) struct Usage<'p> {
    saved: &'p SavedPlan,
    pub(super) reads: Vec<IdentityRead<'p>>,
    /// The modules with a session context among `reads`, and the ARNs that those were given.
    context_modules: BTreeSet<&'p ModuleInstance>,
    context_arns: BTreeSet<&'p str>,
    /// All strings that the changes set, one per line.
    changed_strings: OnceCell<String>,
    /// Many modules read the same identity, and each value is searched for once.
    searches: RefCell<HashMap<&'p str, bool>>,
}

impl<'p> Usage<'p> {
    pub(super) fn of(saved: &'p SavedPlan) -> Usage<'p> {
        let is_identity = |address: &ResourceInstance| {
            let ty = &*address.resource.ty;
            address.resource.mode == ResourceMode::Data
                && (ty == SESSION_CONTEXT || CALLER_SOURCES.iter().any(|source| source.ty == ty))
        };
        let members = saved.read_set.iter().chain(&saved.write_set);
        let reads = members.filter(|(address, _)| is_identity(address)).map(|(address, member)| {
            let object = saved.plan.refreshed.get(address).and_then(|read| read.current.as_ref());
            IdentityRead {
                address,
                looked_at: &member.looked_at,
                value: object.map(|it| &it.value),
            }
        });
        let reads: Vec<_> = reads.collect();
        let contexts = || reads.iter().filter(|read| read.ty() == SESSION_CONTEXT);
        Usage {
            saved,
            context_modules: contexts().map(|read| &read.address.module).collect(),
            context_arns: contexts().filter_map(|read| read.text("arn")).collect(),
            reads,
            changed_strings: OnceCell::new(),
            searches: RefCell::default(),
        }
    }

    /// Those of the attributes that reach a change, as `ADDRESS.ATTRIBUTE`.
    pub(super) fn reached(&self, reads: &[&IdentityRead<'p>], attributes: &[&str]) -> Vec<String> {
        self.find(reads, attributes, |read, attribute| {
            let feeds_context = attribute == "arn"
                && read.ty() == CALLER_IDENTITY
                && read.looked_at.is_whole()
                && read.text("arn").is_some_and(|arn| self.context_arns.contains(arn));
            feeds_context || read.names(attribute)
        })
    }

    /// The attributes through which the session's name reaches a change. A session context removes the name from the caller's
    /// ARN, so an ARN that is read next to one counts only if a change contains it.
    pub(super) fn session_name_reached(&self, reads: &[&IdentityRead<'p>]) -> Vec<String> {
        self.find(reads, &["arn", "user_id", "session_name"], |read, attribute| {
            let feeds_context = attribute == "arn"
                && read.ty() == CALLER_IDENTITY
                && self.context_modules.contains(&read.address.module);
            read.names(attribute) && !feeds_context && !read.only_configures()
        })
    }

    /// The attributes that `is_read` selects or, if there are none, those whose value a change contains.
    fn find(
        &self,
        reads: &[&IdentityRead<'p>],
        attributes: &[&str],
        is_read: impl Fn(&IdentityRead<'p>, &str) -> bool,
    ) -> Vec<String> {
        let select = |is_selected: &dyn Fn(&IdentityRead<'p>, &str) -> bool| -> Vec<String> {
            let pairs = reads.iter().flat_map(|read| attributes.iter().map(move |it| (*read, *it)));
            let selected = pairs.filter(|(read, attribute)| is_selected(read, attribute));
            selected.map(|(read, attribute)| read.label(attribute)).collect()
        };
        let found = select(&is_read);
        if !found.is_empty() {
            return found;
        }
        select(&|read, attribute| read.text(attribute).is_some_and(|it| self.is_in_change(it)))
    }

    fn is_in_change(&self, text: &'p str) -> bool {
        let strings = self.changed_strings.get_or_init(|| {
            let actions = self.saved.plan.changes.actions.all.iter().map(|action| &action.config);
            let changes = planned_values(self.saved, |action| action != Action::NoOp);
            strings(changes.chain(actions)).collect::<Vec<_>>().join("\n")
        });
        let mut searches = self.searches.borrow_mut();
        *searches.entry(text).or_insert_with(|| !text.is_empty() && strings.contains(text))
    }
}

/// Whether the apply's session must really have the name that the configuration sees: a change uses the name, or an unchanged
/// object has it, such as a key whose policy admits only that session.
pub fn needs_fixed_session(saved: &SavedPlan) -> bool {
    let usage = Usage::of(saved);
    let is_substituted = |read: &&IdentityRead<'_>| {
        read.is_deferred() || read.text("arn").is_some_and(|arn| arn.ends_with(FIXED_SESSION))
    };
    let reads: Vec<_> = usage.reads.iter().filter(is_substituted).collect();
    let deleted = saved.plan.changes.resources.iter().filter(|it| it.action == Action::Delete);
    let deleted = deleted.filter(|it| it.address.resource.mode == ResourceMode::Managed);
    let objects = planned_values(saved, |_| true).chain(deleted.map(|change| &change.before));
    !usage.session_name_reached(&reads).is_empty()
        || strings(objects).any(|text| text.contains(FIXED_SESSION))
}

/// The planned values of the changes with the wanted actions, except for the identity's own data sources.
fn planned_values(
    saved: &SavedPlan,
    is_wanted: impl Fn(Action) -> bool,
) -> impl Iterator<Item = &Value> {
    let changes = saved.plan.changes.resources.iter().filter(move |change| {
        let is_identity = matches!(&*change.address.resource.ty, CALLER_IDENTITY | SESSION_CONTEXT);
        is_wanted(change.action) && !is_identity
    });
    changes.map(|change| &change.after)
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
