//! Continues a create or update whose answer was never recorded.
//!
//! An interrupted call is never counted as done, because a read cannot tell whether an object is ready and providers do more
//! work after their own wait. The exception is the create of a fast type, whose object is adopted and brought up to the plan.

use super::Pass;
use super::change::Work;
use super::settling::{Outcome, Settling};
use super::target::{Basis, Target};
use crate::durations::{PlannedCall, has_remote_effects};
use crate::object::codec::mark_by_configuration;
use crate::object::{Object, ObjectStatus};
use crate::plan::changes::{Action, ResourceInstanceChange};
use crate::record::body::{Claim, ClaimedAction};
use crate::recorder::Step;
use language::diagnostics::Diagnostic;
use providers::ProviderDiagnostic;
use values::Value;
use values::quote::shell_quoted;

const INTERRUPTED: &str = "A provider call was interrupted";

/// What an interrupted change leaves, and what to do about it.
fn consequence(change: &ResourceInstanceChange) -> String {
    match change.action {
        Action::Update => "The update may be incomplete or still in progress, so resources that depend on it were skipped. Once the object is idle, run \"plumb plan\" to see what is left.".into(),
        _ => format!(
            "The object exists but may be incomplete, so it is recorded as tainted and resources that depend on it were skipped. The next plan replaces it. If you have checked that it is complete, run \"plumb untaint {}\" instead.",
            shell_quoted(&change.address)
        ),
    }
}

impl Target {
    pub(super) fn settling<'a>(&'a self, change: &'a ResourceInstanceChange) -> Settling<'a> {
        Settling {
            context: &self.walk.context,
            provider: &*self.provider,
            schema: &self.schema,
            configured: &change.provider,
            address: &self.address,
        }
    }

    /// Finds out what became of the call that `claim` announced, and what is left to do.
    pub(super) async fn resume(
        &self,
        change: &ResourceInstanceChange,
        config: &Value,
        claim: &Claim,
        call: &PlannedCall,
    ) -> Option<Work> {
        let (walk, settling) = (&self.walk, self.settling(change));
        let creates = claim.action == ClaimedAction::Create;
        // A call that crashed its provider would probably do so again.
        let may_repeat = walk.pass != Pass::Recovery;
        if may_repeat && !has_remote_effects(&change.provider.provider) {
            return self.repeat(change, config, claim, call).await;
        }
        if may_repeat && creates && settling.is_repeatable(claim) {
            walk.outlast(&self.address, walk.quiet_from(claim)).await.then_some(())?;
            return self.repeat(change, config, claim, call).await;
        }
        let estimate = walk.schedule.estimate(call);
        let is_findable = claim.token.is_some() || claim.import_identity.is_some();
        let from = match creates && is_findable {
            true => estimate.lookup_from(claim.started, walk.quiet_from(claim)),
            false => walk.quiet_from(claim),
        };
        walk.outlast(&self.address, from).await.then_some(())?;
        let recorded = walk.records.get(&self.address).current;
        match settling.settle(claim, recorded.as_ref()).await {
            Outcome::There(mut object) => {
                object.value = mark_by_configuration(&self.schema, config, &object.value);
                if change.action.creates() && estimate.is_fast() {
                    return self.adopt(change, config, *object, call).await;
                }
                self.fail_unanswered(change, *object).await;
            }
            Outcome::NotThere if creates && may_repeat => {
                return self.repeat(change, config, claim, call).await;
            }
            Outcome::NotThere if creates => self.restore(true).await,
            Outcome::NotThere => self.is_gone().await,
            Outcome::NotNow(errors) if may_repeat => {
                walk.context.report(errors);
                // The next invocation asks again.
                walk.leave();
            }
            Outcome::InDoubt(errors) | Outcome::NotNow(errors) => {
                walk.context.report(errors);
                match creates {
                    true => self.doubt(claim).await,
                    false => walk.members.leave_in_flight(&self.address),
                }
            }
        }
        None
    }

    /// Makes the call again, which is safe.
    async fn repeat(
        &self,
        change: &ResourceInstanceChange,
        config: &Value,
        claim: &Claim,
        call: &PlannedCall,
    ) -> Option<Work> {
        self.admit(call).then_some(())?;
        self.as_planned(change, config, claim.token.clone()).await
    }

    /// Takes the object that a create made, and updates it with whatever the create had not set yet.
    async fn adopt(
        &self,
        change: &ResourceInstanceChange,
        config: &Value,
        found: Object,
        call: &PlannedCall,
    ) -> Option<Work> {
        let config = self.settling(change).adoption_config(config);
        let plan = self.final_plan(change, &config, &Basis::Adopted(&found)).await;
        let Some(plan) = plan.filter(|plan| plan.requires_replace.is_empty()) else {
            self.fail_unanswered(change, found).await;
            return None;
        };
        if self.walk.pass == Pass::Recovery {
            let detail = format!(
                "The provider stopped while it created {}. The object was found, so it is not created again.",
                self.address
            );
            self.report(vec![ProviderDiagnostic::warning(
                "Recovered an interrupted create",
                detail,
            )]);
        }
        if plan.changes_nothing() {
            return Some(Work::Accept(Box::new(found)));
        }
        self.admit(call).then_some(())?;
        // The record must hold the object before it announces an update. It is tainted until that has succeeded.
        if self.walk.records.get(&self.address).current.is_none() {
            let tainted = self.object(change, found, ObjectStatus::Tainted);
            self.record(&tainted, Step::Unfinished).await.then_some(())?;
        }
        Some(Work::Call { plan, config, token: None })
    }

    /// Fails a change whose object was recorded before its call had finished.
    pub(super) async fn fail_unfinished(&self, change: &ResourceInstanceChange) {
        match self.recorded().await {
            Ok(Some(object)) => self.fail_unanswered(change, object).await,
            Ok(None) => self.is_gone().await,
            Err(_) => self.walk.leave(),
        }
    }

    /// Records the object as it is, tainted if it is new, and fails the change.
    async fn fail_unanswered(&self, change: &ResourceInstanceChange, found: Object) {
        let (status, verb) = match change.action {
            Action::Update => (ObjectStatus::Ready, "update"),
            _ => (ObjectStatus::Tainted, "create"),
        };
        let object = self.object(change, found, status);
        self.record(&object, self.walk.members.step(&self.address, false)).await;
        let (address, consequence) = (&self.address, consequence(change));
        self.fail(
            INTERRUPTED,
            format!("The {verb} of {address} ended without a result, because Plumbline or the provider was stopped. {consequence}"),
        );
    }

    /// Reports a change that its provider gave up when the deadline came.
    pub(super) fn fail_at_deadline(&self, change: &ResourceInstanceChange) {
        let verb = if change.action == Action::Update { "update" } else { "create" };
        self.walk.context.report([stopped_at_deadline(change, verb, &consequence(change))]);
    }

    /// The object that an earlier call was changing no longer exists.
    pub(super) async fn is_gone(&self) {
        self.record_current(None, self.walk.members.step(&self.address, false)).await;
        self.fail(
            "The object is gone",
            format!("A provider call for {} was interrupted, and the object no longer exists. It was removed from the state. Run \"plumb plan\" to see what is left.", self.address),
        );
    }

    /// Records that an object may exist which cannot be identified.
    async fn doubt(&self, claim: &Claim) {
        let recorder = &self.walk.recorder;
        self.walk.members.step(&self.address, false);
        if let Err(e) = recorder.doubt(&self.address, claim).await {
            self.fail(&e.summary, e.detail);
        }
        self.walk.members.note_doubt(&self.address);
    }
}

/// The error for a call that took longer than its estimate and ran into the deadline.
pub(super) fn stopped_at_deadline(
    change: &ResourceInstanceChange,
    verb: &str,
    consequence: &str,
) -> Diagnostic {
    let (address, ty) = (&change.address, &change.address.resource.ty);
    let detail = format!(
        "The {verb} of {address} took longer than expected and was stopped at the deadline. {consequence}\n\nFrom now on this call counts as slow and starts only if there is time for it. If [durations] sets {ty}, raise that value."
    );
    Diagnostic::error(INTERRUPTED, detail).for_address(address.to_string())
}
