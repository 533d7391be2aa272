//! Runs of the first estate in `plumb serve`, which has its own clone. Its configuration has no
//! provisioners, so the cloud learns of a run's object from the plan.

use super::backends::Backend;
use super::files::git;
use super::story::{Known, Phase, Store, Story, Tables};
use super::{Fault, Verdict, cloud, require};
use crate::serve::team::Team as Server;
use serde_json::Value;

const SETTINGS: &str = ".plumb/serve/deployment.toml";
const ONE_MORE: &str = "1 to add, 0 to change, 0 to destroy";
const ENDED: [&str; 5] = ["applied", "told", "failed", "rejected", "nothing_to_do"];

pub(super) struct Service {
    server: Server,
    /// The store and key with which it was started.
    deployed: (Store, usize),
}

impl Story {
    pub(super) fn can_use_service(&self) -> bool {
        let estate = self.estate();
        let repository = self.repository();
        matches!(self.backend, Backend::S3(_) | Backend::Gcs(_) | Backend::Http(_))
            && self.tables != Tables::Absent
            && [&repository.name, &estate.name, &estate.directory] == ["infra", "net", "net"]
            && self
                .service
                .as_ref()
                .is_none_or(|service| service.deployed == (repository.store, estate.key))
    }

    fn start_service(&self) -> Service {
        let store = self.repository().store;
        let key = self.estate().key;
        let table = match store {
            Store::Unset | Store::InCheckout => "[store.dir]\npath = \".plumb\"\n".to_owned(),
            _ => self.store_table(),
        };
        let mut settings = format!(
            "run_variables = [\"who\", \"v\"]\nworkspace = {:?}\nread_only = {}",
            self.workspace,
            store == Store::Unset
        );
        // A run sends the state only to a server that the deployment names.
        if let Backend::Gcs(server) = &self.backend {
            settings +=
                &format!("\nbackend_config.storage_custom_endpoint = {:?}", server.endpoint());
        }
        let server = Server::with_store(&table, &[("net", "", &settings)]);
        let clone = server.laptop.scene.path();
        git(clone, &["remote", "add", "origin", &self.url()]);
        git(clone, &["fetch", self.root().to_str().unwrap(), "main"]);
        git(clone, &["reset", "--soft", "FETCH_HEAD"]);
        server.commit(&[("net", &(self.backend.block(Some(key)) + &cloud::configuration("")))]);
        Service { server, deployed: (store, key) }
    }

    fn server(&self) -> &Server {
        &self.service.as_ref().unwrap().server
    }

    fn record_run(&mut self, command: &str, run: &Value) {
        self.record_line(format!("service$ plumb {command}  # {}", run["status"]));
        run["text"].as_str().unwrap().clone_into(&mut self.last_output);
    }

    /// Plans one more object, and returns the run once it waits or has ended.
    fn submit(&mut self) -> Value {
        let [who, count] = self.variables();
        let apply = format!("-apply={}", self.repository().store != Store::Unset);
        let arguments = ["submit", &apply, &who, &count];
        let printed = self.server().succeed("olga", "net", &arguments).stdout;
        let run = self.server().run_where("net", |run| {
            printed.contains(run["run"].as_str().unwrap())
                && (run["status"] == "waiting_for_approval" || has_ended(run))
        });
        self.record_run(&arguments.join(" "), &run);
        run
    }

    /// Approves a waiting run, and returns whether it was applied.
    fn approve(&mut self, run: &Value) -> bool {
        let digest = format!("-digest={}", run["plan_digest"].as_str().unwrap());
        self.server().succeed("grace", "net", &["approve", &digest, run["run"].as_str().unwrap()]);
        let ended = self
            .server()
            .run_where("net", |listed| listed["run"] == run["run"] && has_ended(listed));
        self.record_run("approve", &ended);
        ended["status"] == "applied"
    }

    pub(super) fn run_in_service(&mut self) -> Verdict {
        self.catch_up()?;
        if self.has_private_records() && self.estate().has_records() {
            self.establish(Known::State)?;
        }
        if self.service.is_none() {
            self.service = Some(self.start_service());
        }
        let is_read_only = self.repository().store == Store::Unset;
        if !is_read_only && !self.estate().has_records() {
            self.submit();
            require(self.said("plumb -estate=net migrate"), Fault::WrongMessage)?;
            self.migrate()?;
        }
        let mut run = self.submit();
        require(self.said(ONE_MORE) || !self.said(" to add, "), Fault::CreatedTwice)?;
        if self.has_private_records() {
            return require(
                run["status"] == "failed" && self.said("the records in"),
                Fault::WrongMessage,
            );
        }
        require(self.said(ONE_MORE), Fault::OrdinaryWorkRefused)?;
        if is_read_only {
            return require(self.said("This plan is read-only"), Fault::WrongMessage);
        }
        if self.estate().phase == Phase::Migrated {
            self.terraform_apply()?;
            require(!self.approve(&run), Fault::CreatedTwice)?;
            require(self.said("state push -force"), Fault::WrongMessage)?;
            self.reconcile()?;
            run = self.submit();
            require(self.said(ONE_MORE), Fault::WrongObjects)?;
            if self.expects_current_state() && self.dice.one_in(2) {
                self.run_forgotten_job()?;
            }
        }
        require(self.approve(&run), Fault::OrdinaryWorkRefused)?;
        self.cloud.create(self.current, self.cloud.count(self.current))?;
        self.terraform_plan()?;
        self.mistype_deployed_key()
    }

    fn mistype_deployed_key(&mut self) -> Verdict {
        let (name, value) = self.backend.setting(self.step());
        let line = format!("backend_config.{name} = {value:?}");
        self.record_line(format!("edit: {line} in deployment.toml, for one run"));
        let settings = self.server().laptop.scene.read(SETTINGS);
        self.server().laptop.scene.write(SETTINGS, &[&settings, line.as_bytes()].concat());
        self.submit();
        self.server().laptop.scene.write(SETTINGS, &settings);
        require(self.said("Check the backend block"), Fault::WrongMessage)
    }
}

fn has_ended(run: &Value) -> bool {
    ENDED.iter().any(|status| run["status"] == *status)
}
