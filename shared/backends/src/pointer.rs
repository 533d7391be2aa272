//! The pointer: a marker that a migration or a first apply leaves in Terraform's state, to name the
//! records that have replaced the state.
//!
//! It is a data resource that no configuration declares. Terraform and OpenTofu keep that when they
//! pull, push or move a state, plan no change for it, and do not offer it to readers of outputs.
//! They drop it when they apply. Unknown fields would survive none of this.

use crate::state_content::parse;
use crate::terraform::NEXT_TO_STATE;
use engine_model::state_file::{POINTER_NAME, POINTER_TYPE};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};
use std::collections::BTreeMap;
use values::quote::shell_word;
use values::remedy::PLUMB;

/// Identifies the records that have replaced a state. Anyone who can write the state can forge a
/// pointer, so it is used only to stop a command or to choose among configured stores. The store
/// that it names never supplies records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pointer {
    /// The random ID by which the records are recognized. Their estate's header holds the same ID.
    pub id: String,
    /// The store, for messages.
    pub store: String,
    /// The estate's name in the record store.
    pub estate: String,
    /// Whether the state is kept up to date as a mirror of the records.
    pub mirrored: bool,
}

#[derive(Deserialize)]
struct Resources {
    #[serde(default)]
    resources: Vec<Box<RawValue>>,
}

#[derive(Deserialize)]
struct Address {
    module: Option<String>,
    mode: String,
    #[serde(rename = "type")]
    ty: String,
    name: String,
}

fn is_pointer(resource: &RawValue) -> bool {
    serde_json::from_str::<Address>(resource.get()).is_ok_and(|address| {
        address.module.is_none()
            && address.mode == "data"
            && address.ty == POINTER_TYPE
            && address.name == POINTER_NAME
    })
}

impl Pointer {
    /// The pointer in a state file. One with missing fields still counts, and matches no records.
    pub fn find(file: &[u8]) -> Option<Pointer> {
        let resource = parse::<Resources>(file)?
            .resources
            .into_iter()
            .find(|resource| is_pointer(resource))?;
        let resource: serde_json::Value = serde_json::from_str(resource.get()).unwrap_or_default();
        let fields = &resource["instances"][0]["attributes"]["config"]["value"];
        let field =
            |name: &str| fields[name].as_str().unwrap_or_default().replace(char::is_control, " ");
        Some(Pointer {
            id: field("id"),
            store: field("store"),
            estate: field("estate"),
            mirrored: field("mirrored") == "true",
        })
    }

    /// The state file with this pointer, lineage and serial. Everything else is copied as it is.
    /// `None` if the file is not a state.
    pub(crate) fn insert(&self, file: &[u8], lineage: &str, serial: u64) -> Option<Vec<u8>> {
        let mut state: BTreeMap<String, Box<RawValue>> = parse(file)?;
        let mut resources = parse::<Resources>(file)?.resources;
        resources.retain(|resource| !is_pointer(resource));
        let fields = json!({
            "id": self.id,
            "store": self.store,
            "estate": self.estate,
            "mirrored": self.mirrored.to_string(),
        });
        let resource = json!({
            "mode": "data",
            "type": POINTER_TYPE,
            "name": POINTER_NAME,
            "provider": "provider[\"terraform.io/builtin/terraform\"]",
            "instances": [{
                "schema_version": 0,
                "attributes": {
                    "backend": "plumbline",
                    "config": { "value": fields, "type": ["map", "string"] },
                    "defaults": null,
                    "outputs": null,
                    "workspace": null,
                },
            }],
        });
        resources.insert(0, to_raw_value(&resource).ok()?);
        state.insert("resources".to_owned(), to_raw_value(&resources).ok()?);
        state.insert("lineage".to_owned(), to_raw_value(&lineage).ok()?);
        state.insert("serial".to_owned(), to_raw_value(&serial).ok()?);
        let mut text = serde_json::to_vec_pretty(&state).ok()?;
        text.push(b'\n');
        Some(text)
    }

    /// Advice on reaching the records, for error messages.
    pub(crate) fn advice(&self) -> String {
        let from = shell_word(&self.store);
        let reach = if self.store.starts_with("s3://") && self.store.ends_with(NEXT_TO_STATE) {
            format!(
                "If the state has moved or plumb.toml now sets a store, bring the records along with `{PLUMB} migrate-store -from={from}`"
            )
        } else {
            let from = if self.store.starts_with('/') { &*from } else { "OLD.toml" };
            format!(
                "Otherwise set that store and estate in plumb.toml. If the store is a directory in \
                 another checkout, work there. To move the records to this estate's store, run \
                 `{PLUMB} migrate-store -from={from} -from-estate={}`",
                shell_word(&self.estate)
            )
        };
        format!(
            "If this estate is a copy of that one, give it its own state, or delete the copied \
             state file.\n\n{reach}. If the records no longer exist, see \"If the records are \
             lost\" in docs/guides/recover.md"
        )
    }
}
