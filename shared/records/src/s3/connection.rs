//! The S3, KMS and STS clients of a store in a bucket.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aws_config::SdkConfig;
use aws_config::retry::RetryConfig;
use aws_config::timeout::TimeoutConfig;
use aws_sdk_s3::config::{Builder, Region, RequestChecksumCalculation, ResponseChecksumValidation};
use aws_sdk_s3::types::ServerSideEncryptionByDefault;
use aws_types::service_config::ServiceConfigKey;
use tokio::sync::OnceCell;

use super::answer::Failure;
use super::default_key::{DefaultKey, read_setting};
use super::object_kind::ObjectKind;
use super::pacing::Pace;
use super::region::no_region;
use super::server_clock::ServerClock;
use super::settings::S3Settings;
use super::write_options::{WriteOptions, WriteOptionsSource};
use crate::StoreError;

/// A bucket with the clients to reach it. Clones share connections and everything else.
///
/// The region, credentials, HTTP client and time come from the caller's SDK configuration. This
/// crate does not read the environment.
#[derive(Clone)]
pub struct S3Connection {
    settings: Arc<S3Settings>,
    probe_passed: Arc<OnceCell<()>>,
    write_options: Arc<dyn WriteOptionsSource>,
    kind: Option<ObjectKind>,
    inner: Arc<Inner>,
}

/// The state that is shared with connections to other prefixes of the bucket.
struct Inner {
    other_server: Option<String>,
    has_kms: bool,
    pace: Pace,
    s3: aws_sdk_s3::Client,
    kms: aws_sdk_kms::Client,
    sts: aws_sdk_sts::Client,
    owner_passed: AtomicBool,
    refuses_tags: AtomicBool,
    default_key: OnceCell<DefaultKey>,
    clock: ServerClock,
}

/// Omits the credentials.
impl fmt::Debug for S3Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("S3Connection").field("settings", &self.settings).finish()
    }
}

/// The custom endpoint that the SDK would use for a service, if any. It can be set for that service
/// (`AWS_ENDPOINT_URL_S3`, or `services` in a profile) or for all services. As in the SDK, an
/// endpoint that was set in code takes precedence.
fn endpoint_of(sdk: &SdkConfig, service: &str) -> Option<String> {
    let every_service = || sdk.endpoint_url().map(ToOwned::to_owned);
    if sdk.get_origin("endpoint_url").is_client_config() {
        return every_service();
    }
    configured(sdk, service, "AWS_ENDPOINT_URL", "endpoint_url").or_else(every_service)
}

/// The value of an SDK setting, if the environment or the profile has one.
fn configured(sdk: &SdkConfig, service: &str, variable: &str, setting: &str) -> Option<String> {
    let key = ServiceConfigKey::builder().service_id(service).env(variable).profile(setting);
    sdk.service_config()?.load_config(key.build().ok()?)
}

/// Many S3-compatible servers reject the checksums and chunked uploads that the SDK uses by
/// default, so they get them only if the SDK's own settings ask for that.
fn without_default_checksums(mut s3: Builder, sdk: &SdkConfig) -> Builder {
    let is_set = |variable, setting| configured(sdk, "S3", variable, setting).is_some();
    if !is_set("AWS_REQUEST_CHECKSUM_CALCULATION", "request_checksum_calculation") {
        s3 = s3.request_checksum_calculation(RequestChecksumCalculation::WhenRequired);
    }
    if !is_set("AWS_RESPONSE_CHECKSUM_VALIDATION", "response_checksum_validation") {
        s3 = s3.response_checksum_validation(ResponseChecksumValidation::WhenRequired);
    }
    s3
}

impl S3Connection {
    /// Creates the clients. No request is sent.
    ///
    /// # Errors
    ///
    /// [`StoreError::Unsuitable`] if the settings name something that cannot hold records, such as
    /// a multi-region access point, and [`StoreError::Refused`] if a region is needed but none is
    /// configured.
    pub fn new(settings: S3Settings, sdk: &SdkConfig) -> Result<Self, StoreError> {
        let settings = settings.checked()?;
        let endpoint = settings.endpoint.clone().or_else(|| endpoint_of(sdk, "S3"));
        // The keys of an S3-compatible server do not exist in AWS KMS.
        let has_kms = endpoint.is_none()
            || settings.kms_endpoint.is_some()
            || endpoint_of(sdk, "KMS").is_some();
        let region = settings.region.clone().or_else(|| sdk.region().map(ToString::to_string));
        let region = match (region, &endpoint) {
            (Some(region), _) => region,
            // S3-compatible servers have a single region, so its name does not matter.
            (None, Some(_)) => "us-east-1".to_owned(),
            (None, None) => return Err(no_region(&settings)),
        };
        // This crate does its own retries. Before it repeats a conditional write it must check
        // whether the first attempt succeeded, and a throttled response must slow down the other
        // requests too.
        let retries = RetryConfig::disabled();
        let timeouts = TimeoutConfig::builder()
            .connect_timeout(settings.timeouts.connect)
            .read_timeout(settings.timeouts.answer)
            .build();
        let sdk = sdk.to_builder().region(Region::new(region)).timeout_config(timeouts).build();
        let clock = ServerClock::new();
        let mut s3 = Builder::from(&sdk)
            .retry_config(retries)
            .interceptor(clock.clone())
            .force_path_style(settings.path_style)
            .disable_multi_region_access_points(true);
        let mut kms = aws_sdk_kms::config::Builder::from(&sdk);
        let mut sts = aws_sdk_sts::config::Builder::from(&sdk);
        if endpoint.is_some() {
            s3 = without_default_checksums(s3, &sdk);
        }
        // Override an endpoint only if the settings have one. Otherwise keep the SDK
        // configuration's.
        if settings.endpoint.is_some() {
            s3.set_endpoint_url(settings.endpoint.clone());
        }
        if settings.kms_endpoint.is_some() {
            kms.set_endpoint_url(settings.kms_endpoint.clone());
        }
        if settings.sts_endpoint.is_some() {
            sts.set_endpoint_url(settings.sts_endpoint.clone());
        }
        let inner = Inner {
            other_server: endpoint,
            has_kms,
            pace: Pace::new(settings.parallelism),
            s3: aws_sdk_s3::Client::from_conf(s3.build()),
            kms: aws_sdk_kms::Client::from_conf(kms.build()),
            sts: aws_sdk_sts::Client::from_conf(sts.build()),
            owner_passed: AtomicBool::new(false),
            refuses_tags: AtomicBool::new(false),
            default_key: OnceCell::new(),
            clock,
        };
        Ok(Self {
            settings: Arc::new(settings),
            probe_passed: Arc::default(),
            write_options: Arc::new(WriteOptions::default()),
            kind: None,
            inner: Arc::new(inner),
        })
    }

    /// Returns a connection for another prefix, which shares this one's clients and concurrency
    /// limit.
    ///
    /// # Errors
    ///
    /// [`StoreError::Unsuitable`] if no valid key can start with the prefix.
    pub fn at_prefix(&self, prefix: impl Into<String>) -> Result<Self, StoreError> {
        let settings = S3Settings { prefix: prefix.into(), ..S3Settings::clone(&self.settings) };
        Ok(Self {
            settings: Arc::new(settings.checked()?),
            probe_passed: Arc::default(),
            ..self.clone()
        })
    }

    /// Sets the encryption and the ACL of every write.
    #[must_use]
    pub fn with_write_options(self, write_options: Arc<dyn WriteOptionsSource>) -> Self {
        Self { write_options, ..self }
    }

    /// Tags every new object with its kind, unless the server or the identity's permissions refuse
    /// that.
    #[must_use]
    pub fn tagging_as(self, kind: ObjectKind) -> Self {
        Self { kind: Some(kind), ..self }
    }

    pub(super) fn write_options(&self) -> &dyn WriteOptionsSource {
        &*self.write_options
    }

    /// The kind to tag a new object with.
    pub(super) fn kind_to_tag(&self) -> Option<ObjectKind> {
        if self.refuses_tags() { None } else { self.kind }
    }

    /// Whether a write has succeeded only without its tag.
    #[must_use]
    pub fn refuses_tags(&self) -> bool {
        self.inner.refuses_tags.load(Ordering::Relaxed)
    }

    /// Notes that a write has succeeded only without its tag.
    pub(super) fn stop_tagging(&self) {
        if !self.inner.refuses_tags.swap(true, Ordering::Relaxed) {
            let store = self.location();
            tracing::warn!(store, "cannot tag objects, so no lifecycle rule selects them by tag");
        }
    }

    /// The connection's settings. The prefix is normalized: it is empty or ends in `/`.
    #[must_use]
    pub fn settings(&self) -> &S3Settings {
        &self.settings
    }

    /// The location for messages: `s3://bucket/prefix`.
    #[must_use]
    pub fn location(&self) -> String {
        self.settings.location()
    }

    /// The server's custom endpoint, or `None` for AWS.
    #[must_use]
    pub fn other_server(&self) -> Option<&str> {
        self.inner.other_server.as_deref()
    }

    /// Whether there is a KMS in which the server's keys can be looked up.
    pub(super) fn has_kms(&self) -> bool {
        self.inner.has_kms
    }

    /// The bucket's default key. It is read once, unless the check of the contract has done that.
    pub async fn default_key(&self) -> DefaultKey {
        let read = || async {
            match read_setting(self.s3(), &self.settings).await {
                Ok(setting) => DefaultKey::from_setting(setting.as_ref()),
                Err(failure) => {
                    let bucket = self.bucket();
                    tracing::info!(bucket, status = failure.status, "cannot read the default key");
                    DefaultKey::Unknown
                }
            }
        };
        self.inner.default_key.get_or_init(read).await.clone()
    }

    /// Reads the bucket's default encryption for the check of its contract.
    pub(super) async fn default_encryption(
        &self,
    ) -> Result<Option<ServerSideEncryptionByDefault>, Failure> {
        let setting = read_setting(self.s3(), &self.settings).await?;
        self.inner
            .default_key
            .get_or_init(|| async { DefaultKey::from_setting(setting.as_ref()) })
            .await;
        Ok(setting)
    }

    pub(super) fn probe_passed(&self) -> &OnceCell<()> {
        &self.probe_passed
    }

    pub(super) fn clock_ahead(&self) -> Option<i64> {
        self.inner.clock.ahead()
    }

    pub(super) fn pace(&self) -> &Pace {
        &self.inner.pace
    }

    /// The bucket's name, as used in requests.
    #[must_use]
    pub fn bucket(&self) -> &str {
        &self.settings.bucket
    }

    /// The account that every request requires to own the bucket, if one is configured.
    #[must_use]
    pub fn expected_bucket_owner(&self) -> Option<String> {
        self.settings.expected_bucket_owner.clone()
    }

    /// The region that requests are sent to.
    #[must_use]
    pub fn region(&self) -> Option<String> {
        self.inner.s3.config().region().map(ToString::to_string)
    }

    /// Whether the service has accepted a request with the expected owner, which proves that the
    /// owner is correct.
    pub(crate) fn is_owner_confirmed(&self) -> bool {
        self.inner.owner_passed.load(Ordering::Relaxed)
    }

    /// Notes that the service has accepted a request with the expected owner.
    pub(crate) fn confirm_owner(&self) {
        self.inner.owner_passed.store(true, Ordering::Relaxed);
    }

    /// The S3 client. Its automatic retries are disabled.
    #[must_use]
    pub fn s3(&self) -> &aws_sdk_s3::Client {
        &self.inner.s3
    }

    /// The KMS client.
    #[must_use]
    pub fn kms(&self) -> &aws_sdk_kms::Client {
        &self.inner.kms
    }

    /// The STS client.
    #[must_use]
    pub fn sts(&self) -> &aws_sdk_sts::Client {
        &self.inner.sts
    }
}
