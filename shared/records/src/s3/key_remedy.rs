//! Remedies for an unusable KMS key. None involves a policy, because this is not a permissions
//! problem.

use super::commands::Commands;
use super::denied_remedy::key_of_bucket;
use crate::contract::Remedy;
use crate::service_refusal::KeyProblem;
use values::quote::shell_word;

/// The remedy for an unusable key. If `key` is `None`, the commands look up the bucket's key.
pub(super) fn remedy(key: Option<&str>, problem: &KeyProblem, commands: &Commands) -> Remedy {
    let key = &key.map_or_else(|| key_of_bucket(commands), shell_word);
    let kms = |operation: &str, arguments: &str| commands.kms_quoted(operation, key, arguments);
    match problem {
        KeyProblem::Disabled => Remedy::command(
            "Enable the key; objects encrypted with it become readable again immediately.",
            kms("enable-key", ""),
        ),
        KeyProblem::PendingDeletion { date } => {
            let until = match date {
                Some(date) => format!(" before {date}"),
                None => String::new(),
            };
            Remedy::command(
                format!(
                    "Cancel the deletion{until}, or everything encrypted with the key is \
                     permanently lost. Then enable the key, because cancelling leaves it disabled."
                ),
                kms("cancel-key-deletion", ""),
            )
            .and(kms("enable-key", ""))
        }
        KeyProblem::InvalidState { state } => match state.as_deref() {
            Some("PendingImport") => Remedy::command(
                "Import the same key material again; with different material, existing objects stay unreadable.",
                kms("describe-key", "--query KeyMetadata"),
            ),
            Some("Unavailable") => Remedy::command(
                "Connect the custom key store that holds the key.",
                "aws kms describe-custom-key-stores",
            ),
            Some("Creating") => Remedy::command(
                "Wait until the key is created, then try again.",
                kms("describe-key", "--query KeyMetadata.KeyState"),
            ),
            _ => Remedy::command(
                "Check the key's state and return it to Enabled: enable it, cancel its deletion, \
                 import its key material, or connect its custom key store.",
                kms("describe-key", "--query KeyMetadata"),
            ),
        },
        KeyProblem::NotFound => {
            // The shell must expand `$KEY`, so the JSON goes in double quotes.
            let encryption = serde_json::json!({
                "Rules": [{
                    "ApplyServerSideEncryptionByDefault":
                        { "SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "$KEY" },
                    "BucketKeyEnabled": true,
                }],
            });
            let encryption = encryption.to_string().replace('"', "\\\"");
            Remedy::command(
                "Check which key the bucket uses: its ARN may point to another account or region. \
                 Objects encrypted with a deleted key are lost. For new objects, configure an \
                 existing key or create one.",
                commands.s3api("get-bucket-encryption", ""),
            )
            .and(format!(
                "KEY=\"$({})\" && {}",
                commands.create_key(),
                commands.s3api(
                    "put-bucket-encryption",
                    &format!("--server-side-encryption-configuration \"{encryption}\"")
                )
            ))
        }
    }
}
