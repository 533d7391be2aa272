//! Compares an estate's ledger with a commit of its branch, and decides what to plan and what to supersede.
//!
//! The decision depends on the ledger and on the branch's history, not on the order of deliveries. A lost, late or repeated
//! delivery therefore leads to the same applied commit.

use crate::ledger::{Change, ChangeSource, Ledger, OpenRun, Scope};
use engine_model::environment::identifiers::RunId;

/// The event that proposes a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// The branch has moved, according to a webhook or to the host's API.
    Push,
    /// The branch was created.
    NewBranch,
    /// A commit is planned without a known predecessor, for example because its first plan was stale. It supersedes nothing.
    Repetition,
    /// An upstream estate has changed an output, or no longer blocks this one.
    Upstream,
    /// A person or an automatic revert has asked for the commit.
    Request,
}

/// The position of the proposed commit relative to another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// The two commits are the same.
    Same,
    /// The proposed commit descends from the other one.
    Ahead,
    /// The proposed commit is an ancestor of the other one.
    Behind,
    /// Each has commits that the other lacks.
    Diverged,
    /// There is no other commit, or the host cannot compare the two.
    Unknown,
}

/// The position of the proposed commit on the branch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OnBranch {
    /// It is the head.
    Head,
    /// No later commit is known to affect the estate.
    Current,
    /// Later commits affect the estate, or change too many files to list.
    Outdated {
        /// The head of the branch.
        head: String,
    },
    /// A force push has removed it.
    Removed,
}

/// A run's commit, with what the repository host reports about it. The comparisons are valid only for the version of the ledger that
/// they were made against.
#[derive(Clone, Debug)]
pub struct Proposal {
    pub run: RunId,
    pub commit: String,
    /// How much of the configuration the run applies.
    pub scope: Scope,
    /// The event that started the run.
    pub trigger: Trigger,
    /// The commit's position on the branch.
    pub on_branch: OnBranch,
    /// Its position relative to [`Ledger::head`].
    pub since_head: Order,
    /// Its position relative to [`Ledger::planned`].
    pub since_planned: Order,
    /// Its position relative to [`Ledger::applied`].
    pub since_applied: Order,
    /// False if no file that the estate uses differs from [`Ledger::planned`].
    pub differs_from_planned: bool,
    /// Whether the host has listed the files that differ from [`Ledger::planned`].
    pub knows_changed_files: bool,
    /// Whether a webhook has reported the push. Otherwise the deployment has found the commit on the branch.
    pub is_delivered: bool,
    /// False if the push of this commit changed no file that the estate uses.
    pub push_affects_estate: bool,
    /// If this commit was force-pushed, the previous head that the push removed from the branch.
    pub push_removed: Option<String>,
    /// The changes since [`Ledger::head`], oldest first.
    pub changes: Vec<Change>,
    /// The commits that this commit contains and [`Ledger::applied`] lacks, if the host lists them.
    pub adds: Vec<String>,
    /// If it is an ancestor of [`Ledger::applied`], the changes between the two, oldest first.
    pub undoes: Vec<Change>,
}

/// What happens to a proposed run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The run is added to the ledger and may plan. Its ledger entry says whether it is a rollback.
    Plan,
    /// The commit changes nothing that the estate uses.
    Untouched,
    /// Another run has planned this commit or an equivalent one.
    Duplicate,
    /// Applying it would undo a later push.
    Outdated,
    /// A force push has removed the commit.
    Removed,
    /// It is unknown whether the commit is older than the applied one.
    UnknownOrder,
}

/// Whether an estate may need a run for the head of its branch. A commit that has failed or was rejected gets no second one.
pub fn is_due(ledger: &Ledger, head: &str) -> bool {
    ledger.planned.as_deref() != Some(head) && ledger.failed.as_deref() != Some(head)
}

/// Decides about a run, and records the decision in the ledger. Repeating it changes nothing.
pub fn reconcile(ledger: &mut Ledger, proposal: &Proposal) -> Decision {
    if ledger.open_run(&proposal.run).is_some() {
        return Decision::Plan;
    }
    let decision = decide(ledger, proposal);
    let commit = || Some(proposal.commit.clone());
    match decision {
        Decision::Untouched if proposal.is_newest() && !proposal.differs_from_planned => {
            // The commits since the applied one have no net effect on the estate.
            if ledger.runs.is_empty() && ledger.planned.as_deref() == ledger.applied_commit() {
                ledger.unapplied.retain(|it| it.commit().is_none() || it.setback.is_some());
            }
            (ledger.head, ledger.planned) = (commit(), commit());
        }
        Decision::Plan | Decision::Outdated if proposal.is_newest() => {
            ledger.head = commit();
            proposal.changes.iter().for_each(|change| ledger.add(change.clone()));
        }
        Decision::Untouched | Decision::UnknownOrder => {}
        // The commit is not new, but a late webhook still adds its pusher to the authors.
        _ => {
            for change in &proposal.changes {
                let is_input = decision == Decision::Plan && change.source == ChangeSource::Other;
                if !ledger.add_authors(change) && is_input {
                    ledger.unapplied.insert(0, change.clone());
                }
            }
        }
    }
    if decision == Decision::Plan {
        admit(ledger, proposal);
    }
    decision
}

fn decide(ledger: &Ledger, proposal: &Proposal) -> Decision {
    let Proposal { trigger, on_branch, since_planned, .. } = proposal;
    let is_current = proposal.is_current();
    if *trigger == Trigger::Push {
        if *since_planned == Order::Same {
            return Decision::Duplicate;
        }
        let is_left_to_others = !is_current || !proposal.is_newest();
        if !proposal.differs_from_planned || (is_left_to_others && !proposal.push_affects_estate) {
            return Decision::Untouched;
        }
        if *on_branch == OnBranch::Current && *since_planned == Order::Behind {
            return Decision::Duplicate;
        }
    }
    let follows_branch =
        matches!(trigger, Trigger::Push | Trigger::NewBranch | Trigger::Repetition);
    match on_branch {
        OnBranch::Outdated { .. } if follows_branch => Decision::Outdated,
        OnBranch::Removed if follows_branch => Decision::Removed,
        // Refuse a commit whose order is unknown, except the branch's head: otherwise the estate could never be applied
        // again. The head is treated as a rollback.
        _ if ledger.applied.is_some()
            && proposal.since_applied == Order::Unknown
            && !is_current =>
        {
            Decision::UnknownOrder
        }
        _ => Decision::Plan,
    }
}

fn admit(ledger: &mut Ledger, proposal: &Proposal) {
    let Proposal { run, commit, scope, .. } = proposal;
    let mut open = OpenRun::new(run.clone(), Some(commit.clone()), *scope);
    open.rollback = match (ledger.applied_commit(), proposal.since_applied, &proposal.on_branch) {
        (Some(_), Order::Same | Order::Ahead, _) => None,
        (Some(applied), ..) => Some(applied.to_owned()),
        // The later commits may have been applied from the CLI.
        (None, _, OnBranch::Outdated { head }) => Some(head.clone()),
        (None, ..) => proposal.push_removed.clone(),
    };
    open.undoes.clone_from(&proposal.undoes);
    open.unconfirmed = proposal.trigger == Trigger::Push && !proposal.is_known_change();
    if scope.is_full() {
        if proposal.is_newest() {
            ledger.put_last(run, commit);
            open.rewinds = matches!(proposal.since_planned, Order::Behind | Order::Diverged);
            if open.rewinds && open.rollback.is_none() {
                open.rollback = ledger.partly_applied_besides(commit).map(str::to_owned);
            }
            // A run with plan options sets no commit status, so it does not replace the run that the push started.
            if proposal.is_current() && *scope == Scope::Full {
                ledger.planned = Some(commit.clone());
            }
        } else if proposal.since_applied == Order::Ahead && ledger.position(commit).is_none() {
            let is_earlier =
                |it: &Change| proposal.adds.iter().any(|added| it.commit() == Some(added));
            let position = ledger.unapplied.iter().rposition(is_earlier).map_or(0, |last| last + 1);
            ledger.unapplied.insert(position, Change::planned(run, commit));
        }
        open.rollback = open.rollback.or_else(|| ledger.undone_by(commit).map(str::to_owned));
    }
    if proposal.supersedes() {
        // A run with plan options, such as a destroy, is a person's request. Only a newer commit replaces it.
        let is_obsolete = |older: &&mut OpenRun| {
            older.commit.as_ref().is_some_and(|it| it != commit || older.scope == Scope::Full)
        };
        for older in ledger.runs.iter_mut().filter(is_obsolete) {
            older.superseded_by.get_or_insert_with(|| run.clone());
        }
    }
    ledger.open(open);
}

impl Proposal {
    /// Whether no run has seen a later commit of the branch.
    fn is_newest(&self) -> bool {
        match self.on_branch {
            OnBranch::Head => true,
            OnBranch::Removed => false,
            OnBranch::Current | OnBranch::Outdated { .. } => self.since_head != Order::Behind,
        }
    }

    /// Whether the host has reported a push of the estate's files, or has listed them among the changes since its last run.
    fn is_known_change(&self) -> bool {
        self.knows_changed_files || self.is_delivered && self.push_affects_estate
    }

    fn is_current(&self) -> bool {
        matches!(self.on_branch, OnBranch::Head | OnBranch::Current)
    }

    fn supersedes(&self) -> bool {
        matches!(self.trigger, Trigger::Push | Trigger::NewBranch | Trigger::Upstream)
            && (self.is_newest() || self.is_current())
    }
}
