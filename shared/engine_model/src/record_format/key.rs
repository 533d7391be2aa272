//! Keys of an estate's records.
//!
//! An address becomes one segment of a key. The bytes `a-z`, `0-9`, `.` and `-` are kept, and every
//! other byte becomes `_hh` in lower-case hexadecimal. This is reversible, and keeps addresses
//! distinct in stores that fold case or normalise Unicode. A segment longer than [`MAX_SEGMENT`]
//! bytes is truncated and ends in `~` and a digest. The record's body has the full address.

use crate::environment::identifiers::{PlanId, RunId};
use records::{Key, StoreError};
use sha2::{Digest, Sha256};
use std::fmt;
use std::sync::Arc;
use values::address::ResourceInstance;

/// The longest segment that is not truncated.
pub const MAX_SEGMENT: usize = 200;
/// How many bytes of a longer segment are kept before its digest.
const KEPT: usize = 120;

/// Encodes a text as one segment of a key.
pub fn encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len() + text.len() / 4);
    // The last position within `KEPT` bytes that does not split an escape.
    let mut boundary = 0;
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-' => encoded.push(char::from(byte)),
            _ => {
                encoded.push('_');
                for nibble in [byte >> 4, byte & 15] {
                    encoded.push(char::from_digit(u32::from(nibble), 16).unwrap_or('0'));
                }
            }
        }
        if encoded.len() <= KEPT {
            boundary = encoded.len();
        }
    }
    if encoded.len() <= MAX_SEGMENT {
        return encoded;
    }
    encoded.truncate(boundary);
    encoded.push('~');
    encoded.push_str(&hex::encode(Sha256::digest(text)));
    encoded
}

/// A decoded segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decoded {
    /// The text that was encoded.
    Text(String),
    /// The text was truncated. Only the record's body has it in full.
    Cut,
}

/// Reverses [`encode`]. Returns `None` for a segment that it cannot have produced.
pub fn decode(segment: &str) -> Option<Decoded> {
    if let Some((start, digest)) = segment.split_once('~') {
        let hexadecimal =
            digest.len() == 64 && digest.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        return (hexadecimal && start.len() <= KEPT).then_some(Decoded::Cut);
    }
    let mut bytes = Vec::with_capacity(segment.len());
    let mut rest = segment.bytes();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'_' => {
                let digit = |b: Option<u8>| char::from(b?).to_digit(16);
                u8::try_from(digit(rest.next())? * 16 + digit(rest.next())?).ok()?
            }
            b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-' => byte,
            _ => return None,
        });
    }
    let text = String::from_utf8(bytes).ok()?;
    // Accept only the canonical spelling: `a`, but not `_61`.
    (encode(&text) == segment).then_some(Decoded::Text(text))
}

/// The name of an estate.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct EstateName(Arc<str>);

/// An invalid estate name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid estate name {name:?}: {reason}. Choose a name such as \"production\" or \"team-network\""
)]
pub struct EstateNameError {
    pub name: String,
    /// The rule that it breaks.
    pub reason: &'static str,
}

impl EstateName {
    /// Checks a name: one to a hundred bytes, no control characters, neither `.` nor `..`.
    ///
    /// # Errors
    /// If the name breaks one of these rules.
    pub fn new(name: &str) -> Result<EstateName, EstateNameError> {
        let reason = match name {
            "" => "it is empty",
            "." | ".." => "it would be interpreted as a directory path",
            _ if name.len() > 100 => "it is longer than 100 bytes",
            _ if name.chars().any(char::is_control) => "it contains a control character",
            _ => return Ok(EstateName(name.into())),
        };
        Err(EstateNameError { name: name.into(), reason })
    }
    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for EstateName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
impl fmt::Debug for EstateName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// Builds the keys of one estate's records.
#[derive(Clone, Debug)]
pub struct EstateKeys {
    root: String,
}

/// The kind of record that a key holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyKind {
    /// A resource instance.
    Instance,
    /// A root output.
    Output,
    /// The check results.
    Checks,
    /// A result that could not be written to its instance's record.
    Stray,
}

impl EstateKeys {
    /// Keys below `prefix`, which may be empty and may have several segments.
    ///
    /// # Errors
    /// If the prefix is not a valid start of a key.
    pub fn new(prefix: &str, estate: &EstateName) -> Result<EstateKeys, StoreError> {
        let prefix = prefix.trim_end_matches('/');
        let name = encode(estate.as_str());
        let root = match prefix {
            "" => Key::new(name)?,
            _ => Key::new(prefix)?.join(&name)?,
        };
        Ok(EstateKeys { root: root.as_str().to_owned() })
    }
    /// The key of the header, which has the lineage, the serial and the transactions under way.
    ///
    /// # Errors
    /// If the key would be too long for a store.
    pub fn estate(&self) -> Result<Key, StoreError> {
        Key::new(format!("{}/estate", self.root))
    }
    /// The key that authenticates plans, in a shared store.
    pub fn plan_key(&self) -> Result<Key, StoreError> {
        Key::new(format!("{}/key", self.root))
    }
    /// One resource instance.
    ///
    /// # Errors
    /// As [`EstateKeys::estate`].
    pub fn instance(&self, address: &ResourceInstance) -> Result<Key, StoreError> {
        Key::new(format!("{}/r/i/{}", self.root, encode(&address.to_string())))
    }
    /// One root output.
    ///
    /// # Errors
    /// As [`EstateKeys::estate`].
    pub fn output(&self, name: &str) -> Result<Key, StoreError> {
        Key::new(format!("{}/r/o/{}", self.root, encode(name)))
    }
    /// The check results of the last apply.
    ///
    /// # Errors
    /// As [`EstateKeys::estate`].
    pub fn checks(&self) -> Result<Key, StoreError> {
        Key::new(format!("{}/r/c/results", self.root))
    }
    /// A run's result that could not be written to its instance's record.
    pub fn stray(&self, address: &ResourceInstance, run: &RunId) -> Result<Key, StoreError> {
        Key::new(self.strays(address) + &encode(run.as_str()))
    }
    /// The transaction of a plan.
    ///
    /// # Errors
    /// As [`EstateKeys::estate`].
    pub fn transaction(&self, plan: &PlanId) -> Result<Key, StoreError> {
        Key::new(format!("{}/t/{}", self.root, encode(plan.as_str())))
    }
    /// The prefix of the turns.
    pub fn turns(&self) -> String {
        format!("{}/u/", self.root)
    }
    /// The holder of the turn with this [name](crate::turns::Turn::name).
    pub fn turn(&self, name: &str) -> Result<Key, StoreError> {
        Key::new(format!("{}/u/{name}", self.root))
    }
    /// The journal of one attempt of a run.
    ///
    /// # Errors
    /// As [`EstateKeys::estate`].
    pub fn journal(&self, run: &RunId, attempt: u32) -> Result<Key, StoreError> {
        Key::new(format!("{}/j/{}/{attempt}", self.root, encode(run.as_str())))
    }
    /// The prefix of the entries of the history.
    pub fn history(&self) -> String {
        format!("{}/h/", self.root)
    }
    /// One entry of the history. Keys sort by number.
    pub fn history_entry(&self, number: u64) -> Result<Key, StoreError> {
        Key::new(format!("{}/h/{number:012}", self.root))
    }
    /// A workspace's entry in this estate's list.
    ///
    /// # Errors
    /// As [`EstateKeys::estate`].
    pub fn workspace(&self, name: &str) -> Result<Key, StoreError> {
        Key::new(format!("{}/w/{}", self.root, encode(name)))
    }
    /// The prefix of the workspaces' entries.
    pub fn workspaces(&self) -> String {
        format!("{}/w/", self.root)
    }
    /// The cache of all record bodies.
    ///
    /// # Errors
    /// As [`EstateKeys::estate`].
    pub fn snapshot(&self) -> Result<Key, StoreError> {
        Key::new(format!("{}/snapshot", self.root))
    }
    /// The artifact that says which instances last planned clean.
    pub fn clean_index(&self) -> Result<Key, StoreError> {
        Key::new(format!("{}/clean", self.root))
    }
    /// The prefix of instances, outputs, check results, and results that were stored separately
    /// after a write conflict.
    pub fn records(&self) -> String {
        format!("{}/r/", self.root)
    }
    /// The prefix of the root outputs.
    pub fn outputs(&self) -> String {
        format!("{}/r/o/", self.root)
    }
    /// The prefix of all keys of the estate.
    pub fn all(&self) -> String {
        format!("{}/", self.root)
    }
    /// Translates a key of the estate `from` into the corresponding key of this one.
    ///
    /// # Errors
    /// If the key becomes too long.
    pub fn relocate(&self, from: &EstateKeys, key: &Key) -> Result<Key, StoreError> {
        let rest = key.as_str().strip_prefix(&from.root).unwrap_or_default();
        Key::new(format!("{}{rest}", self.root))
    }
    /// The prefix of all strays: results that were stored separately because another run had
    /// changed their record.
    pub fn all_strays(&self) -> String {
        format!("{}/r/s/", self.root)
    }
    /// The prefix of an instance's strays. The folder is a digest, because an IAM pattern for the
    /// names of estates also matches every folder below them.
    pub fn strays(&self, address: &ResourceInstance) -> String {
        format!("{}{}/", self.all_strays(), hex::encode(Sha256::digest(address.to_string())))
    }
    /// The prefix of the journals.
    pub fn journals(&self) -> String {
        format!("{}/j/", self.root)
    }
    /// The prefix of the transactions.
    pub fn transactions(&self) -> String {
        format!("{}/t/", self.root)
    }
    /// The kind of a key under [`EstateKeys::records`], or `None` if the key is not part of the
    /// layout.
    pub fn kind(&self, key: &Key) -> Option<KeyKind> {
        let rest = key.as_str().strip_prefix(&self.root)?.strip_prefix("/r/")?;
        let (kind, name) = rest.split_once('/')?;
        match (kind, name.contains('/')) {
            ("i", false) => Some(KeyKind::Instance),
            ("o", false) => Some(KeyKind::Output),
            ("c", false) if name == "results" => Some(KeyKind::Checks),
            ("s", true) => Some(KeyKind::Stray),
            _ => None,
        }
    }
}
