//! Plays one random history for each seed, and then brings every estate to a sound head.

use crate::dice::Dice;
use crate::history::{Verdict, require};
use crate::layout::Estate::{ProdNet, ProdWeb, Shared, StagingApp, StagingWeb, Watch};
use crate::layout::{ESTATES, Estate, Estates, Layout};
use crate::people::{develop, is_stuck, operate, read_plans, wire};
use crate::repository::{Block, Edit, File};
use crate::workers::work;
use crate::world::World;
use run_model::board::{CommitStatus, EstateStatus, Kind, View};
use std::collections::BTreeMap;
use std::ops::Range;

const GATE_SEEDS: Range<u64> = 0..40;
/// Their histories have no releases.
const RARE_SEEDS: [u64; 13] = [
    4_008_352,  // A command is interrupted twice.
    4_011_262,  // An estate is renamed during a removal,
    7_005_234,  // or just before one.
    4_013_091,  // A rollback makes the plan of a removal void.
    6_006_284,  // An old approval is repeated.
    6_006_819,  // An estate reads a cycle.
    8_004_834,  // A removal waits for another, which waits for a later stage.
    8_018_205,  // An estate gets another target while it applies a rollback.
    11_008_216, // A rollback is declined twice, the first time while a part applies.
    11_016_110, // A force push overtakes the request for a commit that it removes.
    12_002_552, // A plan returns to an earlier digest, whose approval is repeated.
    13_008_061, // A rollback drops the read of a renamed estate.
    13_017_314, // A renamed estate is rolled back twice, the second time less far.
];
const RARE_SEEDS_WITH_RELEASES: [u64; 7] = [
    15_018_566, // Without webhooks, a release takes back a part of a later commit.
    16_009_023, // A rollback arrives while a release is being applied.
    18_002_679, // A renamed estate changes an output while its reader plans.
    18_014_259, // An estate is rolled back to a forgotten commit, and then less far.
    22_019_215, // The outputs of a destroy that undid a push come back through a cycle.
    24_016_490, // An output changes before the reader of a renamed estate has succeeded.
    25_013_705, // An output changes before a destroyed reader retries a declined commit.
];
const STEPS: usize = 130;

fn some_estates(dice: &mut Dice, percent: usize) -> Estates {
    ESTATES.into_iter().filter(|_estate| dice.percent(percent)).collect()
}

pub(crate) fn usual_layout() -> Layout {
    let present = ESTATES.into_iter().filter(|estate| *estate < Watch).collect();
    let stages = ESTATES.into_iter().filter_map(|estate| Some((estate, estate.usual_stage()?)));
    Layout { present, stages: stages.collect(), ..Layout::default() }
}

fn random_layout(dice: &mut Dice) -> Layout {
    let mut layout = usual_layout();
    match dice.below(10) {
        0 => layout.stages.extend([(Shared, 0)]),
        1 => layout.present.extend([Watch]),
        _ => {}
    }
    if dice.percent(30) {
        layout.present.extend([StagingWeb, ProdWeb]);
        layout.has_second_repository = dice.percent(70);
    }
    if !layout.has_second_repository {
        layout.stages.retain(|estate, _| estate.branch() == 0);
    }
    let share = dice.pick(&[0, 0, 30, 100]);
    layout.approvals = some_estates(dice, share);
    if dice.percent(15) {
        layout.own_approvals =
            ESTATES.into_iter().filter(|estate| layout.stages.get(estate) == Some(&1)).collect();
    }
    match dice.below(8) {
        0 => layout.without_webhooks.extend([Shared]),
        1 => layout.without_webhooks.extend(ESTATES),
        _ => {}
    }
    if dice.percent(30) {
        layout.without_paths = some_estates(dice, 30);
    }
    if dice.percent(30) {
        layout.with_programs = some_estates(dice, 50);
    }
    layout
}

fn play(seed: u64) -> Verdict {
    let mut dice = Dice(seed);
    let layout = random_layout(&mut dice);
    let remembered_pushes = dice.pick(&[4, 100]);
    let mut world = World::new(dice, layout, remembered_pushes);
    world.habits.declares = world.dice.percent(25);
    let (file, block) = wire(StagingApp, ProdNet);
    let staging_reads_production = world.dice.percent(5).then_some((file, block, Some(1)));
    world.open(staging_reads_production.as_slice())?;

    world.habits.is_faulty = true;
    world.habits.has_slow_applies = world.dice.percent(30);
    if world.dice.percent(5) {
        world.history.liar = Some(world.dice.pick(&ESTATES));
    }
    let likes_queues = world.dice.percent(30);
    let pushing = world.dice.pick(&[3, 6, 10]);
    let operating = world.dice.pick(&[2, 5, 10]);
    let mut open_pages = Vec::new();
    let mut release_dice = Dice(!seed);
    let releasing = if RARE_SEEDS.contains(&seed) { 0 } else { release_dice.pick(&[0, 0, 3, 8]) };
    for _ in 0..STEPS {
        if release_dice.percent(releasing) {
            world.release_at_random();
        }
        let choice = world.dice.below(100);
        if choice < pushing || (world.work.is_empty() && world.inbox.is_empty() && choice > 85) {
            develop(&mut world, likes_queues)?;
        } else if choice < pushing + operating {
            operate(&mut world, &mut open_pages)?;
        } else if choice < 32 {
            read_plans(&mut world, &mut open_pages);
            while world.dice.percent(85)
                && let Some(approval) = world.dice.take(&mut open_pages)
            {
                world.inbox.push(approval);
            }
        } else if choice < 36 {
            world.examine()?;
            world.check()?;
        } else if choice < 38 {
            world.repeat_old_news()?;
        } else {
            for _ in 0..=world.dice.below(2) {
                work(&mut world);
            }
        }
        if world.dice.percent(70) {
            world.fold()?;
        }
    }
    converge(&mut world)
}

/// The edits that remove whatever would fail at the head of a branch.
fn repairs(world: &World, branch: usize) -> Vec<Edit> {
    let repository = &world.history.repository;
    let head = repository.head(branch);
    let mut edits = Vec::new();
    for estate in ESTATES {
        for ((file, block, _), _) in repository.blocks(head, estate) {
            let is_sound = match block {
                Block::FailsToApply | Block::FailsToPlan => false,
                Block::Worker(queue) => repository.inputs(head, estate).into_iter().any(|input| {
                    let has_queue = repository
                        .value(repository.head(0), File::Own(input), Block::Queue(queue))
                        .is_some();
                    has_queue
                        && world.history.layout.present.contains(&input)
                        && !world.history.may_read(input, estate)
                }),
                _ => true,
            };
            if !is_sound {
                edits.push((file, block, None));
            }
        }
    }
    edits
}

/// Pushes a sound head, and approves what waits, with no override. In half of the histories that
/// head changes every estate. In the others, people submit it where the status tells them to.
fn converge(world: &mut World) -> Verdict {
    world.habits.is_faulty = false;
    world.configure(|layout| layout.paused.clear())?;
    world.examine()?;
    world.fold()?;
    for page in world.pages().iter().filter(|page| page.kind != Kind::Full) {
        world.decline(page);
    }
    world.fold()?;
    let is_everywhere = world.dice.percent(50) || world.history.liar.is_some();
    if is_everywhere {
        world.wait()?;
    }
    let present: Vec<Estate> = world.history.layout.present.iter().copied().collect();
    for branch in 0..2 {
        let mut edits = repairs(world, branch);
        for estate in present.iter().filter(|estate| is_everywhere && estate.branch() == branch) {
            edits.push((File::Own(*estate), Block::Resource(9), Some(1)));
        }
        world.commit(branch, &edits, None);
    }
    world.examine()?;
    for estate in present.iter().copied() {
        let head = world.noted_head(estate.branch());
        if world.target(estate) != Some(head) {
            world.request(&[estate], head, Kind::Full);
        }
    }
    world.approve_until_done()?;
    for _ in 0..3 * present.len() {
        let mut stuck: Vec<Estate> =
            present.iter().copied().filter(|estate| is_stuck(world, *estate)).collect();
        // A worker that was planned before its queue existed needs a retry in any case.
        stuck.retain(|estate| {
            !is_everywhere
                || world.history.layout.without_webhooks.contains(estate)
                || world.history.rearranged.is_some()
        });
        let Some(estate) = world.dice.any(&stuck) else { break };
        world.request(&[estate], world.noted_head(estate.branch()), Kind::Full);
        world.approve_until_done()?;
    }
    for estate in present {
        let status = world.status(estate);
        require(
            status == EstateStatus::UpToDate,
            &format!("does not converge: {estate:?} {status:?}"),
        )?;
    }
    let commits = View::new(&world.board).commits();
    require(commits.iter().all(|(_, status)| *status != CommitStatus::Pending), "pending for ever")
}

fn seeds() -> Vec<u64> {
    let Ok(seeds) = std::env::var("BOARD_SEEDS") else {
        return GATE_SEEDS.chain(RARE_SEEDS).chain(RARE_SEEDS_WITH_RELEASES).collect();
    };
    let (first, end) = seeds.split_once("..").unwrap();
    (first.parse::<u64>().unwrap()..end.parse().unwrap()).collect()
}

#[test]
fn no_history_does_harm_or_gets_stuck() {
    let mut findings: BTreeMap<String, (String, Vec<u64>)> = BTreeMap::new();
    for seed in seeds() {
        if let Err(finding) = play(seed) {
            let kind = finding.split(':').next().unwrap().to_owned();
            findings.entry(kind).or_insert((finding, Vec::new())).1.push(seed);
        }
    }
    let mut lines = Vec::new();
    for (first, seeds) in findings.values() {
        lines.push(format!(
            "{} seeds, such as {:?}: {first}",
            seeds.len(),
            &seeds[..seeds.len().min(6)]
        ));
    }
    assert!(lines.is_empty(), "BOARD_TRACE=1 prints a history.\n{}", lines.join("\n"));
}
