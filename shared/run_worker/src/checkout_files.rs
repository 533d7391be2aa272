//! Keeps the files that a configuration writes into its own checkout out of a drift check.
//!
//! Every step starts with a new checkout, so the provider reports such a `local_file` as deleted
//! after every apply. Everything that depends on it would then be planned with unknown values,
//! which hides its drift.

use async_trait::async_trait;
use project_settings::paths::normalize;
use providers::{
    ApplyResourceRequest, Provider, ProviderError, ProviderSchema, Providers, ReadResourceRequest,
    ReadResourceResponse, Response,
};
use std::path::PathBuf;
use std::sync::Arc;
use values::Value;
use values::address::ProviderAddress;

const FILE_TYPES: [&str; 2] = ["local_file", "local_sensitive_file"];

pub(crate) struct Folders {
    /// The root module's directory, which relative paths start from.
    pub(crate) module: PathBuf,
    /// The directories that only this step uses.
    pub(crate) own: [PathBuf; 2],
    /// The parent of all directories that steps discard. Under `plumb serve`, other steps may be
    /// using it.
    pub(crate) discarded: PathBuf,
}

/// Makes the `local` provider report the recorded object for each file that steps discard. It also
/// writes the file again, because data sources and functions may read it.
pub(crate) fn restoring(providers: Arc<dyn Providers>, folders: Folders) -> Arc<dyn Providers> {
    Arc::new(RestoringProviders { providers, folders: Arc::new(folders) })
}

fn is_local(address: &ProviderAddress) -> bool {
    &*address.ty == "local" && ["hashicorp", "opentofu"].contains(&&*address.namespace)
}

struct RestoringProviders {
    providers: Arc<dyn Providers>,
    folders: Arc<Folders>,
}

#[async_trait]
impl Providers for RestoringProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.providers.start(address).await?;
        if !is_local(address) {
            return Ok(provider);
        }
        Ok(Arc::new(RestoringProvider { provider, folders: self.folders.clone() }))
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }

    /// A later plan must not skip a file because this check found it unchanged.
    async fn fingerprint(&self, address: &ProviderAddress) -> Option<String> {
        if is_local(address) { None } else { self.providers.fingerprint(address).await }
    }
}

struct RestoringProvider {
    provider: Arc<dyn Provider>,
    folders: Arc<Folders>,
}

impl RestoringProvider {
    /// The path of the file that is read, if steps discard it.
    fn discarded_path(&self, request: &ReadResourceRequest) -> Option<PathBuf> {
        let name = request.current.unmark_deep().attribute("filename")?;
        let path = normalize(&self.folders.module.join(name.as_str()?));
        let is_discarded = path.starts_with(normalize(&self.folders.discarded));
        (is_discarded && FILE_TYPES.contains(&&*request.ty)).then_some(path)
    }

    async fn write(&self, request: &ReadResourceRequest) -> Result<(), ProviderError> {
        let creation = ApplyResourceRequest {
            ty: request.ty.clone(),
            prior_state: Value::null(request.current.ty()),
            planned_state: request.current.clone(),
            config: request.current.clone(),
            planned_private: request.private.clone(),
            provider_meta: request.provider_meta.clone(),
            planned_identity: None,
        };
        // Errors are ignored: the file's `source` may be gone. That matters only to whatever reads
        // the file, which then reports its own error.
        self.provider.apply_resource(creation).await.map(drop)
    }
}

#[async_trait]
impl Provider for RestoringProvider {
    fn address(&self) -> &ProviderAddress {
        self.provider.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&*self.provider)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.provider.schema().await
    }

    async fn read_resource(
        &self,
        request: ReadResourceRequest,
    ) -> Result<Response<ReadResourceResponse>, ProviderError> {
        let Some(path) = self.discarded_path(&request) else {
            return self.provider.read_resource(request).await;
        };
        if self.folders.own.iter().any(|folder| path.starts_with(normalize(folder))) {
            self.write(&request).await?;
        }
        let ReadResourceRequest { current: state, private, identity, .. } = request;
        Ok(Response::ok(ReadResourceResponse { state, private, deferred: None, identity }))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}
