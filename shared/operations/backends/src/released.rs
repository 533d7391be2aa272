//! The released names of methods whose types the `operations` facade re-exports.

use crate::aws::request::{AwsRequestError, AwsService};
use bytes::Bytes;
use http::request::Builder;
use providers::https::Https;
use serde_json::Value;

impl AwsRequestError {
    /// The released name of [`AwsRequestError::is_retryable`].
    pub fn may_pass(&self) -> bool {
        self.is_retryable()
    }
}

impl AwsService<'_> {
    /// The released name of [`AwsService::send`].
    pub async fn ask(
        &self,
        https: &dyn Https,
        request: Builder,
        body: Bytes,
    ) -> Result<Value, AwsRequestError> {
        self.send(https, request, body).await
    }
}
