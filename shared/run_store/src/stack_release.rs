//! The release that a stack runs, which is the `Id` of its bucket's policy. CloudFormation writes
//! that with the functions, so it is right before any of them has run, and after a failed update.

use serde_json::Value;

/// The release of this program.
pub const THIS_RELEASE: &str = env!("CARGO_PKG_VERSION");
/// The start of the policy's `Id`. The release follows.
pub const ID_PREFIX: &str = "plumbline-";

/// The release of the stack that reads a bucket's settings, according to the bucket's policy.
#[derive(Debug, PartialEq, Eq)]
pub enum StackRelease {
    /// No stack has written the policy. The bucket may be that of a deleted stack.
    NoStack,
    /// The stack is of a release that did not store its name, or someone has changed the `Id`.
    Unnamed,
    Named(String),
}

impl StackRelease {
    pub fn from_bucket_policy(policy: &Value) -> StackRelease {
        if let Some(release) = policy["Id"].as_str().and_then(|id| id.strip_prefix(ID_PREFIX))
            && release.starts_with(|first: char| first.is_ascii_digit())
        {
            return StackRelease::Named(release.to_owned());
        }
        let mut statements = policy["Statement"].as_array().into_iter().flatten();
        if statements.any(|statement| statement["Sid"] == "NoAdministration") {
            StackRelease::Unnamed
        } else {
            StackRelease::NoStack
        }
    }
}
