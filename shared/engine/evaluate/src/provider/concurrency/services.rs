//! The providers whose refreshes adapt, and the service that each of their resource types calls.

use std::sync::LazyLock;
use values::address::ProviderAddress;

/// Each line as a provider's type and the rest.
static LINES: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
    let lines = include_str!("services.txt").lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(' ')).collect()
});
const NAMESPACES: [&str; 2] = ["hashicorp", "opentofu"];

/// The provider's lines, each as a service followed by its prefixes.
fn lines_of(provider: &ProviderAddress) -> impl Iterator<Item = &'static str> {
    let is_official = NAMESPACES.contains(&&*provider.namespace);
    LINES.iter().filter(move |(ty, _)| is_official && *ty == &*provider.ty).map(|(_, rest)| *rest)
}

/// Whether the provider is listed: it tolerates many reads at once, and they have no effects on this machine.
pub fn is_cloud_provider(provider: &ProviderAddress) -> bool {
    lines_of(provider).next().is_some()
}

pub(super) fn service_of<'t>(provider: &ProviderAddress, ty: &'t str) -> &'t str {
    let listed = lines_of(provider).find_map(|line| {
        let (service, prefixes) = line.split_once(' ')?;
        prefixes.split(' ').any(|prefix| ty.starts_with(prefix)).then_some(service)
    });
    listed.or_else(|| ty.split('_').nth(1)).unwrap_or(ty)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn provider(namespace: &str, ty: &str) -> ProviderAddress {
        let host = "registry.terraform.io".into();
        ProviderAddress { host, namespace: namespace.into(), ty: ty.into() }
    }

    #[test]
    fn only_the_listed_providers_adapt() {
        for ty in ["aws", "google", "google-beta", "azurerm"] {
            assert!(is_cloud_provider(&provider("hashicorp", ty)), "{ty}");
        }
        assert!(!is_cloud_provider(&provider("hashicorp", "kubernetes")));
        assert!(!is_cloud_provider(&provider("acme", "aws")));
    }

    #[test]
    fn types_that_share_a_rate_limit_share_a_service() {
        for (name, ty, service) in [
            ("aws", "aws_route", "ec2"),
            ("aws", "aws_ec2_transit_gateway", "ec2"),
            ("aws", "aws_vpc_security_group_ingress_rule", "ec2"),
            ("aws", "aws_route53_record", "route53"),
            ("aws", "aws_s3_bucket", "s3"),
            ("google", "google_compute_instance", "compute"),
            ("azurerm", "azurerm_storage_account", "resourcemanager"),
        ] {
            assert_eq!(service_of(&provider("hashicorp", name), ty), service, "{ty}");
        }
    }
}
