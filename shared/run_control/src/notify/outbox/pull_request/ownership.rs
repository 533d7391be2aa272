//! Distinguishes a deployment's comments from those of others that share its repository.

use super::PullRequest;
use super::upgrade::UnsignedComments;
use crate::notify::outbox::{DeliveryError, Sender};
use run_store::states::RunStateError;
use std::collections::BTreeSet;
use vcs::host::RepositoryHost;
use vcs::markers::{MERGED, MarkedComment, PLANS, Signature, has_marker};

/// Whether comments on these pull requests show that another deployment writes the same statuses.
pub(in crate::notify::outbox) async fn has_namesake(
    sender: Sender<'_>,
    repository: &str,
    pull_requests: &BTreeSet<u64>,
) -> Result<bool, DeliveryError> {
    if pull_requests.is_empty() {
        return Ok(false);
    }
    let host = sender.host(repository).await?;
    let signature = sender.signature().await?;
    for &number in pull_requests {
        let pull_request = PullRequest { states: sender.states(), repository, number };
        let comments = match Comments::read(sender, &*host, pull_request, &signature).await {
            // Some tokens may set statuses, but not read pull requests.
            Err(error) if !error.is_transient() => continue,
            comments => comments?,
        };
        if comments.show_namesake().await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The comments of all deployments on one pull request.
pub(super) struct Comments<'a> {
    pull_request: PullRequest<'a>,
    signature: &'a Signature,
    /// The address that this deployment's links start with.
    pages: Option<&'a str>,
    all: Vec<MarkedComment>,
}

impl<'a> Comments<'a> {
    pub(super) async fn read(
        sender: Sender<'a>,
        host: &dyn RepositoryHost,
        pull_request: PullRequest<'a>,
        signature: &'a Signature,
    ) -> Result<Comments<'a>, DeliveryError> {
        let comments = host.marked_comments(pull_request.number).await?;
        Ok(Comments {
            pull_request,
            signature,
            pages: sender.outbox.pages.as_deref(),
            all: comments,
        })
    }

    fn unsigned(&self) -> UnsignedComments<'a> {
        UnsignedComments { pull_request: self.pull_request, pages: self.pages }
    }

    /// This deployment's comment with a marker.
    pub(super) async fn own(&self, marker: &str) -> Result<Option<&MarkedComment>, RunStateError> {
        let prefix = self.signature.prefix(marker);
        if let Some(signed) = self.all.iter().find(|comment| comment.body.starts_with(&prefix)) {
            return Ok(Some(signed));
        }
        self.unsigned().own(marker, &self.all).await
    }

    /// Whether another deployment has commented whose statuses have the same names as this one's.
    /// Replies do not count, because they are not updated when their deployment gets a name.
    async fn show_namesake(&self) -> Result<bool, RunStateError> {
        let Signature { id, name } = self.signature;
        for MarkedComment { body, .. } in &self.all {
            let Some(marker) = [PLANS, MERGED].into_iter().find(|marker| has_marker(body, marker))
            else {
                continue;
            };
            let is_namesake = match Signature::from_comment(body) {
                Some(other) => other.id != *id && other.name == *name,
                None => name.is_none() && self.unsigned().is_foreign(marker, body).await?,
            };
            if is_namesake {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
