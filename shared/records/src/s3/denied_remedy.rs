//! Remedies for denials. Each names the policy that caused the denial, and who can change it.

use super::commands::{self, Commands};
use crate::contract::Remedy;
use crate::service_refusal::{BlameKind, Denial, PolicyKind};
use values::quote::shell_word;

/// The remedy for a denial on a bucket or its objects.
pub(super) fn bucket_remedy(denial: &Denial, commands: &Commands) -> Remedy {
    let Some(blame) = &denial.blame else {
        return remedy_without_policy(denial, commands);
    };
    match (blame.policy, blame.how) {
        (PolicyKind::Resource, BlameKind::ExplicitDeny) => Remedy::command(
            "Change the bucket policy statement that denies it, or use an identity that the \
             statement does not apply to.",
            commands.s3api("get-bucket-policy", "--query Policy --output text"),
        ),
        (PolicyKind::Resource, _) => Remedy::command(
            "Ask the bucket's owner to allow it in the bucket policy. For cross-account access, \
             the identity's own policy must also allow it.",
            commands.s3api("get-bucket-policy", "--query Policy --output text"),
        ),
        _ => other_remedy(denial, "s3"),
    }
}

/// The remedy for a denial on a KMS key.
pub(super) fn key_remedy(denial: &Denial, commands: &Commands) -> Remedy {
    let bucket_key = key_of_bucket(commands);
    let key = denial.resource.as_deref().map_or(bucket_key, shell_word);
    let policy = commands.kms_quoted(
        "get-key-policy",
        &key,
        "--policy-name default --query Policy --output text",
    );
    let Some(blame) = &denial.blame else {
        return Remedy::command(
            "Check that the key policy and the identity's policies allow use of the key.",
            policy,
        )
        .and("aws sts get-caller-identity");
    };
    match (blame.policy, blame.how) {
        (PolicyKind::Resource, BlameKind::ExplicitDeny) => Remedy::command(
            "Change the key policy statement that denies it; no other policy can override it.",
            policy,
        ),
        (PolicyKind::Resource, how) => {
            let undisclosed = how == BlameKind::Undisclosed;
            let advice = if undisclosed {
                "For cross-account access, check that the key exists in that region, and ask its \
                 owner to allow it in the key policy. The identity's own policy must also allow it."
            } else {
                "Ask the key's administrator to allow the identity to use the key, with a grant or \
                 in the key policy."
            };
            match denial.principal.as_deref().and_then(commands::grantee) {
                Some(grantee) if !undisclosed => {
                    let arguments = format!(
                        "--grantee-principal {} --operations GenerateDataKey Decrypt DescribeKey",
                        shell_word(&grantee)
                    );
                    Remedy::command(advice, commands.kms_quoted("create-grant", &key, &arguments))
                }
                _ => Remedy::command(advice, policy),
            }
        }
        _ => other_remedy(denial, "kms"),
    }
}

/// A shell substitution that looks up the bucket's KMS key, for errors that do not name the key.
pub(super) fn key_of_bucket(commands: &Commands) -> String {
    let read = commands.s3api(
        "get-bucket-encryption",
        "--query 'ServerSideEncryptionConfiguration.Rules[0].ApplyServerSideEncryptionByDefault.KMSMasterKeyID' \
         --output text",
    );
    format!("\"$({read})\"")
}

/// The remedy for a denial that names no policy.
fn remedy_without_policy(denial: &Denial, commands: &Commands) -> Remedy {
    let Some(action) = &denial.action else {
        return Remedy::command(
            "Check which identity is in use, and what the bucket policy allows it to do.",
            "aws sts get-caller-identity",
        )
        .and(commands.s3api("get-bucket-policy", "--query Policy --output text"));
    };
    let advice = format!(
        "Grant the identity {action}. If the bucket belongs to another account, the bucket policy must also allow it."
    );
    let resource = denial.resource.clone().unwrap_or_else(|| commands.bucket_arn());
    Remedy::command(advice, commands::allow(denial.principal.as_deref(), action, &resource))
}

/// The remedy for identity, organization and VPC endpoint policies, which work the same way for
/// every service.
fn other_remedy(denial: &Denial, service: &str) -> Remedy {
    let action = denial.action.as_deref().unwrap_or("it");
    let principal = denial.principal.as_deref();
    let account = principal.and_then(|arn| arn.split(':').nth(4)).filter(|id| !id.is_empty());
    let (policy, how, arn) = match &denial.blame {
        Some(blame) => (blame.policy, blame.how, blame.arn.as_deref()),
        None => (PolicyKind::Identity, BlameKind::NoAllow, None),
    };
    match (policy, how) {
        (PolicyKind::Identity, BlameKind::ExplicitDeny) => {
            let advice =
                format!("Change the statement of the identity's policies that denies {action}.");
            match (arn, principal.and_then(commands::policies_of)) {
                (Some(arn), _) => Remedy::command(advice, policy_versions(arn)),
                (None, Some([attached, inline])) => Remedy::command(advice, attached).and(inline),
                (None, None) => Remedy::command(advice, "aws sts get-caller-identity"),
            }
        }
        (PolicyKind::Identity | PolicyKind::Resource, _) => Remedy::command(
            format!("Grant the identity {action}."),
            commands::allow(principal, action, denial.resource.as_deref().unwrap_or("*")),
        ),
        (PolicyKind::PermissionsBoundary, _) => Remedy::command(
            format!(
                "Ask the administrator of the identity's permissions boundary to allow {action}."
            ),
            principal
                .and_then(commands::boundary_of)
                .unwrap_or_else(|| "aws sts get-caller-identity".to_owned()),
        ),
        (PolicyKind::Session, _) => Remedy::command(
            format!("Assume the role with a session policy that allows {action}, or with none."),
            "aws sts get-caller-identity",
        ),
        (PolicyKind::ServiceControl, _) => Remedy::command(
            format!(
                "Ask the organization's administrators to allow {action} for the account; this \
                 cannot be changed from inside the account."
            ),
            organization_policies(account, "SERVICE_CONTROL_POLICY"),
        ),
        (PolicyKind::ResourceControl, _) => Remedy::command(
            format!("Ask the organization's administrators to allow {action} on the resource."),
            organization_policies(account, "RESOURCE_CONTROL_POLICY"),
        ),
        (PolicyKind::VpcEndpoint, _) => Remedy::command(
            format!(
                "Allow {action} in the policy of the VPC endpoint, or use another network route."
            ),
            format!(
                "aws ec2 describe-vpc-endpoints --query \"VpcEndpoints[?ends_with(ServiceName, \
                 '.{service}')].[VpcEndpointId, PolicyDocument]\""
            ),
        ),
    }
}

fn policy_versions(arn: &str) -> String {
    format!("aws iam list-policy-versions --policy-arn {}", shell_word(arn))
}

fn organization_policies(account: Option<&str>, filter: &str) -> String {
    let account =
        account.unwrap_or("\"$(aws sts get-caller-identity --query Account --output text)\"");
    format!("aws organizations list-policies-for-target --target-id {account} --filter {filter}")
}
