//! Judges what the service does. It knows only the contents of files and what people did, and uses
//! nothing of `run_model`. Each rule says when something must happen, and when it must not.

use crate::repository::{Commit, File, Objects, Repository, STAGES, Stage};
use crate::stage_table::{Need, StageTable};

/// A broken rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Violation {
    UndoesDecision,
    NeedlessHold,
    SkipsStage,
    NeedlessOverride,
    UnlabelledRollback,
    FalseRollback,
    MissingAuthor,
    BystanderIsAuthor,
    UnrelatedPushApplies,
    SilentlyBehind,
    FalseAppliedCommit,
    NeverRests,
    NotIdempotent,
}

/// What people can see of a run. Times count the actions of a history.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Shown {
    pub(crate) commit: Commit,
    /// The objects against which it has planned.
    pub(crate) basis: Objects,
    pub(crate) destroys: bool,
    pub(crate) is_for_push: bool,
    /// Whether a person has chosen a commit other than the head.
    pub(crate) is_old: bool,
    pub(crate) started: i64,
    /// When a person last requested or approved it.
    pub(crate) decided: Option<i64>,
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
struct Estate {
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
    pub(crate) table: StageTable,
    pub(crate) now: i64,
    pub(crate) violation: Option<Violation>,
    estates: [Estate; 2],
    /// Whether staging has missed a push since the first force push. The table is ambiguous then.
    has_missed_rewrite: bool,
}

impl Oracle {
    pub(crate) fn new() -> Oracle {
        let git = Repository::new();
        let table = StageTable::default();
        Oracle {
            git,
            table,
            now: 0,
            violation: None,
            estates: Default::default(),
            has_missed_rewrite: false,
        }
    }

    pub(crate) fn forbid(&mut self, violation: Violation, has_happened: bool) {
        self.violation = self.violation.or(has_happened.then_some(violation));
    }

    pub(crate) fn objects(&self, stage: Stage) -> Objects {
        self.estates[stage as usize].objects
    }

    pub(crate) fn wanted(&self, stage: Stage, run: &Shown) -> Objects {
        if run.destroys { Objects::default() } else { self.git.objects(stage, run.commit) }
    }

    /// The objects after a run's apply. It leaves those alone for which it has planned no change.
    fn result(&self, stage: Stage, run: &Shown) -> Objects {
        let wanted = self.wanted(stage, run);
        let now = self.objects(stage);
        std::array::from_fn(|index| {
            if wanted[index] == run.basis[index] { now[index] } else { wanted[index] }
        })
    }

    /// Whether the objects that a plan changes are still as it found them.
    pub(crate) fn can_apply(&self, stage: Stage, run: &Shown) -> bool {
        self.wanted(stage, run)
            .into_iter()
            .zip(self.objects(stage))
            .zip(run.basis)
            .all(|((new, now), old)| now == old || (new == old && !run.destroys))
    }

    pub(crate) fn shown_as_applied(&mut self, stage: Stage, run: &Shown) {
        self.forbid(Violation::FalseAppliedCommit, self.objects(stage) != self.wanted(stage, run));
    }

    pub(crate) fn is_like_head(&self, stage: Stage, commit: Commit) -> bool {
        self.git.objects(stage, commit) == self.git.objects(stage, self.git.head)
    }

    pub(crate) fn pushed(&mut self, before: Commit) {
        let git = &self.git;
        let Estate { objects, disturbed, .. } = self.estates[0];
        let is_behind = disturbed.is_some() || objects != git.objects(Stage::Staging, before);
        self.has_missed_rewrite |= git.lost.is_some() && is_behind;
        let mut files = git.diff(before, git.head);
        files.extend(
            git.added(before, git.head).into_iter().flat_map(|commit| git.changed_by(commit)),
        );
        for (stage, estate) in STAGES.into_iter().zip(&mut self.estates) {
            estate.has_had_its_run &= !files.iter().any(|file| stage.may_use(*file));
            if !git.contains(git.head, before) {
                estate.disturbed = Some(self.now);
            }
        }
    }

    /// A plan with changes is shown, which names the authors of these commits.
    pub(crate) fn planned(&mut self, stage: Stage, run: &Shown, authors: &[Commit]) {
        let estate = self.estates[stage as usize].clone();
        self.forbid(Violation::NeedlessHold, run.is_held && estate.disturbed.is_none());
        if run.destroys {
            return;
        }
        let is_forward = self.git.contains(run.commit, estate.commit);
        let is_older = !is_forward && self.git.contains(estate.commit, run.commit);
        let loses = self.loses_content(stage, run);
        self.forbid(Violation::UnlabelledRollback, is_older && loses && !run.is_rollback);
        let is_plain = is_forward && !run.is_old && estate.disturbed.is_none();
        self.forbid(Violation::FalseRollback, is_plain && run.is_rollback);
        self.forbid(
            Violation::NeedlessOverride,
            run.needs_override && self.need(stage, run) == Need::Continues,
        );
        self.check_authors(stage, run, authors);
    }

    /// Whether a run replaces content that was written after its commit, or on a lost branch.
    fn loses_content(&self, stage: Stage, run: &Shown) -> bool {
        let has_had = |file, content| {
            self.git.line(run.commit).any(|commit| self.git.content(commit, file) == content)
        };
        stage
            .sources()
            .into_iter()
            .zip(self.objects(stage))
            .any(|(file, content)| content.is_some_and(|content| !has_had(file, content)))
    }

    fn check_authors(&mut self, stage: Stage, run: &Shown, authors: &[Commit]) {
        let git = &self.git;
        let estate = &self.estates[stage as usize];
        let added = git.added(estate.commit, run.commit);
        let wanted = self.wanted(stage, run);
        let mut files = Vec::new();
        for ((file, old), new) in stage.sources().into_iter().zip(estate.objects).zip(wanted) {
            if old != new && new.is_some() {
                files.push(file);
            }
            if file == File::Data && old.xor(new).is_some() {
                files.push(stage.switch());
            }
        }
        let is_missing = files.into_iter().any(|file| {
            self.is_newly_edited(stage, run, &added, file) && !self.names_writer(run, authors, file)
        });
        let is_bystander = |commit: &Commit| {
            !git.changed_by(*commit).iter().any(|file| stage.may_use(*file))
                || (!added.contains(commit) && estate.disturbed.is_none())
        };
        // A force push changes files that none of its commits does.
        let has_bystander = git.lost.is_none() && authors.iter().any(is_bystander);
        self.forbid(Violation::MissingAuthor, is_missing);
        self.forbid(Violation::BystanderIsAuthor, has_bystander);
    }

    /// Whether one of the `added` commits gives a file of the estate its new content in a run.
    fn is_newly_edited(&self, stage: Stage, run: &Shown, added: &[Commit], file: File) -> bool {
        let git = &self.git;
        let applied = self.estates[stage as usize].commit;
        let editor = added.iter().rfind(|commit| git.changed_by(**commit).contains(&file));
        // An edit is unrelated if the estate only later begins to use the file.
        let is_related = editor.is_some_and(|commit| git.uses(stage, *commit, file));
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

    fn need(&self, stage: Stage, run: &Shown) -> Need {
        if stage == Stage::Staging || run.destroys {
            return Need::Continues;
        }
        let need = self.table.need(&self.git, self.estates[1].commit, run.commit);
        let staging = &self.estates[0];
        let is_whole = staging.objects == self.git.objects(Stage::Staging, staging.commit);
        if is_whole && !self.has_missed_rewrite { need } else { need.max(Need::Either) }
    }

    pub(crate) fn apply_begins(&mut self, stage: Stage, run: &Shown) {
        let estate = self.estates[stage as usize].clone();
        let is_opposed =
            estate.objection.is_some_and(|objection| run.decided < Some(objection.time));
        self.forbid(Violation::UndoesDecision, is_opposed);
        let is_automatic = run.decided.is_none();
        self.forbid(Violation::UnlabelledRollback, is_automatic && self.loses_content(stage, run));
        let is_unrelated = run.is_for_push
            && estate.has_had_its_run
            && self.git.contains(self.git.head, run.commit);
        self.forbid(Violation::UnrelatedPushApplies, is_automatic && is_unrelated);
        let skips = !run.needs_override && self.need(stage, run) == Need::Override;
        self.forbid(Violation::SkipsStage, skips);
    }

    /// A failed apply has changed the first object of its plan.
    pub(crate) fn partly_applied(&mut self, stage: Stage, run: &Shown) {
        let wanted = self.result(stage, run);
        self.record_undoing(stage, run);
        let estate = &mut self.estates[stage as usize];
        if let Some((old, new)) = estate.objects.iter_mut().zip(wanted).find(|(a, b)| **a != *b) {
            *old = new;
        }
        estate.has_had_its_run |= run.commit == self.git.head;
    }

    pub(crate) fn succeeded(&mut self, stage: Stage, run: &Shown) {
        let git = &self.git;
        let wanted = self.wanted(stage, run);
        let result = self.result(stage, run);
        if result != wanted {
            self.record_undoing(stage, run);
            self.estates[stage as usize].objects = result;
            return;
        }
        let is_current = !run.is_old || self.is_like_head(stage, run.commit);
        let estate = &mut self.estates[stage as usize];
        let is_empty = estate.objects == wanted;
        if is_empty || run.decided.is_some() {
            let knows = |objection: &Objection| {
                run.started >= objection.time
                    || git.contains(run.commit, objection.commit)
                    || git.objects(stage, objection.commit) == wanted
            };
            if is_current && estate.objection.as_ref().is_some_and(knows) {
                estate.objection = None;
            }
            estate.disturbed.take_if(|time| run.commit == git.head && run.started >= *time);
        }
        if !is_empty || run.destroys {
            self.record_undoing(stage, run);
        }
        let estate = &mut self.estates[stage as usize];
        estate.objects = wanted;
        estate.has_had_its_run = run.commit == self.git.head;
        let is_nothing_new = is_empty
            && self.git.contains(estate.commit, run.commit)
            && self.git.contains(self.git.head, estate.commit)
            && self.git.objects(stage, estate.commit) == wanted;
        if !run.destroys && !is_nothing_new {
            estate.commit = run.commit;
            if stage == Stage::Staging {
                self.table.staging_succeeded(run.commit, is_empty);
            }
        }
    }

    fn record_undoing(&mut self, stage: Stage, run: &Shown) {
        let applied = self.estates[stage as usize].commit;
        let goes_back = !self.git.contains(run.commit, applied);
        if run.destroys || (run.is_old && goes_back && !self.is_like_head(stage, run.commit)) {
            self.object(stage, applied);
        } else if run.is_old {
            self.disturb(stage);
        }
    }

    /// A person has rejected, cancelled or stopped a run.
    pub(crate) fn declined(&mut self, stage: Stage, run: &Shown) {
        if !run.destroys && !run.is_old && self.wanted(stage, run) != self.objects(stage) {
            self.object(stage, run.commit);
        } else if !run.destroys {
            self.disturb(stage);
        }
    }

    fn object(&mut self, stage: Stage, commit: Commit) {
        self.estates[stage as usize].objection = Some(Objection { time: self.now, commit });
        self.disturb(stage);
    }

    pub(crate) fn disturb(&mut self, stage: Stage) {
        self.estates[stage as usize].disturbed = Some(self.now);
    }
}
