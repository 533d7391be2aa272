//! The jobs of a team's pipelines: they are planned, wait, are applied in any order, and are run
//! again. No green job may undo a later one or leave its own change out, and no job may be refused
//! without a cause. The oracle knows only the repository's trees and the cloud's objects.

use super::cloud::text;
use super::estate::{MemoryEstate, checked_out};
use super::files::Files;
use super::oracle::{Checked, Fault, require};
use super::repository::{Checkout, NewCommit, Repository};
use super::stories::{block, files};
use super::{Findings, seeds};
use engine_model::saved_plan::SavedPlan;
use engine_model::verdict::Verdict;
use simulation::dice::Dice;
use std::collections::{BTreeMap, BTreeSet};

/// The value of each object, by its name.
type Tree = BTreeMap<usize, u64>;

const NAMES: usize = 6;

/// The checkouts of jobs that show the order of a branch's commits.
const JOBS: [Checkout; 3] = [Checkout::FullJob, Checkout::ShallowJob, Checkout::TimedArchiveJob];

fn configuration(tree: &Tree) -> Files {
    let mut root = String::new();
    for (name, value) in tree {
        let arguments = [format!("tag = {name}"), format!("b = {value}")];
        root += &block(&format!("resource PLAIN o{name}"), &[&arguments[0], &arguments[1]]);
    }
    files(&root)
}

fn deployed(estate: &MemoryEstate) -> Tree {
    let mut tree = Tree::new();
    for object in estate.cloud().objects.values() {
        let name = text(object, "tag").unwrap().parse().unwrap();
        tree.insert(name, text(object, "b").unwrap().parse().unwrap());
    }
    tree
}

fn differences(first: &Tree, second: &Tree) -> BTreeSet<usize> {
    (0..NAMES).filter(|name| first.get(name) != second.get(name)).collect()
}

/// Gives these names the values that they have in `from`.
fn copy(names: &BTreeSet<usize>, from: &Tree, to: &Tree) -> Tree {
    let mut tree = to.clone();
    tree.retain(|name, _| !names.contains(name));
    tree.extend(from.iter().filter(|(name, _)| names.contains(name)));
    tree
}

/// Adds, changes or removes an object.
fn edited(tree: &Tree, dice: &mut Dice) -> Tree {
    let mut next = tree.clone();
    let name = dice.below(NAMES);
    if next.remove(&name).is_none() || dice.happens(500) {
        next.insert(name, 1 + dice.roll() % 1000);
    }
    next
}

/// A repository's commits, each a minute after the one before. The first is on `main`.
struct History {
    commits: Vec<NewCommit>,
    trees: Vec<Tree>,
}

impl History {
    fn new() -> History {
        let mut history = History { commits: Vec::new(), trees: Vec::new() };
        history.add("main", &[], Tree::from([(0, 0), (1, 0), (2, 0)]));
        history
    }

    fn add(&mut self, branch: &str, parents: &[usize], tree: Tree) -> usize {
        self.commits.push(NewCommit {
            branch: branch.to_owned(),
            parents: parents.to_vec(),
            time: 1_000_000 + 60 * self.commits.len() as i64,
            files: configuration(&tree),
        });
        self.trees.push(tree);
        self.commits.len() - 1
    }

    fn edit(&mut self, branch: &str, parent: usize, dice: &mut Dice) -> usize {
        self.add(branch, &[parent], edited(&self.trees[parent], dice))
    }
}

/// What a change's plan is made from. Its apply always checks out its commit on `main`.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Workflow {
    Push,
    TestMerge,
    TestMergeAndSquash,
    HeadOfPullRequest,
}

/// A push or a pull request. Its numbers are those of commits.
#[derive(Debug)]
struct Change {
    /// The commit of `main` from which it starts.
    base: usize,
    head: usize,
    planned: usize,
    merged: Option<usize>,
    names: BTreeSet<usize>,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Plan(usize),
    Apply(usize),
    /// Plans and applies a change again, if a later one has been applied.
    Repeat(usize),
}

struct Story {
    workflow: Workflow,
    history: History,
    main: Vec<usize>,
    changes: Vec<Change>,
    steps: Vec<Step>,
}

impl Story {
    fn new(workflow: Workflow, dice: &mut Dice) -> Story {
        let history = History::new();
        let mut story =
            Story { workflow, history, main: vec![0], changes: Vec::new(), steps: Vec::new() };
        let count = 2 + dice.below(3);
        let mut open = Vec::new();
        let mut waiting = Vec::new();
        while story.changes.len() < count || !open.is_empty() || !waiting.is_empty() {
            match dice.below(6) {
                0 | 1 if story.changes.len() < count => {
                    let change = story.open(&open, dice);
                    if workflow == Workflow::Push { &mut waiting } else { &mut open }.push(change);
                }
                2 | 3 if !open.is_empty() => {
                    let change = open.remove(dice.below(open.len()));
                    story.merge(change);
                    waiting.push(change);
                }
                4 if !waiting.is_empty() => {
                    story.steps.push(Step::Apply(waiting.remove(dice.below(waiting.len()))));
                }
                // A job that is run again has the commit of its first run.
                5 if !open.is_empty() => story.steps.push(Step::Plan(*dice.pick(&open).unwrap())),
                _ => {}
            }
        }
        for _ in 0..2 {
            story.steps.push(Step::Repeat(dice.below(count)));
        }
        story
    }

    /// Makes an edit, a revert, or a change of another estate. It has no conflict with the open
    /// pull requests.
    fn open(&mut self, open: &[usize], dice: &mut Dice) -> usize {
        let history = &mut self.history;
        let mut base = self.main[self.main.len() - 1];
        let before = history.trees[base].clone();
        let mut tree = match dice.below(5) {
            0 => before.clone(),
            1 | 2 if self.main.len() > 1 => history.trees[self.main[self.main.len() - 2]].clone(),
            _ => edited(&before, dice),
        };
        if dice.happens(300) {
            tree = edited(&tree, dice);
        }
        for other in open {
            tree = copy(&self.changes[*other].names, &before, &tree);
        }
        if dice.happens(300) {
            // A commit of another estate, for which no job runs, hides the parent from a shallow
            // clone.
            base = history.add("main", &[base], before.clone());
            *self.main.last_mut().unwrap() = base;
        }
        let number = self.changes.len();
        let names = differences(&before, &tree);
        let change = if self.workflow == Workflow::Push {
            let head = history.add("main", &[base], tree);
            self.main.push(head);
            Change { base, head, planned: head, merged: Some(head), names }
        } else {
            let head = history.add(&format!("feature-{number}"), &[base], tree.clone());
            let planned = if self.workflow == Workflow::HeadOfPullRequest {
                head
            } else {
                history.add(&format!("refs/pull/{number}/merge"), &[base, head], tree)
            };
            Change { base, head, planned, merged: None, names }
        };
        self.changes.push(change);
        self.steps.push(Step::Plan(number));
        number
    }

    fn merge(&mut self, number: usize) {
        let change = &mut self.changes[number];
        let tip = self.main[self.main.len() - 1];
        let trees = &self.history.trees;
        let tree = copy(&change.names, &trees[change.head], &trees[tip]);
        let parents = if self.workflow == Workflow::TestMergeAndSquash {
            vec![tip]
        } else {
            vec![tip, change.head]
        };
        let merged = self.history.add("main", &parents, tree);
        change.merged = Some(merged);
        self.main.push(merged);
    }

    fn merged(&self, change: usize) -> usize {
        self.changes[change].merged.unwrap()
    }

    /// Whether the plan of one change was made with the other.
    fn contains(&self, change: usize, other: usize) -> bool {
        self.merged(other) <= self.changes[change].base
    }
}

struct Plan {
    saved: SavedPlan,
    /// The objects that differed from the planned tree.
    names: BTreeSet<usize>,
    /// How many jobs had succeeded before it.
    seen: usize,
}

struct Success {
    change: usize,
    /// The objects that it has changed.
    names: BTreeSet<usize>,
}

struct Run<'a> {
    story: &'a Story,
    repository: Repository,
    checkout: Checkout,
    estate: MemoryEstate,
    plans: BTreeMap<usize, Plan>,
    successes: Vec<Success>,
}

impl Run<'_> {
    async fn perform(&mut self, step: Step) -> Checked {
        match step {
            Step::Plan(change) => self.plan(change).await,
            Step::Apply(change) => return self.apply(change).await,
            Step::Repeat(change) if self.later_success(change).is_some() => {
                self.plan(change).await;
                return self.apply(change).await;
            }
            Step::Repeat(_) => {}
        }
        Ok(())
    }

    async fn plan(&mut self, change: usize) {
        let planned = self.story.changes[change].planned;
        let commit = self.repository.check_out(planned, self.checkout);
        let history = &self.story.history;
        let (saved, _) =
            self.estate.plan_commit(&history.commits[planned].files, Some(commit)).await;
        let names = differences(&history.trees[planned], &deployed(&self.estate));
        self.plans.insert(change, Plan { saved, names, seen: self.successes.len() });
    }

    /// The latest commit of `main` after this change's whose job has succeeded.
    fn later_success(&self, change: usize) -> Option<usize> {
        let commits = self.successes.iter().map(|success| self.story.merged(success.change));
        commits.max().filter(|latest| *latest > self.story.merged(change))
    }

    async fn apply(&mut self, change: usize) -> Checked {
        let merged = self.story.merged(change);
        let before = deployed(&self.estate);
        let plan = &self.plans[&change];
        let commit = self.repository.check_out(merged, self.checkout);
        let checkout = checked_out(commit, &self.story.history.commits[merged].files, &plan.saved);
        let refusals = self.estate.apply_from(&plan.saved, Some(checkout)).await;
        let after = deployed(&self.estate);
        let names = differences(&before, &after);
        if !refusals.is_empty() {
            require(names.is_empty(), Fault::OtherCommit, "a refused plan has made changes")?;
            return self.check_refusal(change, &refusals);
        }
        let trees = &self.story.history.trees;
        let own = &self.story.changes[change].names;
        // Not covered: a pull request's plan includes a merge that is still to be applied, and a
        // pull request beside it reverts that merge.
        let mut carried = BTreeSet::new();
        for other in &self.successes[plan.seen..] {
            let is_related = self.story.contains(change, other.change)
                || self.story.contains(other.change, change);
            let its_own = &self.story.changes[other.change].names;
            if !is_related && !plan.names.is_empty() {
                carried.extend(&(&plan.names - own) & its_own);
                carried.extend(&(&other.names - its_own) & own);
            }
        }
        if let Some(latest) = self.later_success(change) {
            let was_wrong = &differences(&trees[latest], &before) | &carried;
            require(names.is_subset(&was_wrong), Fault::UndoesLaterCommit, change)?;
        } else {
            let wrong = &differences(&trees[merged], &after) - &carried;
            require(own.is_disjoint(&wrong), Fault::LostChange, change)?;
            let broken = &names & &wrong;
            for other in &self.successes {
                let is_undone = !self.story.contains(change, other.change)
                    && !broken.is_disjoint(&self.story.changes[other.change].names);
                require(!is_undone, Fault::UndoesLaterCommit, change)?;
            }
        }
        self.successes.push(Success { change, names });
        Ok(())
    }

    /// A refusal needs another job that is not independent, or a rollback. The refusal of a
    /// rollback names a later commit.
    fn check_refusal(&self, change: usize, refusals: &[Verdict]) -> Checked {
        let story = self.story;
        let plan = &self.plans[&change];
        let (earlier, since) = self.successes.split_at(plan.seen);
        let has_conflict = since.iter().any(|other| {
            story.contains(other.change, change)
                || story.contains(change, other.change) && !other.names.is_empty()
                || !other.names.is_disjoint(&plan.names)
        });
        let wrong =
            differences(&story.history.trees[story.merged(change)], &deployed(&self.estate));
        let is_outdated =
            plan.names.is_empty() && since.iter().any(|other| !other.names.is_disjoint(&wrong));
        if has_conflict || is_outdated {
            return Ok(());
        }
        let mut undone = Vec::new();
        for other in earlier {
            let is_later = story.merged(other.change) > story.merged(change);
            let is_lacking = !story.contains(change, other.change) && !other.names.is_empty();
            if (is_later || is_lacking) && !plan.names.is_empty() {
                undone.push(story.merged(other.change));
            }
        }
        require(!undone.is_empty(), Fault::NeedlessRefusal, format!("{change}: {refusals:?}"))?;
        let text = String::from_iter(refusals.iter().map(ToString::to_string));
        let is_named =
            undone.iter().any(|commit| text.contains(&self.repository.hashes[*commit][..7]));
        require(is_named, Fault::UnclearMessage, text)
    }
}

async fn changes_of_main(workflow: Workflow, dice: &mut Dice) -> Checked {
    let story = Story::new(workflow, dice);
    let checkout = *dice.pick(&JOBS).unwrap();
    println!("{workflow:?}, {checkout:?}, {:?}, {:?}", story.changes, story.steps);
    let mut run = Run {
        story: &story,
        repository: Repository::new(&story.history.commits),
        checkout,
        estate: MemoryEstate::new(dice.fork()),
        plans: BTreeMap::new(),
        successes: Vec::new(),
    };
    in_sequence(&run.estate, &story.history, &run.repository, &[(0, checkout)]).await?;
    for step in &story.steps {
        Box::pin(run.perform(*step)).await?;
    }
    // The advice of every refusal: run the pipeline of the latest commit.
    let latest = story.main[story.main.len() - 1];
    in_sequence(&run.estate, &story.history, &run.repository, &[(latest, checkout)]).await
}

/// Plans and applies these commits one after the other. None may be refused.
async fn in_sequence(
    estate: &MemoryEstate,
    history: &History,
    repository: &Repository,
    jobs: &[(usize, Checkout)],
) -> Checked {
    for (index, checkout) in jobs {
        let commit = repository.check_out(*index, *checkout);
        let files = &history.commits[*index].files;
        let (saved, _) = estate.plan_commit(files, Some(commit.clone())).await;
        let refusals = estate.apply_from(&saved, Some(checked_out(commit, files, &saved))).await;
        require(refusals.is_empty(), Fault::NeedlessRefusal, format!("{index}: {refusals:?}"))?;
        require(deployed(estate) == history.trees[*index], Fault::OtherCommit, index)?;
    }
    Ok(())
}

/// Work in which a commit is applied after one with a later time, or after one that it replaces.
async fn ordinary_work(dice: &mut Dice) -> Checked {
    let mut history = History::new();
    let job = *dice.pick(&JOBS).unwrap();
    let laptop = *dice.pick(&[Checkout::Full, Checkout::Shallow]).unwrap();
    let mut jobs = vec![(0, job)];
    match dice.below(3) {
        // A release is deployed after a newer fix of the release before it.
        0 => {
            let prefix = *dice.pick(&["release/", "refs/tags/v"]).unwrap();
            let unreleased = history.edit("main", 0, dice);
            let next = history.edit(&format!("{prefix}2"), unreleased, dice);
            let fix = history.edit(&format!("{prefix}1"), 0, dice);
            let second_fix = history.edit(&format!("{prefix}1"), fix, dice);
            jobs.extend([(fix, job), (second_fix, job), (next, job)]);
        }
        // Ada applies a commit and amends it. Meanwhile Grace's earlier merges reach their job.
        1 => {
            let first = history.edit("main", 0, dice);
            let second = history.edit("main", first, dice);
            let local = history.edit("main", 0, dice);
            let amended = history.edit("main", 0, dice);
            jobs.extend([(local, laptop), (amended, laptop), (second, job)]);
            let rebased = history.edit("main", second, dice);
            jobs.extend([(rebased, laptop), (rebased, job)]);
        }
        // A pull request has a workspace of its own, and is force-pushed.
        _ => {
            jobs.clear();
            for _ in 0..3 {
                let head = history.edit("feature", 0, dice);
                let tree = history.trees[head].clone();
                jobs.push((history.add("refs/pull/7/merge", &[0, head], tree), job));
            }
        }
    }
    println!("{jobs:?}");
    let estate = MemoryEstate::new(dice.fork());
    in_sequence(&estate, &history, &Repository::new(&history.commits), &jobs).await
}

/// Jobs of one commit that differ only in a variable. Each deploys an image of one service.
async fn images_of_one_commit(dice: &mut Dice) -> Checked {
    let mut root = String::new();
    for name in 0..2 {
        root += &format!("variable v{name} {{ default = 0 }}\n");
        root += &format!("resource PLAIN o{name} {{\ntag = {name}\nb = var.v{name}\n}}\n");
    }
    let files = files(&root);
    let commits =
        [NewCommit { branch: "main".into(), parents: Vec::new(), time: 1, files: files.clone() }];
    let checkout = dice.pick(&[None, Some(Checkout::Full), Some(Checkout::ShallowJob)]).unwrap();
    let commit = checkout.map(|checkout| Repository::new(&commits).check_out(0, checkout));
    let estate = MemoryEstate::new(dice.fork());
    assert_eq!(estate.apply(&estate.plan_commit(&files, commit.clone()).await.0).await, []);

    let mut waiting = Vec::new();
    // The object that each successful job has changed.
    let mut changed = Vec::new();
    for step in 0..12 {
        let before = deployed(&estate);
        if step < 7 && (waiting.is_empty() || dice.happens(600)) {
            let mut wanted = before.clone();
            wanted.insert(dice.below(2), dice.roll() % 2);
            let variables = wanted.iter().map(|(name, image)| (format!("v{name}"), *image));
            let saved = estate.plan_with_variables(&files, commit.clone(), variables).await;
            waiting.push((saved, differences(&before, &wanted), wanted, changed.len()));
        } else if !waiting.is_empty() {
            let (saved, names, wanted, seen) = waiting.remove(dice.below(waiting.len()));
            let refusals = estate.apply(&saved).await;
            let wrong = differences(&wanted, &deployed(&estate));
            if refusals.is_empty() {
                let is_met =
                    if names.is_empty() { wrong.is_empty() } else { wrong.is_disjoint(&names) };
                require(is_met, Fault::LostChange, format!("{wanted:?}"))?;
                changed.extend(names);
            } else {
                let has_conflict = changed[seen..].iter().any(|name| names.contains(name));
                let has_cause = has_conflict || names.is_empty() && !wrong.is_empty();
                require(has_cause, Fault::NeedlessRefusal, format!("{refusals:?}"))?;
            }
        }
    }
    Ok(())
}

#[tokio::test]
async fn green_jobs_do_no_harm() {
    let mut findings = Findings::default();
    for seed in seeds(0..28) {
        let dice = &mut Dice::new(seed);
        let checked = match seed % 7 {
            0 => Box::pin(changes_of_main(Workflow::Push, dice)).await,
            1 | 2 => Box::pin(changes_of_main(Workflow::TestMerge, dice)).await,
            3 => Box::pin(changes_of_main(Workflow::TestMergeAndSquash, dice)).await,
            4 => Box::pin(changes_of_main(Workflow::HeadOfPullRequest, dice)).await,
            5 => Box::pin(images_of_one_commit(dice)).await,
            _ => Box::pin(ordinary_work(dice)).await,
        };
        findings.add(seed, checked);
    }
    findings.assert_empty();
}
