//! A simulated Terraform, which knows only the state in the backend.

use super::backends::Address;
use super::story::{Phase, Story};
use super::{Fault, Verdict, files, require};
use serde_json::{Value, json};

fn empty_state(lineage: &str) -> Value {
    json!({
        "version": 4,
        "terraform_version": "1.15.5",
        "serial": 1,
        "lineage": lineage,
        "outputs": {},
        "resources": [],
    })
}

impl Story {
    /// The instances of a resource in Terraform's state.
    fn instances(&self, name: &str) -> Vec<Value> {
        let state = self.backend.get(&self.address()).unwrap_or_default();
        let resource = state["resources"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|resource| resource["name"] == name);
        resource.and_then(|resource| resource["instances"].as_array().cloned()).unwrap_or_default()
    }

    pub(super) fn check_pointer(&self) -> Verdict {
        let has_pointer = !self.instances("plumbline_records").is_empty();
        require(has_pointer == self.estate().has_records(), Fault::WrongPointer)
    }

    /// Leaves an empty default state, as `terraform init` always does in `gcs`.
    pub(super) fn leave_empty_state(&mut self) {
        self.record_line("terraform init  # leaves an empty default state");
        self.backend
            .put(&Address { workspace: "default", ..self.address() }, &empty_state("empty"));
    }

    /// Saves the estate's backend in its directory, as `terraform init` does.
    pub(super) fn terraform_init(&mut self) {
        let (setting, value) = self.backend.setting(self.estate().key);
        self.record_line(format!("terraform init -backend-config={setting}={value}"));
        let saved =
            json!({ "backend": { "type": self.backend.common().0, "config": { setting: value } } });
        files::write(&self.directory().join(".terraform/terraform.tfstate"), saved.to_string());
    }

    /// Adds one object and drops the pointer. If the estate has records, their objects are imported
    /// first. Otherwise any object that the state lacks is created again.
    pub(super) fn terraform_apply(&mut self) -> Verdict {
        self.record_line(format!("terraform apply {}", self.variables().join(" ")));
        let who = self.current;
        let last = self.cloud.count(self.current);
        let trigger = json!({ "type": "string", "value": who.to_string() });
        let instances = self.instances("object");
        require(
            instances.iter().all(|instance| instance["attributes"]["triggers_replace"] == trigger),
            Fault::ChangedByAnotherEstate,
        )?;
        if !self.estate().has_records() {
            require(instances.len() == last, Fault::CreatedTwice)?;
            self.estate_mut().phase = Phase::InTerraform;
        }
        self.cloud.create(who, last)?;
        let instance = |index| {
            let attributes = json!({
                "id": format!("{who}-{index}"),
                "input": null,
                "output": null,
                "triggers_replace": trigger,
            });
            json!({ "index_key": index, "schema_version": 0, "attributes": attributes })
        };
        let address = self.address();
        let mut state =
            self.backend.get(&address).unwrap_or_else(|| empty_state(&format!("l{who}")));
        state["serial"] = (state["serial"].as_u64().unwrap() + 1).into();
        state["outputs"] = json!({ "o": { "type": "string", "value": self.cloud.output(who) } });
        state["resources"] = json!([{
            "mode": "managed", "type": "terraform_data", "name": "object",
            "provider": "provider[\"terraform.io/builtin/terraform\"]",
            "instances": Vec::from_iter((0..=last).map(instance)),
        }]);
        self.backend.put(&address, &state);
        Ok(())
    }

    /// Follows a Terraform apply after the migration. Plumbline must stop until it has that state.
    pub(super) fn reconcile(&mut self) -> Verdict {
        let [who, count] = self.variables();
        self.succeed(&["state", "list"])?;
        require(self.said("Terraform has changed the state"), Fault::WrongMessage)?;
        let refused = self.attempt(&["apply", "-auto-approve", &who, &count])?;
        self.follow_advice(&refused.stderr)?;
        self.succeed(&["plan", &who, &count])?;
        require(
            self.backend.common().0 == "local" || self.said("renew the pointer"),
            Fault::WrongMessage,
        )?;
        self.succeed(&["migrate"])?;
        self.check_pointer()
    }
}
