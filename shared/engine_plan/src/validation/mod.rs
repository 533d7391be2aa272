//! The validation stages of a saved plan.

mod change_difference;
mod comparison;
mod effects;
mod input_verdicts;
mod lineage;
mod rebuilding;
mod remote_objects;
mod replanning;
mod resources;
mod serial;
mod snapshot;
mod unexplained;
mod upstream;

pub use lineage::check_lineage;
pub use rebuilding::Rebuilding;
pub use remote_objects::RemoteObjects;
pub use replanning::{Replanning, conceal_unless_recorded};
pub use resources::check_resources;
pub use serial::check_serial;
pub use snapshot::{check_snapshot, compare_snapshot};
pub use upstream::check_upstream;

pub use comparison::Subject;

use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::authenticity::{AuthenticityFacts, authenticate};
use engine_model::saved_plan::{
    AuthenticatedPlan, PlanVerifier, PlannedCommit, RollbackConsent, SavedPlan, SigningError,
    UnverifiedPlan,
};
use engine_model::verdict::{Outcome, Stage, Verdict};
use engine_model::waiver::Waiver;
use engine_transaction::estate::EstateReading;
use engine_transaction::transaction::Others;
use engine_transaction::transaction::commit_order::is_empty_and_overtaken;
use engine_transaction::transaction::conflicts::check_records;
use values::remedy::Remedy;

/// The current facts that a saved plan is compared with.
#[derive(Clone, Copy)]
pub struct Facts<'a> {
    /// Origin, time, configuration and providers.
    pub authenticity: AuthenticityFacts<'a>,
    /// The estate that the plan is to be applied to.
    pub estate: &'a EstateName,
    /// The estate's current records with the transactions that they name, or why they could not be
    /// read.
    pub records: Result<(&'a EstateReading, &'a Others), &'a str>,
    /// The current remote objects.
    pub world: RemoteObjects<'a>,
    /// The drift that the user has accepted.
    pub waivers: &'a [Waiver],
}

/// The result of all stages.
#[derive(Debug)]
pub struct Validation {
    /// One verdict or more of every stage, in the order of the stages.
    pub verdicts: Vec<Verdict>,
    /// The plan, if authenticity passed. Apply it only if [`Validation::passes`].
    pub plan: Option<AuthenticatedPlan>,
}

impl Validation {
    /// Whether nothing rejects the plan.
    pub fn passes(&self) -> bool {
        self.plan.is_some() && !self.verdicts.iter().any(Verdict::is_reject)
    }
}

/// Runs every stage, even after a rejection, so that the user sees all problems at once. Changes
/// nothing.
///
/// # Errors
/// If the signing key cannot be reached.
pub async fn validate_saved_plan(
    plan: UnverifiedPlan,
    verifier: &dyn PlanVerifier,
    facts: Facts<'_>,
) -> Result<Validation, SigningError> {
    let contents: SavedPlan = plan.contents_for_showing().clone();
    let mut verdicts = contents.snapshot.clone();
    if verdicts.is_empty() {
        let message =
            "the plan was saved without checking whether the records changed during planning";
        verdicts.push(Verdict::new(Stage::Snapshot, Outcome::NotChecked, message));
    }
    let (authenticity, plan) = authenticate(plan, verifier, &facts.authenticity).await?;
    verdicts.extend(authenticity);
    match facts.records {
        Ok((reading, others)) => {
            verdicts.extend(check_lineage(&contents, facts.estate, reading));
            verdicts.extend(check_serial(&contents, reading));
            verdicts.extend(check_records(&contents, reading, others));
            verdicts.extend(permitted_rollback(&contents));
            // Planning can have side effects, so only the apply does it.
            if is_empty_and_overtaken(&contents, reading) {
                let message = "the plan has no changes, but another run has changed the estate. Its \
                    apply plans again, and is refused unless that plan is empty too";
                verdicts.push(Verdict::new(Stage::Records, Outcome::Warn, message));
            }
        }
        Err(reason) => verdicts.extend(unreadable(reason)),
    }
    verdicts.extend(check_resources(&contents, facts.world, facts.waivers));
    verdicts.extend(check_upstream(&contents, facts.world, facts.waivers));
    Ok(Validation { verdicts, plan })
}

/// Names the commit that a plan undoes on purpose. Without consent, the records stage rejects it.
fn permitted_rollback(plan: &SavedPlan) -> Option<Verdict> {
    let planned = PlannedCommit::from_plan(plan)?;
    if planned.consent == RollbackConsent::Missing {
        return None;
    }
    let hash = planned.undoes?.hash;
    let message = format!("the plan is a rollback, which undoes the later commit {hash:.7}");
    Some(Verdict::new(Stage::Records, Outcome::Warn, message))
}

/// The verdicts of the stages that need the records, if those cannot be read.
fn unreadable(reason: &str) -> [Verdict; 3] {
    let message = "the records could not be read";
    let not_checked = |stage| Verdict::new(stage, Outcome::NotChecked, message);
    let records = Verdict::new(Stage::Records, Outcome::Reject, format!("{message}: {reason}"));
    let remedy = format!("check access to the store, then run `{}` again", Remedy::Validate);
    [not_checked(Stage::Lineage), not_checked(Stage::Serial), records.remedy(remedy)]
}
