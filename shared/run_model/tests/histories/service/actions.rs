//! The steps of a history. After each, all runs go as far as they can.

use super::{Mishap, Phase, Push, Run, Service};
use crate::layout::Estate;
use crate::repository::{Commit, Edit, FIRST_INPUT};
use run_model::ledger::{Event, Outcome};
use run_model::run_facts::{RunFacts, Scope, Trigger};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Push(Edit),
    /// A push whose webhook is lost, unless `Deliver` follows.
    Unreported(Edit),
    Deliver,
    Check,
    /// The action, with a mishap for the first run of that estate which follows.
    With(&'static Action, Estate, Mishap),
    Resume(Estate),
    /// Approves the oldest waiting plan, with an override if it asks for one.
    Approve(Estate),
    ApproveNewest,
    /// Applies the saved plan of the last run that has ended while it waited for an approval.
    ApplySaved(Estate),
    Reject(Estate),
    /// The oldest waiting plan gets no decision in time.
    Expire(Estate),
    /// Cancels the newest run that does not apply yet.
    Cancel(Estate),
    Stop(Estate),
    Retry(Estate),
    Submit(Estate),
    /// Submits the last commit before the applied one that has other objects.
    SubmitOlder(Estate),
    /// Submits a commit before the head, whatever the estate has applied.
    SubmitCommit(Estate, Commit),
    /// `SubmitOlder`, and its approval.
    RollBack(Estate),
    /// Requests a destroy, and approves it.
    Destroy(Estate),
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
            Action::With(action, estate, mishap) => {
                self.records(estate).next_mishap = Some(mishap);
                self.act(*action)?;
                let has_happened = self.records(estate).next_mishap.is_none();
                return has_happened.then_some(());
            }
            Action::Resume(estate) => {
                let mut runs = self.runs.iter_mut();
                runs.find(|run| run.estate == estate && run.is_paused())?.mishap = None;
            }
            Action::Approve(estate) => self.approve(self.find(estate, Phase::Approval)?)?,
            Action::ApproveNewest => self.approve_newest()?,
            Action::ApplySaved(estate) => self.apply_saved(estate)?,
            Action::Reject(estate) => self.decline(self.find(estate, Phase::Approval)?),
            Action::Expire(estate) => {
                self.end(self.find(estate, Phase::Approval)?, Outcome::Failed)
            }
            Action::Cancel(estate) => {
                let may_cancel = |run: &Run| run.estate == estate && run.phase != Phase::Apply;
                self.decline(self.runs.iter().rposition(may_cancel)?);
            }
            Action::Stop(estate) => {
                let index = self.find(estate, Phase::Apply)?;
                let run = &mut self.runs[index];
                run.was_stopped = true;
                run.mishap = Some(Mishap::FailedApply);
                self.oracle.declined(estate, &run.shown);
            }
            Action::Retry(estate) => {
                let failed = self.records(estate).failures.last()?.clone();
                let later = self.ledger(estate).later_commit(&failed.facts);
                if later.is_some() && !failed.wants_applied_commit {
                    return None;
                }
                self.start(estate, failed.shown.commit, Trigger::Request);
            }
            Action::Submit(estate) => {
                self.start(estate, head, Trigger::Request);
            }
            Action::SubmitOlder(estate) => self.submit_older(estate)?,
            Action::SubmitCommit(estate, commit) => {
                if commit == head || !self.oracle.git.contains(head, commit) {
                    return None;
                }
                self.start(estate, commit, Trigger::Request);
            }
            Action::RollBack(estate) => {
                self.submit_older(estate)?;
                self.approve_newest()?;
            }
            Action::Destroy(estate) => {
                let run = self.start(estate, head, Trigger::Request);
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

    fn submit_older(&mut self, estate: Estate) -> Option<()> {
        let git = &self.oracle.git;
        let applied = super::number(self.ledger(estate).applied_commit()?);
        let objects = self.oracle.objects(estate);
        let differs =
            |commit: &Commit| git.objects(estate, *commit)[..FIRST_INPUT] != objects[..FIRST_INPUT];
        let older = git.line(applied).find(differs)?;
        self.start(estate, older, Trigger::Request);
        Some(())
    }

    fn approve_newest(&mut self) -> Option<()> {
        let id = self.runs.last()?.facts.id.clone();
        self.run_all();
        let waits = |run: &Run| run.facts.id == id && run.phase == Phase::Approval;
        self.runs.iter().position(waits).map_or(Some(()), |index| self.approve(index))
    }

    fn apply_saved(&mut self, estate: Estate) -> Option<()> {
        let failures = &self.records(estate).failures;
        let mut made = failures.iter().rfind(|run| run.phase == Phase::Approval)?.clone();
        // If this refuses the request, the person reads the warning and repeats it.
        self.recheck(&mut made);
        let facts = RunFacts { trigger: Trigger::SavedPlan, ..made.facts };
        let rollback = self.ledger(estate).rollback_of(&facts).or(facts.rollback);
        let run = self.start(estate, made.shown.commit, Trigger::SavedPlan);
        run.facts.rollback = rollback;
        run.facts.planned_by = Some(facts.id);
        run.shown.basis = made.shown.basis;
        run.shown.inputs = made.shown.inputs;
        run.shown.is_submitted = made.shown.is_submitted;
        run.shown.is_held = made.shown.is_held;
        run.shown.needs_override = made.shown.needs_override;
        let facts = run.facts.clone();
        self.record(estate, Event::Entered(&facts));
        self.approve(self.runs.len() - 1)
    }

    fn decline(&mut self, index: usize) {
        let run = self.runs[index].clone();
        self.oracle.declined(run.estate, &run.shown);
        self.record(run.estate, Event::Declined { run: &run.facts, now: self.oracle.now });
        self.end(index, Outcome::Declined);
    }
}
