//! Finds the other estates that may have the state of an estate without records.

use super::Lookup;
use super::entry::{Entry, Sought};
use super::owners::{RecordedEstate, unreadable};
use super::unpublished::Unpublished;
use crate::RunError;
use crate::decision::{Claimant, Tie};
use crate::error::StateSourceError;
use crate::pointer::Pointer;
use crate::repository::{Relation, Repository, relation};
use crate::resolver::upgrade::Unregistered;
use crate::state_content::{has_content, parse};
use engine_transaction::estate::Estate;
use project_settings::paths::normalize;
use project_settings::workspace::estate_of;
use std::sync::LazyLock;
use values::address::ResourceMode;
use values::remedy::PLUMB;

impl Lookup<'_> {
    /// The other estates of the store whose records may stand for the state, strongest tie first.
    pub(super) async fn claimants(&self, file: Option<&[u8]>) -> Result<Vec<Claimant>, RunError> {
        let module = &self.resolution.module;
        let owners = self.caller.owners();
        let own_owner = module.owner()?;
        let sought = Sought {
            module,
            directory: own_owner.directory.clone(),
            pointer: file.and_then(Pointer::find),
            version: file.filter(|file| has_content(file)).and_then(parse),
        };
        let repository = LazyLock::new(|| self.caller.repository(&Repository::default()));
        let is_tied = |entry: &Entry| {
            let is_other = estate_of(entry.name.as_str()) != module.estate.as_str()
                || own_owner.name.is_none() && entry.directory.is_some();
            if !is_other {
                return false;
            }
            match entry.tie(&sought) {
                Some(Tie::Objects) => {
                    let directory = entry.summary.directory.as_deref();
                    directory.is_some_and(|directory| self.caller.may_have_removed(directory))
                        && (self.resolution.is_in_checkout()
                            || relation(&repository, &entry.summary.repository) == Relation::Same)
                }
                tie => tie.is_some(),
            }
        };
        let tied_estates = owners.find(Unregistered::for_state(file), &is_tied).await;
        // A run's checkout is temporary, so advice names the file from the estate's directory.
        let depth = module
            .checkout
            .strip_prefix(&module.root)
            .map_or(0, |path| normalize(path).iter().count());
        let project = "../".repeat(depth) + project_settings::FILE;
        let mut claimants = Vec::new();
        for RecordedEstate { entry, estate, origin } in tied_estates.map_err(unreadable)? {
            if origin.moved {
                continue;
            }
            let Some(tie) = entry.tie(&sought) else { continue };
            // Records that cannot be read may have such objects.
            if tie == Tie::Objects && matches!(self.declares_objects_of(&estate).await, Ok(false)) {
                continue;
            }
            claimants.push(Claimant {
                tie,
                name: entry.name.to_string(),
                is_declared: entry.directory.is_some()
                    || module.existing_owner(&origin.recorded_owner(), &own_owner).is_some(),
                relation: self.relation(&origin),
                store: if owners.is_shared() { project.clone() } else { estate.location() },
            });
        }
        claimants.sort_by_key(|claimant| claimant.tie);
        Ok(claimants)
    }

    /// The error for an estate without a state, if it may be a renamed protected estate that
    /// [`Lookup::claimants`] cannot see.
    pub(super) async fn unpublished_claim(&self) -> Result<Option<StateSourceError>, RunError> {
        let module = &self.resolution.module;
        let directory = module.owner()?.directory;
        let sought = Sought { module, directory, pointer: None, version: None };
        let is_tied = |entry: &Entry| match entry.tie(&sought) {
            Some(Tie::Pointer | Tie::Address) => true,
            Some(Tie::Directory) => {
                let recorded = &entry.summary.repository;
                let relation = relation(&self.caller.repository(recorded), recorded);
                entry.directory.is_none() && matches!(relation, Relation::Same | Relation::Unknown)
            }
            Some(Tie::Objects) | None => false,
        };
        let matches =
            self.caller.owners().unpublished_matches(&is_tied).await.map_err(unreadable)?;
        let names = matches
            .iter()
            .filter_map(|candidate| match candidate {
                Unpublished::Unknown(entry) if entry.directory.is_some() => None,
                Unpublished::Unknown(entry) | Unpublished::Matching(entry) => {
                    Some(entry.name.as_str())
                }
            })
            .collect::<Vec<_>>()
            .join(" or ");
        let doubt = format!(
            "it may be the protected estate {names}, whose records this run cannot read. If it was \
             renamed, restore the old name, or move its records with `{PLUMB} migrate-store`. \
             Otherwise run `{PLUMB} migrate` once for any protected estate, which indexes them all"
        );
        Ok((!names.is_empty()).then_some(StateSourceError::NotProvenNew { doubt }))
    }

    pub(super) async fn rivals_without_records(&self) -> Result<Vec<String>, StateSourceError> {
        let mut rivals = self.caller.rivals();
        let module = &self.resolution.module;
        let is_rival = |entry: &Entry| {
            entry.workspace == module.workspace
                && rivals.iter().any(|rival| rival == estate_of(entry.name.as_str()))
        };
        let rival_estates = self
            .caller
            .owners()
            .find(Unregistered::Indexed, &is_rival)
            .await
            .map_err(unreadable)?;
        // An unlisted directory is no estate of `plumb.toml`, and may be a second way into one.
        rivals.retain(|name| {
            module.table().is_some()
                && !rival_estates
                    .iter()
                    .any(|records| name == estate_of(records.entry.name.as_str()))
        });
        Ok(rivals)
    }

    /// Whether the root module has the resource or the module call of any of the estate's objects.
    async fn declares_objects_of(&self, estate: &Estate) -> Result<bool, RunError> {
        let state = Box::pin(estate.read()).await?.state;
        let module = &self.resolution.module;
        let (root, _) = module.parse(&module.directory);
        let mut managed =
            state.instances.keys().filter(|address| address.resource.mode == ResourceMode::Managed);
        Ok(managed.any(|address| match address.module.0.first() {
            Some(call) => root.module_calls.contains_key(&call.name),
            None => root.resources.contains_key(&address.resource),
        }))
    }
}
