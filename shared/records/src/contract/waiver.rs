//! Waivers: the failed settings whose risk a team has accepted.

use std::collections::BTreeSet;

use super::{Setting, StoreKind};

/// The settings that `allow_insecure` lists. Each one adds a note to every run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Waivers(BTreeSet<Setting>);

impl Waivers {
    /// An empty set of waivers.
    #[must_use]
    pub fn none() -> Self {
        Self::default()
    }

    /// Parses the names in `allow_insecure`, for stores that have the given settings.
    ///
    /// # Errors
    ///
    /// Fails if a name is unknown or belongs to another kind of store. The error lists the valid
    /// names.
    pub fn parse<N: AsRef<str>>(
        names: impl IntoIterator<Item = N>,
        settings: &[Setting],
    ) -> Result<Self, WaiverError> {
        let mut waived = BTreeSet::new();
        for name in names {
            let name = name.as_ref();
            let setting = Setting::named(name).ok_or_else(|| WaiverError::Unknown {
                name: name.to_owned(),
                right: names_of(settings),
            })?;
            if !settings.contains(&setting) {
                return Err(WaiverError::OtherStore {
                    setting,
                    store: setting.store(),
                    right: names_of(settings),
                });
            }
            waived.insert(setting);
        }
        Ok(Self(waived))
    }

    /// Whether a setting is waived.
    #[must_use]
    pub fn covers(&self, setting: Setting) -> bool {
        self.0.contains(&setting)
    }

    /// The settings, in the order of reports.
    pub fn iter(&self) -> impl Iterator<Item = Setting> + '_ {
        self.0.iter().copied()
    }
}

/// Why a name in `allow_insecure` is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "some names need no comment")]
pub enum WaiverError {
    /// No store has such a setting.
    #[error("allow_insecure lists the unknown setting {name:?}; {right}")]
    Unknown {
        name: String,
        /// The valid names.
        right: RightNames,
    },

    /// The setting belongs to another kind of store.
    #[error("allow_insecure lists {setting}, which applies only to {store} stores; {right}")]
    OtherStore {
        setting: Setting,
        /// The kind of store that has it.
        store: StoreKind,
        /// The valid names.
        right: RightNames,
    },
}

/// The names that `allow_insecure` accepts for the configured store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RightNames(Vec<Setting>);

impl RightNames {
    /// The settings whose names are accepted.
    #[must_use]
    pub fn settings(&self) -> &[Setting] {
        &self.0
    }
}

impl std::fmt::Display for RightNames {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.0.is_empty() {
            return f.write_str("a directory store has no checks to waive, so remove it");
        }
        let names: Vec<_> = self.0.iter().map(|setting| setting.name()).collect();
        write!(f, "valid settings are {}", names.join(", "))
    }
}

fn names_of(settings: &[Setting]) -> RightNames {
    let sorted: BTreeSet<_> = settings.iter().copied().collect();
    RightNames(sorted.into_iter().collect())
}
