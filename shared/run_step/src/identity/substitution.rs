//! Makes the AWS provider report the applying role as its caller. Its credentials stay those of the
//! step.

use super::{
    CALLER_IDENTITY, FIXED_SESSION, Identities, Profile, Roles, SESSION_CONTEXT, UNKNOWN_ROLE_ID,
};
use async_trait::async_trait;
use providers::{
    ConfigureRequest, Provider, ProviderError, ProviderSchema, Providers, ReadDataSourceRequest,
    ReadDataSourceResponse, Response,
};
use std::sync::{Arc, Mutex, PoisonError};
use values::Value;
use values::address::ProviderAddress;

type ReadResult = Result<Response<ReadDataSourceResponse>, ProviderError>;

pub(super) struct SubstitutingProviders {
    pub(super) providers: Arc<dyn Providers>,
    pub(super) identities: Arc<Identities>,
}

#[async_trait]
impl Providers for SubstitutingProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.providers.start(address).await?;
        if &*address.ty != "aws" {
            return Ok(provider);
        }
        let identities = self.identities.clone();
        let roles = Mutex::new(identities.roles_for(None).cloned());
        Ok(Arc::new(SubstitutingProvider { provider, identities, roles }))
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }

    async fn fingerprint(&self, address: &ProviderAddress) -> Option<String> {
        let mut words = vec![self.providers.fingerprint(address).await?];
        let Identities { roles, profiles, .. } = &*self.identities;
        words.extend(roles.iter().map(|roles| roles.applying.arn.clone()));
        for (name, Profile { roles, region }) in profiles {
            let region = region.as_deref().unwrap_or_default();
            words.push(format!("{name}={},{region}", roles.applying.arn));
        }
        Some(words.join(" "))
    }
}

struct SubstitutingProvider {
    provider: Arc<dyn Provider>,
    identities: Arc<Identities>,
    /// The roles that its configuration selects. `None` if they are unknown, or if the provider
    /// block names a role. That role is the caller in the apply too, even if it is the planning
    /// role.
    roles: Mutex<Option<Roles>>,
}

impl SubstitutingProvider {
    async fn read_caller_identity(
        &self,
        request: ReadDataSourceRequest,
        roles: &Roles,
    ) -> ReadResult {
        let response = self.provider.read_data_source(request).await?;
        Ok(response.map(|read| match applying_caller(&read.state, roles) {
            Some(state) => ReadDataSourceResponse { state, ..read },
            None => read,
        }))
    }

    /// The provider looks the role up by name in its own account. The planning role may be in
    /// another account, or may not be allowed to read the applying role. The deployment's settings
    /// then supply everything but the unique ID.
    async fn read_session_context(
        &self,
        request: ReadDataSourceRequest,
        roles: &Roles,
    ) -> ReadResult {
        let Roles { planning, applying, .. } = roles;
        let session = applying.session_arn(FIXED_SESSION);
        if text(&request.config, "arn") != Some(&session) {
            return self.provider.read_data_source(request).await;
        }
        if planning.account == applying.account {
            let response = self.provider.read_data_source(request.clone()).await?;
            if !response.has_errors() {
                return Ok(response);
            }
        }
        let attributes = [
            ("id", &*session),
            ("issuer_arn", &applying.arn),
            ("issuer_id", UNKNOWN_ROLE_ID),
            ("issuer_name", &applying.name),
            ("session_name", FIXED_SESSION),
        ];
        let state = with_attributes(&request.config, &attributes);
        Ok(Response::ok(ReadDataSourceResponse { state, deferred: None }))
    }
}

#[async_trait]
impl Provider for SubstitutingProvider {
    fn address(&self) -> &ProviderAddress {
        self.provider.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&*self.provider)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.provider.schema().await
    }

    async fn configure(&self, request: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        let config = &request.config;
        let roles = if names_role(config) {
            None
        } else {
            self.identities.roles_for(text(config, "profile")).cloned()
        };
        *self.roles.lock().unwrap_or_else(PoisonError::into_inner) = roles;
        self.provider.configure(request).await
    }

    async fn read_data_source(&self, request: ReadDataSourceRequest) -> ReadResult {
        let roles = self.roles.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match (&*request.ty, &roles) {
            (CALLER_IDENTITY, Some(roles)) => self.read_caller_identity(request, roles).await,
            (SESSION_CONTEXT, Some(roles)) => self.read_session_context(request, roles).await,
            _ => self.provider.read_data_source(request).await,
        }
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}

/// The caller as the apply reports it. `None` if the caller is not the planning role.
fn applying_caller(caller: &Value, roles: &Roles) -> Option<Value> {
    let Roles { planning, applying, .. } = roles;
    if !planning.has_session(text(caller, "arn")?) {
        return None;
    }
    let known_id = if planning.is_same(applying) { text(caller, "user_id") } else { None };
    let role_id = known_id.and_then(|id| id.split(':').next()).unwrap_or(UNKNOWN_ROLE_ID);
    let attributes = [
        ("id", &*applying.account),
        ("account_id", &applying.account),
        ("arn", &applying.session_arn(FIXED_SESSION)),
        ("user_id", &format!("{role_id}:{FIXED_SESSION}")),
    ];
    Some(with_attributes(caller, &attributes))
}

/// Whether a provider configuration has a role to assume. The provider ignores a block without
/// `role_arn`.
fn names_role(config: &Value) -> bool {
    let lists = ["assume_role", "assume_role_with_web_identity"].map(|name| config.attribute(name));
    lists
        .iter()
        .flatten()
        .filter_map(Value::as_slice)
        .flatten()
        .any(|block| text(block, "role_arn").is_some_and(|arn| !arn.is_empty()))
}

pub(super) fn text<'v>(object: &'v Value, attribute: &str) -> Option<&'v str> {
    object.as_map()?.get(attribute)?.as_str()
}

/// Replaces the attributes that the object has, so that it keeps its type in every version of the
/// provider.
fn with_attributes(object: &Value, attributes: &[(&str, &str)]) -> Value {
    let mut members = object.as_map().cloned().unwrap_or_default();
    for (name, text) in attributes {
        if let Some(value) = members.get_mut(*name) {
            *value = Value::string(text);
        }
    }
    Value::object(members)
}
