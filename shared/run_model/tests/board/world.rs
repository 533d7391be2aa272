//! A service around the board, which uses only its public interface. News goes through an inbox
//! that delays, reorders, repeats and loses it.

use crate::dice::Dice;
use crate::harm::{Admitted, judge_green};
use crate::history::{History, Proposal, Rollback, Time, Trouble, Verdict, require};
use crate::layout::{Estate, Estates, Layout, reachable};
use crate::obstacles::{judge_rest, judge_run};
use crate::repository::{Commit, commit_of, hash};
use engine_model::environment::identifiers::RunId;
use run_model::board::{
    Board, CommitStatus, Concern, Head, Job, JobId, Kind, Movement, News, Outcome, PlanDigest,
    PushNews, RunStatus, Task, View,
};
use run_model::reference::EstateReference;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The real event behind a piece of news.
#[derive(Clone, Debug)]
pub(crate) enum Deed {
    None,
    Planned(Rc<Proposal>),
    Looked { digest: PlanDigest, time: Time, is_override: bool },
    Reviewed(PlanDigest),
    Requested { commit: Commit, saved: Option<Rc<Proposal>> },
    Configured(Box<Layout>),
}

/// The observed history of a run.
#[derive(Clone, Default)]
pub(crate) struct Trail {
    /// Its commit and kind, if a person has asked for it.
    pub(crate) request: Option<(Commit, Kind)>,
    pub(crate) has_saved_plan: bool,
    pub(crate) proposal: Option<Rc<Proposal>>,
    pub(crate) admitted: Option<Time>,
    /// When it was first on the board.
    pub(crate) began: Time,
    pub(crate) has_ended: bool,
}

#[derive(Default)]
pub(crate) struct Habits {
    /// Whether anything fails, or is lost or late.
    pub(crate) is_faulty: bool,
    pub(crate) has_slow_applies: bool,
    /// How every apply ends before it has changed anything.
    pub(crate) refusal: Option<Outcome>,
    /// Whether `depends_on` declares what the estates read.
    pub(crate) declares: bool,
}

pub(crate) struct World {
    pub(crate) dice: Dice,
    pub(crate) habits: Habits,
    pub(crate) history: History,
    pub(crate) board: Board,
    pub(crate) inbox: Vec<(News, Deed)>,
    /// The jobs that have started and not ended, each with the time of its creation.
    pub(crate) work: Vec<(Job, Time)>,
    pub(crate) trails: BTreeMap<RunId, Trail>,
    /// The plans that a person could apply through the API.
    pub(crate) signed_plans: Vec<Rc<Proposal>>,
    /// The newest push of each estate's files that no complete plan has included.
    pub(crate) unplanned: BTreeMap<Estate, Commit>,
    pub(crate) is_verbose: bool,
    noted: Vec<News>,
    jobs: BTreeMap<JobId, Job>,
    job_names: BTreeSet<JobId>,
    /// The estates that have an admitted apply.
    applying: BTreeMap<RunId, Estate>,
    /// When something last happened that may replace an estate's runs.
    redirected: BTreeMap<Estate, Time>,
}

impl World {
    pub(crate) fn new(dice: Dice, layout: Layout, remembered_pushes: usize) -> World {
        World {
            dice,
            habits: Habits::default(),
            history: History::new(layout, remembered_pushes),
            board: Board::with_history(remembered_pushes),
            inbox: Vec::new(),
            work: Vec::new(),
            trails: BTreeMap::new(),
            signed_plans: Vec::new(),
            unplanned: BTreeMap::new(),
            is_verbose: std::env::var_os("BOARD_TRACE").is_some(),
            noted: Vec::new(),
            jobs: BTreeMap::new(),
            job_names: BTreeSet::new(),
            applying: BTreeMap::new(),
            redirected: BTreeMap::new(),
        }
    }

    #[expect(clippy::print_stdout, reason = "shown with --nocapture")]
    pub(crate) fn trace(&self, line: impl FnOnce() -> String) {
        if self.is_verbose {
            println!("{:4} {}", self.history.now, line());
        }
    }

    pub(crate) fn mishap(&mut self, percent: usize) -> bool {
        self.habits.is_faulty && self.dice.percent(percent)
    }

    pub(crate) fn name(&self, estate: Estate) -> EstateReference {
        self.history.layout.name(estate)
    }

    pub(crate) fn send(&mut self, news: News) {
        self.inbox.push((news, Deed::None));
    }

    /// The last commit of a branch that the board has been told of.
    pub(crate) fn noted_head(&self, branch: usize) -> Commit {
        let head = self.board.head(&self.history.layout.branch(branch));
        head.map_or(branch, |head| commit_of(&head.commit))
    }

    pub(crate) fn is_applying(&self, estate: Estate) -> bool {
        self.applying.values().any(|other| *other == estate)
    }

    /// Notes the pushes that the board lacks, as a webhook or the schedule does.
    pub(crate) fn examine(&mut self) -> Verdict {
        let mut batch = Vec::new();
        for branch in 0..2 {
            let name = self.history.layout.branch(branch);
            let mut before = self.board.head(&name);
            if self.history.layout.present.iter().all(|estate| estate.branch() != branch) {
                continue;
            }
            let repository = &self.history.repository;
            for commit in repository.range(branch, self.noted_head(branch), repository.head(branch))
            {
                let news = self.push_news(commit, before.clone());
                before = Some(Head {
                    commit: hash(commit),
                    count: before.map_or(1, |head| head.count + 1),
                });
                batch.push((commit, News::Pushed(news)));
            }
            if let Some(head) = before.filter(|head| {
                self.habits.declares && Some(head) != self.board.head(&name).as_ref()
            }) {
                batch.push((commit_of(&head.commit), self.declarations(branch, head)));
            }
        }
        batch.sort_by_key(|(commit, _)| *commit);
        if batch.is_empty() {
            return Ok(());
        }
        let targets = self.pinned_targets(&batch);
        self.decide(batch.into_iter().map(|(_, news)| (news, Deed::None)).collect())?;
        let view = View::new(&self.board);
        for (name, target) in targets {
            require(
                view.estate(&name).unwrap().target == target,
                "an unrelated push ends a rollback",
            )?;
        }
        Ok(())
    }

    /// Notes one push that ends with a commit, and has all the earlier ones that the board lacks.
    pub(crate) fn examine_as_one_push(&mut self, commit: Commit) -> Verdict {
        let before = self.board.head(&self.history.layout.branch(0));
        let news = News::Pushed(self.push_news(commit, before));
        self.decide(vec![(news, Deed::None)])
    }

    /// The targets other than the head, in the estates that these pushes do not touch.
    fn pinned_targets(&self, pushes: &[(Commit, News)]) -> Vec<(EstateReference, Option<String>)> {
        let view = View::new(&self.board);
        let mut targets = Vec::new();
        for estate in &self.history.sent_back & &self.history.layout.present {
            let target = view.estate(&self.name(estate)).unwrap().target;
            let is_touched =
                pushes.iter().any(|(commit, _)| self.history.repository.touches(*commit, estate));
            if !is_touched && target != Some(hash(self.noted_head(estate.branch()))) {
                targets.push((self.name(estate), target));
            }
        }
        targets
    }

    pub(crate) fn declarations(&self, branch: usize, head: Head) -> News {
        let mut depends_on = BTreeMap::new();
        for estate in self.history.layout.present.iter().filter(|estate| estate.branch() == branch)
        {
            let inputs = self.history.repository.inputs(commit_of(&head.commit), *estate);
            depends_on.insert(
                self.name(*estate),
                inputs.into_iter().map(|input| self.name(input)).collect(),
            );
        }
        News::Declared {
            branch: self.history.layout.branch(branch),
            head,
            settings_version: self.history.layout.version,
            depends_on,
        }
    }

    fn push_news(&mut self, commit: Commit, before: Option<Head>) -> PushNews {
        let snapshot = self.history.repository.commits[commit].clone();
        let now = self.history.tick();
        let mut concerns = BTreeMap::new();
        let mut runs = BTreeMap::new();
        for estate in self.history.layout.present.clone() {
            let layout = &self.history.layout;
            let has_paths = !layout.without_paths.contains(&estate);
            let is_unplanned = self.unplanned.contains_key(&estate);
            let is_unsure = is_unplanned || !has_paths || layout.with_programs.contains(&estate);
            let is_touched = self.history.repository.touches(commit, estate);
            let concern = if is_touched && has_paths && !(is_unplanned && self.mishap(20)) {
                Concern::Known
            } else if is_unsure {
                Concern::Possible
            } else {
                Concern::Unrelated
            };
            if is_touched {
                self.unplanned.insert(estate, commit);
                self.redirected.insert(estate, now);
                runs.insert(
                    self.name(estate),
                    RunId::from_stored(format!("push-{now}-{estate:?}")),
                );
                if concern != Concern::Known {
                    self.history.life(estate).hidden.insert(commit);
                }
            }
            if snapshot.kept.is_some() && concern != Concern::Unrelated {
                self.redirected.insert(estate, now);
            }
            concerns.insert(self.name(estate), concern);
        }
        let movement = match snapshot.kept {
            Some(kept) => Movement::Forced { kept: Some(hash(kept)) },
            None => Movement::Forward,
        };
        let branch = self.history.layout.branch(snapshot.branch);
        // Every third push is noted before its webhook.
        let unrecorded =
            if commit.is_multiple_of(3) { runs.keys().cloned().collect() } else { [].into() };
        PushNews { branch, before, commit: hash(commit), movement, concerns, runs, unrecorded }
    }

    /// Notes all or some of the inbox, in any order.
    pub(crate) fn fold(&mut self) -> Verdict {
        let mut batch = Vec::new();
        while let Some(entry) = self.dice.take(&mut self.inbox) {
            batch.push(entry);
            if self.mishap(15) {
                break;
            }
        }
        if batch.is_empty() { Ok(()) } else { self.decide(batch) }
    }

    /// Notes news a second time, which must change nothing.
    pub(crate) fn repeat_old_news(&mut self) -> Verdict {
        let mut board = self.board.clone();
        for _ in 0..4 {
            let age = self.dice.below(self.noted.len().min(30));
            let news = &self.noted[self.noted.len() - 1 - age];
            board.decide([news]);
            require(board == self.board, &format!("repeated news changes the board: {news:?}"))?;
        }
        Ok(())
    }

    pub(crate) fn decide(&mut self, batch: Vec<(News, Deed)>) -> Verdict {
        let mut news = Vec::new();
        for (piece, deed) in batch {
            self.trace(|| describe(&piece, &deed));
            match &piece {
                News::Released(release) if !self.accepts(&news, release)? => {}
                _ => self.record(&piece, deed),
            }
            news.push(piece);
        }
        if self.mishap(10) {
            news.push(self.dice.pick(&news));
        }
        // Encoding takes most of a decision's time, so only some decisions go through it.
        if self.dice.percent(5) {
            let stored: Board =
                serde_json::from_slice(&serde_json::to_vec(&self.board).unwrap()).unwrap();
            require(stored == self.board, "the stored board differs")?;
            self.board = stored;
            news = serde_json::from_slice(&serde_json::to_vec(&news).unwrap()).unwrap();
        }
        let before = self.history.tick();
        let clock = self.board.clock();
        self.board.decide(&news);
        self.noted.extend(news);
        let mut jobs = self.board.jobs();
        jobs.sort_by_key(|job| job.id.number);
        self.jobs = jobs.iter().map(|job| (job.id.clone(), job.clone())).collect();
        for job in jobs.into_iter().filter(|job| job.id.number > clock) {
            self.trace(|| {
                format!(
                    "  {:?} {} at {:?}: {:?}",
                    Layout::estate(&job.id.estate),
                    job.id.run,
                    job.commit,
                    job.task
                )
            });
            require(self.job_names.insert(job.id.clone()), "a job's name is used twice")?;
            self.observe(&job, before)?;
            self.work.push((job, before));
        }
        Ok(())
    }

    /// Tells the oracle what a person or worker has done, now that it takes effect.
    fn record(&mut self, news: &News, deed: Deed) {
        let now = self.history.tick();
        match (news, deed) {
            (News::Planned { job, .. }, Deed::Planned(proposal)) => {
                let Some(job) = self.jobs.remove(job) else { return };
                let Proposal { estate, commit, .. } = *proposal;
                if matches!(job.task, Task::Plan { is_early: false, .. })
                    && !proposal.changes.is_empty()
                {
                    self.signed_plans.push(proposal.clone());
                }
                if proposal.plan.dependencies.is_complete
                    && self.unplanned.get(&estate) <= Some(&commit)
                {
                    self.unplanned.remove(&estate);
                }
                self.trails.entry(job.id.run).or_default().proposal = Some(proposal);
            }
            (News::Approved { run, .. }, Deed::Looked { digest, time, is_override }) => {
                let look = self.history.looks.entry((run.clone(), digest)).or_default();
                *look = time.max(*look);
                if is_override {
                    self.history.overrides.insert(run.clone());
                }
            }
            (News::Approved { run, .. }, Deed::Reviewed(digest)) => {
                self.history.reviews.insert((run.clone(), digest));
            }
            (News::Requested(request), Deed::Requested { commit, saved }) => {
                let mut estates = Estates::new();
                for (name, run) in &request.runs {
                    estates.insert(Layout::estate(name));
                    let request = Some((commit, request.kind));
                    let has_saved_plan = saved.is_some();
                    let trail = Trail {
                        request,
                        has_saved_plan,
                        proposal: saved.clone(),
                        began: now,
                        ..Trail::default()
                    };
                    self.trails.insert(run.clone(), trail);
                }
                self.record_request(
                    &estates,
                    commit,
                    request.kind,
                    request.is_rollback,
                    saved.is_some(),
                );
            }
            (News::Released(release), _) => {
                let estates = self.record_release(release);
                self.redirected.extend(estates.into_iter().map(|estate| (estate, now)));
            }
            (News::Configured(_), Deed::Configured(layout)) => self.record_settings(*layout),
            _ => {}
        }
    }

    fn record_request(
        &mut self,
        estates: &Estates,
        commit: Commit,
        kind: Kind,
        is_rollback: bool,
        is_saved: bool,
    ) {
        let time = self.history.now;
        for estate in estates.iter().copied() {
            let head = self.noted_head(estate.branch());
            let has = self.history.lives[&estate].has;
            if self.history.is_forgotten(estate.branch(), commit) {
                self.history.life(estate).forgotten.insert(commit);
            }
            if commit < head {
                self.history.sent_back.insert(estate);
                if kind == Kind::Full {
                    self.history.life(estate).images.taken_back = time;
                }
            }
            if kind == Kind::Full {
                self.redirected.insert(estate, time);
                // A saved plan of an older commit may be refused as stale.
                if (is_rollback || commit <= has) && !is_saved {
                    let from = if self.history.layout.without_webhooks.contains(&estate) {
                        has
                    } else {
                        head
                    };
                    self.history.veto_rollback(estate, from, commit, time);
                }
            }
        }
        if kind == Kind::Full {
            self.history.rollbacks.push(Rollback { estates: estates.clone(), commit, time });
        }
    }

    fn record_settings(&mut self, layout: Layout) {
        let now = self.history.now;
        let old = std::mem::replace(&mut self.history.layout, layout.clone());
        if old.version == 0 {
            return;
        }
        self.history.rearranged = Some(now);
        for estate in &old.present | &layout.present {
            let head = self.noted_head(estate.branch());
            let life = self.history.life(estate);
            if old.paused.contains(&estate) && !layout.paused.contains(&estate) {
                life.resumed = Some((now, head));
            }
            if old.present.contains(&estate) != layout.present.contains(&estate)
                || old.name(estate) != layout.name(estate)
            {
                life.joined = Some(now);
                life.last_joined = now;
                life.first_head = head;
                life.inputs.clear();
                life.refused.clear();
                self.unplanned.insert(estate, head);
                self.redirected.insert(estate, now);
            }
        }
    }

    /// Judges a new job, from a decision that began at the time `before`.
    fn observe(&mut self, job: &Job, before: Time) -> Verdict {
        let estate = Layout::estate(&job.id.estate);
        let run = &job.id.run;
        let trail = self.trails.entry(run.clone()).or_default();
        require(!trail.has_ended, "an ended run has another job")?;
        match &job.task {
            Task::Plan { .. } => {
                if trail.began == 0 {
                    trail.began = before;
                }
                require(!trail.has_saved_plan, "a saved plan is made again")
            }
            Task::Apply { digest, .. } => {
                trail.admitted = Some(self.history.tick());
                let proposal = trail.proposal.clone().ok_or("applied without a plan")?;
                let is_requested = trail.request.is_some();
                require(proposal.plan.digest == *digest, "an earlier plan is applied")?;
                require(!self.is_applying(estate), "two applies at once")?;
                self.applying.insert(run.clone(), estate);
                Admitted { history: &self.history, run, proposal: &proposal, is_requested }.judge()
            }
            Task::Report(outcome) => {
                trail.has_ended = true;
                let trail = trail.clone();
                self.applying.remove(run);
                self.observe_end(
                    estate,
                    job.commit.as_deref().map_or(0, commit_of),
                    &trail,
                    *outcome,
                )
            }
        }
    }

    fn observe_end(
        &mut self,
        estate: Estate,
        commit: Commit,
        trail: &Trail,
        outcome: Outcome,
    ) -> Verdict {
        let kind = trail.request.map_or(Kind::Full, |(_, kind)| kind);
        let now = self.history.tick();
        self.history.life(estate).endings.push((now, kind, outcome));
        let proposal = trail.proposal.as_deref();
        if outcome == Outcome::Stale && trail.admitted.is_none() {
            let began = proposal.ok_or("stale without a plan")?.job_began;
            return require(
                self.may_have_changed(estate, began),
                "a saved plan is refused for no reason",
            );
        }
        if kind != Kind::Full {
            return Ok(());
        }
        match (outcome, proposal) {
            (Outcome::Succeeded, Some(proposal)) => {
                if self.history.matches(proposal) {
                    if self.history.repository.inputs(commit, estate)
                        != self.history.lives[&estate].inputs
                        && self.history.lives[&estate].has != 0
                    {
                        self.history.rearranged = Some(now);
                    }
                    let is_new_plan = trail.request.is_some() && !trail.has_saved_plan;
                    self.history.match_image(proposal, is_new_plan.then_some(trail.began))?;
                    self.history.note_match(proposal);
                } else {
                    return Err(format!("succeeded, but the cloud differs: {estate:?}"));
                }
                if trail.admitted.is_some() {
                    self.history.life(estate).restored = None;
                }
            }
            (Outcome::Succeeded, None) => return Err("succeeded without a plan".into()),
            (Outcome::Failed, Some(proposal)) => {
                self.history.went_wrong(estate, commit, &proposal.wanted, Trouble::Failed);
            }
            (Outcome::Stopped, Some(proposal)) => {
                self.history.went_wrong(estate, commit, &proposal.wanted, Trouble::Declined);
            }
            (Outcome::Declined, _) => {
                let affected = self.history.decline_images(estate, proposal);
                self.redirected.extend(affected.into_iter().map(|other| (other, now)));
                self.observe_decline(estate, commit);
            }
            (Outcome::Superseded, _) => {
                let removes = proposal.is_some_and(|proposal| proposal.plan.removal.is_some());
                let has_cause =
                    self.redirected.get(&estate).is_some_and(|time| *time > trail.began)
                        || (removes && self.noted_head(estate.branch()) > commit);
                require(has_cause, &format!("a run is replaced for no reason: {estate:?}"))?;
            }
            _ => {}
        }
        Ok(())
    }

    fn observe_decline(&mut self, estate: Estate, commit: Commit) {
        // While an apply changes the estate or its inputs, it is unclear what the person declines.
        let inputs = self.history.repository.inputs(commit, estate);
        if !inputs.iter().chain([&estate]).any(|other| self.is_applying(*other)) {
            let wanted = self.history.cloud.configured(&self.history.repository, estate, commit);
            self.history.went_wrong(estate, commit, &wanted, Trouble::Declined);
        }
        let now = self.history.now;
        let again = self.history.declined_rollbacks.iter().filter(|back| back.commit == commit);
        let rollbacks = self.history.rollbacks.iter().chain(again);
        let shared = rollbacks.filter(|back| back.estates.contains(&estate));
        for other in shared.flat_map(|back| back.estates.clone()).collect::<Estates>() {
            self.redirected.insert(other, now);
            let images = &mut self.history.life(other).images;
            images.revalued = now;
        }
        self.history.decline_rollback(estate, commit);
    }

    /// Whether a run has ended in an estate or upstream, or the settings have changed.
    fn may_have_changed(&self, estate: Estate, since: Time) -> bool {
        let mut estates = reachable(estate, |other| self.history.possible_inputs(other));
        estates.insert(estate);
        if self.history.may_read_unknown_name(estate, since) {
            estates.extend(&self.history.layout.present);
        }
        let mut endings = estates.iter().flat_map(|other| &self.history.lives[other].endings);
        self.history.rearranged >= Some(since)
            || estates.iter().any(|other| self.history.last_revalued(*other) >= Some(since))
            || endings.any(|(time, _, outcome)| {
                *time >= since
                    && matches!(
                        outcome,
                        Outcome::Succeeded | Outcome::Failed | Outcome::Stopped | Outcome::Lost
                    )
            })
    }

    /// Compares all that people are shown with the world.
    pub(crate) fn check(&self) -> Verdict {
        let history = &self.history;
        let view = View::new(&self.board);
        let is_noted = |estate: &Estate| {
            self.noted_head(estate.branch()) == history.repository.head(estate.branch())
        };
        let is_at_rest = self.jobs.values().all(|job| matches!(job.task, Task::Report(_)))
            && history.layout.present.iter().all(is_noted);
        let mut waits: BTreeMap<Estate, Estates> = BTreeMap::new();
        for estate in history.layout.present.iter().copied() {
            let name = self.name(estate);
            let shown = view.estate(&name).ok_or("an estate is missing")?;
            let runs: Vec<_> = shown.runs.iter().map(|run| view.run(&name, run).unwrap()).collect();
            for (id, run) in shown.runs.iter().zip(&runs) {
                if run.status == RunStatus::Applying {
                    continue;
                }
                // The oracle learns what an apply does only when that has begun.
                if self.applying.is_empty() {
                    judge_run(history, estate, run, &view.setbacks(&name, Some(id)))?;
                }
                if run.kind == Kind::Full {
                    waits.insert(
                        estate,
                        run.waiting_for.iter().map(|name| Layout::estate(name)).collect(),
                    );
                }
            }
            if is_at_rest {
                judge_rest(history, estate, &shown, &runs)?;
            }
        }
        for (estate, awaited) in &waits {
            let step = |other| waits.get(&other).cloned().unwrap_or_default();
            require(
                !awaited.iter().any(|other| reachable(*other, step).contains(estate)),
                "a deadlock",
            )?;
        }
        if self.applying.is_empty() {
            for (push, status) in view.commits() {
                let commit = commit_of(push.commit);
                if status == CommitStatus::Green && commit + 5 > history.repository.commits.len() {
                    judge_green(history, commit)?;
                }
            }
        }
        Ok(())
    }
}

fn describe(news: &News, deed: &Deed) -> String {
    match (news, deed) {
        (News::Planned { job, plan, .. }, Deed::Planned(proposal)) => {
            let Proposal { estate, commit, changes, .. } = &**proposal;
            format!(
                "planned {estate:?} {} at {commit}: {:?} {:?} {changes:?}",
                job.run, plan.result, plan.removal
            )
        }
        (News::Pushed(push), _) => format!("noted {}: {:?}", push.commit, push.concerns.values()),
        (News::Configured(_), _) => format!("{deed:?}"),
        _ => format!("{news:?}"),
    }
}
