//! When the text of a GitLab note was last changed.
//!
//! The REST API has only `updated_at`, which an emoji reaction changes too. GraphQL reports edits
//! separately.

use crate::host::api::Api;
use jiff::Timestamp;
use run_model::host_error::HostError;
use serde_json::Value;
use values::quote::percent_encoded;

/// When a note got the text `body`. `None` if the server does not report that, or the note has
/// another text by now.
pub(super) async fn written(
    rest: &Api,
    note: u64,
    body: &str,
) -> Result<Option<Timestamp>, HostError> {
    let root = rest.root.strip_suffix("/v4").unwrap_or(&rest.root).to_owned();
    let fields = "body createdAt updatedAt lastEditedAt lastEditedBy { id }";
    let query = format!("{{ note(id: \"gid://gitlab/Note/{note}\") {{ {fields} }} }}");
    let path = format!("/graphql?query={}", percent_encoded(&query));
    let response: Value = match (Api { root, ..rest.clone() }).get(&path).await {
        Err(error) if !error.is_retryable() => return Ok(None),
        response => response?,
    };
    let note = &response["data"]["note"];
    if note["body"] != body {
        return Ok(None);
    }
    let edited = &note["lastEditedAt"];
    // For a note that was never edited, GitLab repeats `updatedAt` as the time of the last edit.
    let is_original =
        note["lastEditedBy"].is_null() && (edited.is_null() || *edited == note["updatedAt"]);
    let time = if is_original { &note["createdAt"] } else { edited };
    Ok(time.as_str().and_then(|time| time.parse().ok()))
}
