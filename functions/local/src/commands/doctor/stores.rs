//! Checks the contract of the record store, and that no estate's state is left behind on this
//! machine.

use super::findings::{Area, Findings, Outcome};
use super::target::Target;
use crate::commands::setup::unmigrated_state;
use crate::session::Session;
use crate::survey::EstateSurvey;
use crate::working_directory::STORE;
use backends::stores::{StoreDirectories, Stores, StoresError};
use backends::terraform::BackendSettings;
use project_settings::{StoreTable, unnamed_estate};
use records::contract::{self, Report};
use records::{Opening, StoreError};
use run_model::toml_text;

const RUN: &str = "Run the command next to each estate's name.";

/// Whether the estates' records can be looked up. The other checks go on without them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Store {
    Readable,
    Unavailable,
}

/// Checks the states of the deployed estates whose root modules are in this clone.
pub(super) async fn check_states(
    session: &Session,
    target: &Target,
    store: Store,
    findings: &mut Findings,
) {
    if store == Store::Unavailable {
        return;
    }
    for (name, table) in &target.project.estates {
        let Some(deployed) = target.deployment.estates.get(name) else { continue };
        if !target.root.join(&table.directory).is_dir() {
            continue;
        }
        let dialect = target.project.language.dialect;
        let sources = target.sources.clone();
        let estate = &EstateSurvey::read_into(sources, &target.root, table, dialect);
        let missing = missing_write_options(&target.project.store, &estate.backend);
        if !missing.is_empty() {
            let message = "The records of these estates are in the bucket of their states, but lack the encryption or the ACL that their backends set.";
            let fix = "Give all readers of the records access to the key, if there is one. Then add the settings next to each estate's name to [store.s3] in plumb.toml. A store has one key, so choose one if they differ.";
            findings.add_estate(
                name,
                Area::Store.cause(Outcome::Warned, message, fix),
                missing.join(", "),
            );
        }
        let project = (target.root.as_path(), &target.project);
        let backend_config = deployed.backend_config.clone();
        let pointer =
            unmigrated_state::missing_pointer(session, project, name, estate, backend_config);
        if let Some(command) = Box::pin(pointer).await {
            let message = "The backends of these estates do not point to their records, so a checkout with another store could create their objects a second time.";
            findings.add_estate(name, Area::Store.cause(Outcome::Warned, message, RUN), command);
        }
        let migration = unmigrated_state::migration(session, project, name, estate);
        let Some(command) = migration.await else { continue };
        let (outcome, effect) = if deployed.read_only {
            (Outcome::Warned, "their plans are wrong")
        } else {
            (Outcome::Failed, "a run would create everything again")
        };
        let message = format!(
            "These estates have a state on this machine and no records in the store, so {effect}."
        );
        findings.add_estate(name, Area::Store.cause(outcome, message, RUN), command);
    }
}

/// The lines that a store in a backend's bucket lacks to write as that backend does.
fn missing_write_options(store: &StoreTable, backend: &BackendSettings) -> Vec<String> {
    let StoreTable::S3(table) = store else { return Vec::new() };
    if backend.string("bucket") != Some(&table.bucket) {
        return Vec::new();
    }
    let mut missing = Vec::new();
    for (name, value) in backend.write_option_entries() {
        let is_set = match name {
            "kms_key_id" => table.kms_key_id.is_some(),
            "acl" => table.acl.is_some(),
            // `encrypt` alone adds nothing to a bucket's default, and would replace its KMS key.
            _ => true,
        };
        if !is_set {
            missing.push(format!("{name} = {}", toml_text::value(&value)));
        }
    }
    missing
}

/// Checks the store's settings. All estates of a deployment share it, so any estate name will do.
pub(super) async fn check(session: &Session, target: &Target, findings: &mut Findings) -> Store {
    const FIX: &str = "Correct the store in plumb.toml.";
    if let Some(refusal) = &target.store_refusal {
        findings.fail(Area::Store, "plumb serve has no store for its records.", refusal);
        return Store::Unavailable;
    }
    let Ok(name) = unnamed_estate() else { return Store::Unavailable };
    let directories = StoreDirectories { root: &target.root, beside: &target.root.join(STORE) };
    let store_environment = session.store_environment();
    match Stores::open(&target.project, &name, directories, Opening::Existing, &*store_environment)
        .await
    {
        Ok(Stores { contract: Some(terms), records, .. }) => {
            // A stack's bucket has been read already, and its records may be closed to this user.
            if target.bucket.is_none()
                && let Err(error) = records.list_first("", 1).await
            {
                findings.fail_with(Area::Store, &error, FIX);
                return Store::Unavailable;
            }
            add_report(&terms.inspect().await, findings);
        }
        Ok(_) | Err(StoresError::Store(StoreError::RootMissing { .. })) => {
            findings.pass(Area::Store, "The store is a directory, which needs no settings.");
        }
        Err(error) => {
            findings.fail_with(Area::Store, &error, FIX);
            return Store::Unavailable;
        }
    }
    Store::Readable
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
        let outcome = match finding.outcome {
            _ if reported.refuses() => Outcome::Failed,
            contract::Outcome::NotChecked => Outcome::NotChecked,
            _ => Outcome::Warned,
        };
        findings.add(Area::Store, outcome, message, fix);
    }
}
