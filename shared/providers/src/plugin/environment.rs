//! The environment variables that are known to change a provider's behaviour. The protocol does not
//! declare them, so they are recognised by name. Credentials are left out, because they change all
//! the time.

use aws_lc_rs::digest::{Context, SHA256};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use tracing::level_filters::LevelFilter;
use values::address::ProviderAddress;

/// Parts of the names of feature switches, which may change a schema, such as
/// `ARM_FIVEPOINTZERO_BETA`.
pub(super) const FEATURE_SWITCHES: &[&str] =
    &["ALPHA", "BETA", "EXPERIMENT", "FEATURE", "PREVIEW", "PROVIDER", "TF_X_"];

/// Parts of the names of variables that supply defaults for a provider block, such as `AWS_REGION`.
pub(super) const DEFAULT_ARGUMENTS: &[&str] =
    &["ENDPOINT", "PROFILE", "REGION", "SUBSCRIPTION", "TAGS", "GOOGLE_PROJECT", "KUBE_C"];

/// A digest of the variables whose names contain one of `parts`.
pub(super) fn digest(environment: &[(OsString, OsString)], parts: &[&str]) -> String {
    let sorted: BTreeMap<_, _> = environment
        .iter()
        .filter(|(name, _)| {
            let name = name.to_string_lossy();
            let is_for_us =
                ["TF_VAR_", "TF_LOG", "PLUMB_"].iter().any(|prefix| name.starts_with(prefix));
            !is_for_us && parts.iter().any(|part| name.contains(part))
        })
        .map(|(name, value)| (name, value))
        .collect();
    let mut digest = Context::new(&SHA256);
    for text in sorted.into_iter().flat_map(|(name, value)| [name, value]) {
        digest.update(text.as_encoded_bytes());
        digest.update(&[0]);
    }
    hex::encode(digest.finish())
}

/// Variables that keep a provider from logging what would be discarded. HashiCorp's SDKs log at the
/// trace level by default, which takes over half of the time of a simple call. Nothing is set if
/// the user has set any `TF_LOG` variable.
pub(super) fn log_levels(
    environment: &[(OsString, OsString)],
    provider: &ProviderAddress,
) -> Vec<(OsString, OsString)> {
    if environment.iter().any(|(name, _)| name.as_encoded_bytes().starts_with(b"TF_LOG")) {
        return Vec::new();
    }
    // Errors are kept in any case, for the message about a crash.
    let level = LevelFilter::current().max(LevelFilter::ERROR).to_string();
    let provider_variable =
        format!("TF_LOG_PROVIDER_{}", provider.ty.to_uppercase().replace('-', "_"));
    ["TF_LOG_SDK", &provider_variable].map(|name| (name.into(), level.as_str().into())).into()
}

/// The size up to which a provider's program counts as small. Providers such as null, random and
/// tls have about 30 MB; those of cloud platforms have 100 MB or more.
const SMALL_PROGRAM: u64 = 40 << 20;

/// Makes a Go provider collect garbage less often, unless the user has configured the collector.
/// By default, collecting takes a third of a small provider's time, and of a large one's start.
/// A large provider gets a lower setting, because its heap is larger and ten may run at once.
pub(super) fn garbage_collection(
    environment: &[(OsString, OsString)],
    program: &Path,
) -> Option<(&'static str, &'static str)> {
    let is_configured = environment.iter().any(|(name, _)| name == "GOGC" || name == "GOMEMLIMIT");
    let is_small = program.metadata().is_ok_and(|file| file.len() <= SMALL_PROGRAM);
    (!is_configured).then_some(("GOGC", if is_small { "400" } else { "200" }))
}
