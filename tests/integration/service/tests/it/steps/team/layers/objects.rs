//! What an estate really has, read from its records without the service.

use super::super::process;
use super::super::service::Service;
use super::content::Pushes;
use super::variant::Estate;
use engine_model::record_format::key::EstateName;
use serde_json::Value;

/// Each field lists the numbers of pushes, with a space before each.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Objects {
    /// From the estate's own files.
    pub(super) own: String,
    /// From the outputs that it has read.
    pub(super) read: String,
    /// In its output.
    pub(super) exported: String,
}

pub(super) fn pushes_in(list: &str) -> Pushes {
    list.split(' ').filter_map(|word| word.parse().ok()).collect()
}

impl Objects {
    pub(super) fn load(service: &Service, estate: Estate) -> Objects {
        let environment = &service.scene.environment;
        let name = EstateName::new(&estate.to_string()).unwrap();
        let state = process::run(async {
            let records = environment.stores(&name).await.unwrap().records;
            let clock = environment.clock.clone();
            let random = environment.random.clone();
            let opened = engine_transaction::estate::Estate::open(records, "", name, clock, random);
            opened.unwrap().read().await.unwrap().state
        });
        let mut objects = Objects::default();
        for (address, instance) in &state.instances {
            let Some(object) = &instance.current else { continue };
            let attributes: Value = serde_json::from_str(&object.attributes).unwrap();
            let input = attributes["input"]["value"].as_str().unwrap_or_default().to_owned();
            let address = address.to_string();
            if address.ends_with("terraform_data.own") {
                objects.own = input;
            } else if address.ends_with("terraform_data.read") {
                objects.read = input;
            }
        }
        if let Some(output) = state.outputs.get("exported") {
            objects.exported = output.value.as_str().unwrap().to_owned();
        }
        objects
    }

    pub(super) fn pushes(&self) -> Pushes {
        &pushes_in(&self.own) | &pushes_in(&self.read)
    }
}
