//! The state of one execution, and its transitions. This module does no I/O and never waits.

use super::definition::{Definition, Map, Resource, State, Task, Work};
use super::retrying::covers;
use engine_model::environment::identifiers::WriteId;
use engine_model::environment::random::Random;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub(super) const FORMAT: u32 = 1;
/// More states than this without a task or a wait count as an infinite loop.
const MAX_TRANSITIONS: usize = 1_000;
/// Error names that the States Language defines.
pub(super) const TIMEOUT: &str = "States.Timeout";
const RUNTIME: &str = "States.Runtime";
/// Too many items of a list failed.
pub(super) const TOO_MANY_FAILED: &str = "States.ExceedToleratedFailureThreshold";
/// A child execution that a task started has failed.
pub(super) const TASK_FAILED: &str = "States.TaskFailed";
/// Lambda's error for a function whose process exited.
const EXIT: &str = "Runtime.ExitError";

/// The stored state of an execution.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Execution {
    pub(super) format: u32,
    pub(super) write_id: WriteId,
    pub(super) name: String,
    /// The parent execution that runs this one and waits for it, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) of: Option<Parent>,
    /// The current state's name: a task, map or wait, or the final state.
    pub(super) state: String,
    /// The state's input.
    data: Value,
    /// How many retries each `Retry` rule of the current state has used.
    #[serde(default)]
    retries: Vec<u32>,
    pub(super) standing: Phase,
}

/// The parent of a child execution.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Parent {
    /// The name of the parent execution.
    pub(super) execution: String,
    /// The `Map` state whose states the child runs. `None` if a task started the whole definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) map: Option<String>,
}

/// The progress of the current state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Phase {
    /// The state is scheduled to start at this time, in seconds since the Unix epoch.
    Due { at: i64 },
    /// The state's task has started.
    Begun {
        /// The start time.
        at: i64,
        /// The task token, if the task waits for a callback.
        token: Option<String>,
        /// Whether the invocation has returned, so that only the callback is outstanding.
        returned: bool,
        /// The callback's result, once it has arrived.
        answer: Option<TokenAnswer>,
    },
    /// A child execution runs for each item.
    Mapping { items: Vec<Value> },
    /// The execution has ended.
    Ended { at: i64, error: Option<String> },
}

/// The result of a task token's callback.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum TokenAnswer {
    Succeeded,
    Failed { error: String },
}

/// The next thing that the driver must do for an execution.
#[derive(Debug, PartialEq)]
pub(super) enum Need {
    /// Wait until this time, or until a callback arrives.
    Moment(i64),
    /// Start the current state, whose scheduled time has come.
    Begin,
    /// Perform the task.
    Task {
        resource: Resource,
        parameters: Value,
        seconds: u32,
    },
    /// End the wait for a callback, which has arrived or timed out.
    EndOfWait,
    /// Read a map's list of items.
    Items {
        reader: Value,
    },
    /// Run a map's child executions, `at_once` at a time. `tolerated` percent may fail.
    Children {
        map: String,
        inputs: Vec<Value>,
        at_once: usize,
        tolerated: u64,
    },
    /// Run a child execution of the whole definition.
    Run {
        name: String,
        input: Value,
    },
    Nothing,
}

/// The context for a transition.
pub(super) struct Step<'a> {
    pub(super) definition: &'a Definition,
    pub(super) now: i64,
    pub(super) random: &'a dyn Random,
    /// Called with the name of every state that is entered.
    pub(super) entered: &'a (dyn Fn(&str) + Sync),
}

impl Execution {
    pub(super) fn new(step: &Step<'_>, name: &str, of: Option<Parent>, input: Value) -> Execution {
        let mut execution = Execution {
            format: FORMAT,
            write_id: WriteId::new(step.random),
            name: name.to_owned(),
            of,
            state: String::new(),
            data: Value::Null,
            retries: Vec::new(),
            standing: Phase::Due { at: step.now },
        };
        let start_at = execution.states(step.definition).map(|states| states.start_at.as_str());
        execution.enter(step, start_at.unwrap_or_default(), input);
        execution
    }

    /// The states that this execution runs, or `None` if the definition no longer has them.
    fn states<'d>(&self, definition: &'d Definition) -> Option<&'d Definition> {
        definition.within(self.of.as_ref().and_then(|of| of.map.as_deref()))
    }

    fn state_of<'d>(&self, definition: &'d Definition, name: &str) -> Option<&'d State> {
        self.states(definition).and_then(|states| states.states.get(name))
    }

    /// Enters a state, and follows transitions until a state takes time or ends the execution.
    fn enter(&mut self, step: &Step<'_>, name: &str, mut data: Value) {
        let mut name = name.to_owned();
        for _ in 0..MAX_TRANSITIONS {
            (step.entered)(&name);
            self.state.clone_from(&name);
            self.retries.clear();
            let next = match self.state_of(step.definition, &name) {
                Some(State::Choice(choice)) => {
                    let rule = choice.choices.iter().find(|rule| rule.holds(&data));
                    Ok(rule.map_or(&choice.default, |rule| &rule.next).clone())
                }
                Some(State::Pass(pass)) => {
                    let filled = pass.parameters.fill(&data, &Value::Null);
                    filled.map(|filled| {
                        data = filled;
                        pass.next.clone()
                    })
                }
                Some(State::Wait(wait)) => {
                    let moment = wait
                        .timestamp_path
                        .find(&data, &Value::Null)
                        .and_then(Value::as_str)
                        .and_then(|text| text.parse().ok());
                    moment.ok_or_else(|| wait.timestamp_path.text.clone()).map(|at: Timestamp| {
                        self.standing = Phase::Due { at: at.as_second() };
                        String::new()
                    })
                }
                Some(State::Task(_) | State::Map(_)) => {
                    self.standing = Phase::Due { at: step.now };
                    Ok(String::new())
                }
                Some(State::Succeed) => {
                    self.standing = Phase::Ended { at: step.now, error: None };
                    Ok(String::new())
                }
                Some(State::Fail(fail)) => {
                    let error = Some(fail.error.clone());
                    self.standing = Phase::Ended { at: step.now, error };
                    Ok(String::new())
                }
                None => Err(name.clone()),
            };
            match next {
                Ok(next) if next.is_empty() => {
                    self.data = data;
                    return;
                }
                Ok(next) => name = next,
                Err(_) => break,
            }
        }
        self.data = data;
        self.standing = Phase::Ended { at: step.now, error: Some(RUNTIME.to_owned()) };
    }

    fn task<'d>(&self, definition: &'d Definition) -> Option<&'d Task> {
        match self.state_of(definition, &self.state) {
            Some(State::Task(task)) => Some(task),
            _ => None,
        }
    }

    fn map<'d>(&self, definition: &'d Definition) -> Option<&'d Map> {
        match self.state_of(definition, &self.state) {
            Some(State::Map(map)) => Some(map),
            _ => None,
        }
    }

    fn work<'d>(&self, definition: &'d Definition) -> Option<Work<'d>> {
        self.state_of(definition, &self.state).and_then(State::work)
    }

    /// Determines what the driver must do next.
    pub(super) fn need(&self, step: &Step<'_>) -> Need {
        if let Some(map) = self.map(step.definition) {
            return self.need_of_map(step, map);
        }
        let task = self.task(step.definition);
        match (&self.standing, task) {
            (Phase::Due { at }, _) if *at > step.now => Need::Moment(*at),
            (Phase::Due { .. }, _) => Need::Begin,
            // The callback can arrive before the invocation has returned.
            (Phase::Begun { answer: Some(_), .. }, Some(_)) => Need::EndOfWait,
            (Phase::Begun { at, returned: true, .. }, Some(task)) => {
                match at.saturating_add(i64::from(task.timeout_seconds)) {
                    until if until > step.now => Need::Moment(until),
                    _ => Need::EndOfWait,
                }
            }
            (Phase::Begun { token, .. }, Some(task)) => {
                let context = json!({"Task": {"Token": token}, "StateMachine": {"Id": ""}});
                // `begin` has already checked that the template can be filled.
                let parameters = task.parameters.fill(&self.data, &context).unwrap_or_default();
                let resource = task.resource;
                let seconds = task.timeout_seconds;
                match resource {
                    Resource::Run => started(parameters),
                    _ => Need::Task { resource, parameters, seconds },
                }
            }
            // The definition no longer has this state.
            (Phase::Begun { .. } | Phase::Mapping { .. }, _) => Need::Begin,
            (Phase::Ended { .. }, _) => Need::Nothing,
        }
    }

    fn need_of_map(&self, step: &Step<'_>, map: &Map) -> Need {
        match &self.standing {
            Phase::Due { at } if *at > step.now => Need::Moment(*at),
            Phase::Due { .. } => Need::Begin,
            Phase::Begun { .. } => {
                let reader = map.item_reader.parameters.fill(&self.data, &Value::Null);
                Need::Items { reader: reader.unwrap_or_default() }
            }
            Phase::Mapping { items } => {
                let input = |(index, item): (usize, &Value)| {
                    let context = json!({
                        "Map": {"Item": {"Index": index, "Value": item}},
                        "StateMachine": {"Id": ""},
                    });
                    // `listed` has already checked that the template can be filled.
                    map.item_selector.fill(&self.data, &context).unwrap_or_default()
                };
                Need::Children {
                    map: self.state.clone(),
                    inputs: items.iter().enumerate().map(input).collect(),
                    at_once: map.concurrency(&self.data),
                    tolerated: map.tolerated_failure_percentage.0,
                }
            }
            Phase::Ended { .. } => Need::Nothing,
        }
    }

    /// Begins the state that is due: leaves a wait, or marks a task as started, so that a later
    /// process knows that it may have run.
    pub(super) fn begin(&mut self, step: &Step<'_>) {
        if let Some(map) = self.map(step.definition) {
            return match map.item_reader.parameters.fill(&self.data, &Value::Null) {
                Ok(_) => {
                    self.standing =
                        Phase::Begun { at: step.now, token: None, returned: false, answer: None };
                }
                Err(_) => self.fail(step, RUNTIME),
            };
        }
        let Some(task) = self.task(step.definition) else {
            let next = match self.state_of(step.definition, &self.state) {
                Some(State::Wait(wait)) => Some(&wait.next),
                _ => None,
            };
            let data = std::mem::take(&mut self.data);
            // A state that the definition no longer has ends the execution with `States.Runtime`.
            return self.enter(step, next.map_or("", String::as_str), data);
        };
        let token = (task.resource == Resource::InvokeAndWait)
            .then(|| format!("{}.{}", self.name, WriteId::new(step.random)));
        let context = json!({"Task": {"Token": token}, "StateMachine": {"Id": ""}});
        match task.parameters.fill(&self.data, &context) {
            Ok(_) => {
                self.standing = Phase::Begun { at: step.now, token, returned: false, answer: None };
            }
            Err(_) => self.fail(step, RUNTIME),
        }
    }

    /// Schedules a started task again, after shutdown has stopped it at a point where repeating it
    /// is safe. A callback that has already arrived still ends the task.
    pub(super) fn reschedule(&mut self, step: &Step<'_>) {
        if let Phase::Begun { returned: false, answer: None, .. } = &self.standing {
            self.standing = Phase::Due { at: step.now };
        }
    }

    /// Records a task's result.
    pub(super) fn record_task_result(&mut self, step: &Step<'_>, result: Result<Value, &str>) {
        let Some(task) = self.task(step.definition) else { return };
        let Phase::Begun { returned: returned @ false, answer, .. } = &mut self.standing else {
            // The result is already recorded, by a write whose response was lost.
            return;
        };
        if answer.is_some() {
            // A callback proves that the function ran, so any error from the invocation is ignored.
            return self.end_wait(step);
        }
        match (result, task.resource) {
            (Err(error), _) => self.fail(step, error),
            (Ok(_), Resource::InvokeAndWait) => *returned = true,
            (Ok(answer), Resource::Invoke) => self.succeed(step, json!({"Payload": answer})),
            (Ok(answer), Resource::Build) => {
                let exported = json!([{"Name": "PLUMB_ANSWER", "Value": answer.to_string()}]);
                self.succeed(step, json!({"Build": {"ExportedEnvironmentVariables": exported}}));
            }
            (Ok(answer), Resource::PutEvents | Resource::Run) => self.succeed(step, answer),
        }
    }

    /// Records a map's items, or the error from reading them.
    pub(super) fn record_map_items(&mut self, step: &Step<'_>, items: Result<Vec<Value>, &str>) {
        let Some(map) = self.map(step.definition) else { return };
        if !matches!(self.standing, Phase::Begun { .. }) {
            return;
        }
        let items = match items {
            Ok(items) => items,
            Err(error) => return self.fail(step, error),
        };
        let context =
            json!({"Map": {"Item": {"Index": 0, "Value": {}}}, "StateMachine": {"Id": ""}});
        match map.item_selector.fill(&self.data, &context) {
            Ok(_) => self.standing = Phase::Mapping { items },
            Err(_) => self.fail(step, RUNTIME),
        }
    }

    /// Records the combined result of a map's child executions.
    pub(super) fn record_map_result(&mut self, step: &Step<'_>, result: Result<(), &str>) {
        if !matches!(self.standing, Phase::Mapping { .. }) {
            return;
        }
        match result {
            Ok(()) => self.succeed(step, json!([])),
            Err(error) => self.fail(step, error),
        }
    }

    /// Records a callback. Returns whether the execution was waiting for this token.
    pub(super) fn answer(&mut self, answered_token: &str, token_answer: TokenAnswer) -> bool {
        match &mut self.standing {
            Phase::Begun { token: Some(token), answer: answer @ None, .. }
                if token == answered_token =>
            {
                *answer = Some(token_answer);
                true
            }
            _ => false,
        }
    }

    /// Continues with the callback's result, or with a timeout error if none arrived.
    pub(super) fn end_wait(&mut self, step: &Step<'_>) {
        if self.need(step) != Need::EndOfWait {
            return;
        }
        let answer = match &self.standing {
            Phase::Begun { answer, .. } => answer.clone(),
            _ => None,
        };
        match answer {
            Some(TokenAnswer::Succeeded) => self.succeed(step, json!({})),
            Some(TokenAnswer::Failed { error }) => self.fail(step, &error),
            None => self.fail(step, TIMEOUT),
        }
    }

    /// Recovers after the process died during a task, treating that like a crashed Lambda function.
    /// If the callback has already arrived, nothing is lost.
    pub(super) fn resume(&mut self, step: &Step<'_>) {
        let Phase::Begun { token, returned: false, answer: None, .. } = &mut self.standing else {
            return;
        };
        let token = token.take();
        let again = match (self.map(step.definition), self.task(step.definition)) {
            (Some(_), _) => true,
            (_, Some(task)) => task.resource == Resource::Run,
            _ => false,
        };
        if again {
            // Resuming does not count as a retry: a list can be read again, and a child execution
            // has its own stored state.
            self.standing = Phase::Begun { at: step.now, token, returned: false, answer: None };
            return;
        }
        match self.use_retry(step, EXIT) {
            // Retry at once, because the restart was delay enough. Keep the token, whose callback
            // may be about to arrive.
            Some(_) => {
                self.standing = Phase::Begun { at: step.now, token, returned: false, answer: None };
            }
            None => self.fail(step, EXIT),
        }
    }

    fn succeed(&mut self, step: &Step<'_>, result: Value) {
        let Some(work) = self.work(step.definition) else { return };
        let task = self.task(step.definition);
        let selected = match task.and_then(|task| task.result_selector.as_ref()) {
            None => Ok(result),
            Some(selector) => selector.fill(&result, &Value::Null),
        };
        let output = selected.and_then(|selected| {
            let placed = work.result_path.place(&self.data, selected);
            match task.and_then(|task| task.output_path.as_ref()) {
                None => Ok(placed),
                Some(path) => {
                    path.find(&placed, &Value::Null).cloned().ok_or_else(|| path.text.clone())
                }
            }
        });
        match output {
            Ok(output) => self.enter(step, work.next, output),
            Err(_) => self.fail(step, RUNTIME),
        }
    }

    /// Uses up one retry for `error` and returns the delay in seconds, or `None` if no retry is
    /// left.
    fn use_retry(&mut self, step: &Step<'_>, error: &str) -> Option<i64> {
        let work = self.work(step.definition)?;
        self.retries.resize(work.retry.len(), 0);
        let (retrier, used) =
            work.retry.iter().zip(&mut self.retries).find(|(retrier, _)| retrier.covers(error))?;
        if *used >= retrier.max_attempts {
            return None;
        }
        let pause = retrier.pause(*used, step.random);
        *used += 1;
        Some(pause)
    }

    /// Handles an error by retrying, catching it, or ending the execution.
    fn fail(&mut self, step: &Step<'_>, error: &str) {
        let Some(work) = self.work(step.definition) else { return };
        if error == RUNTIME {
            // This is a fault in the definition, and cannot be caught.
            self.standing = Phase::Ended { at: step.now, error: Some(error.to_owned()) };
            return;
        }
        if let Some(pause) = self.use_retry(step, error) {
            self.standing = Phase::Due { at: step.now.saturating_add(pause) };
            return;
        }
        let caught = work.catch.iter().find(|catcher| covers(&catcher.error_equals, error));
        match caught {
            Some(catcher) => {
                let error_output = json!({"Error": error, "Cause": ""});
                let data = catcher.result_path.place(&self.data, error_output);
                self.enter(step, &catcher.next, data);
            }
            None => {
                self.standing = Phase::Ended { at: step.now, error: Some(error.to_owned()) };
            }
        }
    }
}

/// The child execution that a task's parameters describe.
fn started(mut parameters: Value) -> Need {
    let name = parameters["Name"].as_str().unwrap_or_default().to_owned();
    Need::Run { name, input: parameters["Input"].take() }
}

#[cfg(test)]
mod tests {
    use super::{Execution, Phase, Step};
    use crate::Definition;
    use engine_model::environment::random::Random;
    use serde_json::json;

    struct Zeros;

    impl Random for Zeros {
        fn fill(&self, bytes: &mut [u8]) {
            bytes.fill(0);
        }
    }

    #[test]
    fn what_a_task_came_to_counts_once() {
        let definition = include_str!("../../../functions/run.asl.json");
        let definition = Definition::parse(definition).unwrap();
        let step = Step { definition: &definition, now: 0, random: &Zeros, entered: &|_| {} };
        let run = json!({"mode": "apply"});
        let mut execution = Execution::new(&step, "r1", None, json!({"run": run}));
        assert_eq!(execution.state, "BeginJob");
        execution.begin(&step);
        // A result is recorded twice if the store's response is lost.
        for _ in 0..2 {
            execution.record_task_result(&step, Ok(json!({"answer": "validate", "run": run})));
            assert_eq!(execution.state, "Validate");
            assert_eq!(execution.standing, Phase::Due { at: 0 });
        }
    }
}
