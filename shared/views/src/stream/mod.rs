//! The `-json` progress stream: one object per line, in version 1.2 of Terraform's UI format.

mod action;
mod hook;
mod message;
mod module_tests;
mod query;
mod resource;
mod test_results;

use crate::actions::to_invoke;
use crate::activity::{Activity, Clock};
use crate::deferred;
use crate::json::{Escape, Fields, Json};
use crate::plan_view::{PlanView, is_moved};
use crate::product::{NAME, TERRAFORM_VERSION};
use crate::progress::{SharedWriter, completion};
use crate::value_json::{known, type_json};
use crate::verdicts::{self, PlanVerdicts};
use engine_model::plan::changes::{Action, ResourceInstanceChange, Summary};
use engine_model::verdict::{Outcome, RejectCode};
use language::diagnostics::{Diagnostic, Severity};
use language::source::Sources;
use message::{Level, Message};
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::Value;

pub use module_tests::{RunProgress, TestPlace};

/// Version of the messages.
pub const UI_VERSION: &str = "1.2";

/// Writes JSON events, both from its methods and as a hook. Write errors are ignored, so that they
/// do not stop the work.
pub struct Stream {
    out: SharedWriter,
    clock: Clock,
    activity: Mutex<Activity>,
    failed_actions: AtomicUsize,
}

/// The operation that a summary describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// A plan was made.
    Plan,
    /// A plan was applied.
    Apply,
    /// Everything was destroyed.
    Destroy,
}

impl Stream {
    /// Writes to `out`.
    pub fn new(out: SharedWriter, clock: Clock) -> Stream {
        Stream {
            out,
            clock,
            activity: Mutex::new(Activity::default()),
            failed_actions: AtomicUsize::new(0),
        }
    }

    /// Writes the first message, with the versions of the program and of the message format.
    pub fn version(&self, own_version: &str) {
        let message = Message::new(format!("{NAME} {own_version}"), "version")
            .with("plumbline", Json::string(own_version))
            .with("terraform", Json::string(TERRAFORM_VERSION))
            .with("ui", Json::string(UI_VERSION));
        self.write(message);
    }

    /// Writes a log message.
    pub fn log(&self, text: &str) {
        self.write(Message::new(text, "log"));
    }

    /// Writes a message of `init`, with its machine-readable code.
    pub fn initialization(&self, code: &str, text: &str) {
        self.write(Message::new(text, "init_output").with("message_code", Json::string(code)));
    }

    /// Errors and warnings.
    pub fn diagnostics<'a>(
        &self,
        diagnostics: impl IntoIterator<Item = &'a Diagnostic>,
        sources: &Sources,
    ) {
        for diagnostic in diagnostics {
            self.write(diagnostic_message(diagnostic, sources));
        }
    }

    /// Writes the verdicts of a plan's stages, with the rejection code if there is one.
    pub fn verdicts(&self, verdicts: &PlanVerdicts<'_>) {
        let mut text = String::new();
        verdicts.push_json(&mut text);
        let message = match verdicts.result() {
            Outcome::Reject => {
                Message::new("The plan is rejected", "plan_verdicts").level(Level::Error)
            }
            _ => Message::new("The plan was checked", "plan_verdicts"),
        };
        let message = match verdicts.code() {
            Some(code) => message.with_text("code", verdicts::json(&code)),
            None => message,
        };
        self.write(message.with_text("verdicts", text));
    }

    /// Reports that a plan was rejected before its stages gave verdicts.
    pub fn refused(&self, code: RejectCode) {
        let message = Message::new("The plan is rejected", "plan_verdicts").level(Level::Error);
        self.write(message.with_text("code", verdicts::json(&code)));
    }

    /// Writes a plan's drift, changes, summary and outputs.
    pub fn plan(&self, view: &PlanView<'_>) {
        for change in view.drift() {
            let (action, json) = change_json(view, change);
            let text = format!("{}: Drift detected ({action})", change.address);
            self.write(Message::new(text, "resource_drift").with_text("change", json));
        }
        let mut summary = Summary { import: view.imports.len(), ..Summary::default() };
        for change in view.changes() {
            summary.forget += usize::from(change.forgets_replaced());
            match change.action {
                Action::Create => summary.add += 1,
                Action::Update => summary.change += 1,
                Action::Delete => summary.destroy += 1,
                Action::DeleteThenCreate | Action::CreateThenDelete => {
                    summary.add += 1;
                    summary.destroy += 1;
                }
                Action::Forget => summary.forget += 1,
                Action::NoOp | Action::Read => {}
            }
            let imported = view.import(change).is_some();
            if change.action != Action::NoOp || is_moved(change) || imported {
                self.planned_change(view, change);
            }
        }
        for invocation in &view.plan.changes.actions.all {
            self.planned_invocation(invocation);
        }
        for (subject, reason) in &view.plan.changes.deferred {
            if let Some(change) = deferred::json(subject, *reason) {
                let text =
                    format!("{subject}: Deferred, because {}", deferred::describe_reason(*reason));
                self.write(
                    Message::new(text, "deferred_change")
                        .with_text("change", change.to_text(Escape::Minimal)),
                );
            }
        }
        summary.invoke = view.plan.changes.actions.all.len();
        self.change_summary(summary, Operation::Plan);
        let outputs = &view.plan.changes.outputs;
        if outputs.is_empty() {
            return;
        }
        let text = object(|fields| {
            for (name, output) in outputs {
                let mut output_fields = Fields::begin(fields.key(name), Escape::Minimal);
                output_fields.bool("sensitive", output.sensitive);
                output_fields.string("action", action_word(output.action));
                output_fields.end();
            }
        });
        self.write(
            Message::new(format!("Outputs: {}", outputs.len()), "outputs")
                .with_text("outputs", text),
        );
    }

    /// Announces the changes of a saved plan before it is applied. As in Terraform, plain moves and
    /// imports are left out, because no progress message follows them.
    pub fn changes_to_apply(&self, view: &PlanView<'_>) {
        for change in view.changes() {
            if change.action != Action::NoOp {
                self.planned_change(view, change);
            }
        }
    }

    fn planned_change(&self, view: &PlanView<'_>, change: &ResourceInstanceChange) {
        let (action, json) = change_json(view, change);
        let text = format!("{}: Plan to {action}", change.address);
        self.write(Message::new(text, "planned_change").with_text("change", json));
    }

    /// Writes the counts of planned or applied changes.
    pub fn change_summary(&self, summary: Summary, operation: Operation) {
        let (word, text) = match operation {
            Operation::Plan => {
                let imports = match summary.import {
                    0 => String::new(),
                    n => format!("{n} to import, "),
                };
                let Summary { add, change, destroy, .. } = summary;
                let text = format!(
                    "Plan: {imports}{add} to add, {change} to change, {destroy} to destroy.{}",
                    to_invoke(summary.invoke)
                );
                ("plan", text)
            }
            Operation::Apply => ("apply", completion(summary, false)),
            Operation::Destroy => ("destroy", completion(summary, true)),
        };
        let failed_actions = self.failed_actions.load(Ordering::Relaxed);
        let changes = object(|fields| {
            fields.raw("add", summary.add);
            fields.raw("change", summary.change);
            fields.raw("import", summary.import);
            fields.raw("remove", summary.destroy);
            fields.raw("action_invocation", summary.invoke);
            fields.raw("action_fail", failed_actions);
            fields.string("operation", word);
        });
        self.write(Message::new(text, "change_summary").with_text("changes", changes));
    }

    /// The outputs after an apply; sensitive ones without their values.
    pub fn outputs(&self, outputs: &BTreeMap<Arc<str>, Value>) {
        let text = object(|fields| {
            for (name, value) in outputs {
                let sensitive = value.marks().is_sensitive();
                let mut output_fields = Fields::begin(fields.key(name), Escape::Minimal);
                output_fields.bool("sensitive", sensitive);
                output_fields.json("type", &type_json(&value.ty()));
                if !sensitive {
                    output_fields.json("value", &known(value));
                }
                output_fields.end();
            }
        });
        self.write(
            Message::new(format!("Outputs: {}", outputs.len()), "outputs")
                .with_text("outputs", text),
        );
    }

    /// The counts of finished changes.
    pub fn done(&self) -> Summary {
        self.activity().done
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self, message: Message) {
        let line = message.line((self.clock)());
        let mut out = self.out.lock().unwrap_or_else(PoisonError::into_inner);
        let _ = out.write_all(line.as_bytes()).and_then(|()| out.flush());
    }
}

fn diagnostic_message(diagnostic: &Diagnostic, sources: &Sources) -> Message {
    let (level, word) = match diagnostic.severity {
        Severity::Error => (Level::Error, "Error"),
        Severity::Warning => (Level::Warn, "Warning"),
    };
    let view = language::rendering::view(diagnostic, sources);
    // Serializing plain data cannot fail.
    let text = serde_json::to_string(&view).unwrap_or_else(|_| "null".to_owned());
    let summary = format!("{word}: {}", diagnostic.summary);
    Message::new(summary, "diagnostic").level(level).with_text("diagnostic", text)
}

/// Builds a JSON object's text from the fields that `write` adds.
fn object(write: impl FnOnce(&mut Fields<'_>)) -> String {
    let mut out = String::new();
    let mut fields = Fields::begin(&mut out, Escape::Minimal);
    write(&mut fields);
    fields.end();
    out
}

/// A planned change, and the word for its action.
fn change_json(view: &PlanView<'_>, change: &ResourceInstanceChange) -> (&'static str, String) {
    let import = view.import(change);
    let action = match change.action {
        Action::NoOp if is_moved(change) => "move",
        Action::NoOp if import.is_some() => "import",
        _ if change.forgets_replaced() => "replace",
        action => action_word(action),
    };
    let json = object(|fields| {
        resource::push(&change.address, fields.key("resource"));
        if is_moved(change)
            && let Some(previous) = &change.previous_address
        {
            resource::push(previous, fields.key("previous_resource"));
        }
        fields.string("action", action);
        if let Some(reason) = change.reason {
            fields.string("reason", resource::reason_word(reason));
        }
        if let Some(import) = import {
            let mut importing = Fields::begin(fields.key("importing"), Escape::Minimal);
            if let Some(id) = import.shown_id() {
                importing.string("id", id);
            }
            importing.end();
            if let Some(config) = &import.generated_config {
                fields.string("generated_config", config);
            }
        }
    });
    (action, json)
}

fn action_word(action: Action) -> &'static str {
    match action {
        Action::NoOp => "noop",
        Action::Create => "create",
        Action::Read => "read",
        Action::Update => "update",
        Action::DeleteThenCreate | Action::CreateThenDelete => "replace",
        Action::Delete => "delete",
        Action::Forget => "remove",
    }
}
