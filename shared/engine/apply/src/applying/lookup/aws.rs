//! The accounts and regions of hashicorp/aws.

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
