//! The tables of `deployment.toml` that have gained settings since their release, or contain one
//! that has.

use engine::durations::DurationSettings;
use engine::stages::Waiver;
use operations::project::{Approvals, MirrorTable, PolicyTable};
use run_model::deployment::{self as working, DriftSchedule, Input, ModulesTable};
use serde::{Deserialize, Deserializer, de};
use std::collections::{BTreeMap, BTreeSet};

/// Declares a copy of a working table with only the released fields. It is read as the working
/// table is, and converts to one in which the later settings have their defaults. `$steps` gives
/// its tables for planning and applying.
macro_rules! frozen {
    ($(#[$attribute:meta])* $name:ident { $($field:ident: $type:ty,)* } $steps:expr) => {
        $(#[$attribute])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $(#[doc = concat!("The setting `", stringify!($field), "`.")] pub $field: $type,)*
        }

        impl From<working::$name> for $name {
            fn from(table: working::$name) -> $name {
                $name { $($field: table.$field.into(),)* }
            }
        }

        impl From<$name> for working::$name {
            #[allow(clippy::needless_update, reason = "a new setting must need no change here")]
            fn from(table: $name) -> working::$name {
                working::$name { $($field: table.$field.into(),)* ..Default::default() }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<$name, D::Error> {
                let table = working::$name::deserialize(deserializer)?;
                let steps: fn(&working::$name) -> Vec<&working::AccessTable> = $steps;
                refuse_variables::<D::Error>(steps(&table))?;
                Ok(table.into())
            }
        }
    };
}

frozen! {
    /// An estate that functions plan and apply.
    DeployedEstate {
        repository: Option<String>,
        branch: String,
        paths: Vec<String>,
        approvals: Option<Approvals>,
        policy: Option<PolicyTable>,
        accept_drift: Vec<Waiver>,
        variables: BTreeMap<String, Input>,
        run_variables: BTreeSet<String>,
        environment: BTreeMap<String, Input>,
        plan: AccessTable,
        apply: AccessTable,
        modules: ModulesTable,
        mirror: Option<MirrorTable>,
        schedule: Option<DriftSchedule>,
        auto_revert: bool,
        workspace: Option<String>,
        read_only: bool,
        backend_config: BTreeMap<String, String>,
        durations: DurationSettings,
    }
    |estate| vec![&estate.plan, &estate.apply]
}

frozen! {
    /// The credentials and environment of providers, either for planning or for applying.
    #[derive(Default)]
    AccessTable {
        role: Option<String>,
        environment: BTreeMap<String, Input>,
    }
    |table| vec![table]
}

/// Fails if a step has variables of its own. [`AccessTable`] cannot hold them, and an apply would
/// get other values without them.
pub(super) fn refuse_variables<'a, E: de::Error>(
    steps: impl IntoIterator<Item = &'a working::AccessTable>,
) -> Result<(), E> {
    if steps.into_iter().all(|step| step.variables.is_empty()) {
        Ok(())
    } else {
        Err(E::unknown_field("variables", &["role", "environment"]))
    }
}
