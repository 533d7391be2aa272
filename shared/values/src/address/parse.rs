use super::{
    AbsoluteResource, Action, ActionInstance, ConfigResource, InstanceKey, ModuleInstance,
    ModulePath, ProviderAddress, ProviderConfigAddress, Resource, ResourceInstance, ResourceMode,
    Spelling, WrittenInstance,
};
use std::str::FromStr;
use std::sync::Arc;

/// The text is not a valid address.
#[derive(Debug, Clone, thiserror::Error, PartialEq)]
#[error("invalid address {text:?}: {reason}")]
pub struct AddressError {
    /// The text that was parsed.
    pub text: String,
    pub reason: String,
}

/// A reader of traversals: names, `.`, `[0]`, `["key"]`.
struct Scanner<'a> {
    rest: &'a str,
}

type Scan<T> = Result<T, String>;

impl<'a> Scanner<'a> {
    fn new(text: &'a str) -> Scanner<'a> {
        Scanner { rest: text.trim() }
    }
    fn take(&mut self, c: char) -> bool {
        match self.rest.strip_prefix(c) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }
    fn peek_name(&self) -> Option<&'a str> {
        let mut end = 0;
        for (i, c) in self.rest.char_indices() {
            let part = c == '_' || c.is_alphabetic() || i > 0 && (c == '-' || c.is_numeric());
            if !part {
                break;
            }
            end = i + c.len_utf8();
        }
        (end > 0).then(|| &self.rest[..end])
    }
    fn name(&mut self, description: &str) -> Scan<&'a str> {
        let name = self.peek_name().ok_or_else(|| {
            if self.rest.is_empty() {
                format!("expected {description}")
            } else {
                format!("expected {description} at {:?}", self.rest)
            }
        })?;
        self.rest = &self.rest[name.len()..];
        Ok(name)
    }
    fn dot(&mut self, before: &str) -> Scan<()> {
        if self.take('.') {
            Ok(())
        } else if self.rest.is_empty() {
            Err(format!("expected {before}, but the address ends"))
        } else {
            Err(format!("expected a dot and {before} at {:?}", self.rest))
        }
    }
    /// Reads the quoted string in `["…"]`. The opening bracket has already been consumed.
    fn quoted(&mut self) -> Scan<String> {
        let mut out = String::new();
        let mut chars = self.rest.char_indices();
        if chars.next().is_none_or(|(_, c)| c != '"') {
            return Err("expected a quoted key".into());
        }
        while let Some((at, c)) = chars.next() {
            match c {
                '"' => {
                    self.rest = &self.rest[at + 1..];
                    return Ok(out);
                }
                '\\' => out.push(escape(&mut chars)?),
                '\n' => return Err("a key must not span lines".into()),
                '$' | '%' => {
                    let mut ahead = chars.clone();
                    match (ahead.next().map(|c| c.1), ahead.next().map(|c| c.1)) {
                        (Some('{'), _) => {
                            return Err("a key must not be a template".into());
                        }
                        (Some(second), Some('{')) if second == c => chars = ahead,
                        _ => {
                            out.push(c);
                            continue;
                        }
                    }
                    out.push(c);
                    out.push('{');
                }
                c => out.push(c),
            }
        }
        Err("a key's closing quote is missing".into())
    }
    fn key(&mut self) -> Scan<InstanceKey> {
        if !self.take('[') {
            return Ok(InstanceKey::None);
        }
        let key = if self.rest.starts_with('"') {
            let text = self.quoted()?;
            InstanceKey::String(text.into())
        } else {
            let end = self.rest.find(']').ok_or("a closing bracket is missing")?;
            let digits = self.rest[..end].trim();
            let index = if digits.starts_with('+') { None } else { digits.parse::<u64>().ok() };
            self.rest = &self.rest[end..];
            InstanceKey::Int(index.ok_or_else(|| {
                format!("an instance key must be a whole number or a quoted string, not {digits}")
            })?)
        };
        if self.take(']') { Ok(key) } else { Err("a closing bracket is missing".into()) }
    }
    fn end(&self) -> Scan<()> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(format!("unexpected text after the address: {:?}", self.rest))
        }
    }

    /// Reads any number of `module.a["k"].` prefixes and leaves the rest of the input.
    fn modules(&mut self) -> Scan<ModuleInstance> {
        let mut steps = Vec::new();
        while self.peek_name() == Some("module") {
            self.name("a module")?;
            self.dot("a module name")?;
            let name = self.name("a module name")?.into();
            steps.push(super::ModuleStep { name, key: self.key()? });
            if !self.rest.is_empty() {
                self.dot("a resource or module")?;
                if self.rest.is_empty() {
                    return Err("it ends in a dot".into());
                }
            }
        }
        Ok(ModuleInstance(steps.into()))
    }
    fn resource(&mut self) -> Scan<Resource> {
        Ok(self.written_resource()?.0)
    }
    /// Reads a resource, and whether its address starts with a keyword such as `resource`.
    fn written_resource(&mut self) -> Scan<(Resource, Spelling)> {
        let first = self.name("a resource type")?;
        let mode = match first {
            "resource" => Some(ResourceMode::Managed),
            "data" => Some(ResourceMode::Data),
            "ephemeral" => Some(ResourceMode::Ephemeral),
            _ => None,
        };
        let ty = match mode {
            Some(_) => {
                self.dot("a resource type")?;
                self.name("a resource type")?
            }
            None => first,
        };
        self.dot("a resource name")?;
        let name = self.name("a resource name")?;
        let spelling = if mode.is_some() { Spelling::Keyword } else { Spelling::Short };
        let mode = mode.unwrap_or(ResourceMode::Managed);
        Ok((Resource { mode, ty: ty.into(), name: name.into() }, spelling))
    }
}

fn escape(chars: &mut std::str::CharIndices<'_>) -> Scan<char> {
    match chars.next().map(|(_, c)| c) {
        Some('n') => Ok('\n'),
        Some('r') => Ok('\r'),
        Some('t') => Ok('\t'),
        Some('"') => Ok('"'),
        Some('\\') => Ok('\\'),
        Some('u') => code_point(chars, 4),
        Some('U') => code_point(chars, 8),
        _ => {
            Err("an escape sequence must be one of \\n, \\r, \\t, \\\", \\\\, \\uNNNN, \\UNNNNNNNN"
                .into())
        }
    }
}

fn code_point(chars: &mut std::str::CharIndices<'_>, digits: u32) -> Scan<char> {
    let mut value = 0u32;
    for _ in 0..digits {
        let digit = chars.next().and_then(|(_, c)| c.to_digit(16));
        value = value << 4 | digit.ok_or("an escape sequence needs hexadecimal digits")?;
    }
    char::from_u32(value)
        .ok_or_else(|| "an escape sequence is not a valid Unicode character".to_owned())
}

fn parse<T>(text: &str, read: impl FnOnce(&mut Scanner<'_>) -> Scan<T>) -> Result<T, AddressError> {
    let mut scanner = Scanner::new(text);
    read(&mut scanner)
        .and_then(|address| scanner.end().map(|()| address))
        .map_err(|reason| AddressError { text: text.into(), reason })
}

/// Converts to a module path. Fails if any step has an instance key.
fn without_keys(module: &ModuleInstance) -> Scan<ModulePath> {
    if module.0.iter().all(|step| step.key == InstanceKey::None) {
        Ok(module.path())
    } else {
        Err("a module instance key is not allowed here".into())
    }
}

impl FromStr for ResourceInstance {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| {
            let module = scanner.modules()?;
            let resource = scanner.resource()?;
            Ok(ResourceInstance { module, resource, key: scanner.key()? })
        })
    }
}
impl FromStr for ActionInstance {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| {
            let module = scanner.modules()?;
            if scanner.name("the keyword `action`")? != "action" {
                return Err("an action address must start with `action`".into());
            }
            scanner.dot("an action type")?;
            let ty = scanner.name("an action type")?.into();
            scanner.dot("an action name")?;
            let name = scanner.name("an action name")?.into();
            Ok(ActionInstance { module, action: Action { ty, name }, key: scanner.key()? })
        })
    }
}
impl FromStr for WrittenInstance {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| {
            let module = scanner.modules()?;
            let (resource, spelling) = scanner.written_resource()?;
            let address = ResourceInstance { module, resource, key: scanner.key()? };
            Ok(WrittenInstance { address, spelling })
        })
    }
}
impl FromStr for AbsoluteResource {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| {
            Ok(AbsoluteResource { module: scanner.modules()?, resource: scanner.resource()? })
        })
    }
}
impl FromStr for ConfigResource {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| {
            let module = without_keys(&scanner.modules()?)?;
            Ok(ConfigResource { module, resource: scanner.resource()? })
        })
    }
}
impl FromStr for Resource {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| scanner.resource())
    }
}
impl FromStr for ModuleInstance {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| scanner.modules())
    }
}
impl FromStr for ModulePath {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| without_keys(&scanner.modules()?))
    }
}

/// Parses `provider["registry.terraform.io/hashicorp/aws"].alias`, with an optional prefix such as
/// `module.a.`.
impl FromStr for ProviderConfigAddress {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Self, AddressError> {
        parse(text, |scanner| {
            let module = without_keys(&scanner.modules()?)?;
            if scanner.name("the keyword `provider`")? != "provider" {
                return Err("a provider configuration address must start with `provider`".into());
            }
            if !scanner.take('[') {
                return Err("expected the provider's address in brackets".into());
            }
            let source = scanner.quoted()?;
            if !scanner.take(']') {
                return Err("a closing bracket is missing".into());
            }
            let provider = source.parse::<ProviderAddress>().map_err(|e| e.reason)?;
            let alias = if scanner.rest.is_empty() {
                None
            } else {
                scanner.dot("an alias")?;
                Some(Arc::from(scanner.name("an alias")?))
            };
            let block = ProviderConfigAddress { module, provider, alias };
            if !scanner.take('[') {
                return Ok(block);
            }
            let key = scanner.quoted()?;
            if scanner.take(']') {
                Ok(block.with_key(key.into()))
            } else {
                Err("a closing bracket is missing".into())
            }
        })
    }
}
