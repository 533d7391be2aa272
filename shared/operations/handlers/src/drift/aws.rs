//! Facts about hashicorp/aws: which resources fill which attributes.

use super::attributes::{member, strings};
use super::parts::{Child, Form, Manages, Part};
use values::Value;

const GROUPS: &[&str] = &["aws_security_group", "aws_default_security_group"];
const ROUTE_TABLES: &[&str] = &["aws_route_table", "aws_default_route_table"];
const NETWORK_ACLS: &[&str] = &["aws_network_acl"];
const ROLES: &[&str] = &["aws_iam_role"];
const PEERINGS: &[&str] = &["aws_vpc_peering_connection", "aws_vpc_peering_connection_accepter"];
const PEERING_OPTIONS: &[Child] =
    &[Child::new("aws_vpc_peering_connection_options", "vpc_peering_connection_id", Manages::All)];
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

/// Describes a collection to which each resource of these types adds one element. Each type comes with its reference to the parent
/// and the attributes that identify its element.
macro_rules! elements {
    ($parent:literal . $attribute:literal $key:tt, $($child:literal . $reference:literal $names:tt),+) => {
        Part {
            parents: &[$parent],
            attribute: $attribute,
            form: Form::Elements(&$key),
            children: &[$(Child::new($child, $reference, Manages::Element(&$names))),+],
        }
    };
}

/// The attributes for which all resource types that fill them are known. An entry that no record describes was made outside, even if
/// it appears during an apply.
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

/// Other attributes that separate resources may fill. An apply records its effects on them, so this list matters only if another
/// estate or Terraform has applied the resource, or if the apply could not read the parent.
#[rustfmt::skip]
const ATTACHMENTS: &[Part] = &[
    elements!("aws_autoscaling_group"."load_balancers" [], "aws_autoscaling_attachment"."autoscaling_group_name" ["elb"]),
    elements!("aws_autoscaling_group"."target_group_arns" [], "aws_autoscaling_attachment"."autoscaling_group_name" ["lb_target_group_arn"]),
    elements!("aws_autoscaling_group"."traffic_source" ["identifier"], "aws_autoscaling_attachment"."autoscaling_group_name" ["lb_target_group_arn", "elb"]),
    whole!("aws_autoscaling_group"."load_balancers", NO_DEFAULT, "aws_autoscaling_traffic_source_attachment"."autoscaling_group_name"),
    whole!("aws_autoscaling_group"."target_group_arns", NO_DEFAULT, "aws_autoscaling_traffic_source_attachment"."autoscaling_group_name"),
    whole!("aws_autoscaling_group"."traffic_source", NO_DEFAULT, "aws_autoscaling_traffic_source_attachment"."autoscaling_group_name"),
    elements!("aws_ec2_managed_prefix_list"."entry" ["cidr"], "aws_ec2_managed_prefix_list_entry"."prefix_list_id" ["cidr"]),
    elements!("aws_instance"."ebs_block_device" ["volume_id"], "aws_volume_attachment"."instance_id" ["volume_id"]),
    elements!("aws_instance"."vpc_security_group_ids" [], "aws_network_interface_sg_attachment"."network_interface_id" ["security_group_id"]),
    elements!("aws_network_acl"."subnet_ids" [], "aws_network_acl_association"."network_acl_id" ["subnet_id"]),
    elements!("aws_network_interface"."security_groups" [], "aws_network_interface_sg_attachment"."network_interface_id" ["security_group_id"]),
    elements!("aws_rds_cluster"."iam_roles" [], "aws_rds_cluster_role_association"."db_cluster_identifier" ["role_arn"]),
    elements!("aws_route_table"."propagating_vgws" [], "aws_vpn_gateway_route_propagation"."route_table_id" ["vpn_gateway_id"]),
    elements!("aws_vpc_endpoint"."route_table_ids" [], "aws_vpc_endpoint_route_table_association"."vpc_endpoint_id" ["route_table_id"]),
    elements!("aws_vpc_endpoint"."security_group_ids" [], "aws_vpc_endpoint_security_group_association"."vpc_endpoint_id" ["security_group_id"]),
    elements!("aws_vpc_endpoint"."subnet_configuration" ["subnet_id"], "aws_vpc_endpoint_subnet_association"."vpc_endpoint_id" ["subnet_id"]),
    elements!("aws_vpc_endpoint"."subnet_ids" [], "aws_vpc_endpoint_subnet_association"."vpc_endpoint_id" ["subnet_id"]),
    elements!("aws_vpc_endpoint_service"."allowed_principals" [], "aws_vpc_endpoint_service_allowed_principal"."vpc_endpoint_service_id" ["principal_arn"]),
    whole!("aws_api_gateway_rest_api"."policy", NO_DEFAULT, "aws_api_gateway_rest_api_policy"."rest_api_id"),
    whole!("aws_eip"."instance", NO_DEFAULT, "aws_eip_association"."allocation_id"),
    whole!("aws_internet_gateway"."vpc_id", NO_DEFAULT, "aws_internet_gateway_attachment"."internet_gateway_id"),
    whole!("aws_opensearch_domain"."access_policies", NO_DEFAULT, "aws_opensearch_domain_policy"."domain_name"),
    whole!("aws_redshift_cluster"."iam_roles", NO_DEFAULT, "aws_redshift_cluster_iam_roles"."cluster_identifier"),
    whole!("aws_sqs_queue"."redrive_allow_policy", NO_DEFAULT, "aws_sqs_queue_redrive_allow_policy"."queue_url"),
    whole!("aws_sqs_queue"."redrive_policy", NO_DEFAULT, "aws_sqs_queue_redrive_policy"."queue_url"),
    whole!("aws_vpc_endpoint"."policy", NO_DEFAULT, "aws_vpc_endpoint_policy"."vpc_endpoint_id"),
    whole!("aws_vpc_endpoint"."private_dns_enabled", NO_DEFAULT, "aws_vpc_endpoint_private_dns"."vpc_endpoint_id"),
    whole!("aws_vpn_gateway"."vpc_id", NO_DEFAULT, "aws_vpn_gateway_attachment"."vpn_gateway_id"),
    Part { parents: PEERINGS, attribute: "accepter", form: NO_DEFAULT, children: PEERING_OPTIONS },
    Part { parents: PEERINGS, attribute: "requester", form: NO_DEFAULT, children: PEERING_OPTIONS },
];

/// Prefixes of the descriptions that Kubernetes gives to the rules for its load balancers.
const CONTROLLER_RULES: [&str; 2] = ["elbv2.k8s.aws/", "kubernetes.io/rule/"];

pub(super) fn parts_of(ty: &str) -> impl Iterator<Item = &'static Part> {
    PARTS.iter().filter(move |part| part.parents.contains(&ty))
}

/// The attributes that separate resources are known to fill, including those that others may fill too.
pub(super) fn managed_parts() -> impl Iterator<Item = &'static Part> {
    PARTS.iter().chain(ATTACHMENTS)
}

pub(super) fn managed_parts_of(ty: &str) -> impl Iterator<Item = &'static Part> {
    managed_parts().filter(move |part| part.parents.contains(&ty))
}

pub(super) fn is_child(ty: &str) -> bool {
    managed_parts().flat_map(|part| part.children).any(|child| child.ty == ty)
}

/// An instance lists its root volume in `ebs_block_device` once its last other volume is detached.
pub(super) fn is_root_volume(instance: &Value, device: &Value) -> bool {
    let id = |device: &Value| member(device, &["volume_id"]);
    let root = instance.attribute("root_block_device").and_then(|it| id(it.as_slice()?.first()?));
    root.is_some() && root == id(device)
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

#[cfg(test)]
mod tests {
    use engine_model::turns::edits_a_parent;
    use values::address::ProviderAddress;

    #[test]
    fn every_attachment_and_its_parent_take_turns() {
        let aws = ProviderAddress::implied("aws");
        for part in super::managed_parts() {
            let children = part.children.iter().map(|child| child.ty);
            for ty in children.chain(part.parents.iter().copied()) {
                assert!(edits_a_parent(&aws, ty), "add {ty} to parents.txt");
            }
        }
    }
}
