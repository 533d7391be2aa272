//! Acknowledging a drift finding.

use super::error::ApiError;
use super::names::named;
use super::{Api, ApiRequest, ApiResponse};
use crate::responses::Acknowledged;
use run_model::deployment::Action;
use serde::Deserialize;
use std::collections::BTreeMap;
use views::findings::Acknowledgement;

const MAX_REASON_LENGTH: usize = 500;
const MAX_DAYS: i64 = 365;
const DAY: i64 = 24 * 60 * 60;

/// The body of `POST /estates/{estate}/findings/{finding}/acknowledge`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Acknowledge {
    /// The value that the caller has seen.
    fingerprint: String,
    reason: String,
    days: i64,
}

impl Acknowledge {
    fn from_form(request: &ApiRequest) -> Acknowledge {
        let mut fields: BTreeMap<String, String> = request.fields().collect();
        let mut field = |name: &str| fields.remove(name).unwrap_or_default();
        let days = field("days").trim().parse().unwrap_or_default();
        Acknowledge { fingerprint: field("fingerprint"), reason: field("reason"), days }
    }
}

impl Api<'_> {
    pub(super) async fn acknowledge(
        &self,
        request: &ApiRequest,
        estate: &str,
        finding: &str,
    ) -> Result<ApiResponse, ApiError> {
        let estate = named(estate)?;
        let principal = self.permitted(request, Action::Acknowledge, &estate)?;
        let body =
            if request.is_form() { Acknowledge::from_form(request) } else { request.parsed()? };
        let reason = body.reason.trim();
        if !(1..=MAX_REASON_LENGTH).contains(&reason.chars().count())
            || reason.contains(char::is_control)
        {
            let problem =
                format!("`reason` must be one line of 1 to {MAX_REASON_LENGTH} characters");
            return Err(ApiError::Body(problem));
        }
        if !(1..=MAX_DAYS).contains(&body.days) {
            return Err(ApiError::Body(format!("`days` must be between 1 and {MAX_DAYS}")));
        }
        let acknowledgement = Acknowledgement {
            by: principal.to_string(),
            reason: reason.to_owned(),
            until: self.environment.clock.seconds() + body.days * DAY,
        };
        let found =
            self.states.acknowledge(&estate, (finding, &body.fingerprint), &acknowledgement);
        let found = found.await?.ok_or(ApiError::NoFinding)?;
        if request.is_form() {
            return Ok(ApiResponse::see_other("../../../../drift".to_owned()));
        }

        let body = Acknowledged { finding: found.id, acknowledgement: found.acknowledgement };
        Ok(ApiResponse::json(200, &body))
    }
}
