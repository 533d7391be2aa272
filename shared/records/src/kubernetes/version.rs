//! Versions of Secrets. A version holds everything that a conditional write needs, so no extra read
//! is required.

use crate::Version;

/// The decoded content of a version token.
///
/// The `resourceVersion` alone is enough while etcd's counter only rises. The `uid` stops a version
/// from recurring after etcd is restored from a backup. The parts are included so that they can be
/// removed when the body is replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SecretVersion {
    pub(super) resource_version: String,
    pub(super) uid: String,
    pub(super) parts: Option<PartsOf>,
}

/// The parts of a body that is spread over several Secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PartsOf {
    pub(super) digest: String,
    pub(super) count: usize,
}

impl SecretVersion {
    /// Encodes as `RESOURCE_VERSION@UID`, followed by `+COUNT.DIGEST` if there are parts.
    pub(super) fn to_version(&self) -> Version {
        let Self { resource_version, uid, parts } = self;
        Version::new(match parts {
            None => format!("{resource_version}@{uid}"),
            Some(PartsOf { digest, count }) => format!("{resource_version}@{uid}+{count}.{digest}"),
        })
    }

    /// Returns `None` if the version did not come from a Kubernetes store.
    pub(super) fn parse(version: &Version) -> Option<Self> {
        let (resource_version, rest) = version.as_str().split_once('@')?;
        let (uid, parts) = match rest.split_once('+') {
            None => (rest, None),
            Some((uid, parts)) => {
                let (count, digest) = parts.split_once('.')?;
                (uid, Some(PartsOf { digest: digest.to_owned(), count: count.parse().ok()? }))
            }
        };
        if resource_version.is_empty() || uid.is_empty() {
            return None;
        }
        Some(Self { resource_version: resource_version.to_owned(), uid: uid.to_owned(), parts })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_read_back() {
        let plain = SecretVersion {
            resource_version: "123".to_owned(),
            uid: "8d1f-4a".to_owned(),
            parts: None,
        };
        let parts = Some(PartsOf { digest: "ab12".to_owned(), count: 3 });
        for version in [plain.clone(), SecretVersion { parts, ..plain }] {
            assert_eq!(SecretVersion::parse(&version.to_version()), Some(version));
        }
        for other in ["", "123", "@uid", "123@", "\"etag\""] {
            assert_eq!(SecretVersion::parse(&Version::new(other)), None, "{other}");
        }
    }
}
