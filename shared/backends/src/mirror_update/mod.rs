//! Updates whichever mirror an estate has, for commands and runs alike.

mod own_state;

use crate::error::sentence;
use crate::locked_mirror::BackendMirror;
use crate::resolver::Lookup;
use crate::state_mirror::{MirrorError, MirrorPlace, keep};
use crate::state_source::TerraformState;
use crate::terraform::{BackendError, BackendSettings, StateBackend};
use engine_transaction::estate::{Estate, EstateHeader};
use futures::future::BoxFuture;
use language::diagnostics::Diagnostic;
use own_state::{Kept, OwnState};
use std::time::Duration;
use tokio::sync::OnceCell;
use values::remedy::PLUMB;

/// The summary of every failure to update a mirror.
pub const OUT_OF_DATE: &str = "The state mirror is out of date";
/// How long an update waits for Terraform's lock by default. A plan rarely holds it longer.
pub const LOCK_WAIT: Duration = Duration::from_secs(60);
/// Each attempt reads the records, so the pauses between them grow up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(8);

/// Where the settings put an estate's mirror.
pub enum Target {
    /// They say nothing, so the choice of the migration holds.
    Stored,
    /// In the estate's own backend.
    Backend,
    Place(Box<dyn MirrorPlace>),
    Nowhere,
}

/// The mirror of one estate.
pub struct Mirror<'a> {
    lookup: Lookup<'a>,
    terraform: &'a TerraformState,
    estate: &'a Estate,
    target: Target,
    /// The estate's own state, once it was opened. `None` for a file that the caller cannot write.
    state: OnceCell<Option<Box<dyn MirrorPlace>>>,
}

impl<'a> Mirror<'a> {
    /// Sends no request.
    pub fn new(
        lookup: Lookup<'a>,
        terraform: &'a TerraformState,
        estate: &'a Estate,
        target: Target,
    ) -> Mirror<'a> {
        Mirror { lookup, terraform, estate, target, state: OnceCell::new() }
    }

    /// Names the file of a `local` backend, for a caller whose own checkout lacks it.
    #[must_use]
    pub fn with_state_file(self, file: Box<dyn StateBackend>) -> Mirror<'a> {
        let place: Box<dyn MirrorPlace> = Box::new(BackendMirror::new(file));
        Mirror { state: OnceCell::from(Some(place)), ..self }
    }

    /// If the settings have replaced the mirror that the migration chose, stores that, so that
    /// every checkout and run agrees. Returns a warning if the pointer could not be corrected.
    ///
    /// # Errors
    /// If the choice cannot be stored.
    pub fn follow_settings(
        &'a self,
        header: &'a EstateHeader,
    ) -> BoxFuture<'a, Result<Option<Diagnostic>, MirrorError>> {
        Box::pin(async move {
            if !header.mirrors_state() || matches!(self.target, Target::Stored | Target::Backend) {
                return Ok(None);
            }
            self.estate.choose_mirror(false).await?;
            let Err(error) = self.abandon_state().await else { return Ok(None) };
            let detail = format!(
                "{} Readers in other repositories may take its outputs for current. To correct its pointer, run `{PLUMB} migrate` with permission to write it.",
                sentence(&error.to_string())
            );
            Ok(Some(Diagnostic::warning("Terraform's state is still marked as a mirror", detail)))
        })
    }

    /// Brings the mirror up to date. If Terraform's lock is held, calls `on_wait` and retries for
    /// about `lock_wait`.
    ///
    /// # Errors
    /// If the mirror is out of date, and cannot or must not be written.
    pub fn update(
        &'a self,
        header: &'a EstateHeader,
        lock_wait: Duration,
        on_wait: &'a (dyn Fn() + Sync),
    ) -> BoxFuture<'a, Result<(), MirrorError>> {
        Box::pin(async move {
            let mut waited = Duration::ZERO;
            loop {
                match self.attempt(header).await {
                    Err(MirrorError::Backend(error)) if error.is_locked() && waited < lock_wait => {
                    }
                    result => return result,
                }
                if waited.is_zero() {
                    on_wait();
                }
                let pause = waited.clamp(Duration::from_secs(1), LONGEST_PAUSE);
                tokio::time::sleep(pause).await;
                waited += pause + crate::terraform::SHORT_LOCK_WAIT;
            }
        })
    }

    /// Releases the lock that a cancelled update has left.
    ///
    /// # Errors
    /// If it may still be held.
    pub async fn release(&self) -> Result<(), MirrorError> {
        if let Some(Some(state)) = self.state.get() {
            state.release().await?;
        }
        match &self.target {
            Target::Place(place) => place.release().await,
            _ => Ok(()),
        }
    }

    /// What failed and what to do, for a diagnostic with the summary [`OUT_OF_DATE`]. `settings` is
    /// the file in which the reader can turn the mirror off.
    pub fn explain(&self, error: &MirrorError, settings: &str) -> String {
        let mut problem = sentence(&error.to_string());
        let may_be_denial = matches!(
            error,
            MirrorError::Backend(BackendError::Unwritable { .. } | BackendError::Refused { .. })
        );
        if may_be_denial {
            problem += &format!(" Updating it needs {}.", self.backend().write_permissions());
        }
        format!(
            "{problem}\n\nAll changes stay applied and recorded, but Terraform and other readers of the mirror see an older state. Once that is corrected, apply again, which updates the mirror even if nothing changes. To do without it, set mirror = \"off\" for this estate in {settings}."
        )
    }

    async fn attempt(&self, header: &EstateHeader) -> Result<(), MirrorError> {
        match &self.target {
            Target::Place(place) => keep(self.estate, &**place).await,
            Target::Backend => self.keep_named_state().await,
            // A state that is gone misleads no reader, and one in another checkout is out of reach.
            Target::Stored if header.mirrors_state() => match self.own_state().await? {
                Some(state) => state.keep().await.map(drop),
                None => Ok(()),
            },
            Target::Stored | Target::Nowhere => Ok(()),
        }
    }

    async fn keep_named_state(&self) -> Result<(), MirrorError> {
        let Some(state) = self.own_state().await? else {
            let place = "the state file".to_owned();
            let problem =
                r#"it is in a temporary folder, so mirror = "backend" needs a shared backend"#;
            return Err(MirrorError::Unreachable {
                place,
                verb: "written",
                problem: problem.into(),
            });
        };
        if state.keep().await? == Kept::UpToDate {
            return Ok(());
        }
        let problem = format!(
            "the state that points to the records is not there, so the backend's settings may be wrong. If the state was deleted, run `{PLUMB} migrate`"
        );
        Err(MirrorError::Unreachable { place: state.place.name(), verb: "written", problem })
    }

    async fn abandon_state(&self) -> Result<(), MirrorError> {
        match self.own_state().await? {
            Some(state) => state.mark_as_abandoned().await,
            None => Ok(()),
        }
    }

    async fn own_state(&self) -> Result<Option<OwnState<'_>>, MirrorError> {
        let place = self.state.get_or_try_init(|| self.open_state()).await?;
        Ok(place.as_deref().map(|place| OwnState {
            estate: self.estate,
            place,
            store: self.lookup.resolution.store_in_pointer(self.estate),
            // Applies in other checkouts do not update a file.
            is_reliable: self.backend().kind != BackendSettings::LOCAL,
        }))
    }

    async fn open_state(&self) -> Result<Option<Box<dyn MirrorPlace>>, MirrorError> {
        if self.backend().kind != BackendSettings::LOCAL {
            return self.terraform.as_mirror(self.estate).await.map(Some);
        }
        let Some(file) = self.lookup.caller.local_state() else { return Ok(None) };
        Ok(Some(Box::new(BackendMirror::new(file))))
    }

    fn backend(&self) -> &BackendSettings {
        &self.lookup.resolution.module.backend
    }
}

/// The warning if a state stops being the mirror, although no setting says so. `reason` continues a
/// sentence that ends with "because".
pub fn no_longer_mirrored(reason: &str) -> Diagnostic {
    let detail = format!(
        "It would get every new secret, and is no longer updated because {reason}. Stop using Terraform on it. To keep it up to date anyway, set mirror = \"backend\" for this estate."
    );
    Diagnostic::warning("Terraform's state is no longer a mirror", detail)
}
