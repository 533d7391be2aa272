//! Identifies which source has invoked this function.

use crate::request;
use run_api::ApiRequest;
use run_step::logging::Subject;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
#[serde(from = "Value")]
pub(crate) enum Trigger {
    /// EventBridge events from CloudTrail. A message that is not JSON is null.
    CloudTrail(Vec<Value>),
    Schedule(Value),
    Request {
        request: Box<ApiRequest>,
        has_verified_token: bool,
    },
    Unknown(serde_json::Error),
}

impl Trigger {
    pub(crate) fn subject(&self) -> Subject {
        let step = match self {
            Trigger::CloudTrail(_) => "receive events",
            Trigger::Schedule(_) => "start scheduled work",
            Trigger::Request { request, .. } => return run_api::logging::subject(request),
            Trigger::Unknown(_) => run_api::logging::STEP,
        };
        Subject { step, ..Subject::default() }
    }
}

impl From<Value> for Trigger {
    fn from(payload: Value) -> Trigger {
        if let Some(messages) = payload["Records"].as_array() {
            return Trigger::CloudTrail(messages.iter().map(event_in).collect());
        }
        // CloudTrail's events about EventBridge and its scheduler have the same sources as a
        // schedule.
        if payload["detail-type"].as_str().is_some_and(|kind| kind.ends_with("via CloudTrail")) {
            return Trigger::CloudTrail(vec![payload]);
        }
        if let Some("aws.events" | "aws.scheduler") = payload["source"].as_str() {
            return Trigger::Schedule(payload);
        }
        let event = match serde_json::from_value(payload) {
            Ok(event) => event,
            Err(error) => return Trigger::Unknown(error),
        };
        let has_verified_token = request::has_verified_token(&event);
        Trigger::Request { request: Box::new(request::from_event(event)), has_verified_token }
    }
}

fn event_in(message: &Value) -> Value {
    message["body"].as_str().and_then(|body| serde_json::from_str(body).ok()).unwrap_or_default()
}
