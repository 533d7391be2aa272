//! Checks the contract of the record store, and that no estate's state is left behind on this machine.

use super::findings::{Area, Findings, Outcome};
use super::target::Target;
use crate::commands::setup::unmigrated_state;
use crate::session::Session;
use crate::working_directory::STORE;
use backends::stores::{StoreDirectories, Stores, StoresError};
use project_settings::unnamed_estate;
use records::contract::{self, Report};
use records::{Opening, StoreError};

const RUN: &str = "Run the command next to each estate's name.";

pub(super) async fn check(session: &Session, target: &Target, findings: &mut Findings) {
    check_contract(session, target, findings).await;
    for (name, estate) in &target.estates {
        let project = (target.root.as_path(), &target.project);
        let deployed = target.deployment.estates.get(name);
        let backend_config = deployed.map(|it| it.backend_config.clone()).unwrap_or_default();
        let pointer =
            unmigrated_state::missing_pointer(session, project, name, estate, backend_config);
        if let Some(command) = Box::pin(pointer).await {
            let message = "The Terraform states of these estates do not point to their records, so another checkout could migrate them a second time.";
            findings.add_estate(name, Area::Store.cause(Outcome::Warned, message, RUN), command);
        }
        let migration = unmigrated_state::migration(session, project, name, estate);
        let Some(command) = migration.await else { continue };
        let (outcome, effect) = match deployed {
            Some(settings) if settings.read_only => (Outcome::Warned, "their plans are wrong"),
            _ => (Outcome::Failed, "a run would create everything again"),
        };
        let message = format!(
            "These estates have a state on this machine and no records in the store, so {effect}."
        );
        findings.add_estate(name, Area::Store.cause(outcome, message, RUN), command);
    }
}

/// Checks the store's settings. All estates of a deployment share it, so any estate name will do.
async fn check_contract(session: &Session, target: &Target, findings: &mut Findings) {
    let Ok(name) = unnamed_estate() else { return };
    let directories = StoreDirectories { root: &target.root, beside: &target.root.join(STORE) };
    let store_environment = session.store_environment();
    match Stores::open(&target.project, &name, directories, Opening::Existing, &*store_environment)
        .await
    {
        Ok(Stores { contract: Some(terms), .. }) => add_report(&terms.inspect().await, findings),
        Ok(_) | Err(StoresError::Store(StoreError::RootMissing { .. })) => {
            findings.pass(Area::Store, "The store is a directory, which needs no settings.");
        }
        Err(error) => findings.fail_with(Area::Store, &error, "Correct the store in plumb.toml."),
    }
}

fn add_report(report: &Report, findings: &mut Findings) {
    for reported in report.findings() {
        let finding = &reported.finding;
        let message = format!("{}: {}", finding.setting, finding.found);
        if finding.outcome == contract::Outcome::Passed {
            findings.pass(Area::Store, message);
            continue;
        }
        let fix = match &finding.remedy {
            Some(remedy) => {
                [std::slice::from_ref(&remedy.advice), &remedy.commands].concat().join("\n  ")
            }
            None => "Check this setting yourself.".to_owned(),
        };
        let outcome = if reported.refuses() { Outcome::Failed } else { Outcome::Warned };
        findings.add(Area::Store, outcome, message, fix);
    }
}
