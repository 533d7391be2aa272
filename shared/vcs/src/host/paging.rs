//! Reads lists that a host divides into pages.

use super::api::{Api, MAX_RESPONSE_BYTES, Paging};
use crate::markers::{MarkedComment, OURS};
use bytes::Bytes;
use http::Method;
use run_model::host_error::HostError;
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// The requested size of a page: the most that GitHub and GitLab allow.
pub(super) const PAGE: usize = 100;
/// The most pages that are searched for Plumbline's comment.
const COMMENT_PAGES: usize = 20;

pub(super) struct Page<T> {
    pub(super) items: Vec<T>,
    /// The length of the whole list, if the host reports it.
    total: Option<usize>,
    /// Whether another page follows, if the host reports that.
    has_next: Option<bool>,
}

#[derive(Deserialize)]
struct Comment {
    id: u64,
    #[serde(default)]
    body: Option<String>,
}

impl Api {
    /// One page of a list, counted from 1. `path` may have a query.
    pub(super) async fn page<T: DeserializeOwned>(
        &self,
        path: &str,
        number: usize,
    ) -> Result<Page<T>, HostError> {
        let size = match self.dialect.paging {
            Paging::FullPages | Paging::NextPageHeader => "per_page",
            Paging::TotalHeader => "limit",
        };
        let separator = if path.contains('?') { '&' } else { '?' };
        let path = format!("{path}{separator}{size}={PAGE}&page={number}");
        let response = self.exchange(&Method::GET, &path, Bytes::new(), MAX_RESPONSE_BYTES).await?;
        let total = response.headers().get("x-total-count");
        let total = total.and_then(|total| total.to_str().ok()?.parse().ok());
        let has_next = response.headers().get("x-next-page").map(|next| !next.is_empty());
        let items = self.parse_response(&path, &self.successful(&Method::GET, &path, response)?)?;
        Ok(Page { items, total, has_next })
    }

    /// Whether a page that follows `earlier` items ends its list.
    fn is_last<T>(&self, Page { items, total, has_next }: &Page<T>, earlier: usize) -> bool {
        match self.dialect.paging {
            // More than a page means that the server has not divided the list.
            Paging::FullPages => items.len() != PAGE,
            // A proxy may drop the header.
            Paging::NextPageHeader => !has_next.unwrap_or(items.len() == PAGE),
            Paging::TotalHeader => {
                items.is_empty() || total.is_some_and(|total| earlier + items.len() >= total)
            }
        }
    }

    /// Every item of a list. `None` if there are more than `most`.
    pub(super) async fn list<T: DeserializeOwned>(
        &self,
        path: &str,
        most: usize,
    ) -> Result<Option<Vec<T>>, HostError> {
        let mut all_items = Vec::new();
        for number in 1.. {
            let page: Page<T> = self.page(path, number).await?;
            let is_last = self.is_last(&page, all_items.len());
            all_items.extend(page.items);
            if all_items.len().max(page.total.unwrap_or(0)) > most {
                break;
            }
            if is_last {
                return Ok(Some(all_items));
            }
            // Hidden items count too, so that short pages cannot go on forever.
            if page.has_next == Some(true) && number * PAGE >= most {
                break;
            }
        }
        Ok(None)
    }

    /// The id of the first comment at `path` that starts with `marker`.
    pub(super) async fn comment(&self, path: &str, marker: &str) -> Result<Option<u64>, HostError> {
        Ok(self.comments(path, marker, 1).await?.first().map(|comment| comment.id))
    }

    /// The comments at `path` that any deployment has written.
    pub(super) async fn marked_comments(
        &self,
        path: &str,
    ) -> Result<Vec<MarkedComment>, HostError> {
        self.comments(path, OURS, usize::MAX).await
    }

    /// Reads pages until `enough` comments start with `prefix`, but at most [`COMMENT_PAGES`].
    async fn comments(
        &self,
        path: &str,
        prefix: &str,
        enough: usize,
    ) -> Result<Vec<MarkedComment>, HostError> {
        let mut matches = Vec::new();
        let mut earlier = 0;
        for number in 1..=COMMENT_PAGES {
            let page: Page<Comment> = self.page(path, number).await?;
            let is_last = self.is_last(&page, earlier);
            earlier += page.items.len();
            matches.extend(page.items.into_iter().filter_map(|Comment { id, body }| {
                Some(MarkedComment { id, body: body.filter(|body| body.starts_with(prefix))? })
            }));
            if is_last || matches.len() >= enough {
                break;
            }
        }
        Ok(matches)
    }
}
