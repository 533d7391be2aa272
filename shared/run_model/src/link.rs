//! The address of a run.

use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use url::form_urlencoded::{byte_serialize, parse};

/// The address of a run: its page for a browser.
pub fn link(api: &str, estate: &str, run: &str) -> String {
    let estate: String = byte_serialize(estate.as_bytes()).collect();
    format!("{}/runs/{run}?estate={estate}", api.trim_end_matches('/'))
}

/// The run that a [`link`] names, at any address.
pub fn run_of(link: &str) -> Option<(EstateReference, RunId)> {
    let (run, query) = link.rsplit_once("/runs/")?.1.split_once('?')?;
    let (_, estate) = parse(query.as_bytes()).find(|(name, _)| name == "estate")?;
    Some((EstateReference::try_from(estate.into_owned()).ok()?, RunId::from_stored(run)))
}
