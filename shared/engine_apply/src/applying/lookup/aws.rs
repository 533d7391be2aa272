//! The accounts, regions and errors of hashicorp/aws.

use providers::ProviderDiagnostic;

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

/// Whether an error says that AWS has denied the request that creates an object. A provider reports
/// that only as text: `operation error EC2: CreateVpc, https response error StatusCode: 403, …`.
pub(crate) fn is_denied_create(error: &ProviderDiagnostic) -> bool {
    const CREATING: [&str; 11] = [
        "Add",
        "Allocate",
        "Associate",
        "Attach",
        "Authorize",
        "Create",
        "Put",
        "Register",
        "Request",
        "Run",
        "Subscribe",
    ];
    // Some services refuse an expired session with the status 400. With the last, nothing was sent.
    const DENIALS: [&str; 6] = [
        "StatusCode: 403",
        "AccessDenied",
        "UnauthorizedOperation",
        "api error ExpiredToken",
        "api error RequestExpired",
        "failed to refresh cached",
    ];
    let text = format!("{} {}", error.summary, error.detail);
    let Some((_, rest)) = text.split_once("operation error ") else { return false };
    let Some((_, request)) = rest.split_once(": ") else { return false };
    let Some((operation, response)) = request.split_once(',') else { return false };
    CREATING.iter().any(|verb| operation.starts_with(verb))
        && !operation.contains("Tag")
        && DENIALS.iter().any(|denial| response.contains(denial))
}

#[cfg(test)]
mod tests {
    use super::{ProviderDiagnostic, is_denied_create};

    #[test]
    fn only_a_denial_of_the_create_itself_counts() {
        for (operation, status, expected) in [
            ("CreateVpc", "403", true),
            ("CreateVpc", "500", false),
            ("CreateVpc", "400, api error RequestExpired", true),
            ("AddPermission", "403", true),
            ("PutTargets", "403", true),
            ("AddTags", "403", false),
            ("CreateTags", "403", false),
            ("DescribeVpcs", "403", false),
            ("DescribeVpcs", "400, api error RequestExpired", false),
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
