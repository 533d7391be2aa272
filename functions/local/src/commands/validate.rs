//! `plumb validate`: checks the configuration, or with `-plan=FILE` a saved plan.

use super::{policy, verdict_exit_code};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::Flags;
use crate::invocation::Invocation;
use crate::parallelism::Parallelism;
use crate::session::Session;
use crate::tested_modules::{TestedModules, test_files};
use crate::{job_checkout, plan_file, plan_keys, required_providers, variables};
use backends::RunError;
use engine_apply::context::Context;
use engine_model::environment::stop::Stop;
use engine_model::plan::options::Variables;
use engine_model::saved_plan::{SavedPlan, UnverifiedPlan};
use engine_model::source;
use engine_model::state::existing_state::NewEstate;
use engine_model::verdict::{RejectCode, Verdict};
use language::diagnostics::Diagnostics;
use language::module::Queries;
use language::module::test_file::parse_expected_failure;
use language::source::Sources;
use std::sync::Arc;
use views::diagnostics::write_validation;
use views::verdicts::PlanVerdicts;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    let (mut session, flags) = match super::begin(invocation, environment) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    Box::pin(session.undo_selection_by_cloud_block()).await;
    let result = match flags.value("plan") {
        Some(path) => stages(&session, path, &flags).await,
        None => configuration(&session, &flags).await,
    };
    verdict_exit_code::conclude(&session, &flags, result, "validate")
}

async fn configuration(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To specify a working directory, use the global -chdir flag. To check a saved plan, use -plan=FILE.")?;
    super::waivers::need_a_plan(flags)?;
    let (diagnostics, sources) = match check(session, flags).await {
        Ok(found) => found,
        Err(Failure::Diagnostics(diagnostics, sources)) => (diagnostics, sources),
        Err(failure) => return Err(failure),
    };
    let failed = diagnostics.has_errors();
    if flags.switch("json", false) {
        session.reporter.write(|out| write_validation(&diagnostics, &sources, out));
        return Ok(u8::from(failed));
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    if !failed {
        let message = if diagnostics.is_empty() {
            "Success! The configuration is valid.\n\n"
        } else {
            "Success! The configuration is valid, but there were some validation warnings as shown above.\n\n"
        };
        session.reporter.print(message);
    }
    Ok(u8::from(failed))
}

async fn check(session: &Session, flags: &Flags) -> Result<(Diagnostics, Arc<Sources>), Failure> {
    let (source, mut diagnostics) = if flags.switch("query", false) {
        session.load(Queries::Read)?
    } else {
        session.load(Queries::Ignored)?
    };
    let sources = source.configuration.sources.clone();
    let backend = source.configuration.root.module.settings.backend();
    diagnostics
        .extend(backend.and_then(|backend| backend.unknown_kind("Unsupported backend type")));
    let mut modules = vec![source.configuration.clone()];
    if !diagnostics.has_errors() && !flags.switch("no-tests", false) {
        let (files, file_diagnostics) = test_files(session, flags, &sources);
        diagnostics.extend(file_diagnostics);
        let expected =
            files.iter().flat_map(|file| &file.runs).flat_map(|run| &run.expect_failures);
        diagnostics.extend(
            expected.filter_map(|reference| Some(*parse_expected_failure(reference).err()?)),
        );
        let (tested, module_diagnostics) =
            TestedModules::new(session, &source.configuration)?.add_files(&files);
        diagnostics.extend(module_diagnostics);
        // Skip downloaded modules, which the user cannot fix.
        let installed = session.directory.modules();
        let root = &source.configuration.root.module.directory;
        modules.extend(tested.into_iter().filter(|tested| {
            let directory = &tested.root.module.directory;
            directory != root && !directory.starts_with(&installed)
        }));
    }
    if !diagnostics.has_errors() {
        let locks = session.directory.locks()?;
        let providers = session.providers(&locks)?;
        let packages = session.directory.packages(session.cli_config()?, locks);
        diagnostics.extend(required_providers::development_overrides(&packages));
        let mut missing =
            modules.iter().map(|module| required_providers::missing(module, &packages));
        diagnostics.extend(missing.find(Diagnostics::has_errors).unwrap_or_default());
        if diagnostics.has_errors() {
            return Ok((diagnostics, sources));
        }
        let environment = session.engine(providers, Vec::new(), Parallelism::Default);
        let context = Context::new(environment, Stop::new());
        for module in &modules {
            diagnostics.extend(context.validate(module).await);
        }
    }
    Ok((diagnostics, sources))
}

/// The variable values to check a plan with, if it has ephemeral variables. The plan does not
/// contain those, and providers may need them to read real infrastructure.
fn ephemeral(session: &Session, plan: &SavedPlan) -> Result<Variables, Failure> {
    if plan.ephemeral_variables.is_empty() {
        return Ok(Variables::new());
    }
    let (source, _) = source::from_bundle(&plan.bundle);
    Ok(variables::given(session, &source, Vec::new())?.0)
}

async fn stages(session: &Session, path: &str, flags: &Flags) -> Result<u8, Failure> {
    let json = flags.switch("json", false);
    let waivers = super::waivers::parse(session, flags)?;
    let bytes = plan_file::read(path)?;
    let plan = UnverifiedPlan::parse(&bytes).map_err(RunError::from)?;
    let context = session
        .prepare_for(plan.contents_for_showing(), NewEstate::NotDeclared, Parallelism::Default)
        .await?;
    let key = plan_keys::for_verifying(session).await?;
    let ephemeral = ephemeral(session, plan.contents_for_showing())?;
    let advice = session.reporter.advice.for_plan(path, plan.contents_for_showing(), flags);
    let in_checkout = plan.clone().in_checkout(job_checkout::commit(session));
    let checks =
        handlers::validate::validate_parsed(&context, in_checkout, &key, ephemeral, &waivers);
    let mut outcome = advice.scope(checks).await?;
    let ours = |verdict: &Verdict| verdict.code != Some(RejectCode::Unauthentic);
    if outcome.verdicts.iter().all(ours) {
        // Evaluate the current policy, but only on an authentic plan.
        let verdicts =
            policy::evaluate(session, &session.project()?, plan.contents_for_showing()).await?;
        outcome.passes &= !verdicts.iter().any(Verdict::is_reject);
        outcome.verdicts.extend(verdicts);
    }
    let saved = plan.contents_for_showing();
    advice.combine_offers(&mut outcome.verdicts);
    let view = PlanVerdicts { plan: outcome.plan.as_str(), verdicts: &outcome.verdicts };
    let colour = session.reporter.text.colour;
    session
        .reporter
        .write(|out| if json { view.write_json(out) } else { view.write_text(colour, out) });
    if !json {
        let sources = source::sources_of(&outcome.diagnostics, &saved.bundle);
        session.reporter.diagnostics(&outcome.diagnostics, &sources);
    }
    Ok(if outcome.passes { 0 } else { verdict_exit_code::for_rejection(flags, view.code()) })
}
