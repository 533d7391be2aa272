//! Receives CloudTrail events over HTTP.

use super::error::ApiError;
use super::intake::record_permitted;
use super::names::named;
use super::{Api, ApiRequest, ApiResponse};
use run_control::window::Windows;
use run_model::deployment::Action;
use run_model::reference::EstateReference;
use serde_json::Value;

const MAX_BODY_BYTES: usize = 1 << 20;

impl Api<'_> {
    /// Events count only for the estates on which the sender has the action `events`.
    pub(super) async fn receive_events(
        &self,
        request: &ApiRequest,
    ) -> Result<ApiResponse, ApiError> {
        let principal = request.principal.as_ref().ok_or(ApiError::Nobody)?;
        let is_permitted =
            |estate: &EstateReference| self.permitted(request, Action::Events, estate).is_ok();
        if !self
            .deployment
            .estates
            .keys()
            .any(|name| named(name).is_ok_and(|estate| is_permitted(&estate)))
        {
            return Err(ApiError::ForbiddenEverywhere {
                action: Action::Events,
                principal: principal.to_string(),
            });
        }
        let events = parse(&request.body)?;
        let windows = Windows::new(&self.states, &self.deployment, self.executions);
        let receipt = record_permitted(&self.environment, &windows, &events, is_permitted).await?;
        Ok(ApiResponse::json(202, &receipt))
    }
}

/// Accepts one event, an array of events, or the content of a CloudTrail log file.
fn parse(body: &[u8]) -> Result<Vec<Value>, ApiError> {
    if body.len() > MAX_BODY_BYTES {
        return Err(ApiError::Body(format!(
            "the events take {} bytes, but the limit is {MAX_BODY_BYTES}; send smaller batches",
            body.len()
        )));
    }
    let mut body: Value = serde_json::from_slice(body).map_err(|error| {
        ApiError::Body(format!("the events must be uncompressed JSON: {error}"))
    })?;
    Ok(match body.get_mut("Records").map(Value::take).unwrap_or(body) {
        Value::Array(events) => events,
        event => vec![event],
    })
}
