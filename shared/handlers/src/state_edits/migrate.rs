//! Converts a Terraform state file into records.

use crate::contract;
use backends::RunError;
use backends::state_content::parse;
use backends::stores::ContractTerms;
use engine_model::environment::identifiers::Principal;
use engine_model::source::DialectChoice;
use engine_model::state::State;
use engine_model::state_file;
use engine_transaction::estate::Estate;
use language::Dialect;
use language::diagnostics::Diagnostic;

/// A request to migrate a state file into an estate.
pub struct Migration<'a> {
    /// The file's content.
    pub file: &'a [u8],
    /// The file's name, for messages and for the estate's record.
    pub name: &'a str,
    /// The estate that receives the records.
    pub to: &'a Estate,
    /// The dialect of the configuration that the state belongs to.
    pub dialect: DialectChoice,
    /// The settings that the store must have.
    pub terms: Option<&'a ContractTerms>,
}

/// The result of a [`Migration`].
#[derive(Debug)]
pub struct TakenOver {
    /// The number of records. `None` if this state was already migrated.
    pub records: Option<usize>,
    /// Warnings about the store's contract, and about a state of a newer release.
    pub warnings: Vec<Diagnostic>,
}

#[derive(serde::Deserialize)]
struct Writer {
    terraform_version: String,
}

impl Migration<'_> {
    /// Records everything in the file. If it is interrupted, the estate stays sealed (unusable),
    /// and repeating the call starts again.
    ///
    /// # Errors
    /// If any part of the file cannot be read, the store violates its contract, or the estate has
    /// other records.
    pub async fn run(&self, principal: &Principal) -> Result<TakenOver, RunError> {
        let read = |source| RunError::StateFile { file: self.name.to_owned(), source };
        let (state, foreign) = state_file::read_whole(self.file).map_err(read)?;
        let mut warnings = contract::assert(self.terms).await?;
        let records = self.to.take_over(&state, &foreign, self.name, principal).await?;
        if records.is_some() {
            warnings.extend(foreign.warning(self.name));
        }
        if let Some(Writer { terraform_version }) = parse(self.file) {
            if records.is_some() {
                warnings.extend(gzip_warning(&state, &terraform_version));
            }
            let dialect = match self.dialect {
                DialectChoice::Set(_) => self.dialect,
                assumed => DialectChoice::Assumed(assumed.over(state.evident_dialect())),
            };
            self.to.record_writer(dialect, &terraform_version).await?;
        }
        Ok(TakenOver { records, warnings })
    }
}

/// Warns if OpenTofu 1.13 or later wrote the state. A state names its writer's version, and only
/// the providers' registry shows which tool that was.
fn gzip_warning(state: &State, version: &str) -> Option<Diagnostic> {
    let mut numbers = version.split('.').map(|number| number.parse::<u32>().ok());
    let release = (numbers.next()??, numbers.next()??);
    if state.evident_dialect() != Some(Dialect::OpenTofu) || release < (1, 13) {
        return None;
    }
    let detail = format!(
        "OpenTofu {version} wrote this state. Plumbline's base64gzip returns the bytes of OpenTofu \
         1.12, which differ from those of later releases for the same text. If the configuration \
         uses that function, the next plan updates or replaces the objects that have its result. \
         To keep them, add the argument to ignore_changes."
    );
    Some(Diagnostic::warning("The results of base64gzip will change", detail))
}
