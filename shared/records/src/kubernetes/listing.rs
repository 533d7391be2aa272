//! Lists all Secrets of a namespace, page by page, as of one point in time.
//!
//! If a listing omitted a record, its resource would be created again. A listing is therefore
//! either complete or an error. All pages must have the same resource version, and their remaining
//! count must fall to zero. A listing that expires midway is restarted.

use k8s_openapi::api::core::v1::Secret;
use kube::api::ListMeta;

use super::Refusal;
use super::refusal::ListingProblem;
use super::requests::{PageFailure, Requests};
use crate::StoreError;

/// The maximum number of attempts at a listing that keeps expiring (410 Gone).
const MAX_LISTING_ATTEMPTS: u32 = 5;

/// The result of a complete listing.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// How many Secrets the namespace has.
    pub(super) count: usize,
    /// The Secrets that the caller's filter kept.
    pub(super) kept: Vec<Secret>,
}

/// Lists every Secret in the namespace and passes it through `keep`, which can drop or trim it. A
/// namespace may hold a lot of unrelated data.
pub(super) async fn all_secrets(
    requests: &Requests,
    page_size: u32,
    keep: impl Fn(Secret) -> Option<Secret>,
) -> Result<Listing, StoreError> {
    for _ in 0..MAX_LISTING_ATTEMPTS {
        match list_from_start(requests, page_size, &keep).await {
            Ok(listing) => return Ok(listing),
            Err(PageFailure::Gone) => {}
            Err(PageFailure::Store(error)) => return Err(error),
        }
    }
    Err(untrusted(requests, ListingProblem::AlwaysGone { starts: MAX_LISTING_ATTEMPTS }))
}

async fn list_from_start(
    requests: &Requests,
    page_size: u32,
    keep: &impl Fn(Secret) -> Option<Secret>,
) -> Result<Listing, PageFailure> {
    let mut listing = Listing::default();
    let mut progress = Progress::default();
    loop {
        let page = requests.page(page_size, progress.token()).await?;
        let has_more = progress
            .take(&page.metadata, page.items.len())
            .map_err(|problem| PageFailure::Store(untrusted(requests, problem)))?;
        listing.count += page.items.len();
        listing.kept.extend(page.items.into_iter().filter_map(keep));
        if !has_more {
            return Ok(listing);
        }
    }
}

fn untrusted(requests: &Requests, problem: ListingProblem) -> StoreError {
    Refusal::ListingWithoutEnd { problem, place: requests.place.clone() }.into()
}

/// The pagination state of a listing.
#[derive(Debug, Default)]
struct Progress {
    token: Option<String>,
    remaining: Option<i64>,
    version: Option<String>,
}

impl Progress {
    fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// Validates a page's metadata, and returns whether another page follows.
    fn take(&mut self, page: &ListMeta, items: usize) -> Result<bool, ListingProblem> {
        if self.token.is_some() && page.resource_version != self.version {
            return Err(ListingProblem::VersionMoves);
        }
        self.version.clone_from(&page.resource_version);
        let remaining = page.remaining_item_count.filter(|count| *count > 0);
        let token = page.continue_.clone().filter(|token| !token.is_empty());
        let Some(token) = token else {
            return match remaining {
                None => Ok(false),
                Some(remaining) => Err(ListingProblem::EndsEarly { remaining }),
            };
        };
        if items == 0 {
            return Err(ListingProblem::EmptyPage);
        }
        if self.token.as_ref() == Some(&token) {
            return Err(ListingProblem::SameToken);
        }
        // A server may omit the count, but a count that it gives must decrease.
        if let (Some(before), Some(remaining)) = (self.remaining, remaining)
            && remaining >= before
        {
            return Err(ListingProblem::RemainderStays { remaining });
        }
        self.remaining = remaining.or(self.remaining);
        self.token = Some(token);
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(token: &str, remaining: Option<i64>, version: &str) -> ListMeta {
        ListMeta {
            continue_: Some(token.to_owned()),
            remaining_item_count: remaining,
            resource_version: Some(version.to_owned()),
            ..Default::default()
        }
    }

    fn outcome(pages: &[(ListMeta, usize)]) -> Result<bool, ListingProblem> {
        let mut progress = Progress::default();
        let mut last = Ok(true);
        for (page, items) in pages {
            last = progress.take(page, *items);
            last?;
        }
        last
    }

    #[test]
    fn a_whole_listing_ends() {
        let pages =
            [(page("a", Some(3), "7"), 2), (page("b", Some(1), "7"), 2), (page("", None, "7"), 1)];
        assert_eq!(outcome(&pages), Ok(false));
        assert_eq!(outcome(&[(page("", Some(0), "7"), 0)]), Ok(false));
        assert_eq!(outcome(&[(page("a", None, "7"), 2), (page("b", None, "7"), 2)]), Ok(true));
    }

    #[test]
    fn what_does_not_come_to_an_end_is_refused() {
        let stays = [(page("a", Some(3), "7"), 2), (page("b", Some(3), "7"), 2)];
        assert_eq!(outcome(&stays), Err(ListingProblem::RemainderStays { remaining: 3 }));
        let early = [(page("a", Some(3), "7"), 2), (page("", Some(1), "7"), 2)];
        assert_eq!(outcome(&early), Err(ListingProblem::EndsEarly { remaining: 1 }));
        assert_eq!(outcome(&[(page("a", None, "7"), 0)]), Err(ListingProblem::EmptyPage));
        let repeated_token = [(page("a", None, "7"), 2), (page("a", None, "7"), 2)];
        assert_eq!(outcome(&repeated_token), Err(ListingProblem::SameToken));
        let moves = [(page("a", None, "7"), 2), (page("", None, "8"), 2)];
        assert_eq!(outcome(&moves), Err(ListingProblem::VersionMoves));
    }
}
