//! Identifies which source has invoked this function.

use serde_json::Value;

#[derive(Debug, PartialEq)]
pub(crate) enum Trigger {
    /// EventBridge events from CloudTrail. A message that is not JSON is null.
    CloudTrail(Vec<Value>),
    Schedule(Value),
    Request(Value),
}

impl Trigger {
    pub(crate) fn from_payload(payload: Value) -> Trigger {
        if let Some(messages) = payload["Records"].as_array() {
            return Trigger::CloudTrail(messages.iter().map(event_in).collect());
        }
        // CloudTrail's events about EventBridge and its scheduler have the same sources as a
        // schedule.
        if payload["detail-type"].as_str().is_some_and(|kind| kind.ends_with("via CloudTrail")) {
            return Trigger::CloudTrail(vec![payload]);
        }
        match payload["source"].as_str() {
            Some("aws.events" | "aws.scheduler") => Trigger::Schedule(payload),
            _ => Trigger::Request(payload),
        }
    }
}

fn event_in(message: &Value) -> Value {
    message["body"].as_str().and_then(|body| serde_json::from_str(body).ok()).unwrap_or_default()
}
