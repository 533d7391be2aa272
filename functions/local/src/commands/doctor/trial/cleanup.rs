//! Ends the runs of trials, and deletes what they have stored.

use super::{BUCKET_PERMISSIONS, Trial, status_of};
use crate::commands::doctor::findings::{Area, Findings};
use hyper::StatusCode;
use records::StoreError;
use run_model::trial::{ESTATE, Grant};
use run_store::trial;
use serde_json::json;
use std::time::Duration;

/// How long cancelled runs get to end. One may have to wait for its build to start.
const MAX_WAIT: Duration = Duration::from_secs(3 * 60);
const PAUSE: Duration = Duration::from_millis(500);

struct Removal {
    objects: usize,
    /// The runs whose executions had not ended.
    unfinished: usize,
}

impl Trial<'_> {
    /// Removes what an interrupted trial has left. Returns whether this one can begin.
    pub(super) async fn remove_earlier(&self, findings: &mut Findings) -> bool {
        match self.remove().await {
            Ok(Removal { objects: 0, .. }) => {}
            Ok(_) => findings.pass(Area::Trial, "The objects of an earlier trial were deleted."),
            Err(error) => {
                let message = format!(
                    "The trial did not start, because the objects of earlier trials cannot be listed or deleted: {error}"
                );
                findings.fail(Area::Trial, message, BUCKET_PERMISSIONS);
                return false;
            }
        }
        true
    }

    pub(super) async fn remove_own(&self, findings: &mut Findings) {
        let removal = match self.is_current().await {
            Ok(true) => self.remove().await,
            Ok(false) => {
                let message = "Another trial has replaced this one, and deletes its objects.";
                return findings.fail(Area::Trial, message, "Run one trial at a time.");
            }
            Err(error) => Err(error),
        };
        match removal {
            Ok(Removal { unfinished: 0, .. }) => {
                findings.pass(Area::Trial, "The trial's runs, records and artifacts were deleted.");
            }
            Ok(Removal { unfinished, .. }) => findings.warn(
                Area::Trial,
                format!("The trial's objects were deleted before {unfinished} of its runs had ended. Their executions will fail, which raises the stack's alarms."),
                "Stop them in Step Functions, or ignore those alarms.",
            ),
            Err(error) => findings.fail(
                Area::Trial,
                format!("The trial's objects were not all deleted: {error}"),
                format!("Run the trial again, which deletes them. {BUCKET_PERMISSIONS}"),
            ),
        }
    }

    pub(super) async fn withdraw_grant(&self, findings: &mut Findings) {
        let withdrawn = match self.is_current().await {
            Ok(true) => trial::delete_grant(&*self.settings).await,
            other => other.map(drop),
        };
        if let Err(error) = withdrawn {
            let message = format!("settings/{} was not deleted: {error}", Grant::OBJECT);
            findings.fail(Area::Trial, message, BUCKET_PERMISSIONS);
        }
    }

    async fn is_current(&self) -> Result<bool, StoreError> {
        Ok(trial::grant(&*self.settings).await?.as_ref() == Some(&self.grant))
    }

    async fn remove(&self) -> Result<Removal, StoreError> {
        let clock = &self.session.clock;
        let artifacts = &*self.stores.artifacts;
        let end = clock.elapsed() + MAX_WAIT;
        let mut unfinished = 0;
        for run in self.stores.stored_runs().await? {
            while !trial::is_finished(artifacts, &run).await? {
                let path = format!("/runs/{run}/cancel");
                let body = json!({"estate": ESTATE});
                // The request fails if the run is applying or has just ended. Such a run finishes
                // without help.
                let refusal = self.api.post(&path, &body).await.err();
                if refusal.as_ref().and_then(status_of) == Some(StatusCode::NOT_FOUND) {
                    break;
                }
                if clock.elapsed() >= end {
                    unfinished += 1;
                    break;
                }
                clock.sleep(PAUSE).await;
            }
        }
        // Another trial may have begun during the wait, and deletes these objects itself.
        let objects = if self.is_current().await? { self.stores.remove().await? } else { 0 };
        Ok(Removal { objects, unfinished })
    }
}
