//! Checks that a bucket's KMS key is usable, is not scheduled for deletion, and is rotated.

use aws_sdk_kms::types::{KeyMetadata, OriginType};

use crate::contract::{Finding, Remedy, Setting};
use crate::s3::commands::Commands;
use crate::s3::key_remedy::remedy;
use crate::service_refusal::KeyProblem;

/// The rotation status of a KMS key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rotation {
    /// KMS rotates the key automatically.
    On,
    /// Automatic rotation is off.
    Off,
    /// KMS does not rotate this type of key.
    Unsupported,
    /// The status could not be read, for this reason.
    Unknown(String),
}

/// The finding for a bucket whose key exists in KMS.
#[must_use]
pub fn judge(
    key: &str,
    metadata: &KeyMetadata,
    rotation: &Rotation,
    commands: &Commands,
) -> Finding {
    let bucket = &commands.bucket;
    if let Some(problem) = problem(metadata) {
        return unusable(key, &problem, commands);
    }
    let message = format!("The bucket {bucket} uses the KMS key {key}, which is enabled");
    match rotation {
        Rotation::On => Finding::passed(Setting::EncryptionKey, format!("{message} and rotated.")),
        Rotation::Unsupported => Finding::passed(
            Setting::EncryptionKey,
            format!("{message}; KMS does not rotate keys of this type."),
        ),
        Rotation::Off => Finding::warned(
            Setting::EncryptionKey,
            format!("{message}, but its rotation is off."),
            Remedy::command(
                "Enable yearly key rotation; existing objects stay readable.",
                commands.kms("enable-key-rotation", metadata.arn().unwrap_or(key)),
            ),
        ),
        Rotation::Unknown(reason) => Finding::not_checked(
            Setting::EncryptionKey,
            format!("{message}; its rotation status could not be read: {reason}."),
        ),
    }
}

/// The finding for a key that cannot be used.
pub(super) fn unusable(key: &str, problem: &KeyProblem, commands: &Commands) -> Finding {
    let message =
        format!("The bucket {} uses the KMS key {key}, which {problem}.", commands.bucket);
    Finding::failed(Setting::EncryptionKey, message, remedy(Some(key), problem, commands))
        .never_waived()
}

/// The finding for a bucket that specifies no KMS key.
pub(super) fn judge_default_encryption(bucket: &str, algorithm: Option<&str>) -> Finding {
    let keys = match algorithm {
        Some("aws:kms" | "aws:kms:dsse") => "the AWS managed key for S3",
        _ => "S3 managed keys",
    };
    Finding::passed(
        Setting::EncryptionKey,
        format!("The bucket {bucket} specifies no KMS key; objects are encrypted with {keys}."),
    )
}

/// Whether KMS can rotate this type of key automatically.
pub(super) fn is_rotated_by_kms(metadata: &KeyMetadata) -> bool {
    let symmetric = metadata.key_spec().is_none_or(|spec| spec.as_str() == "SYMMETRIC_DEFAULT");
    let is_kms_material = metadata.origin().is_none_or(|origin| *origin == OriginType::AwsKms);
    symmetric && is_kms_material
}

fn problem(metadata: &KeyMetadata) -> Option<KeyProblem> {
    let Some(state) = metadata.key_state() else {
        return (!metadata.enabled()).then_some(KeyProblem::Disabled);
    };
    Some(match state.as_str() {
        "Enabled" | "Updating" => return None,
        "Disabled" => KeyProblem::Disabled,
        "PendingDeletion" | "PendingReplicaDeletion" => {
            KeyProblem::PendingDeletion { date: metadata.deletion_date().map(ToString::to_string) }
        }
        other => KeyProblem::InvalidState { state: Some(other.to_owned()) },
    })
}
