//! Restores the board.

use crate::error::ApiError;
use crate::names::named;
use crate::responses::BoardRestored;
use crate::{Api, ApiRequest, ApiResponse};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use run_control::order::{RestoreError, restore_board};
use run_model::deployment::Action;
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RestoreBoard {
    /// An earlier version of the board's record, in base64.
    version: Option<String>,
}

/// The board has the holds of all estates, so only a principal who could lift each may replace it.
pub(crate) async fn restore(api: &Api<'_>, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
    let principal = request.principal.as_ref().ok_or(ApiError::Nobody)?;
    let estates = &api.deployment.estates;
    let may_approve = |name: &String| {
        named(name).is_ok_and(|estate| api.permitted(request, Action::Approve, &estate).is_ok())
    };
    if estates.is_empty() || !estates.keys().all(may_approve) {
        return Err(ApiError::MayNotRestore);
    }
    let RestoreBoard { version } = request.parsed()?;
    let earlier = version.map(|encoded| STANDARD.decode(encoded)).transpose();
    let earlier =
        earlier.map_err(|_| ApiError::Body("`version` is not valid base64".to_owned()))?;

    let client = api.client("restore".to_owned());
    let board = match restore_board(&client, earlier.as_deref()).await {
        Err(RestoreError::NotNeeded) if request.is_repeated() => client.open().await?,
        Err(RestoreError::Order(error)) => return Err(error.into()),
        Err(error @ RestoreError::UnusableVersion { .. }) => {
            return Err(ApiError::Body(error.to_string()));
        }
        Err(refusal) => return Err(ApiError::NotRestored(refusal.to_string())),
        Ok(board) => board,
    };
    tracing::warn!(%principal, "the board was restored");
    let estates = board.open_runs().map(|(estate, _)| estate.0.to_string()).collect();
    Ok(ApiResponse::json(200, &BoardRestored { estates }))
}
