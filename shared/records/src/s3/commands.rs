//! Builds the AWS CLI commands for remedies, complete and quoted for a POSIX shell.

use super::settings::S3Settings;
use values::quote::shell_word;

/// The bucket that commands are for, and how to reach it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct Commands {
    pub bucket: String,
    /// The expected owner's account ID. Commands pass it too, so that they cannot change another
    /// account's bucket.
    pub owner: Option<String>,
    /// The URL of an S3-compatible server, if AWS is not used.
    pub endpoint: Option<String>,
    /// A custom KMS endpoint.
    pub kms_endpoint: Option<String>,
}

impl Commands {
    pub(super) fn for_settings(settings: &S3Settings) -> Self {
        Self {
            bucket: settings.bucket.clone(),
            owner: settings.expected_bucket_owner.clone(),
            endpoint: settings.endpoint.clone(),
            kms_endpoint: settings.kms_endpoint.clone(),
        }
    }

    /// Builds an `aws s3api` command for the bucket.
    #[must_use]
    pub fn s3api(&self, operation: &str, arguments: &str) -> String {
        let mut command = format!("aws s3api {operation} --bucket {}", shell_word(&self.bucket));
        for (option, value) in
            [("--expected-bucket-owner", &self.owner), ("--endpoint-url", &self.endpoint)]
        {
            if let Some(value) = value {
                command.push_str(&format!(" {option} {}", shell_word(value)));
            }
        }
        if !arguments.is_empty() {
            command.push(' ');
            command.push_str(arguments);
        }
        command
    }

    /// Builds an `aws kms` command for a key.
    #[must_use]
    pub fn kms(&self, operation: &str, key: &str) -> String {
        self.kms_quoted(operation, &shell_word(key), "")
    }

    /// Like `kms`, but with extra arguments, and for a key that is already quoted for the shell.
    pub(super) fn kms_quoted(&self, operation: &str, key: &str, arguments: &str) -> String {
        let mut command = format!("aws kms {operation} --key-id {key}");
        // The command must go to the key's own region, which its ARN names.
        if let Some(region) = region_of(key) {
            command.push_str(&format!(" --region {}", shell_word(region)));
        }
        if let Some(endpoint) = &self.kms_endpoint {
            command.push_str(&format!(" --endpoint-url {}", shell_word(endpoint)));
        }
        if !arguments.is_empty() {
            command.push(' ');
            command.push_str(arguments);
        }
        command
    }

    /// The command that creates the bucket.
    pub(super) fn create_bucket(&self, region: &str) -> String {
        // S3 rejects us-east-1 as a location constraint.
        let location_option = match region {
            "us-east-1" => String::new(),
            region => format!("--create-bucket-configuration LocationConstraint={region}"),
        };
        let unowned = Self { owner: None, ..self.clone() };
        unowned.s3api("create-bucket", &location_option)
    }

    /// The command that creates a KMS key and prints its ARN.
    pub(super) fn create_key(&self) -> String {
        let mut command = "aws kms create-key --query KeyMetadata.Arn --output text".to_owned();
        if let Some(endpoint) = &self.kms_endpoint {
            command.push_str(&format!(" --endpoint-url {}", shell_word(endpoint)));
        }
        command
    }

    /// The bucket's ARN. A bucket that is given by name is assumed to be in the `aws` partition.
    #[must_use]
    pub fn bucket_arn(&self) -> String {
        if self.bucket.starts_with("arn:") {
            self.bucket.clone()
        } else {
            format!("arn:aws:s3:::{}", self.bucket)
        }
    }
}

/// The region that an ARN names.
pub(super) fn region_of(arn: &str) -> Option<&str> {
    let mut parts = arn.split(':');
    if parts.next() != Some("arn") {
        return None;
    }
    parts.nth(2).filter(|region| !region.is_empty())
}

/// The command that grants an identity one permission. If the principal is unknown, returns the
/// command that shows the current identity instead.
pub(super) fn allow(principal: Option<&str>, action: &str, resource: &str) -> String {
    let policy = serde_json::json!({
        "Version": "2012-10-17",
        "Statement": [{ "Effect": "Allow", "Action": action, "Resource": resource }],
    });
    let name = format!("plumb-{}", action.replace([':', '*'], "-"));
    let document = shell_word(&policy.to_string());
    match principal.and_then(Identity::from_arn) {
        Some(identity) => {
            let (kind, option, of) = identity.words();
            format!(
                "aws iam put-{kind}-policy {option} {} --policy-name {name} --policy-document {document}",
                shell_word(of)
            )
        }
        None => "aws sts get-caller-identity".to_owned(),
    }
}

/// The principal to name in a KMS grant. For an assumed-role session, that is the role.
pub(super) fn grantee(principal: &str) -> Option<String> {
    let account = principal.split(':').nth(4)?;
    let partition = principal.split(':').nth(1)?;
    match Identity::from_arn(principal)? {
        Identity::Role(role) if principal.contains(":assumed-role/") => {
            Some(format!("arn:{partition}:iam::{account}:role/{role}"))
        }
        _ => Some(principal.to_owned()),
    }
}

/// The commands that list an identity's policies, attached and inline.
pub(super) fn policies_of(principal: &str) -> Option<[String; 2]> {
    let (kind, option, name) = Identity::from_arn(principal)?.words();
    Some([
        format!("aws iam list-attached-{kind}-policies {option} {}", shell_word(name)),
        format!("aws iam list-{kind}-policies {option} {}", shell_word(name)),
    ])
}

/// The command that shows an identity's permissions boundary.
pub(super) fn boundary_of(principal: &str) -> Option<String> {
    Some(match Identity::from_arn(principal)? {
        Identity::Role(role) => {
            format!(
                "aws iam get-role --role-name {} --query Role.PermissionsBoundary",
                shell_word(role)
            )
        }
        Identity::User(user) => {
            format!(
                "aws iam get-user --user-name {} --query User.PermissionsBoundary",
                shell_word(user)
            )
        }
    })
}

/// The IAM role or user behind a principal's ARN, to which policies can be attached.
enum Identity<'a> {
    Role(&'a str),
    User(&'a str),
}

impl<'a> Identity<'a> {
    fn from_arn(arn: &'a str) -> Option<Self> {
        let resource = arn.splitn(6, ':').nth(5)?;
        if let Some(session) = resource.strip_prefix("assumed-role/") {
            return session.split('/').next().map(Self::Role);
        }
        let last = |path: &'a str| path.rsplit('/').next();
        if let Some(path) = resource.strip_prefix("role/") {
            return last(path).map(Self::Role);
        }
        resource.strip_prefix("user/").and_then(last).map(Self::User)
    }

    /// The identity's kind, its CLI option and its name, for `aws iam` commands.
    fn words(&self) -> (&'static str, &'static str, &'a str) {
        match self {
            Self::Role(name) => ("role", "--role-name", name),
            Self::User(name) => ("user", "--user-name", name),
        }
    }
}
