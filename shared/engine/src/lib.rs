//! The engine, under the Rust paths that releases have offered: from configuration, records and
//! providers to a plan, and from a plan to changes.
//!
//! The code is in the internal crates `engine_model`, `engine_transaction`, `engine_evaluate`,
//! `engine_plan` and `engine_apply`.

mod compat;

#[doc(hidden)]
pub use compat::*;
pub use engine_apply::applying::{ApplyOptions, PollConfig};
pub use engine_apply::context::settler::ProviderSettler;
pub use engine_apply::context::{Context, Variables};
pub use engine_evaluate::evaluation::worker_threads;
pub use engine_model::applied::{Applied, Ending};
pub use engine_model::environment::Environment;
pub use engine_model::environment::in_flight::InFlightCalls;
pub use engine_model::environment::stop::{Deadline, Stop, StopCause, StopLevel};
pub use engine_model::target::Target;
pub use engine_plan::planner::fresh_inputs::ProviderInputs;
pub use engine_plan::planner::{
    AbsentInstances, GeneratedResource, PlanOptions, UnmetConditions, argument_text, ignored_paths,
};

/// The results of conditions on variables, resources and outputs, and of `check` blocks.
pub mod checks {
    pub use engine_model::checks::{
        BlockResult, CheckResult, CheckResults, CheckStatus, CheckedBlock, CheckedInstance,
        CheckedName,
    };
}

/// Mock providers and overrides for module tests.
pub mod doubles {
    pub use engine_evaluate::provider::doubles::{DoubleValues, Doubles, MockedProvider};
}

/// How long provider calls take, and whether one may start before a deadline.
pub mod durations {
    pub use engine_apply::applying::long_calls;
    pub use engine_model::durations::{
        CallSchedule, DurationSettings, Estimator, LongCall, RecordedDurations, format,
    };
}

/// State edits that need no provider, such as moving an instance to another address.
pub mod editing {
    pub use engine_transaction::editing::{
        Edit, EditError, Edits, Relocation, forget, identifier, record_import, relocate,
        replace_provider, select, taint, untaint,
    };
}

/// The engine's dependencies: clock, randomness, files, hooks and the stop signal. It accesses none
/// of them directly.
pub mod environment {
    pub use engine_model::environment::Environment;

    /// The injected clock.
    pub mod clock {
        pub use engine_model::environment::clock::{Clock, moment};
    }

    /// Hooks, through which the engine reports its progress. Views are hooks.
    pub mod hooks {
        pub use engine_model::environment::hooks::{EphemeralStep, Hook, HookAction, HookObject};
    }

    /// Identifiers of plans, runs, principals and writes.
    pub mod identifiers {
        pub use engine_model::environment::identifiers::{PlanId, Principal, RunId, WriteId};
    }

    /// The injected source of randomness.
    pub mod random {
        pub use language::functions::Random;
    }
}

/// An estate: one root module's records, read as a whole and written one by one.
pub mod estate {
    pub use engine_transaction::estate::{
        Adopted, AdoptionError, CopyError, Estate, EstateError, EstateHeader, EstateOrigin,
        EstateReading, FirstContactError, Journals, KnownState, PushError, PushRules, RecordFacts,
        RemovalError, RunHistory, StrayFacts, TakeOverError, TransactionConfig,
    };
    pub use engine_transaction::transaction::{EstateRecorder, Spill};
}

/// The dependency graph, its vertices, and the parallel walk over it.
pub mod graph {

    /// The graph of a plan or an apply, in a form for display.
    pub mod operation_graph {
        pub use engine_apply::operation_graph::{OperationGraph, Step, StepSubject};
    }
}

/// Evaluates expressions against a state or a plan, for the console and for test assertions.
pub mod inspection {
    pub use engine_evaluate::inspection::{Basis, Inspection, TestNames, resource_dependencies};
}

/// Runs module tests (`plumb test`) on an in-memory state, and destroys what they created.
pub mod module_tests {
    pub use engine_apply::module_tests::{
        FileProgress, Leftovers, RunReport, ShownResult, SuiteFile, TestObserver, TestStatus,
        TestSuite, TestSummary, Tester,
    };
}

/// `moved` blocks, and the moves implied by adding or removing `count`.
pub mod moving {
    pub use engine_model::plan::moves::MovedInstances;
}

/// Objects of resource instances: their stored form, and how they are decoded, read and changed.
pub mod object {
    pub use engine_model::object::{
        DeposedKey, Object, ObjectStatus, StoredIdentity, StoredObject, mark_change_for_display,
        mark_for_display,
    };

    /// Sensitive outputs of other estates and states.
    pub mod upstream_secrets {
        pub use engine_model::upstream_secrets::{UpstreamSecrets, marked, sensitive_outputs};
    }
}

/// The data of a plan: its changes, actions and reads.
pub mod plan {
    pub use engine_model::plan::{ImportKey, Plan, PlanMode, RefreshedInstance, Schemas, Seen};

    /// The action invocations of a plan. An action is a provider operation that changes no
    /// resource.
    pub mod actions {
        pub use engine_model::plan::actions::{
            ActionInvocation, ActionInvocations, InvocationTrigger, LifecycleTrigger,
        };
        pub use language::module::ActionEvent;
    }

    /// The changes that a plan proposes.
    pub mod changes {
        pub use engine_model::plan::changes::{
            Action, ActionReason, Changes, OutputChange, ResourceInstanceChange, Summary,
        };
    }

    /// Records which instances were *clean* in their last plan (no drift and no change), and with
    /// which inputs. A plan with `-refresh=changed` skips those whose inputs are the same.
    pub mod clean {
        pub use engine_apply::context::observing::{ObservedPlan, Skipped};
        pub use engine_model::plan::clean::{CleanIndex, RefreshScope};
    }

    /// Deferral, which leaves changes that cannot be planned yet to a later plan, together with
    /// their dependents.
    pub mod deferral {
        pub use engine_model::plan::deferral::{
            Deferral, DeferralReason, Deferred, DeferredChanges, reason_of,
        };
    }

    /// Decides which recorded dependencies may refer to an instance that a plan deletes or renames.
    pub mod dependents {
        pub use engine_model::plan::dependents::SelfReferringModules;
    }

    /// The results of queries: remote objects, whether or not they are recorded.
    pub mod query {
        pub use engine_model::plan::query::{
            GeneratedImport, ListRequested, ListResult, Listing, QueryOptions,
        };
    }

    /// The values that a plan's changes read, by path.
    pub mod reads {
        pub use engine_model::plan::reads::{LookedAt, ReadPath, Reads};
    }
}

/// The keys and bodies of an estate's records.
pub mod record {

    /// Bodies of records, as JSON.
    pub mod body {
        pub use engine_model::record_format::body::{
            Body, BodyError, Claim, ClaimState, ClaimedAction, ClaimedObject, Decided,
            DecisionBody, Doubt, EstateBody, FORMAT, IdentityBody, InstanceBody, InvocationBody,
            JournalBody, JournalEntry, JournalOutcome, MovedFrom, ObjectBody, ObjectStatusBody,
            OutputBody, PathBody, Phase, ProvisionersStanding, RecordKind, Seal, StepBody,
            TransactionBody, UNSAVED, UnknownFields, WorkspaceBody, WrittenBy, decode, encode,
        };
    }

    /// Keys of an estate's records.
    pub mod key {
        pub use engine_model::record_format::key::{
            Decoded, EstateKeys, EstateName, EstateNameError, KeyKind, MAX_SEGMENT, decode, encode,
        };
    }
}

/// The interface through which an apply records each result as soon as it has it.
pub mod recorder {
    pub use engine_model::record_format::body::transaction::InvocationStanding;
    pub use engine_transaction::recorder::{
        Call, CallRefused, NothingMore, OutputsWritten, RecordError, Recorder, RecordsNow, Step,
    };

    /// A recorder that keeps records only in memory, for runs that must not write to any store.
    pub mod in_memory {
        pub use engine_transaction::recorder::in_memory::InMemoryRecorder;
    }
}

/// Saved plans: immutable, authenticated, and complete enough to be checked and applied elsewhere.
pub mod saved_plan {
    pub use engine_model::saved_plan::{
        AuthenticatedPlan, Bundle, ChangeDigest, DEFAULT_EXPIRY, ENGINE_VERSION, EncodedPlan,
        FORMAT, HmacKey, LockedProvider, PlanDigest, PlanSignature, PlanSigner, PlanVerifier,
        RecordedOptions, SavedPlan, SavedPlanError, SetMember, SigningError, UnsignedPlan,
        UnverifiedPlan,
    };
    pub use engine_plan::sets::{read_set, write_set};
}

/// The validation stages of a saved plan, and their verdicts.
pub mod stages {
    pub use engine_model::saved_plan::authenticity::{AuthenticityFacts, authenticate};
    pub use engine_model::waiver::Waiver;
    pub use engine_plan::validation::{
        Facts, RemoteObjects as World, Replanning, Validation, check_lineage, check_resources,
        check_serial, check_snapshot, check_upstream, compare_snapshot, validate_saved_plan,
    };
    pub use engine_transaction::transaction::conflicts::check_records;

    /// Verdicts: the results of a saved plan's stages, as data.
    pub mod verdict {
        pub use engine_model::verdict::{Outcome, RejectCode, Stage, Verdict};
    }
}

/// The state of an estate at one time, and the Terraform state that it may replace.
pub mod state {
    pub use engine_model::state::{
        ChecksState, InstanceState, Lineage, OutputState, Revision, State,
    };

    /// Identifies the Terraform state that an estate has replaced.
    pub mod backend_location {
        pub use engine_model::state::backend_location::BackendLocation;
    }

    /// Detects Terraform state outside the records.
    pub mod existing_state {
        pub use engine_model::state::existing_state::{
            ConfiguredBackend, DEFAULT_WORKSPACE, ExistingFiles, ExistingStateError, NewEstate,
            WORKSPACES_BESIDE, check_existing_state,
        };
    }
}

/// Reads and writes Terraform state files, format version 4.
pub mod state_file {
    pub use engine_model::state_file::{StateFileError, read, write};
}

/// A transaction applies one plan, in one or more attempts.
pub mod transaction {
    pub use engine_transaction::estate::TransactionConfig as Terms;
    pub use engine_transaction::transaction::{
        Begun, ClaimStatus, CutOffInvocation, CutOffInvocations, EstateRecorder, Executing, Holder,
        InFlight, Member, MemberProgress, Others, Progress, Resumed, Settled, Settler, Spill,
        Transaction, TransactionError, TransactionRequest, TransactionStatus, is_only_busy,
        members,
    };
    pub use engine_transaction::transaction::{ClaimStatus as Standing, TransactionStatus as Fate};
}
