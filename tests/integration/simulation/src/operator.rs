//! A simulated operator, who knows the real objects and resolves stray results and creates in
//! doubt.

use crate::adoptions::{holds_objects, objects_in};
use crate::configuration::Configuration;
use crate::dice::Dice;
use crate::process::new_context;
use crate::process_id::ProcessId;
use crate::scenario::{Scenario, read_source, seconds};
use crate::scheduler::Ended;
use backends::RunError;
use engine_model::environment::identifiers::{PlanId, Principal};
use engine_model::plan::options::Variables;
use engine_transaction::estate::{AdoptionError, EstateReading};
use handlers::state_edits::adopt::ObjectRequest;
use language::files::Memory;
use std::collections::BTreeSet;
use values::address::ResourceInstance;

impl Scenario {
    /// Adopts or dismisses every stray result and create in doubt, according to the objects that
    /// really exist.
    pub(crate) async fn decide(
        &self,
        configuration: &Configuration,
        name: &str,
        may_fail: bool,
    ) -> bool {
        let scenario = self.clone();
        let text = configuration.text();
        let work = move |process| async move { scenario.decide_in(process, text, may_fail).await };
        match self.scheduler.run(name.to_owned(), may_fail, work).await {
            Ended::With(Ok(words)) => {
                if !words.is_empty() {
                    self.log(format_args!("{name}: {}", words.join("; ")));
                }
                true
            }
            Ended::With(Err(reason)) => {
                self.log(format_args!("{name} fails: {reason}"));
                false
            }
            Ended::Killed => false,
            Ended::Panicked(reason) => {
                self.violated(format!("Panicked: {name}: {reason}"));
                false
            }
        }
    }

    async fn decide_in(
        self,
        process: ProcessId,
        text: String,
        may_fail: bool,
    ) -> Result<Vec<String>, String> {
        let files: Memory = [("main.tf", text)].into_iter().collect();
        let context = new_context(&self.scheduler, process, None, &self.process_config, files)
            .map_err(|error| error.to_string())?;
        let estate = &context.estate;
        let principal = Principal::from_stored("operator");
        let reading = estate.read().await.map_err(|error| error.to_string())?;
        let terms = &self.process_config.terms;
        let mut words = Vec::new();
        for stray in &reading.strays {
            let ids = self.stray_ids(&stray.key);
            let recorded = recorded_ids(&reading);
            let instance = reading.state.instances.get(&stray.address);
            let occupied = instance.is_some_and(|state| state.current.is_some());
            let open: Vec<String> = {
                let inner = self.scheduler.lock();
                let exists = |id: &String| inner.world.things.all.contains_key(id);
                ids.into_iter().filter(|id| exists(id) && !recorded.contains(id)).collect()
            };
            let run = Some(&stray.written_by.run);
            let adopts = !open.is_empty() && !occupied;
            let decided = if adopts {
                handlers::state_edits::adopt::adopt_stray(estate, &stray.address, run, &principal)
                    .await
                    .map(|_| ())
            } else {
                self.delete_by_hand(&open);
                handlers::state_edits::dismiss::dismiss(
                    estate,
                    &stray.address,
                    run,
                    &principal,
                    terms,
                )
                .await
                .map(|_| ())
            };
            let verb = if adopts { "adopts" } else { "dismisses" };
            words.push(match decided {
                Ok(()) => format!("{verb} the stray of {}", stray.address),
                // Recovery must decide about the other instances, or no apply can end this claim.
                Err(RunError::Adoption(AdoptionError::Claimed { .. })) if !may_fail => {
                    format!("cannot decide about the stray of {} yet", stray.address)
                }
                Err(error) => return Err(error.to_string()),
            });
        }
        // Read again, because adopting strays has changed the records.
        let reading = estate.read().await.map_err(|error| error.to_string())?;
        for (address, facts) in &reading.records {
            let Some(doubt) = &facts.doubt else { continue };
            let open = self.unrecorded(&reading, &doubt.transaction, address);
            let instance = reading.state.instances.get(address);
            let occupied = instance.is_some_and(|state| state.current.is_some());
            let stranger_id = self.wanted_from_stranger(&reading, &doubt.transaction, address);
            match (open.first().or(stranger_id.as_ref()), occupied) {
                (Some(id), false) => {
                    let now = self.scheduler.now();
                    self.scheduler.lock().world.things.ownership.adopted_by_person(id, now);
                    let source = read_source(&context)?;
                    let is_declared = source.configuration.resource(&address.config()).is_some();
                    let request = ObjectRequest {
                        source,
                        variables: Variables::new(),
                        address: address.clone(),
                        id: id.clone(),
                    };
                    let adopted =
                        handlers::state_edits::adopt::adopt_object(&context, request, &principal)
                            .await;
                    if let Err(RunError::Adoption(AdoptionError::Claimed { .. })) = adopted {
                        words.push(format!("cannot adopt {address} yet"));
                        continue;
                    }
                    let (adopted, diagnostics) = adopted.map_err(|error| error.to_string())?;
                    match adopted {
                        Some(_) => words.push(format!("adopts {id} as {address}")),
                        None if is_declared && !may_fail => {
                            self.violated(format!(
                                "Unadoptable: {id} as {address}: {diagnostics:?}"
                            ));
                        }
                        None => {
                            self.delete_by_hand(&open);
                            words.push(format!("cannot adopt {id} as {address}, and deletes it"));
                        }
                    }
                }
                // The create may still take effect, so the object's absence proves nothing yet.
                _ if context.environment.clock.seconds()
                    <= doubt.since + terms.margin + terms.skew =>
                {
                    words.push(format!("comes too early to look for {address}"));
                }
                _ => {
                    self.delete_by_hand(&open);
                    match handlers::state_edits::dismiss::dismiss(
                        estate, address, None, &principal, terms,
                    )
                    .await
                    {
                        Ok(_) => words.push(format!("dismisses the doubt about {address}")),
                        // A later round tries again.
                        Err(RunError::Adoption(
                            AdoptionError::TooEarly { .. } | AdoptionError::Claimed { .. },
                        )) => {
                            words.push(format!("comes too early to dismiss {address}"));
                        }
                        Err(error) => return Err(error.to_string()),
                    }
                }
            }
        }
        Ok(words)
    }

    fn delete_by_hand(&self, ids: &[String]) {
        let mut inner = self.scheduler.lock();
        for id in ids {
            inner.world.things.delete_by_hand(id);
        }
    }

    fn stray_ids(&self, key: &records::Key) -> Vec<String> {
        let inner = self.scheduler.lock();
        let record = inner.world.storage.records.get(key);
        record.map(|record| ids_in(&record.body)).unwrap_or_default()
    }

    /// The objects that a plan created for an instance, and that no record holds.
    fn unrecorded(
        &self,
        reading: &EstateReading,
        plan: &PlanId,
        address: &ResourceInstance,
    ) -> Vec<String> {
        let recorded = recorded_ids(reading);
        let plans = self.plans();
        let Some(made_plan) = plans.iter().find(|made_plan| made_plan.saved.id == *plan) else {
            return Vec::new();
        };
        let label = made_plan.labels.get(address);
        let inner = self.scheduler.lock();
        inner
            .world
            .things
            .all
            .values()
            .filter(|thing| {
                thing.made_by == Some(made_plan.number) && Some(&thing.facts.label) == label
            })
            .map(|thing| thing.facts.id.clone())
            .filter(|id| !recorded.contains(id))
            .collect()
    }

    /// Another user's object that has the name of a create in doubt, if the operator chooses to
    /// adopt it. That happens half of the time.
    fn wanted_from_stranger(
        &self,
        reading: &EstateReading,
        plan: &PlanId,
        address: &ResourceInstance,
    ) -> Option<String> {
        let plans = self.plans();
        let made_plan = plans
            .iter()
            .find(|made_plan| made_plan.saved.id == *plan && made_plan.number % 2 == 0)?;
        let inner = self.scheduler.lock();
        let thing = inner.world.things.named(made_plan.labels.get(address)?)?;
        let is_wanted = thing.made_by.is_none() && thing.ty == *address.resource.ty;
        let id = &thing.facts.id;
        (is_wanted && !recorded_ids(reading).contains(id)).then(|| id.clone())
    }

    /// Other users delete those of their objects that no record holds, which frees the names.
    pub(crate) fn free_names(&self) {
        let unrecorded: Vec<String> = {
            let world = &self.scheduler.lock().world;
            let is_recorded =
                |id: &String| {
                    world.storage.records.iter().any(|(key, record)| {
                        holds_objects(key) && ids_in(&record.body).contains(id)
                    })
                };
            world
                .things
                .all
                .iter()
                .filter(|(_, thing)| thing.made_by.is_none())
                .map(|(id, _)| id.clone())
                .filter(|id| !is_recorded(id))
                .collect()
        };
        if !unrecorded.is_empty() {
            self.log(format_args!("strangers delete {unrecorded:?}"));
            self.delete_by_hand(&unrecorded);
        }
    }

    /// Runs an operator who periodically resolves stray results and creates in doubt.
    pub(crate) async fn operator(self, configuration: Configuration, mut dice: Dice) {
        for round in 1..=3 {
            self.pause(&mut dice, seconds(120)).await;
            self.decide(&configuration, &format!("operator {round}"), true).await;
        }
    }
}

/// The ids of all objects in a record's body.
fn ids_in(body: &[u8]) -> Vec<String> {
    let Ok(json) = serde_json::from_slice::<serde_json::Value>(body) else { return Vec::new() };
    let id = |object: &serde_json::Value| object["values"]["id"].as_str().map(str::to_owned);
    objects_in(&json).filter_map(id).collect()
}

fn recorded_ids(reading: &EstateReading) -> BTreeSet<String> {
    recorded(reading).into_iter().map(|(id, _)| id).collect()
}

/// Every object that the records have, with its instance.
pub(crate) fn recorded(reading: &EstateReading) -> Vec<(String, ResourceInstance)> {
    let objects = reading.state.instances.iter().flat_map(|(address, state)| {
        state
            .current
            .iter()
            .chain(state.deposed.values())
            .map(move |object| (object, address.clone()))
    });
    objects
        .filter_map(|(object, address)| {
            let json: serde_json::Value = serde_json::from_str(&object.attributes).ok()?;
            Some((json["id"].as_str()?.to_owned(), address))
        })
        .collect()
}
