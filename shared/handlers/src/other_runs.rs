//! The warnings of a plan about other runs: what they are doing, and what they have left behind.

use crate::context::OperationContext;
use backends::RunError;
use engine_model::environment::clock::moment;
use engine_model::record_format::body::{
    Claim, ClaimState, Phase, ProvisionersStanding, TransactionBody,
};
use engine_transaction::estate::EstateReading;
use engine_transaction::transaction::{CutOffInvocation, Others, TransactionStatus};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use values::remedy::PLUMB;

pub(crate) async fn warnings(
    context: &OperationContext,
    reading: &EstateReading,
    configuration: &Configuration,
) -> Result<Diagnostics, RunError> {
    let mut diagnostics = Diagnostics::new();
    diagnostics.extend(reading.strays.iter().map(|stray| {
        Diagnostic::warning(
            "A conflicting result is unresolved",
            format!(
                "The result of run {} for {} could not be recorded, because another run had changed the record. It is saved in {}. An object may exist that this plan does not show. Plans that change {} cannot be applied until you resolve this with `{PLUMB} adopt` or `{PLUMB} dismiss`.",
                stray.written_by.run, stray.address, stray.key, stray.address
            ),
        )
    }));
    diagnostics.extend(reading.field_warnings());
    diagnostics.extend(reading.doubts().to_error().map(|error| error.as_warning()));
    diagnostics.extend(cut_off(context, reading).await?);
    diagnostics.extend(cut_off_actions(context, reading, configuration).await?);
    Ok(diagnostics)
}

/// Warns of an apply that was under way when the records were read.
pub(crate) fn running_apply(apply: &TransactionBody) -> Diagnostic {
    let detail = format!(
        "Run {} by {} is changing this estate, and this plan may not show all of its changes. To see \
         them, plan again when it has ended.",
        apply.run, apply.principal
    );
    Diagnostic::warning("Another apply is under way", detail)
}

/// Warns of calls that a dead transaction had in flight, because this plan may not show their
/// results.
async fn cut_off(
    context: &OperationContext,
    reading: &EstateReading,
) -> Result<Vec<Diagnostic>, RunError> {
    let in_flight =
        |claim: &Claim| matches!(claim.state, ClaimState::Applying | ClaimState::Unfinished);
    let claims: Vec<_> = reading
        .records
        .iter()
        .filter_map(|(address, facts)| {
            let claim = facts.claim.as_ref().filter(|claim| in_flight(claim))?;
            Some((address, claim))
        })
        .collect();
    if claims.is_empty() {
        return Ok(Vec::new());
    }
    let others = Others::of(&context.estate, reading, &context.terms).await?;
    let dead = claims.into_iter().filter_map(|(address, claim)| {
        let TransactionStatus::Dead(body) = others.fate_of(claim) else { return None };
        let remedy = if body.phase != Phase::Fenced && body.can_go_on(context.now()) {
            format!(
                "Apply its plan {} again to resume. Otherwise the outcome is checked by the next apply that changes this instance, or by any apply after {}.",
                body.plan, moment(body.expires)
            )
        } else {
            "The next apply of this estate checks the outcome, even if it has no changes.".to_owned()
        };
        let run = &body.run;
        let principal = &body.principal;
        Some(match claim.provisioners {
            Some(ProvisionersStanding::Begun) => Diagnostic::warning(
                "Provisioners were interrupted",
                format!(
                    "Run {run} by {principal} stopped while the provisioners of {address} were running, so the instance is marked as tainted."
                ),
            ),
            _ => Diagnostic::warning(
                "A change was interrupted",
                format!(
                    "Run {run} by {principal} stopped while changing {address}, and the outcome is not known yet. An object may exist that this plan does not show. {remedy}"
                ),
            ),
        })
    });
    Ok(dead.collect())
}

/// Warns of actions that a dead transaction had started. Actions leave no trace in instance
/// records.
async fn cut_off_actions(
    context: &OperationContext,
    reading: &EstateReading,
    configuration: &Configuration,
) -> Result<Vec<Diagnostic>, RunError> {
    // Skip the requests if the configuration has no actions.
    let has_actions = configuration.modules().any(|node| !node.module.actions.is_empty());
    if !has_actions {
        return Ok(Vec::new());
    }
    let Some(header) = &reading.header else { return Ok(Vec::new()) };
    let invocations = context.estate.cut_off_invocations(header, &context.terms).await?;
    Ok(invocations.iter().map(in_doubt).collect())
}

/// The warning that a dead run had started an action, whose outcome is unknown.
pub(crate) fn in_doubt(action: &CutOffInvocation) -> Diagnostic {
    let CutOffInvocation { shown, run, principal, goes_on } = action;
    let remedy = match goes_on {
        Some(plan) => format!(" Applying its plan {plan} again resumes without this action."),
        None => String::new(),
    };
    Diagnostic::warning(
        "An action is in doubt",
        format!(
            "Run {run} by {principal} stopped while invoking {shown}. The action may have completed fully, partly or not at all.{remedy} Check its effect before you invoke it again."
        ),
    )
}
