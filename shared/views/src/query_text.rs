//! Renders query results, one line for each object.

use crate::value_json::known;
use crate::{Colour, Escape};
use engine_model::plan::query::Listing;
use std::io::{self, Write};
use values::address::shown;
use values::{Kind, Value};

/// Writes the list's address, the identity and the name of each object found. Lists that found
/// nothing are named at the end.
///
/// # Errors
/// If the writer fails.
pub fn write_listings(listings: &[Listing], colour: Colour, out: &mut dyn Write) -> io::Result<()> {
    let (empty, with_results): (Vec<&Listing>, Vec<&Listing>) =
        listings.iter().partition(|listing| listing.results.is_empty());
    for Listing { address, results, .. } in with_results {
        let identities: Vec<String> =
            results.iter().map(|result| identity_text(&result.identity)).collect();
        let width = identities.iter().map(|text| text.chars().count()).max().unwrap_or_default();
        for (identity, result) in identities.iter().zip(results) {
            let name = one_line(&result.display_name);
            writeln!(out, "{}   {identity:width$}   {name}", shown(address))?;
        }
        writeln!(out)?;
    }
    if !empty.is_empty() {
        let addresses: Vec<String> = empty.iter().map(|list| list.address.to_string()).collect();
        let template = "[bold][yellow]Warning:[reset][bold] list block(s) [{}] returned 0 results.";
        writeln!(out, "{}\n", colour.paint(template, &[&addresses.join(", ")]))?;
    }
    Ok(())
}

/// Formats an identity, for example as `id=i-1,region=eu`.
fn identity_text(identity: &Value) -> String {
    let shown = identity
        .as_map()
        .into_iter()
        .flatten()
        .map(|(name, value)| format!("{name}={}", value_text(value)));
    one_line(&shown.collect::<Vec<_>>().join(","))
}

fn value_text(value: &Value) -> String {
    match value.kind() {
        Kind::Null(_) => "<null>".to_owned(),
        Kind::String(text) => text.to_string(),
        _ => known(value).to_text(Escape::Minimal),
    }
}

/// Escapes control characters, which could break the line or affect the terminal.
fn one_line(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() {
            line.extend(c.escape_default());
        } else {
            line.push(c);
        }
    }
    line
}
