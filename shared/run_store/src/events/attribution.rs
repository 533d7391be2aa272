//! Finds the calls that can have caused a finding: those that acted on its instance after the last
//! check that did not find it.

use super::history::CheckTime;
use super::marks::Marks;
use crate::drift::Check;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::reference::RunReference;
use std::collections::BTreeSet;
use values::address::ResourceInstance;
use views::findings::{Attribution, Finding, FindingKind};

/// The AWS API calls that CloudTrail has reported for an estate's instances by the time a drift
/// check ends.
pub struct Calls(Marks);

impl Calls {
    /// Records that a drift check has read instances that CloudTrail events named, and returns the
    /// estate's known calls. Repeating it changes nothing.
    pub async fn for_check(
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
            if !check.is_incomplete {
                marks.recover(check.at);
            }
        };
        let marks = states.change_document(&keys::event_marks(&run.estate)?, note).await?;
        Ok(Calls(marks.unwrap_or_default()))
    }

    /// The call that most likely caused a finding, with the number of other candidates.
    /// `finding.since` must be final.
    pub fn attribution(&self, finding: &Finding) -> Option<Attribution> {
        if finding.kind == FindingKind::Pending {
            return None;
        }
        let mark = self.0.instances.get(&finding.address)?;
        let instance: ResourceInstance = finding.address.parse().ok()?;
        let attribute = finding.attribute.as_deref().and_then(|path| path.split('.').next());
        let (tagging, others): (Vec<_>, Vec<_>) =
            mark.history.candidates(finding.since).partition(|call| call.changes_tags());
        // Some services change tags together with other attributes, but no tagging call changes
        // anything else.
        let is_tag = is_tag(&instance.resource.ty, attribute);
        let candidates = if is_tag && !tagging.is_empty() { tagging } else { others };
        let words: BTreeSet<&str> = instance
            .resource
            .ty
            .split('_')
            .chain(attribute.unwrap_or("").split('_'))
            .filter(|word| word.len() > 2)
            .collect();
        // Among equally likely calls, the last one wins.
        let cause =
            candidates.iter().max_by_key(|call| (call.names_part, call.shared_words(&words)))?;
        let others: BTreeSet<_> = candidates
            .iter()
            .map(|call| call.principal.clone())
            .filter(|principal| *principal != cause.principal)
            .collect();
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
