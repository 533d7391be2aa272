//! `plumb explain`: why a plan changes an instance, what changes with it, and what is checked
//! before the apply.
//!
//! References are followed statically, from declaration to declaration, up to resources and root
//! variables. The plan's changes to those are then added. A reference shows only where a value may
//! come from. Only the plan says whether and how a value differs.

mod difference;
mod known_addresses;
mod neighbours;
mod one_line;
mod origins;
mod plan_index;
mod reasons;
mod rendering;

pub use plan_index::GivenVariables;

use crate::json::Json;
use crate::plan_view::PlanView;
use difference::AttributeDifference;
use engine_model::plan::PlanMode;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::Stage;
use language::module::Configuration;
use neighbours::Neighbour;
use origins::Origin;
use plan_index::{PlanIndex, SourceLine};
use std::fmt;
use values::address::{InstanceKey, ResourceInstance};

/// Version of the JSON.
pub const FORMAT_VERSION: &str = "1.0";

/// The explanation of a plan's action on one resource instance.
#[derive(Clone, Debug)]
pub struct Explanation {
    address: ResourceInstance,
    declared: Option<SourceLine>,
    /// The action on the current object.
    action: Action,
    /// Whether the action creates a replacement, and forgets the old object.
    forgets_replaced: bool,
    reason: Option<&'static str>,
    /// Whether the plan only updates the records to match real infrastructure.
    refresh_only: bool,
    /// Its previous address, if it moves.
    moved_from: Option<ResourceInstance>,
    because: Vec<String>,
    attributes: Vec<ExplainedAttribute>,
    depends_on: Vec<Neighbour>,
    dependents: Vec<Neighbour>,
    /// Root outputs that change and refer to it.
    outputs: Vec<String>,
    checks: Vec<(Stage, String)>,
}

/// An attribute that differs, and where its value comes from.
#[derive(Clone, Debug)]
struct ExplainedAttribute {
    difference: AttributeDifference,
    /// Where the configuration sets it.
    place: Option<SourceLine>,
    /// The source of its value, if the configuration does not set it.
    decided: Option<&'static str>,
    /// Its recorded and real values, if it was changed outside Plumbline.
    outside: Option<(String, String)>,
    from: Vec<Origin>,
}

/// An address cannot be explained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unexplained {
    /// Neither the configuration nor the records have it.
    Unknown {
        address: String,
        /// A similar address.
        suggestion: Option<String>,
    },
    /// Its object has another address in the configuration.
    Moved {
        address: String,
        /// Its new address.
        to: String,
    },
    /// The resource has several instances, and the address must name one.
    Several {
        address: String,
        /// Some of its instances, starting with those that change.
        instances: Vec<String>,
        count: usize,
    },
}

impl fmt::Display for Unexplained {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unexplained::Unknown { address, suggestion } => {
                write!(f, "{address} is not in the configuration or the state.")?;
                match suggestion {
                    Some(near) => write!(f, " Did you mean {near}?"),
                    None => Ok(()),
                }
            }
            Unexplained::Moved { address, to } => {
                write!(f, "{address} moves to {to}; use that address instead.")
            }
            Unexplained::Several { address, instances, count } => {
                write!(
                    f,
                    "{address} has {count} instances. Specify one of them: {}",
                    instances.join(", ")
                )?;
                f.write_str(if instances.len() < *count { ", …" } else { "." })
            }
        }
    }
}

impl std::error::Error for Unexplained {}

/// Explains a plan's action on an instance. `given_variables` has the sources of the root
/// variables' values, as far as they are known.
///
/// # Errors
/// If there is no such instance, it has moved, or an address without a key matches several.
pub fn explain(
    configuration: &Configuration,
    saved: &SavedPlan,
    given_variables: &GivenVariables,
    address: &ResourceInstance,
) -> Result<Explanation, Unexplained> {
    let index = PlanIndex::new(configuration, saved, given_variables);
    let address = known_addresses::resolve(&index, address)?;
    let change = index.change(&address);
    let refresh_only = saved.plan.mode == PlanMode::RefreshOnly;
    let shown = if refresh_only { index.drift(&address) } else { change };
    let action = shown.map_or(Action::NoOp, |change| change.action);
    let attributes = shown.map(|change| index.attributes(change, refresh_only)).unwrap_or_default();
    let because = reasons::describe_causes(&index, &address, shown, &attributes);
    let declared = index.block(&address.config()).map(|block| index.place(block.span));
    let (depends_on, dependents, outputs) = if refresh_only {
        Default::default()
    } else {
        (
            index.depends_on(&address, change),
            index.dependents(&address),
            index.changed_outputs(&address),
        )
    };
    Ok(Explanation {
        declared,
        action,
        forgets_replaced: shown.is_some_and(|change| change.forgets_replaced()),
        reason: change.and_then(|change| change.reason).map(|reason| reason.as_str()),
        refresh_only,
        moved_from: change
            .and_then(|change| change.previous_address.clone())
            .filter(|from| *from != address),
        because,
        attributes,
        depends_on,
        dependents,
        outputs,
        checks: reasons::checks(&index, &address),
        address,
    })
}

impl Explanation {
    /// The explanation as JSON.
    pub fn to_json(&self) -> Json {
        rendering::json(self)
    }
}

/// Whether an address stands for all instances of a resource.
fn is_whole(address: &ResourceInstance) -> bool {
    address.key == InstanceKey::None
}

fn view(saved: &SavedPlan) -> PlanView<'_> {
    PlanView::new(&saved.plan)
}
