use super::comparison::Subject;
use super::input_verdicts::read_once_advice;
use super::upstream::check_upstream;
use crate::validation::remote_objects::RemoteObjects;
use engine_model::plan::changes::Action;
use engine_model::plan::{PlanMode, Seen};
use engine_model::saved_plan::SavedPlan;
use engine_model::upstream_secrets::is_upstream;
use engine_model::verdict::{Outcome, PLAN_AGAIN, Stage, Verdict};
use engine_model::waiver::Waiver;
use std::collections::BTreeSet;
use values::address::{ResourceInstance, ResourceMode};
use values::remedy::Remedy;

/// Whether the plan's changes are still right for the real infrastructure.
pub fn check_resources(
    plan: &SavedPlan,
    remote: RemoteObjects<'_>,
    waivers: &[Waiver],
) -> Vec<Verdict> {
    let Some(actual) = remote.readings() else {
        let message = "the remote objects were not read again";
        return vec![
            Verdict::new(Stage::Resources, Outcome::NotChecked, message).remedy(format!(
                "run `{}` with credentials that have read access",
                Remedy::Validate
            )),
        ];
    };
    let changes = &plan.plan.changes.resources;
    let deleted: BTreeSet<&ResourceInstance> = changes
        .iter()
        .filter(|change| change.action == Action::Delete || change.replaces())
        .map(|change| &change.address)
        .collect();
    let destroys_targets = plan.plan.targeted && plan.plan.mode == PlanMode::Destroy;
    let forgotten = plan.forgotten();
    let members = plan
        .write_set
        .keys()
        .chain(plan.read_set.keys())
        .filter(|address| !forgotten.contains(*address) && !is_upstream(address));
    let mut verdicts = Vec::new();
    let mut compared = 0;
    let mut unseen = 0;
    for subject in
        members.filter_map(|address| Subject::prepare(plan, address, waivers, remote.effects()))
    {
        let address = subject.address;
        let planned = plan.plan.refreshed.get(address);
        let actual = actual.get(address);
        let is_unseen = planned.is_some_and(|planned| planned.seen == Seen::Recorded);
        let is_gone = actual
            .is_some_and(|instance| instance.current.is_none() && instance.deposed.is_empty());
        // A targeted destroy deletes vanished dependents too, so a new plan would be the same.
        let is_deleted_anyway =
            destroys_targets && is_unseen && is_gone && deleted.contains(address);
        if is_deleted_anyway || planned.is_none() && actual.is_none() {
            continue;
        }
        if is_unseen {
            unseen += 1;
        } else {
            compared += 1;
        }
        let subject = Subject { is_deleted: deleted.contains(address), ..subject };
        verdicts.extend(subject.compare(planned, actual));
    }
    if let RemoteObjects::Replanned(replanning) = remote {
        verdicts.extend(replanning.findings.iter().cloned());
        let upstream = check_upstream(plan, remote, waivers);
        if !verdicts.iter().chain(&upstream).any(Verdict::is_reject) {
            verdicts.extend(replanning.fallback.iter().cloned());
        }
    }
    advise_reading_once(plan, &mut verdicts);
    let differs = !verdicts.is_empty();
    if unseen > 0 {
        let message = format!(
            "{unseen} instances were planned with `-refresh=false`, so only their existence was checked"
        );
        let remedy =
            format!("{PLAN_AGAIN}, without `-refresh=false`, to check their attributes too");
        verdicts.push(Verdict::new(Stage::Resources, Outcome::NotChecked, message).remedy(remedy));
    }
    if !verdicts.iter().any(Verdict::is_reject) {
        let message = if differs {
            format!(
                "{compared} instances were read again; all differences are irrelevant or were accepted"
            )
        } else {
            format!("{compared} instances were read again and match the plan")
        };
        verdicts.push(Verdict::new(Stage::Resources, Outcome::Pass, message));
    }
    verdicts
}

/// Adds the setting that ends them to the refusals that reading a data source again has caused,
/// once for each type.
fn advise_reading_once(plan: &SavedPlan, verdicts: &mut [Verdict]) {
    let mut advised = BTreeSet::new();
    for verdict in verdicts.iter_mut().filter(|verdict| verdict.is_reject()) {
        let address =
            verdict.address.as_ref().and_then(|address| address.parse::<ResourceInstance>().ok());
        if let Some(address) = address
            && address.resource.mode == ResourceMode::Data
            && !is_upstream(&address)
            && !plan.write_set.contains_key(&address)
            && advised.insert(address.resource.ty.clone())
        {
            verdict.message += &format!(". {}", read_once_advice(&address.resource.ty));
        }
    }
}
