//! Refuses to build an archive of local records during an apply. A plan cannot check an archive
//! whose arguments it does not know.

use super::archive::Archive;
use super::{ARCHIVE, archive_error};
use async_trait::async_trait;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, Provider, ProviderDiagnostic, ProviderError,
    ProviderSchema, Providers, ReadDataSourceRequest, ReadDataSourceResponse, Response,
};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::Value;
use values::address::ProviderAddress;

/// Adds the check to providers that run in `root`, the root module's directory without links.
pub(crate) fn guarded(providers: Arc<dyn Providers>, root: &Path) -> Arc<dyn Providers> {
    Arc::new(GuardedProviders { providers, root: root.to_owned() })
}

struct GuardedProviders {
    providers: Arc<dyn Providers>,
    root: PathBuf,
}

#[async_trait]
impl Providers for GuardedProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.providers.start(address).await?;
        Ok(Arc::new(GuardedProvider { provider, root: self.root.clone() }))
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }
}

struct GuardedProvider {
    provider: Arc<dyn Provider>,
    root: PathBuf,
}

impl GuardedProvider {
    fn refusal(&self, ty: &str, arguments: &Value) -> Option<ProviderDiagnostic> {
        if ty != ARCHIVE {
            return None;
        }
        let exclusions = Archive { arguments, root: &self.root }.predicted(None);
        let error = archive_error("this archive", &exclusions)?;
        Some(ProviderDiagnostic::error(error.summary, error.detail))
    }
}

#[async_trait]
impl Provider for GuardedProvider {
    fn address(&self) -> &ProviderAddress {
        self.provider.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&*self.provider)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.provider.schema().await
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Result<Response<ReadDataSourceResponse>, ProviderError> {
        match self.refusal(&request.ty, &request.config) {
            Some(error) => Ok(Response::failed(error)),
            None => self.provider.read_data_source(request).await,
        }
    }

    async fn apply_resource(
        &self,
        request: ApplyResourceRequest,
    ) -> Result<Response<ApplyResourceResponse>, ProviderError> {
        let Some(error) = self.refusal(&request.ty, &request.planned_state) else {
            return self.provider.apply_resource(request).await;
        };
        let unchanged = ApplyResourceResponse {
            new_state: Some(request.prior_state),
            private: request.planned_private,
            legacy_type_system: false,
            identity: None,
        };
        Ok(Response::with(unchanged, vec![error]))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}
