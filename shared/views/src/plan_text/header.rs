//! The comment lines above a change, which name its object, action and reason.

use super::TextOptions;
use crate::plan_view::{Import, is_moved};
use engine_model::plan::changes::{Action, ActionReason, ResourceInstanceChange};
use values::address::{InstanceKey, shown};

/// Whether a change is planned, or is drift that has already happened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Proposed,
    Drift,
}

/// The comment lines of a change, each with its newline.
pub(super) fn comment(
    change: &ResourceInstanceChange,
    import: Option<&Import>,
    is_marked_as_kept: bool,
    cause: Cause,
    TextOptions { colour, program, .. }: TextOptions,
) -> String {
    let address = match &change.deposed {
        Some(key) => format!("{} (deposed object {key})", change.address),
        None => change.address.to_string(),
    };
    let previous = change.previous_address.as_ref().map(ToString::to_string).unwrap_or_default();
    let only_moved = change.action == Action::NoOp && is_moved(change);
    let mut out = if only_moved {
        let template = "[bold]  # {}[reset] has moved to [bold]{}[reset]";
        colour.paint_part(template, &[&previous, &address])
    } else {
        let mut template = headline(change, cause).to_owned();
        if change.action == Action::NoOp && import.is_some_and(|i| i.generated_config.is_some()) {
            template.push_str("\n  #[reset] (config will be generated)");
        }
        let mut line = colour.paint_part(&template, &[&address, program.name()]);
        if let Some(reason) = reason(change, is_marked_as_kept) {
            line.push_str(&shown(reason));
        }
        line
    };
    out.push('\n');
    if is_moved(change) && !only_moved {
        out.push_str(&colour.paint_part("  # [reset](moved from {})\n", &[&previous]));
    }
    // For a plain import, the headline already says "will be imported".
    let only_imported = change.action == Action::NoOp && !only_moved;
    if !only_imported && let Some(import) = import {
        out.push_str(&match import.shown_id() {
            Some(id) => colour.paint_part("  # [reset](imported from \"{}\")\n", &[id]),
            None => colour.paint_part("  # [reset](will be imported first)\n", &[]),
        });
        if change.action.is_replace() {
            let template =
                "  # [reset][yellow]Warning: this will destroy the imported resource[reset]\n";
            out.push_str(&colour.paint_part(template, &[]));
        }
    }
    out.push_str(colour.reset());
    out
}

fn headline(change: &ResourceInstanceChange, cause: Cause) -> &'static str {
    match (change.action, cause) {
        (Action::Create, _) if change.forgets_replaced() => {
            "[bold] # {}[reset] must be replaced, but the existing object will not be destroyed"
        }
        (Action::Create, _) => "[bold]  # {}[reset] will be created",
        (Action::Read, _) => "[bold]  # {}[reset] will be read during apply",
        (Action::Update, Cause::Proposed) => "[bold]  # {}[reset] will be updated in-place",
        (Action::Update, Cause::Drift) => "[bold]  # {}[reset] has changed",
        (Action::CreateThenDelete | Action::DeleteThenCreate, _) => match change.reason {
            Some(ActionReason::ReplaceBecauseTainted) => {
                "[bold]  # {}[reset] is tainted, so must be [bold][red]replaced[reset]"
            }
            Some(ActionReason::ReplaceByRequest) => {
                "[bold]  # {}[reset] will be [bold][red]replaced[reset], as requested"
            }
            Some(ActionReason::ReplaceByTriggers) => {
                "[bold]  # {}[reset] will be [bold][red]replaced[reset] due to changes in \
                 replace_triggered_by"
            }
            _ => "[bold]  # {}[reset] must be [bold][red]replaced[reset]",
        },
        (Action::Delete, Cause::Proposed) => {
            "[bold]  # {}[reset] will be [bold][red]destroyed[reset]"
        }
        (Action::Delete, Cause::Drift) => "[bold]  # {}[reset] has been deleted",
        (Action::Forget, _) => {
            "[bold] # {}[reset] will no longer be managed by {}, but [bold][red]will not be \
             destroyed[reset]"
        }
        (Action::NoOp, _) => "[bold]  # {}[reset] will be imported",
    }
}

/// The lines that give the reason, each preceded by a newline.
fn reason(change: &ResourceInstanceChange, is_marked_as_kept: bool) -> Option<String> {
    let left_over = match change.deposed {
        Some(_) => "\n  # (left over from a partially-failed replacement of this instance)",
        None => "",
    };
    let why = match change.action {
        Action::Read | Action::Delete => {
            change.reason.and_then(|reason| describe_reason(change, reason))
        }
        _ if change.action == Action::Forget || change.forgets_replaced() => {
            let margin = if is_marked_as_kept {
                "\n # (destroy = false is recorded in the state)"
            } else {
                "\n # (destroy = false is set in the configuration)"
            };
            return Some(format!("{margin}{}", left_over.replacen("\n  #", "\n #", 1)));
        }
        _ => return None,
    };
    match (why, change.action) {
        (Some(explanation), Action::Delete) => Some(format!("\n  # ({explanation}){left_over}")),
        (Some(explanation), _) => Some(format!("\n  # ({explanation})")),
        (None, Action::Delete) => Some(left_over.to_owned()),
        (None, _) => None,
    }
}

/// The reason why an object is read or deleted, as text.
pub(crate) fn describe_reason(
    change: &ResourceInstanceChange,
    reason: ActionReason,
) -> Option<String> {
    let address = &change.address;
    let previous = change.previous_address.as_ref().unwrap_or(address);
    Some(match reason {
        ActionReason::ReadBecauseConfigUnknown => "config refers to values not yet known".into(),
        ActionReason::ReadBecauseDependencyPending => {
            "depends on a resource or a module with changes pending".into()
        }
        ActionReason::ReadBecauseCheckNested => {
            "config will be reloaded to verify a check block".into()
        }
        ActionReason::DeleteBecauseNoResourceConfig => {
            let ty = &address.resource.ty;
            let name = &address.resource.name;
            format!("because {ty}.{name} is not in configuration")
        }
        ActionReason::DeleteBecauseNoMoveTarget => {
            format!("because {previous} was moved to {address}, which is not in configuration")
        }
        ActionReason::DeleteBecauseNoModule => {
            format!("because {} is not in configuration", address.module)
        }
        ActionReason::DeleteBecauseWrongRepetition => match address.key {
            InstanceKey::None => "because resource uses count or for_each".into(),
            InstanceKey::Int(_) => "because resource does not use count".into(),
            InstanceKey::String(_) => "because resource does not use for_each".into(),
        },
        ActionReason::DeleteBecauseCountIndex => {
            format!("because index {} is out of range for count", address.key)
        }
        ActionReason::DeleteBecauseEnabledFalse => "because enabled is false".into(),
        ActionReason::DeleteBecauseEachKey => {
            format!("because key {} is not in for_each map", address.key)
        }
        ActionReason::ReplaceBecauseTainted
        | ActionReason::ReplaceByRequest
        | ActionReason::ReplaceByTriggers
        | ActionReason::ReplaceBecauseCannotUpdate => return None,
    })
}
