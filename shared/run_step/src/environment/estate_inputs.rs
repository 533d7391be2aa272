//! Resolves an estate's inputs in the step that uses them. They are never stored or passed to
//! another step.

use super::aws_profiles::AwsProfiles;
use super::child_environment::Variables;
use super::estate_stores::EstateStores;
use super::function::{FunctionEnvironment, FunctionEnvironmentError, OpenBundle};
use super::google_federation::GoogleFederation;
use super::tools::SearchPath;
use crate::identity::{FIXED_SESSION, Identities};
use backends::StoreEnvironment;
use backends::aws::assumed_role::{AssumedRole, RoleError};
use backends::aws::credential_endpoint::CredentialEndpoint;
use backends::aws::profile_files::AssumedProfile;
use backends::aws::request::TIMEOUT;
use backends::aws::secrets::{SecretsManager, read_parameter};
use backends::planned_outputs::Overlay;
use backends::resolver::EstatesRead;
use backends::terraform::{BackendEnvironment, BackendReader, Confinement};
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::RunId;
use engine_model::environment::random::Random;
use engine_model::record_format::key::EstateName;
use futures::future::try_join_all;
use project_settings::secrets::{Secret, SecretError, SecretErrorKind, Secrets};
use project_settings::workspace::WorkspaceName;
use providers::Providers;
use providers::https::{HttpsClient, Proxies};
use providers::services::{Credentials, Services};
use run_model::deployment::{
    ACCESS_KEY, AccessTable, DEFAULT_PROFILE, DeployedEstate, Input, PROFILE_VARIABLES,
    REGION_VARIABLES,
};
use run_model::runner::Compute;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The length of an invocation in `plumb serve`, which has no `WorkerTimeoutSeconds`.
const DEFAULT_TIMEOUT_SECONDS: u16 = 15 * 60;
const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";
const SESSION_TOKEN: &str = "AWS_SESSION_TOKEN";
const CREDENTIALS_URL: &str = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
const CREDENTIALS_TOKEN: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
/// The variables that hold the process's own AWS identity. They are removed if an estate has its
/// own credentials.
const OWN_IDENTITY: [&str; 15] = [
    ACCESS_KEY,
    SECRET_KEY,
    SESSION_TOKEN,
    "AWS_ACCESS_KEY",
    "AWS_SECRET_KEY",
    "AWS_SECURITY_TOKEN",
    "AWS_ACCOUNT_ID",
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    CREDENTIALS_URL,
    CREDENTIALS_TOKEN,
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_ROLE_ARN",
];

/// A resolved [`Input`].
pub enum InputText {
    Plain(String),
    Secret(Secret),
}

impl InputText {
    pub fn expose(&self) -> &str {
        match self {
            InputText::Plain(text) => text,
            InputText::Secret(secret) => secret.expose(),
        }
    }
}

/// The name of the session in which a step uses the estate's role.
#[derive(Clone, Copy)]
pub enum SessionName {
    /// The name contains the run's ID, for CloudTrail.
    OfRun,
    /// The fixed name that configurations see while planning. It is used if the apply depends on
    /// that name.
    Fixed,
}

/// How CloudTrail shows the session in which a step uses the estate's role.
#[derive(Clone, Copy)]
pub struct Session<'a> {
    pub name: SessionName,
    pub run: &'a RunId,
    pub estate: Option<&'a EstateName>,
}

impl Session<'_> {
    fn name(&self) -> String {
        match self.name {
            SessionName::OfRun => AssumedRole::session_name(self.run),
            SessionName::Fixed => FIXED_SESSION.to_owned(),
        }
    }

    fn tags(&self) -> Vec<(&str, &str)> {
        let estate = self.estate.map(|estate| ("plumbline:estate", estate.as_str()));
        estate.into_iter().chain([("plumbline:run", self.run.as_str())]).collect()
    }

    async fn assume(
        &self,
        function: &FunctionEnvironment,
        role: &str,
    ) -> Result<Arc<AssumedRole>, RoleError> {
        let process = function.store_environment.clone();
        let clock = function.clock.clone();
        let timeout = function.worker_timeout_seconds().unwrap_or(DEFAULT_TIMEOUT_SECONDS);
        let assumed =
            AssumedRole::assume(process, clock, role, self.name(), &self.tags(), timeout).await?;
        Ok(Arc::new(assumed))
    }

    /// Assumes the roles of a step's profiles.
    pub(crate) async fn assume_profiles(
        &self,
        function: &FunctionEnvironment,
        access: &AccessTable,
    ) -> Result<BTreeMap<String, AssumedProfile>, FunctionEnvironmentError> {
        let requests = access.profiles.iter().map(|(name, profile)| async move {
            let role = self.assume(function, &profile.role).await?;
            let region = profile.region.clone();
            Ok::<_, RoleError>((name.clone(), AssumedProfile { role, region }))
        });
        Ok(try_join_all(requests).await?.into_iter().collect())
    }
}

/// The variables, the environment and the identity of an estate in one step.
pub struct EstateInputs {
    /// Values of root variables.
    pub variables: BTreeMap<String, InputText>,
    environment: BTreeMap<String, InputText>,
    /// The cloud clients that read state files for the estate. They use its role, if it has one,
    /// and its AWS and proxy variables.
    pub store_environment: Arc<dyn StoreEnvironment>,
    pub(super) estate: Option<EstateName>,
    pub workspace: WorkspaceName,
    role: Option<Arc<AssumedRole>>,
    profiles: Option<AwsProfiles>,
    search_path: Option<String>,
    pub identities: Identities,
    /// Serves AWS credentials to providers on the long runner, and to those of an estate with
    /// profiles.
    endpoint: Option<CredentialEndpoint>,
    pub(super) google: Option<Arc<GoogleFederation>>,
    /// The estates whose outputs the step has read.
    pub estates_read: EstatesRead,
    /// The planned outputs of other estates. Only a preview has any.
    pub overlay: Option<Arc<Overlay>>,
    /// The environment of the step's child processes, which the estate's is added to.
    inherited: Vec<(OsString, OsString)>,
    /// Whether the region in that environment is a [stack's](super::stack_region).
    is_in_stack: bool,
    backend_config: BTreeMap<String, String>,
    clock: Arc<dyn Clock>,
}

impl EstateInputs {
    /// Reads an estate's secrets and parameters, and assumes the role of `access`. If there are
    /// none, no request is made.
    ///
    /// # Errors
    /// If a secret cannot be read, or the role cannot be assumed.
    pub async fn read(
        function: &FunctionEnvironment,
        estate: &DeployedEstate,
        access: &AccessTable,
        session: Session<'_>,
        inherited: Variables,
    ) -> Result<EstateInputs, FunctionEnvironmentError> {
        let mut reader = InputReader::new(function);
        let variables = reader.all(estate.variables.iter().collect()).await?;
        let mut environment =
            reader.all(estate.environment.iter().chain(&access.environment).collect()).await?;
        let mut store_environment = function.store_environment.clone();
        let mut role = None;
        if let Some(arn) = &access.role {
            let assumed = session.assume(function, arn).await?;
            let credentials = assumed.latest_session().credentials;
            for (name, text) in [
                (ACCESS_KEY, credentials.access_key_id()),
                (SECRET_KEY, credentials.secret_access_key()),
                (SESSION_TOKEN, credentials.session_token().unwrap_or_default()),
            ] {
                environment.insert(name.to_owned(), InputText::Secret(Secret::new(text)));
            }
            store_environment = role.insert(assumed).clone();
        }
        let workspace = estate.workspace_name()?;
        let mut inputs = EstateInputs {
            variables,
            environment,
            store_environment,
            estate: session.estate.cloned(),
            workspace,
            role,
            profiles: None,
            identities: Identities::new(estate, &function.variables),
            endpoint: None,
            google: None,
            search_path: None,
            estates_read: EstatesRead::default(),
            overlay: None,
            inherited: inherited.into_iter().collect(),
            is_in_stack: function.stack_region().is_some(),
            backend_config: estate.backend_config.clone(),
            clock: function.clock.clone(),
        };
        inputs.share_variables_with_stores();
        Ok(inputs)
    }

    fn share_variables_with_stores(&mut self) {
        self.store_environment = Arc::new(self.stores());
    }

    fn stores(&self) -> EstateStores {
        let texts = self
            .client_environment(&self.inherited)
            .into_iter()
            .filter_map(|(name, text)| name.into_string().ok().zip(text.into_string().ok()));
        // A role's sessions are renewed, but the keys in the variables are those of its first one.
        let texts =
            texts.filter(|(name, _)| self.role.is_none() || !OWN_IDENTITY.contains(&name.as_str()));
        let mut inner = self.store_environment.clone();
        if let Some(profiles) = &self.profiles {
            inner = profiles.stores(&self.selected_profile(), inner);
        }
        EstateStores::new(inner, texts.collect())
    }

    /// The profile of the providers and backends that name none.
    fn selected_profile(&self) -> String {
        let mut selected = PROFILE_VARIABLES.into_iter().filter_map(|name| self.variable(name));
        selected.find(|name| !name.is_empty()).unwrap_or_else(|| DEFAULT_PROFILE.to_owned())
    }

    pub(super) fn has_profiles(&self) -> bool {
        self.profiles.is_some()
    }

    /// Whether the providers that name no profile get one that has a region.
    pub(super) fn has_profile_with_region(&self) -> bool {
        self.profiles.as_ref().is_some_and(|profiles| profiles.has_region(&self.selected_profile()))
    }

    /// Gives programs and backends these profiles.
    pub(crate) async fn use_profiles(
        &mut self,
        function: &FunctionEnvironment,
        assumed: BTreeMap<String, AssumedProfile>,
    ) -> std::io::Result<()> {
        let process = &function.store_environment;
        let random = &*function.random;
        let sdk = process.aws(None).await;
        let region = if self.is_in_stack { None } else { sdk.region().map(AsRef::as_ref) };
        let profiles = AwsProfiles::write(assumed, region, &function.scratch)?;
        for (name, text) in profiles.variables() {
            self.environment.insert(name.to_owned(), InputText::Plain(text));
        }
        self.profiles = Some(profiles);
        self.replace_keys(match &self.role {
            Some(role) => CredentialEndpoint::start(role.clone(), random).await?,
            None => CredentialEndpoint::for_process(process.clone(), random).await?,
        });
        self.identities.select_profile(self.selected_profile());
        self.share_variables_with_stores();
        Ok(())
    }

    /// Makes programs fetch the keys of their default identity from `endpoint`.
    fn replace_keys(&mut self, endpoint: CredentialEndpoint) {
        let environment = &mut self.environment;
        environment.retain(|name, _| ![ACCESS_KEY, SECRET_KEY, SESSION_TOKEN].contains(&&**name));
        environment.insert(CREDENTIALS_URL.to_owned(), InputText::Plain(endpoint.url.clone()));
        environment.insert(CREDENTIALS_TOKEN.to_owned(), InputText::Secret(endpoint.token.clone()));
        self.endpoint = Some(endpoint);
    }

    /// An HTTPS client that uses the estate's proxies.
    pub fn https(&self, timeout: Duration) -> HttpsClient {
        let proxies = Proxies::of_environment(|name| self.store_environment.variable(name));
        HttpsClient::new(timeout).with_proxies(proxies)
    }

    /// Sets root variables for one run, in place of the deployment's values.
    pub(crate) fn set_variables(&mut self, values: &BTreeMap<String, String>) {
        let plain =
            values.iter().map(|(name, text)| (name.clone(), InputText::Plain(text.clone())));
        self.variables.extend(plain);
    }

    /// Puts the tools on the `PATH` of providers and provisioners.
    pub fn set_search_path(&mut self, function: &FunctionEnvironment, path: &SearchPath) {
        let own_path = self.environment.get("PATH").map(InputText::expose);
        self.search_path = Some(path.around(own_path.or(function.inherited_variable("PATH"))));
    }

    /// Sets `PWD` as `cd` does. Providers are not started by a shell, and only this shows them the
    /// path of a symbolic link.
    pub fn set_directory(&mut self, directory: &Path) {
        self.inherited.retain(|(name, _)| name != "PWD");
        self.inherited.push(("PWD".into(), directory.into()));
    }

    /// Adds the environment variables that the deployment does not set. They cannot replace its AWS
    /// credentials, but may select one of its profiles.
    pub fn add_defaults(&mut self, variables: &BTreeMap<String, String>) {
        let has_identity = self.has_own_identity();
        let has_profiles = self.has_profiles();
        let is_allowed = |name: &str| {
            let selects_profile = has_profiles && PROFILE_VARIABLES.contains(&name);
            selects_profile || !has_identity || !OWN_IDENTITY.contains(&name)
        };
        for (name, text) in variables.iter().filter(|(name, _)| is_allowed(name)) {
            self.environment.entry(name.clone()).or_insert_with(|| InputText::Plain(text.clone()));
        }
        self.identities.select_profile(self.selected_profile());
        self.share_variables_with_stores();
    }

    pub(super) fn has_own_identity(&self) -> bool {
        self.role.is_some() || self.profiles.is_some() || self.environment.contains_key(ACCESS_KEY)
    }

    /// Gives Google's providers the estate's federated identity, if it has one.
    pub fn federated(&self, providers: Arc<dyn Providers>) -> Arc<dyn Providers> {
        match &self.google {
            Some(google) => google.clone().wrap(providers),
            None => providers,
        }
    }

    /// A variable of the estate's environment.
    pub fn variable(&self, name: &str) -> Option<String> {
        self.environment.get(name).map(|text| text.expose().to_owned())
    }

    /// Reads Terraform's backends with the estate's credentials, and the environment of its
    /// providers.
    pub fn backends(&self, bundle: &OpenBundle) -> BackendReader {
        let variables = self.client_environment(&self.inherited);
        let texts: BTreeMap<&str, &str> = variables
            .iter()
            .filter_map(|(name, text)| name.to_str().zip(text.to_str()))
            .filter(|(_, text)| !text.is_empty())
            .collect();
        let https = Arc::new(self.https(BackendReader::TIMEOUT));
        let hosts = Ok(Services::new(https.clone(), Credentials::of_environment(texts)));
        let confinement = Some(Confinement {
            files: bundle.files(),
            backend_config: self.backend_config.clone(),
        });
        let environment =
            BackendEnvironment { variables, clock: self.clock.clone(), hosts, confinement };
        let stores = if self.role.is_some() || self.profiles.is_some() {
            self.stores()
        } else {
            self.stores().with_identity(&self.inherited)
        };
        BackendReader {
            directory: bundle.directory.clone(),
            store_environment: Arc::new(stores),
            https,
            environment: Some(Arc::new(environment)),
        }
    }

    /// Gives providers a credential endpoint instead of the keys of one session, which would expire
    /// during a long step.
    pub(crate) async fn serve_credentials(
        &mut self,
        compute: &Compute,
        random: &dyn Random,
    ) -> std::io::Result<()> {
        let Some(role) = self.role.clone() else {
            // A build has container credentials of its own, which only Google's libraries cannot
            // read.
            if matches!(compute, Compute::CodeBuild { .. }) && !self.has_own_identity() {
                let process = self.store_environment.clone();
                self.endpoint = Some(CredentialEndpoint::for_process(process, random).await?);
            }
            return Ok(());
        };
        self.replace_keys(CredentialEndpoint::start(role.clone(), random).await?);
        let environment = &mut self.environment;
        let mut default = |name: &str, text: &str| {
            environment.entry(name.to_owned()).or_insert_with(|| InputText::Plain(text.to_owned()));
        };
        // The SDKs prefer this machine's default profile to the endpoint. Hide the profile, but
        // keep its region unless that is a stack's.
        default("AWS_SHARED_CREDENTIALS_FILE", "/dev/null");
        default("AWS_CONFIG_FILE", "/dev/null");
        if !self.is_in_stack
            && let Some(region) = role.aws(None).await.region()
        {
            default("AWS_DEFAULT_REGION", region.as_ref());
        }
        Ok(())
    }

    /// Points Google's libraries at the credential endpoint, if there is one. Call it once the
    /// environment and the checkout are complete.
    pub fn redirect_google_federation(&mut self, bundle: &OpenBundle) -> std::io::Result<()> {
        if let Some(endpoint) = &self.endpoint {
            let url = endpoint.metadata_url();
            let environment = self.environment();
            self.google =
                Some(Arc::new(GoogleFederation::new(url, &bundle.directory, &environment)?));
        }
        Ok(())
    }

    /// The whole environment of the estate's providers, provisioners and commands.
    pub fn provider_environment(&self) -> Variables {
        let mut variables = self.environment();
        variables.extend(self.google.iter().flat_map(|google| google.variables.clone()));
        variables
    }

    /// The environment of the estate's programs, without the step's own files for Google.
    pub fn environment(&self) -> Variables {
        let mut inherited = self.inherited.clone();
        if self.is_in_stack {
            inherited.retain(|(name, _)| !REGION_VARIABLES.iter().any(|region| name == region));
        }
        self.client_environment(&inherited)
    }

    /// The environment of Plumbline's own clients. Unlike programs, they keep a stack's region.
    fn client_environment(
        &self,
        inherited: &[(OsString, OsString)],
    ) -> BTreeMap<OsString, OsString> {
        let mut variables: BTreeMap<_, _> = inherited.iter().cloned().collect();
        if self.has_own_identity() {
            variables.retain(|name, _| {
                !OWN_IDENTITY.iter().any(|identity_variable| name == identity_variable)
            });
        }
        if self.profiles.is_some() {
            variables.retain(|name, _| !REGION_VARIABLES.iter().any(|region| name == region));
        }
        variables.extend(
            self.environment.iter().map(|(name, text)| (name.into(), text.expose().into())),
        );
        variables.extend(self.search_path.iter().map(|path| ("PATH".into(), path.into())));
        variables
    }

    /// The secrets to hide in all output.
    pub fn secrets(&self) -> Vec<Secret> {
        let secret_inputs = self.variables.values().chain(self.environment.values()).filter_map(
            |text| match text {
                InputText::Plain(_) => None,
                InputText::Secret(secret) => Some(secret.clone()),
            },
        );
        let token = self.endpoint.iter().map(|endpoint| endpoint.token.clone());
        let role_keys = self.role.iter().flat_map(|role| role.secrets());
        let profile_keys = self.profiles.iter().flat_map(AwsProfiles::secrets);
        secret_inputs.chain(token).chain(role_keys).chain(profile_keys).collect()
    }
}

/// Reads each secret once, so that all its keys come from one version even during a rotation.
pub struct InputReader<'a> {
    function: &'a FunctionEnvironment,
    https: HttpsClient,
    secrets: BTreeMap<String, Secret>,
}

impl<'a> InputReader<'a> {
    pub fn new(function: &'a FunctionEnvironment) -> InputReader<'a> {
        InputReader { function, https: function.https(TIMEOUT), secrets: BTreeMap::new() }
    }

    pub async fn all(
        &mut self,
        inputs: BTreeMap<&String, &Input>,
    ) -> Result<BTreeMap<String, InputText>, SecretError> {
        let mut texts = BTreeMap::new();
        for (name, input) in inputs {
            texts.insert(name.clone(), self.read_input(input).await?);
        }
        Ok(texts)
    }

    async fn read_input(&mut self, input: &Input) -> Result<InputText, SecretError> {
        Ok(InputText::Secret(match input {
            Input::Plain(text) => return Ok(InputText::Plain(text.clone())),
            Input::Secret { secret, key: None } => self.secret(secret).await?,
            Input::Secret { secret, key: Some(key) } => value_at(&self.secret(secret).await?, key)
                .ok_or_else(|| SecretError {
                    name: secret.clone(),
                    problem: format!(
                        "the value is not a JSON object with the key {key:?}; correct the secret \
                         or deployment.toml"
                    ),
                    kind: SecretErrorKind::Permanent,
                })?,
            Input::Parameter { parameter } => {
                let sdk = self.function.store_environment.aws(None).await;
                read_parameter(&sdk, &self.https, parameter).await?
            }
        }))
    }

    /// Reads a secret from Secrets Manager, or from a file in a local deployment.
    pub async fn secret(&mut self, name: &str) -> Result<Secret, SecretError> {
        if let Some(secret) = self.secrets.get(name) {
            return Ok(secret.clone());
        }
        let secret = match &self.function.local {
            Some(local) => local.secrets().read(name).await?,
            None => {
                let sdk = self.function.store_environment.aws(None).await;
                SecretsManager::of(&sdk).read_exactly(name).await?
            }
        };
        self.secrets.insert(name.to_owned(), secret.clone());
        Ok(secret)
    }
}

/// A value of a JSON object: a string as it is, anything else as JSON.
fn value_at(object: &Secret, key: &str) -> Option<Secret> {
    let object: Value = serde_json::from_str(object.expose()).ok()?;
    let value = object.get(key)?;
    Some(Secret::new(value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
}
