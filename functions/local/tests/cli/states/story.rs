//! The facts of a story as its people know them, and the files that they write from those facts.

use super::actions::Action;
use super::backends::{Address, Backend};
use super::changes::Former;
use super::checkouts::Checkout;
use super::cloud::{self, Cloud};
use super::files;
use super::service::Service;
use crate::handover::team::{NEXT_TO_STATE, OWN_STORE};
use crate::scene::Scene;
use std::cell::{Cell, LazyCell};
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use test_servers::{BucketServer, ClusterServer, GcsServer};

pub(super) struct Dice(Cell<u64>);

impl Dice {
    pub(super) fn below(&self, limit: usize) -> usize {
        let mut hasher = DefaultHasher::new();
        self.0.get().hash(&mut hasher);
        self.0.set(hasher.finish());
        (self.0.get() >> 33) as usize % limit
    }

    pub(super) fn one_in(&self, limit: usize) -> bool {
        self.below(limit) == 0
    }

    pub(super) fn pick<T: Copy>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Store {
    /// The records are next to the state.
    Unset,
    InCheckout,
    Directory(usize),
    Bucket,
}

/// How much `plumb.toml` says about the estates.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Tables {
    Absent,
    Directories,
    WithKeys,
}

pub(super) struct Repository {
    pub(super) name: String,
    pub(super) store: Store,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Phase {
    #[default]
    New,
    InTerraform,
    Migrated,
    BeganInPlumbline,
}

/// How much the program under test has been able to record about an estate.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Known {
    #[default]
    Nothing,
    /// It has applied the estate.
    State,
    /// It has applied the estate in a checkout with the whole Git history.
    Repository,
}

#[derive(Clone, Default)]
pub(super) struct Estate {
    pub(super) repository: usize,
    pub(super) name: String,
    pub(super) directory: String,
    pub(super) key: usize,
    pub(super) phase: Phase,
    pub(super) known: Known,
    /// Whether only an earlier release has migrated it.
    pub(super) is_old: bool,
    /// Whether only another branch has it.
    pub(super) is_unmerged: bool,
    /// The checkouts that were last used with other settings, and may need another `init`.
    pub(super) outdated: BTreeSet<Checkout>,
}

impl Estate {
    pub(super) fn has_records(&self) -> bool {
        matches!(self.phase, Phase::Migrated | Phase::BeganInPlumbline)
    }
}

pub(super) struct Story {
    pub(super) service: Option<Service>,
    pub(super) scene: Scene,
    pub(super) dice: Dice,
    pub(super) cloud: Cloud,
    pub(super) backend: Backend,
    /// The server of [`Store::Bucket`].
    pub(super) bucket: LazyCell<BucketServer>,
    pub(super) tables: Tables,
    /// Whether the states are files in the checkout that Git ignores.
    pub(super) ignores_states: bool,
    /// The workspace in which all estates have their objects.
    pub(super) workspace: &'static str,
    /// Whether `plumb.toml` names that workspace. Otherwise each directory selects it.
    pub(super) defines_workspace: bool,
    pub(super) repositories: Vec<Repository>,
    pub(super) estates: Vec<Estate>,
    /// The index of the estate on which commands run.
    pub(super) current: usize,
    pub(super) checkout: Checkout,
    /// The setting before a change that the records have not yet followed.
    pub(super) former: Option<Former>,
    pub(super) actions: Vec<Action>,
    pub(super) last_output: String,
    lines: Vec<String>,
}

impl Story {
    pub(super) fn new(seed: u64) -> Story {
        use Store::{Bucket, Directory, InCheckout, Unset};
        let dice = Dice(Cell::new(seed));
        let scene = Scene::new(&[]);
        let backend = match seed % 20 {
            0 | 5 | 10 | 15 => Backend::S3(BucketServer::start()),
            1 | 6 | 11 | 16 => Backend::Gcs(GcsServer::start()),
            2 | 7 => Backend::http(),
            3 | 8 | 13 | 18 => Backend::Absent,
            4 | 9 => Backend::Local(scene.path().join("disk")),
            12 => Backend::Local("..".into()),
            14 => Backend::azure(),
            17 => Backend::cloud(),
            _ => Backend::Kubernetes(ClusterServer::start()),
        };
        let store = match backend {
            Backend::Gcs(_) | Backend::Http(_) => {
                dice.pick(&[InCheckout, Directory(0), Directory(0), Directory(0), Bucket])
            }
            _ if backend.holds_states() => dice.pick(&[
                Unset,
                Unset,
                Unset,
                InCheckout,
                Directory(0),
                Directory(0),
                Directory(0),
                Bucket,
            ]),
            _ => Directory(0),
        };
        let tables = match backend {
            _ if store == Unset && dice.one_in(3) => Tables::Absent,
            Backend::Absent => Tables::Directories,
            _ => dice.pick(&[Tables::Directories, Tables::WithKeys]),
        };
        let workspace = if backend.has_workspaces() && dice.one_in(3) { "prod" } else { "default" };
        scene.write("roots.pem", backend.certificate().as_bytes());
        Story {
            service: None,
            cloud: Cloud::new(scene.path().join("cloud")),
            bucket: LazyCell::new(BucketServer::start),
            tables,
            ignores_states: backend.is_in_checkout() && dice.one_in(2),
            workspace,
            defines_workspace: workspace != "default" && tables != Tables::Absent && dice.one_in(3),
            repositories: vec![Repository { name: "infra".to_owned(), store }],
            estates: vec![Estate {
                name: "net".to_owned(),
                directory: "net".to_owned(),
                ..Estate::default()
            }],
            current: 0,
            checkout: Checkout::Home,
            former: None,
            actions: Vec::new(),
            last_output: String::new(),
            lines: Vec::new(),
            scene,
            dice,
            backend,
        }
    }

    pub(super) fn record_line(&mut self, line: impl Into<String>) {
        self.lines.push(line.into());
    }

    pub(super) fn transcript(&self) -> String {
        let text =
            format!("{}\n-- last output:\n{}\n", self.lines.join("\n"), self.last_output.trim());
        text.replace(self.scene.path().to_str().unwrap(), "~")
    }

    /// A number for the names, key or store that the current action introduces.
    pub(super) fn step(&self) -> usize {
        self.actions.len()
    }

    pub(super) fn estate(&self) -> &Estate {
        &self.estates[self.current]
    }

    pub(super) fn estate_mut(&mut self) -> &mut Estate {
        &mut self.estates[self.current]
    }

    pub(super) fn repository(&self) -> &Repository {
        &self.repositories[self.estate().repository]
    }

    pub(super) fn repository_mut(&mut self) -> &mut Repository {
        &mut self.repositories[self.estates[self.current].repository]
    }

    /// The indexes of all estates on the current repository's branch.
    pub(super) fn members(&self) -> Vec<usize> {
        (0..self.estates.len())
            .filter(|index| self.estates[*index].repository == self.estate().repository)
            .filter(|index| !self.estates[*index].is_unmerged)
            .collect()
    }

    pub(super) fn directory(&self) -> PathBuf {
        self.root().join(&self.estate().directory)
    }

    pub(super) fn address(&self) -> Address {
        Address { directory: self.directory(), key: self.estate().key, workspace: self.workspace }
    }

    /// Whether the records are inside a checkout, which is always [`Checkout::Home`].
    pub(super) fn has_private_records(&self) -> bool {
        let store = match self.former {
            Some(Former::Store(store)) => store,
            _ => self.repository().store,
        };
        store == Store::InCheckout || store == Store::Unset && self.backend.is_in_checkout()
    }

    pub(super) fn must_select_workspace(&self) -> bool {
        self.workspace != "default" && !self.defines_workspace
    }

    pub(super) fn store_table(&self) -> String {
        match self.repository().store {
            Store::Unset if matches!(self.backend, Backend::S3(_)) => NEXT_TO_STATE.to_owned(),
            Store::Unset => String::new(),
            Store::InCheckout => OWN_STORE.to_owned(),
            Store::Directory(number) => format!(
                "[store.dir]\npath = {:?}\n",
                self.scene.path().join(format!("store-{number}"))
            ),
            Store::Bucket => format!(
                "[store.s3]\nbucket = \"records\"\nregion = \"us-east-1\"\npath_style = true\nendpoint = {:?}\n",
                self.bucket.endpoint()
            ),
        }
    }

    /// The text of `plumb.toml`.
    pub(super) fn project(&self) -> String {
        let mut text = self.store_table();
        for index in self.members() {
            let Estate { name, directory, key, .. } = &self.estates[index];
            if self.tables != Tables::Absent {
                text += &format!("[estates.{name}]\ndirectory = {directory:?}\n");
            }
            if self.defines_workspace {
                text += &format!("workspace = {:?}\n", self.workspace);
            }
            if self.tables == Tables::WithKeys {
                text.extend(
                    self.backend
                        .settings(*key)
                        .iter()
                        .map(|setting| format!("backend_config.{setting}")),
                );
            }
        }
        text
    }

    /// Writes the repository's configuration into the current checkout.
    pub(super) fn write_files(&self) {
        let objects = cloud::configuration(&self.cloud.provisioners());
        for index in self.members() {
            let Estate { directory, key, .. } = &self.estates[index];
            let block = self.backend.block((self.tables != Tables::WithKeys).then_some(*key));
            files::write(&self.root().join(directory).join("main.tf"), block + &objects);
        }
        let project = self.project();
        if !project.is_empty() {
            files::write(&self.root().join("plumb.toml"), project);
        }
    }

    /// Writes the configuration after a change of the current estate, and notes its new settings.
    pub(super) fn edit(&mut self) {
        self.write_files();
        let Estate { name, directory, key, .. } = self.estate();
        let (setting, value) = self.backend.setting(*key);
        let store = self.repository().store;
        self.record_line(format!(
            "edit: estate {name} in {directory}/, {setting} {value}, store {store:?}"
        ));
    }
}
