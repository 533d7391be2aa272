//! Decides which plan's definition of each root output holds.
//!
//! Outputs are not claimed, because several transactions may change resources behind one. Only a change of an output's definition
//! excludes others. The estate's record has the definitions, and a transaction replaces them by compare-and-swap before it decides.

use super::{Executing, Transaction, TransactionError};
use crate::estate::{EstateHeader, EstateReading};
use engine_model::plan::changes::Action;
use engine_model::record_format::body::fields::RecordedDefinition;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::{Assumptions, OutputDefinition};
use engine_model::state::State;
use engine_model::verdict::{PLAN_AGAIN, RejectCode, Stage, Verdict};
use std::collections::BTreeMap;

/// A plan's output definitions, with the outputs as they are recorded now.
pub(super) struct Redefinitions<'a> {
    plan: &'a SavedPlan,
    planned: BTreeMap<String, OutputDefinition>,
    now: &'a State,
}

enum Decision {
    /// The estate's definition stays, because it is the plan's own or a newer one that the plan does not contest.
    Keep,
    Replace,
    /// Another run has changed the definition too.
    Conflict,
}

impl<'a> Redefinitions<'a> {
    pub(super) fn new(
        plan: &'a SavedPlan,
        assumptions: Option<&Assumptions>,
        now: &'a State,
    ) -> Redefinitions<'a> {
        // A plan of an earlier release knows no definitions. Only the values of the outputs that it changes can be compared.
        let without_digests = || {
            let changes = plan.plan.changes.outputs.iter();
            let changes = changes.filter(|(_, change)| change.action != Action::NoOp);
            changes.map(|(name, _)| (name.to_string(), OutputDefinition::default())).collect()
        };
        let planned = assumptions.map_or_else(without_digests, |it| it.outputs.clone());
        Redefinitions { plan, planned, now }
    }

    fn decide(
        &self,
        name: &str,
        definition: &OutputDefinition,
        now: Option<&RecordedDefinition>,
    ) -> Decision {
        let plan = &self.plan.plan;
        let now = now.map(|now| &now.digest);
        let [shown, found] = [&*plan.previous, self.now]
            .map(|state| state.outputs.get(name).map(|output| output.value.unmark_deep()));
        let changes = plan.changes.outputs.get(name).is_some_and(|it| it.action != Action::NoOp);
        // An output without any definition may have been written by anything.
        let is_unexplained = now.is_none() && definition.recorded.is_none() && found.is_some();
        if now == definition.planned.as_ref() && !is_unexplained {
            return Decision::Keep;
        }
        let is_as_planned = match &definition.recorded {
            Some(recorded) => {
                now == Some(recorded) && (!definition.is_pending || changes && shown == found)
            }
            // The first apply after a migration or an upgrade adds the definitions, and need not have changed any.
            None => shown == found && (now.is_none() || changes && found.is_some()),
        };
        let may_redefine = definition.recorded.is_none() || definition.is_changed();
        match is_as_planned {
            true => Decision::Replace,
            false if changes && may_redefine => Decision::Conflict,
            false => Decision::Keep,
        }
    }

    /// Rejects the outputs that both this plan and another run have redefined.
    pub(super) fn conflicts(&self, header: Option<&EstateHeader>) -> Vec<Verdict> {
        let recorded = header.map(EstateHeader::output_definitions).unwrap_or_default();
        let conflicts = self.planned.iter().filter_map(|(name, definition)| {
            let now = recorded.get(name);
            matches!(self.decide(name, definition, now), Decision::Conflict).then_some((name, now))
        });
        let verdicts = conflicts.map(|(name, now)| {
            let message = match now {
                Some(now) => format!("{} has changed the output since the plan was made", now.by),
                None => {
                    "another run has removed or changed the output since the plan was made".into()
                }
            };
            let verdict = Verdict::reject(Stage::Records, RejectCode::Stale, message);
            verdict.on(format_args!("output.{name}")).remedy(PLAN_AGAIN)
        });
        verdicts.collect()
    }

    fn replace_in(&self, header: &mut EstateHeader, by: &str) {
        let mut recorded = header.output_definitions();
        for (name, definition) in &self.planned {
            if let Decision::Replace = self.decide(name, definition, recorded.get(name)) {
                match definition.planned.clone() {
                    Some(digest) => {
                        let (transaction, by) = (self.plan.id.clone(), by.to_owned());
                        recorded
                            .insert(name.clone(), RecordedDefinition { digest, transaction, by })
                    }
                    None => recorded.remove(name),
                };
            }
        }
        header.set_output_definitions(&recorded);
    }
}

impl Transaction {
    /// Makes the plan's output definitions the estate's. Call it after all checks have passed. It returns rejections and changes nothing
    /// if another run has redefined one of them since `reading`. It costs a write only if a definition changes.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn define_outputs(
        &mut self,
        plan: &SavedPlan,
        reading: &EstateReading,
    ) -> Result<Vec<Verdict>, TransactionError> {
        let redefinitions = Redefinitions::new(plan, plan.assumptions().as_ref(), &reading.state);
        let run = self.lease.body().await.run;
        let by = format!("run {run} by {}", self.principal);
        let header = self.estate.change_header(reading.header.clone(), |header| {
            if redefinitions.conflicts(Some(header)).is_empty() {
                redefinitions.replace_in(header, &by);
            }
        });
        let header = header.await?;
        let conflicts = redefinitions.conflicts(Some(&header));
        // The serial must stay that of this transaction's beginning, by which it notices other runs.
        if header.serial == self.header.serial {
            self.header = header;
        }
        Ok(conflicts)
    }
}

impl Executing {
    /// Makes waiting plans treat all outputs as redefined, before their values are written without a configuration.
    pub(crate) async fn forget_output_definitions(&self) -> Result<(), TransactionError> {
        let estate = &self.transaction.estate;
        let forget = |header: &mut EstateHeader| header.set_output_definitions(&BTreeMap::new());
        estate.change_header(estate.read_header().await?, forget).await?;
        Ok(())
    }
}
