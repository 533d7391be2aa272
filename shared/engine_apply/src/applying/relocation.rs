//! Records planned moves and imports. This comes first, so that every later write finds the record
//! at its new address.

use super::instance_records::InstanceRecords;
use super::members::Members;
use engine_evaluate::evaluation::EvalContext;
use engine_model::plan::Plan;
use engine_model::state::InstanceState;
use engine_transaction::recorder::{RecordError, Recorder, Step};
use futures::stream::{self, StreamExt};
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use values::address::ResourceInstance;

/// One move: the new address and the old one.
type Move<'a> = (&'a ResourceInstance, &'a ResourceInstance);

/// The context for recording moves and imports.
pub(super) struct Relocation<'a> {
    pub(super) context: &'a EvalContext,
    pub(super) plan: &'a Plan,
    pub(super) recorder: &'a dyn Recorder,
    pub(super) records: &'a InstanceRecords,
    pub(super) members: &'a Members,
}

impl Relocation<'_> {
    /// Records the moves of a plan. Reports those that failed and returns their new addresses,
    /// which the apply must then skip.
    pub(super) async fn record_moves(&self) -> BTreeSet<ResourceInstance> {
        let parallelism = self.context.environment.parallelism.max(1);
        let failed: Vec<Vec<ResourceInstance>> = stream::iter(self.chains())
            .map(|chain| self.record_chain(chain))
            .buffer_unordered(parallelism)
            .collect()
            .await;
        failed.into_iter().flatten().collect()
    }

    /// Orders moves into chains. A move to an occupied address follows the move that vacates it.
    fn chains(&self) -> Vec<Vec<Move<'_>>> {
        let moves = &self.plan.moves;
        let vacated: BTreeSet<&ResourceInstance> = moves.values().collect();
        moves
            .iter()
            .filter(|(now, _)| !vacated.contains(now))
            .map(|(now, origin)| {
                let mut chain = vec![(now, origin)];
                let mut at = origin;
                while let Some((now, origin)) = moves.get_key_value(at) {
                    chain.push((now, origin));
                    at = origin;
                }
                chain
            })
            .collect()
    }

    async fn record_chain(&self, chain: Vec<Move<'_>>) -> Vec<ResourceInstance> {
        for (index, (now, origin)) in chain.iter().enumerate() {
            if self.members.is_begun(now) {
                // The move is an instance's first step, so it is already recorded.
                continue;
            }
            let moved = if self.context.stop.is_stopping() {
                Ok(false)
            } else {
                self.record_move(now, origin).await.map(|()| true)
            };
            if matches!(moved, Ok(true)) {
                continue;
            }
            if let Err(e) = moved {
                let error = Diagnostic::from(e);
                self.context.report([error.for_address(now.to_string())]);
            }
            // The rest of the chain would move to addresses that are still occupied.
            return chain[index..].iter().map(|(now, _)| (*now).clone()).collect();
        }
        Vec::new()
    }

    async fn record_move(
        &self,
        now: &ResourceInstance,
        origin: &ResourceInstance,
    ) -> Result<(), RecordError> {
        let state = if now.resource.ty == origin.resource.ty {
            self.records.get(now)
        } else {
            self.records.as_planned(now)?
        };
        if state.current.is_none() && state.deposed.is_empty() {
            // The remote object no longer exists, so only the old record is removed.
            self.recorder.write(origin, &InstanceState::default(), Step::Done).await
        } else {
            let step = self.members.step_before_parts(now);
            self.recorder.write_moved(origin, now, &state, step).await?;
            self.records.begin_with(now, state);
            Ok(())
        }
    }

    /// Records imported objects. Reports failures and returns their addresses.
    pub(super) async fn record_imports(&self) -> BTreeSet<ResourceInstance> {
        let parallelism = self.context.environment.parallelism.max(1);
        stream::iter(&self.plan.imports)
            .map(|(address, key)| async move {
                if self.members.is_begun(address) {
                    return None;
                }
                if self.context.stop.is_stopping() {
                    return Some(address.clone());
                }
                match self.record_import(address).await {
                    Ok(()) => {
                        self.context.environment.hook(|hook| hook.post_import(address, key));
                        None
                    }
                    Err(e) => {
                        let error = Diagnostic::from(e);
                        self.context.report([error.for_address(address.to_string())]);
                        Some(address.clone())
                    }
                }
            })
            .buffer_unordered(parallelism)
            .filter_map(|failed| async move { failed })
            .collect()
            .await
    }

    async fn record_import(&self, address: &ResourceInstance) -> Result<(), RecordError> {
        let state = self.records.as_planned(address)?;
        let step = self.members.step_before_parts(address);
        self.recorder.write(address, &state, step).await?;
        self.records.begin_with(address, state);
        Ok(())
    }
}
