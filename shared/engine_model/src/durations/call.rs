//! The facts about a planned provider call that its duration depends on.

use super::PlanFacts;
use super::estimate::SLOW;
use super::table::{self, Condition, Listing};
use super::waits::{self, WaitLimit};
use crate::durations::call_kind::CallKind;
use crate::durations::plan_facts::{differs, has, is_set};
use crate::plan::actions::ActionInvocation;
use crate::plan::changes::ResourceInstanceChange;
use crate::provider_facts::argument_at;
use crate::provider_facts::durations::parse;
use language::module::Configuration;
use language::syntax::ast::Body;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use values::Value;
use values::address::ProviderAddress;

/// Providers whose resources exist only in the state.
const WITHOUT_REMOTE_EFFECTS: [&str; 4] = ["null", "random", "time", "tls"];

/// The key under which SDKv2 puts a resource's timeouts, in nanoseconds, into its private data.
const SDK_TIMEOUTS: &str = "e2bfb730-ecaa-11e6-8f88-34363bc7c4c0";

/// The attribute name under which a call's duration is recorded for the object as a whole.
const WHOLE_OBJECT: &str = "*";

/// The attribute name under which tag-only updates are recorded, so that they have their own
/// history of durations. A type's other quick attributes get a `*` for the same reason.
const TAGS_ONLY: &str = "*tags";

/// The attribute name for deletes that match a conditional row of the table, so that they do not
/// make ordinary deletes look slow.
const CONDITIONAL_DELETE: &str = "*conditional";

/// The attributes that an update of tags alone may change. A change of `timeouts` is not sent to
/// the remote system.
const TAG_UPDATE_ATTRIBUTES: [&str; 3] = ["tags", "tags_all", "timeouts"];

/// Whether a provider's calls can change anything outside the record. An interrupted call that
/// cannot is simply made again.
pub fn has_remote_effects(provider: &ProviderAddress) -> bool {
    let is_official = matches!(&*provider.namespace, "hashicorp" | "opentofu");
    !(provider.is_builtin() || is_official && WITHOUT_REMOTE_EFFECTS.contains(&&*provider.ty))
}

/// One provider call of a plan, with the provisioners that run with it.
#[derive(Clone, Debug)]
pub struct PlannedCall {
    pub(super) address: String,
    /// The resource type or action type.
    pub(super) ty: Arc<str>,
    pub(crate) kind: CallKind,
    pub(super) work: Work,
}

/// What takes the time in a call.
#[derive(Clone, Debug)]
pub(super) enum Work {
    /// Nothing but a configured sleep, which may be zero. Interrupting it does no harm.
    Sleep(Duration),
    /// A remote system, or a provisioner.
    Remote(Box<RemoteWork>),
}

#[derive(Clone, Debug)]
pub(super) struct RemoteWork {
    /// The top-level attributes that the call sets or changes. Its duration is recorded under each.
    pub(super) attributes: BTreeSet<Arc<str>>,
    /// The address of the resource block, if provisioners run: their time says nothing about other
    /// resources of the type.
    pub(super) provisioned: Option<Arc<str>>,
    /// From the `timeouts` block.
    pub(super) configured_timeout: Option<Duration>,
    /// The provider's default timeout.
    pub(super) declared_timeout: Option<Duration>,
    pub(super) listing: Listing,
    pub(super) wait: Option<WaitLimit>,
    /// The table's estimate, if the call changes only tags and that is quick for its type.
    pub(super) tag_update: Option<Duration>,
}

impl PlannedCall {
    /// One call of a resource change. `provisioned` says whether provisioners run with it.
    pub fn for_change(
        change: &ResourceInstanceChange,
        kind: CallKind,
        provisioned: bool,
        configuration: &Configuration,
        facts: &PlanFacts,
    ) -> PlannedCall {
        let ty = change.address.resource.ty.clone();
        let object = if kind == CallKind::Delete { &change.before } else { &change.after };
        let is_remote = provisioned || has_remote_effects(&change.provider.provider);
        let work = match is_remote.then(|| attributes(change, kind)) {
            None => Work::Sleep(sleep(&ty, kind, object)),
            // Only sensitivity changes, which needs no call.
            Some(attributes) if attributes.is_empty() => Work::Sleep(Duration::ZERO),
            Some(attributes) => {
                let resource = change.address.config();
                let block = configuration.resource(&resource).map(|block| &*block.config);
                let listing = table::lookup(&ty, kind, |condition| match condition {
                    Condition::Sets(name) if kind == CallKind::Update => attributes.contains(name),
                    Condition::Sets(name) | Condition::Has(name) => {
                        has(object, name) && !is_computed(object, name, block)
                    }
                    Condition::PlanRemoves(removal) => facts.removes(removal),
                });
                let wait =
                    waits::longest(&ty, kind, object, |name| is_computed(object, name, block));
                let is_quick_update = kind == CallKind::Update
                    && wait.is_none()
                    && are_quick(&attributes, &listing, object, block);
                let tag_update = if is_quick_update { listing.tag_update } else { None };
                let attributes = match kind {
                    CallKind::Update if tag_update.is_some() => listing
                        .quick_attributes
                        .iter()
                        .filter(|name| attributes.contains(**name))
                        .map(|name| Arc::<str>::from(format!("*{name}")))
                        .chain([TAGS_ONLY.into()])
                        .collect(),
                    CallKind::Delete if listing.conditional.is_some() || wait.is_some() => {
                        [CONDITIONAL_DELETE.into()].into()
                    }
                    _ => attributes,
                };
                Work::Remote(Box::new(RemoteWork {
                    attributes,
                    provisioned: provisioned.then(|| resource.to_string().into()),
                    configured_timeout: configured_timeout(object, kind),
                    declared_timeout: declared_timeout(&change.private, kind),
                    listing,
                    wait,
                    tag_update,
                }))
            }
        };
        PlannedCall { address: change.address.to_string(), ty, kind, work }
    }

    /// The invocation of an action.
    pub fn for_action(invocation: &ActionInvocation) -> PlannedCall {
        PlannedCall {
            address: invocation.address.to_string(),
            ty: invocation.address.action.ty.clone(),
            kind: CallKind::Invoke,
            work: Work::Remote(Box::new(RemoteWork {
                attributes: [WHOLE_OBJECT.into()].into(),
                provisioned: None,
                configured_timeout: configured_timeout(&invocation.config, CallKind::Invoke),
                declared_timeout: None,
                listing: Listing::default(),
                wait: None,
                tag_update: None,
            })),
        }
    }
}

impl RemoteWork {
    /// The name under which the durations of such calls are recorded.
    pub(super) fn subject<'a>(&'a self, ty: &'a Arc<str>) -> &'a Arc<str> {
        self.provisioned.as_ref().unwrap_or(ty)
    }
}

fn attributes(change: &ResourceInstanceChange, kind: CallKind) -> BTreeSet<Arc<str>> {
    let whole_object = std::iter::once(WHOLE_OBJECT.into());
    let after = change.after.unmark_deep();
    let planned = after.as_map().into_iter().flatten();
    match kind {
        CallKind::Create => {
            let set = planned.filter(|(_, value)| is_set(value));
            set.map(|(name, _)| name.clone()).chain(whole_object).collect()
        }
        CallKind::Update => {
            let changed = planned.filter(|(name, _)| differs(change, name));
            changed.map(|(name, _)| name.clone()).collect()
        }
        CallKind::Delete | CallKind::Invoke => whole_object.collect(),
    }
}

/// Whether an update changes tags or other quick attributes, and asks for no other change.
fn are_quick(
    changed: &BTreeSet<Arc<str>>,
    listing: &Listing,
    after: &Value,
    block: Option<&Body>,
) -> bool {
    let is_quick = |name: &str| {
        TAG_UPDATE_ATTRIBUTES.contains(&name) || listing.quick_attributes.contains(&name)
    };
    changed.iter().any(|name| is_quick(name))
        && changed.iter().all(|name| is_quick(name) || is_computed(after, name, block))
}

/// Whether an attribute is unknown only because the provider computes it. One that the resource's
/// `block` sets may become anything.
fn is_computed(object: &Value, name: &str, block: Option<&Body>) -> bool {
    object.attribute(name).is_some_and(|value| !value.is_known())
        && block.is_some_and(|block| !may_set(block, name))
}

fn may_set(body: &Body, name: &str) -> bool {
    let has_block = body.blocks.iter().any(|block| {
        &*block.type_name == name || block.labels.first().is_some_and(|label| &*label.text == name)
    });
    // In JSON, blocks are attributes, and one of them holds all dynamic blocks.
    has_block || body.attribute(name).is_some() || body.attribute("dynamic").is_some()
}

/// The sleep of a `time_sleep`. One that is not known while planning counts as slow.
fn sleep(ty: &str, kind: CallKind, object: &Value) -> Duration {
    let argument = match (ty, kind) {
        ("time_sleep", CallKind::Create) => "create_duration",
        ("time_sleep", CallKind::Delete) => "destroy_duration",
        _ => return Duration::ZERO,
    };
    match object.attribute(argument) {
        Some(value) if !value.is_known() => SLOW,
        value => value.and_then(|value| parse(value.unmark().as_str()?)).unwrap_or_default(),
    }
}

/// The timeout in the `timeouts` block. One that is not known while planning counts as slow.
fn configured_timeout(object: &Value, kind: CallKind) -> Option<Duration> {
    let of = |name: &str| match argument_at(object, &format!("timeouts.{name}"))? {
        value if value.is_known() => parse(value.as_str()?),
        _ => Some(SLOW),
    };
    of(kind.as_str()).or_else(|| of("default"))
}

fn declared_timeout(private: &[u8], kind: CallKind) -> Option<Duration> {
    let private: serde_json::Value = serde_json::from_slice(private).ok()?;
    let timeouts = private.get(SDK_TIMEOUTS)?;
    let of = |name: &str| timeouts.get(name)?.as_u64().filter(|nanos| *nanos > 0);
    of(kind.as_str()).or_else(|| of("default")).map(Duration::from_nanos)
}
