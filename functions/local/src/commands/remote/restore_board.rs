//! `plumb restore-board`: replaces a deployment's board if it is missing or damaged.

use super::output::show;
use super::{api, post};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use run_api::responses::BoardRestored;
use serde_json::json;
use values::remedy::PLUMB;

pub(in crate::commands) async fn restore_board(
    invocation: &Invocation,
    environment: ProcessEnvironment,
) -> u8 {
    crate::commands::run_in_session(invocation, environment, restore).await
}

async fn restore(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let body = match flags.positional.as_slice() {
        [] => json!({}),
        [file] => {
            let version = std::fs::read(file).map_err(|error| {
                Failure::error("Failed to read file", format!("{file} could not be read: {error}."))
            })?;
            json!({"version": STANDARD.encode(version)})
        }
        _ => {
            let detail = "Give one earlier version of the board, or none.";
            return Err(UsageError::other("At most one argument expected", detail).into());
        }
    };
    let response = post(&api(session, flags).await?, "/board/restore", &body).await?;
    show(session, flags, &response, |restored: &BoardRestored| {
        format!(
            "The board is restored. Estates that plan again: {}.\nEach estate's next plan with changes needs an approval. To see them: {PLUMB} status\n",
            restored.estates.len()
        )
    })?;
    Ok(0)
}
