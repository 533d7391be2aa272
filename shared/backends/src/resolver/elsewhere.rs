//! Finds an estate's records in the stores that its settings used to lead to.

use super::{DEFAULT_STORE, Location, Resolution, Resolver, RootModule, is_denial};
use crate::RunError;
use crate::error::StateSourceError;
use crate::stores::{estates_in, name_of_folder};
use engine_model::record_format::key::encode;
use engine_transaction::estate::Estate;
use project_settings::workspace::{estate_of, workspace_of};

/// Records in a location that the settings no longer lead to. A plan that did not see them could
/// create everything twice.
pub enum Elsewhere {
    /// `.plumb/` has records that may be this estate's.
    DefaultStore {
        /// The estate's store.
        store: String,
        /// The path of `.plumb/`, from the root module.
        former: String,
    },
    /// The records next to Terraform's state.
    NextToState {
        /// Where they are.
        place: String,
        /// The estate that these records belong to.
        estate: Estate,
    },
}

impl From<Elsewhere> for RunError {
    fn from(elsewhere: Elsewhere) -> RunError {
        RunError::StateSource(match elsewhere {
            Elsewhere::DefaultStore { store, former } => {
                StateSourceError::InDefaultStore { store, former }
            }
            Elsewhere::NextToState { place, .. } => StateSourceError::NextToState { place },
        })
    }
}

impl Resolver {
    /// Records in another location that are known to be this estate's.
    pub(super) async fn known_elsewhere(
        &self,
        resolution: &Resolution,
    ) -> Result<Option<Elsewhere>, RunError> {
        match self.in_repository(resolution).await? {
            None => self.next_to_state(resolution).await,
            result => Ok(result),
        }
    }

    /// The estate's records in the `.plumb/` next to `plumb.toml`, where `plumb setup` puts them,
    /// if it now has another store.
    async fn in_repository(&self, resolution: &Resolution) -> Result<Option<Elsewhere>, RunError> {
        let Resolution { module, location } = resolution;
        let path = module.root.join(DEFAULT_STORE);
        let former = Location::in_directory(path.clone(), module.name()?);
        let is_former = module.root != module.checkout
            && module.project.estates.contains_key(module.estate.as_str())
            && path.join("records").is_dir()
            && !former.is_same_as(location)
            && self.records(&former).await?.is_some()
            && self.origin(location).await?.is_none();
        if !is_former {
            return Ok(None);
        }
        Ok(Some(Elsewhere::DefaultStore {
            store: resolution.store(),
            former: path.display().to_string(),
        }))
    }

    /// The records next to Terraform's state, if the project sets another store and this identity
    /// may read them.
    async fn next_to_state(&self, resolution: &Resolution) -> Result<Option<Elsewhere>, RunError> {
        let module = &resolution.module;
        let Some(location) = module.next_to_state()? else { return Ok(None) };
        if !module.names_store {
            return Ok(None);
        }
        let place = location.describe(&module.checkout);
        match self.records(&location).await {
            Err(error) if is_denial(&error) => Ok(None),
            result => Ok(result?.map(|estate| Elsewhere::NextToState { place, estate })),
        }
    }

    /// Finds records in `.plumb/` that may be those of an estate that does not exist in its store.
    pub(super) async fn in_default_store(&self, resolution: &Resolution) -> Option<Elsewhere> {
        let Resolution { module, location } = resolution;
        let former = module.default_store();
        let mut estates = estates_in(&former);
        if location.is_next_to_state() {
            // `.plumb/` was already searched under this estate's current name. Its records could
            // still be there under a former name, so keep only the names that no estate uses now.
            let names: Vec<String> = module
                .project
                .estates
                .keys()
                .map(String::as_str)
                .chain([module.estate.as_str()])
                .map(encode)
                .collect();
            estates.retain(|estate| !names.iter().any(|name| estate_of(estate) == name));
        }
        if location.directory().is_some_and(|directory| directory == former) {
            return None;
        }
        for folder in estates {
            if self.may_matter(module, &folder).await {
                let store = resolution.store();
                let former = DEFAULT_STORE.to_owned();
                return Some(Elsewhere::DefaultStore { store, former });
            }
        }
        None
    }

    /// False for an estate in `.plumb/` that is another workspace, and is empty or has moved away.
    async fn may_matter(&self, module: &RootModule, folder: &str) -> bool {
        if workspace_of(folder) == encode(module.workspace.as_str()) {
            return true;
        }
        let Some(name) = name_of_folder(folder) else { return true };
        let location = Location::in_directory(module.default_store(), name);
        !matches!(self.records(&location).await, Ok(None))
    }
}
