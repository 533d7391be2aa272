//! Where a provider call went. Only a provider that reaches the same place can find the call's
//! outcome.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use values::quote::quoted;

/// The account, region and endpoint of a call, as far as its provider shows them. It holds no
/// credential, and no other secret except as a digest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Destination {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<Coordinate>,
    /// `None` also if the provider's region does not decide where the object is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<Coordinate>,
    /// The digests of the provider's arguments that may select a place, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub arguments: BTreeMap<String, String>,
}

/// An account or a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coordinate {
    pub digest: String,
    /// The name for messages, unless it is sensitive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

impl Destination {
    /// How a provider that reaches `now` would miss this call, as a clause that follows "because".
    pub fn difference(&self, now: &Destination) -> Option<String> {
        other_coordinate("account", self.account.as_ref(), now.account.as_ref())
            .or_else(|| other_coordinate("region", self.region.as_ref(), now.region.as_ref()))
            .or_else(|| self.other_argument(now))
    }

    fn other_argument(&self, now: &Destination) -> Option<String> {
        let name = self
            .arguments
            .keys()
            .chain(now.arguments.keys())
            .find(|name| self.arguments.get(*name) != now.arguments.get(*name))?;
        Some(Destination::other_value(name))
    }

    /// The difference if a setting of the provider has changed. Its values may be secret.
    pub fn other_value(name: &str) -> String {
        format!("the provider of a later apply had another value for {}", quoted(name))
    }
}

/// How the account or region of a call differs from that of a later apply, if it does.
fn other_coordinate(
    what: &str,
    then: Option<&Coordinate>,
    now: Option<&Coordinate>,
) -> Option<String> {
    let then = then?;
    if now.is_some_and(|now| now.digest == then.digest) {
        return None;
    }
    Some(match (&then.name, now.and_then(|now| now.name.as_ref())) {
        (Some(then), Some(now)) => {
            format!("the call went to {what} {then}, and a later apply used {now}")
        }
        _ => format!("the call went to another {what} than a later apply used"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(account: &str, region: Option<&str>) -> Destination {
        let coordinate = |name: &str| Coordinate { digest: name.into(), name: Some(name.into()) };
        let account = Coordinate { name: None, ..coordinate(account) };
        Destination {
            account: Some(account),
            region: region.map(coordinate),
            ..Destination::default()
        }
    }

    #[test]
    fn a_region_counts_only_if_the_call_depended_on_it() {
        let north = at("1", Some("north"));
        let south = at("1", Some("south"));
        assert_eq!(north.difference(&north), None);
        assert!(north.difference(&south).unwrap().contains("region north"));
        assert_eq!(at("1", None).difference(&south), None);
        assert!(at("2", None).difference(&south).unwrap().contains("another account"));
    }
}
