//! Shared code of the commands that edit records: opening the estate, backups and reporting.

use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::reporter::to_stderr;
use crate::session::Session;
use crate::whole_file::{self, Readers};
use crate::{prompt, waiting};
use backends::RunError;
use backends::git::checked_out_commit;
use backends::state_comparison::state_as_file;
use backends::stores::ContractTerms;
use engine_model::target::Target;
use engine_transaction::estate::Estate;
use handlers::state_edits::edit::{Edited, Editor};
use language::diagnostics::Diagnostic;
use records::Opening;
use values::address::AddressError;
use values::remedy::PLUMB;
use views::product::TERRAFORM_VERSION;

/// An estate whose records are to be edited.
pub(super) struct Editable {
    pub(super) estate: Estate,
    contract: Option<ContractTerms>,
    terms: engine_model::transaction_config::TransactionConfig,
}

impl Editable {
    /// Opens the estate for editing.
    ///
    /// # Errors
    /// If the estate has no records, or its store cannot be opened.
    pub(super) async fn open(session: &Session) -> Result<Editable, Failure> {
        Editable::find(session).await?.ok_or_else(no_records)
    }

    /// Like [`Editable::open`], but returns `None` if the estate has no records.
    ///
    /// # Errors
    /// If its store cannot be opened.
    pub(super) async fn find(session: &Session) -> Result<Option<Editable>, Failure> {
        session.require_migrated().await?;
        let editable = Editable::find_unchecked(session).await?;
        if let Some(editable) = &editable {
            waiting::wait_for_all(session, &editable.estate).await?;
        }
        Ok(editable)
    }

    /// Like [`Editable::open`], but does not check Terraform's state, because a stuck transaction
    /// must always be releasable.
    ///
    /// # Errors
    /// As [`Editable::open`].
    pub(super) async fn open_unchecked(session: &Session) -> Result<Editable, Failure> {
        Editable::find_unchecked(session).await?.ok_or_else(no_records)
    }

    async fn find_unchecked(session: &Session) -> Result<Option<Editable>, Failure> {
        let Some((estate, contract)) = session.estate(Opening::Existing).await? else {
            return Ok(None);
        };
        let header = estate.known_header().await.map_err(RunError::from)?;
        let terms = session.project()?.project.terms();
        let estate = estate.with_commit(checked_out_commit(&session.directory.path));
        Ok(header.map(|_| Editable { estate, contract, terms }))
    }

    pub(super) fn editor(&self, session: &Session) -> Editor<'_> {
        Editor {
            estate: &self.estate,
            contract: self.contract.as_ref(),
            terms: self.terms,
            principal: session.principal(),
        }
    }

    /// Saves the records as a Terraform state file, if `-backup` names one.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(super) async fn back_up(&self, session: &Session, flags: &Flags) -> Result<(), Failure> {
        let Some(name) = flags.value("backup").filter(|name| *name != "-") else { return Ok(()) };
        // A repeated command must not replace the backup from before its first attempt.
        let header = self.estate.known_header().await.map_err(RunError::from)?;
        if header.is_some_and(|header| !header.unfinished_edits().is_empty()) {
            to_stderr(&format!(
                "Note: {name} is not written, because an earlier edit has not finished.\n"
            ));
            return Ok(());
        }
        let text = state_as_file(&self.estate, TERRAFORM_VERSION).await?;
        let path = session.directory.path.join(name);
        whole_file::write(&path, &text, Readers::Owner).map_err(|error| {
            let detail = format!("{name}: {error}. Nothing was changed.");
            Failure::error("Failed to write the state backup", detail)
        })
    }
}

/// Reports an edit's errors. Returns its result, and whether all of it was recorded.
pub(super) fn report<T>(session: &Session, edited: Edited<T>) -> (T, bool) {
    let complete = edited.errors.is_empty();
    let errors = edited.errors.into_iter();
    session.reporter.report(errors.map(|error| Diagnostic::error(error.summary, error.detail)));
    (edited.told, complete)
}

/// Asks for approval, unless `-auto-approve` is given.
pub(super) async fn approved(session: &Session, flags: &Flags) -> Result<bool, Failure> {
    answers_yes(session, flags, "Do you want to make these changes?").await
}

/// Like [`approved`], with another question.
pub(super) async fn answers_yes(
    session: &Session,
    flags: &Flags,
    question: &str,
) -> Result<bool, Failure> {
    if flags.switch("auto-approve", false) {
        return Ok(true);
    }
    let title = format!("\n{question}");
    let description = "Only 'yes' will be accepted to continue.";
    let answer =
        prompt::ask(&session.stop, session.reporter.messages, title, description.into()).await;
    let answer = answer.map_err(|error| {
        let detail = format!("Could not read the answer: {error}. Nothing was changed. To skip the prompt, use -auto-approve.");
        Failure::error("Error asking for approval", detail)
    })?;
    Ok(answer == "yes")
}

/// Parses the address of a module, resource or instance from the command line.
///
/// # Errors
/// If the address is invalid.
pub(super) fn target(text: &str) -> Result<Target, Failure> {
    text.parse().map_err(|error: AddressError| {
        UsageError::other("Invalid address", format!("{text}: {}.", error.reason)).into()
    })
}

pub(super) fn no_records() -> Failure {
    Failure::error(
        "No state file was found!",
        format!(
            "State management commands require records. This estate has none yet: run this command in a directory where \"{PLUMB} apply\" has been run."
        ),
    )
}
