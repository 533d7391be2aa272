//! The first half of the oracle: no apply does harm, and no status hides any.

use crate::cloud::{Address, deleted};
use crate::history::{History, Proposal, Time, Trouble, Verdict, Veto, require};
use crate::layout::{Estate, reachable};
use crate::repository::{Block, Commit, File};
use engine_model::environment::identifiers::RunId;
use run_model::board::Kind;
use std::collections::BTreeSet;

/// The decision that lets a plan apply in spite of an objection.
#[derive(Debug)]
pub(crate) enum Remedy {
    /// A person has looked at the plan after this time.
    Look(Time),
    Override,
    /// Either will do.
    LookOrOverride(Time),
}

pub(crate) type Objections = Vec<(String, Remedy)>;

/// An apply that has just been let through.
pub(crate) struct Admitted<'h> {
    pub(crate) history: &'h History,
    pub(crate) run: &'h RunId,
    pub(crate) proposal: &'h Proposal,
    pub(crate) is_requested: bool,
}

impl Admitted<'_> {
    pub(crate) fn judge(&self) -> Verdict {
        let history = self.history;
        let Proposal { estate, kind, .. } = *self.proposal;
        let approved = (self.run.clone(), self.proposal.plan.digest.clone());
        let look = history.looks.get(&approved);
        require(history.layout.present.contains(&estate), "applied outside the order")?;
        require(!history.layout.paused.contains(&estate), "applied while paused")?;
        if history.layout.needs_approval(estate) && kind != Kind::Revert {
            require(
                look.is_some() || history.reviews.contains(&approved),
                "applied without its approval",
            )?;
        }
        let mut objections = self.to_the_run();
        objections.extend(self.to_the_image()?);
        if matches!(kind, Kind::Full | Kind::Partial | Kind::Revert) {
            let brought = history.brought(estate, &self.proposal.changes);
            objections.extend(self.to_undoing(&brought));
            objections.extend(self.of_stages(&brought));
            if history.liar.is_none() {
                objections.extend(self.of_upstream(&brought));
                objections.extend(self.of_readers());
            }
        }
        let is_overridden = history.overrides.contains(self.run);
        for (objection, remedy) in objections {
            let is_met = match remedy {
                Remedy::Look(since) => look.is_some_and(|look| *look >= since),
                Remedy::Override => look.is_some() && is_overridden,
                Remedy::LookOrOverride(since) => {
                    look.is_some_and(|look| *look >= since || is_overridden)
                }
            };
            require(is_met, &format!("{objection}: {remedy:?}, {:?}", self.proposal))?;
        }
        Ok(())
    }

    fn to_the_run(&self) -> Objections {
        let Proposal { estate, kind, .. } = *self.proposal;
        let layout = &self.history.layout;
        let life = &self.history.lives[&estate];
        let mut objections = Objections::new();
        if matches!(kind, Kind::Partial | Kind::Variables | Kind::Destroy) {
            objections.push(("a run with options".into(), Remedy::Look(0)));
        }
        if kind == Kind::Upload && !layout.in_earlier_stages(estate).is_empty() {
            objections.push(("an upload skips a stage".into(), Remedy::Override));
        }
        if layout.own_approvals.contains(&estate) && kind != Kind::Revert {
            objections.push(("a review stands for a stage's own approval".into(), Remedy::Look(0)));
        }
        for (objection, since) in [
            ("an interrupted command is repeated", life.interrupted),
            ("a new or renamed estate is applied", life.joined),
            ("an apply follows a restore", life.restored),
        ] {
            objections.extend(since.map(|since| (objection.into(), Remedy::Look(since))));
        }
        objections
    }

    /// Objections to going against what a person has decided, or to what has gone wrong.
    fn to_undoing(&self, brought: &BTreeSet<Commit>) -> Objections {
        let history = self.history;
        let Proposal { estate, commit, kind, .. } = *self.proposal;
        let life = &history.lives[&estate];
        let mut objections = Objections::new();
        if life.apart.is_some() {
            objections
                .push(("a destroy, a variable or an upload is undone".into(), Remedy::Look(0)));
        }
        if kind == Kind::Revert && !brought.is_empty() {
            objections.push(("an automatic revert brings a change".into(), Remedy::Look(0)));
        }
        if let Some((time, head)) = life.resumed
            && brought
                .iter()
                .any(|source| *source <= head && history.repository.touches(*source, estate))
        {
            objections.push(("a change from before the end of a pause".into(), Remedy::Look(time)));
        }
        for (address, object) in &self.proposal.changes {
            let Some(old) = history.cloud.get(estate, *address).source else { continue };
            if address.is_input() || life.drifted.contains(address) {
                continue;
            }
            if old > commit {
                objections.push(("a rollback".into(), Remedy::Look(0)));
            }
            if let Some(new) = object.source.filter(|new| brought.contains(new) && old < *new)
                && history.repository.commits[new].kept.is_some_and(|kept| kept < old)
            {
                objections.push(("a force push".into(), Remedy::Look(0)));
            }
        }
        let matched = life.matches.last().map_or(0, |(time, _)| *time);
        for veto in &history.vetoes {
            let is_unmet = veto.trouble == Trouble::RolledBack
                && veto.place == estate
                && veto.time > matched.max(life.last_joined);
            let keeps = veto.commits.iter().any(|bad| *bad <= commit.min(life.has));
            if kind == Kind::Full && is_unmet && keeps {
                objections.push((format!("a rollback is dropped: {veto:?}"), Remedy::Look(0)));
            }
            if self.is_bound_by(veto) && !veto.commits.is_disjoint(brought) {
                objections.push((
                    format!("{:?} before: {veto:?}", veto.trouble),
                    Remedy::Look(veto.time),
                ));
            }
        }
        objections
    }

    /// Nothing shows that an estate came after a renamed one, once its plan no longer reads that.
    fn is_bound_by(&self, veto: &Veto) -> bool {
        let history = self.history;
        let Proposal { estate, commit, .. } = *self.proposal;
        let life = &history.lives[&estate];
        let matched = life.matches.last().map_or(0, |(time, _)| *time);
        let dropped = &life.inputs - &history.repository.inputs(commit, estate);
        let has_left_renamed = dropped.iter().any(|old| history.lives[old].last_joined > matched);
        let before = || {
            reachable(estate, |later| {
                let inputs = &history.inputs(later) - &dropped;
                &inputs | &history.layout.in_earlier_stages(later)
            })
        };
        veto.binds.contains(&estate)
            && (!has_left_renamed || veto.place == estate || before().contains(&veto.place))
    }

    fn of_stages(&self, brought: &BTreeSet<Commit>) -> Objections {
        let history = self.history;
        let repository = &history.repository;
        let estate = self.proposal.estate;
        let mut objections = Objections::new();
        for staging in history.layout.in_earlier_stages(estate) {
            let life = &history.lives[&staging];
            let lacked = history.cloud.lacks(repository, staging, life.has);
            let lacked_inputs = lacked.iter().filter(|(address, _)| match address {
                Address::Input { from, .. } => history.inputs(staging).contains(from),
                Address::Own(..) => false,
            });
            let unfollowed: Vec<Commit> =
                lacked_inputs.filter_map(|(_, object)| object.source).collect();
            for source in brought.iter().copied() {
                let is_touched = repository.touches(source, staging);
                let is_untested = !life.tested.contains(&source);
                if (is_touched && life.has < source)
                    || (unfollowed.contains(&source) && is_untested && life.apart.is_none())
                {
                    // Waiting could deadlock if staging depends on production.
                    let can_wait = !self.is_entangled(staging) && life.best() < source;
                    let remedy = if can_wait { Remedy::Override } else { Remedy::Look(0) };
                    objections
                        .push((format!("production before staging: {staging:?} {source}"), remedy));
                } else if is_touched && is_untested && self.is_taken_back_alone(staging, source) {
                    objections.push((
                        format!("taken back in staging alone: {staging:?} {source}"),
                        Remedy::Look(0),
                    ));
                }
                let first = life.matches.iter().find(|(_, commit)| *commit >= source);
                if let Some((time, _)) = first
                    && is_touched
                    && history.layout.own_approvals.contains(&estate)
                    && self.proposal.kind != Kind::Revert
                    && life.last_joined == 0
                    && !self.is_entangled(staging)
                {
                    objections.push((
                        format!("approved before staging had it: {staging:?} {source}"),
                        Remedy::LookOrOverride(*time),
                    ));
                }
            }
        }
        objections
    }

    /// Whether an estate, or one that reads it, may read an estate of a later stage.
    pub(crate) fn is_entangled(&self, staging: Estate) -> bool {
        let history = self.history;
        let stages = &history.layout.stages;
        history.layout.present.iter().any(|reader| {
            let mut upstream = reachable(*reader, |estate| history.possible_inputs(estate));
            upstream.insert(*reader);
            upstream.contains(&staging)
                && upstream.iter().any(|other| stages.get(other) > stages.get(&staging))
        })
    }

    /// A later push that also edits production counts as a fix for both, unless staging's plan was
    /// empty. Without `paths`, nobody knows which pushes edit staging.
    fn is_taken_back_alone(&self, staging: Estate, source: Commit) -> bool {
        let history = self.history;
        let life = &history.lives[&staging];
        let touches_production = |commit| {
            let mut later = history.layout.stages.iter().filter(|(_, stage)| **stage > 0);
            later.any(|(estate, _)| history.repository.touches(commit, *estate))
        };
        let is_fixed_in_both = (source + 1..=life.best()).any(|commit| {
            history.repository.touches(commit, staging) && touches_production(commit)
        });
        !history.layout.without_paths.contains(&staging)
            && (life.passed.contains(&source) || !is_fixed_in_both)
    }

    /// An upstream estate goes first if it has something to create for the same push.
    fn of_upstream(&self, brought: &BTreeSet<Commit>) -> Objections {
        let history = self.history;
        let repository = &history.repository;
        let Proposal { estate, commit, .. } = *self.proposal;
        let mut objections = Objections::new();
        for upstream in &repository.inputs(commit, estate) & &history.layout.present {
            let life = &history.lives[&upstream];
            let is_lacked = |source: &&Commit| {
                // While a rollback stands, a push of unknown concern gets no run.
                let is_pinned = life.hidden.contains(source)
                    && history
                        .rollbacks
                        .iter()
                        .any(|back| back.estates.contains(&upstream) && back.commit < **source);
                repository.touches(**source, upstream) && life.has < **source && !is_pinned
            };
            let Some(source) = brought.iter().find(is_lacked) else { continue };
            let creates = |commit| {
                let created = history
                    .cloud
                    .created(upstream, &history.cloud.lacks(repository, upstream, commit));
                created.iter().any(|address| !address.is_input())
            };
            let oldest = brought.first().unwrap_or(source);
            let commits =
                repository.range(upstream.branch(), oldest - 1, repository.commits.len() - 1);
            if !self.is_requested
                && commits.into_iter().all(creates)
                && !history.may_read(upstream, estate)
            {
                objections
                    .push((format!("before its upstream: {upstream:?} {source}"), Remedy::Look(0)));
            }
        }
        objections
    }

    /// A queue goes after the worker that the same commit lacks, unless an object may be moving.
    fn of_readers(&self) -> Objections {
        let history = self.history;
        let Proposal { estate, commit, kind, ref changes, .. } = *self.proposal;
        let mut objections = Objections::new();
        if kind != Kind::Full || !history.cloud.created(estate, changes).is_empty() {
            return objections;
        }
        let removed: Vec<Block> = deleted(changes).into_iter().filter_map(Address::block).collect();
        for block in &removed {
            let Block::Queue(queue) = *block else { continue };
            for reader in history.layout.present.iter().copied() {
                let life = &history.lives[&reader];
                let worker = (File::Own(reader), Block::Worker(queue));
                // On another branch, the commit that was its head at the time counts.
                let Some(own) = history.repository.range(reader.branch(), 0, commit).pop() else {
                    continue;
                };
                if !history.inputs(reader).contains(&estate)
                    || !history.cloud.has(reader, Address::Own(worker.0, worker.1))
                    || history.repository.value(own, worker.0, worker.1).is_some()
                    || life.apart.is_some()
                    || history.may_read(estate, reader)
                    || self.may_move(&removed)
                {
                    continue;
                }
                let mut blocks = history.repository.blocks(own, reader);
                let is_behind = blocks
                    .any(|((file, block, _), edited)| (file, block) == worker && edited > life.has);
                let shared = history.rollbacks.iter().rfind(|back| {
                    back.commit == commit
                        && back.estates.contains(&reader)
                        && back.estates.contains(&estate)
                });
                // If the reader has left a rollback of both, the approver must know that.
                let since = shared.map_or(0, |back| {
                    let mut times = life.matches.iter().map(|(time, _)| *time);
                    times.find(|time| *time > back.time).unwrap_or(back.time)
                });
                let remedy =
                    if is_behind { Remedy::Override } else { Remedy::LookOrOverride(since) };
                objections.push((format!("removed while in use: {reader:?}"), remedy));
            }
        }
        objections
    }

    /// Whether any commit would create one of these blocks in a reader.
    fn may_move(&self, removed: &[Block]) -> bool {
        let history = self.history;
        let readers = history
            .layout
            .present
            .iter()
            .filter(|reader| history.may_read(**reader, self.proposal.estate));
        readers.copied().any(|reader| {
            let commits = 0..history.repository.commits.len();
            let mut blocks = commits.flat_map(|commit| history.repository.blocks(commit, reader));
            blocks.any(|((file, block, value), _)| {
                value.is_some()
                    && block != Block::Output
                    && removed.contains(&block)
                    && !history.cloud.has(reader, Address::Own(file, block))
            })
        })
    }
}

pub(crate) fn judge_green(history: &History, commit: Commit) -> Verdict {
    for estate in history.layout.present.iter().copied() {
        let life = &history.lives[&estate];
        // A new estate is not charged with the commits from before its time.
        if life.joined.is_some() || commit < life.first_head {
            continue;
        }
        let is_applied = !history.repository.touches(commit, estate) || life.best() >= commit;
        require(is_applied, &format!("green, but not applied: {commit} {estate:?}"))?;
        require(
            !life.refused.contains_key(&commit),
            &format!("green, but refused: {commit} {estate:?}"),
        )?;
        if life.apart.is_none() && !life.tested.contains(&commit) {
            for (address, object) in history.cloud.lacks(&history.repository, estate, life.has) {
                let is_unfollowed = matches!(address, Address::Input { from, .. } if history.inputs(estate).contains(&from));
                let finding = format!("green, but a reader has not followed: {commit} {estate:?}");
                require(!is_unfollowed || object.source != Some(commit), &finding)?;
            }
        }
    }
    Ok(())
}
