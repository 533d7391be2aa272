//! IAM roles and the ARNs of their sessions.

/// The ARN of the role of the `apply` function.
pub const APPLY_ROLE_VARIABLE: &str = "PLUMB_APPLY_ROLE_ARN";

/// An IAM role.
#[derive(Clone, Debug)]
pub struct Role {
    pub arn: String,
    partition: String,
    pub account: String,
    pub name: String,
}

impl Role {
    /// Parses `arn:PARTITION:iam::ACCOUNT:role/PATH/NAME`.
    pub fn parse(arn: &str) -> Option<Role> {
        let (partition, account, resource) = split_arn(arn)?;
        let name = resource.strip_prefix("role/")?.rsplit('/').next()?;
        Some(Role {
            arn: arn.to_owned(),
            partition: partition.to_owned(),
            account: account.to_owned(),
            name: name.to_owned(),
        })
    }

    /// A role's name is unique in its account, whatever its path and case.
    pub fn is_same(&self, other: &Role) -> bool {
        self.is_named(&other.account, &other.name)
    }

    /// The ARN of a session, which never includes the role's path.
    pub fn session_arn(&self, session: &str) -> String {
        let Role { partition, account, name, .. } = self;
        format!("arn:{partition}:sts::{account}:assumed-role/{name}/{session}")
    }

    /// Whether `arn` names a session of this role.
    pub fn has_session(&self, arn: &str) -> bool {
        split_arn(arn).is_some_and(|(_, account, resource)| {
            let session =
                resource.strip_prefix("assumed-role/").and_then(|rest| rest.split_once('/'));
            session.is_some_and(|(name, _)| self.is_named(account, name))
        })
    }

    fn is_named(&self, account: &str, name: &str) -> bool {
        self.account == account && self.name.eq_ignore_ascii_case(name)
    }
}

/// The partition, the account and the resource.
fn split_arn(arn: &str) -> Option<(&str, &str, &str)> {
    let mut parts = arn.strip_prefix("arn:")?.splitn(5, ':');
    Some((parts.next()?, parts.nth(2)?, parts.next()?))
}
