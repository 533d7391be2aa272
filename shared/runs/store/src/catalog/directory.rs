//! Finds out which estates' catalogs contain a name, without reading the catalogs.
//!
//! One cache holds short digests of the names in every catalog. A listing shows which of its entries are outdated.

use super::documents::{NAMES, names_key, read_names};
use super::identity::ObjectIdentity;
use super::resource::Names;
use crate::document::{self, Document, IfDamaged};
use crate::states::{RunStateError, RunStates};
use crate::summary::ReadBudget;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::future::try_join;
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::{Key, Version};
use run_model::reference::EstateReference;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet, HashSet};

const KEY: &str = "~summaries/caches/names.json";
/// The number of catalogs that are read at once.
pub(super) const AT_ONCE: usize = 16;
/// The cache is large, so it is written only if that saves the next reader this many requests.
const WORTH_SAVING: usize = 8;
/// The length of a name's digest ([`Term`]) in characters, which is 36 bits. A collision costs one needless read.
const LENGTH: usize = 6;

/// The digest of a word, of a whole name or of an object's identity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Term(String);

impl Term {
    fn of(text: &str) -> Term {
        let mut digest = URL_SAFE_NO_PAD.encode(&Sha256::digest(text)[..LENGTH]);
        digest.truncate(LENGTH);
        Term(digest)
    }

    /// The search term that flags an estate in which some resource name is masked. It cannot collide with the term of a word or a
    /// name.
    pub(super) fn masked() -> Term {
        Term::of("?")
    }

    pub(super) fn of_object(object: &ObjectIdentity) -> Term {
        Term::of(object.as_str())
    }
}

/// The words of a name in lower case, with a space before and after each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Words(String);

impl Words {
    pub(super) fn of(name: &str) -> Words {
        let words = name.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
        Words(words.fold(" ".to_owned(), |all, word| all + &word.to_lowercase() + " "))
    }

    /// Whether the words of `part` follow each other here.
    pub(super) fn contains(&self, part: &Words) -> bool {
        self.0.contains(&part.0)
    }

    pub(super) fn whole(&self) -> Term {
        Term::of(&self.0)
    }

    pub(super) fn each(&self) -> impl Iterator<Item = Term> {
        self.0.split_whitespace().map(Term::of)
    }
}

/// For each estate, the version of its document of resource names, and the concatenated digests of those names.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Cache(BTreeMap<EstateReference, (Version, String)>);

impl Document for Cache {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

/// The current search terms (digests of resource names) of some estates.
#[derive(Default)]
pub(super) struct Directory {
    terms: BTreeMap<EstateReference, String>,
    /// The number of estates that have not published a list of their resources.
    pub(super) unpublished: usize,
    /// The number of estates that were left out because the limit on store requests or time was reached.
    pub(super) loading: usize,
}

impl Directory {
    /// Reads the search terms of `estates`. Takes two requests, plus one for each outdated cache entry and one to save the cache.
    pub(super) async fn read(
        states: &RunStates,
        estates: &[EstateReference],
        budget: &ReadBudget<'_>,
    ) -> Result<Directory, RunStateError> {
        let (store, key) = (states.store(), Key::new(KEY)?);
        let listing = async { Ok(store.list(NAMES).await?) };
        let ((cache, cache_version), listed) =
            try_join(document::read::<Cache>(store, &key), listing).await?;
        let versions: BTreeMap<Key, Version> =
            listed.into_iter().map(|entry| (entry.key, entry.version)).collect();
        let Cache(mut cache) = cache.unwrap_or_default();
        let (mut directory, mut reads) = (Directory::default(), Vec::new());
        for estate in estates {
            let version = versions.get(&names_key(estate)?);
            if cache.get(estate).map(|(cached, _)| cached) != version {
                cache.remove(estate);
                reads.extend(version.map(|version| entry(states, estate, version, budget)));
            }
            directory.unpublished += usize::from(version.is_none());
        }
        let fresh: Vec<Option<_>> = iter(reads).buffer_unordered(AT_ONCE).try_collect().await?;
        let is_worth_saving = fresh.len() >= WORTH_SAVING;
        directory.loading = fresh.iter().filter(|entry| entry.is_none()).count();
        cache.extend(fresh.into_iter().flatten());
        if is_worth_saving {
            // Strings always have a JSON form. If another reader has written first, the next one repeats the work.
            let body = serde_json::to_vec(&cache).unwrap_or_default();
            let _ = store.put_if_version(&key, body.into(), &cache_version).await;
        }
        let entries = estates.iter().filter_map(|estate| cache.remove_entry(estate));
        directory.terms = entries.map(|(estate, (_, terms))| (estate, terms)).collect();
        Ok(directory)
    }

    /// The estates that have at least `least` of the terms.
    pub(super) fn estates_with(
        &self,
        terms: &BTreeSet<Term>,
        least: usize,
    ) -> Vec<&EstateReference> {
        let wanted: HashSet<&[u8]> = terms.iter().map(|term| term.0.as_bytes()).collect();
        let found = self.terms.iter().filter(|(_, packed)| {
            let own = packed.as_bytes().chunks(LENGTH);
            own.filter(|term| wanted.contains(term)).take(least).count() == least
        });
        found.map(|(estate, _)| estate).collect()
    }
}

/// Reads an estate's search terms, in the form that the cache stores. `None` if the request budget is spent.
async fn entry(
    states: &RunStates,
    estate: &EstateReference,
    version: &Version,
    budget: &ReadBudget<'_>,
) -> Result<Option<(EstateReference, (Version, String))>, RunStateError> {
    if budget.is_exhausted() {
        return Ok(None);
    }
    budget.spend(1);
    let terms = packed_terms(&read_names(states, estate).await?);
    Ok(Some((estate.clone(), (version.clone(), terms))))
}

fn packed_terms(resources: &[Names]) -> String {
    let mut terms = BTreeSet::new();
    for names in resources {
        for words in names.texts().map(Words::of) {
            terms.extend(words.each().chain([words.whole()]));
        }
        terms.extend(names.object.as_ref().map(Term::of_object));
        terms.extend(names.masked.then(Term::masked));
    }
    terms.into_iter().map(|term| term.0).collect()
}
