//! Checks a plan against the estate's policy.

use super::rejections::rejections;
use crate::failure::Failure;
use crate::project::LocatedProject;
use crate::reporter::OutputFormat;
use crate::session::Session;
use engine_model::environment::stop::StopLevel;
use engine_model::plan::PlanMode;
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::{Outcome, Verdict};
use handlers::policy::{PolicyGate, evaluate_in_cli};
use language::diagnostics::Diagnostic;
use language::source::Sources;
use views::PlanView;
use views::verdicts::PlanVerdicts;

/// Evaluates the estate's policy from `plumb.toml`. Returns no verdicts if there is no policy, the
/// plan has no changes, or it is refresh-only.
///
/// # Errors
/// If a signal arrives, which may also have ended the policy's program.
pub(super) async fn evaluate(
    session: &Session,
    project: &LocatedProject,
    plan: &SavedPlan,
) -> Result<Vec<Verdict>, Failure> {
    let settings = project.estate.settings.as_ref();
    let Some(table) = settings.and_then(|settings| settings.policy.as_ref()) else {
        return Ok(Vec::new());
    };
    if plan.plan.mode == PlanMode::RefreshOnly || !PlanView::new(&plan.plan).is_applyable() {
        return Ok(Vec::new());
    }
    let gate = PolicyGate {
        table: table.relative_to(&project.root),
        directory: project.root.clone(),
        environment: session.environment.inherited.clone(),
    };
    tokio::select! {
        biased;
        () = session.stop.reached(StopLevel::Graceful) => {
            let detail = "The policy was stopped before it finished. Run the command again.";
            Err(Diagnostic::error("Operation interrupted", detail).into())
        }
        verdicts = evaluate_in_cli(&gate, plan) => Ok(verdicts),
    }
}

/// Reports the verdicts as diagnostics, and with `-json` also as data.
pub(super) fn report_verdicts(session: &Session, plan: &str, verdicts: &[Verdict]) {
    if verdicts.is_empty() {
        return;
    }
    match &session.reporter.output_format {
        OutputFormat::Json(stream) => stream.verdicts(&PlanVerdicts { plan, verdicts }),
        OutputFormat::Human(_) => {
            for verdict in verdicts.iter().filter(|verdict| verdict.outcome == Outcome::Pass) {
                session.reporter.print(&format!("\n{verdict}\n"));
            }
        }
    }
    let warnings =
        verdicts.iter().filter(|verdict| verdict.outcome == Outcome::Warn).map(|verdict| {
            let prefix = verdict
                .address
                .as_deref()
                .map(|address| format!("{address}: "))
                .unwrap_or_default();
            Diagnostic::warning("Policy check failed", format!("{prefix}{}.", verdict.message))
        });
    session.reporter.report(warnings);
    session.reporter.diagnostics(&rejections(verdicts), &Sources::new());
}
