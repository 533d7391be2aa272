//! Judges what the service does. It knows only the contents of files and what people did, and uses
//! nothing of `run_model`. Each rule says when something must happen, and when it must not.

mod order;

use crate::layout::{ESTATES, Estate, Layout};
use crate::repository::{Commit, FIRST_INPUT, File, Objects, Repository};
use order::Order;

/// A broken rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Violation {
    UndoesDecision,
    UndoesEarlierDecision,
    NeedlessHold,
    NeedlessBlock,
    SkipsUpstream,
    SkipsStage,
    NeedlessOverride,
    UnlabelledRollback,
    FalseRollback,
    MissingAuthor,
    BystanderIsAuthor,
    UnrelatedPushApplies,
    ReplacesRequest,
    OutdatedRollback,
    SilentlyBehind,
    CannotReachHead,
    FalseAppliedCommit,
    NeverRests,
    NotIdempotent,
}

pub(crate) type Inputs = [Option<Commit>; 2];

/// What people can see of a run. Times count the actions of a history.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Shown {
    pub(crate) commit: Commit,
    /// The objects against which it has planned.
    pub(crate) basis: Objects,
    /// The outputs that it has read.
    pub(crate) inputs: Inputs,
    /// How often any output had changed by then.
    pub(crate) output_changes: usize,
    pub(crate) destroys: bool,
    /// Whether a person has asked for it, or for the run that it repeats.
    pub(crate) is_submitted: bool,
    pub(crate) is_for_push: bool,
    /// Whether it is for a commit other than the head on purpose.
    pub(crate) is_old: bool,
    pub(crate) started: i64,
    /// When a person last requested or approved it.
    pub(crate) decided: Option<i64>,
    pub(crate) approved: Option<i64>,
    pub(crate) is_rollback: bool,
    pub(crate) is_held: bool,
    pub(crate) needs_override: bool,
}

/// A person's decision against a commit.
#[derive(Clone, Copy, Hash)]
struct Objection {
    time: i64,
    commit: Commit,
}

#[derive(Clone, Default, Hash)]
struct Actual {
    objects: Objects,
    /// The commit of its last successful run.
    commit: Commit,
    objection: Option<Objection>,
    /// The last time that anything happened which can justify a hold.
    disturbed: Option<i64>,
    /// Whether a run with a complete plan has ended since the last push that changed the estate.
    has_had_its_run: bool,
}

#[derive(Clone, Hash)]
pub(crate) struct Oracle {
    pub(crate) git: Repository,
    pub(crate) layout: Layout,
    pub(crate) now: i64,
    pub(crate) violation: Option<Violation>,
    estates: [Actual; ESTATES.len()],
    order: Order,
}

impl Oracle {
    pub(crate) fn new(layout: Layout) -> Oracle {
        Oracle {
            git: Repository::new(),
            layout,
            now: 0,
            violation: None,
            estates: Default::default(),
            order: Order::default(),
        }
    }

    pub(crate) fn forbid(&mut self, violation: Violation, has_happened: bool) {
        self.violation = self.violation.or(has_happened.then_some(violation));
    }

    pub(crate) fn objects(&self, estate: Estate) -> Objects {
        self.estates[estate as usize].objects
    }

    pub(crate) fn output(&self, estate: Estate) -> Option<Commit> {
        estate.exported().iter().filter_map(|index| self.objects(estate)[*index]).max()
    }

    /// The outputs that a plan would read now.
    pub(crate) fn inputs(&self, estate: Estate) -> Inputs {
        std::array::from_fn(|index| self.output(*self.layout.read_by(estate).get(index)?))
    }

    /// The outputs that an estate's objects were made from.
    pub(crate) fn applied_inputs(&self, estate: Estate) -> Inputs {
        std::array::from_fn(|index| self.objects(estate)[FIRST_INPUT + index])
    }

    fn objects_with(&self, estate: Estate, commit: Commit, inputs: Inputs) -> Objects {
        let mut objects = self.git.objects(estate, commit);
        objects[FIRST_INPUT..].copy_from_slice(&inputs);
        objects
    }

    pub(crate) fn wanted(&self, estate: Estate, run: &Shown) -> Objects {
        if run.destroys {
            Objects::default()
        } else {
            self.objects_with(estate, run.commit, run.inputs)
        }
    }

    /// Whether a plan of the head would be empty.
    pub(crate) fn has_head(&self, estate: Estate) -> bool {
        self.objects(estate) == self.objects_with(estate, self.git.head, self.inputs(estate))
    }

    /// The objects after a run's apply. It leaves those alone for which it has planned no change.
    fn result(&self, estate: Estate, run: &Shown) -> Objects {
        let wanted = self.wanted(estate, run);
        let now = self.objects(estate);
        std::array::from_fn(|index| {
            if wanted[index] == run.basis[index] { now[index] } else { wanted[index] }
        })
    }

    /// Whether a plan's inputs, and the objects that it changes, are still as it found them.
    pub(crate) fn can_apply(&self, estate: Estate, run: &Shown) -> bool {
        (run.destroys || run.inputs == self.inputs(estate))
            && self
                .wanted(estate, run)
                .into_iter()
                .zip(self.objects(estate))
                .zip(run.basis)
                .all(|((new, now), old)| now == old || (new == old && !run.destroys))
    }

    pub(crate) fn shown_as_applied(&mut self, estate: Estate, run: &Shown) {
        self.forbid(
            Violation::FalseAppliedCommit,
            self.objects(estate) != self.wanted(estate, run),
        );
    }

    pub(crate) fn is_like_head(&self, estate: Estate, commit: Commit) -> bool {
        self.git.objects(estate, commit) == self.git.objects(estate, self.git.head)
    }

    pub(crate) fn pushed(&mut self, before: Commit) {
        let git = &self.git;
        let mut files = git.diff(before, git.head);
        files.extend(
            git.added(before, git.head).into_iter().flat_map(|commit| git.changed_by(commit)),
        );
        for (estate, actual) in ESTATES.into_iter().zip(&mut self.estates) {
            actual.has_had_its_run &= !files.iter().any(|file| estate.may_use(*file));
            if !git.contains(git.head, before) {
                actual.disturbed = Some(self.now);
            }
        }
        if !git.contains(git.head, before) {
            self.record_removal(before);
        }
    }

    /// A run is held because of its own estate.
    pub(crate) fn held(&mut self, estate: Estate) {
        self.forbid(Violation::NeedlessHold, self.estates[estate as usize].disturbed.is_none());
    }

    /// A plan with changes is shown, which names the authors of these commits.
    pub(crate) fn planned(&mut self, estate: Estate, run: &Shown, authors: &[Commit]) {
        let actual = self.estates[estate as usize].clone();
        if run.destroys {
            return;
        }
        let is_forward = self.git.contains(run.commit, actual.commit);
        let is_older = !is_forward && self.git.contains(actual.commit, run.commit);
        let loses = self.loses_content(estate, run);
        self.forbid(Violation::UnlabelledRollback, is_older && loses && !run.is_rollback);
        let is_plain = is_forward && !run.is_old && actual.disturbed.is_none();
        self.forbid(Violation::FalseRollback, is_plain && run.is_rollback);
        self.check_authors(estate, run, authors);
    }

    /// Whether a run replaces content that was written after its commit, or on a lost branch.
    fn loses_content(&self, estate: Estate, run: &Shown) -> bool {
        let has_had = |file, content| {
            self.git.line(run.commit).any(|commit| self.git.content(commit, file) == content)
        };
        estate
            .sources()
            .iter()
            .copied()
            .zip(self.objects(estate))
            .any(|(file, content)| content.is_some_and(|content| !has_had(file, content)))
    }

    fn check_authors(&mut self, estate: Estate, run: &Shown, authors: &[Commit]) {
        let git = &self.git;
        let actual = &self.estates[estate as usize];
        let added = git.added(actual.commit, run.commit);
        let wanted = self.wanted(estate, run);
        let mut files = Vec::new();
        for ((file, old), new) in estate.sources().iter().copied().zip(actual.objects).zip(wanted) {
            if old != new && new.is_some() {
                files.push(file);
            }
            if file == File::Data && old.xor(new).is_some() {
                files.extend(estate.switch());
            }
        }
        let is_missing = files.into_iter().any(|file| {
            self.is_newly_edited(estate, run, &added, file)
                && !self.names_writer(run, authors, file)
        });
        let is_bystander = |commit: &Commit| {
            !git.changed_by(*commit).iter().any(|file| estate.may_use(*file))
                || (!added.contains(commit) && actual.disturbed.is_none())
        };
        // A force push changes files that none of its commits does.
        let has_bystander = git.lost.is_none() && authors.iter().any(is_bystander);
        self.forbid(Violation::MissingAuthor, is_missing);
        self.forbid(Violation::BystanderIsAuthor, has_bystander);
    }

    /// Whether one of the `added` commits gives a file of the estate its new content in a run.
    fn is_newly_edited(&self, estate: Estate, run: &Shown, added: &[Commit], file: File) -> bool {
        let git = &self.git;
        let applied = self.estates[estate as usize].commit;
        let editor = added.iter().rfind(|commit| git.changed_by(**commit).contains(&file));
        // An edit is unrelated if the estate only later begins to use the file.
        let is_related = editor.is_some_and(|commit| git.uses(estate, *commit, file));
        let content = git.content(run.commit, file);
        let is_rewound = !git.contains(run.commit, applied)
            && git.line(applied).any(|commit| git.content(commit, file) == content);
        is_related && content != git.content(applied, file) && !is_rewound
    }

    /// An amended commit has the content of its original, so either may be named.
    fn names_writer(&self, run: &Shown, authors: &[Commit], file: File) -> bool {
        let git = &self.git;
        let content = git.content(run.commit, file);
        authors.iter().any(|commit| {
            git.content(*commit, file) == content && git.changed_by(*commit).contains(&file)
        })
    }

    pub(crate) fn apply_begins(&mut self, estate: Estate, run: &Shown) {
        let actual = self.estates[estate as usize].clone();
        let is_opposed =
            actual.objection.is_some_and(|objection| run.decided < Some(objection.time));
        self.forbid(Violation::UndoesDecision, is_opposed);
        let is_automatic = run.decided.is_none();
        self.forbid(Violation::UnlabelledRollback, is_automatic && self.loses_content(estate, run));
        let is_unrelated = run.is_for_push
            && actual.has_had_its_run
            && run.inputs == self.applied_inputs(estate)
            && self.git.contains(self.git.head, run.commit);
        self.forbid(Violation::UnrelatedPushApplies, is_automatic && is_unrelated);
        self.check_order(estate, run);
    }

    /// A failed apply has changed the first object of its plan.
    pub(crate) fn partly_applied(&mut self, estate: Estate, run: &Shown) {
        let wanted = self.result(estate, run);
        let mut objects = self.objects(estate);
        self.record_undoing(estate, run);
        if let Some((old, new)) = objects.iter_mut().zip(wanted).find(|(a, b)| **a != *b) {
            *old = new;
        }
        self.change_objects(estate, run, objects);
        self.estates[estate as usize].has_had_its_run |= run.commit == self.git.head;
    }

    pub(crate) fn succeeded(&mut self, estate: Estate, run: &Shown) {
        let git = &self.git;
        let wanted = self.wanted(estate, run);
        let result = self.result(estate, run);
        if result != wanted {
            self.record_undoing(estate, run);
            self.change_objects(estate, run, result);
            self.failed(estate, run);
            return;
        }
        let is_current = !run.is_old || self.is_like_head(estate, run.commit);
        let actual = &mut self.estates[estate as usize];
        let is_empty = actual.objects == wanted;
        if is_empty || run.decided.is_some() {
            let knows = |objection: &Objection| {
                run.started >= objection.time
                    || git.contains(run.commit, objection.commit)
                    || git.objects(estate, objection.commit) == git.objects(estate, run.commit)
            };
            if is_current && actual.objection.as_ref().is_some_and(knows) {
                actual.objection = None;
            }
            actual.disturbed.take_if(|time| run.commit == git.head && run.started >= *time);
        }
        let applied = actual.commit;
        let brings_nothing = git.contains(applied, run.commit);
        let is_nothing_new = is_empty
            && brings_nothing
            && git.contains(git.head, applied)
            && git.objects(estate, applied) == git.objects(estate, run.commit);
        if !is_empty || run.destroys {
            self.record_undoing(estate, run);
        } else if run.is_submitted && brings_nothing && !is_current {
            // The person wants the estate to stay behind the head.
            self.object(estate, self.git.head);
        } else if run.is_old && run.is_submitted {
            self.disturb(estate);
        }
        if is_empty && run.is_old && run.is_submitted {
            self.record_rollback(estate, run);
        }
        self.change_objects(estate, run, wanted);
        self.estates[estate as usize].has_had_its_run = run.commit == self.git.head;
        if !run.destroys {
            self.record_success(estate, run, is_empty);
            if !is_nothing_new || run.is_rollback {
                self.estates[estate as usize].commit = run.commit;
            }
        }
    }

    fn record_undoing(&mut self, estate: Estate, run: &Shown) {
        let applied = self.estates[estate as usize].commit;
        let goes_back = !self.git.contains(run.commit, applied);
        if run.destroys || (run.is_old && goes_back && !self.is_like_head(estate, run.commit)) {
            self.object(estate, applied);
        } else if run.is_old {
            self.disturb(estate);
        }
        if run.is_old && !run.destroys {
            self.record_rollback(estate, run);
        }
    }

    /// A person has rejected, cancelled or stopped a run.
    pub(crate) fn declined(&mut self, estate: Estate, run: &Shown) {
        if !run.destroys && !run.is_old && self.wanted(estate, run) != self.objects(estate) {
            self.object(estate, run.commit);
        } else if !run.destroys {
            self.disturb(estate);
        }
        self.record_decision(estate, run);
    }

    fn object(&mut self, estate: Estate, commit: Commit) {
        self.estates[estate as usize].objection = Some(Objection { time: self.now, commit });
        self.disturb(estate);
    }

    fn disturb(&mut self, estate: Estate) {
        self.estates[estate as usize].disturbed = Some(self.now);
    }
}
