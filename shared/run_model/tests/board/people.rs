//! Chooses what developers and operators do.

use crate::cloud::{Address, Object};
use crate::history::Verdict;
use crate::layout::Estate::{ProdApp, ProdNet, Shared, StagingApp, StagingDb, StagingNet, Watch};
use crate::layout::{ESTATES, Estate, LAYERS};
use crate::repository::{Block, Commit, Edit, File};
use crate::world::{Deed, World};
use run_model::board::{EstateStatus, Kind, News, Shown};

/// Pushes an edit. `likes_queues` makes most edits add or remove objects that others use.
pub(crate) fn develop(world: &mut World, likes_queues: bool) -> Verdict {
    let has_web = world.history.layout.present.iter().any(|estate| estate.branch() == 1);
    let branch = usize::from(has_web && world.dice.percent(20));
    let head = world.history.repository.head(branch);
    let value = u32::try_from(world.history.tick()).unwrap();
    let mut choice = world.dice.below(100);
    if likes_queues && world.dice.percent(70) {
        choice = 42 + choice / 2;
    }
    let mut kept = None;
    let edits = match choice {
        0..42 => edit(world, branch, value),
        42..45 => move_resource(world, head, value),
        45..59 => add_queue(world, branch, value),
        59..71 => remove_queue(world, branch),
        71..91 => revert(world, head, value),
        91..95 => rewire(world, branch),
        _ => {
            let repository = &world.history.repository;
            let base = repository.back(head, 1 + world.dice.below(3));
            kept = (base != head).then_some(base);
            let lost = repository.range(branch, base, head);
            lost.into_iter().rev().flat_map(|commit| repository.reversal(commit)).collect()
        }
    };
    world.commit(branch, &edits, kept);
    if world.mishap(20) { Ok(()) } else { world.examine() }
}

fn on_branch(branch: usize) -> Vec<Estate> {
    ESTATES.into_iter().filter(|estate| estate.branch() == branch).collect()
}

fn edit(world: &mut World, branch: usize, value: u32) -> Vec<Edit> {
    let layer = if branch == 1 { 3 } else { world.dice.below(3) };
    let [staging, production] = LAYERS[layer].map(File::Own);
    let files = match world.dice.below(if branch == 1 { 5 } else { 8 }) {
        0 => vec![File::Module(layer)],
        1 | 2 => vec![staging, production],
        3 => vec![File::Own(world.dice.pick(&on_branch(branch)))],
        4 => vec![File::Readme],
        5 => vec![File::Own(Shared)],
        6 => vec![File::Own(Shared), production],
        _ => vec![staging, production, File::Own(StagingApp), File::Own(ProdApp)],
    };
    let block = world.dice.pick(&[Block::Resource(0), Block::Resource(1), Block::Output]);
    let mut edits: Vec<Edit> = files.iter().map(|file| (*file, block, Some(value))).collect();
    if world.mishap(20) {
        let fault =
            world.dice.pick(&[Block::FailsToApply, Block::FailsToApply, Block::FailsToPlan]);
        edits.push((files[0], fault, Some(value)));
    }
    edits
}

fn move_resource(world: &mut World, head: Commit, value: u32) -> Vec<Edit> {
    let branch = world.history.repository.commits[head].branch;
    let reader = world.dice.pick(&on_branch(branch));
    let block = Block::Resource(world.dice.pick(&[0, 1]));
    match world.dice.any(reader.usual_inputs()).filter(|upstream| upstream.branch() == branch) {
        Some(upstream) => {
            vec![(File::Own(upstream), block, None), (File::Own(reader), block, Some(value))]
        }
        None => Vec::new(),
    }
}

/// The second branch can only add workers for a queue of the first.
fn add_queue(world: &mut World, branch: usize, value: u32) -> Vec<Edit> {
    let owners = world.dice.pick(&[&[Shared][..], &LAYERS[0], &LAYERS[1]]);
    let mut edits = Vec::new();
    let mut queue = value;
    if branch == 0 {
        edits.extend(
            owners.iter().map(|owner| (File::Own(*owner), Block::Queue(queue), Some(value))),
        );
    } else if let Some(existing) = any_queue(world, owners) {
        queue = existing;
    } else {
        return edits;
    }
    let repository = &world.history.repository;
    for reader in on_branch(branch) {
        if repository
            .inputs(repository.head(branch), reader)
            .iter()
            .any(|input| owners.contains(input))
        {
            edits.push((File::Own(reader), Block::Worker(queue), Some(value)));
        }
    }
    edits
}

fn any_queue(world: &mut World, owners: &[Estate]) -> Option<u32> {
    let repository = &world.history.repository;
    let mut queues = Vec::new();
    for (edit, _) in owners.iter().flat_map(|owner| repository.blocks(repository.head(0), *owner)) {
        if let (_, Block::Queue(queue), Some(_)) = edit {
            queues.push(queue);
        }
    }
    world.dice.any(&queues)
}

fn remove_queue(world: &mut World, branch: usize) -> Vec<Edit> {
    let Some(queue) = any_queue(world, &ESTATES) else { return Vec::new() };
    let everywhere = |branch, block| {
        on_branch(branch).into_iter().map(move |estate| (File::Own(estate), block, None))
    };
    let workers: Vec<Edit> = everywhere(branch, Block::Worker(queue)).collect();
    if branch == 1 {
        return workers;
    }
    if world.history.layout.present.iter().any(|estate| estate.branch() == 1) {
        world.commit(1, &everywhere(1, Block::Worker(queue)).collect::<Vec<_>>(), None);
    }
    if world.dice.percent(40) {
        world.commit(0, &workers, None);
    }
    workers.into_iter().chain(everywhere(0, Block::Queue(queue))).collect()
}

fn revert(world: &mut World, head: Commit, value: u32) -> Vec<Edit> {
    let repository = &world.history.repository;
    let commit = repository.back(head, world.dice.below(2));
    if repository.back(commit, 1) == commit {
        return Vec::new();
    }
    let mut edits = repository.reversal(commit);
    if world.mishap(40) {
        edits.retain(
            |(file, ..)| matches!(file, File::Own(estate) if estate.usual_stage() == Some(0)),
        );
        if world.history.repository.commits[head].branch == 0 && world.dice.percent(40) {
            edits.push((
                File::Own(LAYERS[world.dice.below(3)][1]),
                Block::Resource(0),
                Some(value),
            ));
        }
    }
    edits
}

/// Adds or removes a `terraform_remote_state`, which only a plan discovers.
fn rewire(world: &mut World, branch: usize) -> Vec<Edit> {
    let reader = world.dice.pick(&on_branch(branch));
    let upstream = world.dice.pick(&[Shared, Shared, StagingNet, StagingNet, StagingDb, ProdNet]);
    let (file, block) = wire(reader, upstream);
    let repository = &world.history.repository;
    let is_read = repository.value(repository.head(branch), file, block).is_some();
    let mut edits = Vec::new();
    if reader != upstream {
        edits.push((file, block, (!is_read).then_some(1)));
    }
    if branch == 0 && world.dice.percent(50) {
        edits.push((
            File::Own(upstream),
            Block::Output,
            Some(u32::try_from(world.history.now).unwrap()),
        ));
    }
    edits
}

pub(crate) fn wire(reader: Estate, upstream: Estate) -> (File, Block) {
    (File::Own(reader), Block::RemoteState(upstream))
}

/// Opens the pages of runs that need a person. The approvals arrive some time later.
pub(crate) fn read_plans(world: &mut World, open_pages: &mut Vec<(News, Deed)>) {
    let reads_all = world.dice.percent(50);
    for page in world.pages() {
        let Some(approval) = page.approval else { continue };
        if page.needs_person && (reads_all || world.dice.percent(40)) {
            open_pages.push(approval);
        } else if let Deed::Looked { digest, .. } = approval.1
            && world.trails[&page.run].request.is_none()
            && world.mishap(40)
        {
            let shown = Shown::without_reasons(digest.clone(), world.board.clock());
            let news = News::Approved { estate: world.name(page.estate), run: page.run, shown };
            world.inbox.push((news, Deed::Reviewed(digest)));
        }
    }
}

/// Does something other than pushing and approving.
pub(crate) fn operate(world: &mut World, open_pages: &mut Vec<(News, Deed)>) -> Verdict {
    let present: Vec<Estate> = world.history.layout.present.iter().copied().collect();
    let estate = world.dice.pick(&present);
    let choice = world.dice.below(100);
    if choice < 34 {
        let pages = world.pages();
        let Some(page) = world.dice.any(&pages) else { return Ok(()) };
        let estate = world.name(page.estate);
        match choice {
            0..18 => world.decline(&page),
            18..24 => world.send(News::Expired { estate, run: page.run }),
            _ => {
                let queued: Vec<_> = pages
                    .into_iter()
                    .filter(|page| page.is_waiting)
                    .filter_map(|page| page.overriding)
                    .collect();
                open_pages.extend(world.dice.any(&queued));
            }
        }
        return Ok(());
    }
    world.examine()?;
    match choice {
        34..53 => retry(world, &present),
        53..67 => roll_back(world, estate.branch()),
        67..73 => {
            let pushes = world.dice.pick(&[0, 0, 0, 1]);
            world.request(&[estate], older_commit(world, estate.branch(), pushes), Kind::Partial);
        }
        73..78 => {
            let kind =
                world.dice.pick(&[Kind::Destroy, Kind::Variables, Kind::Upload, Kind::Upload]);
            world.request_in_place(estate, kind);
        }
        78..82 => revert_drift(world, estate),
        82..87 => apply_saved_plan(world),
        _ => return reconfigure(world, estate),
    }
    Ok(())
}

fn older_commit(world: &World, branch: usize, pushes: usize) -> Commit {
    let repository = &world.history.repository;
    let mut commit = repository.back(repository.head(branch), pushes);
    while !repository.is_on_branch(commit) {
        commit = repository.back(commit, 1);
    }
    commit
}

pub(crate) fn is_stuck(world: &World, estate: Estate) -> bool {
    !matches!(world.status(estate), EstateStatus::Running(_) | EstateStatus::UpToDate)
}

fn retry(world: &mut World, present: &[Estate]) {
    let stuck: Vec<Estate> =
        present.iter().copied().filter(|estate| is_stuck(world, *estate)).collect();
    let estate = world.dice.pick(if stuck.is_empty() { present } else { &stuck });
    let target =
        world.target(estate).filter(|target| world.history.repository.is_on_branch(*target));
    let head = world.noted_head(estate.branch());
    let commit = if world.dice.percent(50) { target.unwrap_or(head) } else { head };
    world.request(&[estate], commit, Kind::Full);
}

fn roll_back(world: &mut World, branch: usize) {
    let pushes = 1 + world.dice.below(3);
    let commit = older_commit(world, branch, pushes);
    let repository = &world.history.repository;
    let undone = repository.range(branch, commit, repository.head(branch));
    let mut estates: Vec<Estate> = world.history.layout.present.iter().copied().collect();
    estates.retain(|estate| undone.iter().any(|commit| repository.touches(*commit, *estate)));
    if world.dice.percent(50) {
        estates.retain(|_| world.dice.percent(50));
    }
    if !estates.is_empty() {
        world.request(&estates, commit, Kind::Full);
    }
}

fn revert_drift(world: &mut World, estate: Estate) {
    let address = Address::Own(File::Own(estate), Block::Resource(1));
    let object = world.history.cloud.get(estate, address);
    if object.value.is_some() && !matches!(world.status(estate), EstateStatus::Running(_)) {
        world.history.cloud.set(estate, address, Object { value: Some(0), ..object });
        world.history.life(estate).drifted.insert(address);
    }
    world.request_in_place(estate, Kind::Revert);
}

fn apply_saved_plan(world: &mut World) {
    let recent = &world.signed_plans[world.signed_plans.len().saturating_sub(3)..];
    let Some(proposal) = world.dice.any(recent) else { return };
    if matches!(proposal.kind, Kind::Full | Kind::Partial)
        && world.history.repository.is_on_branch(proposal.commit)
    {
        world.apply_saved_plan(proposal);
    }
}

fn reconfigure(world: &mut World, estate: Estate) -> Verdict {
    let other =
        world.dice.pick(&[Shared, StagingNet, StagingDb, StagingApp, ProdNet, ProdApp, Watch]);
    match world.dice.below(13) {
        0..4 => world.configure(|layout| {
            if !layout.paused.remove(&estate) {
                layout.paused.insert(estate);
            }
        }),
        4 => world.configure(|layout| layout.paused.clear()),
        5..8 => world.configure(|layout| {
            layout.stages.retain(|staged, stage| *staged != other || *stage > 0)
        }),
        8..10 => world.configure(|layout| layout.present.retain(|present| *present != other)),
        10..12 => {
            let absent: Vec<Estate> = on_branch(0)
                .into_iter()
                .filter(|estate| !world.history.layout.present.contains(estate))
                .collect();
            let added = world.dice.any(&absent);
            world.configure(|layout| layout.present.extend(added))?;
            redeclare(world)
        }
        // Records cannot be moved during an apply.
        _ if world.is_applying(estate) => Ok(()),
        _ => {
            world.configure(|layout| *layout.renamings.entry(estate).or_default() += 1)?;
            redeclare(world)
        }
    }
}

fn redeclare(world: &mut World) -> Verdict {
    for branch in 0..2 {
        if let Some(head) = world.board.head(&world.history.layout.branch(branch))
            && world.habits.declares
        {
            world.decide(vec![(world.declarations(branch, head), Deed::None)])?;
        }
    }
    Ok(())
}
