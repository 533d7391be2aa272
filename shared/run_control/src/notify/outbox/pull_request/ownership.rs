//! Distinguishes a deployment's comments from those of others that share its repository.

use super::{Posted, PullRequest};
use crate::notify::outbox::lease::Last;
use crate::notify::outbox::{DeliveryError, Sender};
use run_model::artifact::digest;
use run_model::link::run_of;
use run_store::keys;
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

    /// This deployment's comment with a marker.
    pub(super) async fn own(&self, marker: &str) -> Result<Option<&MarkedComment>, RunStateError> {
        let prefix = self.signature.prefix(marker);
        if let Some(signed) = self.all.iter().find(|comment| comment.body.starts_with(&prefix)) {
            return Ok(Some(signed));
        }
        for comment in &self.all {
            if comment.body.starts_with(marker) && self.has_written(marker, &comment.body).await? {
                return Ok(Some(comment));
            }
        }
        Ok(None)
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
                None => name.is_none() && self.is_foreign(marker, body).await?,
            };
            if is_namesake {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether another deployment is known to have written an unsigned comment. An unknown text
    /// does not show that, because a person may have edited this deployment's comment.
    async fn is_foreign(&self, marker: &str, body: &str) -> Result<bool, RunStateError> {
        if self.has_written(marker, body).await? {
            return Ok(false);
        }
        if !self.last_posted(marker).await?.sent.began_unsigned() {
            return Ok(true);
        }
        // Each row of the table of estates starts with a link to its run.
        let linked = body.lines().find_map(|line| {
            let (_, link) = line.strip_prefix("| [")?.split_once("](")?;
            let (estate, run) = run_of(link.split_once(')')?.0)?;
            keys::run_state(&estate, &run).ok()
        });
        let Some(run) = linked else { return Ok(false) };
        Ok(self.pull_request.states.store().get(&run).await?.is_none())
    }

    async fn last_posted(&self, marker: &str) -> Result<Last<Posted>, RunStateError> {
        let key = self.pull_request.comment_key(marker)?;
        Ok(Last::read(self.pull_request.states, &key).await?.0)
    }

    /// Whether an earlier release of this deployment was the last to write an unsigned comment.
    async fn has_written(&self, marker: &str, body: &str) -> Result<bool, RunStateError> {
        let last = self.last_posted(marker).await?;
        if last.sent.text.is_empty() && !last.is_in_doubt() {
            return Ok(false);
        }
        // A browser changes the line endings when it saves a comment.
        let body = &body.replace("\r\n", "\n");
        // The text ended with an empty line, which hosts trim.
        let text = digest(format!("{}\n\n", body.trim_end()).as_bytes());
        // The link remains if a person has edited the comment, or the host's response was lost.
        let link = self.pages.map(|pages| format!("]({}/rollouts/", pages.trim_end_matches('/')));
        Ok(last.sent.text == text
            || link.is_some_and(|link| body.contains(&link))
            || self.pull_request.previews_in(body).await?.is_some())
    }
}
