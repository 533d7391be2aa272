//! Reads the outputs of a unit's dependencies, and checks later that they have not changed.

use backends::remote_state::StateFiles;
use backends::terraform::BackendSettings;
use engine_model::planned_upstream::UpstreamChange;
use engine_model::verdict::{Outcome, RejectCode, Stage, Verdict};
use providers::{RemoteStateError, RemoteStateReader, RemoteStateRequest};
use redaction::Redactor;
use run_model::artifact::digest;
use run_step::terragrunt::UNKNOWN;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::Value;
use values::json::{to_json, type_to_json};
use values::remedy::Remedy;

type Outputs = BTreeMap<Arc<str>, Value>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Dependency {
    /// The unit's directory, relative to the checkout.
    unit: PathBuf,
    /// Its backend, as [`BackendSettings::to_note`] writes it.
    backend: String,
    /// The digest of each output, as the plan saw it.
    outputs: BTreeMap<String, String>,
}

/// A dependency with its current outputs.
pub(super) struct Read {
    pub(super) dependency: Dependency,
    pub(super) outputs: Outputs,
    /// Set if a preview was given planned outputs for it. Only those can be unknown.
    pub(super) planned: Option<Arc<UpstreamChange>>,
}

impl Dependency {
    pub(super) fn new(unit: &Path, backend: &BackendSettings) -> Dependency {
        Dependency { unit: unit.to_owned(), backend: backend.to_note(), outputs: BTreeMap::new() }
    }

    /// Reads the dependency's outputs as `terraform_remote_state` would. The state is looked up by
    /// its backend, and then by the unit's directory. A unit without a state has no outputs.
    pub(super) async fn read(
        &self,
        states: &StateFiles,
        checkout: &Path,
        workspace: &str,
    ) -> Result<Read, String> {
        let failed = |cause: String| {
            format!("the outputs of the dependency {} cannot be read: {cause}", self.unit.display())
        };
        let path = checkout.join(&self.unit).join("terraform.tfstate");
        let by_directory = json!({"type": BackendSettings::LOCAL, "config": {"path": path}});
        let note: Json = serde_json::from_str(&self.backend).unwrap_or_default();
        let by_backend =
            Some(&note["backend"]).filter(|backend| backend["type"] != BackendSettings::LOCAL);
        let mut outputs = Outputs::new();
        let mut planned = None;
        for backend in by_backend.into_iter().chain([&by_directory]) {
            let config = values::json::decode(backend["config"].to_string().as_bytes());
            let request = RemoteStateRequest {
                backend: backend["type"].as_str().unwrap_or_default().into(),
                workspace: workspace.into(),
                config: config.map_err(|error| failed(error.to_string()))?,
            };
            match states.outputs(request.clone()).await {
                Err(RemoteStateError::Absent { .. }) => {}
                result => {
                    outputs = result.map_err(|error| failed(error.to_string()))?.values;
                    planned = states.planned_change(&request);
                    // A deferred estate is only a guess for a state that does not exist.
                    if !outputs.is_empty()
                        || planned.as_ref().is_none_or(|planned| planned.outputs.is_some())
                    {
                        break;
                    }
                }
            }
        }
        let mut dependency = Dependency { outputs: BTreeMap::new(), ..self.clone() };
        for (name, value) in &outputs {
            let json = output_json(value).map_err(failed)?;
            dependency.outputs.insert(name.to_string(), digest(json.as_bytes()));
        }
        Ok(Read { dependency, outputs, planned })
    }

    fn verdicts(&self, now: &Dependency) -> Vec<Verdict> {
        let unit = self.unit.display();
        let names: BTreeSet<&String> = self.outputs.keys().chain(now.outputs.keys()).collect();
        let rejections = names
            .into_iter()
            .filter(|name| self.outputs.get(*name) != now.outputs.get(*name))
            .map(|name| {
                stale(format!(
                    "the output {name} of the dependency {unit} has changed since the plan was made"
                ))
            });
        let mut verdicts: Vec<Verdict> = rejections.collect();
        if verdicts.is_empty() {
            let message = format!("the outputs of the dependency {unit} are as planned");
            verdicts.push(Verdict::new(Stage::Upstream, Outcome::Pass, message));
        }
        verdicts
    }
}

fn stale(message: String) -> Verdict {
    let remedy = format!("plan again with `{}`", Remedy::Resubmit);
    Verdict::reject(Stage::Upstream, RejectCode::Stale, message).remedy(remedy)
}

impl Read {
    /// The outputs, as `terraform output -json` prints them.
    pub(super) fn to_json(&self) -> Result<String, String> {
        let member = |(name, value): (&Arc<str>, &Value)| {
            Ok(format!("{}:{}", Json::from(&**name), output_json(value)?))
        };
        let members: Result<Vec<String>, String> = self.outputs.iter().map(member).collect();
        Ok(format!("{{{}}}\n", members?.join(",")))
    }
}

/// Terragrunt has no unknown values. A unit that uses one is deferred, so no plan has a
/// placeholder.
fn with_placeholders(value: &Value) -> Value {
    if value.is_wholly_known() {
        value.clone()
    } else if let Some(members) = value.as_map() {
        Value::object(
            members.iter().map(|(name, member)| (name.clone(), with_placeholders(member))),
        )
    } else if let Some(items) = value.as_slice() {
        Value::tuple(items.iter().map(with_placeholders).collect::<Vec<_>>())
    } else {
        Value::string(UNKNOWN)
    }
}

fn output_json(value: &Value) -> Result<String, String> {
    let sensitive = value.deep_marks().is_secret();
    let value = with_placeholders(&value.unmark_deep());
    let ty = value.ty();
    let json = to_json(&value, &ty).map_err(|error| error.to_string())?;
    Ok(format!(r#"{{"sensitive":{sensitive},"type":{},"value":{json}}}"#, type_to_json(&ty)))
}

/// Reads the dependencies again. Terragrunt does not say which outputs a unit uses, so any change
/// rejects the plan.
pub(crate) async fn check(
    dependencies: &[Dependency],
    states: &StateFiles,
    (checkout, workspace): (&Path, &str),
    redactor: &mut Redactor,
) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for planned in dependencies {
        match planned.read(states, checkout, workspace).await {
            Ok(now) => {
                for output in now.outputs.values() {
                    redactor.add_marked(output);
                }
                verdicts.extend(planned.verdicts(&now.dependency));
            }
            Err(problem) => verdicts.push(stale(problem)),
        }
    }
    verdicts
}

/// Adds the dependencies' verdicts to the engine's. The engine would otherwise report that a plan
/// without remote states uses no other estates.
pub(crate) fn add_verdicts(verdicts: &mut Vec<Verdict>, dependency_verdicts: Vec<Verdict>) {
    if !dependency_verdicts.is_empty() {
        verdicts.retain(|verdict| {
            (verdict.stage, verdict.outcome) != (Stage::Upstream, Outcome::NotChecked)
                || verdict.remedy.is_some()
        });
    }
    verdicts.extend(dependency_verdicts);
}
