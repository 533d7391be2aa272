//! Names of principals, as they appear in `deployment.toml` and journals.

use engine_model::environment::identifiers::Principal;

/// The principal of a request that was signed with AWS credentials, by its ARN.
pub fn iam(arn: &str) -> Principal {
    Principal::from_stored(arn)
}

/// The principal of a token. It includes the issuer, because a subject is unique only within one.
pub fn jwt(issuer: &str, subject: &str) -> Principal {
    Principal::from_stored(format!("{issuer}#{subject}"))
}
