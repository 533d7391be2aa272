//! Declares the fields of records that are read one by one.
//!
//! They stay in a body's `unknown` map as they were stored, so one that is unreadable can be named,
//! with the consequence of losing it. To store a new fact, add a line here. Never change a field's
//! type.

mod applied_commits;
mod call;
mod commands;
mod doubt;
mod drift;
mod existing_objects;
mod field;
mod footprint;
mod history;
mod output_definition;
mod owner;
mod records_key;
mod references;
mod result;
mod updating;

pub use applied_commits::{AppliedCommits, ApplyScope, CommitApply};
pub use call::{CreateIntent, IntendedValues, SavedFor};
pub use commands::{
    CommandId, CommandMoment, CommandsRecord, ListedAction, Unfinished, UnfinishedCommand,
};
pub use doubt::{Candidate, Caution, DoubtDetails};
pub use drift::{ObjectDrift, ValueDrift};
pub use existing_objects::ExistingObjects;
pub use field::{Declaration, Field, Need};
pub use footprint::{EarlierUses, Footprint};
pub use history::{Digest, HistorySummary};
pub use output_definition::{OutputUses, RecordedDefinition};
pub use owner::{OwnerDetails, Repository};
pub use records_key::RecordsKey;
pub use references::References;
pub use result::StoredResult;
pub use updating::Updating;

use super::{Destination, UnknownFields};
use crate::durations::RecordedDurations;
use crate::foreign_fields::{FileFields, InstanceFields};
use crate::impure_inputs::ImpureInputs;
use language::Dialect;
use records::Encryption;
use std::collections::{BTreeMap, BTreeSet};

/// Declares the fields of one kind of record, and the function that lists the unreadable ones.
macro_rules! fields {
    ($unreadable:ident:
        $($(#[$doc:meta])* $field:ident: $ty:ty = $name:literal, $need:ident, $if_lost:literal;)+
    ) => {
        $($(#[$doc])* pub const $field: Field<$ty> =
            Field::new(Declaration { name: $name, need: Need::$need, if_lost: $if_lost });)+

        pub fn $unreadable(fields: &UnknownFields) -> Vec<Declaration> {
            [$($field.if_unreadable(fields)),+].into_iter().flatten().collect()
        }
    };
}

fields! { unreadable_in_estate:
    /// The name in `plumb.toml` of the estate that owns the records, with its workspace.
    OWNER: String = "owner", Essential,
        "another estate that has the same backend can use these records";
    /// The owner's directory, from the top of the repository.
    OWNER_DIRECTORY: String = "owner_directory", Essential,
        "another directory that has the same backend can use these records";
    OWNER_DETAILS: OwnerDetails = "owner_details", Essential,
        "another repository that has an estate of the same name can use these records";
    /// The random id by which the pointer in Terraform's state names these records.
    HANDOVER: String = "handover", Essential,
        "the pointer in Terraform's state no longer matches these records";
    /// `true` once that pointer is known to have reached Terraform's state.
    POINTER_WRITTEN: bool = "pointer_written", Essential,
        "a Terraform state that has lost its pointer may go unnoticed";
    /// Whether Terraform's state is kept up to date. Absent until a migration has chosen.
    MIRRORS_STATE: bool = "mirrors_state", Essential,
        "Terraform's state is not kept up to date until you migrate it again";
    /// The addresses that only Terraform's state had when a user chose the records over it.
    UNIMPORTED: Vec<String> = "unimported", Essential,
        "the state mirror may overwrite objects that are still to be imported";
    /// `true` if the store is next to a state in S3, and uses that backend's encryption and ACL.
    WRITES_LIKE_STATE: bool = "writes_like_state", Essential,
        "records lack the backend's encrypt and acl, unless plumb.toml sets encrypt_like_state";
    /// The KMS key that writes request. Absent if no record has one.
    RECORDS_KEY: RecordsKey = "kms_key", Essential,
        "a checkout whose settings name no KMS key may write records without one";
    /// The bucket's default KMS key, if every record without a key of its own is known to have it.
    DEFAULT_KEY: String = "default_kms_key", Optional,
        "the next apply may write all records again";
    /// Each encryption that a record in a bucket may have. If absent, all have the default one.
    ENCRYPTIONS: BTreeSet<Encryption> = "encryptions", Optional,
        "the next apply may write all records again";
    /// `true` once a process has written to the store without the tag that lifecycle rules select.
    UNTAGGED_WRITES: bool = "untagged_writes", Optional,
        "the check of the bucket's lifecycle rules overlooks objects that never expire";
    /// The version of Terraform that wrote the migrated state.
    TERRAFORM_VERSION: String = "migrated_terraform_version", Optional,
        "Terraform before 1.6 may refuse a state that is written from these records";
    DIALECT: Dialect = "dialect", Essential,
        "the dialect is detected from the files again, so set it in plumb.toml";
    /// The unknown fields of the migrated or pushed state, except those of its resources.
    FILE_FIELDS: FileFields = "foreign_fields", Optional,
        "a state that is written from these records lacks the fields that Plumbline does not know";
    /// The fingerprints of the state files that the records have superseded, oldest first.
    SUPERSEDED_STATES: Vec<String> = "superseded_states", Essential,
        "you may have to choose between these records and Terraform's state again";
    /// The fingerprints of the state files that were written as mirrors, oldest first.
    MIRRORED_STATES: Vec<String> = "mirrored_states", Essential,
        "a mirror of these records cannot be distinguished from an apply by Terraform";
    /// The definition of each root output.
    OUTPUT_DEFINITIONS: BTreeMap<String, RecordedDefinition> = "output_definitions", Essential,
        "a plan that was saved earlier can undo a newer output, so discard such plans";
    /// By instance address, the outside changes that no person has accepted.
    UNACCEPTED_CHANGES: BTreeMap<String, ObjectDrift> = "unaccepted_changes", Essential,
        "outside changes that an apply has already recorded count as accepted";
    /// The digests of such rules and attachments that are stored without their objects.
    UNACCEPTED_DRIFT: BTreeSet<String> = "unaccepted_drift", Essential,
        "outside changes that an apply has already recorded count as accepted";
    HISTORY: HistorySummary = "history", Essential,
        "a record that has vanished from the store goes unnoticed, and is planned as new";
    /// How many seconds the history keeps a replaced value.
    HISTORY_RETENTION: i64 = "history_retention", Essential,
        "the history keeps values for the default time, until you set the retention again";
    APPLIED_COMMITS: AppliedCommits = "applied_commits", Essential,
        "a plan that was saved earlier can undo a later commit, so discard such plans";
    COMMANDS: CommandsRecord = "commands", Essential,
        "no run makes up for the commands and actions that are owed, so run them yourself";
    /// By command, the history's last entry before an edit that has not written all its records.
    UNFINISHED_EDITS: BTreeMap<String, u64> = "unfinished_edits", Essential,
        "a plan can destroy the objects that an interrupted state command has not reached";
    DURATIONS: RecordedDurations = "durations", Optional,
        "the durations of calls are estimated as for a new estate";
}

fields! { unreadable_in_instance:
    /// The parts of the object that the claim's update will change.
    UPDATING: Updating = "updating", Optional,
        "other plans assume that an update under way changes the whole object";
    REFERENCES: References = "references", Optional,
        "other plans assume that the object uses every instance of its dependencies";
    /// The [aliases](crate::saved_plan::inputs::Assumptions::aliases) under which the object was
    /// created or imported.
    ALIASES: Vec<String> = "aliases", Essential,
        "a plan that was saved earlier can record the object twice, so discard such plans";
    FOOTPRINT: Footprint = "footprint", Essential,
        "a plan that was saved earlier can miss a conflict with this object, so discard such plans";
    /// The revision at which the last object was deleted, forgotten or moved away.
    LAST_REVISION: String = "last_revision", Essential,
        "a plan that was saved earlier can undo a removal or a move, so discard such plans";
    /// The unknown fields that the objects had in the migrated or pushed state.
    INSTANCE_FIELDS: InstanceFields = "foreign_fields", Optional,
        "a state that is written from this record lacks the fields that Plumbline does not know";
    /// Only in the file of a result that could not be written.
    SAVED_FOR: SavedFor = "saved_for", Optional, "only `adopt -from` records the result";
    DOUBT_DETAILS: DoubtDetails = "doubt_details", Essential,
        "the doubt lists no candidates";
}

// These are kept in a claim's `import_identity`. No attribute of an identity starts with `$`.
fields! { unreadable_in_call:
    DESTINATION: Destination = "$destination", Essential,
        "the account and region of the interrupted call are unknown";
    CREATE: CreateIntent = "$create", Essential,
        "you must look for the object of the interrupted create yourself";
}

fields! { unreadable_in_output:
    /// `true` if the value was computed from a sensitive output of another state.
    CONCEALED: bool = "concealed", Essential,
        "the output may show a secret of another state";
}

fields! { unreadable_in_transaction:
    /// Absent if no impure function was called, and after the commit.
    IMPURE_INPUTS: ImpureInputs = "impure_inputs", Essential,
        "uuid() and timestamp() change if the apply resumes, so make a new plan";
    /// The provider inputs that keep their planned values, as `ADDRESS.path`.
    VOLATILE_INPUTS: Vec<String> = "volatile_provider_inputs", Essential,
        "the apply may be unable to resume, so make a new plan";
    /// The paths of the files that validation has allowed to differ from the plan.
    CHANGED_FILES: Vec<String> = "changed_files", Essential,
        "the apply may be unable to resume, so make a new plan";
    /// The ids of the actions after updates that have turned out to change nothing.
    SKIPPED_INVOCATIONS: Vec<String> = "skipped_invocations", Optional,
        "a resumed apply invokes the actions after an update that changed nothing";
    /// Written with the phase `done`.
    RESULT: StoredResult = "result", Optional,
        "it is unknown whether the apply succeeded";
}

fields! { unreadable_in_journal:
    /// Whether the apply ended without errors.
    SUCCEEDED: bool = "succeeded", Optional, "it is unknown whether the apply succeeded";
    /// The commit that the attempt worked from.
    COMMIT: String = "commit", Optional, "the run's commit is not shown";
}
