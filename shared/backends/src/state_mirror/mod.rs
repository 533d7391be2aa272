//! The state mirror: a copy of the records as a Terraform state file, for tools that read state
//! files.

mod upgrade;

pub use upgrade::recognize;

use crate::aws::retrying::{self, SdkFailure};
use crate::pointer::Pointer;
use crate::state_comparison::{Comparison, compare, state_as_file};
use crate::state_content::{StateVersion, fingerprint, has_content, parse};
use crate::terraform::{BackendError, Held, read_object};
use crate::unimported;
use crate::{RunError, StoreEnvironment};
use async_trait::async_trait;
use bytes::Bytes;
use engine_transaction::estate::{Estate, EstateError, EstateHeader, KnownState};
use project_settings::MirrorObjectTable;
use records::StoreError;
use records::s3::{S3Connection, S3Settings, WriteOptions};
use retries::Retries;
use views::product::TERRAFORM_VERSION;

/// The maximum number of writes while other runs keep changing the estate. After that, updating the
/// mirror is left to those runs.
pub(crate) const ROUNDS: u32 = 16;

/// The mirror could not be brought up to date.
#[derive(Debug, thiserror::Error)]
pub enum MirrorError {
    /// The location holds something that must not be overwritten.
    #[error(
        "{place} contains {what}, so it was not overwritten. Set another mirror location, or move the existing content away if it is no longer needed"
    )]
    Foreign {
        place: String,
        /// A description of the existing content.
        what: String,
    },
    /// The mirror cannot be read or written.
    #[error("{place} cannot be {verb}: {problem}")]
    Unreachable {
        place: String,
        /// The failed operation, such as "read" or "written".
        verb: &'static str,
        problem: String,
    },
    /// The bucket cannot be reached.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The lock or digest of Terraform's backend cannot be written.
    #[error(transparent)]
    Backend(#[from] BackendError),
    /// The records cannot be read, or they lack changes that Terraform has made.
    #[error(transparent)]
    Records(#[from] RunError),
}

impl From<EstateError> for MirrorError {
    fn from(error: EstateError) -> MirrorError {
        MirrorError::Records(error.into())
    }
}

/// The storage that holds a mirror.
#[async_trait]
pub trait MirrorPlace: Send + Sync {
    /// The location, for messages.
    fn name(&self) -> String;
    /// The current content, if any.
    ///
    /// # Errors
    /// If it cannot be read.
    async fn read(&self) -> Result<Option<Held>, MirrorError>;
    /// Replaces the content that was read as `over`. Returns false if the storage detects that it
    /// has changed since.
    ///
    /// # Errors
    /// If it cannot be written.
    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, MirrorError>;
    /// Releases the lock that a cancelled update has left.
    async fn release(&self) -> Result<(), MirrorError> {
        Ok(())
    }
}

/// Updates the mirror from the records. It replaces only a state that was migrated or written from
/// the records. If several runs end at once, the last one leaves it up to date. It keeps the
/// state from before an unfinished edit, because Terraform would plan from half of it.
///
/// # Errors
/// If the mirror's location holds any other state, or the mirror cannot be written.
pub(crate) async fn keep(estate: &Estate, place: &dyn MirrorPlace) -> Result<(), MirrorError> {
    for _ in 0..ROUNDS {
        // Read the mirror before the header, so that the header has the fingerprint of any mirror
        // that another run has written.
        let held = place.read().await?;
        let Some(header) = estate.read_header().await? else {
            return Ok(());
        };
        if !header.unfinished_edits().is_empty() {
            return Ok(());
        }
        let present = held.as_ref().map(|held| &held.content).filter(|content| !content.is_empty());
        let pointer = present.and_then(|file| Pointer::find(file));
        // A mirror that is also the migrated Terraform state (it has a `Pointer`) stays one serial
        // behind the records. Terraform then accepts the output of `plumb state pull` as a newer
        // state.
        let lag = u64::from(pointer.is_some());
        if let Some(present) = present
            && own_serial(estate, &header, place, present).await? + lag == header.serial
            && (has_content(present) || pointer.as_ref().is_none_or(|pointer| pointer.mirrored))
        {
            return Ok(());
        }
        if let Some(present) = present {
            unimported::require_none(estate, &header, &place.name(), present).await?;
        }
        let mut content = state_as_file(estate, TERRAFORM_VERSION).await?;
        if let Some((pointer, version)) = pointer.zip(parse::<StateVersion>(&content)) {
            let pointer = Pointer { mirrored: true, ..pointer };
            let serial = version.serial.saturating_sub(lag);
            content = pointer.insert(&content, &version.lineage, serial).unwrap_or(content);
        }
        write(estate, header, place, content, held).await?;
        // Read again: another run may have changed the estate, or written an older state,
        // meanwhile.
    }
    tracing::info!("other runs keep changing the estate, so the last of them updates the mirror");
    Ok(())
}

/// Replaces `held`, unless it has changed. Records both fingerprints first, so that either file is
/// recognized if the write fails or the process dies.
pub(crate) async fn write(
    estate: &Estate,
    header: EstateHeader,
    place: &dyn MirrorPlace,
    content: Vec<u8>,
    held: Option<Held>,
) -> Result<bool, MirrorError> {
    let files = held.iter().map(|held| &held.content[..]).chain([&content[..]]);
    let fingerprints: Vec<String> = files.filter_map(fingerprint).collect();
    estate.note_states(header, KnownState::Mirrored, &fingerprints).await?;
    place.write(content.into(), held).await
}

/// The serial of a mirror that may be overwritten.
async fn own_serial(
    estate: &Estate,
    header: &EstateHeader,
    place: &dyn MirrorPlace,
    file: &[u8],
) -> Result<u64, MirrorError> {
    let foreign = |what: String| MirrorError::Foreign { place: place.name(), what };
    let StateVersion { serial, lineage } =
        parse(file).ok_or_else(|| foreign("data that is not a Terraform state".to_owned()))?;
    if *lineage != *header.lineage.0 {
        return Err(foreign(format!("a state with a different lineage, {lineage:?}")));
    }
    if Pointer::find(file).is_some_and(|pointer| header.handover() != Some(&*pointer.id)) {
        return Err(foreign("a state that was migrated to other records".to_owned()));
    }
    if serial > header.serial || compare(estate, header, file).await? != Comparison::Accounted {
        return Err(foreign(format!(
            "a newer state (serial {serial}) that another tool has written"
        )));
    }
    Ok(serial)
}

/// An object in a bucket, written by compare-and-swap.
pub struct MirrorObject {
    connection: S3Connection,
    bucket: String,
    key: String,
    owner: Option<String>,
    write_options: WriteOptions,
}

impl MirrorObject {
    /// Connects to a workspace's mirror. The default workspace (`None`) uses the key unchanged.
    ///
    /// # Errors
    /// If the bucket's settings are invalid.
    pub async fn connect(
        table: &MirrorObjectTable,
        workspace: Option<&str>,
        environment: &dyn StoreEnvironment,
    ) -> Result<MirrorObject, MirrorError> {
        let sdk = environment.aws(table.profile.as_deref()).await;
        let settings = S3Settings {
            region: table.region.clone(),
            endpoint: table.endpoint.clone(),
            path_style: table.path_style,
            ..S3Settings::new(&*table.bucket)
        };
        let key = match workspace {
            None => table.key.clone(),
            Some(workspace) => format!("env:/{workspace}/{}", table.key),
        };
        Ok(MirrorObject {
            connection: S3Connection::new(settings, &sdk)?,
            bucket: table.bucket.clone(),
            key,
            owner: table.bucket_owner.clone(),
            write_options: WriteOptions::default(),
        })
    }

    pub(crate) fn with_write_options(self, write_options: WriteOptions) -> MirrorObject {
        MirrorObject { write_options, ..self }
    }
}

#[async_trait]
impl MirrorPlace for MirrorObject {
    fn name(&self) -> String {
        format!("s3://{}/{}", self.bucket, self.key)
    }

    async fn read(&self) -> Result<Option<Held>, MirrorError> {
        let read = read_object(&self.connection, &self.bucket, &self.key, self.owner.clone());
        read.await.map_err(|failure| {
            let problem = format!("s3:GetObject failed: {failure}");
            MirrorError::Unreachable { place: self.name(), verb: "read", problem }
        })
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, MirrorError> {
        let written = retrying::send(Retries::for_write(), || async {
            let request = self.write_options.apply(self.connection.s3().put_object());
            let request = request.bucket(&self.bucket).key(&self.key);
            let request = request.set_expected_bucket_owner(self.owner.clone());
            let request = match &over {
                None => request.if_none_match("*"),
                Some(held) => request.set_if_match(held.version.clone()),
            };
            request.content_type("application/json").body(content.clone().into()).send().await?;
            Ok(())
        });
        match written.await {
            Ok(()) => Ok(true),
            Err(SdkFailure { status: Some(409 | 412), .. }) => Ok(false),
            Err(failure) => {
                let problem = format!("s3:PutObject failed: {failure}");
                Err(MirrorError::Unreachable { place: self.name(), verb: "written", problem })
            }
        }
    }
}
