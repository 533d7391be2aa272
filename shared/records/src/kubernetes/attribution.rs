//! Decides which estate a Secret belongs to. Labels are not trusted, so listings use no selector.
//! Every Secret in the namespace that could be a record of this estate must be a valid one, or it
//! is refused.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;

use super::labels::{ESTATE, KEY, MANAGED_BY, PART_TYPE, PLUMBLINE, RECORD_TYPE};
use super::names::{EstateLabel, NameKind, kind_of, secret_name};
use super::{Place, Refusal};
use crate::Key;

/// The estate that a store belongs to.
#[derive(Clone, Debug)]
pub(super) struct Estate {
    pub(super) label: EstateLabel,
    /// The prefix of all its keys.
    pub(super) root: Key,
    pub(super) place: Arc<Place>,
}

/// How a Secret in the namespace relates to an estate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Attribution {
    /// A record of this estate.
    Record(Key),
    /// An extra part of a record that is split over several Secrets.
    Part,
    /// A record of another estate.
    Foreign(String),
    /// A Secret that does not belong to Plumbline.
    Unrelated,
}

impl Estate {
    /// Whether a key is one of this estate's.
    pub(super) fn owns(&self, key: &Key) -> bool {
        let rest = key.as_str().strip_prefix(self.root.as_str());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// # Errors
    /// [`Refusal::KeyOutsideEstate`] if the key is not this estate's.
    pub(super) fn check_key(&self, key: &Key) -> Result<(), Refusal> {
        if self.owns(key) { Ok(()) } else { Err(self.outside(key, None)) }
    }

    fn outside(&self, key: &Key, secret: Option<&str>) -> Refusal {
        Refusal::KeyOutsideEstate {
            key: key.clone(),
            root: self.root.to_string(),
            estate: self.label.as_str().to_owned(),
            secret: secret.map(str::to_owned),
        }
    }

    /// Classifies a listed Secret. Its key is returned even if the Secret's name does not match
    /// that key, because the caller can give a better error once it has seen all copies of the key.
    ///
    /// # Errors
    /// Fails if the Secret is or may be a record of this estate, and is invalid.
    pub(super) fn attribute(&self, secret: &Secret) -> Result<Attribution, Refusal> {
        let facts = Facts::from_secret(secret);
        let claims_a_key = facts.key.is_some();
        match kind_of(facts.name) {
            NameKind::Part if facts.kind != Some(RECORD_TYPE) => return Ok(Attribution::Part),
            _ if facts.kind == Some(PART_TYPE) => return Ok(Attribution::Part),
            NameKind::Other | NameKind::Part => {
                let looks_like_one = claims_a_key
                    || facts.kind == Some(RECORD_TYPE)
                    || (facts.managed_by == Some(PLUMBLINE) && facts.estate.is_some());
                if !looks_like_one {
                    return Ok(Attribution::Unrelated);
                }
            }
            NameKind::Record => {}
        }
        let key = facts.key.map(|text| Key::new(text).map_err(|_| text)).transpose();
        let key = match key {
            Ok(key) => key,
            // If it belongs to another estate, that estate's store reports the invalid key.
            Err(_) if facts.is_foreign(&self.label) => None,
            Err(text) => return Err(self.unannotated(facts.name, Some(text))),
        };
        let ours = key.as_ref().is_some_and(|key| self.owns(key));
        match facts.estate {
            Some(estate) if estate != self.label.as_str() => match key {
                Some(key) if ours => Err(self.foreign(facts.name, key, estate)),
                _ => Ok(Attribution::Foreign(estate.to_owned())),
            },
            None if key.is_some() && !ours => Ok(Attribution::Foreign(String::new())),
            None => Err(self.unlabelled(facts.name, ESTATE, None)),
            Some(_) => {
                let Some(key) = key else { return Err(self.unannotated(facts.name, None)) };
                if !ours {
                    return Err(self.outside(&key, Some(facts.name)));
                }
                self.check_managed_by(&facts)?;
                self.check_not_deleting(&facts, &key)?;
                Ok(Attribution::Record(key))
            }
        }
    }

    /// Checks that a Secret that was read under a key's name is that key's record.
    ///
    /// # Errors
    /// Fails if it is anything else, because the name is reserved for that record.
    pub(super) fn check_read(&self, key: &Key, secret: &Secret) -> Result<(), Refusal> {
        let facts = Facts::from_secret(secret);
        match facts.estate {
            None => return Err(self.unlabelled(facts.name, ESTATE, None)),
            Some(estate) if estate != self.label.as_str() => {
                return Err(self.foreign(facts.name, key.clone(), estate));
            }
            Some(_) => {}
        }
        self.check_managed_by(&facts)?;
        let Some(text) = facts.key else { return Err(self.unannotated(facts.name, None)) };
        if text != key.as_str() {
            let Ok(annotated_key) = Key::new(text) else {
                return Err(self.unannotated(facts.name, Some(text)));
            };
            return Err(Refusal::KeyCollision {
                secret: facts.name.to_owned(),
                key: key.clone(),
                found: annotated_key,
                place: self.place.clone(),
            });
        }
        self.check_not_deleting(&facts, key)
    }

    /// The error for two Secrets that hold the same key.
    pub(super) fn duplicate(&self, key: &Key, one: &str, other: &str) -> Refusal {
        let (right, other) = if other == secret_name(key) { (other, one) } else { (one, other) };
        Refusal::DuplicateKey {
            key: key.clone(),
            right: right.to_owned(),
            other: other.to_owned(),
            place: self.place.clone(),
        }
    }

    /// # Errors
    /// [`Refusal::Misnamed`] if the Secret's name does not match the key.
    pub(super) fn check_name(&self, key: &Key, secret: &str) -> Result<(), Refusal> {
        let expected = secret_name(key);
        if expected == secret {
            return Ok(());
        }
        let secret = secret.to_owned();
        let key = key.clone();
        let place = self.place.clone();
        Err(Refusal::Misnamed { secret, key, expected, place })
    }

    fn check_managed_by(&self, facts: &Facts<'_>) -> Result<(), Refusal> {
        if facts.managed_by == Some(PLUMBLINE) {
            return Ok(());
        }
        Err(self.unlabelled(facts.name, MANAGED_BY, facts.managed_by))
    }

    fn check_not_deleting(&self, facts: &Facts<'_>, key: &Key) -> Result<(), Refusal> {
        if !facts.is_leaving {
            return Ok(());
        }
        Err(Refusal::BeingDeleted {
            secret: facts.name.to_owned(),
            key: key.clone(),
            finalizers: facts.finalizers.to_vec(),
            place: self.place.clone(),
        })
    }

    fn foreign(&self, secret: &str, key: Key, found: &str) -> Refusal {
        Refusal::ForeignEstate {
            secret: secret.to_owned(),
            key,
            found: found.to_owned(),
            ours: self.label.as_str().to_owned(),
            place: self.place.clone(),
        }
    }

    fn unlabelled(&self, secret: &str, label: &'static str, found: Option<&str>) -> Refusal {
        Refusal::Unlabelled {
            secret: secret.to_owned(),
            label,
            found: found.map(str::to_owned),
            estate: self.label.as_str().to_owned(),
            place: self.place.clone(),
        }
    }

    fn unannotated(&self, secret: &str, found: Option<&str>) -> Refusal {
        let secret = secret.to_owned();
        let found = found.map(str::to_owned);
        Refusal::Unannotated { secret, found, place: self.place.clone() }
    }
}

/// The metadata of a Secret that identifies a record.
struct Facts<'s> {
    name: &'s str,
    kind: Option<&'s str>,
    managed_by: Option<&'s str>,
    estate: Option<&'s str>,
    key: Option<&'s str>,
    is_leaving: bool,
    finalizers: &'s [String],
}

impl<'s> Facts<'s> {
    fn from_secret(secret: &'s Secret) -> Self {
        let metadata = &secret.metadata;
        let label = |name| metadata.labels.as_ref()?.get(name).map(String::as_str);
        let annotation = |name| metadata.annotations.as_ref()?.get(name).map(String::as_str);
        Self {
            name: metadata.name.as_deref().unwrap_or_default(),
            kind: secret.type_.as_deref(),
            managed_by: label(MANAGED_BY),
            estate: label(ESTATE),
            key: annotation(KEY),
            is_leaving: metadata.deletion_timestamp.is_some(),
            finalizers: metadata.finalizers.as_deref().unwrap_or_default(),
        }
    }

    fn is_foreign(&self, estate: &EstateLabel) -> bool {
        self.estate.is_some_and(|label| label != estate.as_str())
    }
}
