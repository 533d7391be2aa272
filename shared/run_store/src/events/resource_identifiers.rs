//! Finds the identifiers by which an event can refer to a resource: its own, and those of its
//! parent object.

use super::identifier::{Arn, Digest, Identifier, Scope};
use std::collections::{BTreeMap, BTreeSet};

/// The attributes by which a resource names itself.
const OWN: [&str; 4] = ["arn", "id", "name", "identifier"];
/// The attributes of a provider's identity that say where a resource is, and not which one it is.
const LOCATION: [&str; 2] = ["account_id", "region"];
/// The attributes by which a resource without an ARN names its parent. Only the first one that is
/// set counts, because any other is a mere reference, such as the policy in a role's attachment or
/// the instance in a route.
const PARENTS: [&str; 30] = [
    "security_group_id",
    "route_table_id",
    "network_acl_id",
    "bucket",
    "queue_url",
    "function_name",
    "autoscaling_group_name",
    "target_group_arn",
    "listener_arn",
    "log_group_name",
    "rest_api_id",
    "api_id",
    "zone_id",
    "repository",
    "secret_arn",
    "secret_id",
    "file_system_id",
    "key_id",
    "cluster_name",
    "table_name",
    "resource_arn",
    "resource_id",
    "rule",
    "role",
    "user",
    "group",
    "policy_arn",
    "volume_id",
    "instance_id",
    "domain_name",
];
/// Types that are changed through their parent although they have an `arn`. The `arn` of an event
/// target is not even its own.
const CHILDREN_WITH_ARN: [&str; 3] = [
    "aws_vpc_security_group_ingress_rule",
    "aws_vpc_security_group_egress_rule",
    "aws_cloudwatch_event_target",
];
/// Types whose first word after `aws_` is not the name of their service.
const SERVICES: [(&str, &str); 11] = [
    ("api_gateway_", "apigateway"),
    ("apigatewayv2_", "apigateway"),
    ("appautoscaling_", "autoscaling"),
    ("cloudwatch_event_", "events"),
    ("cloudwatch_log_", "logs"),
    ("cognito_user", "cognito-idp"),
    ("db_", "rds"),
    ("efs_", "elasticfilesystem"),
    ("elasticsearch_", "es"),
    ("opensearch_", "es"),
    ("sfn_", "states"),
];

/// The top-level strings of a record that may identify it.
pub(super) struct ResourceIdentifiers<'a> {
    ty: &'a str,
    attributes: BTreeMap<String, String>,
    /// The attributes that the provider's identity schema names, as far as they are set.
    identity: Vec<String>,
}

impl<'a> ResourceIdentifiers<'a> {
    /// `attributes` are the resource's string attributes that are not sensitive. `identity` has
    /// only the names of its identity attributes, because identity values do not say whether they
    /// are sensitive.
    pub(super) fn new(
        ty: &'a str,
        attributes: BTreeMap<String, String>,
        identity: impl Iterator<Item = String>,
    ) -> Self {
        let identity = identity.filter(|name| !LOCATION.contains(&name.as_str())).collect();
        ResourceIdentifiers { ty, attributes, identity }
    }

    /// The account in the resource's ARN.
    pub(super) fn account(&self) -> Option<&str> {
        Some(self.arn()?.scope.account).filter(|account| !account.is_empty())
    }

    /// The digests of all identifiers by which an event can name the resource. `account` is its
    /// provider's account, or empty if unknown.
    pub(super) fn digests(&self, account: &str) -> BTreeSet<Digest> {
        let scope = self.arn().map_or_else(|| self.scope_without_arn(account), |arn| arn.scope);
        let mut digests = self.usual_digests(account);
        for names in [self.names_in_identity(), self.names_in_arn()] {
            match names.as_slice() {
                [name] => digests
                    .extend(Identifier::parse(name).map(|identifier| identifier.digest(scope))),
                // Use the name together with its parent's, because it is not unique alone: every
                // API may have a stage called prod.
                [.., parent, name] => digests.extend([scope.pair_digest(parent, name)]),
                [] => {}
            }
        }
        digests
    }

    /// The values of the provider's resource identity. One with more than two values has no order,
    /// so no pair of them is known to identify the resource.
    fn names_in_identity(&self) -> Vec<&str> {
        let values: Option<Vec<_>> = self
            .identity
            .iter()
            .map(|name| self.attributes.get(name).map(String::as_str))
            .collect();
        values.filter(|values| values.len() <= 2).unwrap_or_default()
    }

    /// The parts of the resource's ARN that are also its attributes, outermost first. Most types
    /// have no identity schema.
    fn names_in_arn(&self) -> Vec<&str> {
        self.arn()
            .into_iter()
            .flat_map(Arn::segments)
            .filter(|segment| self.attributes.values().any(|value| value == segment))
            .collect()
    }

    /// The digests of the attributes that most types use for themselves and their parents.
    fn usual_digests(&self, account: &str) -> BTreeSet<Digest> {
        let own_identifiers = OWN.into_iter().filter_map(|name| self.identifier(name));
        if let Some(arn) = self.arn() {
            return own_identifiers.map(|identifier| identifier.digest(arn.scope)).collect();
        }
        let scope = self.scope_without_arn(account);
        let Some(parent) = PARENTS.into_iter().find_map(|name| self.identifier(name)) else {
            return own_identifiers.map(|identifier| identifier.digest(scope)).collect();
        };
        // A child resource's name is unique only within its parent, so use only its generated IDs
        // and its parent's identifier.
        let ids = own_identifiers.filter(|identifier| matches!(identifier, Identifier::Id(_)));
        let mut digests: BTreeSet<_> =
            ids.chain([parent]).map(|identifier| identifier.digest(scope)).collect();
        if let Identifier::Arn(arn) = parent {
            digests.extend(arn.name().map(|name| arn.scope.digest(name)));
        }
        digests
    }

    /// The digest of the name that distinguishes a child resource, such as an inline policy, from
    /// the other children of its parent.
    pub(super) fn part_name(&self, account: &str) -> Option<Digest> {
        let is_part =
            self.arn().is_none() && PARENTS.iter().any(|parent| self.identifier(parent).is_some());
        if !is_part {
            return None;
        }
        let name = self.identifier("name")?;
        Some(name.digest(self.scope_without_arn(account)))
    }

    fn identifier(&self, name: &str) -> Option<Identifier<'_>> {
        Identifier::parse(self.attributes.get(name)?)
    }

    fn arn(&self) -> Option<Arn<'_>> {
        if CHILDREN_WITH_ARN.contains(&self.ty) {
            return None;
        }
        Arn::parse(self.attributes.get("arn")?)
    }

    fn scope_without_arn<'s>(&'s self, account: &'s str) -> Scope<'s> {
        let ty = self.ty.split_once('_').map_or(self.ty, |(_, rest)| rest);
        let service = SERVICES
            .iter()
            .find(|(prefix, _)| ty.starts_with(prefix))
            .map_or_else(|| ty.split('_').next().unwrap_or(ty), |row| row.1);
        match service {
            // Bucket names are global, as in their ARNs.
            "s3" => Scope { service, account: "", region: "" },
            _ => {
                let region = self.attributes.get("region").map_or("", String::as_str);
                Scope { service, account, region }
            }
        }
    }
}
