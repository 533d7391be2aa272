//! The steps that `migrate -all` runs in an estate's own process, and their results.

use crate::commands::migrate::{self, Mode, Outcome};
use crate::commands::migrate_back;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::handover;
use crate::parent_channel::Message;
use crate::session::Session;
use backends::RunError;
use backends::pointer::Pointer;
use project_settings::workspace::WorkspaceName;
use records::Opening;
use serde::{Deserialize, Serialize};

/// The hidden flag that names the [`Step`].
pub(super) const STEP: &str = "step";
/// The hidden flag that names another estate without records that leads to the same state.
pub(super) const RIVAL: &str = "rival";

#[derive(Clone, Copy)]
pub(super) enum Step {
    /// Returns the [`Workspaces`], without looking for other ones.
    Identify,
    /// Returns all [`Workspaces`].
    List,
    /// Migrates the state, and returns [`Moved`].
    Migrate,
    /// Gives the records back to Terraform, and returns [`Moved`].
    Back,
}

impl Step {
    pub(super) fn name(self) -> &'static str {
        match self {
            Step::Identify => "identify",
            Step::List => "list",
            Step::Migrate => "migrate",
            Step::Back => "back",
        }
    }
}

/// Whether a step had a state to move between Terraform and the records.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Moved {
    State,
    Nothing,
}

/// The records of a workspace, according to its store.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Records {
    Present,
    Absent,
    /// `migrate -back` has removed them.
    Returned,
    /// They could not be looked up.
    Unknown,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Workspace {
    pub(super) name: String,
    /// The digest of its state's address, if the settings determine that.
    pub(super) digest: Option<String>,
    pub(super) records: Records,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Workspaces {
    pub(super) own: Workspace,
    /// The others that have a Terraform state, or may have records.
    pub(super) others: Vec<Workspace>,
}

pub(super) async fn run(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let steps = [Step::Identify, Step::List, Step::Migrate, Step::Back];
    let step = steps.into_iter().find(|step| flags.value(STEP) == Some(step.name()));
    let (Some(step), Some(parent)) = (step, session.reporter.parent.get()) else {
        return Err(UsageError::other("Invalid option", "-step is internal. Use -all.").into());
    };
    let sent = match step {
        Step::Identify | Step::List => {
            // A syntax error may hide the backend block, and with it the records.
            session.refuse_unparsed_backend()?;
            let own_workspace = Box::pin(identify(session, &session.workspace)).await?;
            let others = match step {
                Step::List => Box::pin(other_workspaces(session)).await?,
                _ => Vec::new(),
            };
            parent.send(&Message::Result(Workspaces { own: own_workspace, others }))
        }
        Step::Migrate => {
            let rivals: Vec<String> =
                flags.all(&[RIVAL]).map(|(_, name)| name.to_owned()).collect();
            let mode = Mode::OneOfAll { rivals: &rivals };
            let moved = match Box::pin(migrate::migrate(session, flags, mode)).await? {
                Outcome::Migrated => Moved::State,
                Outcome::NoState => Moved::Nothing,
            };
            parent.send(&Message::Result(moved))
        }
        Step::Back => parent.send(&Message::Result(Box::pin(go_back(session)).await?)),
    };
    sent.map(|()| 0)
        .map_err(|error| Failure::from_error("Failed to report to migrate -all", &error))
}

async fn identify(session: &Session, workspace: &WorkspaceName) -> Result<Workspace, Failure> {
    let resolution = session.locate(workspace).await?;
    let mut records = Records::Absent;
    if let Some((estate, _)) = session.open(&resolution.location, Opening::Existing).await? {
        let origin = estate.origin().await.map_err(RunError::from)?;
        if origin.is_some_and(|origin| origin.has_history && !origin.moved) {
            records = Records::Present;
        } else if estate.was_retired().await.map_err(RunError::from)? {
            records = Records::Returned;
        }
    }
    let digest = resolution.module.backend.state_digest(workspace, &resolution.module.directory);
    Ok(Workspace { name: workspace.to_string(), digest, records })
}

async fn other_workspaces(session: &Session) -> Result<Vec<Workspace>, Failure> {
    let with_state = Box::pin(session.terraform_state()?.other_workspaces()).await;
    let mut names = with_state.names().clone();
    let located = session.default_project()?;
    let default = WorkspaceName::default();
    if located.table().workspace.is_none()
        && let Some((estate, _)) = session.workspace_estate(&default, Opening::Existing).await?
    {
        names.extend(estate.workspaces().await.map_err(RunError::from)?);
        names.insert(default.to_string());
    }
    names.remove(session.workspace.as_str());
    let backend = session.estate_backend()?;
    let mut others = Vec::new();
    for name in names {
        let workspace = WorkspaceName::new(&name).ok();
        let records = match &workspace {
            Some(workspace) if workspace.estate(&located.estate.name, &located.project).is_ok() => {
                identify(session, workspace)
                    .await
                    .map_or(Records::Unknown, |identified| identified.records)
            }
            _ => Records::Absent,
        };
        if records != Records::Absent || with_state.names().contains(&name) {
            let digest = workspace
                .and_then(|workspace| backend.state_digest(&workspace, &session.directory.path));
            others.push(Workspace { name, digest, records });
        }
    }
    Ok(others)
}

/// Like `migrate -back`, but succeeds if Terraform's state is already the current one.
async fn go_back(session: &Session) -> Result<Moved, Failure> {
    if identify(session, &session.workspace).await?.records != Records::Present {
        // A pointer means that the records are elsewhere, for which `migrate -back` fails.
        let state = Box::pin(handover::content(session, &session.estate_backend()?)).await;
        if state.is_none_or(|file| Pointer::find(&file).is_none()) {
            session.reporter.say("There are no records to return.\n");
            return Ok(Moved::Nothing);
        }
    }
    Box::pin(migrate_back::run(session)).await.map(|_| Moved::State)
}
