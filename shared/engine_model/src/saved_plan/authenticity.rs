//! The authenticity stage, which is the only way to get an [`AuthenticatedPlan`].

use crate::environment::identifiers::RunId;
use crate::record_format::body::{Phase, TransactionBody};
use crate::saved_plan::upgrade::COMPATIBLE_ENGINES;
use crate::saved_plan::{
    AuthenticatedPlan, LockedProvider, PlanVerifier, SavedPlan, SigningError, UnverifiedPlan,
};
use crate::verdict::{Outcome, PLAN_AGAIN, RejectCode, Stage, Verdict};
use std::collections::BTreeMap;
use values::address::ProviderAddress;
use values::remedy::{PLUMB, Remedy};

/// Proof that a plan passed this stage. Only this module can construct it.
pub(crate) struct AuthenticityProof(());

/// The facts that the authenticity stage compares a plan with.
#[derive(Clone, Copy)]
pub struct AuthenticityFacts<'a> {
    /// The time, seconds since the epoch.
    pub now: i64,
    /// The version of this engine.
    pub engine: &'a str,
    /// The digest of the current configuration. `None` if the plan's own copy is the only one.
    pub bundle_digest: Option<&'a str>,
    /// The installed providers. `None` if they are installed from the plan's own lock.
    pub providers: Option<&'a BTreeMap<ProviderAddress, LockedProvider>>,
    /// The plan's transaction, as the store has it.
    pub transaction: Option<&'a TransactionBody>,
    /// The run that is applying the plan. Its own transaction does not count as an earlier use.
    pub run: Option<&'a RunId>,
}

/// Checks the MAC, engine version, expiry, single use, configuration and provider lock. All are
/// checked, even after a mismatch.
///
/// # Errors
/// If the signing key cannot be reached.
pub async fn authenticate(
    plan: UnverifiedPlan,
    verifier: &dyn PlanVerifier,
    facts: &AuthenticityFacts<'_>,
) -> Result<(Vec<Verdict>, Option<AuthenticatedPlan>), SigningError> {
    let mut verdicts = Vec::new();
    if !verifier.verify(plan.digest(), plan.signature()).await? {
        let message =
            "the plan was not signed with this estate's key, or was modified after it was signed";
        let missing_key = verifier.missing_key(plan.signature());
        verdicts.push(missing_key.unwrap_or_else(|| reject(message).remedy(PLAN_AGAIN)));
    }
    let contents = plan.contents_for_showing();
    verdicts.extend(engine(contents, facts));
    // A transaction that was decided before the plan expired may resume at any time.
    if !is_decided(&plan, facts) {
        verdicts.extend(expiry(contents, facts));
        verdicts.extend(single_use(contents, facts));
    }
    verdicts.extend(bundle(contents, facts));
    verdicts.extend(providers(contents, facts));
    if !contents.plan.complete {
        let message = "the plan is incomplete because planning failed";
        verdicts.push(reject(message).remedy(format!("fix the errors, then {PLAN_AGAIN}")));
    }
    if !verdicts.is_empty() {
        return Ok((verdicts, None));
    }
    let message = "the signature, engine version, expiry, single use, configuration and providers are all valid";
    verdicts.push(Verdict::new(Stage::Authenticity, Outcome::Pass, message));
    Ok((verdicts, Some(plan.authenticated(AuthenticityProof(())))))
}

fn reject(message: impl Into<String>) -> Verdict {
    Verdict::reject(Stage::Authenticity, RejectCode::Unauthentic, message)
}

fn engine(plan: &SavedPlan, facts: &AuthenticityFacts<'_>) -> Option<Verdict> {
    if *plan.engine == *facts.engine || COMPATIBLE_ENGINES.contains(&&*plan.engine) {
        return None;
    }
    Some(
        reject("the plan was made by a different version of Plumbline")
            .compared(&plan.engine, facts.engine)
            .remedy(format!("apply it with version {}, or {PLAN_AGAIN}", plan.engine)),
    )
}

fn expiry(plan: &SavedPlan, facts: &AuthenticityFacts<'_>) -> Option<Verdict> {
    if facts.now >= plan.expires {
        let ago = facts.now - plan.expires;
        return Some(reject(format!("the plan expired {ago} s ago")).remedy(PLAN_AGAIN));
    }
    None
}

/// Whether this is an apply that resumes this exact plan's decided transaction.
fn is_decided(plan: &UnverifiedPlan, facts: &AuthenticityFacts<'_>) -> bool {
    let Some(transaction) = facts.transaction else { return false };
    facts.run.is_some()
        && transaction.phase == Phase::Executing
        && transaction.plan_digest == plan.digest().to_string()
}

fn single_use(plan: &SavedPlan, facts: &AuthenticityFacts<'_>) -> Option<Verdict> {
    let transaction = facts.transaction?;
    let run = &transaction.run;
    let principal = &transaction.principal;
    match transaction.phase {
        Phase::Waiting => None,
        // An apply goes on to request the lease, which is more reliable than comparing clocks.
        Phase::Claiming if facts.run.is_some() => None,
        Phase::Claiming if transaction.lease_until <= facts.now => None,
        Phase::Claiming | Phase::Executing if transaction.lease_until > facts.now => {
            let message = format!(
                "run {run} by {principal} is applying this plan; its lease expires in {} s",
                transaction.lease_until - facts.now
            );
            let remedy = format!("wait for that run, or {PLAN_AGAIN}");
            Some(Verdict::reject(Stage::Authenticity, RejectCode::Busy, message).remedy(remedy))
        }
        phase => {
            let message = format!(
                "plan {} was already used by run {run} ({principal}); its status is {phase}",
                plan.id
            );
            let remedy = match phase {
                Phase::Executing => format!("run `{}` again to resume it", Remedy::Apply),
                _ => PLAN_AGAIN.into(),
            };
            Some(reject(message).remedy(remedy))
        }
    }
}

fn bundle(plan: &SavedPlan, facts: &AuthenticityFacts<'_>) -> Option<Verdict> {
    let planned = plan.bundle.digest();
    let actual = facts.bundle_digest?;
    if planned == actual {
        return None;
    }
    Some(
        reject("the configuration has changed since the plan was made")
            .compared(planned, actual)
            .remedy(format!("check out the planned configuration, or {PLAN_AGAIN}")),
    )
}

fn providers(plan: &SavedPlan, facts: &AuthenticityFacts<'_>) -> Vec<Verdict> {
    let Some(installed) = facts.providers else { return Vec::new() };
    let mismatch = |(address, planned): (&ProviderAddress, &LockedProvider)| {
        let name = address.for_display();
        let install =
            format!("run `{PLUMB} init` with the lock file that the plan used, or {PLAN_AGAIN}");
        let Some(actual) = installed.get(address) else {
            return Some(
                reject(format!("the plan uses provider {name}, which is not installed"))
                    .remedy(install),
            );
        };
        if planned.version != actual.version {
            return Some(
                reject(format!(
                    "the version of provider {name} differs from the one that the plan used"
                ))
                .compared(&planned.version, &actual.version)
                .remedy(install),
            );
        }
        // Lock files gain checksums over time; one in common proves the same package.
        let common = planned.hashes.intersection(&actual.hashes).next().is_some();
        let unchecked = planned.hashes.is_empty() && actual.hashes.is_empty();
        if common || unchecked {
            return None;
        }
        let message = format!(
            "the package of provider {name} {} differs from the one that the plan used",
            planned.version
        );
        Some(reject(message).remedy(install))
    };
    plan.providers.iter().filter_map(mismatch).collect()
}
