//! Converts a failed request to a store error that names its cause.
//!
//! The error code decides if there is one. Details that AWS gives only in the message, such as the
//! denying policy, are parsed in `denial`. An unrecognized message gives the same cause with less
//! detail, never a different cause.
//!
//! KMS causes are checked first, because S3 also relays the errors of KMS. A denial on the key must
//! not be reported as a denial on the bucket, or as a wrong bucket owner.

use std::error::Error as StdError;
use std::fmt;

use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_s3::error::ConnectorError;
use retries::{ADVICE, AwsFailure, causes, server_of};

use super::answer::{Failure, Meaning};
use super::commands::Commands;
use super::connection::S3Connection;
use super::denial;
use super::denied_remedy::{bucket_remedy, key_remedy};
use super::key_remedy::remedy as unusable_key_remedy;
use super::region::no_region_remedy;
use crate::contract::Remedy;
use crate::service_refusal::{Denial, KeyProblem, RefusalCause, ServiceRefusal};
use crate::{Key, StoreError};

/// The request that failed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request<'a> {
    /// The service's name for the operation, such as `GetObject`.
    pub(crate) operation: &'static str,
    /// The key that the request was for, if any.
    pub(crate) key: Option<&'a Key>,
    /// Whether the request is a write or a delete.
    pub(crate) is_write: bool,
}

/// Builds the store error for a failure that will not be retried.
///
/// Callers handle missing keys and conflicts first. Those reach this function only if they are
/// unexpected for the operation.
pub(crate) fn to_store_error(
    connection: &S3Connection,
    request: Request<'_>,
    mut failure: Failure,
) -> StoreError {
    // The read that a write's options depend on has failed.
    failure.source = match failure.source.downcast::<StoreError>() {
        Ok(error) => return *error,
        Err(source) => source,
    };
    let cause = cause(connection, request, &failure);
    log(connection, request, &failure, cause.as_ref());
    if failure.has_code("NoSuchBucket") {
        let region = connection.region().unwrap_or_else(|| "us-east-1".to_owned());
        let remedy = Commands::for_settings(connection.settings()).create_bucket(&region);
        let root = format!("s3://{} ({remedy})", connection.bucket());
        return StoreError::RootMissing { root };
    }
    // A write that may have happened is reported as `Unanswered`, whatever the cause.
    let may_have_written = request.is_write && failure.meaning.leaves_doubt();
    let in_doubt = if may_have_written { request.key } else { None };
    match (cause, in_doubt) {
        (Some(cause), None) => {
            StoreError::Refused(Box::new(refusal(connection, request, cause, failure)))
        }
        (Some(cause), Some(key)) => {
            unanswered(key, Box::new(refusal(connection, request, cause, failure)))
        }
        (None, Some(key)) => unanswered(key, Box::new(unexplained(connection, request, failure))),
        (None, None) => unexplained(connection, request, failure),
    }
}

fn log(
    connection: &S3Connection,
    request: Request<'_>,
    failure: &Failure,
    cause: Option<&RefusalCause>,
) {
    // A denial may name another action than the request's, such as one on the bucket's key.
    let denial = match cause {
        Some(RefusalCause::AccessDenied(denial) | RefusalCause::KeyDenied(denial)) => {
            denial.clone()
        }
        _ => Denial::default(),
    };
    AwsFailure {
        action: &denial.action.unwrap_or_else(|| action(request.operation)),
        resource: Some(&denial.resource.unwrap_or_else(|| resource(connection, request))),
        code: failure.code.as_deref(),
        request_id: failure.request_id.as_deref(),
    }
    .log();
}

/// The ARN of the request's object, or else of the bucket.
fn resource(connection: &S3Connection, request: Request<'_>) -> String {
    let bucket = Commands::for_settings(connection.settings()).bucket_arn();
    match request.key {
        Some(key) => format!("{bucket}/{}{key}", connection.settings().prefix),
        None => bucket,
    }
}

/// The error for a failure whose cause is not recognized.
fn unexplained(connection: &S3Connection, request: Request<'_>, failure: Failure) -> StoreError {
    StoreError::Service {
        service: address(connection, request),
        operation: request.operation.to_owned(),
        source: Box::new(Answer::from_failure(failure)),
    }
}

/// The store's location, with its server unless that is AWS's own.
fn address(connection: &S3Connection, request: Request<'_>) -> String {
    let location = connection.location();
    match connection.other_server() {
        Some(url) if action(request.operation).starts_with("s3:") => {
            format!("{location} at {}", server_of(url))
        }
        _ => location,
    }
}

fn unanswered(key: &Key, source: Box<dyn StdError + Send + Sync>) -> StoreError {
    StoreError::Unanswered { key: key.clone(), source: Some(source) }
}

fn cause(
    connection: &S3Connection,
    request: Request<'_>,
    failure: &Failure,
) -> Option<RefusalCause> {
    if let Some(problem) = credentials_problem(&*failure.source) {
        return Some(problem);
    }
    let code = failure.code.as_deref();
    let words = failure.message.as_deref().unwrap_or_default();
    if let Some(cause) = key_cause(request, code, words) {
        return Some(cause);
    }
    Some(match code {
        Some("RequestTimeTooSkewed" | "RequestExpired" | "RequestInTheFuture") => {
            RefusalCause::ClockSkew
        }
        Some("ExpiredToken" | "ExpiredTokenException" | "TokenRefreshRequired") => {
            RefusalCause::ExpiredCredentials
        }
        Some(
            "InvalidAccessKeyId"
            | "SignatureDoesNotMatch"
            | "InvalidToken"
            | "InvalidClientTokenId"
            | "UnrecognizedClientException"
            | "InvalidSignatureException"
            | "MissingAuthenticationTokenException",
        ) => RefusalCause::UnknownCredentials,
        Some(
            "PermanentRedirect"
            | "TemporaryRedirect"
            | "AuthorizationHeaderMalformed"
            | "IllegalLocationConstraintException",
        ) => RefusalCause::OtherRegion { asked: connection.region() },
        // A HEAD response has no body, and therefore no error code.
        None if failure.status == Some(301) => {
            RefusalCause::OtherRegion { asked: connection.region() }
        }
        Some("AccessDenied" | "AccessDeniedException" | "AllAccessDisabled" | "Forbidden") => {
            denied(connection, request, words)
        }
        None if failure.status == Some(403) => denied(connection, request, words),
        _ if failure.meaning == Meaning::Throttled => RefusalCause::Throttled,
        _ => return None,
    })
}

/// Recognizes KMS errors, whether they come from KMS itself or are relayed by S3 under its own
/// codes.
fn key_cause(request: Request<'_>, code: Option<&str>, words: &str) -> Option<RefusalCause> {
    let is_kms_action = action(request.operation).starts_with("kms:");
    let code = code?;
    let kms_code = match code.strip_prefix("KMS.") {
        Some(code) => code,
        None if is_kms_action => code,
        // S3 uses one code for denials on the bucket and on the key. The action in the message
        // distinguishes them.
        None if code == "AccessDenied" => {
            let denial = denial::parse(words)?;
            let is_key = denial.action.as_deref().is_some_and(|action| action.starts_with("kms:"));
            return is_key.then_some(RefusalCause::KeyDenied(denial));
        }
        None => return None,
    };
    let unusable = |problem| RefusalCause::KeyUnusable { key: key_arn(words), problem };
    Some(match kms_code {
        "DisabledException" => unusable(KeyProblem::Disabled),
        "NotFoundException" => unusable(KeyProblem::NotFound),
        "KMSInvalidStateException" | "InvalidStateException" => unusable(state(words)),
        "KeyUnavailableException" => unusable(KeyProblem::InvalidState { state: None }),
        "AccessDeniedException" | "AccessDenied" => {
            RefusalCause::KeyDenied(denial::parse(words).unwrap_or_else(|| Denial {
                action: is_kms_action.then(|| action(request.operation)),
                ..Denial::default()
            }))
        }
        "ThrottlingException" | "LimitExceededException" => RefusalCause::Throttled,
        _ => return None,
    })
}

/// KMS uses one error code for all unusable key states, and names the state in the message.
fn state(words: &str) -> KeyProblem {
    let words = words.trim_end().trim_end_matches('.');
    if words.ends_with(" is pending deletion") {
        return KeyProblem::PendingDeletion { date: None };
    }
    let state = words.ends_with(" is pending import").then(|| "PendingImport".to_owned());
    KeyProblem::InvalidState { state }
}

/// Finds a KMS key's ARN in a message.
fn key_arn(words: &str) -> Option<String> {
    let is_separator = |c: char| c.is_ascii_whitespace() || matches!(c, '\'' | '"' | ',');
    let arn = words.split(is_separator).find(|word| is_kms_arn(word))?;
    Some(arn.trim_end_matches('.').to_owned())
}

fn is_kms_arn(word: &str) -> bool {
    let mut parts = word.split(':');
    parts.next() == Some("arn") && parts.nth(1) == Some("kms")
}

/// Classifies a denial. S3 gives the same bare response for a wrong expected owner as for an
/// identity that has no access. So the owner is suspected if the message has no details, an
/// expected owner is set, and no request has succeeded with it yet.
fn denied(connection: &S3Connection, request: Request<'_>, words: &str) -> RefusalCause {
    if let Some(denial) = denial::parse(words) {
        return RefusalCause::AccessDenied(denial);
    }
    match connection.expected_bucket_owner() {
        Some(pinned) if !connection.is_owner_confirmed() => {
            RefusalCause::OwnerMismatch { bucket: connection.bucket().to_owned(), pinned }
        }
        _ => RefusalCause::AccessDenied(Denial {
            action: Some(action(request.operation)),
            resource: Some(resource(connection, request)),
            ..Denial::default()
        }),
    }
}

/// Detects missing or unusable credentials, which the SDK reports as its own error type in the
/// source chain.
fn credentials_problem(error: &(dyn StdError + 'static)) -> Option<RefusalCause> {
    let mut next = Some(error);
    while let Some(error) = next {
        match error.downcast_ref::<CredentialsError>() {
            Some(CredentialsError::CredentialsNotLoaded(_)) => {
                return Some(RefusalCause::NoCredentials);
            }
            Some(CredentialsError::ProviderTimedOut(_)) => return None,
            Some(failed) => {
                let cause = failed.source().map(causes).unwrap_or_default();
                let cause = cause.trim_end_matches('.').to_owned();
                return Some(RefusalCause::CredentialsFailed { cause });
            }
            None => next = error.source(),
        }
    }
    None
}

/// The IAM action that authorizes an operation.
fn action(operation: &str) -> String {
    let action = match operation {
        "HeadObject" => "GetObject",
        "ListObjects" | "ListObjectsV2" | "HeadBucket" => "ListBucket",
        "ListObjectVersions" => "ListBucketVersions",
        "CreateMultipartUpload" | "UploadPart" | "CompleteMultipartUpload" => "PutObject",
        "DeleteObjects" => "DeleteObject",
        "GetBucketLifecycleConfiguration" => "GetLifecycleConfiguration",
        "GetPublicAccessBlock" => "GetBucketPublicAccessBlock",
        "GetBucketEncryption" => "GetEncryptionConfiguration",
        "DescribeKey"
        | "GetKeyRotationStatus"
        | "GenerateDataKey"
        | "Decrypt"
        | "GenerateMac"
        | "VerifyMac" => return format!("kms:{operation}"),
        "GetCallerIdentity" => return format!("sts:{operation}"),
        other => other,
    };
    format!("s3:{action}")
}

fn refusal(
    connection: &S3Connection,
    request: Request<'_>,
    cause: RefusalCause,
    failure: Failure,
) -> ServiceRefusal {
    let commands = Commands::for_settings(connection.settings());
    ServiceRefusal {
        location: match cause {
            RefusalCause::Throttled => address(connection, request),
            _ => connection.location(),
        },
        operation: request.operation.to_owned(),
        remedy: remedy(&cause, &commands),
        cause,
        said: service_message(&failure),
        // If a response arrived, its message says more than the SDK's error.
        source: failure.status.is_none().then_some(failure.source),
    }
}

/// Formats the service's error code, message and request ID. AWS support asks for the ID.
fn service_message(failure: &Failure) -> Option<String> {
    let status = failure.status.map(|status| match status {
        200..=299 => format!("its response could not be read: {}", causes(&*failure.source)),
        _ => format!("status {status}"),
    });
    let code = failure.code.clone().or(status)?;
    let request = failure.request_id.as_ref().map(|id| format!("request {id}"));
    let parts = [Some(code), failure.message.clone(), request];
    Some(parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

/// The service's own error text, or why there was none.
#[derive(Debug)]
struct Answer {
    said: String,
    source: Option<Box<dyn StdError + Send + Sync>>,
}

impl Answer {
    fn from_failure(failure: Failure) -> Self {
        let is_transient = failure.meaning.is_retryable() && failure.status != Some(501);
        let advice = if is_transient { ADVICE } else { "" };
        if let Some(message) = service_message(&failure) {
            return Self { said: format!("{message}{advice}"), source: None };
        }
        // A connector's own message is only the kind of its source.
        let source = match failure.source.downcast::<ConnectorError>() {
            Ok(error) => error.into_source(),
            Err(source) => source,
        };
        Self { said: format!("{}{advice}", causes(&*source)), source: Some(source) }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.said)
    }
}

impl StdError for Answer {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

pub(super) fn remedy(cause: &RefusalCause, commands: &Commands) -> Remedy {
    const WHO: &str = "aws sts get-caller-identity";
    match cause {
        RefusalCause::KeyDenied(denial) => key_remedy(denial, commands),
        RefusalCause::AccessDenied(denial) => bucket_remedy(denial, commands),
        RefusalCause::KeyUnusable { key, problem } => {
            unusable_key_remedy(key.as_deref(), problem, commands)
        }
        RefusalCause::OwnerMismatch { .. } => Remedy::command(
            "Check the bucket name and the expected owner, and test whether the bucket belongs to \
             that account. Change the expected owner only if you trust the actual one; never \
             remove it to get past this error.",
            commands.s3api("head-bucket", ""),
        )
        .and(WHO),
        RefusalCause::Throttled => Remedy::advice(
            "Try again later, start fewer runs at once, or lower the store's parallelism in plumb.toml.",
        ),
        RefusalCause::ClockSkew => {
            Remedy::command("Synchronize the system clock.", "sudo timedatectl set-ntp true")
        }
        RefusalCause::ExpiredCredentials => Remedy::command(
            "Refresh the credentials: sign in again, assume the role again, or update the environment variables.",
            WHO,
        ),
        RefusalCause::UnknownCredentials => Remedy::command(
            "Check where the credentials come from, and supply valid ones.",
            "aws configure list",
        ),
        RefusalCause::NoCredentials => Remedy::command(
            "Sign in, or set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
            "aws configure list",
        ),
        RefusalCause::CredentialsFailed { .. } => Remedy::command(
            "Check AWS_PROFILE. If its session has expired, run `aws sso login` or `aws login`.",
            "aws sts get-caller-identity",
        ),
        RefusalCause::NoRegion => no_region_remedy(commands),
        RefusalCause::OtherRegion { .. } => Remedy::command(
            "Set the bucket's region in the store's configuration.",
            commands.s3api("get-bucket-location", ""),
        ),
    }
}
