//! The log fields of a request. They include neither the query nor the body.

use crate::{ApiError, ApiRequest, ApiResponse, Route};
use run_step::logging::{Outcome, Subject};

/// The step of every request.
pub const STEP: &str = "api";

pub fn subject(request: &ApiRequest) -> Subject {
    let mut subject = Subject {
        step: STEP,
        estate: request.query.get("estate").cloned(),
        route: Some(format!("{} {}", request.method, request.path)),
        ..Subject::default()
    };
    if let Ok(mut route) = Route::from_request(request) {
        subject.run = route.run().map(str::to_owned);
        subject.estate = route.estate_mut().cloned().or(subject.estate);
    }
    subject
}

/// The response to send, and the outcome to log.
pub fn conclude(
    request: &ApiRequest,
    result: Result<ApiResponse, ApiError>,
) -> (ApiResponse, Outcome) {
    let (response, outcome) = match result {
        Ok(response) if response.status < 400 => (response, Outcome::success()),
        Ok(response) => (response, Outcome::new("refused")),
        Err(error) if error.status() >= 500 => {
            (error.response(request), Outcome::unavailable(&error))
        }
        Err(error) => {
            // This error may quote the body, which can have the values of variables.
            let text = if let ApiError::Body(_) = error { None } else { Some(error.to_string()) };
            (error.response(request), Outcome { error: text, ..Outcome::new("refused") })
        }
    };
    let outcome = outcome.with_code(&response.status);
    (response, outcome)
}
