//! The accounts, regions and errors of hashicorp/aws.

use super::{text, with_attributes};
use providers::ProviderDiagnostic;
use values::Value;

/// The argument that moves a single resource to another region, from provider version 6. An import
/// id takes it after an `@`.
pub(crate) const REGION: &str = "region";

pub(crate) const CALLER_IDENTITY: &str = "aws_caller_identity";

/// Whether every region of an account has the same objects of this type.
pub(crate) fn is_global(ty: &str) -> bool {
    let services = ["aws_cloudfront_", "aws_iam_", "aws_organizations_", "aws_route53_"];
    services.iter().any(|service| ty.starts_with(service))
        && !ty.starts_with("aws_route53_resolver_")
}

/// Gives a listed security group rule the planned spelling of its protocol, which AWS normalizes
/// and the provider keeps.
pub(crate) fn with_planned_protocol(object: &Value, planned: &Value) -> Value {
    const PROTOCOL: &str = "ip_protocol";
    let normalize = |protocol: &str| match protocol {
        "1" => "icmp".to_owned(),
        "6" => "tcp".to_owned(),
        "17" => "udp".to_owned(),
        "58" => "icmpv6".to_owned(),
        name => name.to_lowercase().replace("all", "-1"),
    };
    match text(object, PROTOCOL).zip(text(planned, PROTOCOL)) {
        Some((actual, planned)) if normalize(&actual) == normalize(&planned) => {
            with_attributes(object, [(PROTOCOL, Value::string(planned))])
        }
        _ => object.clone(),
    }
}

/// Whether an error says that AWS has denied the request that creates an object. A provider reports
/// that only as text: `operation error EC2: CreateVpc, https response error StatusCode: 403, …`.
pub(crate) fn is_denied_create(error: &ProviderDiagnostic) -> bool {
    const CREATING: [&str; 8] =
        ["Allocate", "Associate", "Authorize", "Create", "Register", "Request", "Run", "Subscribe"];
    const DENIALS: [&str; 3] = ["StatusCode: 403", "AccessDenied", "UnauthorizedOperation"];
    let text = format!("{} {}", error.summary, error.detail);
    let Some((_, rest)) = text.split_once("operation error ") else { return false };
    let Some((_, operation)) = rest.split_once(": ") else { return false };
    CREATING.iter().any(|verb| operation.starts_with(verb))
        && !operation.starts_with("CreateTags")
        && DENIALS.iter().any(|denial| operation.contains(denial))
}

#[cfg(test)]
mod tests {
    use super::{ProviderDiagnostic, is_denied_create};

    #[test]
    fn only_a_denial_of_the_create_itself_counts() {
        for (operation, status, expected) in [
            ("CreateVpc", 403, true),
            ("CreateVpc", 500, false),
            ("CreateTags", 403, false),
            ("DescribeVpcs", 403, false),
        ] {
            let text =
                format!("creating EC2 VPC: operation error EC2: {operation}, StatusCode: {status}");
            assert_eq!(
                is_denied_create(&ProviderDiagnostic::error(text, "")),
                expected,
                "{operation}"
            );
        }
    }
}
