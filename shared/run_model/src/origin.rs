//! The origin of a run: what was requested, by whom, and which source archive was fetched for it.
//!
//! Functions that run providers can write run states, so no permission may depend on a state. They
//! cannot write origins.

use crate::artifact::ArtifactReference;
use crate::author::{Author, Names, Retried};
use crate::board::Kind;
use crate::changed_paths::ChangedPaths;
use crate::earlier_commits::EarlierCommits;
use crate::hold::{HoldReasons, Predecessor};
use crate::kind::RunKind;
use crate::options::RunOptions;
use crate::order::{Cause, Rollout};
use crate::preview_basis::PreviewBasis;
use crate::promotion::Promotion;
use crate::reference::{EstateReference, Mode, PlanReference, RunReference};
use crate::released::ReleasedValues;
use crate::run_changes::RunChanges;
use crate::source::{Commit, RunSource};
use crate::state::NewRun;
use crate::title::Title;
use crate::upgrade::{self, RollbackTitle};
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::saved_plan::SavedPlan;
use project_settings::Approvals;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use values::remedy::Remedy;

/// The trusted facts about a run. Unknown fields are refused, because they may restrict the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, remote = "Self")]
pub struct Origin {
    pub run: RunId,
    pub estate: EstateReference,
    pub(crate) kind: RunKind,
    /// The source, as requested.
    pub source: RunSource,
    /// The commit that its push followed.
    pub before: Option<String>,
    /// Who pushed or requested it.
    pub author: Author,
    /// The names of the people who have requested, decided on or stopped it.
    #[serde(default, skip_serializing_if = "Names::is_empty")]
    pub names: Names,
    /// The authors of the pushed commits.
    pub authors: BTreeSet<String>,
    /// Set if the run is a retry, or follows from one. `author` is then the person who retried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retried: Option<Retried>,
    /// For a retry, the runs whose interrupted commands it may repeat: the retried run, and those
    /// that its hold has named.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub known_interruptions: BTreeSet<RunId>,
    /// When each approver was refused, and so shown a warning that is newer than the plan.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub warned: BTreeMap<Principal, i64>,
    /// For a retry, the ID of the API request that started it, if that had an idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<RunId>,
    /// The address of the commit's author, if no webhook has described the commit. It is only for
    /// display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit_author: Option<String>,
    /// The other unapplied commits that its plan includes.
    #[serde(default, skip_serializing_if = "EarlierCommits::is_empty")]
    pub earlier_commits: EarlierCommits,
    /// The changes that it applies or undoes. `None` if its commit says all that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<RunChanges>,
    /// When it was requested, in seconds since the epoch.
    pub requested: i64,
    /// The plan to apply, if an earlier run made it.
    pub plan: Option<PlanReference>,
    /// The run that made that plan, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned_by: Option<RunId>,
    /// The commit, once it is known. It never changes, even if a ref moves.
    pub commit: Option<Commit>,
    /// Whether `fetch` has established that the commit is on the estate's branch.
    pub on_branch: bool,
    /// The source archive that `fetch` stored.
    pub archive: Option<ArtifactReference>,
    /// Whether the estate was protected when `fetch` stored the archive and selected the workers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_protected: bool,
    /// Whether the commit's `plumb.toml` lacks the estate. The source archive is then empty, and
    /// the run only looks for records.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_undeclared: bool,
    /// The estates that its pull request declares and the deployment lacks, with their directories.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub new_estates: BTreeMap<String, String>,
    /// The files that its pull request changes, as long as the estate is not known to use any.
    /// While this is set, a failure of the preview does not fail the pull request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unrelated_files: Option<ChangedPaths>,
    /// The options that were requested.
    #[serde(default, skip_serializing_if = "RunOptions::is_empty")]
    pub options: RunOptions,
    /// The released values with which it was last planned.
    #[serde(default, skip_serializing_if = "ReleasedValues::is_empty")]
    pub released: ReleasedValues,
    /// Why the deployment started the run by itself, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    /// The rollout that it belongs to. `None` for that of its commit's push.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<Rollout>,
    /// For a destroy or a rollback, the estates that `fetch` found downstream.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub downstream: BTreeSet<EstateReference>,
    /// For a rollback, the newer commit whose changes it undoes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_title: Option<RollbackTitle>,
    /// Whether it was requested as a rollback, and so also undoes releases if it undoes no push.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub wants_rollback: bool,
    /// Whether it is a rollback that runs none of the estate's commands.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_commands: bool,
    /// The hold that was last shown with its plan.
    #[serde(default, alias = "unconfirmed", skip_serializing_if = "HoldReasons::is_empty")]
    pub hold: HoldReasons,
    /// The hold of the estate under which a preview was made. It is only for display.
    #[serde(default, skip_serializing_if = "HoldReasons::is_empty")]
    pub overruled_hold: HoldReasons,
    /// If the estate has applied no commit, the one whose place it seems to take.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<Predecessor>,
    /// Whether the board has admitted its apply.
    pub admission: Admission,
    /// When `fetch` stored the source archive, in seconds since the epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fetched: Option<i64>,
    /// Whether `fetch` still has to replace the commit with the latest one of its pull request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub wants_latest_commit: bool,
    /// Whether the run takes the estate's applied commit instead of the head, if the branch has it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub wants_applied_commit: bool,
    /// For a pull request that is behind its branch, whether the source archive is that of the
    /// merge. `commit` stays its head.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview_basis: Option<PreviewBasis>,
    /// The title of its pull request, or else the subject of its commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<Title>,
    /// Who asked the run to stop. If the apply has begun, the apply step is still invoked so that
    /// it can end its transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_by: Option<Principal>,
    /// Which commits the earlier stages lack. Set once the run stops waiting for those stages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion: Option<Promotion>,
}

/// The copy of the board's admission that `apply` requires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Admission {
    Pending,
    /// The plan with this digest may be applied.
    Plan(String),
    /// A release without a board has requested the run. An apply that has begun may go on.
    BeforeBoard,
}

impl Serialize for Origin {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Origin::serialize(self, to)
    }
}

impl<'de> Deserialize<'de> for Origin {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Origin, D::Error> {
        let record = upgrade::with_kind(Value::deserialize(from)?);
        record.map(upgrade::with_admission).and_then(Origin::deserialize).map_err(D::Error::custom)
    }
}

/// A step was asked to do something that the run's recorded request (its [`Origin`]) does not
/// allow.
#[derive(Debug, thiserror::Error)]
pub enum OriginError {
    /// The run has no recorded request ([`Origin`]).
    #[error(
        "the run has no recorded origin, so it started before the deployment was updated, or not \
         through the API; start a new run with `{resubmit}`",
 resubmit = Remedy::Resubmit
    )]
    Missing,
    /// The invocation or the plan contradicts the run's recorded request ([`Origin`]).
    #[error(
        "the {what} does not match the run's origin, so the step was refused. Find out who invoked \
         the function or modified the run's state, then start a new run"
    )]
    Mismatch {
        /// The part that differs.
        what: &'static str,
    },
    /// The run may only plan.
    #[error(
        "a run in mode {mode} cannot apply a plan; merge the change, or run `{submit} -apply`", submit = Remedy::Submit
    )]
    PlanOnly {
        /// The run's mode.
        mode: Mode,
    },
    /// The board has not admitted the apply.
    #[error(
        "it is not this plan's turn to be applied, or the deployment was upgraded while it waited; \
         start a new run with `{resubmit}`",
        resubmit = Remedy::Resubmit
    )]
    NotAdmitted,
    /// The source may be unreviewed.
    #[error(
        "the run's source is not on the estate's branch, so only the preview function may plan it, \
         and it cannot be applied; merge the change first"
    )]
    OffBranch,
}

impl Origin {
    /// The origin of a run that was requested at this time, without options.
    pub fn from_new_run(new: &NewRun, requested: i64) -> Origin {
        let has_own_rollout = new.kind.is_requested() || new.kind == RunKind::AutomaticRevert;
        Origin {
            rollout: has_own_rollout.then(|| Rollout::for_single_run(&new.run)),
            run: new.run.clone(),
            estate: new.estate.clone(),
            kind: new.kind,
            source: new.source.clone(),
            before: new.before.clone(),
            author: new.author.clone(),
            names: Names::default(),
            authors: new.authors.clone(),
            retried: None,
            known_interruptions: BTreeSet::new(),
            warned: BTreeMap::new(),
            request_id: None,
            commit_author: None,
            earlier_commits: EarlierCommits::default(),
            changes: None,
            requested,
            plan: new.plan.clone(),
            commit: match &new.source {
                RunSource::Commit(commit) => Some(commit.clone()),
                RunSource::Revision(_) | RunSource::Bundle(_) => None,
            },
            on_branch: false,
            archive: new.bundle.clone(),
            is_protected: false,
            is_undeclared: false,
            new_estates: BTreeMap::new(),
            unrelated_files: None,
            options: RunOptions::default(),
            released: ReleasedValues::default(),
            downstream: BTreeSet::new(),
            rollback: None,
            rollback_title: None,
            wants_rollback: false,
            skips_commands: false,
            hold: HoldReasons::default(),
            overruled_hold: HoldReasons::default(),
            predecessor: None,
            admission: Admission::Pending,
            fetched: None,
            planned_by: None,
            wants_latest_commit: false,
            wants_applied_commit: false,
            preview_basis: None,
            title: None,
            promotion: None,
            stopped_by: None,
            cause: None,
        }
    }

    /// Why the run exists.
    pub fn kind(&self) -> RunKind {
        self.kind
    }

    pub fn mode(&self) -> Mode {
        self.kind.mode()
    }

    /// The push, submit or rollback that the run is a part of, if it applies.
    pub fn rollout(&self) -> Rollout {
        self.rollout.clone().unwrap_or_else(|| self.reported_with())
    }

    /// The push whose status, comment and chat messages include a run of the whole estate. That is
    /// also so for a run that a person has submitted for the same commit.
    pub fn reported_with(&self) -> Rollout {
        match (&self.cause, &self.commit) {
            (Some(cause), _) => cause.after.rollout.clone(),
            (None, Some(commit)) => Rollout::for_commit(commit),
            (None, None) => Rollout::for_single_run(&self.run),
        }
    }

    /// The commit, if the run previews a pull request or a merge group.
    pub fn proposed_commit(&self) -> Option<&Commit> {
        match (self.kind, &self.source) {
            (RunKind::Preview, RunSource::Commit(commit)) if self.options.is_empty() => {
                Some(commit)
            }
            _ => None,
        }
    }

    /// The logins or addresses of those who pushed or wrote its commits.
    pub fn logins(&self) -> impl Iterator<Item = &str> {
        self.author.login().into_iter().chain(self.authors.iter().map(String::as_str))
    }

    /// The run that this one merely repeats. A retry that rolls back more than that run is a
    /// request of its own.
    pub fn repeats(&self) -> Option<&Retried> {
        self.retried
            .as_ref()
            .filter(|retried| self.rollback.is_none() || self.rollback == retried.rollback)
    }

    /// The principal who chose what the run does, and so counts as an author of its plan.
    pub fn requester(&self) -> Option<&Principal> {
        match (self.repeats(), &self.author) {
            (Some(retried), _) => retried.requester.as_ref(),
            (None, Author::Principal(principal)) => Some(principal),
            (None, Author::Login(_) | Author::Schedule) => None,
        }
    }

    /// The pusher and the authors of the push that the run is for, or that it retries.
    pub fn pushed_by(&self) -> BTreeSet<String> {
        match (self.kind, &self.retried) {
            (RunKind::Push, _) => self.logins().map(str::to_owned).collect(),
            (RunKind::Submitted, Some(retried)) => retried.pushed_by.clone(),
            _ => BTreeSet::new(),
        }
    }

    /// The origin of a new run that applies a plan which this origin's run made.
    #[must_use]
    pub fn applying(&self, run: RunId, plan: PlanReference, requested: i64) -> Origin {
        Origin {
            rollout: Some(Rollout::for_single_run(&run)),
            run,
            kind: RunKind::SavedPlan,
            source: self.commit.clone().map_or_else(|| self.source.clone(), RunSource::Commit),
            before: None,
            requested,
            plan: Some(plan),
            planned_by: Some(self.planned_by.as_ref().unwrap_or(&self.run).clone()),
            admission: Admission::Pending,
            cause: None,
            stopped_by: None,
            warned: BTreeMap::new(),
            ..self.clone()
        }
    }

    /// Whether the run needs an approval for what was requested, whatever the board says.
    pub fn needs_approval(&self, policy: &Approvals) -> bool {
        policy.required || !self.options.is_empty()
    }

    /// The kind of change that the run makes to its estate.
    pub fn board_kind(&self) -> Kind {
        let options = &self.options;
        if self.kind == RunKind::AutomaticRevert {
            Kind::Revert
        } else if options.destroys_estate() {
            Kind::Destroy
        } else if matches!(self.source, RunSource::Bundle(_)) {
            Kind::Upload
        } else if !options.variables.is_empty() {
            Kind::Variables
        } else if options.is_partial() || !options.replace.is_empty() {
            Kind::Partial
        } else {
            Kind::Full
        }
    }

    /// Whether the run may remove what estates downstream still use, because no pull request has
    /// previewed them.
    pub fn may_break_downstream(&self) -> bool {
        self.options.destroy || !self.options.replace.is_empty() || self.rollback.is_some()
    }

    /// Whether a person has requested the run, and it undoes a newer commit.
    pub fn is_submitted_rollback(&self) -> bool {
        self.rollback.is_some() && self.kind.is_requested()
    }

    /// Whether an earlier stage lacks the run's commit. Only a person's explicit override then
    /// approves it.
    pub fn needs_override(&self) -> bool {
        self.promotion.as_ref().is_some_and(Promotion::needs_override)
    }

    /// Whether the run has a warning for which it may wait in spite of an approval.
    pub fn has_warning(&self) -> bool {
        !self.hold.is_empty() || self.needs_override() || self.rollback.is_some()
    }

    /// Checks that an invocation names this origin's source archive.
    pub fn check_archive(&self, run: &RunReference) -> Result<(), OriginError> {
        require(self.archive.is_some() && self.archive == run.bundle, "source archive")
    }

    /// Checks that the source may run with the roles of `plan`, `validate` and `apply`. A commit
    /// must be on the estate's branch. An upload, which needs the `upload` permission, must not
    /// belong to a plan-only run.
    pub fn check_trusted_source(&self) -> Result<(), OriginError> {
        let upload = matches!(self.source, RunSource::Bundle(_)) && !self.kind.is_preview();
        if self.on_branch || upload { Ok(()) } else { Err(OriginError::OffBranch) }
    }

    /// Checks that the run may apply this plan. It does not verify the plan's MAC.
    pub fn check_plan(
        &self,
        reference: &PlanReference,
        plan: &SavedPlan,
    ) -> Result<(), OriginError> {
        match self.mode() {
            Mode::Deploy => {}
            Mode::Apply => require(self.plan.as_ref() == Some(reference), "plan")?,
            mode @ (Mode::Plan | Mode::Drift) => return Err(OriginError::PlanOnly { mode }),
        }
        self.check_trusted_source()?;
        self.check_planned_as_requested(plan)
    }

    /// Checks that a plan was made from this origin's archive, with the options that were
    /// requested.
    pub fn check_planned_as_requested(&self, plan: &SavedPlan) -> Result<(), OriginError> {
        let options = &plan.options;
        let archive = self.archive.as_ref().map(|archive| &archive.digest);
        require(
            archive.is_some() && archive == options.archive_digest.as_ref(),
            "plan's source archive",
        )?;
        require(self.options.matches_plan(plan), "plan's mode or one of its options")
    }
}

fn require(holds: bool, what: &'static str) -> Result<(), OriginError> {
    if holds { Ok(()) } else { Err(OriginError::Mismatch { what }) }
}
