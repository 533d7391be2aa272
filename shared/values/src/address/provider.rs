use super::{InstanceKey, ModulePath};
use std::fmt;
use std::sync::Arc;

/// A provider: `registry.terraform.io/hashicorp/aws`.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ProviderAddress {
    /// Host of its registry.
    pub host: Arc<str>,
    /// The namespace in that registry, such as `hashicorp`.
    pub namespace: Arc<str>,
    /// The provider type, such as `aws`. It is also the default local name.
    pub ty: Arc<str>,
}

/// One configuration of a provider, in the module that declares it:
/// `provider["registry.terraform.io/hashicorp/aws"].west`.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ProviderConfigAddress {
    /// The module that declares it.
    pub module: ModulePath,
    pub provider: ProviderAddress,
    /// The alias, if the block has one. For an instance of a block with `for_each` it ends in the
    /// key: `by_region["west"]`.
    pub alias: Option<Arc<str>>,
}

impl ProviderAddress {
    /// The host that is used if a source does not name one.
    pub const DEFAULT_HOST: &str = "registry.terraform.io";
    /// OpenTofu's default host.
    pub const OPENTOFU_HOST: &str = "registry.opentofu.org";

    /// The same provider in the other public registry; `None` if it is in neither.
    pub fn in_other_registry(&self) -> Option<ProviderAddress> {
        let host = match &*self.host {
            Self::DEFAULT_HOST => Self::OPENTOFU_HOST,
            Self::OPENTOFU_HOST => Self::DEFAULT_HOST,
            _ => return None,
        };
        Some(ProviderAddress { host: host.into(), ..self.clone() })
    }

    /// The provider that ships with Terraform: `terraform.io/builtin/terraform`.
    pub fn builtin() -> ProviderAddress {
        ProviderAddress {
            host: "terraform.io".into(),
            namespace: "builtin".into(),
            ty: "terraform".into(),
        }
    }
    /// The provider that a local name refers to if it has no `required_providers` entry:
    /// `registry.terraform.io/hashicorp/NAME`, or the builtin provider for `terraform`.
    pub fn implied(local_name: &str) -> ProviderAddress {
        if local_name == "terraform" {
            return ProviderAddress::builtin();
        }
        ProviderAddress {
            host: Self::DEFAULT_HOST.into(),
            namespace: "hashicorp".into(),
            ty: local_name.into(),
        }
    }
    /// Whether it is built in and has no binary.
    pub fn is_builtin(&self) -> bool {
        &*self.host == "terraform.io" && &*self.namespace == "builtin"
    }
    /// Formats the address as Terraform displays it, omitting the default host.
    pub fn for_display(&self) -> String {
        if &*self.host == Self::DEFAULT_HOST {
            format!("{}/{}", self.namespace, self.ty)
        } else {
            self.to_string()
        }
    }
}

impl ProviderConfigAddress {
    /// The address of one instance of a block with `for_each`. Such a block always has an alias.
    #[must_use]
    pub fn with_key(&self, key: Arc<str>) -> ProviderConfigAddress {
        let block = self.without_key();
        let alias = block.alias.map(|alias| format!("{alias}{}", InstanceKey::String(key)).into());
        ProviderConfigAddress { alias, ..block }
    }

    /// Whether this names one instance of a block with `for_each`.
    pub fn has_key(&self) -> bool {
        self.alias.as_deref().is_some_and(|alias| alias.contains('['))
    }

    /// The address of the `provider` block, without the instance key.
    #[must_use]
    pub fn without_key(&self) -> ProviderConfigAddress {
        match self.alias.as_deref().and_then(|alias| alias.split_once('[')) {
            Some((alias, _)) => ProviderConfigAddress { alias: Some(alias.into()), ..self.clone() },
            None => self.clone(),
        }
    }
}

impl fmt::Display for ProviderAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.host, self.namespace, self.ty)
    }
}
impl fmt::Display for ProviderConfigAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.module.is_root() {
            write!(f, "{}.", self.module)?;
        }
        write!(f, "provider[\"{}\"]", self.provider)?;
        if let Some(alias) = &self.alias {
            write!(f, ".{alias}")?;
        }
        Ok(())
    }
}
impl fmt::Debug for ProviderAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
impl fmt::Debug for ProviderConfigAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
