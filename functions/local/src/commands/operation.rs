//! The flags and the planning step that `plan`, `apply` and `destroy` share.

use crate::commands::{generated_configuration, no_configuration, policy};
use crate::early_providers::EarlyProviders;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::parallelism::Parallelism;
use crate::project::LocatedProject;
use crate::reporter::OutputFormat;
use crate::resolver::{PreparedEstate, Purpose};
use crate::session::Session;
use crate::{job_checkout, local_records, local_server, variables};
use engine_model::plan::clean::{RefreshScope, SuspectedDrift};
use engine_model::plan::deferral::Deferral;
use engine_model::plan::options::PlanOptions;
use engine_model::plan::{Plan, PlanMode};
use engine_model::saved_plan::{PlannedCommit, RollbackConsent, UndoneCommit};
use engine_model::state::existing_state::NewEstate;
use engine_model::target::Target;
use engine_model::verdict::{Outcome, RejectCode, Stage, Verdict};
use engine_plan::planner::GeneratedResource;
use engine_transaction::transaction::rollbacks::Direction;
use handlers::OperationContext;
use handlers::plan::{MissingEstate, PlanKind, PlanOutcome, PlanRequest};
use handlers::refresh::{IndexAccess, RefreshSettings};
use handlers::unused_settings::PlanSettings;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use language::variables::VariableArgument;
use project_settings::Refresh;
use run_model::reference::EstateReference;
use run_store::stores::DeploymentStores;
use std::sync::Arc;
use values::address::{ActionInstance, AddressError, ResourceInstance, ResourceMode};
use views::explanation::GivenVariables;
use views::plan_text::write_plan;
use views::{PlanView, relevant_attributes};

/// The options for planning and applying, from the command's flags.
pub(super) struct Operation {
    pub(super) options: PlanOptions,
    /// Which instances to refresh, if `-refresh` or `-minimal-refresh` was given.
    refresh: Option<Refresh>,
    /// Whether `-rollback` was given.
    consent: RollbackConsent,
    pub(super) new_estate: NewEstate,
    pub(super) parallelism: Parallelism,
    pub(super) variables: Vec<VariableArgument>,
    /// Whether to prompt for missing variables.
    pub(super) input: bool,
    /// Whether the plan is shown.
    pub(super) shown: bool,
    /// The file for `-generate-config-out`.
    pub(super) generate_config_out: Option<String>,
}

impl Operation {
    /// Reads the options from the flags.
    ///
    /// # Errors
    /// If a value is invalid or flags conflict.
    pub(super) fn parse(session: &Session, flags: &Flags) -> Result<Operation, Failure> {
        let mode = match (flags.switch("destroy", false), flags.switch("refresh-only", false)) {
            (true, true) => {
                let detail = "The -destroy and -refresh-only options are mutually-exclusive.";
                return Err(UsageError::other("Incompatible plan mode options", detail).into());
            }
            (true, false) => PlanMode::Destroy,
            (false, true) => PlanMode::RefreshOnly,
            (false, false) => PlanMode::Normal,
        };
        let invoke = invoked(flags)?;
        let mode = match (&invoke, mode) {
            (None, mode) => mode,
            // `-invoke` runs the action and changes no resources.
            (Some(_), PlanMode::Normal | PlanMode::RefreshOnly) => PlanMode::RefreshOnly,
            (Some(_), PlanMode::Destroy) => {
                let detail = "The -invoke and -destroy arguments must not both be specified.";
                return Err(UsageError::other("Invalid arguments", detail).into());
            }
        };
        let (refresh, scope) = match flags.value("refresh") {
            None => (true, None),
            Some("changed") => (true, Some(Refresh::Changed)),
            Some(_) => (flags.switch("refresh", true), Some(Refresh::All)),
        };
        if mode != PlanMode::Normal && scope == Some(Refresh::Changed) {
            let detail = "-refresh=changed cannot be combined with -destroy, -refresh-only or -invoke, which read every instance that they cover. Remove one of the options.";
            return Err(UsageError::other("Incompatible refresh options", detail).into());
        }
        if mode == PlanMode::RefreshOnly && !refresh && invoke.is_none() {
            let detail = "It doesn't make sense to use -refresh-only at the same time as -refresh=false, because there would be nothing to do.";
            return Err(UsageError::other("Incompatible refresh options", detail).into());
        }
        let scope = minimal_refresh(flags, mode, refresh)?.or(scope);
        let parallelism = parallelism(flags)?;
        let new_estate = if flags.switch("new-estate", false) {
            NewEstate::Declared
        } else {
            NewEstate::NotDeclared
        };
        let json = matches!(session.reporter.output_format, OutputFormat::Json(_));
        Ok(Operation {
            options: PlanOptions {
                mode,
                refresh,
                replace: replaced(flags)?,
                targets: targets(flags, "target", "target-file")?,
                excludes: targets(flags, "exclude", "exclude-file")?,
                invoke,
                deferral: if flags.switch("allow-deferral", false) {
                    Deferral::Allowed
                } else {
                    Deferral::Refused
                },
                ..PlanOptions::default()
            },
            refresh: scope,
            consent: if flags.switch("rollback", false) {
                RollbackConsent::Given
            } else {
                RollbackConsent::Missing
            },
            new_estate,
            parallelism,
            variables: variables::arguments(flags),
            input: !json && flags.switch("input", session.environment.input()),
            shown: true,
            generate_config_out: None,
        })
    }
}

/// The scope that `-minimal-refresh` selects, which is that of `-refresh=changed`. Terraform also
/// accepts the flag for a destroy plan, which reads every instance whatever the scope.
fn minimal_refresh(
    flags: &Flags,
    mode: PlanMode,
    refresh: bool,
) -> Result<Option<Refresh>, UsageError> {
    if !flags.switch("minimal-refresh", false) {
        return Ok(None);
    }
    if mode == PlanMode::RefreshOnly {
        let detail = "-minimal-refresh cannot be combined with -refresh-only or -invoke, which read every instance that they cover. Remove one of the options.";
        return Err(UsageError::other("Incompatible plan mode options", detail));
    }
    if !refresh {
        let detail = "-minimal-refresh selects which instances to refresh, and -refresh=false refreshes none. Remove one of the options.";
        return Err(UsageError::other("Incompatible refresh options", detail));
    }
    Ok(Some(Refresh::Changed))
}

/// The instances that `-replace` names.
fn replaced(flags: &Flags) -> Result<Vec<ResourceInstance>, UsageError> {
    let addresses = flags.all(&["replace"]).map(|(_, text)| {
        let invalid = |reason: String| {
            UsageError::other(&format!("Invalid force-replace address {text:?}"), reason)
        };
        let address: ResourceInstance =
            text.parse().map_err(|e: AddressError| invalid(format!("{}.", e.reason)))?;
        match address.resource.mode {
            ResourceMode::Managed => Ok(address),
            _ => Err(invalid(
                "Only managed resources can be used with the -replace=... option.".into(),
            )),
        }
    });
    addresses.collect()
}

/// The action that `-invoke` names.
fn invoked(flags: &Flags) -> Result<Option<ActionInstance>, UsageError> {
    let mut addresses = flags.all(&["invoke"]).map(|(_, text)| text);
    let Some(text) = addresses.next() else { return Ok(None) };
    if addresses.next().is_some() {
        return Err(UsageError::other(
            "Invalid arguments",
            "Only one action can be invoked at a time.",
        ));
    }
    text.parse().map(Some).map_err(|e: AddressError| {
        UsageError::other(&format!("Invalid action {text:?}"), format!("{}.", e.reason))
    })
}

/// The addresses of a flag, and of the files that `file_flag` names. A file has one address per
/// line, and `#` starts a comment line.
fn targets(flags: &Flags, flag: &str, file_flag: &str) -> Result<Vec<Target>, UsageError> {
    let mut texts: Vec<String> = flags.all(&[flag]).map(|(_, text)| text.to_owned()).collect();
    for (_, path) in flags.all(&[file_flag]) {
        let invalid = |reason: String| {
            UsageError::other(&format!("Invalid -{file_flag}"), format!("{path} {reason}."))
        };
        let bytes =
            std::fs::read(path).map_err(|error| invalid(format!("could not be read: {error}")))?;
        let text = language::encoding::decode(&bytes)
            .map_err(|error| invalid(format!("could not be read: {error}")))?;
        let lines = text.lines().map(str::trim);
        let before = texts.len();
        texts.extend(
            lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned),
        );
        // Otherwise an empty list of targets would plan everything.
        if texts.len() == before && flag == "target" {
            return Err(invalid("has no addresses".to_owned()));
        }
    }
    texts
        .iter()
        .map(|text| {
            text.parse().map_err(|e: AddressError| {
                UsageError::other(&format!("Invalid {flag} {text:?}"), format!("{}.", e.reason))
            })
        })
        .collect()
}

/// A plan, with everything that is needed to apply it.
pub(super) struct Planned {
    pub(super) context: OperationContext,
    pub(super) outcome: PlanOutcome,
    /// The configuration that was planned.
    pub(super) configuration: Arc<Configuration>,
    /// The source of each root variable's value.
    pub(super) given: GivenVariables,
    /// The values of ephemeral variables, which the plan does not contain.
    pub(super) ephemeral: engine_model::plan::options::Variables,
    /// Whether configuration was written for imported objects.
    pub(super) generated: bool,
    /// The verdicts of the estate's policy. Empty if there is no policy, or nothing to check.
    pub(super) policy: Vec<Verdict>,
    /// Whether the plan was made from Terraform's state, so that it cannot be applied.
    pub(super) read_only: bool,
}

impl Planned {
    /// The reason, if the policy rejects the plan.
    pub(super) fn refused(&self) -> Option<RejectCode> {
        self.policy.iter().find_map(|verdict| verdict.code)
    }
}

/// Makes a plan and shows it.
///
/// # Errors
/// If the configuration or the records cannot be used. Errors during planning are reported instead,
/// and the returned plan is then incomplete.
pub(super) async fn plan(
    session: &Session,
    operation: &Operation,
    purpose: Purpose,
) -> Result<Planned, Failure> {
    let destroy = operation.options.mode == PlanMode::Destroy;
    if !session.directory.has_configuration() && !destroy {
        return Err(no_configuration(
            "Plan requires configuration to be present. Planning without a configuration would mark everything for destruction, which is normally not what is desired. If you would like to destroy everything, run plan with the -destroy option. Otherwise, create a Terraform configuration file (.tf file) and try again.",
        ));
    }
    if let Some(path) = &operation.generate_config_out {
        generated_configuration::check(&session.directory.path, path, operation.options.mode)?;
    }
    let early = EarlyProviders::start(session);
    let planned = Box::pin(load_and_plan(session, operation, purpose, early.as_ref())).await;
    if let Some(early) = early {
        early.close().await;
    }
    planned
}

/// The instances that CloudTrail events have marked, if a stack or `plumb serve` uses the project's
/// store.
async fn marked_by_events(session: &Session, located: &LocatedProject, now: i64) -> SuspectedDrift {
    let root = local_server::folder(&located.root);
    let store_environment = session.store_environment();
    let stores = if local_server::is_chosen(&located.root, &located.project) {
        DeploymentStores::for_server(&located.project, &root, &*store_environment)
    } else {
        DeploymentStores {
            project: &located.project,
            root: &root,
            store_environment: &*store_environment,
        }
    };
    let estate = EstateReference(located.estate.name.clone());
    run_store::events::suspected_drift_in(&stores, &estate, now).await
}

async fn load_and_plan(
    session: &Session,
    operation: &Operation,
    purpose: Purpose,
    early: Option<&EarlyProviders>,
) -> Result<Planned, Failure> {
    // The commit is read with the files, because a prompt or a wait may follow.
    let commit = job_checkout::commit(session);
    let (mut source, warnings) = session.configuration()?;
    let arguments = operation.variables.clone();
    let (values, variable_diagnostics) =
        variables::values(session, &source, arguments, operation.input).await?;
    let mut diagnostics = warnings;
    diagnostics.extend(variable_diagnostics);
    let module = &source.configuration.root.module;
    let ephemeral = values
        .iter()
        .filter(|(name, _)| module.variables.get(*name).is_some_and(|variable| variable.ephemeral))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    let given_variables =
        values.iter().map(|(name, value)| (name.clone(), value.source.clone())).collect();
    let PreparedEstate { mut context, new_estate, read_only } =
        session.prepare(purpose, operation.new_estate, operation.parallelism).await?;
    session.reporter.report(session.terraform_state()?.workspace_warning(&source.bundle).await);
    if let Some(early) = early {
        early.hand_to(&mut context);
    }
    let mut generated = Vec::new();
    if let Some(path) = &operation.generate_config_out {
        let options = operation.options.clone();
        session.reporter.work_begins(None);
        let generation = handlers::state_edits::generate::generate(
            &context,
            &source,
            values.clone(),
            options,
            new_estate,
        )
        .await;
        session.reporter.work_ended();
        let (resources, generation_diagnostics) = generation?;
        if generation_diagnostics.has_errors() {
            return Err(Failure::Diagnostics(
                generation_diagnostics,
                source.configuration.sources.clone(),
            ));
        }
        if !resources.is_empty() {
            generated_configuration::write(path, &resources)?;
            diagnostics.push(generated_configuration::warning());
            (source, _) = session.configuration()?;
        }
        generated = resources;
    }
    let configuration = source.configuration.clone();
    let sources = configuration.sources.clone();
    let located = session.project()?;
    let plans = &located.project.plans;
    let estate_refresh = located.estate.settings.as_ref().and_then(|estate| estate.refresh);
    let scope = plans.refresh_scope(operation.refresh.or(estate_refresh));
    let refresh = RefreshSettings { scope, access: IndexAccess::ReadWrite };
    session.reporter.work_begins(None);
    let suspected_drift = match scope {
        RefreshScope::All => SuspectedDrift::default(),
        _ => Box::pin(marked_by_events(session, &located, context.estate.now())).await,
    };
    let request = PlanRequest {
        source,
        variables: values,
        options: operation.options.clone(),
        new_estate,
        missing_estate: MissingEstate::Create,
        expiry: plans.expiry.0,
        refresh,
        suspected_drift,
        commit: commit.map(|commit| PlannedCommit {
            waited_from: match operation.consent {
                RollbackConsent::Missing => session.lock_timeout.waited_from(),
                RollbackConsent::Given | RollbackConsent::ByApproval => None,
            },
            consent: operation.consent,
            ..commit.into()
        }),
    };
    let outcome = handlers::plan::plan(&context, request, PlanKind::Ordinary).await;
    session.reporter.work_ended();
    let mut outcome = outcome?;
    let language = &located.project.language;
    outcome.saved.set_reads(&language.read_once, &language.read_again);
    diagnostics.extend(outcome.diagnostics.clone());
    if let Direction::Unknown(applied) = &outcome.direction {
        diagnostics.push(unknown_order(applied));
    }
    let settings = PlanSettings {
        project: &located.project,
        root: &located.root,
        directory: &session.directory.path,
        estate: located.estate.settings.as_ref(),
    };
    diagnostics.extend(settings.warnings(&configuration, outcome.plan()));
    let about_records = Box::pin(local_records::check(session, outcome.plan())).await;
    outcome.diagnostics.extend(about_records.clone());
    diagnostics.extend(about_records);
    if !outcome.plan().complete && !diagnostics.has_errors() {
        outcome.diagnostics.push(interrupted("Nothing was changed."));
        diagnostics.push(interrupted("Nothing was changed."));
    }
    if operation.shown {
        show(session, &outcome, &configuration, &generated, purpose);
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    session.reporter.report(outcome.verdicts.iter().filter_map(warning));
    let generated = !generated.is_empty();
    let policy = if diagnostics.has_errors() {
        Vec::new()
    } else {
        policy::evaluate(session, &session.project()?, &outcome.saved).await?
    };
    policy::report_verdicts(session, outcome.saved.id.as_str(), &policy);
    Ok(Planned {
        context,
        outcome,
        configuration,
        given: given_variables,
        ephemeral,
        generated,
        policy,
        read_only,
    })
}

fn unknown_order(UndoneCommit { hash, run, principal, .. }: &UndoneCommit) -> Diagnostic {
    let detail = format!(
        "Run {run} by {principal} has applied commit {hash:.7}, and nothing shows whether this \
         configuration is older. If it is, this plan undoes that commit. To have the order checked, \
         plan and apply in a clone that has its history, with Git installed."
    );
    Diagnostic::warning("The order of commits is unknown", detail)
}

/// The error for an operation that the user interrupted.
pub(super) fn interrupted(what_now: &str) -> Diagnostic {
    Diagnostic::error(
        "Operation interrupted",
        format!("The operation was stopped before it finished. {what_now}"),
    )
}

fn show(
    session: &Session,
    outcome: &PlanOutcome,
    configuration: &Configuration,
    generated: &[GeneratedResource],
    purpose: Purpose,
) {
    let mut view = PlanView::new(outcome.plan());
    for resource in generated {
        if let Some(import) = view.imports.get_mut(&resource.address) {
            import.generated_config = Some(resource.text.clone());
        }
    }
    if !view.plan.drift.is_empty() {
        view.relevant = Some(relevant_attributes(configuration, view.plan));
    }
    let errors = outcome.diagnostics.has_errors();
    match &session.reporter.output_format {
        OutputFormat::Json(_) if errors && !streams_failed_plan(outcome.plan(), purpose) => {}
        OutputFormat::Json(stream) => stream.plan(&view),
        // After errors, show the partial plan only if it has changes.
        OutputFormat::Human(_) if errors && outcome.plan().changes.resources.is_empty() => {}
        OutputFormat::Human(_) => {
            let options = session.reporter.text;
            session.reporter.write(|out| write_plan(&view, options, out));
        }
    }
}

/// Whether the JSON stream has a plan that failed. As in Terraform, `apply` writes it if it has
/// changes, and `plan` also if it has evaluated anything, which is not the case for an invalid
/// configuration.
fn streams_failed_plan(plan: &Plan, purpose: Purpose) -> bool {
    let has_changes = !plan.changes.resources.is_empty() || !plan.changes.outputs.is_empty();
    let has_evaluated =
        !plan.variables.is_empty() || !plan.checks.is_empty() || !plan.schemas.0.is_empty();
    has_changes || (has_evaluated && !matches!(purpose, Purpose::Change))
}

/// Converts a warning of the snapshot check, which detects writes during planning, to a diagnostic.
pub(super) fn warning(verdict: &Verdict) -> Option<Diagnostic> {
    if verdict.outcome != Outcome::Warn {
        return None;
    }
    Some(Diagnostic::warning("The state changed during planning", format!("{verdict}.")))
}

/// Warnings about differences that do not stop the apply: volatile values and accepted drift.
pub(super) fn tolerated_drift(verdicts: &[Verdict]) -> impl Iterator<Item = Diagnostic> {
    verdicts
        .iter()
        .filter(|verdict| matches!(verdict.stage, Stage::Resources | Stage::Upstream))
        .filter(|verdict| verdict.outcome == Outcome::Warn)
        .map(|verdict| {
            let location =
                [&verdict.address, &verdict.path].map(|part| part.as_deref().unwrap_or_default());
            let detail = format!("{}: {}.", location.concat(), verdict.message);
            Diagnostic::warning("A value differs from the plan", detail)
        })
}

/// A note that other runs have been active since the plan was made, although it still holds.
pub(super) fn other_runs(verdicts: &[Verdict]) -> Option<String> {
    let warning = verdicts
        .iter()
        .find(|verdict| (verdict.stage, verdict.outcome) == (Stage::Serial, Outcome::Warn))?;
    Some(format!("\nNote: {}. That does not affect this plan's changes.\n", warning.message))
}

/// A note that lists the values that changed since the plan without affecting any planned change.
pub(super) fn harmless_drift(verdicts: &[Verdict]) -> Option<String> {
    let places: String = verdicts
        .iter()
        .filter(|verdict| verdict.outcome == Outcome::Pass)
        .filter_map(|note| Some(format!("  {}{}\n", note.address.as_ref()?, note.path.as_ref()?)))
        .collect();
    if places.is_empty() {
        return None;
    }
    Some(format!(
        "\nNote: these values changed since the plan was made, but no planned change differs:\n{places}"
    ))
}

/// The value of `-parallelism`.
///
/// # Errors
/// If it is not a positive number.
pub(super) fn parallelism(flags: &Flags) -> Result<Parallelism, Failure> {
    match flags.value("parallelism").map(str::parse) {
        None => Ok(Parallelism::Default),
        Some(Ok(number)) => Ok(Parallelism::Fixed(number)),
        Some(Err(_)) => {
            let detail = "The parallelism must be a positive number.";
            Err(UsageError::other("Invalid parallelism value", detail).into())
        }
    }
}
