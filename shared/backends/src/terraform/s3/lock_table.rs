//! The `dynamodb_table` of an `s3` backend, which holds each state's lock and digest.

use super::variables;
use crate::aws::request::{AwsRequestError, AwsService};
use crate::aws::transport::Transport;
use crate::terraform::{BackendError, BackendReader, BackendSettings};
use aws_config::SdkConfig;
use http::Request;
use md5::{Digest, Md5};
use providers::https::Https;
use retries::{Idempotent, server_of};
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// The lock and digest items of one state.
pub(super) struct LockTable {
    name: String,
    /// The state's location as `BUCKET/KEY`, which identifies its items.
    path: String,
    region: Option<String>,
    endpoint: Option<String>,
    sdk: SdkConfig,
    https: Arc<dyn Https>,
}

impl LockTable {
    /// The table of an `s3` backend, or `None` if it has none.
    pub(super) fn from_settings(
        settings: &BackendSettings,
        path: String,
        sdk: &SdkConfig,
        reader: &BackendReader,
    ) -> Result<Option<LockTable>, BackendError> {
        let Some(name) = settings.text("dynamodb_table")? else { return Ok(None) };
        let transport = Transport::new(|name| reader.store_environment.variable(name));
        let https: Arc<dyn Https> = match transport.https_with_bundle(BackendReader::TIMEOUT) {
            Some(https) => Arc::new(https),
            None => reader.https.clone(),
        };
        Ok(Some(LockTable {
            name: name.to_owned(),
            path,
            region: settings.text("region")?.map(str::to_owned),
            endpoint: variables::endpoint(settings, "dynamodb", "dynamodb_endpoint")?,
            sdk: sdk.clone(),
            https,
        }))
    }

    /// Takes the lock. Fails if it is already held.
    pub(super) async fn lock(&self, info: &str) -> Result<(), String> {
        let item = json!({ "LockID": { "S": self.path }, "Info": { "S": info } });
        let put = json!({ "Item": item, "ConditionExpression": "attribute_not_exists(LockID)" });
        self.send("PutItem", put).await.map(drop)
    }

    /// The description of the lock's holder, if there is a lock.
    pub(super) async fn holder(&self) -> Result<Option<String>, String> {
        let get = json!({ "Key": { "LockID": { "S": self.path } }, "ConsistentRead": true });
        let response = self.send("GetItem", get).await?;
        Ok(response
            .get("Item")
            .map(|item| item["Info"]["S"].as_str().unwrap_or_default().to_owned()))
    }

    /// Releases the lock if its holder matches `info`.
    pub(super) async fn unlock(&self, info: &str) -> Result<(), String> {
        let delete = json!({
            "Key": { "LockID": { "S": self.path } },
            "ConditionExpression": "Info = :info",
            "ExpressionAttributeValues": { ":info": { "S": info } },
        });
        let Err(problem) = self.send("DeleteItem", delete).await else { return Ok(()) };
        // A retry fails if the first attempt succeeded without a response.
        match self.holder().await {
            Ok(holder) if holder.as_deref() != Some(info) => Ok(()),
            _ => Err(problem),
        }
    }

    /// Terraform refuses a state that does not match its digest, but accepts any state without one.
    pub(super) async fn remove_digest(&self) -> Result<(), String> {
        let delete = json!({ "Key": { "LockID": { "S": format!("{}-md5", self.path) } } });
        self.send("DeleteItem", delete).await.map(drop)
    }

    /// Whether the table has a digest that does not match `state`.
    pub(super) async fn contradicts(&self, state: &[u8]) -> Result<bool, String> {
        let key = json!({ "LockID": { "S": format!("{}-md5", self.path) } });
        let response = self.send("GetItem", json!({ "Key": key, "ConsistentRead": true })).await?;
        let digest = response["Item"]["Digest"]["S"].as_str().unwrap_or_default();
        Ok(!digest.is_empty() && !digest.eq_ignore_ascii_case(&hex::encode(Md5::digest(state))))
    }

    pub(super) async fn set_digest(&self, state: &[u8]) -> Result<(), String> {
        let id = format!("{}-md5", self.path);
        let digest = hex::encode(Md5::digest(state));
        let put = json!({ "Item": { "LockID": { "S": id }, "Digest": { "S": digest } } });
        self.send("PutItem", put).await.map(drop)
    }

    /// Every request may be repeated: those for the lock are conditional, and the digest changes
    /// only under the lock.
    async fn send(&self, action: &str, mut input: Json) -> Result<Json, String> {
        let failed = |server: &str, error: AwsRequestError| {
            format!("dynamodb:{action} on {}{server} failed: {error}", self.name)
        };
        let service = AwsService::new(&self.sdk, "dynamodb", self.region.as_deref())
            .map_err(|error| failed("", error))?;
        let url = self.endpoint.clone().unwrap_or_else(|| self.variant(service.url("/")));
        let request = Request::post(&url)
            .extension(Idempotent)
            .header("content-type", "application/x-amz-json-1.0")
            .header("x-amz-target", format!("DynamoDB_20120810.{action}"));
        input["TableName"] = self.name.as_str().into();
        service
            .send(&*self.https, request, input.to_string().into())
            .await
            .map_err(|error| failed(&format!(" at {}", server_of(&url)), error))
    }

    /// The FIPS or dual-stack form of AWS's endpoint, if the configuration asks for it.
    fn variant(&self, mut url: String) -> String {
        if self.sdk.endpoint_url().is_some() {
            return url;
        }
        let is_dual_stack = self.sdk.use_dual_stack() == Some(true);
        // GovCloud's usual endpoints are its FIPS endpoints.
        if self.sdk.use_fips() == Some(true) && (is_dual_stack || !url.contains(".us-gov-")) {
            url = url.replace("//dynamodb.", "//dynamodb-fips.");
        }
        if is_dual_stack {
            url = url.replace(".amazonaws.com.cn/", ".api.amazonwebservices.com.cn/");
            url = url.replace(".amazonaws.com/", ".api.aws/");
        }
        url
    }
}
