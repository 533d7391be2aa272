//! All that the oracle knows: the files, the cloud, and what people and runs have done. It never
//! reads the board.

use crate::cloud::{Address, Cloud, Objects};
use crate::layout::{ESTATES, Estate, Estates, Layout, reachable};
use crate::releases::{Image, Images, Release};
use crate::repository::{Commit, Repository};
use engine_model::environment::identifiers::RunId;
use run_model::board::{Kind, Outcome, Plan, PlanDigest, Tick};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) type Time = usize;

/// The error is the oracle's finding.
pub(crate) type Verdict<T = ()> = Result<T, String>;

pub(crate) fn require(holds: bool, finding: &str) -> Verdict {
    if holds { Ok(()) } else { Err(finding.to_owned()) }
}

/// A plan that a worker has made.
#[derive(Clone, Debug)]
pub(crate) struct Proposal {
    pub(crate) estate: Estate,
    pub(crate) commit: Commit,
    pub(crate) kind: Kind,
    pub(crate) wanted: Objects,
    pub(crate) changes: Objects,
    pub(crate) image: Image,
    pub(crate) changes_image: bool,
    pub(crate) plan: Plan,
    pub(crate) job: Tick,
    pub(crate) job_began: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    Declined,
    Failed,
    RolledBack,
}

/// Commits that some estates must not apply, unless a person has looked at the plan since.
#[derive(Debug)]
pub(crate) struct Veto {
    pub(crate) trouble: Trouble,
    pub(crate) place: Estate,
    pub(crate) time: Time,
    pub(crate) commits: BTreeSet<Commit>,
    pub(crate) binds: Estates,
    /// It ends if that estate gets exactly these objects after all.
    lifted_by: Option<BTreeMap<Address, u32>>,
    /// A failure also ends if a retry of this very commit succeeds, whatever its inputs are then.
    failed_commit: Option<Commit>,
}

#[derive(Debug)]
pub(crate) struct Rollback {
    pub(crate) estates: Estates,
    pub(crate) commit: Commit,
    pub(crate) time: Time,
}

#[derive(Debug, Default)]
pub(crate) struct Life {
    /// The commit that its objects last matched, or an older one that it has a part of.
    pub(crate) has: Commit,
    /// Each time that its objects matched a commit.
    pub(crate) matches: Vec<(Time, Commit)>,
    /// Its objects at the last of those times.
    matched: BTreeMap<Address, u32>,
    /// The estates that it read then.
    pub(crate) inputs: Estates,
    /// The sources of all its blocks and inputs at those times.
    pub(crate) tested: BTreeSet<Commit>,
    /// The commits that it passed with an empty plan of a later one.
    pub(crate) passed: BTreeSet<Commit>,
    /// Commits whose own run went wrong, with the objects that would make up for it. So does a
    /// successful run of the same commit.
    pub(crate) refused: BTreeMap<Commit, BTreeMap<Address, u32>>,
    pub(crate) drifted: BTreeSet<Address>,
    /// The destroy, variable or upload that has changed it since it last matched.
    pub(crate) apart: Option<Kind>,
    /// When each apply that has begun was admitted, with its commit and kind.
    pub(crate) applies: Vec<(Time, Commit, Kind)>,
    /// When and how its runs have ended.
    pub(crate) endings: Vec<(Time, Kind, Outcome)>,
    pub(crate) interrupted: Option<Time>,
    /// When it was added or renamed, until it matches a commit.
    pub(crate) joined: Option<Time>,
    /// When it was last added or renamed.
    pub(crate) last_joined: Time,
    /// The head at that time. It is not charged with earlier commits.
    pub(crate) first_head: Commit,
    /// When its last pause ended, and the head at that time.
    pub(crate) resumed: Option<(Time, Commit)>,
    /// When the board was restored, until it applies a full run.
    pub(crate) restored: Option<Time>,
    /// The pushes that touch it, although nobody could tell at the time.
    pub(crate) hidden: BTreeSet<Commit>,
    /// The commits that a person has requested when they were too old to be remembered.
    pub(crate) forgotten: BTreeSet<Commit>,
    pub(crate) images: Images,
}

pub(crate) struct History {
    pub(crate) now: Time,
    /// The setting for how many pushes of a branch are remembered.
    pub(crate) remembered_pushes: usize,
    pub(crate) layout: Layout,
    pub(crate) repository: Repository,
    pub(crate) cloud: Cloud,
    pub(crate) lives: BTreeMap<Estate, Life>,
    pub(crate) vetoes: Vec<Veto>,
    pub(crate) releases: Vec<Release>,
    /// Those that no person has declined.
    pub(crate) rollbacks: Vec<Rollback>,
    /// The others. A part that was applying has kept one open, until a person declines again.
    pub(crate) declined_rollbacks: Vec<Rollback>,
    /// The estates for which a person has ever requested an older commit than the head.
    pub(crate) sent_back: Estates,
    /// When a person last looked at a run's plan that they then approved.
    pub(crate) looks: BTreeMap<(RunId, PlanDigest), Time>,
    pub(crate) reviews: BTreeSet<(RunId, PlanDigest)>,
    pub(crate) overrides: BTreeSet<RunId>,
    /// The estate whose worker lies about removals.
    pub(crate) liar: Option<Estate>,
    /// When the settings last changed, or a commit with other dependencies was last applied.
    pub(crate) rearranged: Option<Time>,
}

fn values(objects: &Objects) -> BTreeMap<Address, u32> {
    objects.iter().filter_map(|(address, object)| Some((*address, object.value?))).collect()
}

/// An estate's objects without the outputs that it reads, which may change before a retry.
fn own_values(objects: &Objects) -> BTreeMap<Address, u32> {
    let mut values = values(objects);
    values.retain(|address, _| !address.is_input());
    values
}

impl Life {
    pub(crate) fn best(&self) -> Commit {
        self.matches.iter().map(|(_, commit)| *commit).max().unwrap_or(0)
    }

    /// Whether it has applied an older commit than one that it had, at least in part.
    pub(crate) fn has_gone_back(&self) -> bool {
        let mut had = self.matches.clone();
        had.extend(self.applies.iter().map(|(time, commit, _)| (*time, *commit)));
        let mut applies = self.applies.iter();
        applies.any(|(time, commit, _)| had.iter().any(|old| old.0 < *time && old.1 > *commit))
    }
}

impl History {
    pub(crate) fn new(layout: Layout, remembered_pushes: usize) -> History {
        History {
            now: 0,
            remembered_pushes,
            layout,
            repository: Repository::new(),
            cloud: Cloud::new(),
            lives: ESTATES.into_iter().map(|estate| (estate, Life::default())).collect(),
            vetoes: Vec::new(),
            releases: Vec::new(),
            rollbacks: Vec::new(),
            declined_rollbacks: Vec::new(),
            sent_back: Estates::new(),
            looks: BTreeMap::new(),
            reviews: BTreeSet::new(),
            overrides: BTreeSet::new(),
            liar: None,
            rearranged: None,
        }
    }

    pub(crate) fn tick(&mut self) -> Time {
        self.now += 1;
        self.now
    }

    pub(crate) fn life(&mut self, estate: Estate) -> &mut Life {
        self.lives.get_mut(&estate).unwrap()
    }

    /// Whether a commit is so old that it may be older than all that are remembered.
    pub(crate) fn is_forgotten(&self, branch: usize, commit: Commit) -> bool {
        let later = self.repository.range(branch, commit, self.repository.head(branch));
        later.len() >= self.remembered_pushes
    }

    /// The estates whose outputs an estate's real objects use.
    pub(crate) fn inputs(&self, estate: Estate) -> Estates {
        &self.lives[&estate].inputs & &self.layout.present
    }

    /// The estates that any commit has made an estate read.
    pub(crate) fn possible_inputs(&self, estate: Estate) -> Estates {
        let commits = 0..self.repository.commits.len();
        commits.flat_map(|commit| self.repository.inputs(commit, estate)).collect()
    }

    /// The estates that come after one. Estates that may read each other have no order.
    pub(crate) fn after(&self, estate: Estate) -> Estates {
        let step = |later| {
            let mut earlier = self.inputs(later);
            earlier.retain(|input| !self.may_read(*input, later));
            &earlier | &self.layout.in_earlier_stages(later)
        };
        let present = self.layout.present.iter().copied();
        present.filter(|other| reachable(*other, step).contains(&estate)).collect()
    }

    pub(crate) fn may_read(&self, reader: Estate, upstream: Estate) -> bool {
        reachable(reader, |estate| self.possible_inputs(estate)).contains(&upstream)
    }

    /// Whether an estate reads a renamed one, and has not succeeded between the renaming and
    /// `until`. Only such a run shows which estate has taken the old name's place.
    pub(crate) fn may_read_unknown_name(&self, estate: Estate, until: Time) -> bool {
        let mut renamed = self.possible_inputs(estate);
        renamed.retain(|input| self.layout.renamings.contains_key(input));
        renamed.iter().any(|input| {
            let since = self.lives[input].last_joined;
            !self.lives[&estate].endings.iter().any(|(time, kind, outcome)| {
                (*kind, *outcome) == (Kind::Full, Outcome::Succeeded)
                    && (since..until).contains(time)
            })
        })
    }

    pub(crate) fn may_be_in_cycle(&self, estate: Estate) -> bool {
        self.possible_inputs(estate).iter().any(|input| self.may_read(*input, estate))
    }

    /// Whether a push has changed what an estate reads, after the first of its branch.
    pub(crate) fn is_rewired(&self, estate: Estate) -> bool {
        let commits = self.repository.range(estate.branch(), 1, self.repository.commits.len() - 1);
        let inputs = commits.into_iter().map(|commit| self.repository.inputs(commit, estate));
        inputs.collect::<BTreeSet<Estates>>().len() > 1
    }

    /// The commits whose effect some changes would bring to an estate for the first time.
    pub(crate) fn brought(&self, estate: Estate, changes: &Objects) -> BTreeSet<Commit> {
        let life = &self.lives[&estate];
        let mut commits = BTreeSet::new();
        for (address, object) in
            changes.iter().filter(|(address, _)| !life.drifted.contains(address))
        {
            let is_new = |source: &Commit| match address {
                Address::Own(..) => *source > life.has,
                // A new reader takes the outputs as they are.
                Address::Input { from, .. } => {
                    life.inputs.contains(from) && life.matched.get(address) != object.value.as_ref()
                }
            };
            commits.extend(object.source.filter(is_new));
        }
        commits
    }

    pub(crate) fn went_wrong(
        &mut self,
        estate: Estate,
        commit: Commit,
        wanted: &Objects,
        trouble: Trouble,
    ) {
        let changes = self.cloud.difference(estate, wanted);
        let commits = self.brought(estate, &changes);
        let mut binds = self.after(estate);
        if trouble == Trouble::Failed {
            binds.retain(|other| self.layout.in_earlier_stages(*other).contains(&estate));
        } else {
            binds.insert(estate);
        }
        let is_own_run = commits.contains(&commit)
            && self.repository.touches(commit, estate)
            && !changes.keys().any(|address| address.is_input());
        let life = &self.lives[&estate];
        if is_own_run && commit > life.best() && commit >= life.first_head {
            self.life(estate).refused.insert(commit, own_values(wanted));
        }
        let lifted_by = Some(values(wanted));
        let time = self.tick();
        let failed_commit = (trouble == Trouble::Failed).then_some(commit);
        let place = estate;
        self.vetoes.push(Veto { trouble, place, time, commits, binds, lifted_by, failed_commit });
    }

    /// A person takes an estate back from one commit to another.
    pub(crate) fn veto_rollback(&mut self, estate: Estate, from: Commit, to: Commit, time: Time) {
        let commits =
            (to + 1..=from).filter(|commit| self.repository.touches(*commit, estate)).collect();
        let mut binds = self.after(estate);
        binds.insert(estate);
        let trouble = Trouble::RolledBack;
        self.vetoes.push(Veto {
            trouble,
            place: estate,
            time,
            commits,
            binds,
            lifted_by: None,
            failed_commit: None,
        });
    }

    /// A declined rollback no longer stands, except in the estates that have begun to apply it.
    pub(crate) fn decline_rollback(&mut self, estate: Estate, commit: Commit) {
        let is_declined = |rollback: &mut Rollback| {
            rollback.estates.contains(&estate) && rollback.commit == commit
        };
        for rollback in self.rollbacks.extract_if(.., is_declined) {
            self.vetoes.retain(|veto| {
                let mut applies = self.lives[&veto.place].applies.iter();
                veto.time != rollback.time
                    || applies.any(|(time, applied, _)| *time > veto.time && *applied == commit)
            });
            self.declined_rollbacks.push(rollback);
        }
    }

    pub(crate) fn matches(&self, proposal: &Proposal) -> bool {
        let changes = self.cloud.difference(proposal.estate, &proposal.wanted);
        changes.keys().all(|address| self.lives[&proposal.estate].drifted.contains(address))
    }

    pub(crate) fn note_match(&mut self, proposal: &Proposal) {
        let Proposal { estate, commit, .. } = *proposal;
        let now = self.tick();
        let objects = values(&proposal.wanted);
        let inputs = self.repository.inputs(commit, estate);
        self.vetoes.retain(|veto| {
            let is_lifted =
                veto.lifted_by.as_ref() == Some(&objects) || veto.failed_commit == Some(commit);
            veto.place != estate || !is_lifted
        });
        self.cloud.forget_sources_after(estate, commit);
        let edits: Vec<Commit> =
            self.repository.blocks(commit, estate).map(|(_, edited)| edited).collect();
        let life = self.life(estate);
        life.tested.extend(edits);
        if proposal.changes.is_empty() && !proposal.changes_image {
            life.passed.extend(life.best() + 1..commit);
        }
        life.has = commit;
        life.matches.push((now, commit));
        life.inputs = inputs;
        life.tested.extend(proposal.wanted.values().filter_map(|object| object.source));
        let own = own_values(&proposal.wanted);
        life.refused.retain(|refused, wanted| *refused != commit && *wanted != own);
        life.matched = objects;
        life.drifted.clear();
        life.apart = None;
        life.joined = None;
    }
}
