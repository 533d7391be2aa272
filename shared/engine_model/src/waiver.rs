//! The drift that a user accepts for one apply.

use crate::environment::identifiers::Principal;
use std::fmt;
use values::Path;
use values::address::{AddressError, ResourceInstance};

/// A difference that the user accepts: `-accept-drift=ADDRESS[.attr]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiver {
    pub address: ResourceInstance,
    /// The attribute, as a verdict names it (`.tags["team"]`); `None` for all of the instance.
    pub path: Option<String>,
    /// Who accepts it, if known.
    pub principal: Option<Principal>,
}

impl Waiver {
    /// Accepted by this principal.
    #[must_use]
    pub fn by(mut self, principal: Principal) -> Waiver {
        self.principal = Some(principal);
        self
    }

    /// A waiver for one attribute, without a principal.
    pub fn at(address: &ResourceInstance, path: &Path) -> Waiver {
        Waiver { address: address.clone(), path: Some(path.to_string()), principal: None }
    }

    /// Whether this waiver covers a difference at this address and path.
    pub fn accepts(&self, address: &ResourceInstance, path: Option<&Path>) -> bool {
        let names_path = || {
            self.path
                .as_deref()
                .zip(path)
                .is_some_and(|(waived_path, path)| waived_path == path.to_string())
        };
        self.address == *address && (self.path.is_none() || names_path())
    }
}

/// The `-accept-drift` syntax, followed by the principal if known.
impl fmt::Display for Waiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.address, self.path.as_deref().unwrap_or_default())?;
        match &self.principal {
            Some(principal) => write!(f, " (accepted by {principal})"),
            None => Ok(()),
        }
    }
}

impl std::str::FromStr for Waiver {
    type Err = AddressError;

    /// `ADDRESS`, or `ADDRESS` and the path of an attribute.
    fn from_str(text: &str) -> Result<Waiver, AddressError> {
        let address_error = match text.parse() {
            Ok(address) => return Ok(Waiver { address, path: None, principal: None }),
            Err(error) => error,
        };
        // The address is the longest prefix that parses as one.
        let ends = text.rmatch_indices(['.', '[']).map(|(end, _)| text.split_at(end));
        for (address, path) in ends {
            if let Ok(address) = address.parse() {
                return Ok(Waiver { address, path: Some(path.into()), principal: None });
            }
        }
        Err(address_error)
    }
}

/// Parses the `-accept-drift` syntax.
impl<'de> serde::Deserialize<'de> for Waiver {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Waiver, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}
