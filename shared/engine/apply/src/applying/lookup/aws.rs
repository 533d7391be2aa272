//! How to find the objects of hashicorp/aws whose names the configuration fixes.

use super::{Fact, Method, Rule};

/// The argument that moves a single resource to another region, from provider version 6. An import id takes it after an `@`.
pub(crate) const REGION: &str = "region";

pub(crate) const CALLER_IDENTITY: &str = "aws_caller_identity";

/// Whether every region of an account has the same objects of this type.
pub(crate) fn is_global(ty: &str) -> bool {
    let services = ["aws_cloudfront_", "aws_iam_", "aws_organizations_", "aws_route53_"];
    services.iter().any(|it| ty.starts_with(it)) && !ty.starts_with("aws_route53_resolver_")
}

/// Values for placeholders that a resource does not have as an attribute.
pub(super) const FACTS: [Fact; 4] = [
    Fact { name: "account_id", data_source: CALLER_IDENTITY, attribute: "account_id", flag: None },
    Fact { name: "partition", data_source: "aws_partition", attribute: "partition", flag: None },
    Fact { name: "region", data_source: "aws_region", attribute: "name", flag: None },
    Fact { name: "vpc_id", data_source: "aws_vpc", attribute: "id", flag: Some("default") },
];

/// An object that a second create would duplicate or collide with.
const fn named(ids: &'static [&'static str]) -> Rule {
    Rule { method: Method::ImportId(ids), is_repeatable: false, cleared: None, skips_import: false }
}

/// A setting of another object. Its create overwrites what is there, and many such settings exist by default.
const fn setting(ids: &'static [&'static str]) -> Rule {
    Rule { is_repeatable: true, ..named(ids) }
}

/// The provider's message for a missing object, unless a data source has its own.
const NOT_FOUND: &str = "couldn't find resource";

/// An object that its data source finds by name, because an import needs a generated id or fails if the object is missing.
const fn searched(id: &'static str, not_found: &'static [&'static str]) -> Rule {
    Rule { method: Method::DataSource { arguments: &["name"], id, not_found }, ..named(&[]) }
}

/// Resource types, without `aws_`, and their rule.
const RULES: &[(&[&str], Rule)] = &[
    (
        &["sqs_queue"],
        Rule {
            skips_import: true,
            ..searched("url", &[NOT_FOUND, "NonExistentQueue", "QueueDoesNotExist"])
        },
    ),
    (
        &["security_group"],
        Rule {
            method: Method::DataSource {
                arguments: &["name", "vpc_id"],
                id: "id",
                not_found: &["no matching"],
            },
            // AWS gives a new group a rule that allows all outbound traffic, which the provider then revokes.
            cleared: Some("egress"),
            ..named(&[])
        },
    ),
    (&["alb", "alb_target_group", "lb", "lb_target_group"], searched("arn", &[NOT_FOUND])),
    (&["kinesis_stream"], searched("name", &[NOT_FOUND])),
    (&["launch_template"], searched("id", &["no matching EC2 Launch Template found"])),
    // A secret that is scheduled for deletion counts as missing.
    (&["secretsmanager_secret"], searched("arn", &[NOT_FOUND])),
    // The data sources of these types list the whole account, so build the ARN and import by it instead.
    (&["sns_topic"], named(&["arn:{partition}:sns:{region}:{account_id}:{name}"])),
    (&["iam_policy"], named(&["arn:{partition}:iam::{account_id}:policy{path}{name}"])),
    (&["cloudtrail"], named(&["arn:{partition}:cloudtrail:{region}:{account_id}:trail/{name}"])),
    (
        &["codebuild_project"],
        named(&["arn:{partition}:codebuild:{region}:{account_id}:project/{name}"]),
    ),
    (
        &["ecs_capacity_provider"],
        named(&["arn:{partition}:ecs:{region}:{account_id}:capacity-provider/{name}"]),
    ),
    (
        &["kinesis_firehose_delivery_stream"],
        named(&["arn:{partition}:firehose:{region}:{account_id}:deliverystream/{name}"]),
    ),
    (&["iam_saml_provider"], named(&["arn:{partition}:iam::{account_id}:saml-provider/{name}"])),
    (
        &[
            "autoscaling_group",
            "backup_vault",
            "cloudwatch_event_archive",
            "cloudwatch_event_bus",
            "cloudwatch_log_group",
            "db_option_group",
            "db_parameter_group",
            "db_proxy",
            "db_subnet_group",
            "dynamodb_table",
            "ecr_repository",
            "ecs_cluster",
            "eks_cluster",
            "elasticache_subnet_group",
            "glue_job",
            "glue_workflow",
            "iam_group",
            "iam_instance_profile",
            "iam_role",
            "iam_user",
            "kms_alias",
            "rds_cluster_parameter_group",
            "redshift_subnet_group",
            "resourcegroups_group",
            "scheduler_schedule_group",
            "ssm_document",
            "ssm_parameter",
        ],
        named(&["{name}"]),
    ),
    (
        &["autoscaling_lifecycle_hook", "autoscaling_policy"],
        named(&["{autoscaling_group_name}/{name}"]),
    ),
    (&["autoscaling_schedule"], named(&["{autoscaling_group_name}/{scheduled_action_name}"])),
    (&["cloudwatch_event_target"], named(&["{event_bus_name}/{rule}/{target_id}"])),
    (
        &["cloudwatch_log_metric_filter", "cloudwatch_log_stream"],
        named(&["{log_group_name}:{name}"]),
    ),
    (&["cloudwatch_log_subscription_filter"], named(&["{log_group_name}|{name}"])),
    (&["cognito_user_pool_domain"], named(&["{domain}"])),
    (&["db_instance", "rds_cluster_instance"], named(&["{identifier}"])),
    (&["eks_fargate_profile"], named(&["{cluster_name}:{fargate_profile_name}"])),
    (&["eks_node_group"], named(&["{cluster_name}:{node_group_name}"])),
    (&["glue_catalog_database"], named(&["{catalog_id}:{name}", "{account_id}:{name}"])),
    (
        &["glue_catalog_table"],
        named(&["{catalog_id}:{database_name}:{name}", "{account_id}:{database_name}:{name}"]),
    ),
    (&["key_pair"], named(&["{key_name}"])),
    (&["lambda_alias"], named(&["{function_name}/{name}"])),
    (&["lambda_function"], named(&["{function_name}"])),
    (&["lambda_function_url"], named(&["{function_name}/{qualifier}", "{function_name}"])),
    (&["rds_cluster"], named(&["{cluster_identifier}"])),
    (&["s3_bucket"], named(&["{bucket}"])),
    (&["sesv2_email_identity"], named(&["{email_identity}"])),
    (&["ecr_lifecycle_policy", "ecr_repository_policy"], setting(&["{repository}"])),
    (&["iam_group_policy"], setting(&["{group}:{name}"])),
    (&["iam_group_policy_attachment"], setting(&["{group}/{policy_arn}"])),
    (&["iam_role_policy"], setting(&["{role}:{name}"])),
    (&["iam_role_policy_attachment"], setting(&["{role}/{policy_arn}"])),
    (&["iam_user_policy"], setting(&["{user}:{name}"])),
    (&["iam_user_policy_attachment"], setting(&["{user}/{policy_arn}"])),
    (
        &["lambda_function_event_invoke_config"],
        setting(&["{function_name}:{qualifier}", "{function_name}"]),
    ),
    (
        &[
            "s3_bucket_accelerate_configuration",
            "s3_bucket_acl",
            "s3_bucket_cors_configuration",
            "s3_bucket_lifecycle_configuration",
            "s3_bucket_logging",
            "s3_bucket_notification",
            "s3_bucket_object_lock_configuration",
            "s3_bucket_ownership_controls",
            "s3_bucket_policy",
            "s3_bucket_public_access_block",
            "s3_bucket_replication_configuration",
            "s3_bucket_request_payment_configuration",
            "s3_bucket_server_side_encryption_configuration",
            "s3_bucket_versioning",
            "s3_bucket_website_configuration",
        ],
        setting(&["{bucket}"]),
    ),
    (
        &[
            "s3_bucket_analytics_configuration",
            "s3_bucket_intelligent_tiering_configuration",
            "s3_bucket_inventory",
            "s3_bucket_metric",
        ],
        setting(&["{bucket}:{name}"]),
    ),
    (&["s3_object"], setting(&["{bucket}/{key}"])),
    (&["sns_topic_data_protection_policy", "sns_topic_policy"], setting(&["{arn}"])),
    (
        &["sqs_queue_policy", "sqs_queue_redrive_allow_policy", "sqs_queue_redrive_policy"],
        Rule { skips_import: true, ..setting(&["{queue_url}"]) },
    ),
];

pub(super) fn rule(ty: &str) -> Option<Rule> {
    let name = ty.strip_prefix("aws_")?;
    RULES.iter().find(|(names, _)| names.contains(&name)).map(|(_, rule)| *rule)
}

/// The attributes in a type's key. `None` if it has no rule, or too few of them are set.
pub(crate) fn key_attributes(ty: &str, is_set: &dyn Fn(&str) -> bool) -> Option<Vec<&'static str>> {
    let placeholders = |id: &&'static str| Vec::from_iter(id.split(['{', '}']).skip(1).step_by(2));
    let forms: Vec<Vec<&'static str>> = match rule(ty)?.method {
        Method::ImportId(ids) => ids.iter().map(placeholders).collect(),
        Method::DataSource { arguments, .. } => vec![arguments.to_vec()],
    };
    let has_value = |name: &&str| is_set(name) || FACTS.iter().any(|fact| fact.name == *name);
    forms.iter().any(|names| names.iter().all(has_value)).then(|| forms.concat())
}

/// How the objects of one type are found, as `docs/reference/lookup-keys.md` lists it.
pub struct LookupKey {
    pub ty: String,
    /// Templates of its import id. Empty if its data source finds it.
    pub import_ids: &'static [&'static str],
    /// The arguments with which its data source finds it.
    pub arguments: &'static [&'static str],
    pub is_repeatable: bool,
}

/// The key of every type that has a rule.
pub fn lookup_keys() -> Vec<LookupKey> {
    let mut keys = Vec::new();
    for (names, Rule { method, is_repeatable, .. }) in RULES.iter().copied() {
        let (import_ids, arguments): (&[&str], &[&str]) = match method {
            Method::ImportId(ids) => (ids, &[]),
            Method::DataSource { arguments, .. } => (&[], arguments),
        };
        for name in names {
            keys.push(LookupKey {
                ty: format!("aws_{name}"),
                import_ids,
                arguments,
                is_repeatable,
            });
        }
    }
    keys
}
