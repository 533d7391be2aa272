//! Decides which state an estate uses, and whether records are its own.
//!
//! [`decide`] is pure: it reads no file, store or environment, and knows no working directory.
//! The resolver collects its facts. `docs/internals/which-state.md` has the same cases, in order.

use crate::error::StateSourceError;
use crate::other_workspaces::OtherWorkspaces;
use crate::pointer::Pointer;
use crate::repository::Relation;
use engine_model::state::existing_state::{DEFAULT_WORKSPACE, NewEstate};
use engine_transaction::estate::Owner;
use project_settings::workspace::estate_of;
use values::quote::shell_word;
use values::remedy::PLUMB;

/// The caller's use of the state, which decides how strictly it is checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Intent {
    /// Only locates the state.
    #[default]
    Initialize,
    /// Shows it. Outdated records are shown with a warning, because people need them to recover.
    Show,
    /// Needs the current state, but never gives the estate its first records.
    Read,
    Plan(NewEstate),
    /// Validates or applies a saved plan, whose planning has already searched the other locations.
    UsePlan(NewEstate),
    /// Declares the estate new, with `init -new-estate`.
    Declare,
    /// Makes the first records from the state that the settings lead to.
    Migrate,
    /// Makes the first records from a file that the user has named.
    Restore,
}

impl Intent {
    /// Whether a person has said where the estate starts from.
    pub(crate) fn is_declared(self) -> bool {
        use NewEstate::Declared;
        matches!(
            self,
            Intent::Plan(Declared) | Intent::UsePlan(Declared) | Intent::Declare | Intent::Restore
        )
    }

    /// Whether signs of records in other places count.
    pub(crate) fn searches(self) -> bool {
        !self.is_declared() && !matches!(self, Intent::UsePlan(_))
    }

    /// Whether an estate without a state must be proven new.
    pub(crate) fn needs_proof(self) -> bool {
        matches!(self, Intent::Initialize | Intent::Plan(NewEstate::NotDeclared) | Intent::Migrate)
    }
}

/// Everything that a decision depends on.
pub enum Facts {
    /// The settings lead to records.
    Records(Box<RecordFacts>),
    /// The settings lead to no records.
    NoRecords(Box<StateFacts>),
}

#[derive(Default)]
pub struct RecordFacts {
    /// The store, for messages.
    pub place: String,
    pub own: Owner,
    pub recorded: Owner,
    /// The recorded owner, if it is another estate that still exists.
    pub existing_owner: Option<String>,
    /// The recorded repository, for messages.
    pub repository: String,
    pub relation: Relation,
    /// Whether the settings name the shared state that the records stand for.
    pub has_same_address: bool,
    /// The other estates that lead to these records, unless the records are known as this one's.
    pub rivals: Vec<String>,
    /// Whether a person has declared them this estate's, with `init -keep-records`.
    pub is_kept: bool,
}

#[derive(Default)]
pub struct StateFacts {
    pub intent: Intent,
    /// The estate and its workspace, for messages.
    pub estate: String,
    pub workspace: String,
    /// Whether `init` has already found or been told that the estate is new.
    pub is_initialized: bool,
    /// Whether the backend is `local`.
    pub is_local: bool,
    pub state: State,
    /// The other estates of the store that have records for this state.
    pub claimants: Vec<Claimant>,
    /// Whether a former store has records that are, or may be, this estate's.
    pub is_elsewhere: bool,
    /// The other estates without records that lead to this state.
    pub rivals: Vec<String>,
    /// The error of a store or backend that had to be checked.
    pub unchecked: Option<StateSourceError>,
    /// The reason why the backend may be hiding a state.
    pub unproven: Option<String>,
    pub choice: WorkspaceChoice,
    pub other_workspaces: OtherWorkspaces,
}

/// The content of the estate's backend.
#[derive(Default)]
pub enum State {
    #[default]
    Absent,
    /// A state without objects, outputs or a pointer.
    Empty,
    /// A state with objects or outputs, and without a pointer.
    Content,
    Pointer {
        place: String,
        pointer: Pointer,
        target: Target,
    },
    Unreadable(StateSourceError),
}

/// The records that a pointer names, which are not at the estate's location.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// They may exist, or the state has more than the pointer.
    Elsewhere,
    /// They are gone from the estate's own store.
    Deleted,
    /// The backend is `local`, and they are not in the directory that it names on this machine.
    NotOnThisMachine,
}

/// Another estate whose records may stand for this state.
pub struct Claimant {
    /// Its name in the store, with its workspace.
    pub name: String,
    pub tie: Tie,
    /// Whether this repository still declares it.
    pub is_declared: bool,
    pub relation: Relation,
    /// The `-from` option of `migrate-store` that reaches it.
    pub store: String,
}

/// The strongest sign that links a [`Claimant`] to the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tie {
    /// The state points to its records.
    Pointer,
    /// It has the same address in a backend, or was migrated from a copy of the state.
    Address,
    /// It has the same directory, workspace and environment, and no backend.
    Directory,
    /// The same, but its directory was removed from this checkout's history, and this configuration
    /// declares some of its objects.
    Objects,
}

/// Whether the selected workspace is known to be meant. It may be mistyped, or none was selected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum WorkspaceChoice {
    #[default]
    Confirmed,
    Unconfirmed {
        /// Another workspace that has records.
        with_records: Option<String>,
    },
    /// `plumb.toml` gives the estate an environment or a workspace. Renaming a file is enough to
    /// get another, so it is not assumed to be new.
    Derived,
}

#[derive(Debug)]
pub enum Decision {
    /// Use the estate's records, which may be empty.
    Records,
    /// Use the records, and name this estate in them: it was renamed or moved.
    Inherit,
    /// Use Terraform's state.
    Terraform,
    /// The estate has no state.
    New,
    /// The records in the former store must be moved first.
    Elsewhere,
    /// Stop, unless a person declares the estate new.
    Doubt(StateSourceError),
    Refused(StateSourceError),
}

/// Decides which state and whose records. The first case that applies wins.
pub fn decide(facts: Facts) -> Decision {
    match facts {
        Facts::Records(facts) => with_records(*facts),
        Facts::NoRecords(facts) => without_records(*facts),
    }
}

fn with_records(facts: RecordFacts) -> Decision {
    let RecordFacts { place, own, recorded, repository, rivals, is_kept, .. } = facts;
    let is_proven = facts.relation == Relation::Unrelated;
    if is_proven || facts.relation == Relation::OtherAddress && !facts.has_same_address {
        return Decision::Refused(StateSourceError::OtherRepository {
            place,
            repository,
            is_proven,
        });
    }
    let owner_leads_here = recorded
        .name
        .as_deref()
        .is_some_and(|name| rivals.iter().any(|rival| rival == estate_of(name)));
    if let Some(owner) = facts.existing_owner
        && (!is_kept || owner_leads_here)
    {
        return Decision::Refused(StateSourceError::OtherOwner { place, owner });
    }
    if !is_kept && let Some(other) = rivals.into_iter().next() {
        return Decision::Refused(StateSourceError::UnknownOwner { place, other });
    }
    let is_recorded = recorded.name == own.name
        && (own.directory.is_none() || recorded.directory == own.directory);
    if is_recorded || own == Owner::default() && !is_kept {
        Decision::Records
    } else {
        Decision::Inherit
    }
}

fn without_records(mut facts: StateFacts) -> Decision {
    let intent = facts.intent;
    if let Some(decision) = strongest_claim(&facts) {
        return decision;
    }
    if facts.is_elsewhere {
        return Decision::Elsewhere;
    }
    let replaces = intent == Intent::Restore || intent == Intent::Declare && facts.is_local;
    match (std::mem::take(&mut facts.state), facts.unchecked.take()) {
        (State::Pointer { target, .. }, _) if replaces && target != Target::Elsewhere => {
            Decision::Records
        }
        (State::Pointer { place, pointer, target: Target::Deleted }, _) => {
            let error = StateSourceError::RecordsGone {
                place,
                store: pointer.store,
                is_local: facts.is_local,
            };
            // A saved plan's own checks give a verdict on missing records.
            if matches!(intent, Intent::UsePlan(_)) {
                Decision::Doubt(error)
            } else {
                Decision::Refused(error)
            }
        }
        (State::Pointer { place, pointer, .. }, _) => {
            Decision::Refused(StateSourceError::HandedOver { place, pointer })
        }
        _ if intent.is_declared() => Decision::Records,
        (State::Absent | State::Empty | State::Unreadable(_), _) if facts.is_initialized => {
            Decision::Records
        }
        (State::Unreadable(error), _) | (_, Some(error)) => Decision::Doubt(error),
        (State::Content, None) if facts.rivals.is_empty() => Decision::Terraform,
        (State::Content, None) => {
            let StateFacts { estate, rivals, .. } = facts;
            Decision::Refused(StateSourceError::SeveralEstates { estate, rivals })
        }
        _ if !intent.needs_proof() => Decision::New,
        (state, None) => {
            doubt(facts, matches!(state, State::Empty)).map_or(Decision::New, Decision::Doubt)
        }
    }
}

/// The decision that the first claim forces. If several former estates fit equally well, a person
/// must choose, because an apply to the wrong one's records would replace its objects.
fn strongest_claim(facts: &StateFacts) -> Option<Decision> {
    let mut claims =
        facts.claimants.iter().filter_map(|claimant| Some((claimant, claim(claimant, facts)?)));
    let (first, decision) = claims.next()?;
    let others: Vec<&str> = claims
        .filter(|(other, decision)| {
            other.tie == first.tie && matches!(decision, Decision::Doubt(_))
        })
        .map(|(other, _)| other.name.as_str())
        .collect();
    if others.is_empty() || !matches!(decision, Decision::Doubt(_)) {
        return Some(decision);
    }
    let doubt = format!(
        "it may be one of the estates {}, {}, which have records and are no longer in plumb.toml. \
         If it was renamed, restore the old name, or move its records with `{PLUMB} migrate-store \
         -from={} -from-estate=OLD`",
        first.name,
        others.join(", "),
        shell_word(&first.store)
    );
    Some(Decision::Doubt(StateSourceError::NotProvenNew { doubt }))
}

/// The decision that another estate's records force, if any.
fn claim(claimant: &Claimant, facts: &StateFacts) -> Option<Decision> {
    let Claimant { name, tie, is_declared, relation, store } = claimant;
    let is_foreign = matches!(relation, Relation::Unrelated | Relation::OtherAddress);
    let owner = estate_of(name).to_owned();
    let has_content = matches!(facts.state, State::Content);
    let takes_state = !has_content || facts.intent.is_declared() || facts.intent == Intent::Migrate;
    let renamed = || StateSourceError::Renamed { former: name.clone(), store: store.clone() };
    match tie {
        // Equal paths in two repositories are different states.
        Tie::Directory | Tie::Objects if is_foreign => None,
        Tie::Address if is_foreign && facts.is_local => None,
        Tie::Address if !takes_state => None,
        Tie::Directory | Tie::Objects if *is_declared || has_content => None,
        _ if *is_declared || is_foreign => {
            Some(Decision::Refused(StateSourceError::StateTaken { owner }))
        }
        Tie::Pointer => Some(Decision::Refused(renamed())),
        _ if facts.is_initialized || !facts.intent.searches() => None,
        Tie::Address | Tie::Directory | Tie::Objects => Some(Decision::Doubt(renamed())),
    }
}

/// The reason why an estate without a state may not be new. An empty state proves that the
/// settings lead to the right place, and that Terraform has created a named workspace.
fn doubt(facts: StateFacts, has_empty_state: bool) -> Option<StateSourceError> {
    let StateFacts { estate, workspace, other_workspaces: others, .. } = facts;
    let is_created = has_empty_state && workspace != DEFAULT_WORKSPACE;
    let wrong = format!("{workspace:?} may be the wrong workspace");
    let doubt = match (facts.choice, facts.unproven) {
        _ if is_created => return None,
        (WorkspaceChoice::Derived, _) if !has_empty_state => {
            let problem = others.after(format!(
                "the estate {estate} has no records and no Terraform state, so a plan would create everything"
            ));
            return Some(StateSourceError::EnvironmentWithoutState { problem });
        }
        (_, Some(reason)) => others.after(reason),
        (WorkspaceChoice::Confirmed, None) => return None,
        _ if !others.is_empty() => others.after(wrong),
        (WorkspaceChoice::Unconfirmed { with_records: Some(other) }, None) => {
            format!(
                "{wrong}, because {other:?} has records. To see all workspaces, run `{PLUMB} workspace list`"
            )
        }
        _ => return None,
    };
    Some(StateSourceError::NotProvenNew { doubt })
}
