//! Updates an estate's state mirror, if `plumb.toml` sets one, after every command that may have
//! changed records.

use crate::session::Session;
use crate::whole_file::{self, Readers};
use async_trait::async_trait;
use backends::state_mirror::{MirrorError, MirrorObject, MirrorPlace, keep, recognize};
use backends::terraform::Held;
use bytes::Bytes;
use engine_model::state::existing_state::WORKSPACES_BESIDE;
use engine_transaction::estate::Estate;
use language::diagnostics::Diagnostic;
use project_settings::{MirrorObjectTable, MirrorTable};
use records::Opening;
use std::io;
use std::path::PathBuf;
use views::product::TERRAFORM_VERSION;

/// Commands that may change records.
const CHANGING: [&str; 14] = [
    "adopt",
    "apply",
    "destroy",
    "dismiss",
    "force-release",
    "import",
    "refresh",
    "state mv",
    "state push",
    "state replace-provider",
    "state restore",
    "state rm",
    "taint",
    "untaint",
];

/// The estate and its mirror, if it has both and the command may change records. The command
/// reports any other problem.
async fn mirrored(session: &Session, command: &str) -> Option<(Estate, MirrorTable)> {
    if !CHANGING.contains(&command) {
        return None;
    }
    let table = session.project().ok()?.estate.settings?.mirror?;
    let (estate, _) = session.estate(Opening::Existing).await.ok()??;
    Some((estate, table))
}

/// Recognizes a mirror whose fingerprint the estate lacks, while it still matches the records.
/// [`keep_after`] reports failures.
pub(crate) async fn recognize_before(session: &Session, command: &str) {
    if let Some((estate, table)) = mirrored(session, command).await
        && !table.is_backend()
        && let Ok(destination) = place(session, &table).await
        && let Err(error) = recognize(&estate, &*destination).await
    {
        tracing::debug!("the mirror was not compared with the records: {error}");
    }
}

/// Updates the mirror after a command. A failure is only a warning, because the command's changes
/// are recorded.
pub(crate) async fn keep_after(session: &Session, command: &str) {
    let Some((estate, table)) = mirrored(session, command).await else { return };
    let Ok(terraform) = session.terraform_state() else { return };
    let guarded = async {
        if table.is_backend() {
            terraform.as_mirror(&estate).await
        } else if let Some(object) = &table.s3 {
            terraform.guard_mirror(connect(session, object).await?).await
        } else {
            place(session, &table).await
        }
    };
    let kept = match Box::pin(guarded).await {
        Ok(destination) => keep(&estate, &*destination, TERRAFORM_VERSION).await,
        Err(error) => Err(error),
    };
    if let Err(error) = kept {
        session.reporter.report([Diagnostic::warning(
            "The state mirror is out of date",
            format!(
                "{error}. The records are correct, but readers of the mirror may see an older state. The next command that changes the state tries to update the mirror again."
            ),
        )]);
    }
}

async fn connect(
    session: &Session,
    object: &MirrorObjectTable,
) -> Result<MirrorObject, MirrorError> {
    let workspace = (!session.workspace.is_default()).then(|| session.workspace.as_str());
    MirrorObject::connect(object, workspace, &*session.store_environment()).await
}

async fn place(
    session: &Session,
    table: &MirrorTable,
) -> Result<Box<dyn MirrorPlace>, MirrorError> {
    let workspace = &session.workspace;
    if let Some(object) = &table.s3 {
        return Ok(Box::new(connect(session, object).await?));
    }
    let path = table.path.clone().unwrap_or_default();
    let state_file = workspace.state_file(&path.to_string_lossy(), WORKSPACES_BESIDE);
    Ok(Box::new(MirrorFile {
        path: session.directory.origin().join(&state_file),
        name: state_file,
    }))
}

/// A state mirror in a local file. A file has no conditional write, so the writer checks the result
/// by reading it again.
struct MirrorFile {
    path: PathBuf,
    name: String,
}

impl MirrorFile {
    fn unreachable(&self, verb: &'static str, error: &io::Error) -> MirrorError {
        MirrorError::Unreachable { place: self.name(), verb, problem: error.to_string() }
    }
}

#[async_trait]
impl MirrorPlace for MirrorFile {
    fn name(&self) -> String {
        self.name.clone()
    }

    async fn read(&self) -> Result<Option<Held>, MirrorError> {
        match std::fs::read(&self.path) {
            Ok(content) => Ok(Some(Held { content: content.into(), version: None })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.unreachable("read", &error)),
        }
    }

    async fn write(&self, content: Bytes, _: Option<Held>) -> Result<bool, MirrorError> {
        let folder = self.path.parent().map_or(Ok(()), std::fs::create_dir_all);
        folder
            .and_then(|()| whole_file::write(&self.path, &content, Readers::Unchanged))
            .map(|()| true)
            .map_err(|error| self.unreachable("written", &error))
    }
}
