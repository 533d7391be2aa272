//! Fetches packages from S3: either one archive object, or all objects under a prefix.

use super::address::PackageUrl;
use super::error::PackageError;
use async_trait::async_trait;
use aws_sdk_s3::Client;
use aws_sdk_s3::config::retry::RetryConfig;
use aws_sdk_s3::config::{Builder, Credentials, Region};
use backends::StoreEnvironment;
use backends::aws::retrying::{self, SdkFailure};
use bytes::Bytes;
use retries::Retries;
use std::sync::Arc;

/// The region to use if an address has none.
const DEFAULT_REGION: &str = "us-east-1";

/// Where a package is: in which bucket, and under which key or prefix.
#[derive(Clone, PartialEq, Eq)]
pub struct ObjectLocation {
    /// The URL of an S3-compatible server, or `None` for AWS.
    pub endpoint: Option<String>,
    pub region: String,
    pub bucket: String,
    /// The object's key, or a key prefix.
    pub key: String,
    /// The version ID of the object, or `None` for the latest.
    pub version: Option<String>,
    /// The profile whose credentials are used.
    pub profile: Option<String>,
    /// The access key, secret and session token, if the address has them.
    pub credentials: Option<(String, String, Option<String>)>,
}

/// Reads packages from S3.
#[async_trait]
pub trait ModuleObjects: Send + Sync {
    /// Downloads one object of at most `limit` bytes.
    ///
    /// # Errors
    /// If the object cannot be read or is too large.
    async fn get(&self, location: &ObjectLocation, limit: u64) -> Result<Bytes, PackageError>;

    /// The keys under a prefix, at most `limit` of them.
    ///
    /// # Errors
    /// If the listing fails or has too many keys.
    async fn list(
        &self,
        location: &ObjectLocation,
        limit: usize,
    ) -> Result<Vec<String>, PackageError>;
}

impl ObjectLocation {
    /// Reads an address: `s3::https://s3-REGION.amazonaws.com/BUCKET/KEY` and AWS's other
    /// spellings, or another server's `s3::https://HOST/BUCKET/KEY?region=REGION`.
    ///
    /// # Errors
    /// If the URL does not name a bucket and key.
    pub(super) fn from_url(url: &PackageUrl) -> Result<ObjectLocation, PackageError> {
        let mut url = url.clone();
        let path = url.unescaped_path();
        let path = path.strip_prefix('/').unwrap_or(&path);
        let host = url.host.clone();
        let aws = ["amazonaws.com", "amazonaws.com.cn"]
            .iter()
            .find_map(|domain| host.strip_suffix(domain));
        let invalid = |service| PackageError::Objects(format!("URL is not a valid {service} URL"));
        let labels: Vec<&str> = aws.unwrap_or_default().split('.').collect();
        let without_service = |label: &str| {
            label
                .strip_prefix("s3-")
                .or_else(|| label.strip_prefix("s3"))
                .unwrap_or(label)
                .to_owned()
        };
        let in_path = path.split_once('/').map(|(bucket, key)| (bucket.to_owned(), key.to_owned()));
        let query_region = url.take("region").filter(|region| !region.is_empty());
        let (region, bucket, key) = match (aws, labels.as_slice()) {
            (None, _) => {
                let (bucket, key) = in_path.ok_or_else(|| invalid("S3 compliant"))?;
                (query_region, bucket, key)
            }
            (Some(_), ["s3", region, ""]) => {
                let (bucket, key) = in_path.ok_or_else(|| invalid("S3"))?;
                (Some((*region).to_owned()), bucket, key)
            }
            (Some(_), [service, ""]) => {
                let (bucket, key) = in_path.ok_or_else(|| invalid("S3"))?;
                (Some(without_service(service)), bucket, key)
            }
            (Some(_), [bucket, service, ""]) => {
                (Some(without_service(service)), (*bucket).to_owned(), path.to_owned())
            }
            (Some(_), [bucket, _, region, ""]) => {
                (Some((*region).to_owned()), (*bucket).to_owned(), path.to_owned())
            }
            _ => return Err(invalid("S3")),
        };
        if bucket.is_empty() || key.is_empty() {
            return Err(invalid("S3"));
        }
        let id = url.take("aws_access_key_id");
        let secret = url.take("aws_access_key_secret");
        let token = url.take("aws_access_token");
        Ok(ObjectLocation {
            endpoint: aws.is_none().then(|| format!("{}://{}", url.scheme, url.host)),
            region: region
                .filter(|region| !region.is_empty())
                .unwrap_or_else(|| DEFAULT_REGION.to_owned()),
            bucket,
            key,
            version: url.take("version"),
            profile: url.take("aws_profile"),
            credentials: match (id, secret) {
                (None, None) => None,
                (id, secret) => Some((id.unwrap_or_default(), secret.unwrap_or_default(), token)),
            },
        })
    }

    /// The location of another object in the same bucket.
    pub(super) fn with_key(&self, key: &str) -> ObjectLocation {
        ObjectLocation { key: key.to_owned(), version: None, ..self.clone() }
    }
}

/// Reads from S3 with the caller's AWS credentials.
pub struct S3ModuleObjects(pub Arc<dyn StoreEnvironment>);

impl S3ModuleObjects {
    async fn client(&self, location: &ObjectLocation) -> Client {
        let sdk = self.0.aws(location.profile.as_deref()).await;
        let mut config =
            Builder::from(&sdk).region(Region::new(location.region.clone())).force_path_style(true);
        if let Some(endpoint) = &location.endpoint {
            config = config.endpoint_url(endpoint);
        }
        if let Some((id, secret, token)) = location.credentials.clone() {
            config =
                config.credentials_provider(Credentials::new(id, secret, token, None, "source"));
        }
        Client::from_conf(config.retry_config(RetryConfig::disabled()).build())
    }
}

fn refused(failure: SdkFailure) -> PackageError {
    match failure.transient {
        Some(_) => PackageError::ObjectsUnanswered(failure.to_string()),
        None => PackageError::Objects(failure.to_string()),
    }
}

fn too_large(limit: u64) -> PackageError {
    PackageError::Objects(format!("the object exceeds the size limit of {limit} bytes"))
}

#[async_trait]
impl ModuleObjects for S3ModuleObjects {
    async fn get(&self, location: &ObjectLocation, limit: u64) -> Result<Bytes, PackageError> {
        let client = self.client(location).await;
        let request = client.get_object().bucket(&location.bucket).key(&location.key);
        let request = request.set_version_id(location.version.clone());
        let content = retrying::send(Retries::for_idempotent_request(), || async {
            let answer = request.clone().send().await?;
            if answer.content_length().is_some_and(|length| length.unsigned_abs() > limit) {
                return Ok(None);
            }
            let mut body = answer.body;
            let mut content = Vec::new();
            while let Some(part) = body.next().await {
                content.extend_from_slice(&part.map_err(|error| SdkFailure::interrupted(&error))?);
                if content.len() as u64 > limit {
                    return Ok(None);
                }
            }
            Ok(Some(Bytes::from(content)))
        });
        content.await.map_err(refused)?.ok_or_else(|| too_large(limit))
    }

    async fn list(
        &self,
        location: &ObjectLocation,
        limit: usize,
    ) -> Result<Vec<String>, PackageError> {
        let client = self.client(location).await;
        let mut keys = Vec::new();
        let mut next = None;
        loop {
            let request = client.list_objects_v2().bucket(&location.bucket).prefix(&location.key);
            let request = request.set_continuation_token(next);
            let page = || async { Ok(request.clone().send().await?) };
            let answer =
                retrying::send(Retries::for_idempotent_request(), page).await.map_err(refused)?;
            keys.extend(answer.contents().iter().filter_map(|object| object.key.clone()));
            if keys.len() > limit {
                return Err(PackageError::Objects(format!(
                    "the prefix {:?} contains more than {limit} objects",
                    location.key
                )));
            }
            next = answer.next_continuation_token;
            if next.is_none() {
                return Ok(keys);
            }
        }
    }
}
