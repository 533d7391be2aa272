//! Just enough URL handling to distinguish a URL from a shorthand, and to escape expanded
//! shorthands.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use values::quote::{has_valid_escapes, query_decoded, query_encoded};

/// Whether a text is a URL with a scheme.
pub(super) fn is_url(text: &str) -> bool {
    if text.chars().any(|c| c.is_ascii_control()) {
        return false;
    }
    let text = text.split('#').next().unwrap_or_default();
    let Some((scheme, rest)) = text.split_once(':') else { return false };
    let is_scheme = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme.bytes().all(|b| b.is_ascii_alphanumeric() || b"+-.".contains(&b));
    if !is_scheme {
        return false;
    }
    let address = rest.split('?').next().unwrap_or_default();
    let Some(hierarchical) = address.strip_prefix("//") else {
        // If no slash follows the scheme, the rest is opaque and is not checked.
        return !address.starts_with('/') || has_valid_escapes(address);
    };
    let (authority, path) = match hierarchical.find('/') {
        Some(at) => hierarchical.split_at(at),
        None => (hierarchical, ""),
    };
    valid_authority(authority) && has_valid_escapes(path)
}

fn valid_authority(authority: &str) -> bool {
    let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    let port = match host.strip_prefix('[') {
        Some(address) => match address.split_once(']') {
            Some((_, port)) => port,
            None => return false,
        },
        None => host.find(':').map_or("", |at| &host[at..]),
    };
    let valid_port = match port.strip_prefix(':') {
        Some(number) => number.bytes().all(|b| b.is_ascii_digit()),
        None => port.is_empty(),
    };
    valid_port && !host.contains([' ', '<', '>', '"']) && has_valid_escapes(authority)
}

/// Percent-encodes a path for a URL.
pub(super) fn escape_path(path: &str) -> String {
    const ESCAPED: AsciiSet = {
        let mut set = NON_ALPHANUMERIC.remove(b'-');
        let mut kept = b"_.~$&+,/:;=@".as_slice();
        while let [byte, rest @ ..] = kept {
            set = set.remove(*byte);
            kept = rest;
        }
        set
    };
    utf8_percent_encode(path, &ESCAPED).to_string()
}

/// Sorts the parameters of a query by name, and encodes them again.
pub(super) fn sorted_query(query: &str) -> String {
    let mut parameters: Vec<(String, String)> = query
        .split('&')
        .filter(|parameter| !parameter.is_empty())
        .map(|parameter| {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            (query_decoded(name), query_decoded(value))
        })
        .collect();
    parameters.sort_by(|(a, _), (b, _)| a.cmp(b));
    let written: Vec<String> = parameters
        .iter()
        .map(|(name, value)| format!("{}={}", query_encoded(name), query_encoded(value)))
        .collect();
    written.join("&")
}
