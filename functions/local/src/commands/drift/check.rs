//! Checks the estate of the working directory: refreshes it, plans it, and classifies the
//! differences.

use crate::commands::no_configuration;
use crate::commands::operation::interrupted;
use crate::failure::Failure;
use crate::parallelism::Parallelism;
use crate::reporter::to_stderr;
use crate::resolver::Purpose;
use crate::session::Session;
use crate::{signals, variables};
use engine_model::environment::identifiers::RunId;
use engine_model::hiding::Masks;
use engine_model::plan::clean::{RefreshScope, SuspectedDrift};
use engine_model::plan::options::PlanOptions;
use engine_model::state::existing_state::NewEstate;
use handlers::drift::{Coverage, Question, Suspect, suspects};
use handlers::plan::{MissingEstate, PlanKind, PlanOutcome, PlanRequest};
use handlers::refresh::{IndexAccess, RefreshSettings};
use language::diagnostics::Cause;
use language::variables::HOW_TO_SET;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use views::PlanView;
use views::drift_report::{DriftLook, DriftOutcome, EstateDrift};
use views::findings::{Finding, add_unconfigured, classify, unconfigured};
use views::run_report::{ChangeReport, PlanReport};

/// The result of one estate's check, before its suspected changes are compared with other estates.
#[derive(Serialize, Deserialize)]
pub(super) struct Checked {
    /// The estate's name in `plumb.toml`, which the parent process sets.
    #[serde(skip)]
    pub(super) target: String,
    /// The command that applies the estate, which the parent process sets.
    #[serde(skip)]
    pub(super) apply_command: String,
    /// The estate's name, with its workspace.
    pub(super) estate: String,
    check: DriftLook,
    drift: Vec<ChangeReport>,
    findings: Vec<Finding>,
    /// Changes that another estate may have made. Each becomes a finding unless one explains it.
    pub(super) suspects: Vec<(Finding, Question)>,
}

impl Checked {
    pub(super) fn failed(session: &Session, estate: &str) -> Checked {
        Checked {
            target: String::new(),
            apply_command: String::new(),
            estate: estate.to_owned(),
            check: new_check(session, DriftOutcome::NotChecked),
            drift: Vec::new(),
            findings: Vec::new(),
            suspects: Vec::new(),
        }
    }

    /// The estate's part of the report.
    pub(super) fn conclude(self) -> EstateDrift {
        let Checked { estate, mut check, mut drift, mut findings, suspects, .. } = self;
        let open = suspects.into_iter().filter(|(_, question)| question.is_open());
        add_unconfigured(&mut findings, open.map(|(finding, _)| finding).collect());
        let addresses: BTreeSet<&str> = findings
            .iter()
            .filter(|finding| finding.needs_attention())
            .map(|finding| finding.address.as_str())
            .collect();
        drift.retain(|change| addresses.contains(change.address.as_str()));
        check.objects = addresses.len();
        if check.is_checked() && !addresses.is_empty() {
            check.outcome = DriftOutcome::Drifted;
        }
        EstateDrift { findings, ..EstateDrift::new(&estate, vec![(check, drift)]) }
    }
}

/// The plan of a check.
struct Planned {
    outcome: PlanOutcome,
    /// The changes of attributes that the configuration does not set.
    suspects: Vec<Suspect>,
    /// Set if the plan has errors.
    coverage: Option<Coverage>,
}

/// Prints a [`Checked`] as JSON, for the parent process.
pub(super) async fn run(session: &Session) -> Result<u8, Failure> {
    let Planned { mut outcome, suspects, coverage } =
        plan(session).await.map_err(without_variable_flags)?;
    outcome.saved.plan = Masks::default().applied_to(&outcome.saved.plan);
    let suspected = unconfigured(&outcome.saved, suspects.iter().map(|suspect| &suspect.change));
    let mut findings = classify(&outcome.saved);
    let mut result = DriftOutcome::Clean;
    if let Some(coverage) = coverage {
        coverage.restrict(&mut findings);
        to_stderr(&format!("{}\n", coverage.message()));
        result = DriftOutcome::NotChecked;
    }
    let checked = Checked {
        target: String::new(),
        apply_command: String::new(),
        estate: session.project()?.estate.name.as_str().to_owned(),
        check: new_check(session, result),
        drift: PlanReport::new(&PlanView::new(outcome.plan())).drift,
        findings,
        suspects: suspected
            .into_iter()
            .zip(suspects.into_iter().map(|suspect| suspect.question))
            .collect(),
    };
    session.reporter.write(|out| Ok(serde_json::to_writer(out, &checked)?));
    Ok(0)
}

/// The summary of a check that ends now.
fn new_check(session: &Session, outcome: DriftOutcome) -> DriftLook {
    let run = RunId::new(&*session.random).to_string();
    let at = session.clock.seconds();
    let code = (outcome == DriftOutcome::NotChecked).then(|| "plan".to_owned());
    DriftLook { run, at, outcome, objects: 0, code, link: None }
}

/// Replaces the advice for a missing variable, which names flags that `plumb drift` does not have.
fn without_variable_flags(mut failure: Failure) -> Failure {
    if let Failure::Diagnostics(diagnostics, _) = &mut failure {
        for diagnostic in diagnostics.iter_mut() {
            if diagnostic.cause == Some(Cause::MissingVariable) {
                let problem = diagnostic.detail.trim_end_matches(HOW_TO_SET);
                diagnostic.detail = format!(
                    "{problem}Set it in the environment as TF_VAR_name, in terraform.tfvars, or in one of the estate's var_files in plumb.toml."
                );
            }
        }
    }
    failure
}

/// Plans the whole estate, without showing or saving the plan.
async fn plan(session: &Session) -> Result<Planned, Failure> {
    if !session.directory.has_configuration() {
        return Err(no_configuration(
            "A drift check plans the estate, which needs its configuration.",
        ));
    }
    signals::listen(session.stop.clone(), session.reporter.clone(), signals::CHANGES);
    let (source, mut diagnostics) = session.configuration()?;
    let (variables, variable_diagnostics) =
        variables::values(session, &source, Vec::new(), false).await?;
    diagnostics.extend(variable_diagnostics);
    let sources = source.configuration.sources.clone();
    let estate =
        session.prepare(Purpose::Preview, NewEstate::NotDeclared, Parallelism::Default).await?;
    let request = PlanRequest {
        source,
        variables,
        options: PlanOptions::default(),
        new_estate: estate.new_estate,
        missing_estate: MissingEstate::Create,
        expiry: session.project()?.project.plans.expiry.0,
        // Update the refresh index, so that later plans with `-refresh=changed` do not skip the
        // drift found here.
        refresh: RefreshSettings { scope: RefreshScope::All, access: IndexAccess::ReadWrite },
        suspected_drift: SuspectedDrift::default(),
        commit: None,
    };
    let outcome = handlers::plan::plan(&estate.context, request, PlanKind::DriftCheck).await?;
    diagnostics.extend(outcome.diagnostics.clone());
    if !outcome.plan().complete && !diagnostics.has_errors() {
        diagnostics.push(interrupted("Nothing was changed."));
    }
    let mut coverage = None;
    if diagnostics.has_errors() {
        coverage = Coverage::from_failed_plan(outcome.plan());
        if coverage.is_none() || session.stop.is_stopping() {
            return Err(Failure::Diagnostics(diagnostics, sources));
        }
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    let suspects = suspects(&estate.context, &outcome.saved).await?;
    Ok(Planned { outcome, suspects, coverage })
}
