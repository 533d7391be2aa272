//! A run whose request can be trusted.

use crate::author::Author;
use crate::ledger::{Change, ChangeSource, OpenRun, Scope};
use crate::order::Rollout;
use crate::origin::Origin;
use crate::reference::Mode;
use crate::source::RunSource;
use crate::state::{RunState, previous_commit};
use std::collections::BTreeSet;
use std::ops::Deref;

/// A run's state whose mode, source, authors, options and cause come from its [`Origin`], the trusted record of its request. A
/// function that runs providers can forge these in a [`RunState`], but not here. The status and the steps' output remain untrusted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run(RunState);

impl Deref for Run {
    type Target = RunState;

    fn deref(&self) -> &RunState {
        &self.0
    }
}

impl Run {
    /// Overwrites the request's details in `state` with the trusted values in `origin`. A run from a release that recorded no
    /// [`Origin`] keeps its stored values.
    pub fn verify(origin: Option<&Origin>, mut state: RunState) -> Run {
        let Some(origin) = origin else { return Run(state) };
        state.mode = origin.mode;
        state.source.clone_from(&origin.source);
        state.resolved =
            origin.commit.clone().filter(|_| matches!(origin.source, RunSource::Revision(_)));
        state.before.clone_from(&origin.before);
        state.author.clone_from(&origin.author);
        state.authors.clone_from(&origin.authors);
        state.requested = origin.requested;
        state.stopped_by.clone_from(&origin.stopped_by);
        state.options.clone_from(&origin.options);
        state.order.cause.clone_from(&origin.cause);
        state.order.trigger = origin.trigger;
        state.order.rollback.clone_from(&origin.rollback);
        state.order.preview_basis.clone_from(&origin.preview_basis);
        state.order.title.clone_from(&origin.title);
        state.order.promotion.clone_from(&origin.promotion);
        if origin.options.destroy {
            state.order.downstream.clone_from(&origin.downstream);
        }
        Run(state)
    }

    pub fn into_state(self) -> RunState {
        self.0
    }

    pub fn scope(&self) -> Scope {
        match &self.options {
            options if options.is_empty() => Scope::Full,
            options if options.destroys_estate() => Scope::Destroy,
            options if options.is_partial() => Scope::Partial,
            _ => Scope::FullWithOptions,
        }
    }

    /// The run as its estate's ledger lists it.
    pub fn ledger_entry(&self) -> OpenRun {
        let commit = self.commit().map(|commit| commit.sha.clone());
        let rollback = self.order.rollback.clone();
        OpenRun { rollback, ..OpenRun::new(self.run.clone(), commit, self.scope()) }
    }

    /// The authors that the run's own push or request names. For a run that another run caused, these are the ones in `authors`.
    pub fn named_authors(&self) -> BTreeSet<String> {
        match self.order.cause {
            Some(_) => self.authors.clone(),
            None => self.logins().map(str::to_owned).collect(),
        }
    }

    /// The ledger entry that records [`Self::named_authors`] as authors of a change, for a run that is not a push.
    /// `None` if there are no such authors.
    pub fn input_change(&self) -> Option<Change> {
        let authors = Some(self.named_authors()).filter(|authors| !authors.is_empty())?;
        Some(Change::new(&self.run, ChangeSource::Other, authors))
    }

    /// The commit that the run's push followed.
    pub fn previous_commit(&self) -> Option<&str> {
        previous_commit(self.before.as_deref())
    }

    /// Whether the push of the run's commit has started it, directly or through other runs.
    pub fn follows_from_its_commit(&self) -> bool {
        self.mode == Mode::Deploy
            && self.options.is_empty()
            && !matches!(self.author, Author::Principal(_))
            && self.commit().is_some_and(|commit| Rollout::of_commit(commit) == self.rollout())
    }
}
