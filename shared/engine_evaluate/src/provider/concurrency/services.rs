//! The providers whose refreshes adapt, and the service that each of their resource types calls.

use engine_model::provider_facts::ProviderFacts;
use values::address::ProviderAddress;

const NAMESPACES: [&str; 2] = ["hashicorp", "opentofu"];

fn official_facts(provider: &ProviderAddress) -> Option<&'static ProviderFacts> {
    NAMESPACES.contains(&&*provider.namespace).then(|| ProviderFacts::for_provider(provider))
}

/// Whether the provider is listed: it tolerates many reads at once, and they have no effects on
/// this machine.
pub fn is_cloud_provider(provider: &ProviderAddress) -> bool {
    official_facts(provider).is_some_and(ProviderFacts::lists_rate_limits)
}

pub(super) fn service_of<'t>(provider: &ProviderAddress, ty: &'t str) -> &'t str {
    official_facts(provider)
        .and_then(|facts| facts.service_of(ty))
        .or_else(|| ty.split('_').nth(1))
        .unwrap_or(ty)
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
