//! Checks the stores next to states in S3. The CLI uses them if `plumb.toml` sets no store, so they
//! need no deployment.

use super::findings::{Area, Findings, Outcome};
use super::stores::cause_of;
use crate::failure::Failure;
use crate::project;
use crate::session::Session;
use crate::survey::EstateSurvey;
use backends::RunError;
use backends::error::sentence;
use backends::resolver::Location;
use handlers::bucket_upkeep;
use language::source::Sources;
use project_settings::StoreTable;
use records::Opening;
use std::sync::Arc;

const AREA: Area = Area::Store;

pub(super) async fn check(session: &Session, findings: &mut Findings) -> Result<(), Failure> {
    for (estate, location) in locations(session)? {
        if let Err(error) = Box::pin(check_store(session, &estate, &location, findings)).await {
            let cause = AREA.cause(
                Outcome::NotChecked,
                "The records next to the states of these estates were not checked.",
                "Run this command with credentials for their backends.",
            );
            findings.add_estate(&estate, cause, sentence(&error.to_string()));
        }
    }
    Ok(())
}

/// The store of each estate in `plumb.toml`, or else that of the working directory.
fn locations(session: &Session) -> Result<Vec<(String, Location)>, Failure> {
    let (root, project) = project::locate(&session.directory.path, &session.environment)?;
    let mut locations = Vec::new();
    if project.store != StoreTable::default() {
        return Ok(locations);
    }
    if project.estates.is_empty() && session.directory.has_configuration() {
        let module = session.root_module()?;
        let location = module.next_to_state()?.filter(Location::is_next_to_object);
        locations.extend(location.map(|location| (module.estate.to_string(), location)));
    }
    let sources = Arc::new(Sources::with_module_cache());
    for (name, table) in &project.estates {
        let survey =
            EstateSurvey::read_into(sources.clone(), &root, table, project.language.dialect);
        let location =
            Location::next_to_object(&survey.backend, &survey.workspace, &project.backend_store)?;
        locations.extend(location.map(|location| (name.clone(), location)));
    }
    Ok(locations)
}

async fn check_store(
    session: &Session,
    name: &str,
    location: &Location,
    findings: &mut Findings,
) -> Result<(), RunError> {
    let opened = session.resolver().open(location, Opening::Existing).await?;
    let Some((estate, Some(terms))) = opened else { return Ok(()) };
    if estate.origin().await?.is_none_or(|origin| origin.moved) {
        return Ok(());
    }
    let report = terms.inspect().await;
    let mut causes: Vec<_> = report.findings().iter().map(cause_of).collect();
    causes.retain(|cause| cause.outcome != Outcome::Passed);
    if causes.is_empty() {
        let message = "The records next to the states of these estates meet the contract.";
        causes.push(AREA.passed(message));
    }
    for cause in causes {
        findings.add_estate(name, cause, "");
    }
    if let Some(header) = estate.read_header().await?
        && let Some(keys) = bucket_upkeep::former_keys(&estate, &header).await?
    {
        let cause = AREA.cause(
            Outcome::Warned,
            "Some records of these estates still have their former encryption.",
            "Apply each estate, even if it has no changes. Keep the former key enabled until then.",
        );
        findings.add_estate(name, cause, keys);
    }
    Ok(())
}
