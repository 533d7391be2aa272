//! The stored form of a plan: plain data, field by field.

mod action;
mod change;
mod namesakes;
mod schema;
mod set;
mod state;
mod value;

use super::{Bundle, LockedProvider, RecordedOptions, SavedPlan, SavedPlanError, upgrade};
use crate::checks::{CheckForm, from_forms, to_forms};
use crate::environment::identifiers::PlanId;
use crate::plan::deferral::DeferralReason;
use crate::plan::dependents::SelfReferringModules;
use crate::plan::moves::moved_state;
use crate::plan::reads::Reads;
use crate::plan::{Plan, PlanMode};
use crate::record_format::body::SharedAddresses;
use crate::record_format::key::EstateName;
use crate::state::Lineage;
use crate::verdict::Verdict;
use action::ActionsForm;
use bytes::Bytes;
use change::{ChangeForm, DeferredForm, ImportForm, OutputChangeForm};
use schema::SchemaForm;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use set::{SetForm, from_set, into_set};
use state::{RefreshedForm, StateForm};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use value::{PathForm, ValueForm};
use values::address::{ProviderAddress, ResourceInstance, ResourceMode};

fn damaged(part: &str) -> SavedPlanError {
    SavedPlanError::Damaged { problem: format!("{part} cannot be read") }
}

fn instance(text: &str) -> Result<ResourceInstance, SavedPlanError> {
    text.parse().map_err(|_| damaged("the address of an instance"))
}

fn provider(text: &str) -> Result<ProviderAddress, SavedPlanError> {
    text.parse().map_err(|_| damaged("the address of a provider"))
}

#[derive(Serialize, Deserialize)]
enum ModeForm {
    Normal,
    Destroy,
    RefreshOnly,
}

#[derive(Serialize, Deserialize)]
enum ResourceModeForm {
    Managed,
    Data,
    Ephemeral,
}

#[derive(Serialize, Deserialize)]
pub(super) struct PlanForm {
    id: PlanId,
    created: i64,
    expires: i64,
    engine: Arc<str>,
    estate: String,
    lineage: Option<Arc<str>>,
    serial: u64,
    files: BTreeMap<Arc<str>, ByteBuf>,
    providers: BTreeMap<String, LockedProvider>,
    write_set: SetForm,
    read_set: SetForm,
    key_sets: Vec<String>,
    self_referring_modules: SelfReferringModules,
    ignored: BTreeMap<String, Vec<PathForm>>,
    ephemeral_variables: BTreeSet<Arc<str>>,
    options: RecordedOptions,
    snapshot: Vec<u8>,
    mode: ModeForm,
    timestamp: i64,
    variables: BTreeMap<Arc<str>, ValueForm>,
    changes: Vec<ChangeForm>,
    output_changes: BTreeMap<Arc<str>, OutputChangeForm>,
    drift: Vec<ChangeForm>,
    previous: StateForm,
    targeted: bool,
    moves: BTreeMap<String, String>,
    imports: BTreeMap<String, ImportForm>,
    checks: Vec<u8>,
    refreshed: BTreeMap<String, RefreshedForm>,
    schemas: Vec<(String, ResourceModeForm, Arc<str>, SchemaForm)>,
    complete: bool,
    actions: Option<ActionsForm>,
    deferred: Vec<(DeferredForm, DeferralReason)>,
}

impl PlanForm {
    pub(super) fn from_plan(saved: &SavedPlan) -> Result<PlanForm, SavedPlanError> {
        let plan = &saved.plan;
        let ignored = saved.ignored.iter().map(|(address, paths)| {
            let paths = paths.iter().map(PathForm::from_path).collect::<Result<_, _>>()?;
            Ok::<_, SavedPlanError>((address.to_string(), paths))
        });
        // Only the name of an ephemeral variable is stored, so that the apply knows to ask for it.
        let mut ephemeral_variables = saved.ephemeral_variables.clone();
        let mut variables = BTreeMap::new();
        for (name, value) in &plan.variables {
            if value.deep_marks().is_ephemeral() {
                ephemeral_variables.insert(name.clone());
            } else {
                let label = || format!("the variable {name}");
                variables.insert(name.clone(), ValueForm::from_value(value, label)?);
            }
        }
        let outputs = plan.changes.outputs.iter().map(|(name, change)| {
            Ok::<_, SavedPlanError>((name.clone(), OutputChangeForm::from_change(name, change)?))
        });
        let refreshed = plan.refreshed.iter().map(|(address, refreshed)| {
            let form = RefreshedForm::from_refreshed(address, refreshed)?;
            Ok::<_, SavedPlanError>((address.to_string(), form))
        });
        let schemas = plan.schemas.0.iter().filter_map(|((provider, mode, ty), schema)| {
            let mode = match mode {
                ResourceMode::Managed => ResourceModeForm::Managed,
                ResourceMode::Data => ResourceModeForm::Data,
                ResourceMode::Ephemeral => ResourceModeForm::Ephemeral,
                // Queries produce no saved plan.
                ResourceMode::List => return None,
            };
            Some((provider.to_string(), mode, ty.clone(), SchemaForm::from(&**schema)))
        });
        let providers =
            saved.providers.iter().map(|(address, locked)| (address.to_string(), locked.clone()));
        let imports = plan.imports.iter().map(|(address, key)| {
            Ok::<_, SavedPlanError>((address.to_string(), ImportForm::from_key(address, key)?))
        });
        let files = saved.bundle.files.iter();
        let mut files =
            files.map(|(path, content)| (path.clone(), ByteBuf::from(content.to_vec()))).collect();
        namesakes::store(&plan.changes.namesakes, &mut files)?;
        Ok(PlanForm {
            id: saved.id.clone(),
            created: saved.created,
            expires: saved.expires,
            engine: saved.engine.clone(),
            estate: saved.estate.to_string(),
            lineage: saved.lineage.as_ref().map(|lineage| lineage.0.clone()),
            serial: saved.serial,
            files,
            providers: providers.collect(),
            write_set: from_set(&saved.write_set)?,
            read_set: from_set(&saved.read_set)?,
            key_sets: saved.key_sets.iter().map(ToString::to_string).collect(),
            self_referring_modules: saved.self_referring_modules.clone(),
            ignored: ignored.collect::<Result<_, _>>()?,
            ephemeral_variables,
            options: saved.options.clone(),
            snapshot: serde_json::to_vec(&saved.snapshot)
                .map_err(|e| SavedPlanError::Unwritable { problem: e.to_string() })?,
            mode: match plan.mode {
                PlanMode::Normal => ModeForm::Normal,
                PlanMode::Destroy => ModeForm::Destroy,
                PlanMode::RefreshOnly => ModeForm::RefreshOnly,
            },
            timestamp: plan.timestamp,
            variables,
            changes: plan
                .changes
                .resources
                .iter()
                .map(ChangeForm::from_change)
                .collect::<Result<_, _>>()?,
            output_changes: outputs.collect::<Result<_, _>>()?,
            drift: plan.drift.iter().map(ChangeForm::from_change).collect::<Result<_, _>>()?,
            previous: StateForm::from_state(&plan.previous)?,
            targeted: plan.targeted,
            moves: plan.moves.iter().map(|(now, was)| (now.to_string(), was.to_string())).collect(),
            imports: imports.collect::<Result<_, _>>()?,
            checks: serde_json::to_vec(&to_forms(&plan.checks))
                .map_err(|e| SavedPlanError::Unwritable { problem: e.to_string() })?,
            refreshed: refreshed.collect::<Result<_, _>>()?,
            schemas: schemas.collect(),
            complete: plan.complete,
            actions: ActionsForm::from_invocations(&plan.changes.actions)?,
            deferred: plan
                .changes
                .deferred
                .iter()
                .map(|(subject, reason)| (subject.into(), *reason))
                .collect(),
        })
    }

    pub(super) fn into_plan(mut self) -> Result<SavedPlan, SavedPlanError> {
        let mut shared = SharedAddresses::default();
        let key_sets = self
            .key_sets
            .iter()
            .map(|text| text.parse().map_err(|_| damaged("the address of a resource")));
        let ignored = self.ignored.into_iter().map(|(address, paths)| {
            let paths = paths.into_iter().map(PathForm::into_path).collect::<Result<_, _>>()?;
            Ok::<_, SavedPlanError>((instance(&address)?, paths))
        });
        let providers = self
            .providers
            .into_iter()
            .map(|(address, locked)| Ok::<_, SavedPlanError>((provider(&address)?, locked)));
        let variables = self
            .variables
            .into_iter()
            .map(|(name, value)| Ok::<_, SavedPlanError>((name, value.into_value()?)));
        let outputs = self
            .output_changes
            .into_iter()
            .map(|(name, change)| Ok::<_, SavedPlanError>((name, change.into_change()?)));
        let schemas = self.schemas.into_iter().map(|(address, mode, ty, schema)| {
            let mode = match mode {
                ResourceModeForm::Managed => ResourceMode::Managed,
                ResourceModeForm::Data => ResourceMode::Data,
                ResourceModeForm::Ephemeral => ResourceMode::Ephemeral,
            };
            Ok::<_, SavedPlanError>(((provider(&address)?, mode, ty), Arc::new(schema.into())))
        });
        let mut resources = Vec::with_capacity(self.changes.len());
        for change in self.changes {
            resources.push(change.into_change(&mut shared)?);
        }
        let mut drift = Vec::with_capacity(self.drift.len());
        for change in self.drift {
            drift.push(change.into_change(&mut shared)?);
        }
        let mut refreshed = BTreeMap::new();
        for (address, form) in self.refreshed {
            refreshed.insert(instance(&address)?, form.into_refreshed(&mut shared)?);
        }
        let imports = self
            .imports
            .into_iter()
            .map(|(address, key)| Ok::<_, SavedPlanError>((instance(&address)?, key.into_key()?)))
            .collect::<Result<_, _>>()?;
        let checks: Option<Vec<CheckForm>> = serde_json::from_slice(&self.checks).ok();
        let checks = checks.and_then(from_forms).ok_or_else(|| damaged("the result of a check"))?;
        let moves = self
            .moves
            .into_iter()
            .map(|(now, was)| Ok::<_, SavedPlanError>((instance(&now)?, instance(&was)?)));
        let moves = Arc::new(moves.collect::<Result<_, _>>()?);
        let previous = Arc::new(self.previous.into_state(&mut shared)?);
        let deferred = self
            .deferred
            .into_iter()
            .map(|(subject, reason)| Ok::<_, SavedPlanError>((subject.into_deferred()?, reason)));
        let mut plan = Plan {
            mode: match self.mode {
                ModeForm::Normal => PlanMode::Normal,
                ModeForm::Destroy => PlanMode::Destroy,
                ModeForm::RefreshOnly => PlanMode::RefreshOnly,
            },
            timestamp: self.timestamp,
            variables: variables.collect::<Result<_, _>>()?,
            changes: crate::plan::changes::Changes {
                resources,
                outputs: outputs.collect::<Result<_, _>>()?,
                actions: match self.actions {
                    Some(actions) => actions.into_invocations(&mut shared)?,
                    None => Default::default(),
                },
                deferred: deferred.collect::<Result<_, _>>()?,
                namesakes: namesakes::take(&mut self.files)?,
            },
            drift,
            prior: moved_state(&previous, &moves),
            previous,
            targeted: self.targeted,
            moves,
            imports,
            checks,
            reads: Reads::default(),
            refreshed,
            schemas: crate::plan::Schemas(schemas.collect::<Result<_, _>>()?),
            complete: self.complete,
        };
        upgrade::add_store(&mut plan);
        let snapshot: Vec<Verdict> =
            serde_json::from_slice(&self.snapshot).map_err(|_| damaged("a verdict"))?;
        let files =
            self.files.into_iter().map(|(path, content)| (path, Bytes::from(content.into_vec())));
        Ok(SavedPlan {
            checked_out: None,
            id: self.id,
            created: self.created,
            expires: self.expires,
            engine: self.engine,
            estate: EstateName::new(&self.estate).map_err(|_| damaged("the estate's name"))?,
            lineage: self.lineage.map(Lineage),
            serial: self.serial,
            bundle: Bundle { files: files.collect() },
            providers: providers.collect::<Result<_, _>>()?,
            write_set: into_set(self.write_set)?,
            read_set: into_set(self.read_set)?,
            key_sets: key_sets.collect::<Result<_, _>>()?,
            self_referring_modules: self.self_referring_modules,
            ignored: ignored.collect::<Result<_, _>>()?,
            ephemeral_variables: self.ephemeral_variables,
            options: self.options,
            snapshot,
            plan,
        })
    }
}
