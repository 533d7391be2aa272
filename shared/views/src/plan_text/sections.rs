//! The sections of a plan's text, in output order.

use super::TextOptions;
use super::header::{Cause, comment};
use crate::actions::{around, owed_note, text, to_invoke};
use crate::deferred;
use crate::diff::{Diff, Paths, Style, action_symbol, attribute_name, diff_dynamic};
use crate::layout::{rule, wrap};
use crate::plan_view::{PlanView, is_moved, output_difference};
use engine_model::plan::PlanMode;
use engine_model::plan::actions::ActionInvocation;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use std::io::{self, Write};
use values::address::ResourceMode;

pub(super) struct Sections<'a, 'b> {
    pub(super) view: &'b PlanView<'a>,
    pub(super) options: TextOptions,
}

/// The legend of action symbols, in output order.
const LEGEND: [(Action, &str); 6] = [
    (Action::Create, "  [green]+[reset] create"),
    (Action::Update, "  [yellow]~[reset] update in-place"),
    (Action::Delete, "  [red]-[reset] destroy"),
    (Action::DeleteThenCreate, "[red]-[reset]/[green]+[reset] destroy and then create replacement"),
    (Action::CreateThenDelete, "[green]+[reset]/[red]-[reset] create replacement and then destroy"),
    (Action::Read, " [cyan]<=[reset] read (data resources)"),
];

impl Sections<'_, '_> {
    fn paint(&self, template: &str) -> String {
        self.options.colour.paint(template, &[])
    }
    fn wrap(&self, text: &str) -> String {
        wrap(text, self.options.width)
    }
    fn rule(&self) -> String {
        rule(self.options.colour, self.options.width)
    }

    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let name = self.options.program.name();
        let changes = self.view.shown_changes();
        let outputs = self.outputs();
        let direct_invocations = self.direct_invocations();
        let nothing = changes.is_empty() && outputs.is_empty() && direct_invocations.is_empty();
        let drift = self.write_drift(nothing, out)?;
        deferred::write_text(&self.view.plan.changes.deferred, self.options.colour, out)?;
        if nothing {
            return self.write_no_changes(drift, out);
        }
        if drift {
            writeln!(out, "{}", self.rule())?;
        }
        let count = |action| changes.iter().filter(|change| change.action == action).count();
        let acting = changes.iter().any(|change| change.action != Action::NoOp);
        if acting {
            let text = format!(
                "\n{name} used the selected providers to generate the following execution plan. \
                 Resource actions are indicated with the following symbols:"
            );
            writeln!(out, "{}", self.wrap(&text))?;
            for (action, line) in LEGEND {
                if changes
                    .iter()
                    .any(|change| change.action == action && !change.forgets_replaced())
                {
                    writeln!(out, "{}", self.paint(line))?;
                }
            }
            if changes.iter().any(|change| change.forgets_replaced()) {
                let line = "[green]+[reset]/[red].[reset] create replacement and forget the existing object";
                writeln!(out, "{}", self.paint(line))?;
            }
        }
        if !changes.is_empty() {
            if self.view.plan.complete {
                writeln!(out, "\n{name} will perform the following actions:")?;
            } else {
                writeln!(
                    out,
                    "\n{name} planned the following actions, but then encountered a problem:"
                )?;
            }
            for change in &changes {
                writeln!(out)?;
                writeln!(out, "{}", self.change(change))?;
                if change.deposed.is_none() {
                    write!(out, "{}", around(self.view, &change.address, self.options.colour))?;
                }
            }
            let imported =
                changes.iter().filter(|change| self.view.import(change).is_some()).count();
            let replaced = count(Action::DeleteThenCreate) + count(Action::CreateThenDelete);
            let imports = match imported {
                0 => String::new(),
                n => format!("{n} to import, "),
            };
            let summary = format!(
                "{imports}{} to add, {} to change, {} to destroy.{}",
                count(Action::Create) + replaced,
                count(Action::Update),
                count(Action::Delete) + replaced,
                to_invoke(self.view.plan.changes.actions.all.len())
            );
            let template = "\n[bold]Plan:[reset] {}\n";
            write!(out, "{}", self.options.colour.paint(template, &[&summary]))?;
        }
        if !direct_invocations.is_empty() {
            self.write_direct_invocations(&direct_invocations, changes.is_empty(), out)?;
        }
        if !outputs.is_empty() {
            writeln!(out, "\nChanges to Outputs:")?;
            writeln!(out, "{outputs}")?;
            if !acting {
                let text = format!(
                    "\nYou can apply this plan to save these new output values to the {name} \
                     state, without changing any real infrastructure."
                );
                writeln!(out, "{}", self.wrap(&text))?;
            }
        }
        Ok(())
    }

    /// The actions that `-invoke` names, or that an earlier apply has left.
    fn direct_invocations(&self) -> Vec<&ActionInvocation> {
        self.view
            .plan
            .changes
            .actions
            .all
            .iter()
            .filter(|invocation| !invocation.belongs_to_change())
            .collect()
    }

    fn write_direct_invocations(
        &self,
        direct_invocations: &[&ActionInvocation],
        alone: bool,
        out: &mut dyn Write,
    ) -> io::Result<()> {
        let name = self.options.program.name();
        if alone {
            let summary = format!(
                "0 to add, 0 to change, 0 to destroy.{}",
                to_invoke(direct_invocations.len())
            );
            let template = "\n[bold]Plan:[reset] {}\n";
            write!(out, "{}", self.options.colour.paint(template, &[&summary]))?;
        }
        writeln!(out, "\n{name} will invoke the following action(s):")?;
        for invocation in direct_invocations {
            let head = "\n[bold]  # {}[reset] will be invoked{}\n";
            let address = invocation.address.to_string();
            let reason =
                match (invocation.triggered().zip(owed_note(invocation)), invocation.caller()) {
                    (Some((triggered, owed)), _) => {
                        format!(" ({} of {}, {owed})", triggered.event.as_str(), triggered.resource)
                    }
                    (None, Some(caller)) => format!(" (called from {caller})"),
                    (None, None) => String::new(),
                };
            write!(out, "{}", self.options.colour.paint(head, &[&address, &reason]))?;
            write!(out, "{}", text(self.view, invocation, self.options.colour))?;
        }
        Ok(())
    }

    fn change(&self, change: &ResourceInstanceChange) -> String {
        let import = self.view.import(change);
        let head = comment(
            change,
            import,
            self.view.is_marked_as_kept(change),
            Cause::Proposed,
            self.options,
        );
        let mut style = Style::new(self.options.colour);
        style.unchanged = import.is_some();
        let body = self.view.diff(change, Paths::All);
        self.body(change, head, &body, style)
    }

    fn body(
        &self,
        change: &ResourceInstanceChange,
        head: String,
        body: &Diff,
        style: Style,
    ) -> String {
        let resource = &change.address.resource;
        let block = if resource.mode == ResourceMode::Managed { "resource" } else { "data" };
        let symbol = if change.forgets_replaced() {
            self.paint(" [green]+[reset]/[red].[reset]")
        } else {
            action_symbol(self.options.colour, change.action)
        };
        format!(
            "{head}{symbol} {block} \"{}\" \"{}\" {}",
            resource.ty,
            resource.name,
            body.render(0, style)
        )
    }

    fn outputs(&self) -> String {
        let outputs = &self.view.plan.changes.outputs;
        let width = outputs.keys().map(|name| attribute_name(name).len()).max().unwrap_or_default();
        let lines: Vec<String> = outputs
            .iter()
            .filter(|(_, output)| output.action != Action::NoOp)
            .filter_map(|(name, output)| {
                let diff = diff_dynamic(&output_difference(self.view, output));
                if diff.action == Action::NoOp {
                    return None;
                }
                Some(format!(
                    "{} {:width$} = {}",
                    action_symbol(self.options.colour, diff.action),
                    attribute_name(name),
                    diff.render(0, Style::new(self.options.colour))
                ))
            })
            .collect();
        lines.join("\n")
    }

    /// Returns whether anything was written. If the plan has no changes, drift is shown only in
    /// refresh-only mode.
    fn write_drift(&self, nothing_else: bool, out: &mut dyn Write) -> io::Result<bool> {
        let name = self.options.program.name();
        let command = self.options.program.command();
        let refresh_only = self.view.plan.mode == PlanMode::RefreshOnly;
        if nothing_else && !refresh_only {
            return Ok(false);
        }
        let shown = self.view.shown_drift();
        if shown.is_empty() {
            return Ok(false);
        }
        let note = self.options.colour.paint(
            "\n[bold][cyan]Note:[reset][bold] Objects have changed outside of {}\n",
            &[name],
        );
        writeln!(out, "{note}")?;
        let text = format!(
            "{name} detected the following changes made outside of {name} since the last \
             \"{command} apply\" which may have affected this plan:\n"
        );
        write!(out, "{}", self.wrap(&text))?;
        for (change, diff) in shown {
            if change.action == Action::NoOp && !is_moved(change) {
                continue;
            }
            let head = comment(change, None, false, Cause::Drift, self.options);
            let body = self.body(change, head, &diff, Style::new(self.options.colour));
            writeln!(out, "\n{body}")?;
        }
        let text = if refresh_only {
            format!(
                "\n\nThis is a refresh-only plan, so {name} will not take any actions to undo \
                 these. If you were expecting these changes then you can apply this plan to \
                 record the updated values in the {name} state without changing any remote \
                 objects."
            )
        } else {
            "\n\nUnless you have made equivalent changes to your configuration, or \
                      ignored the relevant attributes using ignore_changes, the following plan \
                      may include actions to undo or respond to these changes."
                .to_owned()
        };
        writeln!(out, "{}", self.wrap(&text))?;
        Ok(true)
    }

    fn write_no_changes(&self, drift: bool, out: &mut dyn Write) -> io::Result<()> {
        let name = self.options.program.name();
        let plan = self.view.plan;
        if !plan.complete {
            if drift {
                writeln!(out, "{}", self.rule())?;
            }
            let template = "\n[reset][bold][red]Planning failed.[reset][bold] {} encountered an \
                            error while generating this plan.[reset]\n\n";
            return write!(out, "{}", self.options.colour.paint(template, &[name]));
        }
        let (headline, text) = match plan.mode {
            // The drift section has already explained what an apply would do.
            PlanMode::RefreshOnly if drift => return Ok(()),
            _ if !plan.changes.deferred.is_empty() => (
                "Nothing can be done yet.",
                "This plan does not provide what the deferred changes depend on.".to_owned(),
            ),
            PlanMode::RefreshOnly => (
                "Your infrastructure still matches the configuration.",
                format!(
                    "{name} has checked that the real remote objects still match the result of \
                     your most recent changes, and found no differences."
                ),
            ),
            PlanMode::Destroy => (
                "No objects need to be destroyed.",
                format!(
                    "Either you have not created any objects yet or the existing objects were \
                     already deleted outside of {name}."
                ),
            ),
            PlanMode::Normal if self.view.targeted => (
                "Your infrastructure matches the configuration.",
                format!(
                    "Note: You used the -target option, so {name} only checked resources matching \
                     those targets and may have skipped others. If you expected changes to \
                     appear, verify that the addresses passed to -target are correct."
                ),
            ),
            PlanMode::Normal => (
                "Your infrastructure matches the configuration.",
                format!(
                    "{name} has compared your real infrastructure against your configuration and \
                     found no differences, so no changes are needed."
                ),
            ),
        };
        self.write_nothing(headline, &text, out)
    }

    fn write_nothing(&self, headline: &str, text: &str, out: &mut dyn Write) -> io::Result<()> {
        let template = "\n[reset][bold][green]No changes.[reset][bold] {}[reset]\n\n";
        write!(out, "{}", self.options.colour.paint(template, &[headline]))?;
        writeln!(out, "{}", self.wrap(text))
    }
}
