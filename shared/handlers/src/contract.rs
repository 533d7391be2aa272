//! Checks that an estate's store has the required settings (its contract). The check runs when the
//! estate is first used, and before every apply.

use backends::RunError;
use backends::stores::ContractTerms;
use engine_transaction::estate::{Estate, EstateError, EstateHeader};
use language::diagnostics::Diagnostic;
use records::contract::{self, Access, Note};

/// Checks the contract, if there is one, before records are written. Returns its warnings, which
/// only migrations show.
///
/// # Errors
/// If the store violates the contract.
pub(crate) async fn assert(terms: Option<&ContractTerms>) -> Result<Vec<Diagnostic>, RunError> {
    let Some(terms) = terms else { return Ok(Vec::new()) };
    let notes = contract::assert(&*terms.contract, Access::Write, &terms.waivers).await?;
    Ok(warnings(notes))
}

/// Checks the contract, if there is one, for an identity that only plans. Returns its warnings.
///
/// # Errors
/// If the store violates the contract.
pub(crate) async fn assert_readable(
    terms: Option<&ContractTerms>,
) -> Result<Vec<Diagnostic>, RunError> {
    let Some(terms) = terms else { return Ok(Vec::new()) };
    Ok(warnings(contract::assert(&*terms.contract, Access::Read, &terms.waivers).await?))
}

/// Creates the estate if it does not exist. Returns no header if the credentials are read-only. The
/// first apply then creates the estate, and the plan is still valid.
///
/// # Errors
/// If the store violates its contract, or a request fails.
pub async fn first_contact(
    estate: &Estate,
    terms: Option<&ContractTerms>,
) -> Result<(Option<EstateHeader>, Vec<Diagnostic>), RunError> {
    let contact = match terms {
        None => estate.create_if_absent().await.map(|_| Vec::new()).map_err(RunError::from),
        Some(ContractTerms { contract, waivers }) => {
            estate.first_contact(&**contract, waivers).await.map_err(RunError::from)
        }
    };
    match contact {
        Ok(notes) => Ok((estate.read_header().await?, warnings(notes))),
        Err(RunError::Estate(EstateError::Store(error))) if error.is_denial() => {
            // This denial is expected for credentials that only plan, so the service's error would
            // be a false alarm.
            let warning = Diagnostic::warning(
                "The estate has no records yet",
                "Your credentials are not allowed to create the estate. The plan is still valid: the first apply creates the estate.",
            );
            Ok((None, vec![warning]))
        }
        Err(error) => Err(error),
    }
}

pub(crate) fn warnings(notes: Vec<Note>) -> Vec<Diagnostic> {
    let warning = |Note { setting, text, .. }| {
        Diagnostic::warning(format!("Record store requirement: {setting}"), text)
    };
    notes.into_iter().map(warning).collect()
}
