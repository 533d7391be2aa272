//! A run as its state describes it, and the conversions between that and the stored form,
//! [`RunState`].

use super::{AnyRequest, Run};
use crate::counts::PlanCounts;
use crate::order::RunOrder;
use crate::origin::Origin;
use crate::progress::RunProgress;
use crate::source::RunSource;
use crate::state::{FORMAT, NewRun, RunState};
use crate::status::Status;
use engine_model::environment::identifiers::WriteId;

/// A run whose origin has not been read. Lists of runs use it, because it costs one read instead of
/// two.
pub type StoredRun = Run<RequestCopy>;

/// The parts of a request that the run's state repeats. The other fields have values that permit
/// nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestCopy(Origin);

impl AnyRequest for RequestCopy {
    fn unverified(&self) -> &Origin {
        &self.0
    }
}

impl StoredRun {
    /// The state with which a run begins.
    pub fn new(origin: Origin, write_id: WriteId, now: i64) -> StoredRun {
        let bundle = origin.archive.clone();
        let plan = origin.plan.clone();
        Run {
            id: origin.run.clone(),
            estate: origin.estate.clone(),
            request: RequestCopy(Origin { requested: now, ..origin }),
            progress: RunProgress { updated: now, bundle, plan, ..RunProgress::default() },
            status: Status::Requested,
            cancelled_by: None,
            superseded_by: None,
            has_origin: false,
            write_id,
        }
    }

    /// Takes the request from the run's origin. A run without one keeps its copy.
    pub fn verify(self, origin: Option<Origin>) -> Run {
        Run {
            id: self.id,
            estate: self.estate,
            has_origin: origin.is_some(),
            request: origin.unwrap_or(self.request.0),
            progress: self.progress,
            status: self.status,
            cancelled_by: self.cancelled_by,
            superseded_by: self.superseded_by,
            write_id: self.write_id,
        }
    }

    /// The copy of the request, to repeat a change of the origin that lists of runs show.
    pub fn request_copy_mut(&mut self) -> &mut Origin {
        &mut self.request.0
    }

    /// Marks the state as a new version, which is about to be written.
    pub fn stamp(&mut self, write_id: WriteId, now: i64) {
        self.write_id = write_id;
        self.progress.updated = now;
    }
}

impl From<RunState> for StoredRun {
    fn from(state: RunState) -> StoredRun {
        let commit = state.commit().cloned();
        let order = state.order;
        let new = NewRun {
            run: state.run.clone(),
            estate: state.estate.clone(),
            kind: state.kind,
            source: state.source,
            before: state.before,
            author: state.author,
            authors: state.authors,
            bundle: None,
            plan: None,
        };
        let request = Origin {
            commit,
            options: state.options,
            cause: order.cause,
            rollout: order.rollout,
            retried: order.retried,
            downstream: order.downstream.clone(),
            rollback: order.rollback,
            rollback_title: order.rollback_title,
            changes: order.changes,
            preview_basis: order.preview_basis,
            title: order.title,
            names: order.names,
            promotion: order.promotion,
            ..Origin::from_new_run(&new, state.requested)
        };
        let progress = RunProgress {
            updated: state.updated,
            code: state.code,
            ended_by: order.ended_by,
            execution: state.execution,
            task_token: state.task_token,
            bundle: state.bundle,
            plan: state.plan,
            changes: PlanCounts::join(state.changes, state.record_changes),
            has_changes: state.has_changes,
            plan_authors: state.plan_authors,
            findings: state.findings,
            notes: state.notes,
            held_up: state.held_up,
            parts: state.parts,
            logs: state.progress,
            ran_on: state.ran_on,
            waiting_for: order.waiting_for,
            blocked_by: order.blocked_by,
            held_by_stage: order.held_by_stage,
            supersedes: order.supersedes,
            downstream: order.downstream,
            uses: order.uses,
            awaited: order.awaited,
            read: order.read,
            has_postponed_read: order.has_postponed_read,
            is_paused: order.is_paused,
            waits_for_reader: order.waits_for_reader,
            is_off_branch: order.is_off_branch,
            plans_early: false,
            changed_outputs: order.changed_outputs,
            planned_after: order.planned_after,
        };
        Run {
            id: state.run,
            estate: state.estate,
            request: RequestCopy(request),
            progress,
            status: state.status,
            cancelled_by: state.cancelled_by,
            superseded_by: state.superseded_by,
            has_origin: false,
            write_id: state.write_id,
        }
    }
}

impl<R: AnyRequest> From<&Run<R>> for RunState {
    fn from(run: &Run<R>) -> RunState {
        let request = run.unverified_request().clone();
        let progress = run.progress.clone();
        let (changes, record_changes) = PlanCounts::split(progress.changes);
        let downstream = if run.has_origin && request.may_break_downstream() {
            request.downstream
        } else {
            progress.downstream
        };
        let resolved = match request.source {
            RunSource::Revision(_) => request.commit,
            _ => None,
        };
        RunState {
            format: FORMAT,
            write_id: run.write_id.clone(),
            run: run.id.clone(),
            estate: run.estate.clone(),
            kind: request.kind,
            resolved,
            source: request.source,
            before: request.before,
            author: request.author,
            authors: request.authors,
            status: run.status,
            code: progress.code,
            requested: request.requested,
            updated: progress.updated,
            execution: progress.execution,
            bundle: progress.bundle,
            plan: progress.plan,
            changes,
            record_changes,
            has_changes: progress.has_changes,
            plan_authors: progress.plan_authors,
            cancelled_by: run.cancelled_by.clone(),
            superseded_by: run.superseded_by.clone(),
            task_token: progress.task_token,
            notes: progress.notes,
            held_up: progress.held_up,
            parts: progress.parts,
            progress: progress.logs,
            ran_on: progress.ran_on,
            findings: progress.findings,
            options: request.options,
            order: RunOrder {
                cause: request.cause,
                rollout: request.rollout,
                retried: request.retried,
                ended_by: progress.ended_by,
                rollback: request.rollback,
                rollback_title: request.rollback_title,
                changes: request.changes,
                preview_basis: request.preview_basis,
                title: request.title,
                names: request.names,
                promotion: request.promotion,
                held_by_stage: progress.held_by_stage,
                waiting_for: progress.waiting_for,
                blocked_by: progress.blocked_by,
                supersedes: progress.supersedes,
                downstream,
                uses: progress.uses,
                awaited: progress.awaited,
                read: progress.read,
                has_postponed_read: progress.has_postponed_read,
                is_paused: progress.is_paused,
                waits_for_reader: progress.waits_for_reader,
                is_off_branch: progress.is_off_branch,
                changed_outputs: progress.changed_outputs,
                planned_after: progress.planned_after,
            },
        }
    }
}
