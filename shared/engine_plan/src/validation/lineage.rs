use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::SavedPlan;
use engine_model::state::Lineage;
use engine_model::verdict::{Outcome, PLAN_AGAIN, RejectCode, Stage, Verdict};
use engine_transaction::estate::EstateReading;

/// Checks that the plan is for this estate, including if its records have vanished or appeared
/// since.
pub fn check_lineage(
    plan: &SavedPlan,
    estate: &EstateName,
    reading: &EstateReading,
) -> Vec<Verdict> {
    let reject = |message: String| Verdict::reject(Stage::Lineage, RejectCode::Stale, message);
    let actual = reading.header.as_ref().map(|header| &header.lineage);
    let verdict = match (&plan.lineage, actual) {
        _ if plan.estate != *estate => reject("the plan was made for another estate".into())
            .compared(&plan.estate, estate)
            .remedy(format!(
                "apply it with `-estate={}`, or in that workspace, or {PLAN_AGAIN}",
                plan.estate
            )),
        (Some(planned), Some(actual)) if planned == actual => {
            let message = format!("the lineage of estate {estate} matches the plan");
            Verdict::new(Stage::Lineage, Outcome::Pass, message)
        }
        (Some(planned), Some(actual)) => {
            reject(format!("the records of {estate} have a different lineage than the plan"))
                .compared(abbreviated(planned), abbreviated(actual))
                .remedy(format!("check the store location, or {PLAN_AGAIN}"))
        }
        (Some(planned), None) => reject(format!("the records of {estate} are missing"))
            .compared(abbreviated(planned), "no lineage")
            .remedy("check the store location, and restore the records before planning again"),
        (None, Some(_)) => {
            let message = format!(
                "estate {estate} got its lineage after the plan was made; the records stage checks for conflicts"
            );
            Verdict::new(Stage::Lineage, Outcome::Pass, message)
        }
        (None, None) => {
            let message = format!("estate {estate} has no lineage yet, which matches the plan");
            Verdict::new(Stage::Lineage, Outcome::Pass, message)
        }
    };
    vec![verdict]
}

/// The start of a lineage. Verdicts are published, and the whole lineage is the key of the change
/// digest.
fn abbreviated(lineage: &Lineage) -> String {
    match lineage.0.char_indices().nth(8) {
        Some((end, _)) => format!("{}…", &lineage.0[..end]),
        None => lineage.0.to_string(),
    }
}
