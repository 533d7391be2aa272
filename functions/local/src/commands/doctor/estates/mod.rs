//! Tries each estate in a dry run: fetches it, loads its configuration and selects its state, with
//! the code of the steps.

mod attempt;
mod causes;
mod mute_rules;
mod profiles;
mod regions;
mod sandbox;
mod sources;
mod units;

use super::findings::{Area, Findings, Outcome};
use super::programs::Programs;
use super::progress::{self, Count};
use super::providers::Packages;
use super::repositories::Heads;
use super::stores::Store;
use super::target::Target;
use crate::failure::Failure;
use crate::session::Session;
use attempt::{Attempts, EstateResult};
use futures::{StreamExt, stream};
use mute_rules::MuteRules;
use sandbox::Sandbox;
use sources::OpenedRepositories;
use std::collections::BTreeMap;
use vcs::clones::Clones;
use vcs::host::RepositoryHosts;

const AREA: Area = Area::Estates;
/// How many estates are tried at once. Most of their time is spent waiting for stores and backends.
const AT_ONCE: usize = 16;

/// The things that the estates' runs must be given.
pub(super) struct Needs {
    pub(super) packages: Packages,
    /// By estate, the programs that Lambda lacks.
    pub(super) programs: BTreeMap<String, Programs>,
}

pub(super) async fn check(
    session: &Session,
    target: &Target,
    store: Store,
    (hosts, heads): (&RepositoryHosts, Heads),
    findings: &mut Findings,
) -> Result<Needs, Failure> {
    let sandbox = Sandbox::create(session, target, store).await.map_err(|error| {
        let detail = format!("{error}. Set TMPDIR to a directory that you can write.");
        Failure::error("Failed to create a temporary directory", detail)
    })?;
    let environment = session.environment.inherited.clone();
    let clones = Clones { deployment: &target.deployment, environment, hosts };
    let repositories = OpenedRepositories::new(&clones);
    let mut packages = Packages::default();
    let mut programs = BTreeMap::new();
    let mut rules = MuteRules::new(&target.deployment);
    let mut count = Count::new(target.deployment.estates.len());
    let mut record = |name: &str, result: EstateResult| {
        count.add_one();
        rules.observe(name, result.resources.as_ref());
        packages.extend(result.packages);
        programs.insert(name.to_owned(), result.programs);
        if !result.is_undeclared
            && result.causes.iter().all(|(cause, _)| cause.outcome == Outcome::Warned)
        {
            findings.add_estate(name, causes::passed(target), "");
        }
        for (cause, detail) in result.causes {
            findings.add_estate(name, cause, detail);
        }
    };
    let (groups, without_source) = sources::group(target, heads);
    for (name, cause) in without_source {
        record(name, EstateResult::from_causes(vec![(cause, String::new())]));
    }
    let mut owners_error = None;
    for (source, names) in groups {
        let Some(first) = names.first() else { continue };
        progress::say(&format!("Trying {} estate(s) from {source}...", names.len()));
        let attempts = &Box::pin(Attempts::new(&sandbox, &repositories, source, first)).await;
        let tries = names
            .iter()
            .map(|&name| async move { (name, Box::pin(attempts.try_estate(name)).await) });
        let mut tries = stream::iter(tries).buffered(AT_ONCE);
        while let Some((name, result)) = tries.next().await {
            record(name, result);
        }
        owners_error = owners_error.or(attempts.owners_error().map(ToString::to_string));
    }
    if let Some(error) = owners_error {
        let message =
            format!("It was not checked whether two estates have the same state: {error}");
        findings.skip(AREA, message, causes::SUBMIT);
    }
    rules.report(findings);
    if target.bucket.is_some() && !target.deployment.estates.is_empty() {
        findings.skip(
            AREA,
            "The stack's own access to repositories, modules, secrets and states was not checked, because this command has your credentials.",
            "Plan one estate with \"plumb -estate=NAME submit -follow BRANCH\".",
        );
    }
    Ok(Needs { packages, programs })
}
