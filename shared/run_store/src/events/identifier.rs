//! The ways in which AWS names an object, reduced to short digests that records and events can be
//! compared by.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// The longest text that can be an identifier, which is the limit of an ARN.
const MAX_IDENTIFIER_BYTES: usize = 2_048;

/// 48 bits of a SHA-256 digest in base64. A collision costs one needless check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Digest(String);

impl Digest {
    /// The characters of a digest.
    pub(super) const LENGTH: usize = 8;

    pub(super) fn from_parts(parts: &[&str]) -> Digest {
        let mut hash = Sha256::new();
        for part in parts {
            // Hash each part's length first, so that different lists never give the same bytes.
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        Digest(URL_SAFE_NO_PAD.encode(&hash.finalize()[..6]))
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }
}

/// Where a name is unique. An empty account or region stands for any.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scope<'a> {
    pub(super) service: &'a str,
    pub(super) account: &'a str,
    pub(super) region: &'a str,
}

impl<'a> Scope<'a> {
    pub(super) fn digest(self, name: &str) -> Digest {
        // IAM and RDS accept names in any case.
        Digest::from_parts(&[self.service, self.account, self.region, &name.to_ascii_lowercase()])
    }

    /// The digest of two names that identify an object together, such as a cluster and its node
    /// group. Their order does not matter, because a call's parameters have none.
    pub(super) fn pair_digest(self, first: &str, second: &str) -> Digest {
        let mut names = [first, second].map(str::to_ascii_lowercase);
        names.sort_unstable();
        Digest::from_parts(&[self.service, self.account, self.region, &names[0], &names[1]])
    }

    /// This scope, and those that do not know its account or region.
    pub(super) fn with_wider(self) -> [Scope<'a>; 4] {
        let any_region = Scope { region: "", ..self };
        [self, any_region, Scope { account: "", ..self }, Scope { account: "", ..any_region }]
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Arn<'a> {
    pub(super) scope: Scope<'a>,
    resource: &'a str,
}

impl<'a> Arn<'a> {
    /// Drops the version of a Lambda function, and the `:*` after a log group.
    pub(super) fn parse(text: &'a str) -> Option<Arn<'a>> {
        let mut parts = text.strip_prefix("arn:")?.splitn(5, ':').skip(1);
        let service = parts.next()?;
        let region = parts.next()?;
        let account = parts.next()?;
        let mut resource = parts.next()?.trim_end_matches(":*");
        if service == "lambda"
            && resource.starts_with("function:")
            && let Some((at, _)) = resource.match_indices(':').nth(1)
        {
            resource = &resource[..at];
        }
        Some(Arn { scope: Scope { service, account, region }, resource })
    }

    pub(super) fn digest(self) -> Digest {
        let Scope { service, account, region } = self.scope;
        Digest::from_parts(&["arn", service, account, region, self.resource])
    }

    /// The parts of the path after the type, such as `c`, `workers` and `1` in
    /// `nodegroup/c/workers/1`.
    pub(super) fn segments(self) -> impl Iterator<Item = &'a str> {
        // The key of an S3 object must not be taken for the name of a bucket.
        let path = (self.scope.service != "s3").then_some(self.resource.trim_start_matches('/'));
        path.into_iter().flat_map(|path| path.split(['/', ':']).skip(1))
    }

    /// The name in `NAME`, `TYPE/NAME` or `TYPE:NAME`. The last part of a longer path is unique
    /// only within its parent.
    pub(super) fn name(self) -> Option<&'a str> {
        match self.resource.split_once(['/', ':']) {
            None => Some(self.resource),
            Some((_, name)) => {
                (self.scope.service != "s3" && !name.contains(['/', ':'])).then_some(name)
            }
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Identifier<'a> {
    Arn(Arn<'a>),
    /// An ID such as `sg-0123456789abcdef0`, which needs no scope.
    Id(&'a str),
    Name(&'a str),
}

impl<'a> Identifier<'a> {
    pub(super) fn parse(text: &'a str) -> Option<Identifier<'a>> {
        if text.is_empty() || text.len() > MAX_IDENTIFIER_BYTES {
            return None;
        }
        // A queue's URL has several possible hosts, and Route 53 accepts a zone with or without its
        // path.
        let is_path =
            ["https://", "http://", "/hostedzone/"].iter().any(|prefix| text.starts_with(prefix));
        Some(match Arn::parse(text) {
            Some(arn) => Identifier::Arn(arn),
            None if is_path => Identifier::Name(text.rsplit('/').next()?),
            None if is_generated_id(text) => Identifier::Id(text),
            None => Identifier::Name(text),
        })
    }

    /// The digest of this identifier. `scope` is used only for a plain name, because ARNs and
    /// generated IDs are unique without it.
    pub(super) fn digest(self, scope: Scope<'_>) -> Digest {
        match self {
            Identifier::Arn(arn) => arn.digest(),
            Identifier::Id(id) => Digest::from_parts(&[id]),
            Identifier::Name(name) => scope.digest(name),
        }
    }
}

fn is_generated_id(text: &str) -> bool {
    text.rsplit_once('-').is_some_and(|(kind, number)| {
        kind.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-')
            && matches!(number.len(), 8 | 17)
            && number.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}
