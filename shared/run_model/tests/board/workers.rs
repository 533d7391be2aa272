//! Does the board's jobs on the simulated cloud.

use crate::cloud::{ABSENT, Address, Object, Objects, deleted};
use crate::history::{Proposal, Time};
use crate::layout::{Estate, Layout};
use crate::repository::{Block, Commit, File, commit_of};
use crate::world::{Deed, World};
use run_model::board::{
    ChangedOutputs, Concern, Dependencies, Job, Kind, News, Outcome, Plan, PlanDigest, PlanResult,
    Removal, Task, Tick, View,
};
use run_model::used_outputs::UsedOutputs;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

/// Lets one job do its work, and sends its news.
pub(crate) fn work(world: &mut World) {
    let Some((job, began)) = world.dice.take(&mut world.work) else { return };
    match job.task {
        Task::Report(_) => {
            world.send(News::Reported { run: job.id.run });
            work(world);
        }
        // The news is lost, and the job is retried.
        Task::Plan { .. } if world.mishap(3) => world.work.push((job, began)),
        Task::Plan { .. } if world.mishap(2) => {
            end(world, &job, Outcome::Lost, ChangedOutputs::Unknown)
        }
        Task::Plan { kind, .. } => {
            plan(world, &job, kind, began);
            if world.mishap(3) {
                world.work.push((job, began));
            }
        }
        Task::Apply { .. } if world.habits.has_slow_applies && world.mishap(75) => {
            world.work.push((job, began))
        }
        Task::Apply { .. } => apply(world, &job),
    }
}

fn end(world: &mut World, job: &Job, outcome: Outcome, outputs: ChangedOutputs) {
    let continues = outcome != Outcome::Lost;
    world.send(News::Ended { job: job.id.clone(), outcome, outputs, continues });
}

fn plan(world: &mut World, job: &Job, kind: Kind, job_began: Time) {
    let estate = Layout::estate(&job.id.estate);
    let commit = job.commit.as_deref().map_or(estate.branch(), commit_of);
    let history = &world.history;
    let mut wanted = history.cloud.configured(&history.repository, estate, commit);
    match kind {
        Kind::Destroy => wanted.clear(),
        Kind::Variables | Kind::Upload => {
            wanted.clone_from(history.cloud.objects(estate));
            let value = Some(u32::try_from(world.trails[&job.id.run].began).unwrap());
            wanted
                .insert(Address::Own(File::Own(estate), Block::Local), Object { value, ..ABSENT });
        }
        Kind::Full | Kind::Partial | Kind::Revert => {}
    }
    let mut changes = history.cloud.difference(estate, &wanted);
    if kind == Kind::Partial {
        changes.retain(|address, _| {
            matches!(address.block(), Some(Block::Resource(0) | Block::Output))
        });
    }
    let image = world.image_for(estate, kind);
    let running = history.lives[&estate].images.running;
    let changes_image = kind == Kind::Full && image != running;
    let mut plan = summarize(world, estate, commit, kind, &changes);
    if changes_image && plan.result != PlanResult::Failed {
        plan.result = PlanResult::Changes;
        plan.digest.0 += &format!("-{running:?}-{image:?}");
        plan.removal.take_if(|removal| *removal == Removal::Objects);
    }
    if world.history.liar == Some(estate) && world.habits.is_faulty {
        plan.removal =
            world.dice.pick(&[None, None, Some(Removal::Objects), Some(Removal::Outputs)]);
    }
    let concerns =
        if plan.dependencies.is_complete { concerns(world, job, commit) } else { Vec::new() };
    let news = News::Planned { job: job.id.clone(), plan: plan.clone(), concerns, continues: true };
    let proposal = Proposal {
        estate,
        commit,
        kind,
        wanted,
        changes,
        image,
        changes_image,
        plan,
        job: job.id.number,
        job_began,
    };
    world.inbox.push((news, Deed::Planned(Rc::new(proposal))));
}

fn summarize(world: &World, estate: Estate, commit: Commit, kind: Kind, changes: &Objects) -> Plan {
    let history = &world.history;
    let repository = &history.repository;
    let repeats_command = history.lives[&estate].interrupted.is_some();
    let is_configured = matches!(kind, Kind::Full | Kind::Partial | Kind::Revert);
    let result = if is_configured && !history.cloud.can_plan(repository, estate, commit) {
        PlanResult::Failed
    } else if changes.is_empty() && !repeats_command {
        PlanResult::Empty
    } else {
        PlanResult::Changes
    };
    let mut digest = DefaultHasher::new();
    for (address, object) in changes {
        (address, history.cloud.get(estate, *address).value, object.value).hash(&mut digest);
    }
    let created = history.cloud.created(estate, changes);
    let deleted = deleted(changes);
    let removal = if !created.is_empty() || result != PlanResult::Changes {
        None
    } else if deleted.iter().any(|address| address.output(estate).is_some()) {
        Some(Removal::Outputs)
    } else {
        (!deleted.is_empty() && deleted.len() == changes.len()).then_some(Removal::Objects)
    };
    let mut outputs = BTreeSet::from(["value".to_owned()]);
    if repository
        .blocks(commit, estate)
        .any(|(edit, _)| matches!(edit, (_, Block::Worker(_), Some(_))))
    {
        outputs.insert("queues".to_owned());
    }
    Plan {
        digest: PlanDigest(format!("{:x}", digest.finish())),
        result,
        changes_outputs: changes.keys().any(|address| address.output(estate).is_some()),
        removal,
        deletes: deleted.into_iter().filter_map(Address::resource_type).collect(),
        creates: created.into_iter().filter_map(Address::resource_type).collect(),
        has_only_commands: false,
        is_not_enabled: false,
        has_objection: repeats_command,
        dependencies: Dependencies {
            estates: repository
                .inputs(commit, estate)
                .into_iter()
                .map(|input| world.name(input))
                .collect(),
            outputs: UsedOutputs::Named(outputs),
            is_complete: kind == Kind::Full && result != PlanResult::Failed,
        },
    }
}

/// The concerns that a complete plan settles for the pushes up to its commit.
fn concerns(world: &World, job: &Job, commit: Commit) -> Vec<(Tick, Concern)> {
    let estate = Layout::estate(&job.id.estate);
    let layout = &world.history.layout;
    let mut concerns = Vec::new();
    for push in View::new(&world.board).possible_concerns(&job.id.estate) {
        let pushed = commit_of(push.commit);
        if pushed > commit || layout.without_paths.contains(&estate) {
            continue;
        }
        if world.history.repository.touches(pushed, estate) {
            concerns.push((push.at, Concern::Known));
        } else if !layout.with_programs.contains(&estate) {
            concerns.push((push.at, Concern::Unrelated));
        }
    }
    concerns
}

fn apply(world: &mut World, job: &Job) {
    let mut refusal = world.habits.refusal;
    if world.mishap(6) {
        refusal = Some(world.dice.pick(&[Outcome::Declined, Outcome::Refused, Outcome::Stale]));
    }
    if let Some(outcome) = refusal {
        return end(world, job, outcome, ChangedOutputs::NotBegun);
    }
    let trail = world.trails[&job.id.run].clone();
    let proposal = trail.proposal.unwrap();
    let admitted = trail.admitted.unwrap();
    let Proposal { estate, commit, kind, .. } = *proposal;
    let is_bad = |address: &Address, object: &Object| {
        address.block() == Some(Block::FailsToApply) && object.value.is_some()
    };
    let outcome = if proposal.changes.iter().any(|(address, object)| is_bad(address, object)) {
        Outcome::Failed
    } else if world.mishap(11) {
        world.dice.pick(&[Outcome::Failed, Outcome::Failed, Outcome::Stopped, Outcome::Lost])
    } else {
        Outcome::Succeeded
    };
    let mut changes = proposal.changes.clone();
    if outcome != Outcome::Succeeded {
        changes.retain(|address, object| !is_bad(address, object) && world.dice.percent(50));
    }
    let is_interrupted = outcome == Outcome::Lost && world.dice.percent(40);
    if proposal.changes_image && (outcome == Outcome::Succeeded || world.dice.percent(50)) {
        world.history.life(estate).images.running = proposal.image;
    }
    let history = &mut world.history;
    let now = history.tick();
    let life = &history.lives[&estate];
    let has = life.has;
    let mut outputs = BTreeSet::new();
    for (address, mut object) in changes.clone() {
        // What comes back after a rollback or a destroy is the work of this run, not of a push.
        object.source.take_if(|source| {
            (!address.is_input() && *source <= life.best())
                || (life.apart.is_some() && life.tested.contains(source))
        });
        // A new reader passes on what it has not been pushed.
        if matches!(address, Address::Input { from, .. } if !life.inputs.contains(&from)) {
            object.source = None;
        }
        if history.cloud.get(estate, address).value != object.value {
            outputs.extend(address.output(estate).map(str::to_owned));
        }
        history.cloud.set(estate, address, object);
    }
    let life = history.life(estate);
    life.applies.push((admitted, commit, kind));
    life.interrupted = is_interrupted.then_some(now);
    if !changes.is_empty() && matches!(kind, Kind::Variables | Kind::Destroy | Kind::Upload) {
        life.apart = Some(kind);
    }
    if kind == Kind::Destroy && outcome == Outcome::Succeeded {
        // If it returns, it is a new reader.
        life.inputs.clear();
    }
    if !changes.is_empty() && commit < has {
        life.has = commit;
        if kind == Kind::Partial {
            history.veto_rollback(estate, has, commit, admitted);
        }
    }
    world.trace(|| format!("applied {estate:?} {} {outcome:?} {:?}", job.id.run, changes.keys()));
    let outputs = if outcome == Outcome::Lost {
        ChangedOutputs::Unknown
    } else {
        ChangedOutputs::Named(outputs)
    };
    end(world, job, outcome, outputs);
}
