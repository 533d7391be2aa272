//! Compares a value that was shown, and may have unknown parts, with a later one.

use engine_model::stack::deep;
use std::collections::BTreeSet;
use values::{Kind, Value};

/// Whether `later` differs from `shown` only in its unknown parts. A known part that was hidden
/// from the reviewer must still be a secret. Types are not compared.
pub(super) fn fills(shown: &Value, later: &Value) -> bool {
    if !shown.is_known() {
        return true;
    }
    if later.marks().is_secret() {
        return fills(&shown.unmark_deep(), &later.unmark_deep());
    }
    if shown.marks().is_secret() {
        return false;
    }
    deep(|| match (shown.kind(), later.kind()) {
        (Kind::Set(_, shown), Kind::Set(_, later)) => fills_set(shown, later),
        (Kind::List(_, shown) | Kind::Tuple(shown), Kind::List(_, later) | Kind::Tuple(later)) => {
            shown.len() == later.len()
                && shown.iter().zip(later.iter()).all(|(shown, later)| fills(shown, later))
        }
        (Kind::Map(_, shown) | Kind::Object(shown), Kind::Map(_, later) | Kind::Object(later)) => {
            shown.keys().eq(later.keys())
                && shown.values().zip(later.values()).all(|(shown, later)| fills(shown, later))
        }
        // Older providers do not distinguish these.
        _ if is_null_or_empty(shown) && is_null_or_empty(later) => true,
        (shown, later) => shown == later,
    })
}

fn is_null_or_empty(value: &Value) -> bool {
    value.is_null()
        || value.as_slice().is_some_and(<[Value]>::is_empty)
        || value.as_map().is_some_and(|members| members.is_empty())
}

/// A set can shrink, because elements may turn out to be equal. It can grow, because a provider
/// plans one element for a `dynamic` block over an unknown collection.
fn fills_set(shown: &[Value], later: &[Value]) -> bool {
    let known: BTreeSet<&Value> = shown.iter().filter(|value| value.is_wholly_known()).collect();
    let present: BTreeSet<&Value> = later.iter().collect();
    let open: Vec<&Value> = shown.iter().filter(|value| !value.is_wholly_known()).collect();
    let is_expected = |new: &Value| known.contains(new) || open.iter().any(|old| fills(old, new));
    known.is_subset(&present)
        && later.iter().all(is_expected)
        && open.iter().all(|old| later.iter().any(|new| fills(old, new)))
}
