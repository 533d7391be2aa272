use super::RemoteObjects;
use super::comparison::Subject;
use engine_model::saved_plan::SavedPlan;
use engine_model::upstream_secrets::is_upstream;
use engine_model::verdict::{Outcome, Stage, Verdict};
use engine_model::waiver::Waiver;
use values::remedy::Remedy;

/// Checks whether the outputs that the plan read from other estates and states have changed.
pub fn check_upstream(
    plan: &SavedPlan,
    remote: RemoteObjects<'_>,
    waivers: &[Waiver],
) -> Vec<Verdict> {
    let read: Vec<_> = plan
        .read_set
        .iter()
        .filter(|(address, member)| is_upstream(address) && member.looked_at.is_compared())
        .collect();
    if read.is_empty() {
        let message = "the plan uses no outputs of other estates";
        return vec![Verdict::new(Stage::Upstream, Outcome::NotChecked, message)];
    }
    let Some(actual) = remote.readings() else {
        let message = "the outputs of other estates were not read again";
        return vec![
            Verdict::new(Stage::Upstream, Outcome::NotChecked, message).remedy(format!(
                "run `{}` with credentials that have read access",
                Remedy::Validate
            )),
        ];
    };
    let mut verdicts = Vec::new();
    for (address, _) in &read {
        let subject = Subject::prepare(plan, address, waivers, remote.effects());
        let planned = plan.plan.refreshed.get(*address);
        let actual = actual.get(*address);
        verdicts.extend(subject.iter().flat_map(|subject| subject.compare(planned, actual)));
    }
    if !verdicts.iter().any(Verdict::is_reject) {
        let message = if verdicts.is_empty() {
            format!("the outputs of {} other estates match the plan", read.len())
        } else {
            "all differences in the outputs of other estates are irrelevant or were accepted"
                .to_owned()
        };
        verdicts.push(Verdict::new(Stage::Upstream, Outcome::Pass, message));
    }
    verdicts
}
