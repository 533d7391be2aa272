//! Chooses the store that a new `plumb.toml` sets.

use crate::local_server::RECORDS_PREFIX;
use crate::working_directory::STORE;
use backends::terraform::BackendSettings;
use run_model::toml_text;
use serde_json::Value as Json;

/// Where the records go.
pub(super) enum Store {
    /// In this clone. No state is shared.
    Clone,
    /// In a bucket, with these entries of `[store.s3]`.
    Bucket(Vec<(&'static str, Json)>),
    /// The user has to choose. Records in this clone would hide a shared state from everyone else.
    Undecided,
}

impl Store {
    pub(super) fn for_stack(bucket: &str) -> Store {
        Store::Bucket(vec![("bucket", bucket.into())])
    }

    /// The store for `plumb serve`. If all shared states are in one bucket, the records go there,
    /// under a prefix that `repository` makes unique, and are encrypted as the states are.
    pub(super) fn for_server<'a>(
        backends: impl Iterator<Item = &'a BackendSettings>,
        repository: &str,
    ) -> Store {
        let shared: Vec<_> =
            backends.filter(|backend| backend.kind != BackendSettings::LOCAL).collect();
        let Some(write_options) = common_write_options(&shared) else { return Store::Undecided };
        let mut tables = shared.iter().map(|backend| backend.store_table());
        match tables.next() {
            None => Store::Clone,
            Some(Some(mut table)) if tables.all(|other| other.as_ref() == Some(&table)) => {
                table.insert(1, ("prefix", format!("{RECORDS_PREFIX}{repository}").into()));
                table.extend(write_options);
                Store::Bucket(table)
            }
            Some(_) => Store::Undecided,
        }
    }

    /// The store's table in `plumb.toml`.
    pub(super) fn text(&self) -> String {
        match self {
            Store::Clone => format!("[store.dir]\npath = \"{STORE}\"\n"),
            Store::Bucket(entries) => {
                let entries = entries
                    .iter()
                    .map(|(name, value)| format!("{name} = {}\n", toml_text::value(value)));
                format!("[store.s3]\n{}", entries.collect::<String>())
            }
            Store::Undecided => format!(
                "## Choose where the records go. Everyone who uses these states must be able to reach them.\n# [store.s3]\n# bucket = \"NAME\"\n\n## To keep them in this clone only:\n# [store.dir]\n# path = \"{STORE}\"\n"
            ),
        }
    }

    /// Explains a choice that was made for `plumb serve`.
    pub(super) fn note(&self) -> Option<String> {
        let text = "The records go to the bucket of the states. To use another, change [store.s3] in plumb.toml before you migrate.";
        matches!(self, Store::Bucket(_)).then(|| text.to_owned())
    }
}

/// The settings for encryption and ACLs that all backends have. `None` if they disagree on a key or
/// an ACL.
fn common_write_options(backends: &[&BackendSettings]) -> Option<Vec<(&'static str, Json)>> {
    let all: Vec<_> = backends.iter().map(|backend| backend.write_option_entries()).collect();
    if all.windows(2).all(|pair| pair[0] == pair[1]) {
        return Some(all.into_iter().next().unwrap_or_default());
    }
    // The bucket's default is at least as strong as `encrypt` alone.
    all.iter().flatten().all(|(name, _)| *name == "encrypt").then(Vec::new)
}
