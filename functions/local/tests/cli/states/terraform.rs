//! A simulated Terraform, which knows only the state in the backend.

use super::backends::Address;
use super::checkouts::Checkout;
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

    /// Whether the team can expect Terraform to know of an apply in the current checkout. A state
    /// in Git must not learn of it, and one in another checkout cannot.
    pub(super) fn expects_current_state(&self) -> bool {
        let estate = self.estate();
        let is_in_reach = !self.backend.is_in_checkout()
            || self.ignores_states && self.checkout == Checkout::Home;
        estate.phase == Phase::Migrated && !estate.is_old && is_in_reach
    }

    /// Reads the output as another team's configuration does, and plans the current commit.
    pub(super) fn terraform_plan(&mut self) -> Verdict {
        if !self.expects_current_state() {
            return Ok(());
        }
        self.record_line("terraform plan; terraform output");
        require(
            self.instances("object").len() == self.cloud.count(self.current),
            Fault::CreatedTwice,
        )?;
        let state = self.backend.get(&self.address()).unwrap_or_default();
        require(
            state["outputs"]["o"]["value"] == self.cloud.output(self.current),
            Fault::WrongOutput,
        )
    }

    /// A job that was never turned off applies the current commit with Terraform, several times.
    /// That changes nothing but the serial and the pointer, and must not stop the team.
    pub(super) fn run_forgotten_job(&mut self) -> Verdict {
        self.record_line("terraform apply  # a forgotten job");
        for index in self.instances("object").len()..self.cloud.count(self.current) {
            self.cloud.create(self.current, index)?;
        }
        let address = self.address();
        let mut state = self.backend.get(&address).ok_or(Fault::WrongObjects)?;
        let runs = 1 + self.dice.below(6) as u64;
        state["serial"] = (state["serial"].as_u64().unwrap() + runs).into();
        state["resources"].as_array_mut().unwrap().retain(|resource| resource["mode"] == "managed");
        self.backend.put(&address, &state);
        Ok(())
    }

    /// The number of objects in the state, if it is a file that Git tracks.
    pub(super) fn objects_in_git(&self) -> Option<usize> {
        if !self.backend.is_in_checkout() || self.checkout == Checkout::WithoutGit {
            return None;
        }
        let file = self.backend.object(&self.address());
        let listed = files::git_output(&self.directory(), &["ls-files", "--", &file]);
        (!listed.is_empty()).then(|| self.instances("object").len())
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
        let is_noticed = self.backend.common().0 == "local" || self.said("renew the pointer");
        require(is_noticed || self.check_pointer().is_ok(), Fault::WrongMessage)?;
        self.migrate()
    }
}
