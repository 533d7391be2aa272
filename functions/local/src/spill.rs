//! Saves a provider's result to a local file, as a last resort if the store write failed.

use crate::whole_file::{self, Readers};
use engine_model::record_format::key::{MAX_SEGMENT, encode};
use engine_transaction::transaction::Spill;
use language::files::own::UNRECORDED;
use records::Key;
use std::io;
use std::path::PathBuf;

/// Writes each result to a file in this folder. Only the owner may read the files.
pub(crate) struct SpillFolder(pub(crate) PathBuf);

impl Spill for SpillFolder {
    fn keep(&self, key: &Key, body: &[u8]) -> io::Result<String> {
        let spelled = key.as_str().replace('/', "+");
        // File names are limited to 255 bytes. A shortened name includes a digest, so that
        // different keys never share a file.
        let name = if spelled.len() <= MAX_SEGMENT { spelled } else { encode(key.as_str()) };
        // An earlier file may be the only trace of another object.
        let mut path = self.0.join(format!("{UNRECORDED}{name}.json"));
        let mut number = 1;
        while path.exists() {
            number += 1;
            path = self.0.join(format!("{UNRECORDED}{name}.{number}.json"));
        }
        whole_file::write(&path, body, Readers::Owner)?;
        Ok(path.display().to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::SpillFolder;
    use engine_transaction::transaction::Spill;
    use records::Key;

    #[test]
    fn results_of_the_longest_keys_are_kept_and_not_under_one_name() {
        let folder = tempfile::tempdir().unwrap();
        let spill = SpillFolder(folder.path().to_owned());
        let keep = |last: &str| {
            let estate = "e".repeat(200);
            let address = "a".repeat(199);
            let key = Key::new(format!("{estate}/r/i/{address}{last}")).unwrap();
            spill.keep(&key, last.as_bytes()).unwrap()
        };
        let first = keep("1");
        let other = keep("2");
        assert_ne!(keep("1"), first);
        assert_eq!(std::fs::read(first).unwrap(), b"1");
        assert_eq!(std::fs::read(other).unwrap(), b"2");
    }
}
