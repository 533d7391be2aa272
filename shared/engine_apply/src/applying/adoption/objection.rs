//! The reasons for not adopting a found object.

use super::creation_time::CreationTime;
use engine_model::record_format::body::fields::{Candidate, Caution};
use language::diagnostics::Diagnostic;
use std::fmt;
use std::sync::Arc;

/// Why a found object is not adopted.
#[derive(Debug)]
pub(in crate::applying) enum Objection {
    /// It stands for this many objects, which a doubt has no room to name.
    AmongOthers(usize),
    Contradicts(Vec<Arc<str>>),
    CreatedAtAnotherTime(CreationTime),
    CreateFailed,
    HasNoKey,
    HasOtherTags,
    LacksTags,
    LostSecrets(Vec<Arc<str>>),
    NeedsReplacement,
    NeedsUpdate,
    NeedsWriteOnly(Vec<String>),
    NoImportId,
    NoPlannedValues,
    Provisioners,
    RecordedAt(String),
    Slow,
    TooLate,
    Unchecked(Vec<Diagnostic>),
    Unconfirmed(Vec<Arc<str>>),
    UnknownAge,
    UpdateFailed,
}

impl Objection {
    pub(in crate::applying) fn against(&self, id: Option<String>) -> Candidate {
        let mut candidate = Candidate::found(id, self.to_string());
        if self.needs_a_check() {
            candidate.caution = Some(Caution::Check);
        } else if matches!(self, Objection::LostSecrets(_)) {
            candidate.caution = Some(Caution::LostSecret);
        }
        candidate
    }

    /// Whether no ready command is printed for the object, mostly because it may be somebody
    /// else's.
    pub(super) fn needs_a_check(&self) -> bool {
        match self {
            Objection::AmongOthers(_)
            | Objection::Contradicts(_)
            | Objection::CreatedAtAnotherTime(_)
            | Objection::HasOtherTags
            | Objection::LacksTags
            | Objection::NeedsReplacement
            | Objection::NoImportId
            | Objection::RecordedAt(_)
            | Objection::Unchecked(_)
            | Objection::Unconfirmed(_)
            | Objection::UnknownAge => true,
            Objection::CreateFailed
            | Objection::HasNoKey
            | Objection::LostSecrets(_)
            | Objection::NeedsUpdate
            | Objection::NeedsWriteOnly(_)
            | Objection::NoPlannedValues
            | Objection::Provisioners
            | Objection::Slow
            | Objection::TooLate
            | Objection::UpdateFailed => false,
        }
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Objection::AmongOthers(count) => {
                write!(f, "it fits no better than those (objects not named here: {count})")
            }
            Objection::Contradicts(names) => {
                write!(f, "it differs from the plan in {}", names.join(", "))
            }
            Objection::CreatedAtAnotherTime(time) => time.fmt(f),
            Objection::CreateFailed => f.write_str(
                "the create reported an error, so somebody else may have taken the name first",
            ),
            Objection::HasNoKey => f.write_str(
                "it has no key: it is new and fits the plan, but so would a twin from another workspace",
            ),
            Objection::HasOtherTags => f.write_str("it has tags that the plan does not"),
            Objection::LacksTags => f.write_str("it lacks some of the planned tags"),
            Objection::LostSecrets(names) => {
                write!(f, "only its create returned {}, which cannot be read again", names.join(", "))
            }
            Objection::NoImportId => f.write_str("it has no key, and its import takes another ID"),
            Objection::UnknownAge => f.write_str("it is unknown whether it is older than the create"),
            Objection::NeedsReplacement => {
                f.write_str("it would have to be replaced to match the plan")
            }
            Objection::NeedsUpdate => {
                f.write_str("the update that finishes its create has not completed")
            }
            Objection::NeedsWriteOnly(names) => {
                write!(f, "only the original plan can check and set {}", names.join(", "))
            }
            Objection::NoPlannedValues => {
                f.write_str("the record does not have the planned values to compare it with")
            }
            Objection::Provisioners => f.write_str("its provisioners have not run"),
            Objection::RecordedAt(address) => write!(f, "{address} already records it"),
            Objection::Unconfirmed(names) => {
                write!(
                    f,
                    "it reports no creation time, and does not show the planned {}",
                    names.join(", ")
                )
            }
            Objection::Slow => f.write_str("its type is slow to create, so it may be incomplete"),
            Objection::TooLate => f.write_str("the create began more than an hour ago"),
            Objection::Unchecked(_) => {
                f.write_str("the provider could not compare it with the plan")
            }
            Objection::UpdateFailed => f.write_str("the update that finishes its create failed"),
        }
    }
}
