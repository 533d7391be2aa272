//! Checks the estate of the working directory: refreshes it, plans it, and classifies the
//! differences.

use crate::commands::no_configuration;
use crate::commands::operation::interrupted;
use crate::failure::Failure;
use crate::parallelism::Parallelism;
use crate::resolver::Purpose;
use crate::session::Session;
use crate::{signals, variables};
use engine_model::environment::identifiers::RunId;
use engine_model::plan::clean::RefreshScope;
use engine_model::state::existing_state::NewEstate;
use engine_plan::planner::PlanOptions;
use handlers::drift::{Question, Suspect, suspects};
use handlers::plan::{PlanOutcome, PlanRequest};
use handlers::refresh::{IndexAccess, RefreshSettings, SuspectedDrift};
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
        let check = DriftLook {
            code: Some("plan".to_owned()),
            ..new_check(session, DriftOutcome::NotChecked)
        };
        Checked {
            target: String::new(),
            apply_command: String::new(),
            estate: estate.to_owned(),
            check,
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
        if !addresses.is_empty() {
            check.outcome = DriftOutcome::Drifted;
            check.objects = addresses.len();
        }
        EstateDrift { findings, ..EstateDrift::new(&estate, vec![(check, drift)]) }
    }
}

/// Prints a [`Checked`] as JSON, for the parent process.
pub(super) async fn run(session: &Session) -> Result<u8, Failure> {
    let (mut outcome, suspects) = plan(session).await?;
    handlers::drift::mark_copies_of_secrets(&mut outcome.saved.plan);
    let suspected = unconfigured(&outcome.saved, suspects.iter().map(|suspect| &suspect.change));
    let checked = Checked {
        target: String::new(),
        apply_command: String::new(),
        estate: session.project()?.estate.name.as_str().to_owned(),
        check: new_check(session, DriftOutcome::Clean),
        drift: PlanReport::new(&PlanView::new(outcome.plan())).drift,
        findings: classify(&outcome.saved),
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
    DriftLook { run, at, outcome, objects: 0, code: None, link: None }
}

/// Replaces the advice for a missing variable, which names flags that `plumb drift` does not have.
fn without_variable_flags(mut failure: Failure) -> Failure {
    if let Failure::Diagnostics(diagnostics, _) = &mut failure {
        for diagnostic in diagnostics.iter_mut() {
            if let Some((problem, _)) = diagnostic.detail.split_once("Use a -var or -var-file") {
                diagnostic.detail = format!(
                    "{problem}Set it in the environment as TF_VAR_name, in terraform.tfvars, or in one of the estate's var_files in plumb.toml."
                );
            }
        }
    }
    failure
}

/// Makes a complete plan without showing or saving it. Also returns the changes that the refresh
/// found in attributes which the configuration does not set.
async fn plan(session: &Session) -> Result<(PlanOutcome, Vec<Suspect>), Failure> {
    if !session.directory.has_configuration() {
        return Err(no_configuration(
            "A drift check plans the estate, which needs its configuration.",
        ));
    }
    signals::listen(session.stop.clone(), session.reporter.clone(), signals::CHANGES);
    let (source, mut diagnostics) = session.configuration()?;
    let (variables, variable_diagnostics) = variables::values(session, &source, Vec::new(), false)
        .await
        .map_err(without_variable_flags)?;
    diagnostics.extend(variable_diagnostics);
    let sources = source.configuration.sources.clone();
    let estate =
        session.prepare(Purpose::Preview, NewEstate::NotDeclared, Parallelism::Default).await?;
    let request = PlanRequest {
        source,
        variables,
        options: PlanOptions::default(),
        new_estate: estate.new_estate,
        expiry: session.project()?.project.plans.expiry.0,
        // Update the refresh index, so that later plans with `-refresh=changed` do not skip the
        // drift found here.
        refresh: RefreshSettings { scope: RefreshScope::All, access: IndexAccess::ReadWrite },
        suspected_drift: SuspectedDrift::default(),
        commit: None,
    };
    let outcome = handlers::plan::plan(&estate.context, request).await?;
    diagnostics.extend(outcome.diagnostics.clone());
    if !outcome.plan().complete && !diagnostics.has_errors() {
        diagnostics.push(interrupted("Nothing was changed."));
    }
    if diagnostics.has_errors() {
        return Err(Failure::Diagnostics(diagnostics, sources));
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    let suspects = suspects(&estate.context, &outcome.saved).await?;
    Ok((outcome, suspects))
}
