//! One decision: notes news, and then does what is next until nothing is.

use super::ending::{admit, end, note_late_stop};
use super::estate_set::EstateIndex;
use super::facts::{Board, Phase, Run, RunIndex};
use super::holds::Rules;
use super::jobs::execution;
use super::news::{ChangedOutputs, JobId, News, PushNews};
use super::next::{Action, Step, next};
use super::order::Order;
use super::planning::{
    learn_dependencies, note_approval, note_concerns, note_plan, note_postponement,
};
use super::releases::note_release;
use super::settings::{note_declared, note_restore, note_settings, reorder};
use super::targets::{note_push, note_request};
use super::terms::{Kind, Outcome};
use super::trimming::trim;
use crate::ids::derived_id;
use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use std::borrow::Cow;
use std::collections::BTreeMap;

impl Board {
    /// Notes the news in turn, starts, ends and admits all runs that are due, and forgets what is
    /// no longer needed. If all news is outdated, the board stays as it is.
    pub fn decide<'n>(&mut self, news: impl IntoIterator<Item = &'n News>) {
        let order = Order::new(self);
        let mut decision = Decision { board: self, order, pushes: BTreeMap::new() };
        for piece in news {
            decision.note(piece);
        }
        decision.settle();
        for run in self.estates.values_mut().flat_map(|estate| &mut estate.runs) {
            if run.phase == Phase::Waiting {
                run.execution = None;
            }
        }
        trim(self);
    }
}

struct Decision<'b, 'n> {
    board: &'b mut Board,
    /// Dependencies that the news adds count only once all of it is noted.
    order: Order,
    /// The push that has brought an ID for each estate's run.
    pushes: BTreeMap<&'n EstateReference, &'n PushNews>,
}

impl<'n> Decision<'_, 'n> {
    fn note(&mut self, news: &'n News) {
        let board = &mut *self.board;
        match news {
            News::Configured(settings) => {
                if settings.version > board.settings_version {
                    note_settings(board, settings);
                    reorder(board, &mut self.order);
                }
            }
            News::Pushed(push) => {
                if note_push(board, push) {
                    self.pushes.extend(push.runs.keys().map(|estate| (estate, push)));
                }
            }
            News::Declared { branch, head, settings_version, depends_on } => {
                if board.head(branch).as_ref() == Some(head) {
                    note_declared(board, branch, *settings_version, depends_on);
                }
            }
            News::Requested(request) => note_request(board, &self.order, request),
            News::Released(release) => note_release(board, release),
            News::Planned { job, plan, concerns, continues } => {
                if let Some(at) = self.end_job(job, *continues, |run| !run.is_applying()) {
                    note_plan(self.board, &self.order, at, plan, concerns);
                }
            }
            News::Postponed { job, continues } => {
                if let Some(at) = self.end_job(job, *continues, |run| !run.is_applying()) {
                    note_postponement(self.board, at);
                }
            }
            News::Learned { job, dependencies, concerns } => {
                if let Some(at) = board.find_run(&job.estate, &job.run)
                    && board.estates[at.estate].runs[at.run].job() == Some(job.number)
                {
                    learn_dependencies(board, at.estate, dependencies);
                    note_concerns(board, at, concerns);
                }
            }
            News::Approved { estate, run, shown } => {
                if let Some(at) = board.find_run(estate, run) {
                    note_approval(board, at, shown);
                }
            }
            News::Declined { estate, run } => self.end_unapplied(estate, run, Outcome::Declined),
            News::Expired { estate, run } => self.end_unapplied(estate, run, Outcome::Refused),
            News::StoppedLate { job } => {
                if let Some(at) = board.find_run(&job.estate, &job.run) {
                    note_late_stop(board, at);
                }
            }
            News::Ended { job, outcome, outputs, continues } => {
                // Only the board decides that a plan has left nothing to do.
                let may_end = |run: &Run| run.is_applying() || *outcome != Outcome::Succeeded;
                if let Some(at) = self.end_job(job, *continues, may_end) {
                    end(self.board, &self.order, at, *outcome, outputs);
                }
            }
            News::Reported { run } => {
                board.reports.remove(run);
            }
            News::Restored { microseconds } => note_restore(board, *microseconds),
        }
    }

    /// The run of a job that has just ended. `None` if the board no longer has that job.
    fn end_job(
        &mut self,
        job: &JobId,
        continues: bool,
        fits: impl Fn(&Run) -> bool,
    ) -> Option<RunIndex> {
        let at = self.board.find_run(&job.estate, &job.run)?;
        let run = &mut self.board.estates[at.estate].runs[at.run];
        if run.job() != Some(job.number) || !fits(run) {
            return None;
        }
        run.execution = continues.then(|| execution(run, job.number));
        Some(at)
    }

    fn end_unapplied(&mut self, estate: &EstateReference, run: &RunId, outcome: Outcome) {
        let Some(at) = self.board.find_run(estate, run) else { return };
        let run = &mut self.board.estates[at.estate].runs[at.run];
        if !run.is_applying() {
            run.execution = None;
            end(self.board, &self.order, at, outcome, &ChangedOutputs::Unknown);
        }
    }

    /// This ends, because each action uses something up: a due attempt, a void plan or a run.
    fn settle(&mut self) {
        let mut may_be_reordered = true;
        loop {
            if std::mem::take(&mut may_be_reordered) {
                reorder(self.board, &mut self.order);
            }
            let actions = next(&Rules::new(self.board, Cow::Borrowed(&self.order)));
            if actions.is_empty() {
                return;
            }
            for action in actions {
                match action {
                    Action::Start(estate) => self.start(estate),
                    Action::Advance(estate, number, step) => {
                        let runs = &self.board.estates[estate].runs;
                        if let Some(run) = runs.iter().position(|run| run.number == number) {
                            self.advance(RunIndex { estate, run }, step);
                        }
                        // A success drops the dependencies that its plan did not have.
                        may_be_reordered |= step == Step::End(Outcome::Succeeded);
                    }
                }
            }
        }
    }

    fn start(&mut self, estate: EstateIndex) {
        let position = self.board.target(estate);
        let Some((commit, cause)) =
            position.commit.as_ref().zip(self.board.estates[estate].due.clone())
        else {
            self.board.estates[estate].due = None;
            return;
        };
        let number = self.board.tick();
        let name = &self.board.estates.keys()[estate];
        let push = self.pushes.remove(name).filter(|push| push.commit == *commit);
        let id = match push.and_then(|push| push.runs.get(name)) {
            Some(id) => id.clone(),
            None => derived_id(&["board", name.0.as_str(), commit, &number.0.to_string()]),
        };
        let mut run = Run::new(id, number, cause, Kind::Full, position);
        if push.is_some_and(|push| push.unrecorded.contains(name)) {
            run.execution = None;
        }
        self.board.estates[estate].runs.push(run);
    }

    fn advance(&mut self, at: RunIndex, step: Step) {
        match step {
            Step::Plan | Step::PlanEarly => {
                let job = self.board.tick();
                let run = &mut self.board.estates[at.estate].runs[at.run];
                run.phase = Phase::Planning;
                run.plan_job = job;
                run.is_early = step == Step::PlanEarly;
            }
            Step::Apply => admit(self.board, at),
            Step::End(outcome) => {
                end(self.board, &self.order, at, outcome, &ChangedOutputs::Unknown)
            }
        }
    }
}
