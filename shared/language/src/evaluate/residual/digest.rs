//! Digests of values and residuals. They are stored in saved plans, so the encoding must not
//! change.

use std::cell::RefCell;
use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use sha2::{Digest as _, Sha256};
use values::{Kind, Value};

use super::Residual;
use crate::syntax::ast::with_stack;

/// A SHA-256 digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest(pub [u8; 32]);

impl Digest {
    pub(super) const ZERO: Digest = Digest([0; 32]);

    /// The digest of a text and a sequence of other digests.
    pub fn new(text: &str, parts: impl IntoIterator<Item = Digest>) -> Digest {
        let mut hash = Sha256::new();
        hash.update((text.len() as u64).to_be_bytes());
        hash.update(text);
        for part in parts {
            hash.update(part.0);
        }
        Digest(hash.finalize().into())
    }
}

/// Whether digests depend on sensitive values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrets {
    /// Sensitive values are hashed like any other.
    Included,
    /// All sensitive values have the same digest.
    Ignored,
}

/// Computes digests of values. Types and marks do not affect them.
pub struct Digester {
    secrets: Secrets,
    /// Directories that differ between machines, each with the placeholder for it.
    directories: Vec<(String, &'static str)>,
    /// Cached digests, keyed by the memory address of a collection's elements. Holding the value
    /// keeps that address from being reused.
    collections: RefCell<HashMap<usize, (Value, Digest)>>,
}

impl Digester {
    /// Paths below the given directories get the same digest wherever those are.
    pub fn new(
        secrets: Secrets,
        working: Option<&Path>,
        starting: Option<&Path>,
        home: Option<&Path>,
    ) -> Digester {
        let directories = [(working, "\0cwd"), (starting, "\0start"), (home, "\0home")]
            .into_iter()
            .filter_map(|(directory, placeholder)| {
                let directory =
                    directory.filter(|path| path.is_absolute() && path.parent().is_some())?;
                Some((directory.to_str()?.to_owned(), placeholder))
            });
        Digester { secrets, directories: directories.collect(), collections: RefCell::default() }
    }

    /// Whether the value is a secret that digests ignore.
    pub fn hides(&self, value: &Value) -> bool {
        self.secrets == Secrets::Ignored && value.marks().is_sensitive()
    }

    /// The digest of both the known and the unknown parts.
    pub fn digest(&self, residual: &Residual) -> Digest {
        if self.hides(&residual.value) {
            self.value(&residual.value)
        } else {
            Digest::new("", [self.value(&residual.value), residual.pending.digest])
        }
    }

    /// The digest of a value. All unknown values have the same digest.
    pub fn value(&self, value: &Value) -> Digest {
        let primitive = |tag: &str, text: &str| Digest::new(tag, [Digest::new(text, [])]);
        match value.kind() {
            _ if self.hides(value) => Digest::new("secret", []),
            Kind::Null(_) => Digest::new("null", []),
            Kind::Unknown(..) => Digest::new("unknown", []),
            Kind::Bool(value) => primitive("bool", &value.to_string()),
            Kind::Number(number) => primitive("number", &number.to_string()),
            Kind::String(text) => primitive("string", &self.portable(text)),
            Kind::List(_, items) | Kind::Set(_, items) | Kind::Tuple(items) => {
                self.collection(Arc::as_ptr(items).addr(), value, || {
                    Digest::new("sequence", items.iter().map(|item| self.value(item)))
                })
            }
            Kind::Map(_, members) | Kind::Object(members) => {
                self.collection(Arc::as_ptr(members).addr(), value, || {
                    let member_digests = members
                        .iter()
                        .map(|(name, member)| Digest::new(name, [self.value(member)]));
                    Digest::new("mapping", member_digests)
                })
            }
        }
    }

    fn collection(&self, address: usize, value: &Value, digest: impl FnOnce() -> Digest) -> Digest {
        if let Some((_, digest)) = self.collections.borrow().get(&address) {
            return *digest;
        }
        let digest = with_stack(digest);
        self.collections.borrow_mut().insert(address, (value.clone(), digest));
        digest
    }

    /// Replaces the working and home directories in a text with placeholders, so that its digest is
    /// the same on every machine.
    fn portable(&self, text: &str) -> String {
        self.directories.iter().fold(text.to_owned(), |text, (path, placeholder)| {
            let mut pieces = text.split(path.as_str());
            let first = pieces.next().unwrap_or_default().to_owned();
            pieces.fold(first, |before, after| {
                let is_name = |c: char| c.is_alphanumeric() || "._-".contains(c);
                // Match only whole paths: `/work` must not be replaced in `/dev/work` or
                // `/workspace`.
                let is_part = before.ends_with(is_name) || after.starts_with(is_name);
                before + if is_part { path.as_str() } else { placeholder } + after
            })
        })
    }
}
