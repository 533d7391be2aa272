//! Tells an outage of a backend from its other failures, so that a message advises only trying
//! again.

use super::{BackendError, BackendReader};
use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use providers::https::{Https, HttpsError};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// A client that remembers whether its last request ended in a transient failure.
pub(super) struct OutageWatch {
    inner: Arc<dyn Https>,
    is_out: AtomicBool,
}

impl OutageWatch {
    /// Returns the watch, and a reader whose requests it sees.
    pub(super) fn over(reader: &BackendReader) -> (Arc<OutageWatch>, BackendReader) {
        let watch = Arc::new(OutageWatch { inner: reader.https.clone(), is_out: false.into() });
        (watch.clone(), BackendReader { https: watch, ..reader.clone() })
    }

    /// Marks the error of a read as transient if the read's last request was.
    pub(super) fn classify(&self, error: BackendError) -> BackendError {
        match error {
            BackendError::Refused { .. } | BackendError::Credentials { .. } => {
                let is_out = self.is_out.load(Ordering::Relaxed);
                error.transient_if(is_out)
            }
            error => error,
        }
    }
}

#[async_trait]
impl Https for OutageWatch {
    async fn send(
        &self,
        request: Request<Bytes>,
        limit: u64,
    ) -> Result<Response<Bytes>, HttpsError> {
        let outcome = self.inner.send(request, limit).await;
        let is_out = match &outcome {
            Ok(response) => retries::is_transient(response.status().as_u16()),
            Err(error) => error.transient().is_some(),
        };
        self.is_out.store(is_out, Ordering::Relaxed);
        outcome
    }

    fn first_pause(&self) -> Duration {
        self.inner.first_pause()
    }
}
