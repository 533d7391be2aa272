//! Creates the HTTPS clients with which the Lambda functions reach git hosts and download modules.

use crate::fetch::module_installation::ModuleNetwork;
use aws_config::SdkConfig;
use backends::aws::secrets::SecretsManager;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use vcs::host::{AppTokens, RepositoryHosts};

/// The time limit of one HTTPS response. It is long enough to download a repository's archive.
const TIMEOUT: Duration = Duration::from_secs(60);

pub fn module_network(environment: &FunctionEnvironment) -> ModuleNetwork {
    ModuleNetwork::remote(environment.https(TIMEOUT))
}

/// Access to the git hosts that the deployment's settings name, using tokens from Secrets Manager.
///
/// # Errors
/// If the settings cannot be read.
pub async fn repository_hosts(
    environment: &FunctionEnvironment,
    sdk: &SdkConfig,
) -> Result<RepositoryHosts, StepError> {
    // Lambda keeps a process for later invocations.
    static APP_TOKENS: LazyLock<AppTokens> = LazyLock::new(AppTokens::default);
    Ok(RepositoryHosts {
        app_tokens: APP_TOKENS.clone(),
        deployment: environment.deployment().await?,
        secrets: Arc::new(SecretsManager::of(sdk)),
        https: Arc::new(environment.https(TIMEOUT)),
        clock: environment.clock.clone(),
    })
}
