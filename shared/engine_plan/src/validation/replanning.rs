//! Deciding whether a saved plan still holds, by planning its changes again.
//!
//! The *fresh* pass reads the write set and the read set and plans from what it finds. If its
//! changes are the saved ones and nothing that they read has moved, that is all. Otherwise a
//! *baseline* pass plans from the planned values, as the apply will. If that differs too, the cause
//! is a file, a path or a provider's configuration. If only the fresh pass differs, the cause is
//! drift, and the baseline's read logs say which. Further passes tell volatile data sources from
//! ones that changed once.
//!
//! Changes are compared with their [recorded inputs](engine_model::saved_plan::inputs). The apply
//! evaluates outputs again too, so they get a pass of their own if a file has changed.

use super::change_difference::{ChangeDifference, ChangeDifferences, compare, overlap};
use super::comparison::Subject;
use super::effects::Effects;
use super::rebuilding::Rebuilding;
use super::{input_verdicts, unexplained};
use crate::planner::fresh_inputs::{FreshInputs, VOLATILITY_PAUSE};
use crate::planner::replanning::{Basis, Goal, Pass, Readings, Replanned};
use engine_evaluate::evaluation::EvalContext;
use engine_model::object::{Object, StoredObject};
use engine_model::plan::RefreshedInstance;
use engine_model::saved_plan::inputs::{PlanInputs, WrittenFile};
use engine_model::saved_plan::{CanonicalChanges, ChangeKey, SavedPlan, with_inputs};
use engine_model::upstream_secrets::is_upstream;
use engine_model::verdict::Verdict;
use engine_model::waiver::Waiver;
use language::diagnostics::Diagnostics;
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ResourceInstance, ResourceMode};
use values::schema::Block;
use values::{Path, PathStep, Value, json};

/// The result of planning a saved plan's changes again.
pub struct Replanning {
    pub(super) readings: Readings,
    pub(super) effects: Effects,
    /// Findings that no difference in the write set or read set accounts for.
    pub(super) findings: Vec<Verdict>,
    /// Refusals that name changes without their cause, in case no other finding refuses the plan.
    pub(super) fallback: Vec<Verdict>,
    volatile_inputs: Vec<Waiver>,
    changed_files: Vec<String>,
}

impl Replanning {
    /// Volatile values that provider configurations pass on to changes, such as a timestamp in
    /// default tags. The apply must be given these in addition to its waivers, so that it keeps
    /// their planned values.
    pub fn volatile_provider_inputs(&self) -> &[Waiver] {
        &self.volatile_inputs
    }

    /// The files that functions read for the plan and that have changed since. If the plan holds,
    /// they alter no change.
    pub fn changed_files(&self) -> &[String] {
        &self.changed_files
    }

    /// The current object of an instance, as it was read.
    pub fn reading(&self, address: &ResourceInstance) -> Option<&Object> {
        self.readings.get(address)?.current.as_ref()
    }

    /// Hides the values that were read of the selected instances.
    pub fn conceal(&mut self, select: impl Fn(&ResourceInstance) -> bool) {
        conceal_unless_recorded(self, select, |_| None);
    }

    /// The result if nothing could be read or planned. It refuses the plan.
    pub fn failed() -> Replanning {
        Replanning {
            readings: Readings::new(),
            effects: Effects::default(),
            findings: Vec::new(),
            fallback: vec![unexplained::failure()],
            volatile_inputs: Vec::new(),
            changed_files: Vec::new(),
        }
    }

    pub async fn run(
        saved: Arc<SavedPlan>,
        configuration: &Configuration,
        waivers: &[Waiver],
        new_context: &(dyn Fn() -> EvalContext + Sync),
    ) -> (Replanning, Diagnostics) {
        let EvalContext { inputs: tracking, environment, .. } = new_context();
        let files = &*environment.files;
        let none = PlanInputs::default();
        let recorded = tracking.planned.as_deref().unwrap_or(&none);
        let inputs = Arc::new(FreshInputs::new(configuration, &saved.plan, waivers.to_vec()));
        let rebuilding = Rebuilding { saved: &saved, inputs: &inputs, waivers, new_context };
        // Outside an apply, a file is built only if validation has to read it.
        let is_needed = |_: &ResourceInstance, file: &WrittenFile| {
            file.reaches_change && (tracking.is_within_apply || file.is_read_by_function)
        };
        let rebuilt = rebuilding.missing(&is_needed).await;
        let changed_files = recorded.files.changed(files);
        let mut validation = Validation {
            inputs: inputs.clone(),
            planned: with_inputs(saved.canonical_changes(), &recorded.changes),
            members: saved.read_again(),
            saved: saved.clone(),
            new_context,
            waivers,
            volatile: Vec::new(),
            provider_waivers: waivers.to_vec(),
        };
        let (mut replanning, mut errors) = Box::pin(validation.run(configuration)).await;
        let accounts = inputs.account_verdicts();
        if accounts.iter().any(Verdict::is_reject) {
            // Other findings would only list the objects that this provider has not read.
            let unread = saved.write_set.keys().chain(saved.read_set.keys()).cloned().collect();
            let effects = Effects::new(&saved.plan, &[], &unread);
            let refused = Replanning { effects, findings: accounts, ..Replanning::failed() };
            return (refused, Diagnostics::new());
        }
        let findings = &mut replanning.findings;
        findings.extend(accounts);
        for changed in validation.inputs.take_changed_providers() {
            findings.extend(input_verdicts::provider(&saved, &changed, waivers));
        }
        findings.extend(input_verdicts::written_files(recorded, files, &rebuilt.sources));
        errors.extend(rebuilt.errors);
        if !changed_files.is_empty() && !recorded.outputs.is_empty() && errors.is_empty() {
            let missing = rebuilding.sources_of_missing(&|_, file| !file.reaches_change);
            let pass = Box::pin(validation.walk(Goal::Outputs, Basis::Planned, missing)).await;
            findings.extend(input_verdicts::outputs(&recorded.outputs, &pass.outputs));
            errors.extend(pass.errors);
        }
        (Replanning { changed_files, ..replanning }, errors)
    }
}

/// Like [`Replanning::conceal`], except for the attributes that an instance's record and schema
/// show to be no secret.
pub fn conceal_unless_recorded<'r>(
    replanning: &mut Replanning,
    select: impl Fn(&ResourceInstance) -> bool,
    record: impl Fn(&ResourceInstance) -> Option<(&'r StoredObject, &'r Block)>,
) {
    for (address, reading) in replanning.readings.iter_mut().filter(|(address, _)| select(address))
    {
        if let Some(object) = &mut reading.current {
            object.value = concealed(&object.value, record(address));
        }
        for object in reading.deposed.values_mut() {
            object.value = object.value.clone().sensitive();
        }
    }
}

/// Marks a value as sensitive, except for the arguments that have their recorded values. Providers
/// copy secrets into blocks and computed attributes, also from other resources. If the record has a
/// sensitive path, nothing is shown.
fn concealed(value: &Value, record: Option<(&StoredObject, &Block)>) -> Value {
    let (plain, schema) = record.filter(|(object, _)| object.hidden_paths.is_empty()).unzip();
    let Some((recorded, schema)) =
        plain.and_then(|object| json::decode(object.attributes.as_bytes()).ok()).zip(schema)
    else {
        return value.clone().sensitive();
    };
    let text = |value: &Value| json::encode(&value.unmark_deep()).ok();
    value.map_children(&mut |step, attribute| {
        let recorded = Path(vec![step.clone()]).get(&recorded).and_then(|value| text(&value));
        let is_argument = matches!(&step, PathStep::Attribute(name)
            if schema.attributes.get(&**name).is_some_and(|attribute| !attribute.computed));
        if is_argument && recorded.is_some() && recorded == text(attribute) {
            attribute.clone()
        } else {
            attribute.clone().sensitive()
        }
    })
}

/// The result of planning the changes again once, and how they differ from the saved ones.
struct Compared {
    pass: Replanned,
    differences: ChangeDifferences,
}

impl Compared {
    fn failed(&self) -> bool {
        !self.pass.errors.is_empty()
    }

    fn holds(&self) -> bool {
        self.differences.is_empty() && !self.failed()
    }
}

/// Data sources that provider configurations pass on to changes, and that differ from the plan.
#[derive(Default)]
struct ProviderCauses {
    volatile: Vec<Waiver>,
    changed: Vec<Waiver>,
}

struct Validation<'a> {
    saved: Arc<SavedPlan>,
    planned: CanonicalChanges,
    inputs: Arc<FreshInputs>,
    new_context: &'a (dyn Fn() -> EvalContext + Sync),
    waivers: &'a [Waiver],
    /// The instances that are read from their providers when planning from fresh values.
    members: BTreeSet<ResourceInstance>,
    /// Paths of data sources that keep their planned values because they differ on every read.
    volatile: Vec<Waiver>,
    /// Paths of data sources that keep their planned values in provider configurations.
    provider_waivers: Vec<Waiver>,
}

impl Validation<'_> {
    async fn run(&mut self, configuration: &Configuration) -> (Replanning, Diagnostics) {
        self.wait_for_next_second().await;
        let mut fresh = self.fresh(Readings::new()).await;
        let mut baseline = None;
        let mut providers = ProviderCauses::default();
        if !fresh.holds() || !self.moved_reads(&fresh).is_empty() {
            let mut planned = self.baseline(&fresh).await;
            if !planned.holds() {
                providers = self.find_provider_causes(&fresh).await;
            }
            if !providers.volatile.is_empty() {
                fresh = self.fresh(fresh.pass.readings).await;
                planned = self.baseline(&fresh).await;
            }
            if planned.holds() {
                providers.changed.clear();
            }
            if !planned.failed() {
                fresh = self.keep_volatile_values(fresh, &planned).await;
            }
            baseline = Some(planned);
        }
        let effects = self.effects(&fresh, baseline.as_ref());
        let mut findings =
            Vec::from_iter(providers.volatile.iter().map(unexplained::volatile_input));
        if let Some(Compared { pass, differences }) =
            baseline.as_ref().filter(|baseline| !baseline.holds())
        {
            let saved = &*self.saved;
            let planned = &self.planned;
            let verdicts = if providers.changed.is_empty() {
                unexplained::changes(saved, configuration, planned, pass, differences)
            } else {
                unexplained::changed_inputs(&providers.changed, pass, differences)
            };
            findings.extend(verdicts);
        }
        let failed = [Some(&fresh), baseline.as_ref()]
            .into_iter()
            .flatten()
            .find(|compared| !compared.holds());
        let fallback =
            failed.map(|failed| unexplained::fallback(&failed.pass, &failed.differences));
        let mut errors = fresh.pass.errors;
        errors.extend(baseline.into_iter().flat_map(|baseline| baseline.pass.errors));
        let replanning = Replanning {
            readings: fresh.pass.readings,
            effects,
            findings,
            fallback: fallback.unwrap_or_default(),
            volatile_inputs: providers.volatile,
            changed_files: Vec::new(),
        };
        (replanning, errors)
    }

    /// Within the second in which the plan was made, a timestamp that configures a provider would
    /// seem to be constant. The apply would then read it again, and the provider would plan other
    /// values after some changes were already made.
    async fn wait_for_next_second(&self) {
        if self.inputs.reads_data_sources() {
            let clock = (self.new_context)().environment.clock.clone();
            if clock.seconds() <= self.saved.created {
                clock.sleep(VOLATILITY_PAUSE).await;
            }
        }
    }

    async fn pass(&self, basis: Basis, members: BTreeSet<ResourceInstance>) -> Compared {
        let pass = self.walk(Goal::Changes, basis, members).await;
        Compared { differences: compare(&self.planned, &pass.changes), pass }
    }

    async fn walk(
        &self,
        goal: Goal,
        basis: Basis,
        members: BTreeSet<ResourceInstance>,
    ) -> Replanned {
        let saved = self.saved.clone();
        let inputs = self.inputs.clone();
        let pass = Pass { saved, inputs, goal, basis, members };
        let pass = pass.run((self.new_context)()).await;
        // The next round of planning reuses running providers, unless their credentials were closed
        // or configuring them may have failed.
        if pass.used_ephemerals || !pass.errors.is_empty() {
            self.inputs.restart(pass.context(), self.provider_waivers.clone()).await;
        }
        pass
    }

    /// Plans from fresh values. If these make a change read an instance that the saved plan did
    /// not, as in the other branch of a conditional, that instance is read too.
    async fn fresh(&mut self, mut reuse: Readings) -> Compared {
        loop {
            let saved = self.saved.clone();
            let kept = [self.waivers, &self.volatile].concat();
            let adjust = Box::new(move |address: &_, reading: &_| {
                super::comparison::adjust(&saved, &kept, address, reading)
            });
            let fresh = self.pass(Basis::Fresh { reuse, adjust }, self.members.clone()).await;
            let unread: Vec<_> = fresh
                .pass
                .readers(&self.saved, &fresh.pass, |_| true)
                .into_keys()
                .filter(|address| {
                    !self.members.contains(address)
                        && !self.saved.write_set.contains_key(address)
                        && (address.resource.mode == ResourceMode::Data
                            || self.saved.plan.refreshed.contains_key(address))
                })
                .collect();
            if unread.is_empty() {
                return fresh;
            }
            self.members.extend(unread);
            reuse = fresh.pass.readings;
        }
    }

    /// Plans from the values that the saved plan read. A data source is traced to its own inputs
    /// only if its result has changed.
    async fn baseline(&self, fresh: &Compared) -> Compared {
        let moved = self.moved_reads(fresh).into_keys();
        let unread = self.members.iter().filter(|at| !fresh.pass.readings.contains_key(*at));
        let traced =
            moved.chain(unread.cloned()).filter(|at| at.resource.mode == ResourceMode::Data);
        self.pass(Basis::Planned, traced.collect()).await
    }

    /// The paths that the saved changes read and that have another value now.
    fn moved_reads(&self, fresh: &Compared) -> BTreeMap<ResourceInstance, Vec<Path>> {
        let effects = Effects::default();
        let moved = fresh.pass.readings.iter().filter_map(|(address, reading)| {
            let subject = Subject::prepare(&self.saved, address, &[], Some(&effects))?;
            let planned = self.saved.plan.refreshed.get(address)?.current.as_ref()?;
            let differences = subject.differences(planned, reading.current.as_ref()?).into_iter();
            let paths: Vec<Path> = differences
                .map(|difference| difference.path)
                .filter(|path| subject.looked_at.covers(path))
                .collect();
            (!paths.is_empty()).then(|| (address.clone(), paths))
        });
        moved.collect()
    }

    /// Planning from the saved values may give other changes only because providers were configured
    /// with fresh values. This finds out by planning once more with the providers' planned inputs.
    /// That reads their data sources a second time, which shows the ones that differ on every read.
    async fn find_provider_causes(&mut self, fresh: &Compared) -> ProviderCauses {
        let mut first = self.inputs.take_changed();
        first.retain(|(at, path), _| {
            !self.waivers.iter().any(|waiver| waiver.accepts(at, Some(path)))
        });
        if first.is_empty() {
            return ProviderCauses::default();
        }
        let context = fresh.pass.context();
        context.environment.clock.sleep(VOLATILITY_PAUSE).await;
        let waivers = first.keys().map(|(address, path)| Waiver::at(address, path));
        self.inputs.restart(context, self.waivers.iter().cloned().chain(waivers).collect()).await;
        let explains = self.baseline(fresh).await.holds();
        let second = self.inputs.take_changed();
        let mut causes = ProviderCauses::default();
        if explains {
            for (input, value) in &first {
                let (address, path) = input;
                let is_volatile = !is_upstream(address) && second.get(input) != Some(value);
                let causes = if is_volatile { &mut causes.volatile } else { &mut causes.changed };
                causes.push(Waiver::at(address, path));
            }
        }
        self.provider_waivers.extend(causes.volatile.iter().cloned());
        self.inputs.restart(context, self.provider_waivers.clone()).await;
        causes
    }

    /// Reads the data sources behind differing changes once more. Paths that differ again keep
    /// their planned values.
    async fn keep_volatile_values(&mut self, mut fresh: Compared, baseline: &Compared) -> Compared {
        let mut probed = BTreeSet::new();
        // If a new plan would fail, volatile values are not what keeps it from matching.
        while !fresh.differences.is_empty() && !fresh.failed() {
            let effects = self.effects(&fresh, Some(baseline));
            let mut suspects = self.moved_reads(&fresh);
            suspects.retain(|address, paths| {
                paths.retain(|path| {
                    let mut kept = self.waivers.iter().chain(&self.volatile);
                    effects.consequence(address, path).is_some()
                        && !kept.any(|waiver| waiver.accepts(address, Some(path)))
                });
                address.resource.mode == ResourceMode::Data
                    && !is_upstream(address)
                    && !probed.contains(address)
                    && !paths.is_empty()
            });
            if suspects.is_empty() {
                break;
            }
            fresh.pass.context().environment.clock.sleep(VOLATILITY_PAUSE).await;
            let mut reuse = fresh.pass.readings.clone();
            reuse.retain(|address, _| !suspects.contains_key(address));
            let again = self.fresh(reuse).await;
            let count_before = self.volatile.len();
            for (address, paths) in suspects {
                let readings = [&fresh, &again].map(|read| read.pass.readings.get(&address));
                // If the data source's arguments changed between the two reads, it is tested again
                // later, once the data sources that supply those arguments keep their planned
                // values.
                let [Some(first), Some(second)] = readings else { continue };
                if first.configuration != second.configuration {
                    continue;
                }
                let part = |reading: &RefreshedInstance, path: &Path| {
                    path.get(&reading.current.as_ref()?.value).as_ref().map(Value::unmark_deep)
                };
                let volatile = paths.iter().filter(|path| part(first, path) != part(second, path));
                self.volatile.extend(volatile.map(|path| Waiver::at(&address, path)));
                probed.insert(address);
            }
            if self.volatile.len() == count_before {
                break;
            }
            let kept = self.fresh(fresh.pass.readings.clone()).await;
            // A volatile value, such as a response body with a timestamp in it, may also hold
            // something that changed once.
            if kept.holds() && has_lasting_difference(&fresh, &again) {
                self.volatile.truncate(count_before);
                break;
            }
            fresh = kept;
        }
        fresh
    }

    /// Traces the changes that differ only with fresh values back to what they read.
    fn effects(&self, fresh: &Compared, baseline: Option<&Compared>) -> Effects {
        let mut effects = Effects::new(&self.saved.plan, &self.volatile, &fresh.pass.skipped);

        for (key, difference) in &fresh.differences {
            if let ChangeKey::Object(address, _) = key {
                for path in difference.before() {
                    effects.add(address, path, difference.describe(key, fresh.failed()));
                }
            }
        }
        if let Some(baseline) = baseline {
            let is_drifted = |key: &ChangeKey| {
                fresh.differences.contains_key(key) && !baseline.differences.contains_key(key)
            };
            for (address, reads) in baseline.pass.readers(&self.saved, &fresh.pass, is_drifted) {
                for (path, key) in reads {
                    if let Some(difference) = fresh.differences.get(&key) {
                        effects.add(&address, &path, difference.describe(&key, fresh.failed()));
                    }
                }
            }
        }
        effects.readers = fresh.pass.readers(&self.saved, &fresh.pass, |_| true);
        effects
    }
}

/// Whether two rounds of planning from fresh values agree on a planned value that differs from the
/// saved plan's.
fn has_lasting_difference(first: &Compared, second: &Compared) -> bool {
    let between = compare(&first.pass.changes, &second.pass.changes);
    first.differences.iter().any(|(key, from_saved)| match between.get(key) {
        None => !matches!(from_saved, ChangeDifference::Missing(_)) || between.is_empty(),
        Some(moved @ ChangeDifference::Altered { action: None, .. }) => {
            let is_lasting = |path| !moved.after().iter().any(|other| overlap(path, other));
            from_saved.after().iter().any(is_lasting)
        }
        Some(_) => false,
    })
}
