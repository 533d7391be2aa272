//! `plumb plan`: shows a plan, and saves it with `-out`.

use super::operation::{self, Operation, Planned};
use super::verdict_exit_code;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::plan_arguments::PlanArguments;
use crate::plan_file::PendingPlan;
use crate::plan_keys;
use crate::reporter::OutputFormat;
use crate::resolver::Purpose;
use crate::session::Session;
use crate::{saved_results, signals};
use views::PlanView;
use views::plan_text::write_next_step;

/// The exit code of `-detailed-exitcode` for a plan with changes.
const CHANGES: u8 = 2;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, plan).await
}

async fn plan(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    // As in Terraform, an empty name saves nothing.
    let out = flags.value("out").filter(|path| !path.is_empty());
    let pending = out.map(PendingPlan::begin).transpose()?;
    flags.at_most(0, "To specify a working directory for the plan, use the global -chdir flag. To save the plan, use -out=FILE.")?;
    let mut operation = Operation::parse(session, flags)?;
    let generate = flags.value("generate-config-out");
    operation.generate_config_out = generate.map(str::to_owned);
    signals::listen(session.stop.clone(), session.reporter.clone(), signals::CHANGES);
    session.reporter.keep_ticking();
    let purpose = if out.is_some() { Purpose::SavePlan } else { Purpose::Preview };
    let planned = operation::plan(session, &operation, purpose).await?;
    Box::pin(saved_results::warn_if_unrecorded(session, &planned.context.estate)).await?;
    let refused = planned.refused();
    let Planned { mut outcome, given, generated, read_only, .. } = planned;
    if outcome.diagnostics.has_errors() {
        return Ok(1);
    }
    if refused.is_some() {
        // A plan that the policy rejects is not saved.
        return Ok(verdict_exit_code::for_rejection(flags, refused));
    }
    if out.is_some() {
        session.add_answer_to(&mut outcome.saved).await?;
        PlanArguments::from_flags(flags).store(&given, &mut outcome.saved.bundle);
    }
    let view = PlanView::new(outcome.plan());
    let applyable = view.is_applyable();
    if let Some(pending) = pending {
        let key = if read_only {
            plan_keys::disposable(session)
        } else {
            plan_keys::for_signing(session).await?
        };
        let encoded = outcome.saved.encode(&key).await.map_err(backends::RunError::from)?;
        pending.save(&encoded.bytes)?;
    }
    if matches!(session.reporter.output_format, OutputFormat::Human(_)) && applyable && !read_only {
        let options = session.reporter.text;
        let generated_file = if generated { generate } else { None };
        let mut text = Vec::new();
        // Writing to memory does not fail.
        let _ = write_next_step(out, generated_file, options, &mut text);
        session.reporter.say(&String::from_utf8_lossy(&text));
    }
    let left_to_do = applyable || !view.plan.changes.deferred.is_empty();
    Ok(if flags.switch("detailed-exitcode", false) && left_to_do { CHANGES } else { 0 })
}
