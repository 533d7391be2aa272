//! Every key in a deployment's bucket, with who may read and write it and when it expires.
//!
//! `table.rs` lists them. The service builds its keys with the functions that the table defines,
//! and `run_stack` generates the permissions and lifecycle rules of `template.yaml` from [`TABLE`].

use engine_model::environment::identifiers::RunId;
use engine_model::record_format::key::encode;
use run_model::reference::EstateReference;
use std::fmt::Display;

/// Defines [`TABLE`], and a function for each key or prefix in it.
macro_rules! table {
    ($(
        $pattern:literal $($access:ident [$($role:ident)*])* {
            $(expiry = $expiry:expr;)?
            $($(#[$doc:meta])* fn $name:ident($($part:ident: $type:ty),*) -> $output:ident = $format:literal;)*
        }
    )*) => {
        pub const TABLE: &[Row] = &[$(Row {
            pattern: $pattern,
            access: &[$((stringify!($access), &[$(stringify!($role)),*])),*],
            expiry: table!(@option $($expiry)?),
            formats: &[$($format),*],
        }),*];

        $($(
            $(#[$doc])*
            pub fn $name($($part: $type),*) -> table!(@type $output) {
                let text = std::fmt::format(format_args!($format, $($part = $part.segment()),*));
                table!(@value $output text)
            }
        )*)*
    };
    (@option) => { None };
    (@option $value:expr) => { Some($value) };
    (@type Key) => { Result<records::Key, records::StoreError> };
    (@type String) => { String };
    (@value Key $text:ident) => { records::Key::new($text) };
    (@value String $text:ident) => { $text };
}

mod table;

pub use table::*;

/// Starts a segment in each key that belongs to the protected workers, and not to one estate.
pub const PROTECTED_MARK: &str = "~protected";

/// The objects that one IAM pattern matches.
pub struct Row {
    /// Relative to the bucket. `*` also matches slashes, and `{digest}` matches any 64 characters.
    pub pattern: &'static str,
    /// Each kind of access, with the roles that have it.
    pub access: &'static [(&'static str, &'static [&'static str])],
    pub expiry: Option<Expiry>,
    /// The keys and prefixes that the service builds. They are relative to their store, which is
    /// the pattern's first segment.
    pub formats: &'static [&'static str],
}

/// A lifecycle rule of the bucket. If several rules match an object, the shortest time applies.
#[derive(Clone, Copy)]
pub struct Expiry {
    pub id: &'static str,
    /// The days after its last write until an object is deleted.
    pub days: Option<u32>,
    /// The days for which a replaced or deleted version is kept.
    pub old_version_days: Option<u32>,
    pub removes_delete_markers: bool,
}

const fn rule(id: &'static str) -> Expiry {
    Expiry { id, days: None, old_version_days: None, removes_delete_markers: false }
}

impl Expiry {
    const fn days(self, days: u32) -> Expiry {
        Expiry { days: Some(days), ..self }
    }

    const fn old_version_days(self, days: u32) -> Expiry {
        Expiry { old_version_days: Some(days), ..self }
    }

    const fn remove_delete_markers(self) -> Expiry {
        Expiry { removes_delete_markers: true, ..self }
    }
}

/// A variable part of a key.
trait Segment {
    fn segment(self) -> impl Display;
}

impl Segment for &str {
    fn segment(self) -> impl Display {
        encode(self)
    }
}

impl Segment for &EstateReference {
    fn segment(self) -> impl Display {
        encode(self.0.as_str())
    }
}

impl Segment for &RunId {
    fn segment(self) -> impl Display {
        encode(self.as_str())
    }
}

/// Not encoded: a number, a digest, or text whose parts are encoded already.
impl Segment for &dyn Display {
    fn segment(self) -> impl Display {
        self
    }
}
