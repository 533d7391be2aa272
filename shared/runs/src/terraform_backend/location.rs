//! The settings that tell the states of a backend apart.

use super::BackendSettings;
use engine::backend_location::BackendLocation;
use serde_json::Value as Json;
use url::{Position, Url};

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
/// Those that are addresses, with a password or a token in them at times.
const ADDRESSES: [&str; 2] = ["address", "conn_str"];

impl BackendSettings {
    /// Which state they mean.
    pub fn location(&self) -> BackendLocation {
        let text = |name: &str| {
            let mut steps = name.split('.');
            let first = self.settings.get(steps.next()?)?;
            steps.try_fold(first, Json::get)?.as_str().filter(|text| !text.is_empty())
        };
        let named = NAMES.into_iter().filter_map(|name| Some((name, text(name)?.to_owned())));
        let addressed = ADDRESSES.into_iter().filter_map(|name| {
            let url = text(name)?.parse().ok().filter(Url::has_host)?;
            Some((name, url[Position::BeforeHost..Position::AfterPath].to_owned()))
        });
        let kind = (self.kind != BackendSettings::LOCAL).then(|| ("type", self.kind.clone()));
        let all = named.chain(addressed).chain(kind);
        BackendLocation(all.map(|(name, value)| (name.to_owned(), value)).collect())
    }
}
