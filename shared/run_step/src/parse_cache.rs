//! Remembers the last parse of a settings file. Such a file lists every estate, and a run needs it
//! dozens of times.

use std::sync::{Mutex, PoisonError};

/// One text and its parse. Callers still read the file, so they notice a change.
#[derive(Default)]
pub struct ParseCache<T>(Mutex<Option<(String, T)>>);

impl<T: Clone> ParseCache<T> {
    pub const fn new() -> ParseCache<T> {
        ParseCache(Mutex::new(None))
    }

    pub(crate) fn get(&self, text: &str) -> Option<T> {
        let last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        last.as_ref()
            .filter(|(cached_text, _)| cached_text == text)
            .map(|(_, parsed)| parsed.clone())
    }

    /// `parsed` must depend on nothing but `text`.
    pub(crate) fn set(&self, text: &str, parsed: &T) {
        let entry = (text.to_owned(), parsed.clone());
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(entry);
    }

    /// Errors are not remembered.
    pub fn get_or_parse<E>(
        &self,
        text: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<T, E> {
        match self.get(text) {
            Some(parsed) => Ok(parsed),
            None => parse(text).inspect(|parsed| self.set(text, parsed)),
        }
    }
}
