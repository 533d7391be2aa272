//! How long a call may wait because of its arguments, as a Deployment does for its rollout.

use super::call_kind::CallKind;
use super::estimate::SLOW;
use super::plan_facts::is_set;
use crate::provider_facts::durations::{Expected, Wait};
use crate::provider_facts::{ProviderFacts, argument_at};
use std::time::Duration;
use values::Value;

/// The limit of a call's wait.
#[derive(Clone, Copy, Debug)]
pub(super) struct WaitLimit {
    pub(super) duration: Duration,
    /// The argument that sets it. Without one, it is a default that a `timeouts` block replaces.
    pub(super) argument: Option<&'static str>,
}

/// The longest wait that a call may make. An unknown argument may have any value, unless
/// `is_computed` says that the configuration does not set it.
pub(super) fn longest(
    ty: &str,
    kind: CallKind,
    object: &Value,
    is_computed: impl Fn(&str) -> bool,
) -> Option<WaitLimit> {
    let value_of = |path: &str| if is_computed(path) { None } else { argument_at(object, path) };
    let applying = listed(ty, kind).filter(|(wait, _)| {
        wait.conditions.iter().all(|(path, expected)| may_be(value_of(path).as_ref(), expected))
    });
    let limits = applying.map(|(wait, default)| {
        let argument = wait.limit.as_deref();
        let configured = argument.and_then(value_of).filter(|limit| !limit.is_null());
        let once = configured.as_ref().map_or(default, seconds);
        WaitLimit { duration: once.saturating_mul(wait.times.unwrap_or(1)), argument }
    });
    limits.max_by_key(|limit| limit.duration)
}

/// The longest default limit among a type's waits, whatever their conditions are.
pub(super) fn longest_default(ty: &str, kind: CallKind) -> Option<Duration> {
    listed(ty, kind).map(|(_, default)| default).max()
}

fn listed(ty: &str, kind: CallKind) -> impl Iterator<Item = (&'static Wait, Duration)> {
    ProviderFacts::for_type(ty)
        .waits
        .iter()
        .filter(move |wait| wait.types.contains(ty))
        .filter_map(move |wait| Some((wait, kind.select(wait.create, wait.update, wait.delete)?.0)))
}

fn may_be(value: Option<&Value>, expected: &Expected) -> bool {
    let text = value.and_then(Value::as_str).filter(|text| !text.is_empty());
    match expected {
        _ if value.is_some_and(|value| !value.is_known()) => true,
        Expected::IsSet(should_be_set) => value.is_some_and(is_set) == *should_be_set,
        Expected::OneOf(listed) => {
            text.is_some_and(|text| listed.iter().any(|allowed| allowed == text))
        }
        Expected::AnyString { except } => {
            text.is_some_and(|text| except.iter().all(|excluded| excluded != text))
        }
    }
}

/// A limit counts as slow if it is unknown, or if it is zero, which means no limit.
fn seconds(limit: &Value) -> Duration {
    let seconds =
        limit.as_number().and_then(|number| number.to_u64()).filter(|seconds| *seconds > 0);
    seconds.map_or(SLOW, Duration::from_secs)
}
