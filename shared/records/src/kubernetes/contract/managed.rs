//! Queries a managed cluster's cloud provider about its encryption.

#![allow(missing_docs, reason = "some names need no comment")]

use std::fmt;
use std::str::FromStr;

use async_trait::async_trait;
use serde::Deserialize;
use thiserror::Error;

use crate::contract::{Finding, Remedy, Setting};
use crate::kubernetes::{ExecPlugin, KubernetesStore, Place};

/// A cluster whose control plane is run by a cloud provider.
///
/// As text: `eks:REGION/CLUSTER`, `gke:PROJECT/LOCATION/CLUSTER`,
/// `aks:SUBSCRIPTION/RESOURCE_GROUP/CLUSTER`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ManagedCluster {
    /// Amazon Elastic Kubernetes Service.
    Eks { region: String, cluster: String },
    /// Google Kubernetes Engine.
    Gke {
        /// The Google Cloud project.
        project: String,
        /// The region or zone.
        location: String,
        cluster: String,
    },
    /// Azure Kubernetes Service.
    Aks { subscription: String, resource_group: String, cluster: String },
}

/// The text is not a valid name for a managed cluster.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "invalid managed cluster {text:?}; use eks:REGION/CLUSTER, gke:PROJECT/LOCATION/CLUSTER or \
     aks:SUBSCRIPTION/RESOURCE_GROUP/CLUSTER"
)]
pub struct UnknownManagedCluster {
    pub text: String,
}

impl FromStr for ManagedCluster {
    type Err = UnknownManagedCluster;

    fn from_str(text: &str) -> Result<Self, UnknownManagedCluster> {
        let unknown = || UnknownManagedCluster { text: text.to_owned() };
        let (provider, rest) = text.split_once(':').ok_or_else(unknown)?;
        let words: Vec<&str> = rest.split('/').collect();
        if !words.iter().all(|word| is_name(word)) {
            return Err(unknown());
        }
        let owned = |word: &&str| (*word).to_owned();
        match (provider, words.as_slice()) {
            ("eks", [region, cluster]) => {
                Ok(Self::Eks { region: owned(region), cluster: owned(cluster) })
            }
            ("gke", [project, location, cluster]) => Ok(Self::Gke {
                project: owned(project),
                location: owned(location),
                cluster: owned(cluster),
            }),
            ("aks", [subscription, resource_group, cluster]) => Ok(Self::Aks {
                subscription: owned(subscription),
                resource_group: owned(resource_group),
                cluster: owned(cluster),
            }),
            _ => Err(unknown()),
        }
    }
}

/// Whether a name can go into a URL without escaping. These providers allow no other characters in
/// names.
fn is_name(word: &str) -> bool {
    let inside = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.()".contains(&byte);
    !word.is_empty() && !word.starts_with('.') && word.bytes().all(inside)
}

impl fmt::Display for ManagedCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Eks { region, cluster } => write!(f, "eks:{region}/{cluster}"),
            Self::Gke { project, location, cluster } => {
                write!(f, "gke:{project}/{location}/{cluster}")
            }
            Self::Aks { subscription, resource_group, cluster } => {
                write!(f, "aks:{subscription}/{resource_group}/{cluster}")
            }
        }
    }
}

/// The GET request that describes a cluster, and how to authenticate it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManagedClusterAddress {
    pub url: String,
    /// The region of the AWS signature, for the service `eks`, or `None` if a bearer token is used.
    pub signing_region: Option<String>,
}

/// A cloud provider's raw response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderAnswer {
    pub status: u16,
    pub body: Vec<u8>,
}

/// Why a request to a cloud provider was not sent or got no response.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct ProviderFailure(pub String);

/// An authenticated client for a cloud provider's API.
#[async_trait]
pub trait ProviderApi: Send + Sync {
    /// Sends one GET request.
    async fn get(&self, address: &ManagedClusterAddress)
    -> Result<ProviderAnswer, ProviderFailure>;
}

impl ManagedCluster {
    /// Infers the cluster from a kubeconfig's credential command. Only EKS is recognized.
    #[must_use]
    pub fn infer(exec: &ExecPlugin) -> Option<Self> {
        let command = exec.command.rsplit(['/', '\\']).next().unwrap_or_default();
        let command = command.strip_suffix(".exe").unwrap_or(command);
        let option = |names: &[&str]| find_option(&exec.arguments, names);
        let variable = |name: &str| {
            exec.variables.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
        };
        let cluster = match command {
            "aws" if exec.arguments.iter().any(|word| word == "get-token") => {
                option(&["--cluster-name"])?
            }
            "aws-iam-authenticator" => option(&["-i", "--cluster-id"])?,
            _ => return None,
        };
        let region = option(&["--region"])
            .or_else(|| variable("AWS_REGION"))
            .or_else(|| variable("AWS_DEFAULT_REGION"))?;
        (is_name(cluster) && is_name(region))
            .then(|| Self::Eks { region: region.to_owned(), cluster: cluster.to_owned() })
    }

    /// The request that describes this cluster.
    #[must_use]
    pub fn address(&self) -> ManagedClusterAddress {
        match self {
            Self::Eks { region, cluster } => {
                let domain =
                    if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
                ManagedClusterAddress {
                    url: format!("https://eks.{region}.{domain}/clusters/{cluster}"),
                    signing_region: Some(region.clone()),
                }
            }
            Self::Gke { project, location, cluster } => ManagedClusterAddress {
                url: format!(
                    "https://container.googleapis.com/v1/projects/{project}/locations/{location}/clusters/{cluster}"
                ),
                signing_region: None,
            },
            Self::Aks { subscription, resource_group, cluster } => ManagedClusterAddress {
                url: format!(
                    "https://management.azure.com/subscriptions/{subscription}/resourceGroups/{resource_group}\
                     /providers/Microsoft.ContainerService/managedClusters/{cluster}?api-version=2024-09-01"
                ),
                signing_region: None,
            },
        }
    }

    /// The command that shows the cluster's encryption settings.
    fn describe_command(&self) -> String {
        match self {
            Self::Eks { region, cluster } => format!(
                "aws eks describe-cluster --region {region} --name {cluster} --query cluster.encryptionConfig"
            ),
            Self::Gke { project, location, cluster } => format!(
                "gcloud container clusters describe {cluster} --project {project} --location \
                 {location} --format='value(databaseEncryption)'"
            ),
            Self::Aks { subscription, resource_group, cluster } => format!(
                "az aks show --subscription {subscription} --resource-group {resource_group} \
                 --name {cluster} --query securityProfile.azureKeyVaultKms"
            ),
        }
    }

    /// The command that turns on encryption of Secrets with a customer-managed key.
    fn encrypt(&self) -> String {
        match self {
            Self::Eks { region, cluster } => format!(
                "aws eks associate-encryption-config --region {region} --cluster-name {cluster} \
                 --encryption-config '[{{\"resources\":[\"secrets\"],\"provider\":{{\"keyArn\":\"KEY_ARN\"}}}}]'"
            ),
            Self::Gke { project, location, cluster } => format!(
                "gcloud container clusters update {cluster} --project {project} --location \
                 {location} --database-encryption-key KEY"
            ),
            Self::Aks { subscription, resource_group, cluster } => format!(
                "az aks update --subscription {subscription} --resource-group {resource_group} \
                 --name {cluster} --enable-azure-keyvault-kms --azure-keyvault-kms-key-id KEY_ID"
            ),
        }
    }
}

/// Finds an option's value, given as `--name=value` or `--name value`.
fn find_option<'a>(arguments: &'a [String], names: &[&str]) -> Option<&'a str> {
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        if names.contains(&word.as_str()) {
            return words.next().map(String::as_str);
        }
        let value = names.iter().find_map(|name| word.strip_prefix(name)?.strip_prefix('='));
        if value.is_some() {
            return value;
        }
    }
    None
}

/// How a cloud provider encrypts a cluster's Secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Encryption {
    /// Secrets are encrypted. The text says how, as in "with the key …".
    Encrypted(String),
    /// Only the underlying disks are encrypted.
    DisksOnly,
}

/// The interpreted response of a cloud provider.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Description {
    /// The cluster exists.
    Known { endpoints: Vec<String>, encryption: Encryption },
    /// There is no such cluster.
    NotFound,
    /// Access was denied, the provider was unreachable, or its response could not be parsed.
    Undetermined(String),
}

pub(super) async fn finding(
    store: &KubernetesStore,
    cluster: &ManagedCluster,
    is_named: bool,
    provider: Option<&dyn ProviderApi>,
) -> Finding {
    let setting = Setting::EncryptionAtRest;
    let place = &store.requests.place;
    let Some(provider) = provider else {
        let message = format!(
            "Did not check whether {cluster} encrypts Secrets: there are no credentials for its \
             cloud provider. To check, run: {}",
            cluster.describe_command()
        );
        return Finding::not_checked(setting, message);
    };
    let description = match provider.get(&cluster.address()).await {
        Ok(answer) => describe(cluster, &answer),
        Err(failure) => Description::Undetermined(failure.to_string()),
    };
    judge(cluster, is_named, place, description)
}

fn judge(
    cluster: &ManagedCluster,
    is_named: bool,
    place: &Place,
    description: Description,
) -> Finding {
    let setting = Setting::EncryptionAtRest;
    let server = &place.server;
    // A wrong cluster is an error if it was configured, but not if it was only inferred.
    let mistaken = |message: String| {
        if is_named {
            let remedy = Remedy::command(
                "Set managed_cluster to the cluster that the kubeconfig points to.",
                format!("{} cluster-info", place.kubectl_of_cluster()),
            );
            Finding::failed(setting, message, remedy).never_waived()
        } else {
            Finding::not_checked(setting, message)
        }
    };
    match description {
        Description::NotFound => mistaken(format!("There is no cluster {cluster}.")),
        Description::Undetermined(reason) => {
            let message = format!(
                "Could not determine whether {cluster} encrypts Secrets ({reason}). To check, run: {}",
                cluster.describe_command()
            );
            Finding::not_checked(setting, message)
        }
        Description::Known { endpoints, .. }
            if !endpoints.iter().any(|endpoint| is_same(endpoint, server)) =>
        {
            mistaken(format!(
                "{server} is not the cluster {cluster}, which is at {}.",
                endpoints.join(", ")
            ))
        }
        Description::Known { encryption: Encryption::Encrypted(method), .. } => {
            Finding::passed(setting, format!("{cluster} encrypts Secrets {method}."))
        }
        Description::Known { encryption: Encryption::DisksOnly, .. } => {
            let message = format!(
                "{cluster} does not encrypt Secrets, only the disks that they are stored on."
            );
            let remedy = Remedy::command("Encrypt Secrets with your own key.", cluster.encrypt());
            Finding::warned(setting, message, remedy)
        }
    }
}

fn describe(cluster: &ManagedCluster, answer: &ProviderAnswer) -> Description {
    match answer.status {
        200 => {}
        404 => return Description::NotFound,
        401 | 403 => {
            return Description::Undetermined("the cloud provider denied access".to_owned());
        }
        status => {
            return Description::Undetermined(format!("the cloud provider returned {status}"));
        }
    }
    let described = match cluster {
        ManagedCluster::Eks { .. } => parse_eks(&answer.body),
        ManagedCluster::Gke { .. } => parse_gke(&answer.body),
        ManagedCluster::Aks { .. } => parse_aks(&answer.body),
    };
    described.unwrap_or_else(|_| {
        Description::Undetermined("the cloud provider's response could not be parsed".to_owned())
    })
}

#[derive(Deserialize)]
struct EksAnswer {
    cluster: EksCluster,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EksCluster {
    endpoint: Option<String>,
    version: Option<String>,
    #[serde(default)]
    encryption_config: Option<Vec<EksEncryption>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EksEncryption {
    #[serde(default)]
    resources: Vec<String>,
    provider: Option<EksKey>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EksKey {
    key_arn: Option<String>,
}

fn parse_eks(body: &[u8]) -> Result<Description, serde_json::Error> {
    let EksCluster { endpoint, version, encryption_config } =
        serde_json::from_slice::<EksAnswer>(body)?.cluster;
    let configured = encryption_config.unwrap_or_default().into_iter().find_map(|config| {
        let key = config.provider?.key_arn?;
        config.resources.iter().any(|resource| resource == "secrets").then_some(key)
    });
    let encryption = match (configured, version) {
        (Some(key), _) => Encryption::Encrypted(format!("with the key {key}")),
        // Since version 1.28, EKS encrypts all API server data.
        (None, Some(version)) if parse_minor_version(&version).is_some_and(|minor| minor >= 28) => {
            Encryption::Encrypted("with an AWS-owned key, the default since EKS 1.28".to_owned())
        }
        (None, _) => Encryption::DisksOnly,
    };
    Ok(Description::Known { endpoints: endpoint.into_iter().collect(), encryption })
}

fn parse_minor_version(version: &str) -> Option<u32> {
    let (major, minor) = version.split_once('.')?;
    (major == "1").then(|| minor.parse().ok())?
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct GkeCluster {
    endpoint: Option<String>,
    private_cluster_config: Option<GkePrivate>,
    control_plane_endpoints_config: Option<GkeEndpoints>,
    database_encryption: Option<GkeEncryption>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct GkePrivate {
    private_endpoint: Option<String>,
    public_endpoint: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct GkeEndpoints {
    dns_endpoint_config: Option<GkeEndpoint>,
    ip_endpoints_config: Option<GkePrivate>,
}

#[derive(Deserialize)]
struct GkeEndpoint {
    endpoint: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct GkeEncryption {
    state: Option<String>,
    key_name: Option<String>,
}

fn parse_gke(body: &[u8]) -> Result<Description, serde_json::Error> {
    let cluster: GkeCluster = serde_json::from_slice(body)?;
    let control = cluster.control_plane_endpoints_config;
    let (dns, ip) = control
        .map_or((None, None), |control| (control.dns_endpoint_config, control.ip_endpoints_config));
    let private_endpoints = |private: Option<GkePrivate>| {
        private
            .into_iter()
            .flat_map(|config| [config.private_endpoint, config.public_endpoint])
            .flatten()
    };
    let endpoints = cluster
        .endpoint
        .into_iter()
        .chain(private_endpoints(cluster.private_cluster_config))
        .chain(private_endpoints(ip))
        .chain(dns.and_then(|config| config.endpoint))
        .collect();
    let encryption = match cluster.database_encryption {
        Some(GkeEncryption { state, key_name })
            if matches!(state.as_deref(), Some("ENCRYPTED" | "ALL_OBJECTS_ENCRYPTION_ENABLED")) =>
        {
            Encryption::Encrypted(match key_name {
                Some(key) => format!("with the key {key}"),
                None => "in its database".to_owned(),
            })
        }
        _ => Encryption::DisksOnly,
    };
    Ok(Description::Known { endpoints, encryption })
}

#[derive(Deserialize)]
struct AksAnswer {
    properties: AksCluster,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AksCluster {
    fqdn: Option<String>,
    #[serde(rename = "privateFQDN")]
    private_fqdn: Option<String>,
    security_profile: Option<AksSecurity>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AksSecurity {
    azure_key_vault_kms: Option<AksKeyVault>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AksKeyVault {
    #[serde(default)]
    enabled: bool,
    key_id: Option<String>,
}

fn parse_aks(body: &[u8]) -> Result<Description, serde_json::Error> {
    let cluster = serde_json::from_slice::<AksAnswer>(body)?.properties;
    let vault = cluster.security_profile.and_then(|profile| profile.azure_key_vault_kms);
    let encryption = match vault.filter(|vault| vault.enabled) {
        Some(vault) => Encryption::Encrypted(match vault.key_id {
            Some(key) => format!("with the key {key}"),
            None => "with a key in Azure Key Vault".to_owned(),
        }),
        None => Encryption::DisksOnly,
    };
    let endpoints = cluster.fqdn.into_iter().chain(cluster.private_fqdn).collect();
    Ok(Description::Known { endpoints, encryption })
}

/// Whether an endpoint, with or without scheme and port, is the server of a kubeconfig.
fn is_same(endpoint: &str, server: &str) -> bool {
    host_and_port(endpoint) == host_and_port(server)
}

fn host_and_port(address: &str) -> (String, String) {
    let rest = address.split_once("://").map_or(address, |(_, rest)| rest);
    let rest = rest.split('/').next().unwrap_or_default();
    let (host, port) = match rest.rsplit_once(':') {
        Some((host, port))
            if !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit()) =>
        {
            (host, port)
        }
        _ => (rest, "443"),
    };
    (host.to_ascii_lowercase(), port.to_owned())
}
