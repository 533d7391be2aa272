//! A commit and its descendants, some of them reverts, are planned in real clones and applied in
//! any order. If the latest commit's apply succeeds, the cloud must end as that commit describes
//! it. Some applies are killed, and most of those are tried again.

use super::commit::Commit;
use super::edit::EditKind::{
    Add, AddUser, Remove, RemoveOutput, Replace, Resize, SetA, SetB, SetOutput, SetVariable,
};
use super::edit::{Author, Edit, EditKind};
use super::estate::MemoryEstate;
use super::files::files;
use super::kill::KILL_POINTS;
use super::oracle::{Checked, Fault, Snapshot, require};
use super::repository::{Checkout, NewCommit, Repository};
use super::{Base, search, seeds};
use engine_model::plan::options::Variables;
use engine_model::saved_plan::{PlannedCommit, RollbackConsent, SavedPlan};
use engine_model::verdict::{RejectCode, Verdict};
use simulation::dice::Dice;

/// Renames are left out. Reverting one deletes and creates one name, which Terraform gets wrong
/// too.
const EDITS: &[EditKind] = &[
    Add,
    AddUser,
    Remove,
    Remove,
    RemoveOutput,
    Replace,
    Resize,
    SetA,
    SetB,
    SetB,
    SetOutput,
    SetVariable,
];

const CHECKOUTS: [Checkout; 5] = [
    Checkout::Full,
    Checkout::FullDetached,
    Checkout::Shallow,
    Checkout::ShallowJob,
    Checkout::ArchiveJob,
];

/// How the commit times follow each other.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Times {
    Rising,
    /// As after a rebase.
    Equal,
    /// The committers' clocks are wrong, so only full clones are used.
    Falling,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Step {
    Plan(usize),
    Apply(usize),
    ApplyAtOnce(usize, usize),
    Kill { commit: usize, point: usize },
}

impl Step {
    fn applies(self, commit: usize) -> bool {
        match self {
            Step::Apply(only) => only == commit,
            Step::ApplyAtOnce(first, second) => first == commit || second == commit,
            Step::Plan(_) | Step::Kill { .. } => false,
        }
    }
}

#[derive(Debug)]
struct Story {
    /// The first is applied already.
    commits: Vec<Commit>,
    times: Times,
    checkouts: Vec<Checkout>,
    steps: Vec<Step>,
}

impl Story {
    fn new(base: &Commit, dice: &mut Dice) -> Story {
        let mut author = Author { dice: dice.fork(), focus: None };
        let mut commits = vec![base.clone()];
        for _ in 0..2 + dice.below(3) {
            let reverted = dice.pick(&commits).unwrap().clone();
            let is_revert = commits.len() > 1 && dice.happens(350);
            commits.push(if is_revert { reverted } else { edited(&commits, &mut author) });
        }
        let times = [Times::Rising, Times::Rising, Times::Equal, Times::Falling][dice.below(4)];
        let kinds = if times == Times::Falling { &CHECKOUTS[..2] } else { &CHECKOUTS };
        let usual = *dice.pick(kinds).unwrap();
        let mut checkouts = Vec::new();
        for _ in &commits {
            checkouts.push(if dice.happens(250) { *dice.pick(kinds).unwrap() } else { usual });
        }
        Story { steps: steps(commits.len() - 1, dice), commits, times, checkouts }
    }

    /// Kills a first apply of one commit, at any time between its plan and its other apply. That
    /// one is sometimes left out.
    fn add_kill(&mut self, dice: &mut Dice) {
        let commit = 1 + dice.below(self.commits.len() - 1);
        let planned = self.steps.iter().position(|step| *step == Step::Plan(commit)).unwrap();
        let applied = self.steps.iter().position(|step| step.applies(commit)).unwrap();
        if self.steps[applied] == Step::Apply(commit) && dice.happens(300) {
            self.steps.remove(applied);
        }
        let point = KILL_POINTS.start + dice.below(KILL_POINTS.len());
        self.steps.insert(applied - dice.below(applied - planned), Step::Kill { commit, point });
    }

    fn repository(&self) -> Repository {
        let mut commits = Vec::new();
        for (index, commit) in self.commits.iter().enumerate() {
            let seconds = match self.times {
                Times::Rising => 60,
                Times::Equal => 0,
                Times::Falling => -60,
            };
            commits.push(NewCommit {
                branch: "main".into(),
                parents: Vec::from_iter(index.checked_sub(1)),
                time: 1_000_000 + seconds * index as i64,
                files: files(commit),
            });
        }
        Repository::new(&commits)
    }

    /// Whether two checkouts show more of the order than times that could be of two branches.
    fn proves_order(&self, earlier: usize, later: usize) -> bool {
        let has_parent = self.checkouts[later] != Checkout::ArchiveJob && earlier + 1 == later;
        let is_one_pipeline = self.checkouts[earlier] == self.checkouts[later];
        self.checkouts[later].has_history()
            || has_parent
            || is_one_pipeline && self.shows_order(earlier, later)
    }

    /// Whether the checkouts of two commits show which of them is the later one.
    fn shows_order(&self, earlier: usize, later: usize) -> bool {
        let has_git = |index: usize| self.checkouts[index] != Checkout::ArchiveJob;
        self.checkouts[later].has_history()
            || (has_git(later) && earlier + 1 == later)
            || (has_git(later) && has_git(earlier) && self.times == Times::Rising)
    }
}

/// The last commit with one more edit. No block is added under a name that another has had.
fn edited(commits: &[Commit], author: &mut Author) -> Commit {
    let last = &commits[commits.len() - 1];
    for _ in 0..20 {
        let Some(edit) = author.edit(last, EDITS) else { break };
        let is_unfit = match &edit {
            Edit::Add(id, _) => commits.iter().any(|commit| commit.blocks.contains_key(id)),
            Edit::Forget(_) => true,
            _ => false,
        };
        if !is_unfit && let Some(next) = edit.on(last, &commits[0]) {
            return next;
        }
    }
    last.clone()
}

/// Plans and applies each commit up to `latest`. All plans come before the apply of `latest`.
fn steps(latest: usize, dice: &mut Dice) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut unplanned = Vec::from_iter(1..=latest);
    let mut waiting = Vec::<usize>::new();
    while !unplanned.is_empty() {
        let older = waiting.iter().position(|commit| *commit != latest);
        if let Some(position) = older
            && dice.happens(250)
        {
            steps.push(Step::Apply(waiting.remove(position)));
        } else {
            let commit = unplanned.remove(if dice.happens(700) { 0 } else { unplanned.len() - 1 });
            steps.push(Step::Plan(commit));
            waiting.push(commit);
        }
    }
    while !waiting.is_empty() {
        let commit = waiting.remove(dice.below(waiting.len()));
        if !waiting.is_empty() && dice.happens(300) {
            steps.push(Step::ApplyAtOnce(commit, waiting.remove(dice.below(waiting.len()))));
        } else {
            steps.push(Step::Apply(commit));
        }
    }
    steps
}

/// A saved plan, and the commits whose applies have passed their checks since it was made.
struct Waiting {
    saved: SavedPlan,
    applied_since: Vec<usize>,
    /// The later commits that had passed their checks before it, if it has changes.
    undone: Vec<usize>,
    precedes_kill: bool,
}

struct Run<'a> {
    story: &'a Story,
    repository: Repository,
    estate: MemoryEstate,
    plans: Vec<Option<Waiting>>,
    /// The commits whose applies have succeeded.
    applied: Vec<usize>,
    passed_checks: Vec<usize>,
    killed: Option<usize>,
}

impl Run<'_> {
    /// Returns the plan and its warnings.
    async fn plan(&self, index: usize) -> (SavedPlan, String) {
        let commit = self.repository.check_out(index, self.story.checkouts[index]);
        self.estate.plan_commit(&files(&self.story.commits[index]), Some(commit)).await
    }

    async fn perform(&mut self, step: Step) -> Checked {
        match step {
            Step::Plan(index) => {
                let (saved, _) = self.plan(index).await;
                let mut undone = self.passed_checks.clone();
                undone.retain(|other| *other > index && saved.plan.changes_anything());
                self.plans[index] = Some(Waiting {
                    saved,
                    applied_since: Vec::new(),
                    undone,
                    precedes_kill: false,
                });
                Ok(())
            }
            Step::Apply(index) => self.apply(index).await,
            Step::Kill { commit, point } => {
                self.killed = Some(commit);
                for plan in self.plans.iter_mut().flatten() {
                    plan.precedes_kill = true;
                }
                if self.estate.apply_and_kill(&self.waiting(commit).saved, point).await {
                    self.note_passed_checks(commit);
                }
                Ok(())
            }
            Step::ApplyAtOnce(first, second) => {
                let saved = [first, second].map(|index| self.waiting(index).saved.clone());
                let refusals = self.estate.apply_at_once(&saved).await;
                let mut results = Vec::from_iter([first, second].into_iter().zip(refusals));
                results.sort_by_key(|(_, refusals)| !refusals.is_empty());
                for (index, refusals) in results {
                    if refusals.is_empty() {
                        self.note_applied(index);
                    } else if refusals.iter().all(|verdict| verdict.code == Some(RejectCode::Busy))
                    {
                        self.apply(index).await?;
                    }
                }
                Ok(())
            }
        }
    }

    fn waiting(&self, index: usize) -> &Waiting {
        self.plans[index].as_ref().unwrap()
    }

    async fn apply(&mut self, index: usize) -> Checked {
        let refusals = self.estate.apply(&self.waiting(index).saved).await;
        if refusals.is_empty() {
            self.note_applied(index);
            return Ok(());
        }
        // A killed apply may have ended, or have been taken over.
        if self.killed == Some(index) {
            return Ok(());
        }
        // An apply writes its definitions of outputs between its checks and its decision. If it
        // dies there, they conflict with those of a waiting plan, as between two branches.
        let is_on_output = |refusal: &Verdict| {
            refusal.address.as_ref().is_some_and(|address| address.starts_with("output."))
        };
        if self.waiting(index).precedes_kill && refusals.iter().all(is_on_output) {
            return Ok(());
        }
        let dependents = self.new_dependents(index).await;
        let is_on_dependent = |refusal: &Verdict| {
            refusal.address.as_ref().is_some_and(|address| dependents.contains(address))
        };
        if refusals.iter().all(is_on_dependent) {
            return Ok(());
        }
        self.check_refusal(index, &refusals)
    }

    /// The records that have gained a dependency since a plan was made. An apply that shows no
    /// changes can add one, as with a new data source. Terraform then refuses the plan too.
    async fn new_dependents(&self, index: usize) -> Vec<String> {
        let planned = &self.waiting(index).saved.plan.previous.instances;
        let state = self.estate.state().await;
        let mut dependents = Vec::new();
        for (address, instance) in &state.instances {
            let then = planned.get(address).and_then(|instance| instance.current.as_ref());
            let mut dependencies = instance.current.iter().flat_map(|now| now.dependencies.iter());
            if dependencies.any(|on| then.is_none_or(|then| !then.dependencies.contains(on))) {
                dependents.push(address.to_string());
            }
        }
        dependents
    }

    fn note_applied(&mut self, index: usize) {
        self.applied.push(index);
        self.note_passed_checks(index);
    }

    fn note_passed_checks(&mut self, index: usize) {
        self.passed_checks.push(index);
        for plan in self.plans.iter_mut().flatten() {
            plan.applied_since.push(index);
        }
    }

    /// A refusal needs a cause, and names the plan's commit and that of a cause.
    fn check_refusal(&self, index: usize, refusals: &[Verdict]) -> Checked {
        let mut causes = self.waiting(index).applied_since.clone();
        causes.retain(|other| {
            *other > index
                || self.waiting(*other).saved.plan.changes_anything()
                || !self.story.shows_order(*other, index)
        });
        causes.extend(&self.waiting(index).undone);
        require(!causes.is_empty(), Fault::NeedlessRefusal, format!("{index}: {refusals:?}"))?;
        let text = String::from_iter(refusals.iter().map(ToString::to_string));
        let names = |commit: &usize| text.contains(&self.repository.hashes[*commit][..7]);
        require(names(&index) && causes.iter().any(names), Fault::UnclearMessage, &text)
    }

    async fn snapshot(&self) -> Snapshot {
        Snapshot::new(self.estate.cloud(), &*self.estate.state().await)
    }

    /// A new plan of a commit applies. If it goes back, it has to be requested as a rollback.
    async fn check_new_plan(&self, index: usize) -> Checked {
        let (saved, warnings) = self.plan(index).await;
        let mut refusals = self.estate.apply(&saved).await;
        if self.killed.is_none() {
            self.check_rollback(index, &saved, &warnings, &refusals)?;
        }
        let mut begun = self.applied.iter().chain(&self.killed);
        if !refusals.is_empty() && begun.any(|other| *other > index) {
            let commit = self.repository.check_out(index, self.story.checkouts[index]);
            let commit = PlannedCommit { consent: RollbackConsent::Given, ..commit.into() };
            let files = files(&self.story.commits[index]);
            let (saved, _) = self.estate.plan_with(&files, Some(commit), Variables::new()).await;
            refusals = self.estate.apply(&saved).await;
        }
        require(refusals.is_empty(), Fault::NeedlessRefusal, format!("{index}: {refusals:?}"))?;
        self.snapshot().await.check_matches(&self.story.commits[index])
    }

    fn check_rollback(
        &self,
        index: usize,
        saved: &SavedPlan,
        warnings: &str,
        refusals: &[Verdict],
    ) -> Checked {
        let last = self.applied[self.applied.len() - 1];
        if index < last && self.story.proves_order(index, last) && saved.plan.changes_anything() {
            require(
                !refusals.is_empty(),
                Fault::UndoesLaterCommit,
                format!("{index} after {last}"),
            )?;
        }
        require(
            warnings.contains("rollback") != refusals.is_empty(),
            Fault::UnclearMessage,
            warnings,
        )
    }
}

async fn check(base: &Base, seed: u64) -> Checked {
    let mut dice = Dice::new(seed);
    let mut story = Story::new(&base.commit, &mut dice);
    if seed.is_multiple_of(2) {
        story.add_kill(&mut dice);
    }
    println!("{:?}, {:?}, {:?}", story.times, story.checkouts, story.steps);
    let mut run = Run {
        story: &story,
        repository: story.repository(),
        estate: base.estate.copy(dice.fork()).await,
        plans: story.commits.iter().map(|_| None).collect(),
        applied: Vec::new(),
        passed_checks: Vec::new(),
        killed: None,
    };
    let mut refusals = Ok(());
    for step in &story.steps {
        refusals = refusals.and(Box::pin(run.perform(*step)).await);
    }
    let latest = story.commits.len() - 1;
    if run.applied.contains(&latest) {
        run.snapshot().await.check_matches(&story.commits[latest])?;
    }
    refusals?;
    require(!run.applied.is_empty() || run.killed.is_some(), Fault::NeedlessRefusal, "every plan")?;
    Box::pin(run.check_new_plan(dice.below(latest + 1))).await
}

#[tokio::test]
async fn the_latest_commit_wins() {
    search(seeds(0..20), async |base, seed| Box::pin(check(base, seed)).await).await;
}
