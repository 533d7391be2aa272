//! The arguments with which a plan is made, so that a recommended command can repeat them.

use crate::flags::Flags;
use engine_model::plan::PlanMode;
use engine_model::saved_plan::{Bundle, RecordedOptions, SavedPlan};
use language::variables::ValueSource;
use serde::{Deserialize, Serialize};
use values::quote::shell_word;
use views::explanation::GivenVariables;

/// The arguments are a file of a saved plan's bundle.
const BUNDLED_PATH: &str = ".terraform/plumbline-arguments.json";

/// The flags that select what is planned.
const FLAGS: [&str; 12] = [
    "destroy",
    "refresh-only",
    "invoke",
    "target",
    "target-file",
    "exclude",
    "exclude-file",
    "replace",
    "refresh",
    "minimal-refresh",
    "allow-deferral",
    "rollback",
];

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PlanArguments {
    /// Each flag's name and value.
    flags: Vec<(String, String)>,
    pub(crate) variables: Vec<VariableOption>,
    /// The variables that were set by `TF_VAR_name`.
    environment: Vec<String>,
}

/// A `-var-file` or `-var` option. The value of a `-var` is not kept, because it can be a secret
/// even if its variable is not declared as sensitive.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum VariableOption {
    File(String),
    Name(String),
}

impl VariableOption {
    pub(crate) fn for_adopt(&self) -> String {
        match self {
            VariableOption::File(path) => format!("-var-file={}", shell_word(path)),
            VariableOption::Name(name) => format!("-ask={}", shell_word(name)),
        }
    }

    pub(crate) fn for_plan_or_apply(&self) -> String {
        match self {
            VariableOption::File(path) => format!("-var-file={}", shell_word(path)),
            VariableOption::Name(name) => format!("-var={}=VALUE", shell_word(name)),
        }
    }
}

impl PlanArguments {
    pub(crate) fn from_flags(flags: &Flags) -> PlanArguments {
        let mut arguments = PlanArguments::default();
        for (name, value) in flags.all(&FLAGS) {
            arguments.flags.push((name.to_owned(), value.to_owned()));
        }
        for (flag, value) in flags.all(&["var", "var-file"]) {
            if flag == "var-file" {
                arguments.variables.push(VariableOption::File(value.to_owned()));
            } else if let Some((name, _)) = value.split_once('=') {
                arguments.variables.push(VariableOption::Name(name.to_owned()));
            }
        }
        arguments
    }

    /// The stored arguments. If the plan has none, as a deployment's, they come from its options.
    pub(crate) fn from_plan(plan: &SavedPlan) -> PlanArguments {
        let stored = plan.bundle.files.get(BUNDLED_PATH);
        if let Some(arguments) = stored.and_then(|json| serde_json::from_slice(json).ok()) {
            return arguments;
        }
        let mut arguments = match plan.plan.mode {
            PlanMode::Normal => PlanArguments::default(),
            PlanMode::Destroy => PlanArguments::default().with_switch("destroy"),
            PlanMode::RefreshOnly => PlanArguments::default().with_switch("refresh-only"),
        };
        let RecordedOptions { targets, excludes, replace, skip_refresh, .. } = &plan.options;
        for (name, addresses) in [("target", targets), ("exclude", excludes), ("replace", replace)]
        {
            let flags = addresses.iter().map(|address| (name.to_owned(), address.clone()));
            arguments.flags.extend(flags);
        }
        if *skip_refresh {
            arguments.flags.push(("refresh".to_owned(), "false".to_owned()));
        }
        arguments
    }

    /// Adds the arguments to a plan's bundle, with the names of the variables from the environment.
    pub(crate) fn store(mut self, given: &GivenVariables, bundle: &mut Bundle) {
        for (name, source) in given {
            if matches!(source, ValueSource::Environment) {
                self.environment.push(name.to_string());
            }
        }
        // Strings always have a JSON form.
        let json = serde_json::to_vec(&self).unwrap_or_default();
        bundle.files.insert(BUNDLED_PATH.into(), json.into());
    }

    #[must_use]
    pub(crate) fn with_switch(mut self, switch: &str) -> PlanArguments {
        self.flags.retain(|(name, _)| name != switch);
        self.flags.push((switch.to_owned(), "true".to_owned()));
        self
    }

    /// The command that saves such a plan. `program` and `file` are quoted for a shell.
    pub(crate) fn command(&self, program: &str, file: &str) -> String {
        let mut words = vec![format!("{program} plan")];
        for (name, value) in &self.flags {
            let name = shell_word(name);
            if value == "true" {
                words.push(format!("-{name}"));
            } else {
                words.push(format!("-{name}={}", shell_word(value)));
            }
        }
        words.extend(self.variables.iter().map(VariableOption::for_plan_or_apply));
        words.push(format!("-out={file}"));
        words.join(" ")
    }

    /// The clause that recommends that command, and names the variables whose values it lacks.
    pub(crate) fn advice(&self, program: &str, file: &str) -> String {
        let mut hidden = Vec::new();
        for option in &self.variables {
            if let VariableOption::Name(name) = option {
                hidden.push(format!("var.{name}"));
            }
        }
        hidden.extend(self.environment.iter().map(|name| format!("TF_VAR_{name}")));
        let clause = format!("make a new plan with `{}`", self.command(program, file));
        match hidden.as_slice() {
            [] => clause,
            [name] => format!("{clause} and the same value of {name}"),
            names => format!("{clause} and the same values of {}", names.join(", ")),
        }
    }
}
