use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::{Outcome, Stage, Verdict};
use engine_transaction::estate::EstateReading;
use records::Version;
use std::collections::BTreeSet;

/// Warns if other runs wrote to the estate since the plan was made. The records stage decides
/// whether that affects the plan.
pub fn check_serial(plan: &SavedPlan, reading: &EstateReading) -> Vec<Verdict> {
    let (actual, ours) = match &reading.header {
        Some(header) => (header.serial, header.under_way.contains(&plan.id)),
        None => (0, false),
    };
    // If this plan's own transaction has begun, it has raised the serial once.
    let expected = plan.serial + u64::from(ours);
    if actual == expected {
        let message = format!("the estate's serial is {actual}, which matches the plan");
        return vec![Verdict::new(Stage::Serial, Outcome::Pass, message)];
    }
    let planned = |address| {
        let instance = plan.plan.previous.instances.get(address);
        instance.and_then(|i| i.version.clone()).unwrap_or_else(Version::absent)
    };
    let runs: BTreeSet<String> = reading
        .records
        .iter()
        .filter(|(address, facts)| {
            facts.version != planned(address)
                && facts.written_at >= plan.created
                && facts.written_by.transaction.as_ref() != Some(&plan.id)
        })
        .map(|(_, facts)| format!("{} by {}", facts.written_by.run, facts.written_by.principal))
        .collect();
    let message = if runs.is_empty() {
        "the estate has changed since the plan was made".to_owned()
    } else {
        let runs = Vec::from_iter(runs).join(", ");
        format!("other runs wrote to the estate since the plan was made: {runs}")
    };
    vec![
        Verdict::new(Stage::Serial, Outcome::Warn, message)
            .compared(expected, actual)
            .remedy("no action is needed if the records stage passes"),
    ]
}
