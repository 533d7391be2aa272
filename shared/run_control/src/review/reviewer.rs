//! Selects the pull request review that can approve a plan, or explains why none can.

use engine_model::environment::identifiers::Principal;
use engine_model::record_format::key::EstateName;
use jiff::Timestamp;
use run_model::approvers::{Occasion, approver_with_login, may_approve};
use run_model::deployment::Deployment;
use run_model::person::PlanAuthors;
use vcs::host::{MergedPullRequest, Review, ReviewVerdict};

/// The rules that a review has to pass.
pub(super) struct ReviewRules<'a> {
    pub(super) deployment: &'a Deployment,
    pub(super) estate: &'a EstateName,
    pub(super) request: &'a MergedPullRequest,
    /// When the comment with the plan was last written.
    pub(super) commented: Timestamp,
    /// Everyone who wrote the reviewed changes, and the run's requester.
    pub(super) authors: PlanAuthors,
}

impl<'a> ReviewRules<'a> {
    /// The first approving review that passes all rules, with the principal who gave it. The error
    /// explains why no review qualifies.
    pub(super) fn select(&self) -> Result<(Principal, &'a Review), String> {
        let reviews = &self.request.reviews;
        let objects = |review: &&Review| {
            review.verdict == ReviewVerdict::ChangesRequested && self.approver(review).is_some()
        };
        if let Some(review) = reviews.iter().find(objects) {
            return Err(format!("{} requested changes", review.login));
        }
        let mut problems = Vec::new();
        for review in reviews {
            match self.check(review) {
                Ok(principal) => return Ok((principal, review)),
                Err(problem) => problems.push(format!("the review by {} {problem}", review.login)),
            }
        }
        if problems.is_empty() {
            Err("it has no approving review".to_owned())
        } else {
            Err(problems.join("; "))
        }
    }

    fn check(&self, review: &Review) -> Result<Principal, &'static str> {
        match review.verdict {
            ReviewVerdict::Approved => {}
            ReviewVerdict::Dismissed => return Err("was dismissed"),
            _ => return Err("does not approve"),
        }
        if review.commit.as_ref().is_some_and(|commit| *commit != self.request.head) {
            return Err("is for an earlier commit");
        }
        if review.submitted <= self.commented {
            return Err("was given before the comment showed this plan");
        }
        let principal =
            self.approver(review).ok_or("is not by a principal who may approve this estate")?;
        let approver = (&principal).into();
        match may_approve(self.deployment, self.estate, &approver, Occasion::Review, &self.authors)
        {
            Ok(_) => Ok(principal),
            Err(_) => Err("is by an author of the changes"),
        }
    }

    fn approver(&self, review: &Review) -> Option<Principal> {
        approver_with_login(self.deployment, self.estate, &review.login, Occasion::Review)
    }
}
