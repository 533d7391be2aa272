//! The settings that tell the states of a backend apart.

use super::BackendSettings;
use engine::state::backend_location::BackendLocation;
use engine::state::existing_state::DEFAULT_WORKSPACE;
use serde_json::Value as Json;
use sha2::{Digest, Sha256};

/// Of all of Terraform's backends. Credentials are not among them: they change while the state stays.
const NAMES: [&str; 14] = [
    "bucket",
    "container_name",
    "key",
    "namespace",
    "organization",
    "path",
    "prefix",
    "schema_name",
    "secret_suffix",
    "storage_account_name",
    "workspace_dir",
    "workspace_key_prefix",
    "workspaces.name",
    "workspaces.prefix",
];
/// Those that are addresses, which may have a secret anywhere.
const ADDRESSES: [&str; 2] = ["address", "conn_str"];
/// What the names of credentials in an address contain.
const CREDENTIALS: [&str; 5] = ["password", "secret", "sig", "token", "user"];

impl BackendSettings {
    /// The value of `terraform.workspace`. A `cloud` or `remote` block that names its workspace needs none to be selected.
    #[doc(hidden)]
    pub fn workspace_value(&self, selected: &str) -> String {
        let named = self.location().0.remove("workspaces.name");
        named.filter(|_| selected == DEFAULT_WORKSPACE).unwrap_or_else(|| selected.to_owned())
    }

    /// Which state they mean.
    pub fn location(&self) -> BackendLocation {
        let text = |name: &str| {
            let mut steps = name.split('.');
            let first = self.settings.get(steps.next()?)?;
            // A block may be written as a list of one object.
            let found =
                steps.try_fold(first, |at: &Json, step| at.get(0).unwrap_or(at).get(step))?;
            found.as_str().filter(|text| !text.is_empty())
        };
        let named = NAMES
            .into_iter()
            .filter_map(|name| Some((name, text(name)?.trim_start_matches("./").to_owned())));
        let addressed = ADDRESSES.into_iter().filter_map(|name| Some((name, digest(text(name)?))));
        let kind = (self.kind != BackendSettings::LOCAL).then(|| ("type", self.kind.clone()));
        let all = named.chain(addressed).chain(kind);
        BackendLocation(all.map(|(name, value)| (name.to_owned(), value)).collect())
    }
}

/// Of a URL, or of `NAME=VALUE` pairs, without what is known to be credentials.
fn digest(address: &str) -> String {
    let address = address.split_once("://").map_or(address, |(_, rest)| {
        rest.split_once('@').filter(|(user, _)| !user.contains('/')).map_or(rest, |(_, host)| host)
    });
    let is_credential = |part: &&str| {
        let name = part.split_once('=').map(|(name, _)| name.to_ascii_lowercase());
        name.is_some_and(|name| CREDENTIALS.iter().any(|word| name.contains(word)))
    };
    let kept: Vec<&str> =
        address.split([' ', '?', '&']).filter(|part| !is_credential(part)).collect();
    format!("sha256:{}", hex::encode(&Sha256::digest(kept.join(" "))[..6]))
}
