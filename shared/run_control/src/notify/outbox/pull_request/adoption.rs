//! Signs the comments in which an earlier release has presented plans for approval.
//!
//! Another deployment may have overwritten such a comment. Its plans then no longer count as shown.

use super::ownership::Comments;
use super::{Posted, PullRequest};
use crate::notify::outbox::lease::{self, Last, Shared};
use crate::notify::outbox::{DeliveryError, Sender};
use async_trait::async_trait;
use engine_model::environment::identifiers::RunId;
use vcs::markers::{MERGED, PLANS};

pub(in crate::notify::outbox) async fn adopt(
    sender: Sender<'_>,
    pull_request: PullRequest<'_>,
    holder: &RunId,
) -> Result<(), DeliveryError> {
    for marker in [PLANS, MERGED] {
        let key = pull_request.comment_key(marker)?;
        let adoption = Adoption { sender, pull_request, marker };
        lease::refresh(sender.states(), &key, holder, &adoption).await?;
    }
    Ok(())
}

struct Adoption<'a> {
    sender: Sender<'a>,
    pull_request: PullRequest<'a>,
    marker: &'a str,
}

#[async_trait]
impl Shared for Adoption<'_> {
    type Sent = Posted;
    type Update = ();

    async fn update(
        &self,
        last: &Last<Posted>,
        _is_recheck: bool,
    ) -> Result<Option<()>, DeliveryError> {
        if last.sent.is_signed || last.sent.waiting.is_empty() { Ok(None) } else { Ok(Some(())) }
    }

    async fn send(&self, _update: (), last: &Last<Posted>) -> Result<Posted, DeliveryError> {
        let Adoption { sender, pull_request, marker } = *self;
        let host = sender.host(pull_request.repository).await?;
        let signature = sender.signature().await?;
        let comments = Comments::read(sender, &*host, pull_request, &signature).await?;
        let Some(own_comment) = comments.own(marker).await? else {
            return Ok(last.sent.successor());
        };
        if let Some(rest) = own_comment.body.strip_prefix(marker) {
            let text = signature.header(marker) + rest;
            host.put_comment(pull_request.number, Some(own_comment.id), &text).await?;
        }
        Ok(Posted { is_signed: true, waiting: last.sent.waiting.clone(), ..last.sent.successor() })
    }
}
