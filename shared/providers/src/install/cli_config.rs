use super::hcl1::{self, Item, ParseError};
use super::settings::InvalidSettings;
use crate::plugin::RunningPlugin;
use crate::services::{Credentials, HelperSettings, HostName, Token};
use language::encoding::EncodingError;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::address::ProviderAddress;

/// The parts of the CLI configuration (`~/.terraformrc`, `~/.terraform.d/*.tfrc` and `*.tfrc.json`)
/// that concern providers and registry hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CliConfig {
    /// Where to install providers from, in order; `None` without a `provider_installation` block.
    pub installation: Option<Vec<InstallationMethod>>,
    /// Providers under development: the directory of each one's program.
    pub dev_overrides: BTreeMap<ProviderAddress, PathBuf>,
    /// Providers that are already running, from `TF_REATTACH_PROVIDERS`.
    pub running: BTreeMap<ProviderAddress, RunningPlugin>,
    /// Where packages are kept to be shared between working directories.
    pub plugin_cache_dir: Option<PathBuf>,
    /// Whether a cached package may be used without a lock file entry, although the new entry then
    /// covers only this platform.
    pub plugin_cache_may_break_dependency_lock_file: bool,
    /// The API tokens of hosts.
    pub credentials: Credentials,
    /// The helper program that supplies tokens for other hosts.
    pub credentials_helper: Option<HelperSettings>,
    /// Service URLs from `host` blocks, which replace discovery for those hosts.
    pub hosts: BTreeMap<HostName, BTreeMap<String, String>>,
}

/// The context for parsing a CLI configuration.
#[derive(Clone, Copy)]
pub struct CliConfigSurroundings<'a> {
    /// The base for relative paths.
    pub working_directory: &'a Path,
    /// Looks up environment variables, which the plugin cache's path may refer to.
    pub variable: &'a dyn Fn(&str) -> Option<String>,
}

/// One method in a `provider_installation` block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstallationMethod {
    /// Where the method gets packages from.
    pub kind: InstallationKind,
    /// The providers that it applies to. Empty means all.
    pub include: Vec<ProviderPattern>,
    /// The providers that it does not apply to.
    pub exclude: Vec<ProviderPattern>,
}

/// A source of provider packages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InstallationKind {
    /// From a directory.
    FilesystemMirror(PathBuf),
    /// From a mirror on the network.
    NetworkMirror(Arc<str>),
    /// From each provider's own registry.
    Direct,
}

/// A pattern of provider addresses, with `*` for any host, namespace or type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderPattern {
    host: Arc<str>,
    namespace: Arc<str>,
    ty: Arc<str>,
}

impl ProviderPattern {
    /// Reads `HOST/NAMESPACE/TYPE` or, for the default host, `NAMESPACE/TYPE`.
    pub fn parse(text: &str) -> Option<ProviderPattern> {
        ProviderPattern::parse_for(ProviderAddress::DEFAULT_HOST, text)
    }

    fn parse_for(registry: &str, text: &str) -> Option<ProviderPattern> {
        let parts: Vec<&str> = text.split('/').collect();
        let (host, namespace, ty) = match *parts {
            [namespace, ty] => (registry, namespace, ty),
            [host, namespace, ty] => (host, namespace, ty),
            _ => return None,
        };
        let any_but_not_all = (host == "*" && namespace != "*") || (namespace == "*" && ty != "*");
        if any_but_not_all {
            return None;
        }
        // Normalize like an address, so that `Azure/*` matches `azure/azapi`.
        let example = [host, namespace, ty].map(|part| if part == "*" { "any" } else { part });
        let normal: ProviderAddress = example.join("/").parse().ok()?;
        let part = |written: &str, normal: &Arc<str>| {
            if written == "*" { written.into() } else { normal.clone() }
        };
        Some(ProviderPattern {
            host: part(host, &normal.host),
            namespace: part(namespace, &normal.namespace),
            ty: part(ty, &normal.ty),
        })
    }
    /// Whether the pattern matches this provider.
    pub fn matches(&self, address: &ProviderAddress) -> bool {
        let matches = |pattern: &str, text: &str| pattern == "*" || pattern == text;
        matches(&self.host, &address.host)
            && matches(&self.namespace, &address.namespace)
            && matches(&self.ty, &address.ty)
    }
}

impl InstallationMethod {
    /// Whether this method applies to a provider.
    pub fn handles(&self, address: &ProviderAddress) -> bool {
        !self.exclude.iter().any(|pattern| pattern.matches(address))
            && (self.include.is_empty()
                || self.include.iter().any(|pattern| pattern.matches(address)))
    }
}

impl CliConfig {
    /// Reads a CLI configuration, in HCL or in JSON. Settings that concern neither providers nor
    /// hosts are skipped. `registry` is the host of provider addresses that name none.
    ///
    /// # Errors
    /// If the configuration is invalid. The error has the line number.
    pub fn parse(
        registry: &str,
        name: &str,
        text: &[u8],
        context: CliConfigSurroundings<'_>,
    ) -> Result<CliConfig, InvalidSettings> {
        let mut config = CliConfig::default();
        let text = language::encoding::decode(text).map_err(|error| InvalidSettings {
            file: name.into(),
            line: match error {
                EncodingError::NotUtf8 { line } => u32::try_from(line).unwrap_or(u32::MAX),
                _ => 1,
            },
            detail: error.to_string(),
        })?;
        hcl1::parse(&text)
            .and_then(|items| {
                items.iter().try_for_each(|item| config.read(item, context, registry))
            })
            .map_err(|ParseError { line, detail }| InvalidSettings {
                file: name.into(),
                line,
                detail,
            })?;
        Ok(config)
    }

    fn read(
        &mut self,
        item: &Item,
        context: CliConfigSurroundings<'_>,
        registry: &str,
    ) -> Result<(), ParseError> {
        match &*item.name {
            "plugin_cache_dir" => self.plugin_cache_dir = context.cache(item.string()?),
            "plugin_cache_may_break_dependency_lock_file" => {
                self.plugin_cache_may_break_dependency_lock_file = item.bool()?;
            }
            "provider_installation" => {
                self.read_installation(item, context.working_directory, registry)?
            }
            "credentials" => {
                for block in item.members()? {
                    let host = host(block)?;
                    if let Some(token) = block.member("token")? {
                        self.credentials.insert(host, Token::new(token.string()?));
                    }
                }
            }
            "credentials_helper" => {
                for block in item.members()? {
                    if self.credentials_helper.replace(credentials_helper(block)?).is_some() {
                        return Err(block.error_here(MergeError::TwoHelpers));
                    }
                }
            }
            "host" => {
                for block in item.members()? {
                    self.hosts.insert(host(block)?, services(block)?);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Merges in another file's settings. If both set something, `other` wins, except for the
    /// plugin cache directory.
    ///
    /// # Errors
    /// If both have a `provider_installation` block, or they name different credentials helpers.
    pub fn merge(&mut self, other: CliConfig) -> Result<(), MergeError> {
        if let Some(installation) = other.installation
            && self.installation.replace(installation).is_some()
        {
            return Err(MergeError::TwoInstallations);
        }
        if let Some(helper) = other.credentials_helper {
            if self.credentials_helper.as_ref().is_some_and(|existing| existing.name != helper.name)
            {
                return Err(MergeError::TwoHelpers);
            }
            self.credentials_helper = Some(helper);
        }
        self.dev_overrides.extend(other.dev_overrides);
        self.running.extend(other.running);
        self.plugin_cache_dir = self.plugin_cache_dir.take().or(other.plugin_cache_dir);
        self.plugin_cache_may_break_dependency_lock_file |=
            other.plugin_cache_may_break_dependency_lock_file;
        self.credentials.extend(other.credentials);
        self.hosts.extend(other.hosts);
        Ok(())
    }

    fn read_installation(
        &mut self,
        item: &Item,
        working_directory: &Path,
        registry: &str,
    ) -> Result<(), ParseError> {
        if self.installation.is_some() {
            return Err(item.error_here(MergeError::TwoInstallations));
        }
        let mut methods = Vec::new();
        for block in item.members()?.into_iter().flat_map(Item::blocks) {
            if block.name != "dev_overrides" {
                methods.push(installation_method(block, working_directory, registry)?);
                continue;
            }
            for provider in block.members()? {
                let mut address: ProviderAddress =
                    provider.name.parse().map_err(|error| provider.error_here(error))?;
                if provider.name.split('/').count() < 3 {
                    address.host = registry.into();
                }
                self.dev_overrides.insert(address, working_directory.join(provider.string()?));
            }
        }
        self.installation = Some(methods);
        Ok(())
    }
}

/// The CLI configuration repeats a block that may appear only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MergeError {
    /// There are two `provider_installation` blocks.
    #[error("only one provider_installation block is allowed")]
    TwoInstallations,
    /// There are two `credentials_helper` blocks.
    #[error("only one credentials_helper block is allowed")]
    TwoHelpers,
}

impl CliConfigSurroundings<'_> {
    /// Resolves the plugin cache's path, expanding variables. An empty path means no cache.
    fn cache(&self, path: &str) -> Option<PathBuf> {
        let path = self.expand(path);
        (!path.is_empty()).then(|| self.working_directory.join(path))
    }

    /// Expands `$NAME` and `${NAME}`. An unset variable is empty.
    fn expand(&self, text: &str) -> String {
        let mut out = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            out.push_str(before);
            let braced = after.strip_prefix('{').and_then(|inner| inner.split_once('}'));
            let (name, tail) = match braced {
                Some(split) => split,
                None => {
                    let end = after.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
                    after.split_at(end.unwrap_or(after.len()))
                }
            };
            if name.is_empty() {
                out.push('$');
            } else {
                out.push_str(&(self.variable)(name).unwrap_or_default());
            }
            rest = tail;
        }
        out.push_str(rest);
        out
    }
}

fn host(block: &Item) -> Result<HostName, ParseError> {
    block.name.parse().map_err(|error| block.error_here(error))
}

fn credentials_helper(block: &Item) -> Result<HelperSettings, ParseError> {
    let args = block.member("args")?.map(Item::strings).transpose()?.unwrap_or_default();
    Ok(HelperSettings {
        name: block.name.clone(),
        args: args.into_iter().map(Into::into).collect(),
    })
}

/// The services of a host that are given as URLs. `login.v1` has a block of settings instead, and
/// is skipped.
fn services(host: &Item) -> Result<BTreeMap<String, String>, ParseError> {
    let services = host.member("services")?.map(Item::members).transpose()?.unwrap_or_default();
    services
        .into_iter()
        .filter(|service| service.members().is_err())
        .map(|service| Ok((service.name.clone(), service.string()?.to_owned())))
        .collect()
}

fn installation_method(
    block: &Item,
    working_directory: &Path,
    registry: &str,
) -> Result<InstallationMethod, ParseError> {
    let text = |name: &str| {
        block.member(name)?.ok_or_else(|| block.error_here(format!("{name} is missing")))?.string()
    };
    let kind = match &*block.name {
        "filesystem_mirror" => {
            InstallationKind::FilesystemMirror(working_directory.join(text("path")?))
        }
        "network_mirror" => InstallationKind::NetworkMirror(text("url")?.into()),
        "direct" => InstallationKind::Direct,
        "oci_mirror" => {
            return Err(block.error_here(
                "oci_mirror is not supported; use network_mirror or filesystem_mirror",
            ));
        }
        other => {
            return Err(block.error_here(format!("{other} is not a provider installation method")));
        }
    };
    let include = provider_patterns(block, "include", registry)?;
    let exclude = provider_patterns(block, "exclude", registry)?;
    Ok(InstallationMethod { kind, include, exclude })
}

/// Parses a list of provider patterns. A missing list is empty.
fn provider_patterns(
    block: &Item,
    name: &str,
    registry: &str,
) -> Result<Vec<ProviderPattern>, ParseError> {
    let Some(list) = block.member(name)? else { return Ok(Vec::new()) };
    let mut patterns = Vec::new();
    for text in list.strings()? {
        let Some(pattern) = ProviderPattern::parse_for(registry, text) else {
            return Err(list.error_here(format!("{text:?} is not a valid provider pattern")));
        };
        patterns.push(pattern);
    }
    Ok(patterns)
}
