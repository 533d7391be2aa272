//! The options and variables with which a plan is made.

use super::PlanMode;
use super::actions::OwedAction;
use super::deferral::Deferral;
use super::query::QueryOptions;
use crate::target::Target;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use language::variables::InputValue;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::{ActionInstance, ResourceInstance};

/// Values for root variables, by name.
pub type Variables = BTreeMap<Arc<str>, InputValue>;

/// The options of a plan.
#[derive(Clone, Debug)]
pub struct PlanOptions {
    /// Whether this is a normal, refresh-only or destroy plan.
    pub mode: PlanMode,
    /// Whether to refresh remote objects first. If not, the records are taken as current.
    pub refresh: bool,
    /// Instances to replace even if their provider would not.
    pub replace: Vec<ResourceInstance>,
    /// Limits the plan to these targets and their dependencies. Empty means everything.
    pub targets: Vec<Target>,
    /// Leaves out these targets and everything that depends on them. It cannot be combined with
    /// `targets`.
    pub excludes: Vec<Target>,
    /// Objects to import, as if by import blocks: the provider's ID for each target instance.
    pub imports: BTreeMap<ResourceInstance, Arc<str>>,
    /// Set for a query, which only runs the targeted `list` blocks and produces no plan.
    pub query: Option<QueryOptions>,
    /// An action to invoke, with no other changes. Without a key, all its instances are invoked.
    pub invoke: Option<ActionInstance>,
    /// The actions that earlier applies have left.
    pub owed: OwedActions,
    /// How failed conditions are reported.
    pub conditions: UnmetConditions,
    /// How a refresh-only plan treats instances that have no object.
    pub absent: AbsentInstances,
    /// Whether changes that cannot be planned yet are deferred to a later plan.
    pub deferral: Deferral,
    pub renames: Renames,
}

/// An estate's owed actions, by the instance whose change they follow.
#[derive(Clone, Debug, Default)]
pub struct OwedActions(pub BTreeMap<ResourceInstance, Vec<OwedAction>>);

impl FromIterator<OwedAction> for OwedActions {
    fn from_iter<I: IntoIterator<Item = OwedAction>>(entries: I) -> OwedActions {
        let mut by_instance = BTreeMap::<ResourceInstance, Vec<OwedAction>>::new();
        for entry in entries {
            if let Ok(address) = entry.following.resource.parse() {
                by_instance.entry(address).or_default().push(entry);
            }
        }
        OwedActions(by_instance)
    }
}

/// How failed preconditions and postconditions are reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UnmetConditions {
    /// Warnings in a refresh-only plan, and errors in other plans.
    #[default]
    WarnWhereNothingChanges,
    /// Errors in every plan.
    Fail,
}

/// Whether objects that change their addresses without `moved` cause errors and warnings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Renames {
    #[default]
    Reported,
    /// The objects are disposable, as in a test. Their deletes still go first.
    Ignored,
}

/// How expressions see an instance that `count` or `for_each` declares but that has no object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AbsentInstances {
    /// It is omitted, as in Terraform, so referencing it is an error.
    #[default]
    LeftOut,
    /// It is unknown, so that it does not stop other objects from being refreshed.
    Unknown,
}

impl PlanOptions {
    /// Whether `targets` or `excludes` limit the plan.
    pub fn is_targeted(&self) -> bool {
        !self.targets.is_empty() || !self.excludes.is_empty()
    }

    /// Whether the targets come from the user. A query targets its lists and an import targets its
    /// instance, and neither produces a plan.
    pub fn has_named_targets(&self) -> bool {
        self.query.is_none() && self.imports.is_empty()
    }

    /// The warning that a plan with these options gives because it leaves something out. It advises
    /// against routine use, so a program that chooses the targets by itself may remove it.
    pub fn targeting_warning(&self) -> Option<Diagnostic> {
        let option = if self.targets.is_empty() { "-exclude" } else { "-target" };
        let is_partial = self.has_named_targets() && self.is_targeted() && self.invoke.is_none();
        is_partial.then(|| targeting_warning(option))
    }

    /// An error if the options conflict.
    pub fn contradiction(&self) -> Option<Diagnostic> {
        if !self.excludes.is_empty() && (!self.targets.is_empty() || self.invoke.is_some()) {
            let detail = "-exclude cannot be combined with -target or -invoke. Use one of them.";
            return Some(Diagnostic::error("Invalid combination of arguments", detail));
        }
        if self.invoke.is_some() && self.deferral == Deferral::Allowed {
            let detail = "The -allow-deferral option cannot be used with -invoke, because an \
                invoked action cannot be deferred.";
            return Some(Diagnostic::error("Invalid arguments", detail));
        }
        // Only no-ops and updates can become replacements, and other modes plan neither.
        if self.mode == PlanMode::Normal || self.replace.is_empty() {
            return None;
        }
        Some(Diagnostic::error(
            "Unsupported plan mode",
            "Forcing resource instance replacement (with -replace=...) is allowed only in normal planning mode.",
        ))
    }

    /// An error if the action to invoke is not declared.
    pub fn undeclared_action(&self, configuration: &Configuration) -> Option<Diagnostic> {
        let invoke = self.invoke.as_ref()?;
        if configuration.action(&invoke.config()).is_some() {
            return None;
        }
        Some(Diagnostic::error(
            "No such action",
            format!(
                "The action {invoke} is not declared in the configuration, so it cannot be invoked."
            ),
        ))
    }
}

impl Default for PlanOptions {
    fn default() -> PlanOptions {
        PlanOptions {
            mode: PlanMode::Normal,
            refresh: true,
            replace: Vec::new(),
            targets: Vec::new(),
            excludes: Vec::new(),
            imports: BTreeMap::new(),
            query: None,
            invoke: None,
            owed: OwedActions::default(),
            conditions: UnmetConditions::default(),
            absent: AbsentInstances::default(),
            deferral: Deferral::Refused,
            renames: Renames::default(),
        }
    }
}

fn targeting_warning(option: &str) -> Diagnostic {
    Diagnostic::warning(
        "Resource targeting is in effect",
        format!(
            "You are creating a plan with the {option} option, which means that the result of this plan may not represent all of the changes requested by the current configuration.\n\nThe {option} option is not for routine use, and is provided only for exceptional situations such as recovering from errors or mistakes, or when Plumbline specifically suggests to use it as part of an error message."
        ),
    )
}
