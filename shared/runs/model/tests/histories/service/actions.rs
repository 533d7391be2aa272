//! The steps of a history. After each, all runs go as far as they can.

use super::{Mishap, Phase, Push, Run, Service};
use crate::repository::{Edit, Stage};
use run_model::ledger::{Event, Outcome};
use run_model::run_facts::{RunFacts, Scope, Trigger};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Push(Edit),
    /// A push whose webhook is lost, unless `Deliver` follows.
    Unreported(Edit),
    Deliver,
    Check,
    /// The action, with a mishap for the run that it starts.
    With(&'static Action, Stage, Mishap),
    Resume(Stage),
    /// Approves the oldest waiting plan, with an override if it asks for one.
    Approve(Stage),
    ApproveNewest,
    /// Applies the saved plan of the last run that has ended while it waited for an approval.
    ApplySaved(Stage),
    Reject(Stage),
    /// Cancels the newest run that does not apply yet.
    Cancel(Stage),
    Stop(Stage),
    Retry(Stage),
    Submit(Stage),
    /// Submits the last commit before the applied one that has other objects.
    SubmitOlder(Stage),
    /// `SubmitOlder`, and its approval.
    RollBack(Stage),
    /// Requests a destroy, and approves it.
    Destroy(Stage),
}

impl Service {
    /// `None` if the action is not possible now.
    pub(crate) fn act(&mut self, action: Action) -> Option<()> {
        if !matches!(action, Action::Check | Action::Deliver | Action::Resume(_) | Action::With(..))
        {
            self.oracle.now += 1;
        }
        let head = self.oracle.git.head;
        match action {
            Action::Push(edit) => {
                let push = self.push(edit)?;
                self.deliver(push);
            }
            Action::Unreported(edit) => {
                let push = self.push(edit)?;
                self.undelivered.push(push);
            }
            Action::Deliver => {
                if self.undelivered.is_empty() {
                    return None;
                }
                let push = self.undelivered.remove(0);
                self.deliver(push);
            }
            Action::Check => self.check(),
            Action::With(action, stage, mishap) => {
                self.estate(stage).next_mishap = Some(mishap);
                self.act(*action)?;
                let has_happened = self.estate(stage).next_mishap.is_none();
                return has_happened.then_some(());
            }
            Action::Resume(stage) => {
                let mut runs = self.runs.iter_mut();
                runs.find(|run| run.stage == stage && run.is_paused())?.mishap = None;
            }
            Action::Approve(stage) => self.approve(self.find(stage, Phase::Approval)?)?,
            Action::ApproveNewest => self.approve_newest()?,
            Action::ApplySaved(stage) => self.apply_saved(stage)?,
            Action::Reject(stage) => self.decline(self.find(stage, Phase::Approval)?),
            Action::Cancel(stage) => {
                let may_cancel = |run: &Run| run.stage == stage && run.phase != Phase::Apply;
                self.decline(self.runs.iter().rposition(may_cancel)?);
            }
            Action::Stop(stage) => {
                let index = self.find(stage, Phase::Apply)?;
                let run = &mut self.runs[index];
                run.was_stopped = true;
                run.mishap = Some(Mishap::FailedApply);
                self.oracle.declined(stage, &run.shown);
            }
            Action::Retry(stage) => {
                let failed = self.estate(stage).failures.last()?.clone();
                if self.ledger(stage).later_commit(&failed.facts).is_some() {
                    return None;
                }
                self.start(stage, failed.shown.commit, Trigger::Request);
            }
            Action::Submit(stage) => {
                self.start(stage, head, Trigger::Request);
            }
            Action::SubmitOlder(stage) => self.submit_older(stage)?,
            Action::RollBack(stage) => {
                self.submit_older(stage)?;
                self.approve_newest()?;
            }
            Action::Destroy(stage) => {
                let run = self.start(stage, head, Trigger::Request);
                run.facts.scope = Scope::Destroy;
                run.shown.destroys = true;
                self.approve_newest()?;
            }
        }
        self.run_all();
        Some(())
    }

    fn push(&mut self, edit: Edit) -> Option<Push> {
        let before = self.oracle.git.head;
        self.oracle.git.edit(edit)?;
        self.oracle.pushed(before);
        Some(Push { before, after: self.oracle.git.head })
    }

    fn submit_older(&mut self, stage: Stage) -> Option<()> {
        let git = &self.oracle.git;
        let applied = super::number(self.ledger(stage).applied_commit()?);
        let older = git
            .line(applied)
            .find(|commit| git.objects(stage, *commit) != self.oracle.objects(stage))?;
        self.start(stage, older, Trigger::Request);
        Some(())
    }

    fn approve_newest(&mut self) -> Option<()> {
        let id = self.runs.last()?.facts.id.clone();
        self.run_all();
        let waits = |run: &Run| run.facts.id == id && run.phase == Phase::Approval;
        self.runs.iter().position(waits).map_or(Some(()), |index| self.approve(index))
    }

    fn apply_saved(&mut self, stage: Stage) -> Option<()> {
        let failures = &self.estate(stage).failures;
        let made = failures.iter().rfind(|run| run.phase == Phase::Approval)?.clone();
        let facts = RunFacts { trigger: Trigger::SavedPlan, ..made.facts };
        let rollback = self.ledger(stage).rollback_of(&facts).or(facts.rollback);
        let run = self.start(stage, made.shown.commit, Trigger::SavedPlan);
        run.facts.rollback = rollback;
        run.shown.basis = made.shown.basis;
        run.facts.planned_by = Some(facts.id);
        let facts = run.facts.clone();
        self.record(stage, Event::Entered(&facts));
        self.approve(self.runs.len() - 1)
    }

    fn decline(&mut self, index: usize) {
        let run = self.runs[index].clone();
        self.oracle.declined(run.stage, &run.shown);
        self.record(run.stage, Event::Declined { run: &run.facts, now: self.oracle.now });
        self.end(index, Outcome::Declined);
    }
}
