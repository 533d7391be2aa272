//! Keeps compiled patterns. Loops mostly reuse the same ones, and compiling costs more than
//! matching.

use super::program::Program;
use super::syntax::{PatternError, parse};
use lru::LruCache;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

/// Enough for about ten thousand ordinary patterns.
const MAX_BYTES: usize = 32 << 20;

static CACHE: LazyLock<Mutex<Cache>> =
    LazyLock::new(|| Mutex::new(Cache { programs: LruCache::unbounded(), bytes: 0 }));

struct Cache {
    programs: LruCache<String, Arc<Program>>,
    bytes: usize,
}

impl Cache {
    /// Adds a program, and evicts the least recently used ones until it fits.
    fn insert(&mut self, pattern: &str, program: &Arc<Program>) {
        let bytes = pattern.len() + program.bytes();
        if bytes <= MAX_BYTES && self.programs.put(pattern.to_owned(), program.clone()).is_none() {
            self.bytes += bytes;
        }
        while self.bytes > MAX_BYTES
            && let Some((pattern, program)) = self.programs.pop_lru()
        {
            self.bytes -= pattern.len() + program.bytes();
        }
    }
}

pub(super) fn compiled(pattern: &str) -> Result<Arc<Program>, PatternError> {
    let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(program) = cache().programs.get(pattern) {
        return Ok(program.clone());
    }
    let program = Arc::new(Program::new(parse(pattern)?)?);
    cache().insert(pattern, &program);
    Ok(program)
}
