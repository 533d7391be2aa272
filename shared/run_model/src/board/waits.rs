//! Which estates a run waits for: those before it, and for a removal its readers.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::{Board, Phase, Run};
use super::order::Order;
use super::terms::{Cause, Extent, Kind, Plan, Removal, Setback, Tick};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The estates that lack a change.
#[derive(Default)]
pub(super) struct Lacking {
    pub(super) all: EstateSet,
    /// Those that it is known to concern.
    known: EstateSet,
}

/// The changes that any estate lacks.
pub(super) fn open_changes(board: &Board) -> BTreeMap<Tick, Lacking> {
    let mut open = BTreeMap::new();
    let mut by_applied: Vec<(Tick, EstateIndex)> = Vec::new();
    for (index, estate) in board.estates.values().enumerate() {
        by_applied.push((estate.contents.applied.push, index));
    }
    by_applied.sort();
    for branch in board.branches.values() {
        let mut remaining = by_applied.iter().peekable();
        let mut behind = EstateSet::default();
        for push in &branch.pushes {
            while let Some((_, estate)) = remaining.next_if(|(applied, _)| *applied < push.at) {
                behind.insert(*estate);
            }
            if push.concerned.intersects(&behind) {
                let all = push.concerned.clone().within(&behind);
                let known = push.known.clone().within(&behind);
                open.insert(push.at, Lacking { all, known });
            }
        }
    }
    for (index, estate) in board.estates.values().enumerate() {
        for change in estate.follows.keys() {
            let lacking: &mut Lacking = open.entry(*change).or_default();
            lacking.all.insert(index);
            lacking.known.insert(index);
        }
    }
    open
}

/// A run waits only for estates of a lower rank, so there is no deadlock.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    level: Option<usize>,
    turn: Turn,
    estate: EstateIndex,
}

/// In each stage, upstream estates go first, and removals follow in reverse.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    Forward { depth: usize },
    Removal { depth: Reverse<usize>, own_level: Option<usize> },
}

/// A board with the indexes that make each run's waits a few operations on sets.
pub(super) struct Waits<'b> {
    pub(super) board: &'b Board,
    pub(super) order: Cow<'b, Order>,
    pub(super) open: BTreeMap<Tick, Lacking>,
    /// For each resource type, the estates whose pending full run creates one.
    creators: BTreeMap<&'b str, EstateSet>,
    /// For each estate, those of a lower rank.
    lower: Vec<EstateSet>,
    /// Whether an estate with new settings is planning. After a rename, only its plan shows what it
    /// reads.
    is_learning_reads: bool,
}

impl<'b> Waits<'b> {
    pub(super) fn new(board: &'b Board, order: Cow<'b, Order>) -> Waits<'b> {
        let mut creators: BTreeMap<&str, EstateSet> = BTreeMap::new();
        for (index, estate) in board.estates.values().enumerate() {
            let runs = estate.runs.iter().filter(|run| run.is_pending_full());
            for created in runs.flat_map(|run| &run.plan).flat_map(|plan| &plan.creates) {
                creators.entry(created).or_default().insert(index);
            }
        }
        let lower = vec![EstateSet::default(); board.estates.len()];
        let is_learning_reads = board.estates.values().any(|estate| {
            estate.lacks_settings() && estate.runs.iter().any(|run| run.phase == Phase::Planning)
        });
        let open = open_changes(board);
        let mut waits = Waits { board, order, open, creators, lower, is_learning_reads };
        let mut lower = EstateSet::default();
        for rank in waits.ranks() {
            waits.lower[rank.estate].clone_from(&lower);
            lower.insert(rank.estate);
        }
        waits
    }

    /// A removal goes in the stage of the last reader that it waits for. That may be a removal too,
    /// so readers are ranked first.
    fn ranks(&self) -> Vec<Rank> {
        let mut ranks = Vec::new();
        for (estate, place) in self.order.places().iter().enumerate() {
            ranks.push(Rank {
                level: place.level,
                turn: Turn::Forward { depth: place.depth },
                estate,
            });
        }
        let mut readers_first: Vec<EstateIndex> = (0..ranks.len()).collect();
        readers_first.sort_by_key(|estate| Reverse(self.order[*estate].depth));
        for estate in readers_first {
            let place = &self.order[estate];
            let run = self.board.estates[estate].runs.iter().rfind(|run| run.kind == Kind::Full);
            let readers = run.map(|run| self.owing_readers(estate, run)).unwrap_or_default();
            if let Some(level) = readers.iter().map(|reader| ranks[reader].level).max() {
                let turn = Turn::Removal { depth: Reverse(place.depth), own_level: place.level };
                ranks[estate] = Rank { level, turn, estate };
            }
        }
        ranks.sort();
        ranks
    }

    /// The estates that lack any of these changes, which are sorted.
    pub(super) fn lacking(&self, changes: &[Tick]) -> EstateSet {
        let mut estates = EstateSet::default();
        let Some(oldest) = changes.first() else { return estates };
        // A run can carry nearly all open changes, so one pass beats a search for each.
        let mut open = self.open.range(oldest..).peekable();
        for change in changes {
            while let Some((other, lacking)) = open.next_if(|(other, _)| *other <= change) {
                if other == change {
                    estates.add_all(&lacking.all);
                }
            }
        }
        estates
    }

    /// The estates that a run waits for, if the waits for `lifted` do not count.
    pub(super) fn awaited(&self, estate: EstateIndex, run: &Run, lifted: &Extent) -> EstateSet {
        let place = &self.order[estate];
        let changes = self.board.carried_by(estate, run);
        let (older, newer) = changes.split_at(changes.partition_point(|at| *at <= lifted.newest));
        let mut lacking = self.lacking(older).without(&lifted.estates);
        lacking.add_all(&self.lacking(newer));
        if run.kind != Kind::Full {
            return lacking.within(&place.up_to_stages);
        }
        let mut awaited = lacking.within(&place.before);
        if !self.board.estates[estate].follows.is_empty() {
            for other in awaited.clone().without(&place.earlier_stages).iter() {
                if self.has_taken_back(other, estate, run, &changes) {
                    awaited.remove(other);
                }
            }
        }
        awaited.add_all(&self.owing_readers(estate, run).without(&lifted.estates));
        // No push orders the first runs of the commit at which the board began to follow a branch.
        if run.is_requested() && self.is_on_first_run(estate) {
            let others = place.before.clone().without(&lifted.estates);
            awaited.add_all(&others.iter().filter(|other| self.is_on_first_run(*other)).collect());
        }
        awaited.within(&self.lower[estate])
    }

    /// Whether an estate has applied no commit yet, and has a full run.
    fn is_on_first_run(&self, estate: EstateIndex) -> bool {
        let facts = &self.board.estates[estate];
        facts.contents.applied.commit.is_none()
            && facts.runs.iter().any(|run| run.kind == Kind::Full)
    }

    /// Whether a rollback upstream has undone all that it lacks of a run's changes, and those have
    /// reached the run only through outputs. A plan that still has changes is held instead.
    fn has_taken_back(
        &self,
        upstream: EstateIndex,
        estate: EstateIndex,
        run: &Run,
        changes: &[Tick],
    ) -> bool {
        let facts = &self.board.estates[upstream];
        let Some(pin) = &facts.pin else { return false };
        let applied = self.board.estates[estate].contents.applied.push;
        let own: Vec<Tick> =
            self.board.between(estate, applied, run.position.reach).map(|push| push.at).collect();
        let mut lacked = self.board.carried(upstream, self.board.clock);
        lacked.retain(|change| changes.binary_search(change).is_ok());
        lacked.iter().all(|change| {
            *change > pin.reach
                && facts.has_mark(*change, Setback::RolledBack)
                && own.binary_search(change).is_err()
        })
    }

    /// Whether an apply is changing the outputs that an estate reads.
    pub(super) fn has_changing_inputs(&self, estate: EstateIndex) -> bool {
        let inputs = self.order[estate].inputs.iter();
        let runs = inputs.flat_map(|input| &self.board.estates[*input].runs);
        runs.filter(|run| run.is_applying())
            .flat_map(|run| &run.plan)
            .any(|plan| plan.changes_outputs)
    }

    /// An object that moves to a reader must be deleted first, so that is no removal.
    pub(super) fn removal(&self, estate: EstateIndex, run: &Run) -> Option<Removal> {
        let plan = run.plan.as_ref()?;
        let removal = plan.removal?;
        let readers = self.concerned_readers(estate, run);
        let mut creators = plan.deletes.iter().filter_map(|name| self.creators.get(name.as_str()));
        let is_move = creators.any(|creators| creators.intersects(&readers));
        // A void plan says nothing about the next one, which may create objects.
        let is_void = run.plan_job <= self.board.estates[estate].touched;
        let is_current = run.is_applying() || (!is_void && run.phase != Phase::Planning);
        // Without webhooks, a release may take back what a run with options has brought of a later
        // commit. Readers that went first would apply the outputs of that commit.
        let takes_back = run.cause == Cause::Release
            && !self.board.estates[estate].lacks_rollback()
            && !self.board.undone(estate, run).is_empty();
        (run.kind == Kind::Full && !is_move && is_current && !takes_back).then_some(removal)
    }

    /// Whether a plan is a removal that may have a reader which the board is about to learn of.
    pub(super) fn may_have_unknown_reader(&self, plan: &Plan) -> bool {
        self.is_learning_reads && plan.removal.is_some()
    }

    /// The readers that have to go before a run, because it is a removal.
    pub(super) fn owing_readers(&self, estate: EstateIndex, run: &Run) -> EstateSet {
        let readers = match self.removal(estate, run) {
            None => return EstateSet::default(),
            Some(Removal::Objects) => self.concerned_readers(estate, run),
            Some(Removal::Outputs) => {
                let readers = self.order[estate].downstream.iter();
                readers.filter(|reader| self.board.is_behind(*reader, run.position.reach)).collect()
            }
        };
        readers.iter().filter(|reader| !self.board.estates[*reader].contents.is_destroyed).collect()
    }

    /// The readers that lack one of a run's changes, and that it is known to concern.
    fn concerned_readers(&self, estate: EstateIndex, run: &Run) -> EstateSet {
        let mut estates = EstateSet::default();
        for change in self.board.carried(estate, run.position.reach) {
            if let Some(lacking) = self.open.get(&change) {
                estates.add_all(&lacking.known);
            }
        }
        estates.within(&self.order[estate].downstream)
    }
}
