//! Reasons for a remote service's refusal, classified by their remedy.

#![allow(missing_docs, reason = "some names need no comment")]

use std::error::Error as StdError;
use std::fmt;

use crate::remedy::Remedy;

/// A service's refusal, with its cause and remedy.
///
/// `Display` writes a headline, the cause, the remedy and its commands, each on its own line.
#[derive(Debug)]
pub struct ServiceRefusal {
    /// The store, such as `s3://bucket/prefix`.
    pub location: String,
    /// The service's name for the operation, such as `PutObject`.
    pub operation: String,
    /// Why it was refused.
    pub cause: RefusalCause,
    pub remedy: Remedy,
    /// The service's error code and message, and the request ID that its support asks for.
    pub said: Option<String>,
    /// The client's error, if no response arrived.
    pub source: Option<Box<dyn StdError + Send + Sync>>,
}

/// Why a service refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RefusalCause {
    /// The identity is not allowed to use the KMS key that encrypts the objects.
    KeyDenied(Denial),
    /// The KMS key that encrypts the objects is unusable, for any identity.
    KeyUnusable {
        /// The key, if the service named it.
        key: Option<String>,
        problem: KeyProblem,
    },
    /// The request specified an expected bucket owner, and the denial is the one that a wrong owner
    /// would cause.
    OwnerMismatch {
        bucket: String,
        /// The expected owner's account ID.
        pinned: String,
    },
    /// The identity lacks permission.
    AccessDenied(Denial),
    /// The service throttled the request and all its retries.
    Throttled,
    /// The clock of this machine is wrong by more than the service accepts.
    ClockSkew,
    /// The credentials have expired.
    ExpiredCredentials,
    /// The service does not recognize the access key, or the secret key is wrong.
    UnknownCredentials,
    /// There are no credentials.
    NoCredentials,
    /// A source of credentials failed, such as a profile whose session has expired.
    CredentialsFailed {
        /// The source's own explanation.
        cause: String,
    },
    /// No region is known.
    NoRegion,
    /// The bucket is in another region.
    OtherRegion {
        /// The region that the request was sent to.
        asked: Option<String>,
    },
}

/// The details of an access denial, as far as they are known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Denial {
    /// The action, such as `kms:GenerateDataKey`.
    pub action: Option<String>,
    /// The ARN of the key, bucket or object.
    pub resource: Option<String>,
    /// The ARN of the identity.
    pub principal: Option<String>,
    /// The policy that the service names as the cause.
    pub blame: Option<Blame>,
}

/// The policy that caused a denial. The service names only one, although others may also deny the
/// request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blame {
    /// The kind of policy.
    pub policy: PolicyKind,
    /// How the policy causes the denial.
    pub how: BlameKind,
    /// The policy's ARN, if the service gives it.
    pub arn: Option<String>,
}

/// A kind of AWS policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyKind {
    /// A policy attached to the identity.
    Identity,
    /// The policy of the bucket or the key.
    Resource,
    /// A permissions boundary, which limits what the identity's policies can allow.
    PermissionsBoundary,
    /// A session policy, passed when the role was assumed.
    Session,
    /// A service control policy (SCP), which restricts an organization's accounts.
    ServiceControl,
    /// A resource control policy (RCP), which restricts an organization's resources.
    ResourceControl,
    /// The policy of the VPC endpoint that the request went through.
    VpcEndpoint,
}

/// How a policy causes a denial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlameKind {
    /// It has a statement that denies the action: no other policy can allow it.
    ExplicitDeny,
    /// It has no statement that allows the action.
    NoAllow,
    /// It denies the action, or does not allow it, or the resource does not exist. For
    /// cross-account requests, the service does not say which.
    Undisclosed,
}

/// Why a KMS key is unusable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyProblem {
    Disabled,
    /// The key is scheduled for deletion.
    PendingDeletion {
        /// The deletion date, if it is known.
        date: Option<String>,
    },
    /// The key is in some other unusable state.
    InvalidState {
        /// KMS's name for the state, if it is known.
        state: Option<String>,
    },
    /// KMS has no such key.
    NotFound,
}

impl fmt::Display for KeyProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disabled => f.write_str("is disabled"),
            Self::PendingDeletion { date: Some(date) } => {
                write!(f, "will be deleted on {date} and is unusable until then")
            }
            Self::PendingDeletion { date: None } => {
                f.write_str("will be deleted and is unusable until then")
            }
            Self::InvalidState { state: Some(state) } => {
                write!(f, "is unusable in state {state}")
            }
            Self::InvalidState { state: None } => f.write_str("is in an unusable state"),
            Self::NotFound => f.write_str("was not found"),
        }
    }
}

impl ServiceRefusal {
    /// What was refused, and why, in one line.
    #[must_use]
    pub fn headline(&self) -> String {
        let Self { location, operation, .. } = self;
        match &self.cause {
            RefusalCause::KeyDenied(denial) => format!(
                "{operation} on {location} was refused: {} is not allowed to use the KMS key {}",
                denial.principal.as_deref().unwrap_or("the identity"),
                denial.resource.as_deref().unwrap_or("of the bucket"),
            ),
            RefusalCause::KeyUnusable { key, problem } => format!(
                "{operation} on {location} was refused: the KMS key {} {problem}",
                key.as_deref().unwrap_or("of the bucket"),
            ),
            RefusalCause::OwnerMismatch { pinned, .. } => format!(
                "{operation} on {location} was refused: the bucket might not belong to the \
                 expected owner, account {pinned}"
            ),
            RefusalCause::AccessDenied(denial) => format!(
                "{operation} on {location} was refused: {} does not have permission",
                denial.principal.as_deref().unwrap_or("the identity"),
            ),
            RefusalCause::Throttled => {
                format!("{operation} on {location} was throttled repeatedly")
            }
            RefusalCause::ClockSkew => {
                format!("{operation} on {location} was refused: this machine's clock is wrong")
            }
            RefusalCause::ExpiredCredentials => {
                format!("{operation} on {location} was refused: the credentials have expired")
            }
            RefusalCause::UnknownCredentials => {
                format!("{operation} on {location} was refused: the credentials are not valid")
            }
            RefusalCause::NoCredentials => {
                format!("{operation} on {location} was not sent: there are no AWS credentials")
            }
            RefusalCause::CredentialsFailed { .. } => {
                format!(
                    "{operation} on {location} was not sent: the AWS credentials could not be loaded"
                )
            }
            RefusalCause::NoRegion => {
                format!("{location} cannot be reached: no AWS region is configured")
            }
            RefusalCause::OtherRegion { asked } => match asked {
                Some(asked) => format!(
                    "{operation} on {location} was refused: the bucket is not in the region {asked}"
                ),
                None => format!(
                    "{operation} on {location} was refused: the bucket is in another region"
                ),
            },
        }
    }

    /// Explains the cause in a sentence or two.
    #[must_use]
    pub fn explanation(&self) -> String {
        match &self.cause {
            RefusalCause::KeyDenied(denial) => {
                let action = denial.action.as_deref().unwrap_or("Use of the key");
                denied(action, denial)
            }
            RefusalCause::AccessDenied(denial) => {
                let action = denial.action.as_deref().unwrap_or("The request");
                let on = denial.resource.as_deref().map(|arn| format!(" on {arn}"));
                denied(&format!("{action}{}", on.unwrap_or_default()), denial)
            }
            RefusalCause::KeyUnusable { .. } => {
                "Objects encrypted with the key cannot be read or written until it is usable \
                 again. This is not a permissions problem."
                    .to_owned()
            }
            RefusalCause::OwnerMismatch { bucket, pinned } => format!(
                "Every request requires bucket {bucket} to belong to account {pinned}, so that \
                 another account's bucket of the same name is never used. S3 denied the request \
                 without naming a policy, which happens if the bucket has a different owner or if \
                 the bucket policy does not allow this identity."
            ),
            RefusalCause::Throttled => {
                "The service throttled the requests. They were retried with backoff until the time limit was reached."
                    .to_owned()
            }
            RefusalCause::ClockSkew => {
                "Request signatures include the time, and AWS rejects a clock difference of more than 15 minutes."
                    .to_owned()
            }
            RefusalCause::ExpiredCredentials => {
                "Temporary credentials expire after the duration that was set when they were issued.".to_owned()
            }
            RefusalCause::UnknownCredentials => {
                "The service does not recognize the access key, or the secret key does not match it."
                    .to_owned()
            }
            RefusalCause::NoCredentials => {
                "No credentials were found in the environment, the shared configuration, or a \
                 container or instance role."
                    .to_owned()
            }
            RefusalCause::CredentialsFailed { cause } => format!("The AWS SDK reports: {cause}."),
            RefusalCause::NoRegion => {
                "AWS requests need a region, but neither the store's configuration nor the AWS SDK's sets one."
                    .to_owned()
            }
            RefusalCause::OtherRegion { .. } => {
                "Requests must be sent to the bucket's own region.".to_owned()
            }
        }
    }

    /// Whether the identity lacks permission. A caller that is not meant to have the permission may
    /// continue without it.
    #[must_use]
    pub fn is_denial(&self) -> bool {
        matches!(self.cause, RefusalCause::AccessDenied(_) | RefusalCause::KeyDenied(_))
    }
}

fn denied(subject: &str, denial: &Denial) -> String {
    let Some(blame) = &denial.blame else {
        return format!("{subject} is denied, and AWS does not say by which policy.");
    };
    let policy = match &blame.arn {
        Some(arn) => format!("{} ({arn})", blame.policy),
        None => blame.policy.to_string(),
    };
    match blame.how {
        BlameKind::ExplicitDeny => format!(
            "{subject} is explicitly denied by {policy}; no other policy can override an explicit deny."
        ),
        BlameKind::NoAllow => format!("{subject} is not allowed by any statement of {policy}."),
        BlameKind::Undisclosed => format!(
            "{subject} is denied or not allowed by {policy}, or the resource does not exist: AWS does \
             not say which for cross-account requests."
        ),
    }
}

impl fmt::Display for PolicyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Identity => "an identity-based policy",
            Self::Resource => "the resource's own policy",
            Self::PermissionsBoundary => "the identity's permissions boundary",
            Self::Session => "the session's policy",
            Self::ServiceControl => "a service control policy of the organization",
            Self::ResourceControl => "a resource control policy of the organization",
            Self::VpcEndpoint => "the VPC endpoint's policy",
        })
    }
}

impl StdError for ServiceRefusal {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.source.as_deref().map(|source| source as &(dyn StdError + 'static))
    }
}

impl fmt::Display for ServiceRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n{}\n{}", self.headline(), self.explanation(), self.remedy.advice)?;
        for command in &self.remedy.commands {
            write!(f, "\n  {command}")?;
        }
        match &self.said {
            Some(message) => write!(f, "\nService response: {message}"),
            None => Ok(()),
        }
    }
}
