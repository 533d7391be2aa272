//! `plumb doctor -trial`: sends a built-in estate through a stack, and removes its traces.

mod cleanup;
mod quotas;
mod roles;
mod runs;
mod uploads;

use super::findings::{Area, Findings};
use super::target::Target;
use crate::session::Session;
use crate::signals;
use backends::stores::{StoreDirectories, Stores};
use engine_model::record_format::key::EstateName;
use hyper::StatusCode;
use project_settings::secrets::Secret;
use records::{ArtifactStore, Opening};
use run_api::client::{RemoteApi, RemoteApiError};
use run_api::responses::TrialQuotas;
use run_model::trial::{ESTATE, Grant};
use run_store::marked_artifacts::MarkedArtifacts;
use run_store::stores::DeploymentStores;
use run_store::trial::{self, TrialStores};
use std::error::Error;
use std::sync::Arc;

const BUCKET_PERMISSIONS: &str = "Use the credentials of an administrator of the stack. They need s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject on its bucket, and kms:GenerateDataKey and kms:Decrypt on the bucket's key.";

/// A trial whose grant is stored.
struct Trial<'a> {
    session: &'a Session,
    /// Sends the grant's secret with every request.
    api: RemoteApi,
    grant: Grant,
    settings: Arc<dyn ArtifactStore>,
    stores: TrialStores,
}

pub(super) async fn check(
    session: &Session,
    api: RemoteApi,
    target: &Target,
    findings: &mut Findings,
) {
    signals::stop_trial(session.stop.clone());
    let trial = match Trial::begin(session, api, target).await {
        Ok(trial) => trial,
        Err(error) => {
            let message = format!(
                "The trial did not start, because you cannot write settings/{} in the bucket: {error}",
                Grant::OBJECT
            );
            return findings.fail(Area::Trial, message, BUCKET_PERMISSIONS);
        }
    };
    let version = env!("CARGO_PKG_VERSION");
    findings.pass(Area::Trial, format!("Plumbline {version} has stored the trial's grant."));
    // Nothing is deleted before the API has shown that this bucket is its own.
    if let Some(quotas) = trial.quotas(findings).await {
        quotas::check_lambda(&quotas, findings);
        if trial.remove_earlier(findings).await {
            let probes = Box::pin(trial.run_stages(findings)).await;
            roles::check(&target.deployment, &probes, findings);
            uploads::check(&probes, findings);
            quotas::check_builds(&probes, findings);
            trial.remove_own(findings).await;
        }
    }
    trial.withdraw_grant(findings).await;
}

impl<'a> Trial<'a> {
    async fn begin(
        session: &'a Session,
        api: RemoteApi,
        Target { project, root, .. }: &Target,
    ) -> Result<Trial<'a>, Box<dyn Error>> {
        let store_environment = &*session.store_environment();
        let deployment = DeploymentStores { project, root, store_environment };
        let estate = EstateName::new(ESTATE)?;
        let directories = StoreDirectories { root, beside: root };
        let estate_stores =
            Stores::open(project, &estate, directories, Opening::Existing, store_environment)
                .await?;
        let stores = TrialStores {
            runs: deployment.runs().await?,
            records: estate_stores.records,
            artifacts: Arc::new(MarkedArtifacts::for_trial(estate_stores.artifacts)),
        };
        let mut random = [0; 32];
        session.random.fill(&mut random);
        let secret = run_model::artifact::digest(&random);
        let grant = Grant::new(&secret, session.clock.seconds());
        let settings = deployment.settings().await?;
        trial::put_grant(&*settings, &grant).await?;
        Ok(Trial { session, api: api.in_trial(Secret::new(&secret)), grant, settings, stores })
    }

    /// `None`, with a failed finding, if the API does not accept the trial.
    async fn quotas(&self, findings: &mut Findings) -> Option<TrialQuotas> {
        let unintelligible = |_| RemoteApiError::Unintelligible(self.api.address().to_owned());
        let response = self.api.get("/trial").await;
        let error =
            match response.and_then(|body| serde_json::from_value(body).map_err(unintelligible)) {
                Ok(quotas) => return Some(quotas),
                Err(error) => error,
            };
        let fix = match status_of(&error) {
            Some(StatusCode::NOT_FOUND) => "Update the stack to this release of Plumbline.",
            _ => {
                "Check that -remote and -bucket are the outputs Api and Bucket of the same stack, and that you have execute-api:Invoke on /trial and /runs."
            }
        };
        findings.fail(Area::Trial, format!("The trial did not start: {error}."), fix);
        None
    }
}

fn status_of(error: &RemoteApiError) -> Option<StatusCode> {
    match error {
        RemoteApiError::Refused { status, .. } => Some(*status),
        _ => None,
    }
}
