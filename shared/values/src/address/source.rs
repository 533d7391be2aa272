use super::{AddressError, ProviderAddress};
use std::str::FromStr;

/// A provider source string is invalid. The messages match Terraform's.
#[derive(Debug, Clone, thiserror::Error, PartialEq)]
#[error("{detail}")]
pub struct ProviderSourceError {
    /// Title of the diagnostic.
    pub summary: &'static str,
    pub detail: String,
}

const SOURCE: &str = "Invalid provider source string";
const TYPE: &str = "Invalid provider type";
const NAMESPACE: &str = "Invalid provider namespace";
const HOST: &str = "Invalid provider source hostname";

impl ProviderAddress {
    /// Parses a `source` of `required_providers`: `aws`, `hashicorp/aws` or
    /// `registry.example.com/hashicorp/aws`. The result is in lower case.
    ///
    /// # Errors
    /// Fails if a part is missing or is not a valid name.
    pub fn parse_source(source: &str) -> Result<ProviderAddress, ProviderSourceError> {
        let fail = |summary, detail| Err(ProviderSourceError { summary, detail });
        let parts: Vec<&str> = source.split('/').collect();
        if parts.len() > 3 || parts.iter().any(|part| part.is_empty()) {
            return fail(
                SOURCE,
                "The \"source\" attribute must be in the format \"[hostname/][namespace/]name\""
                    .into(),
            );
        }
        let (host, namespace, ty) = match parts.as_slice() {
            [ty] => (None, None, *ty),
            [namespace, ty] => (None, Some(*namespace), *ty),
            [host, namespace, ty, ..] => (Some(*host), Some(*namespace), *ty),
            [] => (None, None, ""),
        };
        let ty = match normalize_type(ty) {
            Ok(ty) => ty,
            Err(reason) => {
                let detail = format!("Invalid provider type {ty:?} in source {source:?}: {reason}");
                return fail(TYPE, detail);
            }
        };
        let namespace = match namespace.unwrap_or("hashicorp") {
            // Terraform's namespace for legacy providers, which have none.
            "-" => "-".to_owned(),
            namespace_text => match normalize_namespace(namespace_text) {
                Ok(namespace) => namespace,
                Err(reason) => {
                    let detail = format!(
                        "Invalid provider namespace {namespace_text:?} in source {source:?}: {reason}"
                    );
                    return fail(NAMESPACE, detail);
                }
            },
        };
        let host = match host {
            None => Self::DEFAULT_HOST.to_owned(),
            Some(host_text) => match hostname(host_text) {
                Ok(host) => host,
                Err(reason) => {
                    let detail = format!(
                        "Invalid provider source hostname {host_text:?} in source {source:?}: {reason}"
                    );
                    return fail(HOST, detail);
                }
            },
        };
        let address = ProviderAddress {
            host: host.into(),
            namespace: namespace.into(),
            ty: ty.as_str().into(),
        };
        if let Some(rest) = ty.strip_prefix("terraform-provider-").filter(|rest| !rest.is_empty()) {
            let suggestion = ProviderAddress { ty: rest.into(), ..address };
            let detail = format!(
                "Provider source {source:?} has a type with the prefix \"terraform-provider-\", which isn't valid. Although that prefix is often used in the names of version control repositories for Terraform providers, provider source strings should not include it.\n\nDid you mean {:?}?",
                suggestion.for_display()
            );
            return fail(TYPE, detail);
        }
        if ty.starts_with("terraform-provider") {
            let detail = format!(
                "Provider source \"{address}\" has a type with the prefix \"terraform-\", which isn't allowed because it would be redundant to name a Terraform provider with that prefix. If you are the author of this provider, rename it to not include the prefix."
            );
            return fail(TYPE, detail);
        }
        Ok(address)
    }
}

/// Validates a provider's namespace and converts it to lower case.
///
/// # Errors
/// The reason why it is invalid.
pub fn normalize_namespace(text: &str) -> Result<String, &'static str> {
    let invalid = "must contain only letters, digits, dashes, and underscores, and may not use leading or trailing dashes or underscores";
    normalize_part(text, &['-', '_'], invalid)
}

/// Validates a provider's type and converts it to lower case.
fn normalize_type(text: &str) -> Result<String, &'static str> {
    let invalid =
        "must contain only letters, digits, and dashes, and may not use leading or trailing dashes";
    normalize_part(text, &['-'], invalid)
}

/// `separators` are the characters that may appear between letters and digits.
fn normalize_part(
    text: &str,
    separators: &[char],
    invalid: &'static str,
) -> Result<String, &'static str> {
    if text.contains('.') {
        return Err("dots are not allowed");
    }
    if text.contains("--") {
        return Err("cannot use multiple consecutive dashes");
    }
    let allowed = text.chars().all(|c| c.is_alphanumeric() || separators.contains(&c));
    if !allowed || text.starts_with(separators) || text.ends_with(separators) || text.is_empty() {
        return Err(invalid);
    }
    Ok(text.to_lowercase())
}

/// Validates a host name, converts it to lower case and drops the default port 443.
fn hostname(text: &str) -> Result<String, String> {
    let (name, port) = match text.split_once(':') {
        None => (text, None),
        Some((name, port)) => {
            let digits = port.bytes().all(|b| b.is_ascii_digit());
            let number = port.parse::<u16>().ok().filter(|n| *n > 0 && digits);
            (name, Some(number.ok_or_else(|| format!("{port:?} is not a port number"))?))
        }
    };
    for label in name.split('.') {
        if label.is_empty() || label.chars().count() > 63 {
            return Err("a name between dots must have 1 to 63 characters".into());
        }
        if label.starts_with('-') || label.ends_with('-') {
            return Err(format!("{label:?} begins or ends with a dash"));
        }
        if let Some(c) = label.chars().find(|c| !c.is_alphanumeric() && *c != '-') {
            return Err(format!("the character {c:?} is not allowed"));
        }
    }
    let name = name.to_lowercase();
    Ok(match port {
        None | Some(443) => name,
        Some(port) => format!("{name}:{port}"),
    })
}

/// Parses with [`ProviderAddress::parse_source`].
impl FromStr for ProviderAddress {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        ProviderAddress::parse_source(text)
            .map_err(|e| AddressError { text: text.into(), reason: e.detail })
    }
}
