//! Resolves root variables for a run, which cannot prompt for them.

use crate::environment::estate_inputs::{EstateInputs, InputText};
use crate::environment::function::OpenBundle;
use crate::parse_cache::ParseCache;
use engine_model::source::Source;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::files::FileSystem;
use language::module::{LoadInputs, Module};
use language::source::Sources;
use language::variables::{
    Resolved, RootValues, ValueSource, Variable, VariableArgument, VariableInputs, given_values,
};
use project_settings::Project;
use project_settings::secrets::Secret;
use run_model::deployment::{DeployedEstate, Input};
use run_model::options::RunOptions;
use run_model::released::ReleasedValues;
use std::collections::BTreeMap;
use std::path::Path;
use values::Marks;
use values::remedy::PLUMB;

/// The inputs for loading and installing a bundle's modules. Variables have the same precedence as
/// in [`values`], but no secret is read: module sources appear in logs, and the fetch step has no
/// access to an estate's secrets.
pub fn load_inputs<'a>(
    files: &'a dyn FileSystem,
    bundle: &OpenBundle,
    environment: &BTreeMap<String, String>,
    deployed: &DeployedEstate,
) -> LoadInputs<'a> {
    let mut inputs = LoadInputs::new(files);
    inputs.working_directory.clone_from(&bundle.directory);
    if let Some(workspace) = &deployed.workspace {
        inputs.workspace = workspace.as_str().into();
    }
    inputs.variables = for_checkout(bundle, environment);
    for (name, input) in &deployed.variables {
        match input {
            Input::Plain(text) => {
                let assignment = VariableArgument::Assignment(format!("{name}={text}"));
                inputs.variables.arguments.push(assignment);
            }
            Input::Secret { .. } | Input::Parameter { .. } => {
                inputs.secret_variables.insert(name.clone());
            }
        }
    }
    let language = language_settings(bundle);
    inputs.ignore_required_version = language.ignore_required_version;
    inputs.dialect = language.dialect;
    inputs
}

/// The `[language]` table of the bundle's `plumb.toml`.
pub fn language_settings(bundle: &OpenBundle) -> project_settings::LanguageTable {
    static PARSED: ParseCache<project_settings::LanguageTable> = ParseCache::new();
    // Opening the bundle has checked this file.
    let text = language::encoding::read_to_string(&bundle.root.join(project_settings::FILE))
        .unwrap_or_default();
    let parse = |text: &str| Project::parse(text, [], None).map(|project| project.language);
    PARSED.get_or_parse(&text, parse).unwrap_or_default()
}

/// The function's environment and the estate's variable files.
pub fn for_checkout(bundle: &OpenBundle, environment: &BTreeMap<String, String>) -> VariableInputs {
    let files = bundle.settings.var_files.clone();
    VariableInputs { environment: environment.clone(), files, arguments: Vec::new() }
}

/// Resolves variables from `inputs` and the deployment, which takes precedence.
pub fn values(
    bundle: &OpenBundle,
    source: &Source,
    inputs: &VariableInputs,
    deployed: &EstateInputs,
) -> (Resolved, Diagnostics) {
    let sources = &source.configuration.sources;
    let module = &source.configuration.root.module;

    let (mut given_values, mut diagnostics) =
        given_values(&module.variables, &*bundle.files(), Path::new(""), inputs, sources);
    for (name, text) in &deployed.variables {
        let Some(variable) = module.variables.get(name.as_str()) else {
            let detail = format!(
                "deployment.toml or a release sets the variable \"{name}\", but the root module \
                 does not declare it."
            );
            diagnostics.push(Diagnostic::warning("Value for undeclared variable", detail));
            continue;
        };
        if let InputText::Secret(secret) = text {
            diagnostics.extend(refusal(module, variable, secret));
        }
        given_values.insert_text(name.as_str(), text.expose().to_owned(), ValueSource::Caller);
    }
    if diagnostics.has_errors() {
        return (Resolved::default(), diagnostics);
    }
    let (mut resolved, resolve_diagnostics) = given_values.resolve(&module.variables, sources);
    diagnostics.extend(resolve_diagnostics);
    // Unlike `sensitive`, this mark also reaches the attributes in which a provider repeats the
    // secret, and their records.
    for (name, input) in &mut resolved.values {
        let is_stored = module.variables.get(name).is_some_and(|variable| !variable.ephemeral);
        if is_stored && matches!(deployed.variables.get(&**name), Some(InputText::Secret(_))) {
            input.value = input.value.clone().with_marks(Marks::CONCEALED);
        }
    }
    (resolved, diagnostics)
}

/// Refuses the variables that a run may not set. Their values are stored in its origin and shown to
/// everyone who may read it.
pub fn check_requested(options: &RunOptions, module: &Module) -> Diagnostics {
    let refusals = options.variables.keys().filter_map(|name| {
        let problem = match module.variables.get(name.as_str()) {
            None => "the root module does not declare it. Check its name",
            Some(variable) if variable.sensitive || variable.ephemeral => {
                "it is sensitive, and a run's options are not secret. The value was stored with \
                 the run until now, and older versions in the store may still hold it, so rotate \
                 it. Set the new value from a secret in deployment.toml"
            }
            Some(variable) if variable.constant => {
                "it is a constant, which may decide which modules are fetched. Set it in deployment.toml"
            }
            Some(_) => return None,
        };
        let detail = format!("The run sets the variable \"{name}\", but {problem}.");
        Some(Diagnostic::error("A run cannot set this variable", detail))
    });
    refusals.collect()
}

/// Refuses the released values that a run cannot use. A variable that is not declared is an error
/// only in a new release, because a commit may remove it, or be from before it.
pub fn check_released(released: &ReleasedValues, module: &Module) -> Diagnostics {
    let refusals = released.values.keys().filter_map(|name| {
        let problem = match module.variables.get(name.as_str()) {
            None if released.new.contains(name) => "the root module does not declare it",
            Some(variable) if variable.sensitive || variable.ephemeral => {
                "it is sensitive, and a release is not secret. The value was stored, so rotate it, \
                 and set the new one from a secret in deployment.toml"
            }
            Some(variable) if variable.constant => {
                "it is a constant, which may decide which modules are fetched. Set it in deployment.toml"
            }
            _ => return None,
        };
        let detail = format!(
            "A release sets the variable \"{name}\", but {problem}. To take the value back, run \
             `{PLUMB} release -unset={name}`."
        );
        Some(Diagnostic::error("A release cannot set this variable", detail))
    });
    refusals.collect()
}

/// The error if this secret cannot be assigned to the variable.
fn refusal(module: &Module, variable: &Variable, secret: &Secret) -> Option<Diagnostic> {
    let name = &variable.name;
    if !variable.sensitive && !variable.ephemeral {
        let detail = format!(
            "deployment.toml sets \"{name}\" from a secret, which plans would reveal. Declare \
             the variable with ephemeral = true to keep it out of plans and records, or with \
             sensitive = true."
        );
        return Some(
            Diagnostic::error("Secret assigned to a non-sensitive variable", detail)
                .at(variable.span),
        );
    }
    // Parse it separately and discard the diagnostics, because they would quote the secret.
    let mut alone = RootValues::default();
    alone.insert_text(name.clone(), secret.expose().to_owned(), ValueSource::Caller);
    let (_, diagnostics) = alone.resolve(&module.variables, &Sources::new());
    if !diagnostics.has_errors() {
        return None;
    }
    let detail = format!(
        "The type of \"{name}\" requires a constant expression, as with -var, but the secret \
         in deployment.toml is not one. Correct the secret or the variable's type."
    );
    Some(Diagnostic::error("Invalid secret value for variable", detail).at(variable.span))
}
