//! A log of the calls made to a store, and its text form.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use thiserror::Error;

use crate::Method;
use values::quote::percent_decoded;

/// One call to a store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct Call {
    pub method: Method,
    /// The key, or the prefix for a call that covers many keys.
    pub target: Arc<str>,
    /// The name of the part of the program that made the call, or empty if it has none.
    pub accessor: Arc<str>,
    /// Where the caller obtained its store, as `file:line`, or empty if the caller has no name.
    pub site: Arc<str>,
}

/// A log of the calls to a store, in the order in which they started.
///
/// The text form has one line per call, with the method, target, accessor and site separated by
/// tabs. `%`, tabs and line breaks within a field are escaped as `%hh`. The text can be parsed
/// back.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The calls, oldest first.
    pub calls: Vec<Call>,
}

/// The text is not a valid log of store calls.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line} of the log is not a store request")]
pub struct AccountError {
    /// The number of the invalid line, starting at 1.
    pub line: usize,
}

impl Account {
    /// Counts the calls for each method and target that occurs more than once.
    #[must_use]
    pub fn repeats(&self) -> BTreeMap<(Method, Arc<str>), u64> {
        let mut times = self.tally(|call| (call.method, Arc::clone(&call.target)));
        times.retain(|_, times| *times > 1);
        times
    }

    /// Counts the calls for each accessor and method.
    #[must_use]
    pub fn by_accessor(&self) -> BTreeMap<(Arc<str>, Method), u64> {
        self.tally(|call| (Arc::clone(&call.accessor), call.method))
    }

    /// Counts the calls for each call site and method.
    #[must_use]
    pub fn by_site(&self) -> BTreeMap<(Arc<str>, Method), u64> {
        self.tally(|call| (Arc::clone(&call.site), call.method))
    }

    fn tally<K: Ord>(&self, of: impl Fn(&Call) -> K) -> BTreeMap<K, u64> {
        let mut tally = BTreeMap::new();
        for call in &self.calls {
            *tally.entry(of(call)).or_default() += 1;
        }
        tally
    }
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Call { method, target, accessor, site } in &self.calls {
            let [target, accessor, site] = [target, accessor, site].map(|text| escaped(text));
            writeln!(f, "{method}\t{target}\t{accessor}\t{site}")?;
        }
        Ok(())
    }
}

impl FromStr for Account {
    type Err = AccountError;

    fn from_str(log: &str) -> Result<Self, AccountError> {
        let calls = log
            .split_terminator('\n')
            .enumerate()
            .map(|(index, line)| call(line).ok_or(AccountError { line: index + 1 }));
        Ok(Self { calls: calls.collect::<Result<_, _>>()? })
    }
}

fn call(line: &str) -> Option<Call> {
    let mut parts = line.split('\t');
    let name = parts.next()?;
    let method = Method::ALL.into_iter().find(|method| method.as_str() == name)?;
    let mut text = || unescaped(parts.next()?);
    let call = Call { method, target: text()?, accessor: text()?, site: text()? };
    parts.next().is_none().then_some(call)
}

fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '%' => escaped.push_str("%25"),
            '\t' => escaped.push_str("%09"),
            '\n' => escaped.push_str("%0a"),
            '\r' => escaped.push_str("%0d"),
            other => escaped.push(other),
        }
    }
    escaped
}

/// The inverse of [`escaped`]; any other escape is rejected.
fn unescaped(text: &str) -> Option<Arc<str>> {
    percent_decoded(text).filter(|plain| escaped(plain) == text).map(Arc::from)
}
