//! A role that is assumed for one step of a run.

use crate::aws_request;
use crate::stores::StoreSurroundings;
use async_trait::async_trait;
use aws_config::SdkConfig;
use aws_config::identity::IdentityCache;
use aws_credential_types::Credentials;
use aws_credential_types::provider::SharedCredentialsProvider;
use aws_sdk_sts::Client;
use aws_sdk_sts::error::{DisplayErrorContext, ProvideErrorMetadata};
use aws_sdk_sts::operation::assume_role::AssumeRoleOutput;
use engine::identifiers::RunId;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use std::sync::Arc;

/// Seconds of a session: a little more than an invocation has, since each assumes the role anew.
const SESSION: i32 = 20 * 60;

/// A role cannot be assumed.
#[derive(Debug, thiserror::Error)]
#[error("the role {role} cannot be assumed, and no other is used in its place: {problem}")]
pub struct RoleError {
    /// Its ARN.
    pub role: String,
    /// Why, and what mends it.
    pub problem: String,
    /// Whether it may be in a moment.
    pub may_pass: bool,
}

/// The surroundings of a process, with a role's credentials in place of its own.
pub(crate) struct AssumedRole {
    pub(crate) credentials: Credentials,
    own: Arc<dyn StoreSurroundings>,
}

impl AssumedRole {
    /// Begins a session that has the run's name, so that CloudTrail says which run did what.
    pub(crate) async fn assume(
        own: Arc<dyn StoreSurroundings>,
        role: &str,
        run: &RunId,
    ) -> Result<AssumedRole, RoleError> {
        let failed = |problem, may_pass| RoleError { role: role.to_owned(), problem, may_pass };
        let request = Client::new(&own.aws(None).await)
            .assume_role()
            .role_arn(role)
            .role_session_name(format!("plumbline-{run}"))
            .duration_seconds(SESSION);
        let answer = request.send().await.map_err(|error| {
            let status = error.raw_response().map(|answer| answer.status().as_u16());
            match (status, error.code().unwrap_or_default()) {
                (None, _) => failed(format!("no answer came: {}", DisplayErrorContext(&error)), true),
                (Some(_), "AccessDenied") => {
                    let remedy = "list it in the stack's parameter PlanRoleArns or ApplyRoleArns, and have it trust the \
                                  roles that the stack's output PlanPrincipals or ApplyPrincipal names";
                    failed(remedy.to_owned(), false)
                }
                (Some(status), code) => failed(format!("STS answers {status} {code}"), aws_request::may_pass(status, code)),
            }
        })?;
        let credentials = credentials_of(answer)
            .ok_or_else(|| failed("STS gives no credentials".to_owned(), false))?;
        Ok(AssumedRole { credentials, own })
    }
}

#[async_trait]
impl StoreSurroundings for AssumedRole {
    async fn aws(&self, _profile: Option<&str>) -> SdkConfig {
        with_credentials(self.own.aws(None).await, self.credentials.clone())
    }

    fn cluster(&self, context: Option<&str>) -> ClusterAccess {
        self.own.cluster(context)
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.own.variable(name)
    }

    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String> {
        self.own.provider_token(cluster)
    }
}

/// The credentials of a session.
pub(crate) fn credentials_of(answer: AssumeRoleOutput) -> Option<Credentials> {
    let given = answer.credentials?;
    let (key, secret, token) = (given.access_key_id, given.secret_access_key, given.session_token);
    Some(Credentials::new(key, secret, Some(token), None, "AssumeRole"))
}

/// The same way to AWS, as somebody else.
pub(crate) fn with_credentials(sdk: SdkConfig, credentials: Credentials) -> SdkConfig {
    let sdk = sdk.into_builder().credentials_provider(SharedCredentialsProvider::new(credentials));
    // The process's cache would keep the credentials of every invocation.
    sdk.identity_cache(IdentityCache::no_cache()).build()
}
