//! Recognises the files that Plumbline keeps in a checkout, which Terraform would not find there.

use serde_json::Value as Json;
use std::path::Path;

/// The entries of a directory store. Its directory may also hold the user's files.
pub const STORE_ENTRIES: [&str; 7] =
    ["artifacts", "key", "layout", "lock", "locks", "records", "staging"];

/// The start of the name of a file with a result that could not be recorded.
pub const UNRECORDED: &str = "plumb-unrecorded-";

/// The file in Terraform's data directory that names the stores last used.
pub const STORE_NOTE: &str = "plumb-stores.json";
/// The file in Terraform's data directory that names the estate's dialect.
pub const DIALECT_NOTE: &str = "plumb-dialect.json";
/// The folder of saved backend settings in Terraform's data directory.
pub const BACKEND_NOTES: &str = "plumb-backend";

/// A larger state file holds more than a pointer, and is not read.
const MAX_POINTER_BYTES: u64 = 8192;

/// Whether a directory has the `layout` file of a record store.
pub fn is_store(directory: &Path) -> bool {
    let layout = directory.join("layout");
    layout.is_file()
        && std::fs::read(layout)
            .is_ok_and(|content| content.starts_with(b"plumbline directory store "))
}

/// Whether a path is a file or folder of records or keys. Its ancestors are not examined.
pub fn holds_records(path: &Path) -> bool {
    let Some(name) = path.file_name().and_then(|name| name.to_str()) else { return false };
    name == ".plumb"
        || name.starts_with(UNRECORDED)
        || (name.ends_with(".plumb") && is_store(path))
        || (STORE_ENTRIES.contains(&name) && path.parent().is_some_and(is_store))
}

/// Whether a file is a state that holds only the pointer to an estate's records. Such a file
/// appears between the first plan and its apply.
fn is_pointer(path: &Path) -> bool {
    let is_small_state = path.extension().is_some_and(|extension| extension == "tfstate")
        && path
            .metadata()
            .is_ok_and(|metadata| metadata.is_file() && metadata.len() <= MAX_POINTER_BYTES);
    if !is_small_state {
        return false;
    }
    let file = std::fs::read(path).unwrap_or_default();
    let state: Json = serde_json::from_slice(&file).unwrap_or_default();
    let resources = &state["resources"];
    resources[0]["name"] == "plumbline_records"
        && resources[1].is_null()
        && state["outputs"].as_object().is_some_and(|outputs| outputs.is_empty())
        // With a higher serial it has replaced an empty state, which the plan has listed.
        && state["serial"] == 0
}

/// Whether Plumbline has created this entry of a directory.
pub(super) fn is_own(path: &Path) -> bool {
    holds_records(path)
        || is_pointer(path)
        || path.ends_with(STORE_NOTE)
        || path.ends_with(DIALECT_NOTE)
        || path.ends_with(Path::new(".terraform").join(BACKEND_NOTES))
        // `TF_DATA_DIR` can give the data directory another name.
        || (path.ends_with(BACKEND_NOTES) && path.with_file_name(STORE_NOTE).exists())
}
