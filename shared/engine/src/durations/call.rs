//! The facts about a planned provider call that its duration depends on.

use super::parse;
use crate::plan::actions::ActionInvocation;
use crate::plan::changes::ResourceInstanceChange;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use values::Value;
use values::address::ProviderAddress;

/// Providers whose resources exist only in the state.
const WITHOUT_REMOTE_EFFECTS: [&str; 4] = ["null", "random", "time", "tls"];

/// The key under which SDKv2 puts a resource's timeouts, in nanoseconds, into its private data.
const SDK_TIMEOUTS: &str = "e2bfb730-ecaa-11e6-8f88-34363bc7c4c0";

/// Stands for the object as a whole among the attributes of a call.
pub(super) const WHOLE_OBJECT: &str = "*";

/// Whether a provider's calls can change anything outside the record. An interrupted call that cannot is simply made again.
pub(crate) fn has_remote_effects(provider: &ProviderAddress) -> bool {
    let is_official = matches!(&*provider.namespace, "hashicorp" | "opentofu");
    !(provider.is_builtin() || is_official && WITHOUT_REMOTE_EFFECTS.contains(&&*provider.ty))
}

/// The operation that a provider call performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CallKind {
    Create,
    Update,
    Delete,
    Invoke,
}

impl CallKind {
    /// The verb, which is also the name of the argument in a `timeouts` block.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            CallKind::Create => "create",
            CallKind::Update => "update",
            CallKind::Delete => "delete",
            CallKind::Invoke => "invoke",
        }
    }
}

/// One provider call of a plan, with the provisioners that run with it.
#[derive(Clone, Debug)]
pub(crate) struct PlannedCall {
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
    Remote(RemoteWork),
}

#[derive(Clone, Debug)]
pub(super) struct RemoteWork {
    /// The top-level attributes that the call sets or changes.
    pub(super) attributes: BTreeSet<Arc<str>>,
    /// The address of the resource block, if provisioners run: their time says nothing about other resources of the type.
    pub(super) provisioned: Option<Arc<str>>,
    /// From the `timeouts` block.
    pub(super) configured_timeout: Option<Duration>,
    /// The provider's default timeout.
    pub(super) declared_timeout: Option<Duration>,
}

impl PlannedCall {
    /// One call of a resource change. `provisioned` says whether provisioners run with it.
    pub(crate) fn of_change(
        change: &ResourceInstanceChange,
        kind: CallKind,
        provisioned: bool,
    ) -> PlannedCall {
        let ty = change.address.resource.ty.clone();
        let object = if kind == CallKind::Delete { &change.before } else { &change.after };
        let is_remote = provisioned || has_remote_effects(&change.provider.provider);
        let work = match is_remote.then(|| attributes(change, kind)) {
            None => Work::Sleep(sleep(&ty, kind, object)),
            // Only sensitivity changes, which needs no call.
            Some(attributes) if attributes.is_empty() => Work::Sleep(Duration::ZERO),
            Some(attributes) => Work::Remote(RemoteWork {
                attributes,
                provisioned: provisioned.then(|| change.address.config().to_string().into()),
                configured_timeout: configured_timeout(object, kind),
                declared_timeout: declared_timeout(&change.private, kind),
            }),
        };
        PlannedCall { address: change.address.to_string(), ty, kind, work }
    }

    /// The invocation of an action.
    pub(crate) fn of_action(invocation: &ActionInvocation) -> PlannedCall {
        PlannedCall {
            address: invocation.address.to_string(),
            ty: invocation.address.action.ty.clone(),
            kind: CallKind::Invoke,
            work: Work::Remote(RemoteWork {
                attributes: [WHOLE_OBJECT.into()].into(),
                provisioned: None,
                configured_timeout: configured_timeout(&invocation.config, CallKind::Invoke),
                declared_timeout: None,
            }),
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
    let whole = std::iter::once(WHOLE_OBJECT.into());
    let after = change.after.unmark_deep();
    let planned = after.as_map().into_iter().flatten();
    match kind {
        CallKind::Create => {
            let set = planned.filter(|(_, value)| is_set(value));
            set.map(|(name, _)| name.clone()).chain(whole).collect()
        }
        CallKind::Update => {
            let before = change.before.unmark_deep();
            let changed = planned.filter(|(name, value)| {
                !value.is_wholly_known() || before.attribute(name).as_ref() != Some(*value)
            });
            changed.map(|(name, _)| name.clone()).collect()
        }
        CallKind::Delete | CallKind::Invoke => whole.collect(),
    }
}

/// Unknown attributes of a new object are nearly all computed ones, which say nothing about its configuration.
fn is_set(value: &Value) -> bool {
    let is_empty = value.as_slice().is_some_and(<[Value]>::is_empty)
        || value.as_map().is_some_and(|map| map.is_empty());
    value.is_known() && !value.is_null() && !is_empty && value.as_bool() != Some(false)
}

/// The sleep of a `time_sleep`. One that is not known while planning counts as slow.
fn sleep(ty: &str, kind: CallKind, object: &Value) -> Duration {
    let argument = match (ty, kind) {
        ("time_sleep", CallKind::Create) => "create_duration",
        ("time_sleep", CallKind::Delete) => "destroy_duration",
        _ => return Duration::ZERO,
    };
    match object.attribute(argument) {
        Some(value) if !value.is_known() => super::estimate::SLOW,
        value => value.and_then(|value| parse(value.unmark().as_str()?)).unwrap_or_default(),
    }
}

fn configured_timeout(object: &Value, kind: CallKind) -> Option<Duration> {
    let timeouts = object.attribute("timeouts")?.unmark_deep();
    let of = |name: &str| parse(timeouts.attribute(name)?.as_str()?);
    of(kind.as_str()).or_else(|| of("default"))
}

fn declared_timeout(private: &[u8], kind: CallKind) -> Option<Duration> {
    let private: serde_json::Value = serde_json::from_slice(private).ok()?;
    let timeouts = private.get(SDK_TIMEOUTS)?;
    let of = |name: &str| timeouts.get(name)?.as_u64().filter(|nanos| *nanos > 0);
    of(kind.as_str()).or_else(|| of("default")).map(Duration::from_nanos)
}
