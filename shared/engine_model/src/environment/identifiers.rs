//! Identifiers of plans, runs, principals and writes.

use crate::environment::random::Random;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

macro_rules! identifier {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(Arc<str>);

        impl $name {
            /// Wraps an existing identifier.
            pub fn from_stored(text: impl Into<Arc<str>>) -> $name {
                $name(text.into())
            }
            /// The text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

identifier! {
    /// Identifies a saved plan, and the one transaction that may apply it.
    PlanId
}
identifier! {
    /// One execution from trigger to report.
    RunId
}
identifier! {
    /// The identity behind a request: an IAM principal, a JWT subject or a user name.
    Principal
}
identifier! {
    /// A random id that makes every written body unique.
    WriteId
}

impl PlanId {
    /// A new random id.
    pub fn new(random: &dyn Random) -> PlanId {
        PlanId(hexadecimal(random).into())
    }
}
impl RunId {
    /// A new random id.
    pub fn new(random: &dyn Random) -> RunId {
        RunId(hexadecimal(random).into())
    }
}
impl WriteId {
    /// A new random id.
    pub fn new(random: &dyn Random) -> WriteId {
        WriteId(hexadecimal(random).into())
    }
}

/// 128 random bits in hexadecimal.
pub fn hexadecimal(random: &dyn Random) -> String {
    let mut bytes = [0; 16];
    random.fill(&mut bytes);
    hex::encode(bytes)
}
