//! The recent AWS API calls on one instance, and the drift checks that read it.

use super::call::{Call, Reference};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const MAX_CALLS: usize = 6;
const MAX_CHECKS: usize = 4;
/// A read may miss a change that was made up to this many seconds before it.
const CONSISTENCY_DELAY: i64 = 5;
/// EventBridge gives up on an event after a day. An older call was replayed, and the checks since
/// then may be unknown.
const MAX_DELIVERY_DELAY: i64 = 24 * 60 * 60;

/// The recent calls on one instance, and the recent checks that read it. Both are sorted by time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    calls: Vec<RecordedCall>,
    checks: Vec<CheckTime>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RecordedCall {
    pub time: i64,
    pub principal: String,
    pub name: String,
    pub event: Option<String>,
    /// Whether the call named this instance itself, and not only its parent object.
    pub names_part: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct CheckTime {
    pub ended: i64,
    pub began: i64,
}

impl CheckTime {
    /// Whether the check has seen the effect of a call.
    fn has_seen(self, call: &RecordedCall) -> bool {
        call.time < self.began.saturating_sub(CONSISTENCY_DELAY)
    }
}

impl RecordedCall {
    /// Whether this is a tagging call. `ecr:PutImageTagMutability`, for example, is not.
    pub(crate) fn changes_tags(&self) -> bool {
        [":Tag", ":Untag", "Tags", "Tagging"].iter().any(|word| self.name.contains(word))
    }

    /// How many of these words are in the call's name. `PutBucketVersioning` has two of
    /// `aws_s3_bucket_versioning`.
    pub(crate) fn shared_words(&self, words: &BTreeSet<&str>) -> usize {
        let name = self.name.to_ascii_lowercase();
        words.iter().filter(|word| name.contains(**word)).count()
    }
}

impl History {
    pub(crate) fn add_call(&mut self, call: &Call, reference: Reference, now: i64) {
        let call = RecordedCall {
            time: call.time.min(now),
            principal: call.principal.clone(),
            name: call.name.clone(),
            event: call.event.clone(),
            names_part: reference == Reference::NamedPart,
        };
        if reference == Reference::Mention
            || now - call.time > MAX_DELIVERY_DELAY
            || self.predates_checks(&call)
        {
            return;
        }
        self.calls.insert(self.calls.partition_point(|recorded| *recorded < call), call);
        if self.calls.len() > MAX_CALLS {
            // Keep each principal's last call if possible, so that many calls by one cannot hide
            // another.
            let is_repeated = |at: &usize| {
                self.calls[at + 1..]
                    .iter()
                    .any(|later| later.principal == self.calls[*at].principal)
            };
            let dropped = (0..self.calls.len()).find(is_repeated).unwrap_or(0);
            self.calls.remove(dropped);
        }
    }

    pub(super) fn add_check(&mut self, check: CheckTime) {
        if let Err(at) = self.checks.binary_search(&check) {
            self.checks.insert(at, check);
        }
        self.checks.drain(..self.checks.len().saturating_sub(MAX_CHECKS));
        let calls = std::mem::take(&mut self.calls);
        self.calls = calls.into_iter().filter(|call| !self.predates_checks(call)).collect();
    }

    /// Whether a check that began after this time has read the instance.
    pub(crate) fn was_read_after(&self, time: i64) -> bool {
        self.checks.iter().any(|check| check.began > time)
    }

    /// Whether the call is so old that a drift check which has been dropped from this history may
    /// have seen its effect.
    fn predates_checks(&self, call: &RecordedCall) -> bool {
        self.checks.len() == MAX_CHECKS && self.checks[0].has_seen(call)
    }

    /// The calls that can have set a value which a check first found at the time `since`.
    pub(super) fn candidates(&self, since: i64) -> impl Iterator<Item = &RecordedCall> {
        let before = self.checks.iter().rfind(|check| check.ended < since);
        let is_new = move |call: &RecordedCall| before.is_none_or(|check| !check.has_seen(call));
        self.calls.iter().filter(move |call| call.time <= since && is_new(call))
    }
}
