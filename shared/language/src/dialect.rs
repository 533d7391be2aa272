//! Whether a configuration is written for Terraform or for OpenTofu.

use std::collections::HashSet;
use std::path::Path;

use serde::{Deserialize, Serialize};
use values::address::ProviderAddress;

use crate::files::{FileKind, FileSystem};

/// The program whose rules a configuration follows. All modules of a configuration have the same
/// dialect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Dialect {
    #[default]
    Terraform,
    OpenTofu,
}

/// The suffixes of one kind of file: Terraform's, and the OpenTofu suffix that takes precedence
/// over it.
pub(crate) type Suffixes = [(&'static str, &'static str); 2];

pub(crate) const MODULE_FILES: Suffixes = [(".tf", ".tofu"), (".tf.json", ".tofu.json")];
pub(crate) const TEST_FILES: Suffixes =
    [(".tftest.hcl", ".tofutest.hcl"), (".tftest.json", ".tofutest.json")];

const LOCK_FILE: &str = ".terraform.lock.hcl";

/// Ends an error about OpenTofu's syntax in a configuration that is read as Terraform's.
pub(crate) const HOW_TO_SELECT_OPENTOFU: &str = "If this configuration is for OpenTofu, set dialect = \"opentofu\" under [language] in plumb.toml.";

impl Dialect {
    /// Detects the dialect of the root module in `files`: OpenTofu if it has a `.tofu` file, or if
    /// its lock file has a provider from OpenTofu's registry.
    pub fn detect(files: &dyn FileSystem) -> Dialect {
        let entries = files.read_directory(Path::new(".")).unwrap_or_default();
        let has_tofu_file = entries.iter().any(|entry| {
            entry.kind != FileKind::Directory && is_tofu_file(&entry.name.to_string_lossy())
        });
        let locks_from_opentofu = || {
            let bytes = files.read(Path::new(LOCK_FILE)).unwrap_or_default();
            let label = format!("\"{}/", ProviderAddress::OPENTOFU_HOST);
            crate::encoding::decode(&bytes).unwrap_or_default().lines().any(|line| {
                let rest = line.trim_start().strip_prefix("provider");
                rest.is_some_and(|rest| rest.trim_start().starts_with(&label))
            })
        };
        if has_tofu_file || locks_from_opentofu() { Dialect::OpenTofu } else { Dialect::Terraform }
    }

    /// The name of the dialect's program, for use in sentences.
    pub fn program(self) -> &'static str {
        match self {
            Dialect::Terraform => "Terraform",
            Dialect::OpenTofu => "OpenTofu",
        }
    }

    /// The line of `plumb.toml` that selects the dialect.
    pub fn setting(self) -> &'static str {
        match self {
            Dialect::Terraform => "dialect = \"terraform\"",
            Dialect::OpenTofu => "dialect = \"opentofu\"",
        }
    }

    /// The registry host for provider and module addresses that do not name one.
    pub fn registry(self) -> &'static str {
        match self {
            Dialect::Terraform => ProviderAddress::DEFAULT_HOST,
            Dialect::OpenTofu => ProviderAddress::OPENTOFU_HOST,
        }
    }

    /// The provider of a local name that `required_providers` does not list.
    pub(crate) fn implied_provider(self, local_name: &str) -> ProviderAddress {
        match ProviderAddress::implied(local_name) {
            builtin if builtin.is_builtin() => builtin,
            implied => ProviderAddress { host: self.registry().into(), ..implied },
        }
    }

    /// Parses a provider source such as `hashicorp/aws`.
    ///
    /// # Errors
    /// If a part is missing or invalid.
    pub fn parse_provider(
        self,
        source: &str,
    ) -> Result<ProviderAddress, values::address::ProviderSourceError> {
        let address = ProviderAddress::parse_source(source)?;
        Ok(match source.split('/').count() {
            3 => address,
            _ => ProviderAddress { host: self.registry().into(), ..address },
        })
    }

    /// Whether a file name has a suffix that modules of this dialect use, and is not hidden.
    pub fn is_module_file(self, name: &str) -> bool {
        self.reads(name, &MODULE_FILES)
    }

    fn reads(self, name: &str, suffixes: &Suffixes) -> bool {
        !name.starts_with('.')
            && suffixes.iter().any(|(terraform, opentofu)| {
                name.ends_with(terraform) || self == Dialect::OpenTofu && name.ends_with(opentofu)
            })
    }

    /// The names in a directory that are read as files of one kind. In OpenTofu, `main.tofu`
    /// replaces `main.tf`.
    pub(crate) fn select_files(self, names: &[String], suffixes: &Suffixes) -> Vec<String> {
        let present: HashSet<&str> = names.iter().map(String::as_str).collect();
        let is_replaced = |name: &str| {
            suffixes.iter().any(|(terraform, opentofu)| {
                let base = name.strip_suffix(terraform);
                base.is_some_and(|base| present.contains(&*format!("{base}{opentofu}")))
            })
        };
        names
            .iter()
            .filter(|name| self.reads(name, suffixes))
            .filter(|name| self == Dialect::Terraform || !is_replaced(name))
            .cloned()
            .collect()
    }
}

/// Whether only OpenTofu reads a file as part of a module.
fn is_tofu_file(name: &str) -> bool {
    Dialect::OpenTofu.is_module_file(name) && !Dialect::Terraform.is_module_file(name)
}
