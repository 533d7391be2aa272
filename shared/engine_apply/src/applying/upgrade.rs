//! Resumes the calls that an earlier release left in an estate's records.

use super::target::Target;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::record_format::body::Claim;

impl Target {
    /// Puts an object in doubt if an earlier release recorded it only because its name matched.
    /// Returns whether there was one.
    pub(super) async fn doubt_found_object(&self, claim: &Claim) -> bool {
        let current = self.walk.records.get(&self.address).current;
        let Some(candidate) = claim.found_object(current.as_ref()) else { return false };
        self.walk.records.drop_current(&self.address);
        self.doubt(claim, vec![candidate]).await;
        true
    }

    /// Fails a change whose object an earlier release recorded before its call had finished.
    pub(super) async fn fail_unfinished(&self, change: &ResourceInstanceChange) {
        if let Some(claim) = self.walk.recorder.claim(&self.address)
            && self.doubt_found_object(&claim).await
        {
            return;
        }
        match self.recorded().await {
            Ok(Some(object)) => self.fail_unanswered(change, object).await,
            Ok(None) => self.is_gone().await,
            Err(_) => self.walk.leave(),
        }
    }
}
