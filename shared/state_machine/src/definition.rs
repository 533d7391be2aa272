//! Parses and validates a state machine definition.

use super::path::{Path, Template};
use super::retrying::Retrier;
use serde::Deserialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::Value;
use std::collections::BTreeMap;
use std::num::NonZeroU16;

/// Invokes a function and returns its response.
const INVOKE: &str = "arn:aws:states:::lambda:invoke";
/// Invokes a function, then waits for a callback with its task token.
const INVOKE_AND_WAIT: &str = "arn:aws:states:::lambda:invoke.waitForTaskToken";
/// Publishes events to EventBridge.
const PUT_EVENTS: &str = "arn:aws:states:::events:putEvents";
/// Starts an execution of the definition and waits for it to end.
const RUN: &str = "arn:aws:states:::states:startExecution.sync:2";
/// Starts a CodeBuild build, for a step that is too slow for Lambda, and waits for it to end.
const BUILD: &str = "arn:aws:states:::codebuild:startBuild.sync";

/// A state machine that the local interpreter can run.
#[derive(Clone, Debug)]
pub struct Definition {
    pub(super) start_at: String,
    pub(super) states: BTreeMap<String, State>,
}

/// A definition is invalid, or uses features that the interpreter does not support.
#[derive(Debug, thiserror::Error)]
#[error("invalid state machine definition: {0}")]
pub struct DefinitionError(String);

#[derive(Clone, Debug)]
pub(super) enum State {
    Task(Box<Task>),
    Map(Box<Map>),
    Choice(Choice),
    Wait(Wait),
    Pass(Pass),
    Succeed,
    Fail(Fail),
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Written {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
    start_at: String,
    states: BTreeMap<String, Value>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Task {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
    pub(super) resource: Resource,
    #[serde(deserialize_with = "template")]
    pub(super) parameters: Template,
    #[serde(default, deserialize_with = "some_template")]
    pub(super) result_selector: Option<Template>,
    #[serde(default)]
    pub(super) result_path: Placement,
    pub(super) output_path: Option<Path>,
    #[serde(default = "worker_timeout_seconds")]
    pub(super) timeout_seconds: u32,
    /// Selects a stack's parameter, which `plumb serve` does not have.
    #[serde(rename = "TimeoutSecondsPath")]
    _timeout_seconds_path: Option<Path>,
    #[serde(default)]
    pub(super) retry: Vec<Retrier>,
    #[serde(default)]
    pub(super) catch: Vec<Catcher>,
    pub(super) next: String,
}

/// A minute more than the 15 that a worker has in `plumb serve`.
fn worker_timeout_seconds() -> u32 {
    16 * 60
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) enum Resource {
    Invoke,
    InvokeAndWait,
    PutEvents,
    Run,
    Build,
}

/// A `Map` state, which runs a child execution for each item of a list.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Map {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
    pub(super) item_reader: ItemReader,
    #[serde(deserialize_with = "template")]
    pub(super) item_selector: Template,
    /// How many items run at once.
    max_concurrency: Option<NonZeroU16>,
    /// The path in the state's input that gives the concurrency, if it is not a constant.
    max_concurrency_path: Option<Path>,
    /// The percentage of child executions that may fail.
    pub(super) tolerated_failure_percentage: Percentage,
    pub(super) item_processor: ItemProcessor,
    #[serde(default)]
    pub(super) result_path: Placement,
    #[serde(default)]
    pub(super) retry: Vec<Retrier>,
    #[serde(default)]
    pub(super) catch: Vec<Catcher>,
    pub(super) next: String,
}

impl Map {
    /// Used for executions that were stored without a concurrency in their input.
    const DEFAULT_CONCURRENCY: NonZeroU16 = NonZeroU16::new(10).unwrap();

    /// How many items run at once.
    pub(super) fn concurrency(&self, input: &Value) -> usize {
        let path = self.max_concurrency_path.as_ref();
        let from_input =
            path.and_then(|path| NonZeroU16::deserialize(path.find(input, &Value::Null)?).ok());
        usize::from(self.max_concurrency.or(from_input).unwrap_or(Map::DEFAULT_CONCURRENCY).get())
    }
}

/// The source of a map's items: a JSON array in an S3 object.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct ItemReader {
    #[serde(rename = "Resource")]
    _resource: ReaderResource,
    #[serde(rename = "ReaderConfig")]
    _reader_config: ReaderConfig,
    #[serde(deserialize_with = "template")]
    pub(super) parameters: Template,
}

#[derive(Clone, Copy, Debug, Deserialize)]
enum ReaderResource {
    #[serde(rename = "arn:aws:states:::s3:getObject")]
    GetObject,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct ReaderConfig {
    #[serde(rename = "InputType")]
    _input_type: InputType,
}

#[derive(Clone, Copy, Debug, Deserialize)]
enum InputType {
    #[serde(rename = "JSON")]
    Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "u64")]
pub(super) struct Percentage(pub(super) u64);

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "WrittenProcessor")]
pub(super) struct ItemProcessor(pub(super) Definition);

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct WrittenProcessor {
    #[serde(rename = "ProcessorConfig")]
    _processor_config: ProcessorConfig,
    start_at: String,
    states: BTreeMap<String, Value>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct ProcessorConfig {
    #[serde(rename = "Mode")]
    _mode: ProcessorMode,
    #[serde(rename = "ExecutionType")]
    _execution_type: ExecutionType,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum ProcessorMode {
    Distributed,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum ExecutionType {
    Standard,
}

/// The fields that `Task` and `Map` states share.
pub(super) struct Work<'d> {
    pub(super) retry: &'d [Retrier],
    pub(super) catch: &'d [Catcher],
    pub(super) result_path: &'d Placement,
    pub(super) next: &'d str,
}

/// A state's `ResultPath`.
#[derive(Clone, Debug, Default)]
pub(super) enum Placement {
    /// The result replaces the state's input.
    #[default]
    Everything,
    /// The result is discarded.
    Nowhere,
    At(Path),
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Catcher {
    pub(super) error_equals: Vec<String>,
    #[serde(default)]
    pub(super) result_path: Placement,
    pub(super) next: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Choice {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
    pub(super) choices: Vec<ChoiceRule>,
    pub(super) default: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "WrittenRule")]
pub(super) struct ChoiceRule {
    variable: Path,
    comparison: Comparison,
    pub(super) next: String,
}

#[derive(Clone, Debug)]
enum Comparison {
    StringEquals(String),
    IsPresent(bool),
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct WrittenRule {
    variable: Path,
    string_equals: Option<String>,
    is_present: Option<bool>,
    next: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Wait {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
    pub(super) timestamp_path: Path,
    pub(super) next: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Pass {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
    #[serde(deserialize_with = "template")]
    pub(super) parameters: Template,
    pub(super) next: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Succeed {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Fail {
    #[serde(rename = "Comment")]
    _comment: Option<String>,
    pub(super) error: String,
    #[serde(rename = "Cause")]
    _cause: Option<String>,
}

impl TryFrom<WrittenRule> for ChoiceRule {
    type Error = String;

    fn try_from(written: WrittenRule) -> Result<ChoiceRule, String> {
        let comparison = match (written.string_equals, written.is_present) {
            (Some(text), None) => Comparison::StringEquals(text),
            (None, Some(present)) => Comparison::IsPresent(present),
            _ => {
                return Err(
                    "a choice must use exactly one of StringEquals and IsPresent".to_owned()
                );
            }
        };
        Ok(ChoiceRule { variable: written.variable, comparison, next: written.next })
    }
}

impl ChoiceRule {
    /// Whether the rule matches the state's input.
    pub(super) fn holds(&self, data: &Value) -> bool {
        let value = self.variable.find(data, &Value::Null);
        match &self.comparison {
            Comparison::StringEquals(text) => value.and_then(Value::as_str) == Some(text),
            Comparison::IsPresent(present) => value.is_some() == *present,
        }
    }
}

impl TryFrom<u64> for Percentage {
    type Error = String;

    fn try_from(number: u64) -> Result<Percentage, String> {
        match number {
            0..=100 => Ok(Percentage(number)),
            _ => Err(format!("{number} is not a valid percentage")),
        }
    }
}

impl TryFrom<WrittenProcessor> for ItemProcessor {
    type Error = DefinitionError;

    fn try_from(written: WrittenProcessor) -> Result<ItemProcessor, DefinitionError> {
        Definition::from_states(written.start_at, written.states).map(ItemProcessor)
    }
}

impl State {
    pub(super) fn work(&self) -> Option<Work<'_>> {
        Some(match self {
            State::Task(task) => Work {
                retry: &task.retry,
                catch: &task.catch,
                result_path: &task.result_path,
                next: &task.next,
            },
            State::Map(map) => Work {
                retry: &map.retry,
                catch: &map.catch,
                result_path: &map.result_path,
                next: &map.next,
            },
            _ => return None,
        })
    }
}

impl TryFrom<String> for Resource {
    type Error = String;

    fn try_from(name: String) -> Result<Resource, String> {
        match name.as_str() {
            INVOKE => Ok(Resource::Invoke),
            INVOKE_AND_WAIT => Ok(Resource::InvokeAndWait),
            PUT_EVENTS => Ok(Resource::PutEvents),
            RUN => Ok(Resource::Run),
            BUILD => Ok(Resource::Build),
            _ => Err(format!("unsupported resource {name}")),
        }
    }
}

impl<'de> Deserialize<'de> for Placement {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Placement, D::Error> {
        // An omitted `ResultPath` takes the default and never reaches this point.
        let path = Option::<Path>::deserialize(deserializer)?;
        Ok(path.map_or(Placement::Nowhere, Placement::At))
    }
}

impl Placement {
    /// Combines a state's input and result into its output.
    pub(super) fn place(&self, data: &Value, result: Value) -> Value {
        match self {
            Placement::Everything => result,
            Placement::Nowhere => data.clone(),
            Placement::At(path) => path.place(data, result),
        }
    }
}

fn template<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Template, D::Error> {
    Template::read(Value::deserialize(deserializer)?).map_err(D::Error::custom)
}

fn some_template<'de, D>(deserializer: D) -> Result<Option<Template>, D::Error>
where
    D: serde::Deserializer<'de>,
{
    template(deserializer).map(Some)
}

impl Definition {
    /// Reads a definition.
    ///
    /// # Errors
    /// If it uses an unsupported feature, or refers to an undefined state.
    pub fn parse(text: &str) -> Result<Definition, DefinitionError> {
        let wrong = |error: serde_json::Error| DefinitionError(format!("cannot parse it: {error}"));
        let written: Written = serde_json::from_str(text).map_err(wrong)?;
        Definition::from_states(written.start_at, written.states)
    }

    fn from_states(
        start_at: String,
        written: BTreeMap<String, Value>,
    ) -> Result<Definition, DefinitionError> {
        let mut states = BTreeMap::new();
        for (name, value) in written {
            let state = state(value)
                .map_err(|problem| DefinitionError(format!("state {name}: {problem}")))?;
            states.insert(name, state);
        }
        let definition = Definition { start_at, states };
        for name in definition.referenced_states() {
            if !definition.states.contains_key(name) {
                return Err(DefinitionError(format!("state {name} is referenced but not defined")));
            }
        }
        Ok(definition)
    }

    /// The names of all states, including those inside `Map` states.
    pub fn states(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.states.keys().map(String::as_str).collect();
        for state in self.states.values() {
            if let State::Map(map) = state {
                names.extend(map.item_processor.0.states());
            }
        }
        names
    }

    /// The definition that an execution runs: this one, or that of the named `Map` state.
    pub(super) fn within(&self, map: Option<&str>) -> Option<&Definition> {
        let Some(map) = map else { return Some(self) };
        match self.states.get(map) {
            Some(State::Map(map)) => Some(&map.item_processor.0),
            _ => None,
        }
    }

    /// The names of all states that the definition refers to.
    fn referenced_states(&self) -> Vec<&String> {
        let mut names = vec![&self.start_at];
        for state in self.states.values() {
            match state {
                State::Task(task) => {
                    names.push(&task.next);
                    names.extend(task.catch.iter().map(|catcher| &catcher.next));
                }
                State::Map(map) => {
                    names.push(&map.next);
                    names.extend(map.catch.iter().map(|catcher| &catcher.next));
                }
                State::Choice(choice) => {
                    names.push(&choice.default);
                    names.extend(choice.choices.iter().map(|rule| &rule.next));
                }
                State::Wait(wait) => names.push(&wait.next),
                State::Pass(pass) => names.push(&pass.next),
                State::Succeed | State::Fail(_) => {}
            }
        }
        names
    }
}

fn state(mut value: Value) -> Result<State, String> {
    let kind = value.as_object_mut().and_then(|fields| fields.remove("Type"));
    Ok(match kind.as_ref().and_then(Value::as_str).unwrap_or_default() {
        "Task" => State::Task(Box::new(read::<Task>(value)?)),
        "Map" => State::Map(Box::new(read(value)?)),
        "Choice" => State::Choice(read(value)?),
        "Wait" => State::Wait(read(value)?),
        "Pass" => State::Pass(read(value)?),
        "Succeed" => read::<Succeed>(value).map(|_| State::Succeed)?,
        "Fail" => State::Fail(read(value)?),
        other => return Err(format!("unsupported state type {other:?}")),
    })
}

fn read<T: DeserializeOwned>(value: Value) -> Result<T, String> {
    serde_json::from_value(value).map_err(|error| error.to_string())
}
