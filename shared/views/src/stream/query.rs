//! Messages about queries. Sensitive values are null, and their paths are listed separately.

use super::message::Message;
use super::{Stream, object};
use crate::json::{Fields, Json};
use crate::value_json::disclosed;
use engine_model::plan::query::{ListRequested, ListResult, Listing};
use values::Value;
use values::address::{ResourceInstance, shown};

impl Stream {
    pub(super) fn list_start(&self, requested: &ListRequested<'_>) {
        let address = requested.address;
        let json = object(|fields| {
            push_list(address, fields);
            fields.json("input_config", &disclosed(requested.config));
            push_sensitive("sensitive_attribute_paths", requested.config, fields);
        });
        let text = format!("{address}: Starting query...");
        self.write(Message::new(text, "list_start").with_text("list_start", json));
    }

    pub(super) fn listed(&self, listing: &Listing) {
        let Listing { address, results, .. } = listing;
        for result in results {
            let text = format!("{address}: Result found");
            let json = result_json(listing, result);
            let message = Message::new(text, "list_resource_found");
            self.write(message.with_text("list_resource_found", json));
        }
        let json = object(|fields| {
            push_list(address, fields);
            fields.raw("total", results.len());
        });
        let text = format!("{address}: List complete");
        self.write(Message::new(text, "list_complete").with_text("list_complete", json));
    }
}

fn push_list(address: &ResourceInstance, fields: &mut Fields<'_>) {
    fields.string("address", &shown(address));
    fields.string("resource_type", &address.resource.ty);
}

fn result_json(listing: &Listing, result: &ListResult) -> String {
    object(|fields| {
        fields.string("address", &shown(&listing.address));
        fields.string("display_name", &result.display_name);
        fields.json("identity", &disclosed(&result.identity));
        fields.raw("identity_version", listing.identity_version);
        fields.string("resource_type", &listing.address.resource.ty);
        if let Some(object) = &result.object {
            fields.json("resource_object", &disclosed(object));
            push_sensitive("sensitive_object_paths", object, fields);
        }
        if let Some(generated) = &result.generated {
            fields.string("config", &generated.resource);
            fields.string("import_config", &generated.import);
        }
    })
}

fn push_sensitive(key: &str, value: &Value, fields: &mut Fields<'_>) {
    let paths: Vec<Json> = value
        .marked_paths()
        .into_iter()
        .filter(|(_, marks)| marks.is_sensitive())
        .map(|(path, _)| Json::string(path.to_string()))
        .collect();
    if !paths.is_empty() {
        fields.json(key, &Json::array(paths));
    }
}
