//! Reports progress as text, one line for each step.

use crate::actions::invoked_by;
use crate::activity::{Activity, Clock, Operation, duration};
use crate::colour::Colour;
use crate::ephemeral::words;
use crate::object_label::Label;
use crate::waits::{waiting, waiting_for_turn};
use engine_model::environment::hooks::{EphemeralStep, Hook, HookAction, HookObject};
use engine_model::plan::ImportKey;
use engine_model::plan::actions::ActionInvocation;
use engine_model::plan::changes::{Action, Summary};
use jiff::Timestamp;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::Value;
use values::address::ResourceInstance;

/// A writer that several views may share.
pub type SharedWriter = Arc<Mutex<Box<dyn Write + Send>>>;

/// The maximum length of an ID in the messages about a running operation.
const MAX_ID_LENGTH: usize = 80;

/// A message for the log of a run.
#[derive(Clone, Debug)]
pub enum LogLine {
    /// A step has started, continues or has succeeded.
    Step(String),
    /// A step has failed.
    Failure(String),
    /// A provisioner or an action has printed a line, or a part of one.
    Output {
        /// The text before the line, which names who printed it.
        source: String,
        /// The line.
        text: String,
    },
}

enum Destination {
    Terminal(SharedWriter),
    Log(Box<dyn Fn(LogLine) + Send + Sync>),
}

/// A hook that writes a line for each step. Write errors are ignored.
pub struct Progress {
    out: Destination,
    clock: Clock,
    colour: Colour,
    activity: Mutex<Activity>,
}

impl Progress {
    /// Writes to `out`.
    pub fn new(out: SharedWriter, clock: Clock, colour: Colour) -> Progress {
        Progress { out: Destination::Terminal(out), clock, colour, activity: Mutex::default() }
    }

    /// Writes the log of a run, which also reports each failure at once.
    pub fn for_run_log(log: Box<dyn Fn(LogLine) + Send + Sync>, clock: Clock) -> Progress {
        Progress {
            out: Destination::Log(log),
            clock,
            colour: Colour::Plain,
            activity: Mutex::default(),
        }
    }

    /// Writes a line for each operation that has run for another ten seconds. Call it about once a
    /// second.
    pub fn tick(&self) {
        let now = (self.clock)();
        for operation in self.activity().due(now) {
            let verb = match operation.action {
                Action::Update => "Still modifying...",
                Action::Delete => "Still destroying...",
                Action::Read => "Still reading...",
                _ => "Still creating...",
            };
            let id = match (&operation.label, &self.out) {
                // A secret in a shortened ID could no longer be found and masked.
                (Some(label), Destination::Log(_)) => format!("{}={}, ", label.key, label.value),
                (Some(label), _) => format!("{}={}, ", label.key, truncated(&label.value)),
                (None, _) => String::new(),
            };
            let seconds = operation.elapsed(now);
            let elapsed = format!("{:02}m{:02}s", seconds / 60, seconds % 60);
            self.line(
                "[reset][bold]{}: {} [{}{} elapsed][reset]",
                &[&operation.address.to_string(), verb, &id, &elapsed],
            );
        }
        for due in self.activity().ephemeral.due(now) {
            self.line(
                "[reset][bold]{}: Still {}... [{} elapsed][reset]",
                &[&due.address.to_string(), words(due.step).progress, &duration(due.elapsed)],
            );
        }
    }

    /// The counts of finished changes.
    pub fn done(&self) -> Summary {
        self.activity().done
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn line(&self, template: &str, arguments: &[&str]) {
        self.write(LogLine::Step(self.colour.paint(template, arguments)));
    }

    fn write(&self, line: LogLine) {
        let out = match &self.out {
            Destination::Terminal(out) => out,
            Destination::Log(log) => return log(line),
        };
        let line = match line {
            LogLine::Step(text) => text + "\n",
            LogLine::Output { source, text } => format!("{source}{text}\n"),
            // As in Terraform, a terminal gets failures only as diagnostics.
            LogLine::Failure(_) => return,
        };
        let mut out = out.lock().unwrap_or_else(PoisonError::into_inner);
        // A broken output must not stop the work.
        let _ = out.write_all(line.as_bytes()).and_then(|()| out.flush());
    }

    fn begin(&self, object: &HookObject<'_>, action: Action, verb: &str, label: Option<Label>) {
        let suffix = Label::suffix(label.as_ref());
        self.line("[reset][bold]{}: {}{}[reset]", &[&name(object), verb, &suffix]);
        self.activity().begin(object, action, label, (self.clock)());
    }

    fn end(&self, object: &HookObject<'_>, error: Option<&str>, after: Option<&Value>) {
        let Some(operation) = self.activity().end(object, error.is_none()) else { return };
        let noun = match operation.action {
            Action::Create => "Creation",
            Action::Update => "Modifications",
            Action::Delete => "Destruction",
            Action::Read => "Read",
            _ => return,
        };
        let suffix = Label::suffix(after.and_then(Label::id).as_ref());
        let name = name(object);
        let elapsed = self.elapsed(&operation);
        match error {
            None => self
                .line("[reset][bold]{}: {} complete after {}{}", &[&name, noun, &elapsed, &suffix]),
            Some(error) => self.write(LogLine::Failure(format!(
                "{name}: {noun} errored after {elapsed}{suffix}: {error}"
            ))),
        }
    }

    fn elapsed(&self, operation: &Operation) -> String {
        duration(operation.elapsed((self.clock)()))
    }
}

impl Hook for Progress {
    fn pre_refresh(&self, object: &HookObject<'_>, before: &Value) -> HookAction {
        let suffix = Label::suffix(Label::id(before).as_ref());
        self.line("[reset][bold]{}: Refreshing state...{}", &[&name(object), &suffix]);
        HookAction::Continue
    }

    fn pre_import(&self, address: &ResourceInstance, key: &ImportKey) -> HookAction {
        let name = address.to_string();
        self.line("[reset][bold]{}: Preparing import... [{}][reset]", &[&name, &labelled(key)]);
        HookAction::Continue
    }

    fn post_import(&self, address: &ResourceInstance, key: &ImportKey) -> HookAction {
        let name = address.to_string();
        self.line("[reset][bold]{}: Import complete [{}][reset]", &[&name, &labelled(key)]);
        HookAction::Continue
    }

    fn pre_read(&self, address: &ResourceInstance) -> HookAction {
        let object = HookObject { address, deposed: None };
        self.begin(&object, Action::Read, "Reading...", None);
        HookAction::Continue
    }

    fn post_read(&self, address: &ResourceInstance, result: Result<&Value, &str>) -> HookAction {
        let object = HookObject { address, deposed: None };
        self.end(&object, result.err(), result.ok());
        HookAction::Continue
    }

    fn pre_apply(
        &self,
        object: &HookObject<'_>,
        action: Action,
        before: &Value,
        _after: &Value,
    ) -> HookAction {
        let verb = match action {
            Action::Create => "Creating...",
            Action::Update => "Modifying...",
            Action::Delete => "Destroying...",
            Action::Read => "Reading...",
            // Forgetting an object has no progress to report.
            _ => {
                self.activity().begin(object, action, None, (self.clock)());
                return HookAction::Continue;
            }
        };
        self.begin(object, action, verb, Label::id_or_name(before));
        HookAction::Continue
    }

    fn post_apply(
        &self,
        object: &HookObject<'_>,
        _action: Action,
        after: &Value,
        error: Option<&str>,
    ) -> HookAction {
        self.end(object, error, Some(after));
        HookAction::Continue
    }

    fn pre_provision(&self, address: &ResourceInstance, kind: &str) -> HookAction {
        let template = "[reset][bold]{}: Provisioning with '{}'...[reset]";
        self.line(template, &[&address.to_string(), kind]);
        HookAction::Continue
    }

    fn provision_output(&self, address: &ResourceInstance, kind: &str, line: &str) {
        let mut source = String::new();
        if !line.is_empty() {
            let prefix = "[reset][bold]{} ({}):[reset] ";
            source = self.colour.paint(prefix, &[&address.to_string(), kind]);
        }
        self.write(LogLine::Output { source, text: line.to_owned() });
    }

    fn ephemeral_deferred(&self, address: &ResourceInstance) -> HookAction {
        let template = "[reset][bold]{}: Configuration unknown, deferring...[reset]";
        self.line(template, &[&address.to_string()]);
        HookAction::Continue
    }

    fn pre_ephemeral(&self, address: &ResourceInstance, step: EphemeralStep) -> HookAction {
        let start = words(step).start;
        self.line("[reset][bold]{}: {}...[reset]", &[&address.to_string(), start]);
        self.activity().ephemeral.begin(address, step, (self.clock)());
        HookAction::Continue
    }

    fn post_ephemeral(
        &self,
        address: &ResourceInstance,
        step: EphemeralStep,
        error: Option<&str>,
    ) -> HookAction {
        let elapsed = duration(self.activity().ephemeral.end(address, (self.clock)()));
        // Failures are reported as diagnostics.
        if error.is_none() {
            let arguments = [&address.to_string(), words(step).noun, &elapsed];
            self.line("[reset][bold]{}: {} complete after {}", &arguments);
        }
        HookAction::Continue
    }

    fn pre_invoke(&self, invocation: &ActionInvocation) -> HookAction {
        self.line("[reset][bold]Action started: {}[reset]", &[&invoked_by(invocation)]);
        HookAction::Continue
    }

    fn invocation_progress(&self, invocation: &ActionInvocation, message: &str) {
        let prefix = "[reset][bold]Action {}:[reset] ";
        let source = self.colour.paint(prefix, &[&invoked_by(invocation)]);
        self.write(LogLine::Output { source, text: message.to_owned() });
    }

    fn post_invoke(&self, invocation: &ActionInvocation, error: Option<&str>) -> HookAction {
        let name = invoked_by(invocation);
        match error {
            None => {
                self.activity().done.invoke += 1;
                self.line("[reset][bold]Action complete: {}[reset]", &[&name]);
            }
            Some(error) => self.line("[reset][bold]Action failed: {} - {}[reset]", &[&name, error]),
        }
        HookAction::Continue
    }

    fn unanswered(&self, addresses: &[ResourceInstance], until: Timestamp) {
        self.line("[reset][bold]{}[reset]", &[&waiting(addresses, until)]);
    }

    fn waiting_for_turn(&self, address: Option<&ResourceInstance>, reason: &str) {
        self.line("[reset][bold]{}[reset]", &[&waiting_for_turn(address, reason)]);
    }

    fn stopping(&self) {
        self.line("Stopping operation...", &[]);
    }
}

fn name(object: &HookObject<'_>) -> String {
    match object.deposed {
        Some(key) => format!("{} (deposed object {key})", object.address),
        None => object.address.to_string(),
    }
}

/// Replaces the middle of a long id with `...`.
fn truncated(id: &str) -> String {
    let chars: Vec<char> = id.chars().collect();
    if chars.len() <= MAX_ID_LENGTH {
        return id.to_owned();
    }
    let head = (MAX_ID_LENGTH - 3) / 2;
    let tail = MAX_ID_LENGTH - 3 - head;
    let start: String = chars[..head].iter().collect();
    let end: String = chars[chars.len() - tail..].iter().collect();
    format!("{start}...{end}")
}

/// The summary line at the end of an apply.
pub fn completion(done: Summary, destroying: bool) -> String {
    let imported = match done.import {
        0 => String::new(),
        n => format!("{n} imported, "),
    };
    let invoked = match done.invoke {
        0 => String::new(),
        n => format!(" Actions: {n} invoked."),
    };
    if destroying {
        return format!("Destroy complete! Resources: {} destroyed.{invoked}", done.destroy);
    }
    format!(
        "Apply complete! Resources: {imported}{} added, {} changed, {} destroyed.{invoked}",
        done.add, done.change, done.destroy
    )
}

/// Writes the summary line and the outputs.
///
/// # Errors
/// If the writer fails.
pub fn write_completion(
    done: Summary,
    destroying: bool,
    outputs: &BTreeMap<Arc<str>, Value>,
    colour: Colour,
    out: &mut dyn Write,
) -> io::Result<()> {
    let template = "[reset][bold][green]\n{}\n";
    write!(out, "{}", colour.paint(template, &[&completion(done, destroying)]))?;
    write_outputs(outputs, colour, out)
}

/// Writes root outputs under their heading, unless there are none.
///
/// # Errors
/// If the writer fails.
pub fn write_outputs(
    outputs: &BTreeMap<Arc<str>, Value>,
    colour: Colour,
    out: &mut dyn Write,
) -> io::Result<()> {
    if outputs.is_empty() {
        return Ok(());
    }
    write!(out, "{}", colour.paint("[reset][bold][green]\nOutputs:\n\n", &[]))?;
    crate::outputs::write_all(outputs, out)
}

fn labelled(key: &ImportKey) -> String {
    match key {
        ImportKey::Id(id) => format!("id={id}"),
        ImportKey::SensitiveId(_) => format!("id={key}"),
        ImportKey::Identity(_) => format!("identity={key}"),
    }
}
