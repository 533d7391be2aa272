//! An estate: one root module's records, read as a whole and written one by one.

mod adoption;
mod amend;
mod bodies;
mod checks;
mod clean_index;
mod compare_and_swap;
mod copying;
mod damage;
mod dialect;
mod excerpt;
pub mod foreign;
mod former_name;
mod handover;
mod header;
pub mod history;
mod journals;
mod object_writer;
mod origin;
mod outputs;
mod plan_key;
mod pushing;
mod reading;
mod removing;
mod rewriting;
mod run_history;
mod saved_results;
mod snapshot;
mod snapshot_renewal;
mod sweep;
mod taking_over;
pub mod unaccepted_drift;
mod unfinished_edits;
mod workspaces;

pub use adoption::{Adopted, AdoptionError};
pub use clean_index::RefreshNotes;
pub use copying::CopyError;
pub use excerpt::Excerpt;
pub use header::{EstateHeader, FirstContactError};
pub use journals::Journals;
pub use object_writer::{ChosenEncryption, ObjectWriter, StoredWrites};
pub use origin::{EstateOrigin, KnownState, Owner};
pub use pushing::{PushError, PushRules};
pub use reading::{DamagedRecord, EstateReading, RecordFacts, StrayFacts};
pub use removing::RemovalError;
pub use rewriting::Rewritten;
pub use run_history::RunHistory;
pub use saved_results::{SavedResult, SavedResultStatus};
pub use taking_over::TakeOverError;

pub(crate) use compare_and_swap::{Swapped, swap, swap_instance};

use crate::estate::history::CommitSource;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use engine_model::record_format::body::{BodyError, Seal};
use engine_model::record_format::key::{EstateKeys, EstateName};
use engine_model::state::backend_location::BackendLocation;
use engine_model::turns::TurnPolicy;
use reading::OnDamage;
use records::{ArtifactStore, Copies, Key, RecordStore, RunCache, StoreError};
use std::sync::Arc;
use values::address::ResourceInstance;
use values::quote::shell_quoted;
use values::remedy::PLUMB;

/// An estate cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum EstateError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A record cannot be read or written.
    #[error(transparent)]
    Body(#[from] BodyError),
    /// Every attempt to write a record conflicted with another writer.
    #[error(
        "the record {key} was not written because other writers changed it during all {attempts} \
         attempts; run the same command again"
    )]
    Contended { key: Key, attempts: u32 },
    /// The estate is sealed: it has moved to another store, or is being copied, migrated, replaced
    /// or removed.
    #[error(
        "estate {estate} in {place} is sealed and cannot be planned or changed: {seal}. {}",
        remedy(seal, place)
    )]
    Sealed { estate: EstateName, place: String, seal: Seal },
    /// The configured backend names a different state than the one that the records belong to.
    #[error(
        "the records of estate {estate} belong to the state in {recorded}, but this working \
         directory uses {configured}. Planning one state against another's records could replace \
         or destroy all of their resources.\n\nIf both refer to the same resources, run `{PLUMB} \
         init -keep-records`. Otherwise, define one estate per state in plumb.toml and select it \
         with `plumb -estate=NAME`; the existing records belong to `[estates.{estate}]`"
    )]
    OtherBackend {
        estate: EstateName,
        /// The backend that its records belong to.
        recorded: BackendLocation,
        /// The configured backend.
        configured: BackendLocation,
    },
    /// Records are gone, and no run removed them.
    #[error("{}", vanished(.addresses))]
    Vanished {
        /// The instances whose records are gone.
        addresses: Vec<ResourceInstance>,
    },
    /// A command has edited only some of its records.
    #[error(
        "`{PLUMB} {command}` has edited only some of its records, so a plan could destroy the \
         objects that it has not reached yet.\n\nIf that command is no longer \
         running, run it again in this workspace to finish it, or undo it with `{PLUMB} state \
         restore -to=latest`"
    )]
    UnfinishedEdit {
        /// The command's arguments, quoted for a shell.
        command: String,
    },
}

fn vanished(addresses: &[ResourceInstance]) -> String {
    const SHOWN: usize = 10;
    let shown = || addresses.iter().take(SHOWN);
    let mut names = shown().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    if addresses.len() > SHOWN {
        names.push_str(&format!(" and {} more", addresses.len() - SHOWN));
    }
    let quoted = shown().map(shell_quoted).collect::<Vec<_>>();
    let quoted = quoted.join(" ");
    format!(
        "the store has no record of {names}, although no run removed it. A plan would create the \
         object again, so nothing was planned or changed.\n\nTo get the record back from the \
         history, run `{PLUMB} state restore -to=latest {quoted}`. If it was removed on purpose, \
         run `{PLUMB} state rm {quoted}`"
    )
}

fn remedy(seal: &Seal, place: &str) -> String {
    if let Some(name) = former_name::new_name(seal, place) {
        return format!(
            "Its name is now {name}, so use that in plumb.toml. If this is another estate, with no \
             infrastructure yet, run `{PLUMB} init -new-estate` to use the former name again. If \
             the copy did not finish, repeat the migrate-store command to resume it, or add \
             -abandon to that command"
        );
    }
    match seal {
        Seal::MovedTo(_) => {
            "Set that store in plumb.toml. If the copy did not finish, repeat the migrate-store \
             command to resume it, or add -abandon to that command to reopen this store"
                .to_owned()
        }
        Seal::ArrivingFrom(_) => "Repeat the migrate-store command to resume".to_owned(),
        Seal::TakingOver(_) => format!("Run `{PLUMB} migrate` again to restart the migration"),
        Seal::Removing => {
            format!("Run `{PLUMB} workspace delete` or `{PLUMB} migrate -back` again to resume")
        }
        Seal::Pushing(_) => {
            format!(
                "Run `{PLUMB} state push` with the same file again to resume, or push another file with -force"
            )
        }
    }
}

/// The records of one root module. It keeps copies of those that it reads and writes, so open it
/// anew for each command or step.
#[derive(Clone)]
pub struct Estate {
    pub(crate) store: Arc<dyn RecordStore>,
    /// The same object as `store`, for the reads that may use its copies.
    pub(crate) cache: Arc<RunCache>,
    pub(crate) artifacts: Option<Arc<dyn ArtifactStore>>,
    pub(crate) journals: Journals,
    pub(crate) keys: EstateKeys,
    pub(crate) name: EstateName,
    backend: Option<BackendLocation>,
    owner: Option<Arc<Owner>>,
    writes_like_state: bool,
    /// Set if the store is a bucket.
    object_writer: Option<Arc<dyn ObjectWriter>>,
    on_damage: OnDamage,
    pub(crate) commit: Option<CommitSource>,
    pub(crate) renews_leases: bool,
    pub(crate) turn_policy: TurnPolicy,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    /// Serializes checks of whether a transaction is alive. A check briefly takes the transaction's
    /// lock, so a concurrent check in this process would mistake it for the transaction's owner.
    pub(crate) liveness_check: Arc<tokio::sync::Mutex<()>>,
}

impl Estate {
    /// Opens the estate `name` under `prefix` in a store. Makes no request.
    ///
    /// # Errors
    /// If the prefix is not a valid start of a key.
    pub fn open(
        store: Arc<dyn RecordStore>,
        prefix: &str,
        name: EstateName,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> Result<Estate, StoreError> {
        let keys = EstateKeys::new(prefix, &name)?;
        let cache = Arc::new(RunCache::new(store, Copies::default()));
        Ok(Estate {
            store: cache.clone(),
            cache,
            artifacts: None,
            journals: Journals::Records,
            keys,
            name,
            backend: None,
            owner: None,
            writes_like_state: false,
            object_writer: None,
            on_damage: OnDamage::Fail,
            commit: None,
            renews_leases: false,
            turn_policy: TurnPolicy::default(),
            clock,
            random,
            liveness_check: Arc::default(),
        })
    }
    /// Shares the copies of records with the other openings of this estate in the same command.
    #[must_use]
    pub fn with_copies(self, copies: Copies) -> Estate {
        let cache = Arc::new(self.cache.with_copies(copies));
        Estate { store: cache.clone(), cache, ..self }
    }
    /// Sets the store for the estate's artifacts. Their keys have the same prefix as the records.
    #[must_use]
    pub fn with_artifacts(self, artifacts: Arc<dyn ArtifactStore>) -> Estate {
        Estate { artifacts: Some(artifacts), ..self }
    }
    /// Sets where journals are kept. In the artifact store, if there is one, they expire like other
    /// artifacts. That suits stores whose every listing fetches the bodies of all records.
    #[must_use]
    pub fn with_journals(self, journals: Journals) -> Estate {
        Estate { journals, ..self }
    }
    /// Ties the estate to the state at `backend`. Reads then fail if the records belong to another
    /// backend. If they belong to none yet, the next change to the header records this one.
    #[must_use]
    pub fn for_backend(self, backend: BackendLocation) -> Estate {
        Estate { backend: Some(backend), ..self }
    }
    /// Sets the owner that the header records when it is created.
    #[must_use]
    pub fn for_owner(self, owner: Owner) -> Estate {
        Estate { owner: Some(Arc::new(owner)), ..self }
    }
    /// Sets whether a new header records that the store uses the encryption of the state next to
    /// it.
    #[must_use]
    pub fn writing_like_state(self, writes_like_state: bool) -> Estate {
        Estate { writes_like_state, ..self }
    }
    /// Sets the writer of a store in a bucket. The header then records how objects are written.
    #[must_use]
    pub fn with_object_writer(self, object_writer: Option<Arc<dyn ObjectWriter>>) -> Estate {
        Estate { object_writer, ..self }
    }
    /// The estate with a way to name the commit in the history entries that it writes.
    #[must_use]
    pub fn with_commit(self, commit: CommitSource) -> Estate {
        Estate { commit: Some(commit), ..self }
    }
    /// Makes its transactions renew their leases, instead of holding them until a near deadline.
    /// That suits a process that can crash and restart long before its deadline.
    #[must_use]
    pub fn with_renewed_leases(self) -> Estate {
        Estate { renews_leases: true, ..self }
    }
    /// Sets which of its applies run one at a time.
    #[must_use]
    pub fn taking_turns(self, turn_policy: TurnPolicy) -> Estate {
        Estate { turn_policy, ..self }
    }
    /// Its name.
    pub fn name(&self) -> &EstateName {
        &self.name
    }
    /// Its keys.
    pub fn keys(&self) -> &EstateKeys {
        &self.keys
    }
    /// The time on the estate's clock, in seconds since the epoch.
    pub fn now(&self) -> i64 {
        self.clock.seconds()
    }
    /// The source of randomness for its ids.
    pub fn random(&self) -> Arc<dyn Random> {
        self.random.clone()
    }
    /// Where its records are, for messages.
    pub fn location(&self) -> String {
        self.store.location()
    }
}
