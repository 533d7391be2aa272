//! Facts about hashicorp/aws: which resources fill which attributes.

use super::attributes::{member, strings};
use super::parts::{Child, Form, Manages, Part};
use values::Value;

const GROUPS: &[&str] = &["aws_security_group", "aws_default_security_group"];
const ROUTE_TABLES: &[&str] = &["aws_route_table", "aws_default_route_table"];
const NETWORK_ACLS: &[&str] = &["aws_network_acl"];
const ROLES: &[&str] = &["aws_iam_role"];
const NO_DEFAULT: Form = Form::Setting(|_, _| false);

/// Describes an attribute that one separate resource manages as a whole, as `aws_s3_bucket_policy` manages a bucket's `policy`.
macro_rules! whole {
    ($parent:literal . $attribute:literal, $form:expr, $child:literal . $reference:literal) => {
        Part {
            parents: &[$parent],
            attribute: $attribute,
            form: $form,
            children: &[Child::new($child, $reference, Manages::All)],
        }
    };
}

macro_rules! bucket {
    ($attribute:literal, $form:expr, $child:literal) => {
        whole!("aws_s3_bucket" . $attribute, $form, $child . "bucket")
    };
}

macro_rules! group_rules {
    ($direction:literal, $child:literal) => {
        Part {
            parents: GROUPS,
            attribute: $direction,
            form: Form::Rules,
            children: &[
                Child::new($child, "security_group_id", Manages::Rules),
                Child::new("aws_security_group_rule", "security_group_id", Manages::Rules)
                    .only_if("type", $direction),
                Child::new(
                    "aws_vpc_security_group_rules_exclusive",
                    "security_group_id",
                    Manages::All,
                ),
            ],
        }
    };
}

macro_rules! acl_rules {
    ($direction:literal, $is_egress:literal) => {
        Part {
            parents: NETWORK_ACLS,
            attribute: $direction,
            form: Form::Elements(&["rule_no"]),
            children: &[Child::new(
                "aws_network_acl_rule",
                "network_acl_id",
                Manages::Element(&["rule_number"]),
            )
            .only_if("egress", $is_egress)],
        }
    };
}

#[rustfmt::skip]
pub(super) const PARTS: &[Part] = &[
    group_rules!("ingress", "aws_vpc_security_group_ingress_rule"),
    group_rules!("egress", "aws_vpc_security_group_egress_rule"),
    acl_rules!("ingress", "false"),
    acl_rules!("egress", "true"),
    Part {
        parents: ROUTE_TABLES,
        attribute: "route",
        form: Form::Elements(&["cidr_block", "ipv6_cidr_block", "destination_prefix_list_id"]),
        children: &[Child::new("aws_route", "route_table_id", Manages::Element(&[
            "destination_cidr_block", "destination_ipv6_cidr_block", "destination_prefix_list_id",
        ]))],
    },
    Part {
        parents: ROLES,
        attribute: "managed_policy_arns",
        form: Form::Elements(&[]),
        children: &[
            Child::new("aws_iam_role_policy_attachment", "role", Manages::Element(&["policy_arn"])),
            Child::new("aws_iam_policy_attachment", "roles", Manages::Element(&["policy_arn"])),
            Child::new("aws_iam_role_policy_attachments_exclusive", "role_name", Manages::All),
        ],
    },
    Part {
        parents: ROLES,
        attribute: "inline_policy",
        form: Form::Elements(&["name"]),
        children: &[
            Child::new("aws_iam_role_policy", "role", Manages::Element(&["name"])),
            Child::new("aws_iam_role_policies_exclusive", "role_name", Manages::All),
        ],
    },
    bucket!("policy", Form::Document, "aws_s3_bucket_policy"),
    bucket!("cors_rule", Form::Document, "aws_s3_bucket_cors_configuration"),
    bucket!("lifecycle_rule", Form::Document, "aws_s3_bucket_lifecycle_configuration"),
    bucket!("logging", Form::Document, "aws_s3_bucket_logging"),
    bucket!("replication_configuration", Form::Document, "aws_s3_bucket_replication_configuration"),
    bucket!("website", Form::Document, "aws_s3_bucket_website_configuration"),
    bucket!("object_lock_configuration", NO_DEFAULT, "aws_s3_bucket_object_lock_configuration"),
    bucket!("object_lock_enabled", NO_DEFAULT, "aws_s3_bucket_object_lock_configuration"),
    bucket!("versioning", NO_DEFAULT, "aws_s3_bucket_versioning"),
    bucket!("grant", Form::Setting(is_owner_only), "aws_s3_bucket_acl"),
    bucket!("acceleration_status", Form::Setting(|_, it| is_only(it, "Suspended")), "aws_s3_bucket_accelerate_configuration"),
    bucket!("request_payer", Form::Setting(|_, it| is_only(it, "BucketOwner")), "aws_s3_bucket_request_payment_configuration"),
    bucket!("server_side_encryption_configuration", Form::Setting(|_, it| is_only(it, "AES256")), "aws_s3_bucket_server_side_encryption_configuration"),
    whole!("aws_sqs_queue"."policy", Form::Document, "aws_sqs_queue_policy"."queue_url"),
    whole!("aws_secretsmanager_secret"."policy", Form::Document, "aws_secretsmanager_secret_policy"."secret_arn"),
    whole!("aws_sns_topic"."policy", Form::Setting(is_default_topic_policy), "aws_sns_topic_policy"."arn"),
    whole!("aws_kms_key"."policy", Form::Setting(is_default_key_policy), "aws_kms_key_policy"."key_id"),
];

/// Prefixes of the descriptions that Kubernetes gives to the rules for its load balancers.
const CONTROLLER_RULES: [&str; 2] = ["elbv2.k8s.aws/", "kubernetes.io/rule/"];

pub(super) fn parts_of(ty: &str) -> impl Iterator<Item = &'static Part> {
    PARTS.iter().filter(move |part| part.parents.contains(&ty))
}

/// Whether Kubernetes created the rule. A rule that is open to all addresses is always reported,
/// whatever its description says.
pub(super) fn is_controller_rule(rule: &Value, source: &str) -> bool {
    let description = member(rule, &["description"]).unwrap_or_default();
    CONTROLLER_RULES.iter().any(|it| description.starts_with(it)) && !source.ends_with("/0")
}

fn is_only(value: &Value, text: &str) -> bool {
    strings(value).iter().all(|it| it == text)
}

fn is_owner_only(_bucket: &Value, grants: &Value) -> bool {
    matches!(grants.as_slice(), Some([only]) if member(only, &["type"]).as_deref() == Some("CanonicalUser"))
}

fn is_default_topic_policy(topic: &Value, policy: &Value) -> bool {
    only_statement(policy).zip(account(topic)).is_some_and(|(statement, account)| {
        statement["Condition"] == serde_json::json!({"StringEquals": {"AWS:SourceOwner": account}})
    })
}

fn is_default_key_policy(key: &Value, policy: &Value) -> bool {
    only_statement(policy).zip(account(key)).is_some_and(|(statement, account)| {
        let principal = statement["Principal"]["AWS"].as_str().unwrap_or_default();
        principal == account || principal.ends_with(&format!(":iam::{account}:root"))
    })
}

fn only_statement(policy: &Value) -> Option<serde_json::Value> {
    let policy: serde_json::Value = serde_json::from_str(policy.as_str()?).ok()?;
    match policy["Statement"].as_array()?.as_slice() {
        [only] => Some(only.clone()),
        _ => None,
    }
}

fn account(object: &Value) -> Option<String> {
    member(object, &["arn"])?.split(':').nth(4).map(str::to_owned)
}
