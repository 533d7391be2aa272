//! The ledger of an estate: which commit is applied, which are not, who wrote those, and which runs are in flight.

use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most unapplied changes that are listed. Older ones are combined, and keep their authors.
const MOST_CHANGES: usize = 200;
const MOST_REVERTED: usize = 20;

/// The facts about an estate that outlast its runs. Commits are named by their full hashes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// The newest commit of the branch that a run has seen.
    pub head: Option<String>,
    /// The newest commit of the branch that needs no further run: it has had one, or it changes nothing since a commit
    /// that has.
    pub planned: Option<String>,
    /// The last commit that was applied in full.
    pub applied: Option<Applied>,
    /// The last commit whose run ended without success.
    pub failed: Option<String>,
    /// The last run that a person has stopped, until the estate is applied in full. It may be an upstream run that has
    /// blocked this estate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<RunId>,
    /// When the run in `stopped` was recorded as stopped, in seconds since the epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_at: Option<i64>,
    /// The last commits that were rejected or failed, and that a later commit has reverted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reverted: Vec<String>,
    /// The changes since the applied commit, oldest first.
    pub unapplied: Vec<Change>,
    /// The runs in flight that may apply, oldest first.
    pub runs: Vec<OpenRun>,
}

/// A commit that was applied in full, or whose plan had no changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    pub commit: String,
    /// The run that applied it.
    pub run: RunId,
}

/// Work that the estate's next plan includes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The first run that included it.
    pub run: RunId,
    pub source: ChangeSource,
    /// The logins and addresses of those who wrote or pushed it. The authors of a commit's pull request replace them.
    pub authors: BTreeSet<String>,
    /// Why it was not applied, if a run has ended without applying it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setback: Option<Setback>,
}

/// The source of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeSource {
    /// A commit that affects the estate.
    Commit(String),
    /// A commit that a run has planned, although it is not known to affect the estate. It has no authors.
    Planned(String),
    /// An upload, an upstream estate's outputs, or commits that are not listed.
    Other,
}

/// Why a change was not applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Setback {
    /// A person rejected or cancelled its run.
    Refused,
    /// Its apply failed, so a part of it may be in place.
    PartlyApplied,
    /// It was applied, and a rollback has undone it.
    Undone,
}

/// How much of its configuration a run applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// The whole configuration, with no plan options such as `-replace` or `-var`.
    Full,
    /// The whole configuration, with plan options such as `-replace`.
    FullWithOptions,
    /// Only some of the configuration: the run has `-target`, `-refresh-only`, `-adopt` or `-dismiss`.
    Partial,
    /// None of the configuration: the run destroys the estate.
    Destroy,
}

/// A run in flight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenRun {
    pub run: RunId,
    /// Its commit. An upload has none.
    pub commit: Option<String>,
    /// How much it applies.
    pub scope: Scope,
    /// The newer commit whose changes it undoes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<String>,
    /// The applied changes that this run's commit lacks, oldest first. If the run is applied, they count as unapplied
    /// again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undoes: Vec<Change>,
    /// Whether its commit lacks an earlier run's commit, as after a force push. It becomes a rollback if that run is
    /// applied.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rewinds: bool,
    /// Whether the run needs an approval because no push is known to have changed the estate. Otherwise an unrelated push could
    /// create a destroyed estate again, or undo a rollback.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed: bool,
    /// The newer run that makes this one obsolete. This one then ends, unless it is already approved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded_by: Option<RunId>,
    /// The newer commit that was applied while this run was in flight. If the run waits for approval, it becomes a rollback. If it
    /// has not got that far, it is superseded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overtaken_by: Option<Applied>,
}

/// How a run has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// All its changes were made.
    Applied,
    /// Its plan had no changes.
    Unchanged,
    /// It was superseded, or its commit needed no run.
    Skipped,
    /// It has changed nothing, for a reason other than a person's decision.
    Failed,
    /// Its changes were refused, partly applied or undone.
    SetBack(Setback),
}

impl Scope {
    /// Whether a successful run leaves the estate as its configuration says.
    pub fn is_full(self) -> bool {
        matches!(self, Scope::Full | Scope::FullWithOptions)
    }
}

impl Change {
    /// A new change that no run has failed to apply yet.
    pub fn new(run: &RunId, source: ChangeSource, authors: BTreeSet<String>) -> Change {
        Change { run: run.clone(), source, authors, setback: None }
    }

    /// Its commit, if it is one.
    pub fn commit(&self) -> Option<&str> {
        match &self.source {
            ChangeSource::Commit(commit) | ChangeSource::Planned(commit) => Some(commit),
            ChangeSource::Other => None,
        }
    }

    pub(crate) fn planned(run: &RunId, commit: &str) -> Change {
        Change::new(run, ChangeSource::Planned(commit.to_owned()), BTreeSet::new())
    }
}

impl OpenRun {
    /// A run that is neither a rollback nor obsolete.
    pub fn new(run: RunId, commit: Option<String>, scope: Scope) -> OpenRun {
        OpenRun {
            run,
            commit,
            scope,
            rollback: None,
            undoes: Vec::new(),
            rewinds: false,
            unconfirmed: false,
            superseded_by: None,
            overtaken_by: None,
        }
    }
}

impl Ledger {
    /// The applied commit, if it is known.
    pub fn applied_commit(&self) -> Option<&str> {
        self.applied.as_ref().map(|applied| applied.commit.as_str())
    }

    /// The number of commits that are known to be unapplied.
    pub fn behind(&self) -> usize {
        self.unapplied.iter().filter_map(Change::commit).count()
    }

    /// A run's entry, if it is in flight.
    pub fn open_run(&self, run: &RunId) -> Option<&OpenRun> {
        self.runs.iter().find(|open| open.run == *run)
    }

    /// The unapplied changes that a run's plan may include, oldest first.
    pub fn included(&self, run: &OpenRun) -> &[Change] {
        self.last_of(run).map_or(&self.unapplied, |last| &self.unapplied[..=last])
    }

    /// The unapplied commits that affect the estate and come after a run's, oldest first.
    pub fn later_commits<'l>(&'l self, run: &OpenRun) -> impl Iterator<Item = &'l str> + use<'l> {
        let later = self.unapplied[self.included(run).len()..].iter();
        later.filter(|it| matches!(it.source, ChangeSource::Commit(_))).filter_map(Change::commit)
    }

    /// Requires approval for the estate's next runs, because a person has stopped a run.
    pub fn hold(&mut self, stopped: &RunId, now: i64) {
        if self.stopped.as_ref() != Some(stopped) {
            (self.stopped, self.stopped_at) = (Some(stopped.clone()), Some(now));
        }
    }

    /// The newer commit whose changes would be undone by applying `commit` in full now. `commit` must already have passed through
    /// [`reconcile`](crate::reconcile::reconcile).
    pub fn undone_by(&self, commit: &str) -> Option<&str> {
        let position = self.position(commit);
        let later = &self.unapplied[position.map_or(0, |position| position + 1)..];
        let started = later.iter().rfind(|it| it.setback == Some(Setback::PartlyApplied));
        let applied = self.applied_commit().filter(|it| position.is_none() && *it != commit);
        applied.or(started.and_then(Change::commit))
    }

    /// The last commit other than `commit` whose apply has failed halfway.
    pub(crate) fn partly_applied_besides(&self, commit: &str) -> Option<&str> {
        let started = self.unapplied.iter().filter(|it| it.setback == Some(Setback::PartlyApplied));
        started.filter_map(Change::commit).rfind(|other| *other != commit)
    }

    /// Adds a run, unless it is listed.
    pub fn open(&mut self, run: OpenRun) {
        if self.open_run(&run.run).is_none() {
            self.runs.push(run);
        }
    }

    /// Appends a change. If it is listed, only its authors are added.
    pub fn add(&mut self, change: Change) {
        if self.add_authors(&change) {
            return;
        }
        self.unapplied.push(change);
        if self.unapplied.len() > MOST_CHANGES {
            let oldest = self.unapplied.remove(0);
            self.unapplied[0].source = ChangeSource::Other;
            self.unapplied[0].authors.extend(oldest.authors);
        }
    }

    /// Adds the authors of `change` to the matching entry in `unapplied`. Returns false if there is no such entry.
    pub(crate) fn add_authors(&mut self, change: &Change) -> bool {
        let is_same = |known: &&mut Change| {
            known.commit() == change.commit()
                && (known.commit().is_some() || known.run == change.run)
        };
        let Some(known) = self.unapplied.iter_mut().find(is_same) else { return false };
        known.authors.extend(change.authors.iter().cloned());
        if matches!(change.source, ChangeSource::Commit(_)) {
            known.source.clone_from(&change.source);
        }
        true
    }

    /// Makes a commit the last change, so that applying it also counts as applying all the others.
    pub fn put_last(&mut self, run: &RunId, commit: &str) {
        let change = match self.position(commit) {
            Some(position) => self.unapplied.remove(position),
            None if self.unapplied.is_empty() && self.applied_commit() == Some(commit) => return,
            None => Change::planned(run, commit),
        };
        self.add(change);
    }

    /// Records the end of a run. Repeating it changes nothing.
    pub fn close(&mut self, run: &RunId, ending: Ending) {
        let Some(position) = self.runs.iter().position(|open| open.run == *run) else { return };
        let run = self.runs.remove(position);
        match (ending, run.scope) {
            (Ending::Applied | Ending::Unchanged, Scope::Destroy) => {
                self.applied = None;
                // After a destroy, only a later change may create the estate again.
                if run.commit.is_some() && run.commit == self.head {
                    self.planned = run.commit;
                }
            }
            (Ending::Skipped, _) | (_, Scope::Partial | Scope::Destroy) => {}
            (Ending::Applied | Ending::Unchanged, _) => {
                (self.stopped, self.stopped_at) = (None, None);
                match &run.commit {
                    Some(commit) => self.settle(&run, commit, ending),
                    None => self.settle_upload(&run),
                }
            }
            (Ending::Failed, _) => self.failed = run.commit.or(self.failed.take()),
            (Ending::SetBack(setback), _) => self.set_back(run, setback),
        }
    }

    fn settle(&mut self, run: &OpenRun, commit: &str, ending: Ending) {
        let mut settled = Vec::new();
        match (self.position(commit), self.applied.take()) {
            (Some(position), _) => settled.extend(self.unapplied.drain(..=position)),
            (None, Some(newer)) if newer.commit != commit => {
                if ending == Ending::Unchanged {
                    self.applied = Some(newer);
                    return;
                }
                self.restore(&run.undoes, &newer);
                // A deliberate rollback stays until the branch changes the estate. Any other older run was applied
                // after the newer one by accident, so the newer commit has to be planned again.
                if run.rollback.is_none() {
                    self.planned = Some(commit.to_owned());
                }
            }
            (None, _) => {}
        }
        self.reverted.retain(|reverted| reverted != commit);
        if ending == Ending::Unchanged {
            self.note_reverted(&settled, commit);
        }
        self.applied = Some(Applied { commit: commit.to_owned(), run: run.run.clone() });
        if self.head.as_deref() == Some(commit) {
            self.planned = Some(commit.to_owned());
        }
        self.failed.take_if(|failed| failed == commit);
        let mut runs = std::mem::take(&mut self.runs);
        for open in runs.iter_mut().filter(|it| it.scope.is_full()) {
            let Some(own) = open.commit.as_deref().filter(|own| *own != commit) else { continue };
            if self.position(own).is_none() {
                let later = settled.rsplit(|change| change.commit() == Some(own)).next();
                open.undoes.extend_from_slice(later.unwrap_or_default());
                if open.rollback.is_none() {
                    open.overtaken_by.clone_from(&self.applied);
                }
            } else if open.rewinds {
                open.rollback.get_or_insert_with(|| commit.to_owned());
            }
        }
        self.runs = runs;
    }

    fn note_reverted(&mut self, settled: &[Change], by: &str) {
        let has_failed = |it: &&Change| {
            it.setback == Some(Setback::Refused) || it.commit() == self.failed.as_deref()
        };
        let edits = settled.iter().filter(|it| matches!(it.source, ChangeSource::Commit(_)));
        let failed = edits.filter(has_failed).filter_map(Change::commit).filter(|it| *it != by);
        let failed: Vec<String> = failed.map(str::to_owned).collect();
        self.reverted.extend(failed);
        self.reverted.drain(..self.reverted.len().saturating_sub(MOST_REVERTED));
    }

    /// Lists the commits that a rollback has undone, up to the one that was applied, as the oldest unapplied changes.
    fn restore(&mut self, undone: &[Change], applied: &Applied) {
        let (later, last) =
            (std::mem::take(&mut self.unapplied), Change::planned(&applied.run, &applied.commit));
        let is_unlisted = |change: &&Change| {
            change.commit().is_some() && later.iter().all(|it| it.commit() != change.commit())
        };
        for change in undone.iter().chain([&last]).filter(is_unlisted) {
            self.add(Change { setback: Some(Setback::Undone), ..change.clone() });
        }
        later.into_iter().for_each(|change| self.add(change));
    }

    /// Records that an uploaded source archive was applied. No commit counts as applied afterwards, and unapplied commits stay
    /// listed because the upload may lack them.
    fn settle_upload(&mut self, run: &OpenRun) {
        self.applied = None;
        let later = self.unapplied.split_off(self.last_of(run).map_or(0, |last| last + 1));
        self.unapplied.retain(|change| change.commit().is_some());
        self.unapplied.extend(later);
    }

    /// Records why the run's commit was not applied, also for the commits that arrived with it.
    fn set_back(&mut self, run: OpenRun, setback: Setback) {
        if let Some(first) = self.last_of(&run).map(|last| self.unapplied[last].run.clone()) {
            for change in self.unapplied.iter_mut().filter(|change| change.run == first) {
                if change.setback != Some(Setback::PartlyApplied) {
                    change.setback = Some(setback);
                }
            }
        }
        self.failed = run.commit.or(self.failed.take());
    }

    pub(crate) fn position(&self, commit: &str) -> Option<usize> {
        self.unapplied.iter().position(|change| change.commit() == Some(commit))
    }

    fn last_of(&self, run: &OpenRun) -> Option<usize> {
        match &run.commit {
            Some(commit) => self.position(commit),
            None => self.unapplied.iter().rposition(|change| change.run == run.run),
        }
    }
}
