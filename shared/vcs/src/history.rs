//! Finds the commits between two others from the host's listing of history, which needs no diff.

use crate::commits::{HistoryCommit, MAX_COMMITS, RangeCommit};
use crate::repository::{Repository, unless_absent};
use run_model::host_error::HostError;
use std::collections::{BTreeMap, BTreeSet};

/// The most pages that are read for both commits together.
const MAX_PAGES: usize = 300;

pub(crate) enum Listing {
    /// The commits that only the head has and those that only the base has, oldest first.
    Complete {
        added: Vec<RangeCommit>,
        removed: Vec<RangeCommit>,
    },
    TooLong,
    Unavailable,
}

/// Reads the histories of both commits until they meet or end.
pub(crate) async fn list(
    repository: &dyn Repository,
    base: &str,
    head: &str,
) -> Result<Listing, HostError> {
    let mut graph = Graph::default();
    let tips = [head, base];
    let mut pages = [0, 0];
    for _ in 0..MAX_PAGES {
        let exclusive_commits = [graph.only_in(head, base), graph.only_in(base, head)];
        if exclusive_commits.iter().any(|commits| commits.len() > MAX_COMMITS) {
            return Ok(Listing::TooLong);
        }
        let side = match exclusive_commits.map(|commits| graph.commits(&commits)) {
            [Some(added), Some(removed)] => return Ok(Listing::Complete { added, removed }),
            [None, Some(_)] => 0,
            [Some(_), None] => 1,
            [None, None] => usize::from(pages[1] < pages[0]),
        };
        pages[side] += 1;
        let page =
            unless_absent(repository.history(tips[side], pages[side]).await)?.unwrap_or_default();
        if page.is_empty() {
            return Ok(Listing::Unavailable);
        }
        graph.0.extend(page.into_iter().map(|listed| (listed.commit.sha.clone(), listed)));
    }
    Ok(Listing::TooLong)
}

/// Sorts a part of the history of `head`. Hosts list it by date, which a wrong clock can disorder.
pub(crate) fn parents_first(
    commits: impl Iterator<Item = HistoryCommit>,
    head: &str,
) -> Vec<HistoryCommit> {
    let mut graph = Graph(commits.map(|listed| (listed.commit.sha.clone(), listed)).collect());
    let order: Vec<String> =
        graph.walk(head, &mut BTreeSet::new()).into_iter().map(str::to_owned).collect();
    order.iter().filter_map(|sha| graph.0.remove(sha)).collect()
}

/// The commits that have been listed so far.
#[derive(Default)]
struct Graph(BTreeMap<String, HistoryCommit>);

impl Graph {
    /// The known history of `tip` without that of `other`, parents first.
    fn only_in<'a>(&'a self, tip: &'a str, other: &'a str) -> Vec<&'a str> {
        let mut seen = BTreeSet::new();
        self.walk(other, &mut seen);
        self.walk(tip, &mut seen)
    }

    fn walk<'a>(&'a self, tip: &'a str, seen: &mut BTreeSet<&'a str>) -> Vec<&'a str> {
        let mut ordered = Vec::new();
        let mut waiting = vec![(tip, false)];
        while let Some((sha, are_parents_done)) = waiting.pop() {
            if are_parents_done {
                ordered.push(sha);
            } else if seen.insert(sha) {
                waiting.push((sha, true));
                let parents =
                    self.0.get(sha).into_iter().flat_map(|commit| commit.parents.iter().rev());
                waiting.extend(parents.map(|parent| (parent.as_str(), false)));
            }
        }
        ordered
    }

    /// `None` if one of them has not been listed yet.
    fn commits(&self, hashes: &[&str]) -> Option<Vec<RangeCommit>> {
        hashes.iter().map(|sha| Some(self.0.get(*sha)?.commit.clone())).collect()
    }
}
