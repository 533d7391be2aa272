//! The dialect that an estate's configuration is read in.

use super::{EstateHeader, EstateReading};
use engine_model::record_format::body::fields::DIALECT;
use engine_model::source::DialectChoice;
use language::Dialect;

impl EstateHeader {
    /// The dialect that a migration or an apply has stored.
    pub fn dialect(&self) -> Option<Dialect> {
        DIALECT.read(&self.unknown)
    }

    pub(crate) fn choose_dialect(&mut self, choice: DialectChoice) {
        let dialect = choice.over(self.dialect());
        DIALECT.write(&mut self.unknown, Some(&dialect));
    }
}

impl EstateReading {
    /// The stored dialect. Until a migration or an apply has stored one, it is the one that the
    /// objects show, if any.
    pub fn dialect(&self) -> Option<Dialect> {
        let stored = self.header.as_ref().and_then(EstateHeader::dialect);
        stored.or_else(|| self.state.evident_dialect())
    }
}
