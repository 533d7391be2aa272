//! Notices if `[store.s3]` would give records less protection than their state has.

use backends::terraform::BackendSettings;
use language::diagnostics::Diagnostic;
use project_settings::StoreTable;
use records::Encryption;
use run_model::toml_text;
use std::collections::BTreeSet;

/// The lines that a store in a backend's bucket lacks to write as that backend does.
pub(super) fn missing_settings(store: &StoreTable, backend: &BackendSettings) -> Vec<String> {
    let StoreTable::S3(table) = store else { return Vec::new() };
    if backend.string("bucket") != Some(&table.bucket) {
        return Vec::new();
    }
    let mut missing = Vec::new();
    for (name, value) in backend.write_option_entries() {
        let is_set = match name {
            "kms_key_id" => table.kms_key_id.is_some(),
            "acl" => table.acl.is_some(),
            // `encrypt` alone adds nothing to a bucket's default, and would replace its KMS key.
            _ => true,
        };
        if !is_set {
            missing.push(format!("{name} = {}", toml_text::value(&value)));
        }
    }
    missing
}

/// The warning for a state or records that move into `store`. `encryptions` are those that the
/// records had.
pub(super) fn warning(
    store: &StoreTable,
    backend: &BackendSettings,
    encryptions: BTreeSet<Encryption>,
) -> Option<Diagnostic> {
    let StoreTable::S3(table) = store else { return None };
    let mut missing = missing_settings(store, backend);
    for encryption in encryptions {
        if let Encryption::Kms(key) = encryption
            && table.kms_key_id.is_none()
            && !missing.iter().any(|line| line.starts_with("kms_key_id"))
        {
            missing.push(format!("kms_key_id = {}", toml_text::quoted(&key)));
        }
    }
    if missing.is_empty() {
        return None;
    }
    let detail = format!(
        "They get the defaults of the bucket {}. Unless you want that, as for a stack's bucket, add this to [store.s3] in plumb.toml:\n\n  {}\n\nThe next apply then encrypts all records with that key. Each of their readers needs access to it.",
        table.bucket,
        missing.join("\n  ")
    );
    Some(Diagnostic::warning("The records lose their encryption key or ACL", detail))
}
