//! Publishes the part of a protected estate that the standard workers may read.

use backends::RunError;
use engine_model::environment::identifiers::Principal;
use engine_model::record_format::body::WrittenBy;
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::{Estate, EstateError, Excerpt};
use language::diagnostics::Diagnostic;
use records::Version;
use run_model::deployment::Deployment;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::keys;

/// How often the excerpt is written while other runs replace it.
const MAX_ATTEMPTS: u32 = 8;

/// Brings the excerpt of a protected estate up to date. `name` includes the workspace.
pub(crate) async fn publish(
    step: &Step<'_>,
    deployment: &Deployment,
    name: &EstateName,
) -> Result<(), StepError> {
    let estate = &step.run.estate.0;
    let protected = step.environment.protected_estates();
    if !protected.contains(estate) || step.state.kind().is_preview() {
        return Ok(());
    }
    let has_readers = deployment
        .estates
        .keys()
        .filter_map(|name| EstateName::new(name).ok())
        .any(|reader| !protected.contains(&reader) && deployment.lists_reader(estate, &reader));
    Ok(write(step, name, has_readers).await.map_err(RunError::from)?)
}

/// Like [`publish`], but a failure is a warning, so that the apply still reports its outcome.
/// Readers notice that the excerpt is outdated.
pub(crate) async fn after_apply(
    step: &Step<'_>,
    deployment: &Deployment,
    name: &EstateName,
) -> Option<Diagnostic> {
    let error = publish(step, deployment, name).await.err()?;
    let detail = format!(
        "{error}\n\nIf the outputs have changed, estates that are not protected cannot read them \
         until this estate runs again. Run `plumb -estate={} submit -apply BRANCH`.",
        step.run.estate.0
    );
    Some(Diagnostic::warning("The outputs were not published", detail))
}

async fn write(step: &Step<'_>, name: &EstateName, has_readers: bool) -> Result<(), EstateError> {
    let store = &step.stores.records;
    let key = keys::shared_outputs(name.as_str())?;
    let clock = step.environment.clock.clone();
    let random = step.environment.random.clone();
    // A plan may have used a scratch estate, so the records are opened again.
    let estate = Estate::open(store.clone(), "", name.clone(), clock, random)?;
    let principal = Principal::from_stored("plumbline");
    let by = WrittenBy { transaction: None, run: step.run.run.clone(), principal };
    for _ in 0..MAX_ATTEMPTS {
        // The version is read before the records, so older outputs never replace newer ones.
        let version = store.get(&key).await?.map_or_else(Version::absent, |record| record.version);
        let mut excerpt = Excerpt::without_outputs(&estate).await?;
        if has_readers {
            excerpt.add_outputs(&estate, &by).await?;
        }
        let body = serde_json::json!(excerpt).to_string();
        match store.put_if_version(&key, body.into(), &version).await {
            Ok(_) => return Ok(()),
            Err(error) if error.is_conflict() || error.leaves_doubt() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(EstateError::Contended { key, attempts: MAX_ATTEMPTS })
}
