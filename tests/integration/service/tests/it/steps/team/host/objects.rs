//! The trees and blobs of commits.

use super::Hosted;
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The contents of the files that the host has listed, by their IDs.
pub(super) type Blobs = BTreeMap<String, String>;

pub(super) fn blob_id(content: &str) -> String {
    let object = format!("blob {}\0{content}", content.len());
    hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, object.as_bytes()))
}

impl Hosted {
    /// The entries of a tree for these files. `id_field` is the host's name for a blob's ID.
    pub(super) fn tree_entries(&mut self, files: &[(String, String)], id_field: &str) -> Value {
        let entry = |(path, content): &(String, String)| {
            let id = blob_id(content);
            self.blobs.insert(id.clone(), content.clone());
            json!({"path": path, "mode": "100644", "type": "blob", id_field: id})
        };
        files.iter().map(entry).collect()
    }

    /// The content of a file. `path` may be percent-encoded.
    pub(super) fn file(&self, commit: usize, path: &str) -> Option<String> {
        let (path, _) = url::form_urlencoded::parse(path.as_bytes()).next()?;
        self.git.files(commit).remove(&*path)
    }
}
