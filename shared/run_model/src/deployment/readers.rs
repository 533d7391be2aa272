//! The estates that are listed as readers of another estate's outputs.

use super::Deployment;
use crate::toml_text;
use engine_model::record_format::key::EstateName;
use values::wildcard::matches;

impl Deployment {
    fn readers(&self, upstream: &EstateName) -> &[String] {
        self.estates.get(upstream.as_str()).map_or(&[], |estate| &estate.readers)
    }

    pub fn lists_reader(&self, upstream: &EstateName, reader: &EstateName) -> bool {
        self.readers(upstream).iter().any(|pattern| matches(pattern, reader.as_str()))
    }

    /// The lines of `deployment.toml` that add a reader and keep the present ones.
    pub fn lines_for_reader(&self, upstream: &EstateName, reader: &EstateName) -> String {
        let mut readers = self.readers(upstream).to_vec();
        readers.push(reader.to_string());
        let key = toml_text::key(upstream.as_str());
        format!("  [estates.{key}]\n  readers = {readers:?}")
    }
}
