//! The records stage: verdicts on records that other runs have changed or claimed since the plan
//! was made.

use crate::estate::{EstateReading, RecordFacts};
use crate::transaction::cycles::closing_dependency;
use crate::transaction::destroy_scope::DestroyScope;
use crate::transaction::foreign_claims::{deleted, foreign_claims, overlaps, self_referring};
use crate::transaction::namesakes::{Namesake, namesakes};
use crate::transaction::output_definitions::Redefinitions;
use crate::transaction::reads::{Difference, difference};
use crate::transaction::references::DeletedInstances;
use crate::transaction::rivals::Rivals;
use crate::transaction::{Others, TransactionStatus};
use engine_model::doubts;
use engine_model::plan::changes::Action;
use engine_model::plan::dependents::Leaving;
use engine_model::record_format::body::{Claim, ClaimState, TransactionBody, WrittenBy};
use engine_model::saved_plan::inputs::Assumptions;
use engine_model::saved_plan::{SavedPlan, SetMember};
use engine_model::state::InstanceState;
use engine_model::verdict::{Outcome, PLAN_AGAIN, RejectCode, Stage, Verdict};
use std::collections::BTreeSet;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};
use values::remedy::Remedy;

/// Checks whether the records that the plan depends on have changed, are claimed by others, or are
/// in doubt, and whether its commit is still in order. `others` are the transactions that the
/// records name.
pub fn check_records(plan: &SavedPlan, reading: &EstateReading, others: &Others) -> Vec<Verdict> {
    let rivals = Rivals::find(plan, reading.header.as_ref());
    let mut verdicts = Vec::from_iter(rivals.and_then(|rivals| rivals.refusal(reading, others)));
    for (address, claim) in claims_in_the_way(plan, reading, others) {
        match others.fate_of(claim) {
            TransactionStatus::Ended => {}
            TransactionStatus::Alive(other) => verdicts.push(busy(address, claim, &other)),
            TransactionStatus::Dead(other) => verdicts.push(abandoned(address, claim, &other)),
        }
    }
    let assumptions = plan.assumptions();
    let mut updated = 0;
    for (address, member) in plan.recorded_members() {
        let Some(facts) = reading.records.get(address) else {
            verdicts.extend(moved_since(address, member, None));
            continue;
        };
        // An equal version means an unchanged record. A different one may not, because claiming and
        // refreshing keep the revision.
        if facts.version != member.version
            && let Some(stale) = moved_since(address, member, Some(facts))
        {
            let now = reading.state.instances.get(address).map(|now| &**now);
            let difference = if assumptions.is_none() || plan.write_set.contains_key(address) {
                Some(Difference::Object)
            } else {
                difference(plan, address, &member.looked_at, now)
            };
            match difference {
                None => updated += 1,
                Some(Difference::Object) => verdicts.push(stale),
                Some(Difference::Attribute(path)) => {
                    verdicts.push(Verdict { path: Some(path.to_string()), ..stale });
                }
            }
        }
        if facts.doubt.is_some() {
            verdicts.push(doubtful(address, reading));
        }
    }
    let deleted = deleted(plan, reading);
    for stray in &reading.strays {
        if plan.write_set.contains_key(&stray.address)
            || plan.read_set.contains_key(&stray.address)
            || deleted.first_referring(&stray.address, &stray.dependencies).is_some()
        {
            let message = format!(
                "run {} by {} stored a conflicting result in {}, because another run had changed the record",
                stray.written_by.run, stray.written_by.principal, stray.key
            );
            verdicts.push(in_doubt(&stray.address, message));
        }
    }
    verdicts.extend(doubtful_dependents(plan, reading, &deleted));
    verdicts.extend(new_dependents(plan, reading, &deleted));
    verdicts.extend(newly_protected(plan, reading));
    verdicts.extend(lost_dependencies(plan, reading));
    verdicts.extend(closing_dependency(plan, reading, others).map(|(address, on)| {
        let and = format!("depends on {on}, which would form a cycle with the plan's dependencies");
        written_since(reading, address, &and)
    }));
    verdicts.extend(recorded_meanwhile(plan, assumptions.as_ref(), reading));
    let rejects = verdicts.iter().filter(|verdict| verdict.code == Some(RejectCode::Stale));
    let mut reported = BTreeSet::from_iter(rejects.filter_map(|verdict| verdict.address.clone()));
    for overlap in overlaps(plan, assumptions.as_ref(), reading) {
        if overlap.is_recorded && reported.insert(overlap.address.to_string()) {
            verdicts.push(written_since(reading, overlap.address, &overlap.reason));
        }
    }
    let outputs = Redefinitions::new(plan, assumptions.as_ref(), reading);
    verdicts.extend(outputs.conflicts(reading.header.as_ref()));
    let survivors = survivors(plan, reading, &verdicts);
    verdicts.extend(survivors);
    if verdicts.is_empty() {
        let except = match updated {
            0 => String::new(),
            count => format!(", except for attributes that it did not read (in {count})"),
        };
        let message = format!(
            "the records that the plan writes ({}) and reads ({}) are unchanged{except}",
            plan.write_set.len(),
            plan.read_set.len()
        );
        verdicts.push(Verdict::new(Stage::Records, Outcome::Pass, message));
    }
    verdicts
}

fn in_doubt(address: &ResourceInstance, message: String) -> Verdict {
    Verdict::reject(Stage::Records, RejectCode::InDoubt, message).on(address).remedy(format!(
        "keep it with `{}`, or discard it with `{}`",
        Remedy::Adopt(address, None),
        Remedy::Dismiss(address)
    ))
}

/// The verdict for an instance whose create is in doubt.
pub(crate) fn doubtful(address: &ResourceInstance, reading: &EstateReading) -> Verdict {
    let candidates = reading.candidates(address);
    in_doubt(address, doubts::finding(&candidates)).remedy(doubts::remedy(address, &candidates))
}

fn moved_since(
    address: &ResourceInstance,
    member: &SetMember,
    facts: Option<&RecordFacts>,
) -> Option<Verdict> {
    let actual = facts.map_or("", |f| &*f.revision.0);
    match facts {
        None => (!member.revision.0.is_empty()).then(|| removed(address, &member.revision.0)),
        Some(facts) => moved(address, &member.revision.0, actual, false, &facts.written_by),
    }
}

const GONE: &str = "the record existed when the plan was made, but no longer exists";

fn removed(address: &ResourceInstance, planned: &str) -> Verdict {
    stale(address, planned, "", format!("{GONE}: its record was removed"))
}

/// A rejection if a record is not at its planned revision. An empty revision means that the
/// instance does not exist.
pub(crate) fn moved(
    address: &ResourceInstance,
    planned: &str,
    actual: &str,
    is_removed: bool,
    by: &WrittenBy,
) -> Option<Verdict> {
    if planned == actual {
        return None;
    }
    if is_removed {
        return Some(removed(address, planned));
    }
    let WrittenBy { run, principal, .. } = by;
    let message = match (planned, actual) {
        ("", _) => format!(
            "the record did not exist when the plan was made, but exists now: run {run} by \
             {principal} wrote it"
        ),
        (_, "") => format!("{GONE}: run {run} by {principal} wrote it"),
        _ => format!("changed by {principal} since the plan was made, in run {run}"),
    };
    Some(stale(address, planned, actual, message))
}

fn stale(address: &ResourceInstance, planned: &str, actual: &str, message: String) -> Verdict {
    let name = |revision: &str| match revision {
        "" => "absent".to_owned(),
        revision => format!("revision {revision}"),
    };
    Verdict::reject(Stage::Records, RejectCode::Stale, message)
        .on(address)
        .compared(name(planned), name(actual))
        .remedy(PLAN_AGAIN)
}

/// Other transactions' claims on instances that the plan changes or read, and on instances that are
/// about to depend on something that it deletes.
pub(crate) fn claims_in_the_way<'r>(
    plan: &SavedPlan,
    reading: &'r EstateReading,
    others: &Others,
) -> Vec<(&'r ResourceInstance, &'r Claim)> {
    foreign_claims(plan, reading)
        .into_iter()
        .filter(|(_, claim)| others.fate_of(claim) != TransactionStatus::Ended)
        .collect()
}

/// The rejection for a live transaction's claim.
pub(crate) fn busy(address: &ResourceInstance, claim: &Claim, by: &TransactionBody) -> Verdict {
    let doing = match claim.state {
        ClaimState::Claimed => "is about to change",
        ClaimState::Applying | ClaimState::Unfinished => "is changing",
        ClaimState::Done => "has an uncommitted change to",
    };
    let message =
        format!("run {} by {} (plan {}) {doing} it", by.run, by.principal, claim.transaction);
    Verdict::reject(Stage::Records, RejectCode::Busy, message)
        .on(address)
        .remedy(Remedy::AwaitOtherRun)
}

/// The warning for a dead transaction's claim, which an apply settles.
fn abandoned(address: &ResourceInstance, claim: &Claim, by: &TransactionBody) -> Verdict {
    let run = &by.run;
    let principal = &by.principal;
    let message = format!(
        "run {run} by {principal} (plan {}) was interrupted and still has a claim on it",
        claim.transaction
    );
    Verdict::new(Stage::Records, Outcome::Warn, message).on(address).remedy(Remedy::SettleAndApply)
}

/// Objects that may exist, and would depend on something that the plan deletes.
fn doubtful_dependents(
    plan: &SavedPlan,
    reading: &EstateReading,
    deleted: &Leaving<'_>,
) -> Vec<Verdict> {
    if deleted.is_empty() {
        return Vec::new();
    }
    let mut verdicts = Vec::new();
    for (address, facts) in &reading.records {
        let Some(doubt) = &facts.doubt else { continue };
        let Some(on) = deleted.first_referring(address, &doubt.dependencies) else { continue };
        // Instances in the write set or read set have already been reported.
        if plan.write_set.contains_key(address) || plan.read_set.contains_key(address) {
            continue;
        }
        let verdict = doubtful(address, reading);
        let message = format!("{}. It {}", verdict.message, depends_on_deleted(&on));
        verdicts.push(Verdict { message, ..verdict });
    }
    verdicts
}

/// The rejection for a record that was written since the plan was made, naming the run that wrote
/// it.
pub(super) fn written_since(
    reading: &EstateReading,
    address: &ResourceInstance,
    and: &str,
) -> Verdict {
    let by = reading.records.get(address).map_or_else(String::new, |facts| {
        format!(" by run {} ({})", facts.written_by.run, facts.written_by.principal)
    });
    let message = format!("it was written{by} since the plan was made, and {and}");
    Verdict::reject(Stage::Records, RejectCode::Stale, message).on(address).remedy(PLAN_AGAIN)
}

fn depends_on_deleted(on: &ConfigResource) -> String {
    match on.resource.mode {
        ResourceMode::Data => {
            format!("depends on {on}, which reads an object that the plan deletes")
        }
        _ => format!("depends on {on}, which the plan deletes"),
    }
}

fn dependencies(instance: &InstanceState) -> impl Iterator<Item = &ConfigResource> {
    instance
        .current
        .iter()
        .chain(instance.deposed.values())
        .flat_map(|object| object.dependencies.iter())
}

/// Rejects records that have gained a dependency on something that the plan deletes or renames.
fn new_dependents(
    plan: &SavedPlan,
    reading: &EstateReading,
    deleted: &Leaving<'_>,
) -> Vec<Verdict> {
    let renamed = plan.plan.moves.iter().filter(|(now, was)| now.config() != was.config());
    let renamed = Leaving::new(renamed.map(|(_, was)| was), &self_referring(plan, reading));
    let deleted_instances = DeletedInstances::from_plan(&plan.plan);
    let others = reading
        .state
        .instances
        .iter()
        .filter(|(address, _)| !plan.write_set.contains_key(*address));
    let verdicts = others.filter_map(|(address, instance)| {
        // A record can gain a dependency without a new revision, so compare the dependencies too.
        let planned_instance = plan
            .plan
            .previous
            .instances
            .get(address)
            .filter(|previous| previous.revision == instance.revision);
        // The claim of a finished change also has the resources behind its data sources.
        let facts = reading.records.get(address)?;
        let claim = facts.claim.as_ref();
        let claim =
            claim.filter(|claim| planned_instance.is_none() && claim.state == ClaimState::Done);
        let claimed = claim.and_then(|claim| deleted.first_referring(address, &claim.dependencies));
        let is_deleted = |on: &ConfigResource| {
            deleted.may_refer_to(address, on)
                && !deleted_instances.are_unused_by_record(facts, instance, on)
        };
        let mut going = dependencies(instance)
            .chain(&claimed)
            .filter(|on| is_deleted(on) || renamed.may_refer_to(address, on))
            .peekable();
        going.peek()?;
        let known_dependencies: BTreeSet<_> =
            planned_instance.into_iter().flat_map(|previous| dependencies(previous)).collect();
        let on = going.find(|on| !known_dependencies.contains(on))?;
        let and = if is_deleted(on) {
            depends_on_deleted(on)
        } else {
            format!("depends on {on}, which the plan moves")
        };
        Some(written_since(reading, address, &and))
    });
    verdicts.collect()
}

/// Rejects instances in the write set that have gained `prevent_destroy`, or the mark of a kept
/// object. Gaining either does not change a record's revision.
fn newly_protected(plan: &SavedPlan, reading: &EstateReading) -> Vec<Verdict> {
    let gained = |then: &InstanceState, now: &InstanceState| {
        let then = then.current.as_ref()?;
        let now = now.current.as_ref()?;
        if now.is_kept && !then.is_kept {
            return Some("now has destroy = false set");
        }
        (now.is_protected() && !then.is_protected()).then_some("now has prevent_destroy set")
    };
    let verdicts = plan.write_set.keys().filter_map(|address| {
        let then = plan.plan.previous.instances.get(address)?;
        let now = reading.state.instances.get(address)?;
        let setting = if then.revision == now.revision { gained(then, now)? } else { return None };
        Some(written_since(reading, address, setting))
    });
    verdicts.collect()
}

/// Rejects deleted resources that a change depends on without reading them, as through
/// `depends_on`.
fn lost_dependencies(plan: &SavedPlan, reading: &EstateReading) -> Vec<Verdict> {
    let mut lost: BTreeSet<&ConfigResource> = plan
        .plan
        .changes
        .resources
        .iter()
        .filter(|change| change.action != Action::NoOp && !change.after.is_null())
        .flat_map(|change| change.dependencies.iter())
        .collect();
    // Instances in the write set or read set are checked by their revisions instead.
    for address in
        reading.state.instances.keys().chain(plan.write_set.keys()).chain(plan.read_set.keys())
    {
        lost.remove(&address.config());
    }
    plan.plan
        .previous
        .instances
        .keys()
        .filter(|address| address.resource.mode == ResourceMode::Managed)
        .filter(|address| lost.contains(&address.config()))
        .map(|address| {
            written_since(reading, address, "no longer exists, but a planned change depends on it")
        })
        .collect()
}

/// Rejects the plan's new instances whose objects another run has recorded since: under another
/// address, or only to remove them again.
fn recorded_meanwhile(
    plan: &SavedPlan,
    assumptions: Option<&Assumptions>,
    reading: &EstateReading,
) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for Namesake { of, address, facts } in namesakes(plan, assumptions, reading) {
        let is_member = plan.write_set.contains_key(address) || plan.read_set.contains_key(address);
        let is_newer = reading.is_newer(address, &plan.plan.previous);
        let is_renamed = is_newer && plan.plan.previous.instances.contains_key(address);
        if let Some(last) = facts.last_revision()
            && assumptions.is_none_or(|assumptions| !assumptions.removed.contains(&last))
        {
            let and = format!("its object was removed or moved, but the plan would add it as {of}");
            verdicts.push(written_since(reading, address, &and));
        } else if is_member && !is_renamed {
            // Its revision and its doubt have been checked.
            continue;
        } else if is_newer {
            let and = format!("has the object that the plan would add as {of}");
            verdicts.push(written_since(reading, address, &and));
        } else if facts.doubt.is_some() {
            verdicts.push(doubtful(address, reading));
        }
    }
    verdicts
}

/// Rejects a destroy plan that would leave an object: one that was recorded since the plan was
/// made, or that may exist without a record. Instances that `earlier` verdicts reject are left out.
fn survivors(plan: &SavedPlan, reading: &EstateReading, earlier: &[Verdict]) -> Vec<Verdict> {
    let Some(scope) = DestroyScope::from_plan(plan) else { return Vec::new() };
    let rejected: BTreeSet<&str> = earlier
        .iter()
        .filter(|verdict| verdict.is_reject())
        .filter_map(|verdict| verdict.address.as_deref())
        .collect();
    let is_open = |address: &ResourceInstance| {
        scope.contains(address) && !rejected.contains(&*address.to_string())
    };
    let mut verdicts = Vec::new();
    for (address, facts) in reading.records.iter().filter(|(address, _)| is_open(address)) {
        let seen = plan.plan.previous.instances.get(address);
        let now = reading.state.instances.get(address);
        if facts.doubt.is_some() {
            verdicts.push(doubtful(address, reading));
        } else if now.is_some_and(|now| seen.is_none_or(|seen| seen.revision != now.revision)) {
            verdicts.push(written_since(reading, address, "the plan would not destroy its object"));
        }
    }
    for stray in reading.strays.iter().filter(|stray| is_open(&stray.address)) {
        let message = format!("the plan would not destroy the object in {}", stray.key);
        verdicts.push(in_doubt(&stray.address, message));
    }
    verdicts
}
