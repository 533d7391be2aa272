//! Finds the calls that can have caused a finding: those that acted on its instance after the last check that did not find it.

use super::call::{Call, Reference};
use super::keys::marks_key;
use super::marks::Marks;
use crate::drift::Check;
use crate::run::reference::RunReference;
use crate::run::state::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use values::address::ResourceInstance;
use views::findings::{Attribution, Finding, FindingKind};

const MOST_CALLS: usize = 6;
const MOST_CHECKS: usize = 4;
/// A read may miss a change that was made up to this many seconds before it.
const CONSISTENCY_DELAY: i64 = 5;
/// EventBridge gives up on an event after a day. An older call was replayed, and the checks since then may be unknown.
const LONGEST_DELIVERY: i64 = 24 * 60 * 60;

/// The recent calls on one instance, and the recent checks that read it. Both are sorted by time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    calls: Vec<RecordedCall>,
    checks: Vec<CheckTime>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct RecordedCall {
    time: i64,
    principal: String,
    name: String,
    event: Option<String>,
    /// Whether it named this part of its subject.
    names_part: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct CheckTime {
    ended: i64,
    began: i64,
}

impl CheckTime {
    /// Whether the check has seen the effect of a call.
    fn has_seen(self, call: &RecordedCall) -> bool {
        call.time < self.began.saturating_sub(CONSISTENCY_DELAY)
    }
}

impl RecordedCall {
    /// Whether this is a tagging call. `ecr:PutImageTagMutability`, for example, is not.
    fn changes_tags(&self) -> bool {
        [":Tag", ":Untag", "Tags", "Tagging"].iter().any(|word| self.name.contains(word))
    }

    /// How many of these words are in the call's name. `PutBucketVersioning` has two of `aws_s3_bucket_versioning`.
    fn shared_words(&self, words: &BTreeSet<&str>) -> usize {
        let name = self.name.to_ascii_lowercase();
        words.iter().filter(|word| name.contains(**word)).count()
    }
}

impl History {
    pub(super) fn add_call(&mut self, call: &Call, reference: Reference, now: i64) {
        let call = RecordedCall {
            time: call.time.min(now),
            principal: call.principal.clone(),
            name: call.name.clone(),
            event: call.event.clone(),
            names_part: reference == Reference::NamedPart,
        };
        if reference == Reference::Mention
            || now - call.time > LONGEST_DELIVERY
            || self.predates_checks(&call)
        {
            return;
        }
        self.calls.insert(self.calls.partition_point(|it| *it < call), call);
        if self.calls.len() > MOST_CALLS {
            // Keep each principal's last call if possible, so that many calls by one cannot hide
            // another.
            let is_repeated = |at: &usize| {
                self.calls[at + 1..].iter().any(|it| it.principal == self.calls[*at].principal)
            };
            let dropped = (0..self.calls.len()).find(is_repeated).unwrap_or(0);
            self.calls.remove(dropped);
        }
    }

    fn add_check(&mut self, check: CheckTime) {
        if let Err(at) = self.checks.binary_search(&check) {
            self.checks.insert(at, check);
        }
        self.checks.drain(..self.checks.len().saturating_sub(MOST_CHECKS));
        let calls = std::mem::take(&mut self.calls);
        self.calls = calls.into_iter().filter(|call| !self.predates_checks(call)).collect();
    }

    /// Whether a check that began after this time has read the instance.
    pub(super) fn was_read_after(&self, time: i64) -> bool {
        self.checks.iter().any(|check| check.began > time)
    }

    /// Whether a check that is no longer known may have seen the call.
    fn predates_checks(&self, call: &RecordedCall) -> bool {
        self.checks.len() == MOST_CHECKS && self.checks[0].has_seen(call)
    }

    /// The calls that can have set a value which a check first found at the time `since`.
    fn candidates(&self, since: i64) -> impl Iterator<Item = &RecordedCall> {
        let before = self.checks.iter().rfind(|check| check.ended < since);
        let is_new = move |call: &RecordedCall| before.is_none_or(|check| !check.has_seen(call));
        self.calls.iter().filter(move |call| call.time <= since && is_new(call))
    }
}

/// The calls that are known of an estate when a check ends.
pub(crate) struct Calls(Marks);

impl Calls {
    /// Records which marked instances a check has read, and returns the calls. Repeating it changes nothing.
    pub(crate) async fn for_check(
        states: &RunStates,
        run: &RunReference,
        check: &Check,
    ) -> Result<Calls, RunStateError> {
        let time = CheckTime { ended: check.at, began: check.began() };
        let note = |marks: &mut Option<Marks>| {
            let Some(marks) = marks else { return };
            for (address, mark) in &mut marks.instances {
                if check.scope.as_ref().is_none_or(|scope| scope.contains(address)) {
                    mark.history.add_check(time);
                }
            }
            match &check.scope {
                Some(scope) => marks.pacing.count_reads(&run.run, scope.len()),
                None => marks.whole_checks.add_check(time),
            }
            marks.recover(check.at);
        };
        let marks = states.change_document(&marks_key(&run.estate)?, note).await?;
        Ok(Calls(marks.unwrap_or_default()))
    }

    /// The call that most likely caused a finding, with the number of other candidates. `finding.since` must be final.
    pub(crate) fn attribution(&self, finding: &Finding) -> Option<Attribution> {
        let mark = self.0.instances.get(&finding.address);
        let mark = mark.filter(|_| finding.kind != FindingKind::Pending)?;
        let instance: ResourceInstance = finding.address.parse().ok()?;
        let attribute = finding.attribute.as_deref().and_then(|it| it.split('.').next());
        let (tagging, others): (Vec<_>, Vec<_>) =
            mark.history.candidates(finding.since).partition(|call| call.changes_tags());
        // Some services change tags together with other attributes, but no tagging call changes anything else.
        let is_tag = is_tag(&instance.resource.ty, attribute);
        let candidates = if is_tag && !tagging.is_empty() { tagging } else { others };
        let words = instance.resource.ty.split('_').chain(attribute.unwrap_or("").split('_'));
        let words: BTreeSet<&str> = words.filter(|word| word.len() > 2).collect();
        // Among equally likely calls, the last one wins.
        let cause = candidates.iter().max_by_key(|it| (it.names_part, it.shared_words(&words)))?;
        let principals = candidates.iter().map(|call| call.principal.clone());
        let others: BTreeSet<_> = principals.filter(|it| *it != cause.principal).collect();
        Some(Attribution {
            principal: cause.principal.clone(),
            call: cause.name.clone(),
            time: cause.time,
            event: cause.event.clone(),
            other_calls: candidates.len() - 1,
            other_principals: others.into_iter().collect(),
        })
    }
}

/// Whether a finding is about a tag, or about a resource such as `aws_ec2_tag`.
fn is_tag(resource_type: &str, attribute: Option<&str>) -> bool {
    matches!(attribute, Some("tag" | "tags" | "tags_all")) || resource_type.ends_with("_tag")
}
