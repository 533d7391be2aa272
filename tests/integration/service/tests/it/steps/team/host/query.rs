//! The parameters of a request, and the page of a list that they select.

use bytes::Bytes;
use http::Request;
use std::collections::BTreeMap;
use url::form_urlencoded;

/// The most entries that either host puts on a page.
const MAX_PAGE_SIZE: usize = 100;

pub(super) struct Query(BTreeMap<String, String>);

impl Query {
    pub(super) fn from_request(request: &Request<Bytes>) -> Query {
        let query = request.uri().query().unwrap_or_default();
        Query(form_urlencoded::parse(query.as_bytes()).into_owned().collect())
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn commit(&self, name: &str) -> usize {
        super::position(&self.0[name])
    }

    /// The first page is 1. A page's token is its number.
    pub(super) fn page_number(&self) -> usize {
        self.get("page").or(self.get("page_token")).map_or(1, super::number)
    }

    /// The requested page, and whether another follows.
    pub(super) fn page<'a, T>(&self, items: &'a [T], default_size: usize) -> (&'a [T], bool) {
        let size = self.get("per_page").map_or(default_size, super::number).min(MAX_PAGE_SIZE);
        let mut pages = items.chunks(size).skip(self.page_number() - 1);
        (pages.next().unwrap_or_default(), pages.next().is_some())
    }
}
