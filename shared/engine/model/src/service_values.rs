//! The attributes whose values change in normal operation if the configuration does not set them. Neither the validation of a plan nor
//! a drift check counts such a change.

/// Attribute names by resource type. An empty type matches all types.
type Attributes = &'static [(&'static str, &'static [&'static str])];

/// Attributes that a service, an autoscaler or a deployment changes.
#[rustfmt::skip]
const SET_BY_SERVICE: Attributes = &[
    ("", &["id", "arn", "tags_all", "engine_version", "availability_zone", "availability_zones", "ca_cert_identifier", "ca_certificate_identifier"]),
    ("aws_autoscaling_group", &["desired_capacity"]),
    ("aws_db_instance", &["allocated_storage", "iops", "storage_throughput", "option_group_name"]),
    ("aws_default_network_acl", &["subnet_ids"]),
    ("aws_dynamodb_table", &["read_capacity", "write_capacity", "warm_throughput"]),
    ("aws_ebs_volume", &["iops"]),
    ("aws_ecs_service", &["platform_version"]),
    ("aws_eip", &["network_interface"]),
    ("aws_eks_addon", &["addon_version"]),
    ("aws_eks_cluster", &["version"]),
    ("aws_eks_node_group", &["version", "release_version"]),
    ("aws_elasticache_replication_group", &["num_cache_clusters", "num_node_groups", "replicas_per_node_group"]),
    ("aws_elb", &["instances"]),
    ("aws_instance", &["associate_public_ip_address", "host_id", "ipv6_address_count", "ipv6_addresses", "secondary_private_ips", "security_groups"]),
    ("aws_lambda_function", &["code_sha256", "source_code_hash"]),
    ("aws_lb", &["subnet_mapping"]),
    ("aws_network_interface", &["attachment", "private_ip_list", "private_ips", "private_ips_count"]),
    ("aws_rds_cluster", &["allocated_storage", "cluster_members"]),
];

/// Attributes of which the configuration sets one, and the provider copies it to the others.
const ALTERNATIVES: Attributes = &[("aws_ssm_parameter", &["insecure_value", "value"])];

fn lists(table: Attributes, ty: &str, attribute: &str) -> bool {
    let applies = |listed: &str| listed.is_empty() || listed == ty;
    table.iter().any(|(ty, names)| applies(ty) && names.contains(&attribute))
}

/// Whether a top-level attribute that the configuration does not set is the service's to change.
pub fn is_set_by_service(ty: &str, attribute: &str) -> bool {
    lists(SET_BY_SERVICE, ty, attribute) || lists(ALTERNATIVES, ty, attribute)
}

/// Like [`is_set_by_service`], for an object whose configuration is gone, so that any of several alternatives may have been the one
/// that it set.
pub fn is_always_set_by_service(ty: &str, attribute: &str) -> bool {
    lists(SET_BY_SERVICE, ty, attribute)
}
