//! A unit's configuration, as `terragrunt render --json` prints it.

use super::arguments::PlanArguments;
use super::dependencies::Read;
use project_settings::paths::normalize;
use run_step::terragrunt::Unit;
use serde::Deserialize;
use serde_json::{Map, Value as Json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use values::Value;

const PLAN: &str = "plan";
const APPLY: &str = "apply";
const DESTROY: &str = "destroy";
/// The expression that error messages suggest, to keep a setting only for people who run Terragrunt
/// themselves.
const UNLESS_DEPLOYED: &str = "get_env(\"PLUMB_ESTATE\", \"\") == \"\"";

/// The settings in the output of `terragrunt render --json`. Terragrunt prints `null` for most
/// settings that are not set.
#[derive(Deserialize)]
pub(super) struct Rendered {
    terraform: Option<TerraformBlock>,
    dependency: Option<BTreeMap<String, DependencyBlock>>,
    exclude: Option<ExcludeBlock>,
    iam_role: Option<String>,
    download_dir: Option<String>,
    prevent_destroy: Option<bool>,
}

#[derive(Deserialize)]
struct TerraformBlock {
    source: Option<String>,
    before_hook: Option<BTreeMap<String, Hook>>,
    after_hook: Option<BTreeMap<String, Hook>>,
    error_hook: Option<BTreeMap<String, Hook>>,
    extra_arguments: Option<BTreeMap<String, ExtraArguments>>,
}

#[derive(Deserialize)]
struct Hook {
    commands: Vec<String>,
    #[serde(rename = "if")]
    condition: Option<bool>,
}

#[derive(Deserialize)]
struct ExtraArguments {
    commands: Vec<String>,
    arguments: Option<Vec<String>>,
    env_vars: Option<BTreeMap<String, String>>,
    required_var_files: Option<Vec<String>>,
    optional_var_files: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct ExcludeBlock {
    #[serde(rename = "if")]
    condition: bool,
    actions: Vec<String>,
}

#[derive(Deserialize)]
struct DependencyBlock {
    config_path: Option<PathBuf>,
    mock_outputs: Option<Map<String, Json>>,
    mock_outputs_allowed_terraform_commands: Option<Vec<String>>,
    mock_outputs_merge_strategy_with_state: Option<String>,
    mock_outputs_merge_with_state: Option<bool>,
    enabled: Option<bool>,
    #[serde(rename = "skip")]
    skip_outputs: Option<bool>,
}

fn has(commands: &[String], command: &str) -> bool {
    commands.iter().any(|listed| listed == command)
}

/// A list of strings in a parsed block, if all are known.
fn strings(block: &Value, name: &str) -> Option<Vec<String>> {
    block
        .attribute(name)?
        .as_slice()?
        .iter()
        .map(|element| element.as_str().map(str::to_owned))
        .collect()
}

fn parse_hook(block: &Value) -> Option<Hook> {
    let condition = match block.attribute("if").filter(|condition| !condition.is_null()) {
        Some(condition) => Some(condition.as_bool()?),
        None => None,
    };
    Some(Hook { commands: strings(block, "commands")?, condition })
}

fn parse_extra_arguments(block: &Value) -> Option<ExtraArguments> {
    let variables = block.attribute("env_vars");
    let names = variables.as_ref().and_then(Value::as_map).map(BTreeMap::keys);
    Some(ExtraArguments {
        commands: strings(block, "commands")?,
        arguments: strings(block, "arguments"),
        env_vars: names.map(|names| names.map(|name| (name.to_string(), String::new())).collect()),
        required_var_files: strings(block, "required_var_files"),
        optional_var_files: strings(block, "optional_var_files"),
    })
}

impl Rendered {
    pub(super) fn parse(json: &[u8]) -> Result<Rendered, String> {
        // The error's own text may quote an input.
        serde_json::from_slice(json).map_err(|_| {
            "the output of `terragrunt render` has an unknown form. Use Terragrunt 1.0".to_owned()
        })
    }

    pub(super) fn source(&self) -> Option<&str> {
        self.terraform.as_ref()?.source.as_deref()
    }

    /// The settings that parsing has found. A block whose effect is unknown is left out.
    pub(super) fn from_parsed(unit: &Unit) -> Rendered {
        let hooks = |kind: &str| {
            let blocks = unit.blocks(&["terraform", kind]).into_iter();
            Some(blocks.filter_map(|(name, block)| Some((name, parse_hook(&block)?))).collect())
        };
        let extra_arguments = unit
            .blocks(&["terraform", "extra_arguments"])
            .into_iter()
            .filter_map(|(name, block)| Some((name, parse_extra_arguments(&block)?)));
        let exclude = unit.get(&["exclude"]).and_then(|block| {
            let condition = block.attribute("if")?.as_bool()?;
            Some(ExcludeBlock { condition, actions: strings(&block, "actions")? })
        });
        Rendered {
            terraform: Some(TerraformBlock {
                source: None,
                before_hook: hooks("before_hook"),
                after_hook: hooks("after_hook"),
                error_hook: hooks("error_hook"),
                extra_arguments: Some(extra_arguments.collect()),
            }),
            dependency: None,
            exclude,
            iam_role: unit.text(&["iam_role"]),
            download_dir: unit.text(&["download_dir"]),
            prevent_destroy: None,
        }
    }

    /// Refuses settings that would need Terragrunt during the apply, and settings that forbid this
    /// run, such as `prevent_destroy`.
    pub(super) fn refusals(&self, destroys: bool) -> Vec<String> {
        let is_set = |text: &Option<String>| text.as_ref().is_some_and(|text| !text.is_empty());
        let last = if destroys { DESTROY } else { APPLY };
        let mut refusals = Vec::new();
        if destroys && self.prevent_destroy == Some(true) {
            refusals.push("it sets `prevent_destroy`. Remove that to destroy it".to_owned());
        }
        let excludes = |block: &ExcludeBlock| {
            let actions = ["all", "all_except_output", PLAN, last];
            block.condition && actions.iter().any(|action| has(&block.actions, action))
        };
        if self.exclude.as_ref().is_some_and(excludes) {
            refusals.push("its `exclude` block applies. Remove the block, or remove the estate from deployment.toml".to_owned());
        }
        if is_set(&self.iam_role) {
            refusals.push(format!(
                "it sets `iam_role`. Set plan.role and apply.role in deployment.toml, and iam_role = {UNLESS_DEPLOYED} ? ROLE : \"\""
            ));
        }
        if is_set(&self.download_dir) {
            refusals.push("it sets `download_dir`. Use TG_DOWNLOAD_DIR instead".to_owned());
        }
        refusals.extend(self.terraform.iter().flat_map(|terraform| terraform.refusals(last)));
        refusals
    }

    fn extra_arguments(&self) -> impl Iterator<Item = &ExtraArguments> {
        self.terraform
            .iter()
            .flat_map(|terraform| &terraform.extra_arguments)
            .flat_map(BTreeMap::values)
    }

    /// The names of the environment variables that the unit gives to providers. Their values cannot
    /// be read from here, because the rendered configuration does not show which block takes
    /// precedence.
    pub(super) fn environment_names(&self) -> BTreeSet<&String> {
        let blocks = self.extra_arguments().filter(|block| has(&block.commands, PLAN));
        blocks.flat_map(|block| &block.env_vars).flat_map(BTreeMap::keys).collect()
    }

    /// The directory of each dependency, by its label.
    pub(super) fn dependencies(&self, unit: &Path) -> BTreeMap<&str, PathBuf> {
        self.dependency
            .iter()
            .flatten()
            .map(|(label, block)| (label.as_str(), block.directory(unit)))
            .collect()
    }

    /// The dependencies whose mock outputs Terragrunt has used, given the outputs that it has read
    /// and accepted.
    pub(super) fn mocked(&self, unit: &Path, read: &BTreeMap<PathBuf, Read>) -> Vec<PathBuf> {
        // Terragrunt accepts a dependency without outputs only if it has mock outputs. So looking
        // for empty outputs also finds the dependency blocks in files that `read_terragrunt_config`
        // reads, which are not rendered.
        let mut mocked: BTreeSet<PathBuf> = read
            .iter()
            .filter(|(_, read)| read.outputs.is_empty())
            .map(|(unit, _)| unit.clone())
            .collect();
        for block in self.dependency.iter().flat_map(BTreeMap::values) {
            let path = block.directory(unit);
            if block.uses_mocks(read.get(&path)) {
                mocked.insert(path);
            }
        }
        mocked.into_iter().collect()
    }
}

impl TerraformBlock {
    /// Refuses hooks and extra arguments that cannot work if Terragrunt runs only before the plan.
    /// `last` is `apply` or `destroy`, whichever would make the changes.
    fn refusals(&self, last: &str) -> Vec<String> {
        let mut refusals = Vec::new();
        let hooks = [
            ("before_hook", &self.before_hook),
            ("after_hook", &self.after_hook),
            ("error_hook", &self.error_hook),
        ];
        for (kind, hooks) in hooks {
            for (name, hook) in hooks.iter().flatten() {
                let plans = has(&hook.commands, PLAN);
                let applies = has(&hook.commands, last);
                let is_lost =
                    if kind == "before_hook" { applies && !plans } else { applies || plans };
                if is_lost && hook.condition != Some(false) {
                    refusals.push(format!(
                        "its {kind} {name:?} would never run, because Terragrunt runs only before the plan. Use a check or a provisioner instead, or add `if = {UNLESS_DEPLOYED}` to the hook"
                    ));
                }
            }
        }
        for (name, block) in self.extra_arguments.iter().flatten() {
            let plans = has(&block.commands, PLAN);
            let applies = has(&block.commands, APPLY);
            match block.has_effect() {
                Ok(true) if plans != applies => refusals.push(format!(
                    "its extra_arguments {name:?} set variables for only one of `plan` and `apply`, but the plan is what is applied. List both in `commands`"
                )),
                Err(problem) if plans || applies => refusals.push(problem),
                _ => {}
            }
            let mut names = block.env_vars.iter().flat_map(BTreeMap::keys);
            let is_refused =
                |name: &&String| name.starts_with("TF_CLI_ARGS") || *name == "TF_WORKSPACE";
            if plans && let Some(variable) = names.find(is_refused) {
                refusals.push(format!(
                    "its extra_arguments {name:?} set {variable}, which is not supported. Use `arguments`, or `workspace` in plumb.toml"
                ));
            }
        }
        refusals
    }
}

impl ExtraArguments {
    fn has_effect(&self) -> Result<bool, String> {
        let arguments = PlanArguments::parse(self.arguments.as_deref().unwrap_or_default())?;
        let mut files = self.required_var_files.iter().chain(&self.optional_var_files).flatten();
        let has_environment = self.env_vars.as_ref().is_some_and(|variables| !variables.is_empty());
        Ok(has_environment || files.next().is_some() || !arguments.variables.is_empty())
    }
}

impl DependencyBlock {
    fn directory(&self, unit: &Path) -> PathBuf {
        let mut path = normalize(&unit.join(self.config_path.clone().unwrap_or_default()));
        if path.is_file() {
            path.pop();
        }
        path
    }

    fn uses_mocks(&self, read: Option<&Read>) -> bool {
        let allowed = self.mock_outputs_allowed_terraform_commands.as_deref().unwrap_or_default();
        let Some(mocks) = self.mock_outputs.as_ref().filter(|mocks| !mocks.is_empty()) else {
            return false;
        };
        if self.enabled == Some(false) {
            return true;
        }
        if !allowed.is_empty() && !has(allowed, PLAN) {
            return false;
        }
        if self.skip_outputs == Some(true) {
            return true;
        }
        let Some(read) = read else { return true };
        let default =
            if self.mock_outputs_merge_with_state == Some(true) { "shallow" } else { "no_merge" };
        let real = |name: &String| read.outputs.get(name.as_str());
        match self.mock_outputs_merge_strategy_with_state.as_deref().unwrap_or(default) {
            "no_merge" => false,
            "shallow" => mocks.keys().any(|name| real(name).is_none()),
            _ => mocks.iter().any(|(name, mock)| adds_keys(mock, real(name))),
        }
    }
}

/// Whether a deep merge takes anything from `mock`.
fn adds_keys(mock: &Json, real: Option<&Value>) -> bool {
    let Some(real) = real.map(Value::unmark_deep) else { return true };
    let maps = mock.as_object().zip(real.as_map());
    maps.is_some_and(|(mock, real)| {
        mock.iter().any(|(key, member)| adds_keys(member, real.get(key.as_str())))
    })
}
