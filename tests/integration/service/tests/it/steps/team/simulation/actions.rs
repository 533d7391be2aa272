//! What people and the host do at random.

use super::super::files::{InputLocation, Layout};
use super::super::git::{BROKEN, Commit, ESTATES, GUARDED, OPEN, Person, REVIEWED, Tree, sha};
use super::super::host::{Downtime, Verdict};
use super::super::machine::Stage;
use super::super::people::Method;
use super::super::{APPROVER, DEVELOPERS, MERGER, PEOPLE, PLANNER, Team};
use serde_json::json;

/// The most seconds for which the host lists no pull request for a merged commit.
const MAX_DELAY_SECONDS: usize = 7;

impl Team {
    pub(super) fn one_of<T: Copy>(&self, choices: &[T]) -> T {
        choices[self.pick(choices.len())]
    }

    /// A location that only one estate reads.
    pub(super) fn any_location(&self) -> InputLocation {
        let file = InputLocation::DataFile(self.pick(100));
        self.one_of(&[
            InputLocation::MainFile,
            InputLocation::SecondFile,
            InputLocation::Module,
            InputLocation::FileName,
            file,
            file,
        ])
    }

    pub(super) fn layout(&self) -> Layout {
        let git = &self.host.lock().git;
        git.layout(git.head)
    }

    /// A number that no commit has had.
    pub(super) fn new_input(&self) -> u64 {
        100 + self.host.lock().git.commits.len() as u64
    }

    /// The branch's content with a new value for one input.
    pub(super) fn with_new_input(&self, estate: usize, resource: usize) -> Tree {
        let mut tree = self.tree();
        self.layout().set(&mut tree, estate, resource, self.new_input());
        tree
    }

    /// Changes an input of an estate to a new number, or breaks the estate. The next edit repairs
    /// it. With stages, most edits change every estate.
    pub(super) fn edit(&self, tree: Tree, estate: usize) -> Tree {
        if !self.oracle.setup.stages.estates.is_empty() && self.pick(3) > 0 {
            (0..ESTATES.len()).fold(tree, |tree, estate| self.edit_one(tree, estate))
        } else {
            self.edit_one(tree, estate)
        }
    }

    pub(super) fn edit_one(&self, mut tree: Tree, estate: usize) -> Tree {
        let broken = tree[estate].iter().position(|input| *input == BROKEN);
        let resource = broken.unwrap_or_else(|| self.pick(2));
        let input = if self.pick(12) == 0 { BROKEN } else { self.new_input() };
        self.layout().set(&mut tree, estate, resource, input);
        tree
    }

    /// A commit for a pull request.
    fn proposal(&self, parent: usize, author: Person) -> Commit {
        let tree = self.host.lock().git.tree(parent);
        let tree =
            self.edit(tree, self.one_of(&[GUARDED, GUARDED, REVIEWED, REVIEWED, REVIEWED, OPEN]));
        let co_author = (self.pick(4) == 0).then(|| self.one_of(&DEVELOPERS));
        Commit { co_author, ..Commit::new(parent, tree, author) }
    }

    /// Delivers an event, unless it is lost for now.
    pub(super) fn send(&mut self, event: usize) {
        if !self.fails(5) {
            self.deliver(event);
        }
    }

    /// Takes some steps, between which people decide about waiting runs.
    pub(super) fn pass_time(&mut self, steps: usize) {
        for _ in 0..steps {
            self.step();
            let mut waiting = self.waiting();
            waiting.retain(|run| self.is_deployed(run));
            if waiting.is_empty() || self.pick(4) > 0 {
                continue;
            }
            let run = &waiting[self.pick(waiting.len())];
            let person = self.one_of(&PEOPLE);
            let commit = self.describe(run).commit;
            let pull_request = self.host.lock().git.commits[commit].pull_request;
            if !self.oracle.setup.stages.estates.is_empty() && self.pick(3) > 0 {
                match self.pick(4) {
                    0 => {
                        self.approve_overriding(run, person);
                    }
                    _ => {
                        self.approve_rollout(commit, self.one_of(&[person, APPROVER]));
                    }
                }
                continue;
            }
            match (self.pick(8), pull_request) {
                (0, _) => {
                    self.reject(run, person);
                }
                (1..=4, Some(number)) => self.command(number),
                (5, Some(number)) => self.command(self.pick(number + 1)),
                _ => {
                    self.approve(run, person);
                }
            }
        }
    }

    fn command(&mut self, number: usize) {
        let text = self.one_of(&[
            "plumb approve",
            "plumb approve",
            "plumb approve guarded",
            "plumb approve reviewed open",
            "plumb approve guarded tomorrow",
            "plumb plan reviewed",
        ]);
        let person = self.one_of(&[MERGER, self.one_of(&PEOPLE)]);
        let event = self.comment(number, person, text);
        self.send(event);
    }

    /// Opens a pull request, to which a second person may add a commit. Most get a review after
    /// their plan is shown.
    fn propose(&mut self) -> usize {
        let opener = self.one_of(&DEVELOPERS);
        let (number, mut event) = self.open(opener, self.proposal(self.head(), opener));
        let first = event;
        if self.pick(3) == 0 {
            event = self.amend(number);
        }
        self.send(event);
        if first != event && self.pick(2) == 0 {
            self.pass_time(self.pick(12));
            self.oracle.count("deliveries of a pull request in the wrong order");
            self.deliver(first);
        }
        self.pass_time(self.one_of(&[4, 20, 30, 30]));
        let reviewer = self.one_of(&[MERGER, MERGER, APPROVER, self.one_of(&PEOPLE)]);
        self.review(number, reviewer, Verdict::Approved);
        number
    }

    fn amend(&mut self, number: usize) -> usize {
        let head = self.host.lock().pull_requests[number].head();
        self.extend(number, self.proposal(head, self.one_of(&DEVELOPERS)))
    }

    /// Merges pull requests, after something may have happened to the last one.
    fn land(&mut self, numbers: &[usize]) {
        let last = *numbers.last().unwrap();
        match self.pick(12) {
            0 => self.review(last, self.one_of(&PEOPLE), Verdict::ChangesRequested),
            1 => self.review(last, MERGER, Verdict::Dismissed),
            2 => self.command(last),
            3 => {
                let event = self.amend(last);
                self.send(event);
            }
            _ => {}
        }
        let merger = self.one_of(&[MERGER, self.one_of(&DEVELOPERS)]);
        let method = self.one_of(&[Method::Squash, Method::Squash, Method::Rebase]);
        let delay = self.one_of(&[0, self.pick(MAX_DELAY_SECONDS + 1)]);
        let event = self.merge(numbers, merger, method, delay.try_into().unwrap());
        self.send(event);
    }

    pub(super) fn push_directly(&mut self, tree: Tree) {
        let before = self.tree();
        let locations = self.layout().locations;
        let changes_only_outside = |estate: usize| {
            !matches!(locations[estate], InputLocation::MainFile | InputLocation::SecondFile)
                && before[estate][0] == tree[estate][0]
                && before[estate][1] != tree[estate][1]
        };
        if (0..ESTATES.len()).any(changes_only_outside) {
            self.oracle.count("pushes outside a root module");
        }
        let author = self.one_of(&DEVELOPERS);
        let event = self.push(self.one_of(&[author, self.one_of(&DEVELOPERS)]), author, tree);
        self.send(event);
    }

    /// Pushes a change, and reverts it while its run is about to plan or apply.
    fn revert_during_apply(&mut self, estate: usize) {
        let tree = self.tree();
        let stage = if self.pick(3) == 0 { Stage::Plan } else { Stage::Apply };
        self.push_directly(self.edit(tree, estate));
        for _ in 0..30 {
            let run = self
                .machine
                .at(&stage)
                .into_iter()
                .find(|run| run.estate.0.as_str() == self.names.for_estate(estate));
            self.slow = run.map(|run| run.run.to_string());
            if self.slow.is_some() {
                break;
            }
            self.pass_time(1);
        }
        self.push_directly(tree);
        self.pass_time(15);
        self.slow = None;
    }

    /// Submits a commit of the branch, preferably a merge, on whose pull request people can
    /// comment.
    fn submit_commit(&mut self, requester: Person, estate: usize, commits: &[usize]) {
        let candidates = [self.one_of(commits), self.one_of(commits), self.one_of(commits)];
        let is_merge =
            |commit: &usize| self.host.lock().git.commits[*commit].pull_request.is_some();
        let commit = candidates.into_iter().find(is_merge).unwrap_or(candidates[0]);
        self.submit(requester, estate, json!({"commit": sha(commit)}));
        self.pass_time(15);
    }

    /// Pushes a commit that changes only the layout of the files.
    fn rearrange(&mut self, layout: Layout) {
        let author = self.one_of(&DEVELOPERS);
        let commit = Commit::new(self.head(), self.tree(), author);
        let commit = self.commit(Commit { layout: Some(layout), ..commit });
        let event = self.move_branch(author, commit);
        self.send(event);
    }

    /// Moves an estate's second input to another file, and changes it there, often before the move
    /// is planned.
    fn move_file(&mut self, estate: usize) {
        let mut layout = self.layout();
        if layout.locations[estate] != InputLocation::SharedFile
            && !self.oracle.setup.has_shared_directory
        {
            layout.locations[estate] = self.any_location();
            self.oracle.count("moved files");
            self.rearrange(layout);
            self.pass_time(self.one_of(&[0, 2, 15]));
        }
        self.push_directly(self.with_new_input(estate, 1));
    }

    /// Renames an estate in the deployment's settings and in the repository. It keeps its
    /// directory.
    fn rename(&mut self, estate: usize) {
        // An estate without records has nothing that a rename could create twice.
        if !self.oracle.has_records(estate) {
            return;
        }
        self.names.0[estate] += 1;
        self.declare_new(estate);
        self.log_event(format!("estate {estate} is renamed"));
        self.upload_settings();
        self.oracle.renamed(estate);
        self.rearrange(Layout { names: self.names, ..self.layout() });
    }

    /// Resets the branch, or replaces its last commits. In most cases the branch is then restored,
    /// and its last commit may be reverted.
    fn force_push(&mut self, estate: usize) {
        self.push_directly(self.edit(self.tree(), estate));
        self.pass_time(self.one_of(&[3, 20, 30]));
        let head = self.head();
        let person = self.one_of(&DEVELOPERS);
        let hosted = self.host.lock();
        let git = &hosted.git;
        let mut earlier = git.history(git.parent(head));
        earlier.retain(|commit| *commit > 0 && git.layout(*commit) == git.layout(head));
        let mut target = earlier[self.pick(earlier.len().min(2))];
        let reverted = git.tree(earlier[0]);
        let tree = git.tree(target);
        drop(hosted);
        if self.pick(3) == 0 {
            target = self.commit(Commit::new(target, self.edit(tree, estate), person));
        }
        let event = self.move_branch(person, target);
        self.send(event);
        if self.pick(4) == 0 {
            return self.oracle.count("force pushes that stay");
        }
        self.pass_time(self.one_of(&[0, 6, 12]));
        self.oracle.count("force pushes that are undone");
        let event = self.move_branch(self.one_of(&DEVELOPERS), head);
        self.send(event);
        if self.pick(2) == 0 {
            self.pass_time(15);
            self.push_directly(reverted);
        }
    }

    /// Pushes while the host's API still reports the previous head, or is down.
    fn push_to_failing_host(&mut self, estate: usize) {
        let downtime =
            self.one_of(&[None, None, Some(Downtime::ServerError), Some(Downtime::RateLimit)]);
        if downtime.is_none() {
            self.oracle.count("pushes to a lagging host");
            let head = self.head();
            self.host.lock().lagging_head = Some(head);
        }
        self.push_directly(self.edit(self.tree(), estate));
        self.pass_time(self.one_of(&[0, 0, 3]));
        self.log_event(format!("the host lags, or is down: {downtime:?}"));
        self.host.lock().downtime = downtime;
        self.pass_time(self.one_of(&[2, 6, 12]));
        self.log_event("the host recovers".to_owned());
        let mut hosted = self.host.lock();
        hosted.downtime = None;
        hosted.lagging_head = None;
    }

    /// Approves every run until none waits, except for overrides.
    pub(super) fn approve_all(&mut self) {
        self.work();
        while (self.waiting().iter())
            .any(|run| self.is_deployed(run) && self.approve(run, APPROVER))
        {
            self.work();
        }
    }

    /// Changes every estate, and soon takes the change back in the first stage only.
    fn revert_in_first_stage(&mut self) {
        let before = self.tree();
        let layout = self.layout();
        let resource = self.one_of(&[0, 0, 1]);
        let mut tree = before;
        for estate in 0..ESTATES.len() {
            layout.set(&mut tree, estate, resource, self.new_input());
        }
        self.push_directly(tree);
        self.pass_time(self.one_of(&[0, 4, 12, 20]));
        if self.pick(2) == 0 {
            self.approve_rollout(self.head(), APPROVER);
        }
        for estate in self.oracle.setup.stages.estates[0].iter().copied() {
            layout.set(&mut tree, estate, resource, before[estate][resource]);
            if self.pick(3) == 0 {
                layout.set(&mut tree, estate, 1 - resource, self.new_input());
            }
        }
        self.oracle.count("reverts in one stage");
        self.push_directly(tree);
    }

    /// Retries the last run that has not succeeded. If there is none, someone first rejects one.
    fn retry_last(&mut self, requester: Person) {
        if self.unsuccessful.is_empty() {
            self.push_directly(self.with_new_input(GUARDED, 0));
            self.work();
            if let Some(run) = self.waiting().pop().filter(|run| self.is_deployed(run)) {
                self.reject(&run, APPROVER);
                self.work();
            }
        }
        let Some(run) = self.unsuccessful.pop().filter(|run| self.is_deployed(run)) else { return };
        let failed = self.describe(&run);
        let is_pushed = !failed.is_requested && !failed.has_cause;
        self.retry(&run, if is_pushed { self.one_of(&[MERGER, requester]) } else { requester });
    }

    pub(super) fn act(&mut self) {
        let estate = self.pick(ESTATES.len());
        let head = self.head();
        let history = self.host.lock().git.history(head);
        let downstream = self.host.lock().git.downstream;
        let has_stages = !self.oracle.setup.stages.estates.is_empty();
        let requester = self.one_of(&[PLANNER, self.one_of(&DEVELOPERS)]);
        let note = ["terraform_data.note"];
        match self.pick(if has_stages { 55 } else { 48 }) {
            0..=2 => self.push_directly(self.edit(self.tree(), estate)),
            3 | 4 => self.revert_during_apply(self.one_of(&[estate, OPEN])),
            5 => {
                let reverted = self.host.lock().git.tree(history[1]);
                self.push_directly(reverted);
            }
            6 | 34..=37 => self.push_unrelated(),
            7..=10 => {
                let number = self.propose();
                self.land(&[number]);
            }
            11 => {
                let queue = [self.propose(), self.propose()];
                self.land(&queue);
            }
            12 | 13 => {
                drop(self.deliver(self.events.len() - 1 - self.pick(self.events.len().min(6))))
            }
            14 => self.schedule(),
            15 => self.submit(requester, estate, json!({"targets": note, "replace": note})),
            16 => self.submit(requester, estate, json!({"refresh_only": true})),
            17 => self.submit(requester, estate, json!({"ref": "main"})),
            18 | 19 => self.submit_commit(requester, estate, &history[..history.len() - 1]),
            20 | 21 => {
                self.push_directly(self.edit(self.tree(), OPEN));
                self.stop_next_apply(OPEN, requester);
            }
            22 | 23 => self.force_push(estate),
            24..=26 => self.push_to_failing_host(estate),
            27 | 28 => self.roll_back_change(self.one_of(&[estate, downstream, downstream])),
            29 | 30 => self.retry_last(requester),
            31 | 32 => self.move_file(estate),
            // Another estate may read the outputs of `guarded`, and could not be planned without
            // them.
            33 => self.rename(self.one_of(&[REVIEWED, OPEN, OPEN])),
            38..=41 => self.push_several(estate),
            42..=44 => self.decline_change(estate),
            45..=47 => self.destroy(self.one_of(&[REVIEWED, OPEN, OPEN]), requester),
            48..=50 => self.roll_back_first_stage(),
            _ => self.revert_in_first_stage(),
        }
    }
}
