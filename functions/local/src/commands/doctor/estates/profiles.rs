//! Finds the AWS profiles that an estate names, and checks that its runs have them.

use super::causes::{Causes, SUBMIT};
use super::sandbox::Sandbox;
use crate::commands::doctor::findings::Outcome::{Failed, NotChecked, Warned};
use backends::terraform::BackendSettings;
use language::Dialect;
use language::evaluate::constant;
use language::module::{Configuration, EarlyScope, LoadInputs, Module, ModuleNode, ProviderConfig};
use language::source::Sources;
use language::syntax::ast::{Body, Expression, ExpressionKind};
use language::syntax::parse_body;
use run_model::deployment::{DEFAULT_PROFILE, DeployedEstate, Input};
use run_step::terragrunt::{UNKNOWN, Unit};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::{Type, Value};

const PROFILE: &str = "profile";
const BACKEND: &str = "the backend";
const PROVIDERS: [&str; 2] = ["aws", "awscc"];
/// The variable that names each file of profiles, and its default in the home directory.
const FILES: [(&str, &str); 2] =
    [("AWS_CONFIG_FILE", ".aws/config"), ("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials")];
/// With one of these settings, a block reads other files.
const OWN_FILES: [&str; 3] =
    ["shared_config_files", "shared_credentials_file", "shared_credentials_files"];

pub(super) struct Profiles {
    is_stack: bool,
    /// False if the estate has records, with which runs work although they cannot read Terraform's
    /// state.
    needs_backend: bool,
    /// The profiles in `deployment.toml`. If there are any, a run has no others.
    deployed: BTreeSet<String>,
    /// The files of profiles that a run reads otherwise. `None` if they are not known.
    files: Option<Vec<PathBuf>>,
    /// Each place with its profile. `None` if that, or the file that would have it, is not known.
    named: BTreeSet<(String, Option<String>)>,
}

/// The files of profiles that an estate's runs read. `None` if they are not known.
fn profile_files(sandbox: &Sandbox<'_>, estate: &DeployedEstate) -> Option<Vec<PathBuf>> {
    let is_stack = sandbox.target.bucket.is_some();
    // The outer `None` means that the value is a secret.
    let variable =
        |name: &str| match estate.plan.environment.get(name).or(estate.environment.get(name)) {
            Some(Input::Plain(text)) => Some(Some(text.as_str())),
            Some(_) => None,
            None if is_stack => Some(None),
            None => Some(sandbox.environment.inherited_variable(name)),
        };
    let mut files = Vec::new();
    for (name, default) in FILES {
        if let Some(path) = variable(name)? {
            if is_stack || !Path::new(path).is_absolute() {
                return None;
            }
            files.push(PathBuf::from(path));
        } else if let Some(home) = variable("HOME")? {
            files.push(Path::new(home).join(default));
        }
    }
    Some(files)
}

impl Profiles {
    pub(super) fn new(sandbox: &Sandbox<'_>, estate: &DeployedEstate) -> Profiles {
        let is_stack = sandbox.target.bucket.is_some();
        let files = profile_files(sandbox, estate);
        let mut deployed: BTreeSet<String> = estate.profiles.keys().cloned().collect();
        if !deployed.is_empty() && estate.plan.role.is_some() {
            deployed.insert(DEFAULT_PROFILE.to_owned());
        }
        let named = BTreeSet::new();
        let mut profiles = Profiles { is_stack, needs_backend: true, deployed, files, named };
        for access in [&estate.environment, &estate.plan.environment, &estate.apply.environment] {
            if let Some(Input::Plain(name)) = access.get("AWS_PROFILE") {
                profiles.add("AWS_PROFILE in deployment.toml", &Value::string(name), false);
            }
        }
        profiles
    }

    fn add(&mut self, location: &str, profile: &Value, has_own_files: bool) {
        if profile.is_null() || profile.as_str() == Some("") {
            return;
        }
        let is_usable = !has_own_files && profile.marks().is_empty();
        let name = profile.as_str().filter(|name| is_usable && !name.contains(UNKNOWN));
        self.named.insert((location.to_owned(), name.map(str::to_owned)));
    }

    fn add_body(&mut self, location: &str, body: &Body, evaluate: impl Fn(&Expression) -> Value) {
        if let Some(profile) = body.attribute(PROFILE) {
            let has_own_files = OWN_FILES.iter().any(|name| body.attribute(name).is_some());
            self.add(location, &evaluate(&profile.expression), has_own_files);
        }
    }

    /// Searches provider blocks and remote states.
    pub(super) fn find_in(&mut self, configuration: &Configuration, inputs: &LoadInputs<'_>) {
        let module = with_early_variables(&configuration.root.module);
        let scope = EarlyScope::root(module, inputs, &configuration.sources);
        self.find_below(&configuration.root, &scope);
    }

    fn find_below(&mut self, node: &ModuleNode, scope: &Arc<EarlyScope<'_>>) {
        let evaluate = |expression: &Expression| scope.evaluate(expression, &Type::String).0;
        for provider in aws_providers(&node.module) {
            self.add_body(&format!("provider {}", provider.address()), &provider.config, evaluate);
        }
        for (address, profile) in remote_state_profiles(&node.module) {
            self.add(&address, &evaluate(profile), false);
        }
        for (call, child) in node.children.iter().filter(|(_, child)| names_profile(child)) {
            self.find_below(child, &scope.child(call, with_early_variables(&child.module)));
        }
    }

    pub(super) fn find_in_backend(&mut self, backend: &BackendSettings, is_needed: bool) {
        self.needs_backend = is_needed;
        if backend.kind == "s3"
            && let Some(name) = backend.string(PROFILE)
        {
            let has_own_files = backend.names().any(|name| OWN_FILES.contains(&name));
            self.add(BACKEND, &Value::string(name), has_own_files);
        }
    }

    /// Searches `remote_state`, `extra_arguments` and the files that the unit generates.
    pub(super) fn find_in_unit(&mut self, unit: &Unit) {
        if let Some(profile) = unit.get(&["remote_state", "config", PROFILE]) {
            let sets = |name: &&str| unit.get(&["remote_state", "config", name]).is_some();
            self.add("remote_state", &profile, OWN_FILES.iter().any(sets));
        }
        for (name, block) in unit.blocks(&["terraform", "extra_arguments"]) {
            let variable = |name: &str| block.attribute("env_vars")?.attribute(name);
            if let Some(profile) = variable("AWS_PROFILE") {
                let has_own_files = FILES.iter().any(|(name, _)| variable(name).is_some());
                self.add(&format!("extra_arguments {name:?}"), &profile, has_own_files);
            }
        }
        for (name, block) in unit.blocks(&["generate"]) {
            if block.attribute("disable").and_then(|disable| disable.as_bool()) == Some(true) {
                continue;
            }
            let contents = block.attribute("contents");
            let text = contents.as_ref().and_then(Value::as_str);
            let Some(text) = text.filter(|text| text.contains(PROFILE)) else { continue };
            let sources = Sources::new();
            let (body, _) = parse_body(&sources, sources.add("generated", text.as_bytes()));
            let nested = body.blocks.iter().flat_map(|block| &block.body.blocks);
            for block in body.blocks.iter().chain(nested) {
                let label = block.labels.first().map_or("", |label| &*label.text);
                let is_aws = match &*block.type_name {
                    "provider" => PROVIDERS.contains(&label),
                    kind => (kind, label) == ("backend", "s3"),
                };
                if is_aws {
                    self.add_body(&format!("generate {name:?}"), &block.body, |expression| {
                        constant(expression).0
                    });
                }
            }
        }
    }

    pub(super) fn report(self, causes: &mut Causes<'_>) {
        let mut missing = BTreeMap::<&str, Vec<&str>>::new();
        if self.named.is_empty() {
            return;
        }
        let defined = if self.deployed.is_empty() {
            self.files.as_deref().map(defined_in)
        } else {
            Some(self.deployed.clone())
        };
        for (location, name) in &self.named {
            match name.as_ref().zip(defined.as_ref()) {
                Some((name, defined)) if defined.contains(name) => {}
                Some((name, _)) => missing.entry(name).or_default().push(location),
                None => {
                    let message = "The AWS profile of these estates was not checked, because only a run can find it.";
                    causes.add(NotChecked, message, SUBMIT, location);
                }
            }
        }
        let (message, fix) = if self.is_stack || !self.deployed.is_empty() {
            (
                "These estates name an AWS profile that deployment.toml does not give them.",
                "Add [estates.ESTATE.profiles.PROFILE] to deployment.toml, with plan_role, apply_role and region.",
            )
        } else {
            (
                "These estates name an AWS profile that this machine does not have.",
                "Add it to ~/.aws/config of the user who runs plumb serve. Or add [estates.ESTATE.profiles.PROFILE] to deployment.toml, with plan_role, apply_role and region.",
            )
        };
        for (name, places) in missing {
            let outcome = if self.needs_backend || places != [BACKEND] { Failed } else { Warned };
            causes.add(outcome, message, fix, format!("{name:?} in {}", places.join(", ")));
        }
    }
}

/// The names of the profiles in AWS's configuration and credentials files.
fn defined_in(files: &[PathBuf]) -> BTreeSet<String> {
    let texts: Vec<_> =
        files.iter().filter_map(|file| std::fs::read_to_string(file).ok()).collect();
    texts
        .iter()
        .flat_map(|text| text.lines())
        .filter_map(|line| {
            let (header, _) = line.trim().strip_prefix('[')?.split_once(']')?;
            Some(header.trim().strip_prefix("profile ").unwrap_or(header).trim().trim_matches('"'))
        })
        .map(str::to_owned)
        .collect()
}

fn aws_providers(module: &Module) -> impl Iterator<Item = &ProviderConfig> {
    module.provider_configs.values().filter(|provider| PROVIDERS.contains(&&*provider.local_name))
}

/// The address of each `terraform_remote_state` whose settings name a profile, and that expression.
fn remote_state_profiles(module: &Module) -> impl Iterator<Item = (String, &Expression)> {
    module
        .resources
        .iter()
        .filter(|(resource, _)| &*resource.ty == "terraform_remote_state")
        .filter_map(|(address, block)| {
            let ExpressionKind::Object(items) = &block.config.attribute("config")?.expression.kind
            else {
                return None;
            };
            let profile = items.iter().find(|item| item.key.literal_name() == Some(PROFILE))?;
            Some((address.to_string(), &profile.value))
        })
}

fn names_profile(node: &ModuleNode) -> bool {
    aws_providers(&node.module).any(|provider| provider.config.attribute(PROFILE).is_some())
        || remote_state_profiles(&node.module).next().is_some()
        || node.children.values().any(|child| names_profile(child))
}

/// In OpenTofu's dialect, early evaluation may use every variable that has a value, and not only
/// `const` ones.
fn with_early_variables(module: &Module) -> Arc<Module> {
    Arc::new(Module { dialect: Dialect::OpenTofu, ..module.clone() })
}
