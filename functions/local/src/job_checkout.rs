//! What the working directory has checked out, which orders a plan among other commits.

use crate::failure::Failure;
use crate::plan_arguments::{PlanArguments, VariableOption};
use crate::session::Session;
use crate::variables;
use backends::checkout;
use engine_model::plan::options::Variables;
use engine_model::saved_plan::{PlannedCommit, SavedPlan};
use engine_model::source_commit::SourceCommit;
use handlers::apply::{CheckedOut, MergedConfiguration};
use language::variables::{ValueSource, VariableArgument};

/// The commit, according to Git or the CI system.
pub(crate) fn commit(session: &Session) -> Option<SourceCommit> {
    let variable = |name: &str| session.environment.get(name).map(str::to_owned);
    checkout::commit_in(session.directory.origin(), &variable)
}

/// The checkout, as the apply of this plan needs it.
pub(crate) fn for_plan(session: &Session, plan: &SavedPlan) -> Option<CheckedOut> {
    let planned = PlannedCommit::from_plan(plan)?;
    let commit = commit(session)?;
    let mut merged = None;
    if !plan.has_changes() && commit.may_be_merge_of(&planned.commit) {
        match merged_configuration(session, plan) {
            Ok(configuration) => merged = Some(configuration),
            Err(_) => {
                tracing::warn!("cannot load the checkout's configuration, so the plan's is used")
            }
        }
    }
    Some(CheckedOut { commit, merged })
}

/// Files of variables are read again, because other pull requests may have changed them. All other
/// values are the plan's.
fn merged_configuration(
    session: &Session,
    plan: &SavedPlan,
) -> Result<MergedConfiguration, Failure> {
    let (source, _) = session.configuration()?;
    let mut files = Vec::new();
    let mut fixed = Vec::new();
    for option in PlanArguments::from_plan(plan).variables {
        match option {
            VariableOption::File(path) => files.push(VariableArgument::File(path.into())),
            VariableOption::Name(name) => fixed.push(name),
        }
    }
    let mut variables = match variables::given(session, &source, files) {
        Ok((values, _)) => values,
        Err(_) => {
            tracing::warn!(
                "cannot read the plan's files of variables, so only its values are used"
            );
            Variables::new()
        }
    };
    variables.retain(|name, input| {
        let is_from_file = matches!(input.source, ValueSource::File(_) | ValueSource::NamedFile(_));
        let is_fixed = fixed.iter().any(|fixed| **fixed == **name);
        is_from_file && !is_fixed || !plan.plan.variables.contains_key(name)
    });
    Ok(MergedConfiguration { configuration: source.configuration, variables })
}
