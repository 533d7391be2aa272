//! Releases of one variable, an image, and the oracle's checks of them.

use crate::cloud::deleted;
use crate::harm::{Admitted, Objections, Remedy};
use crate::history::{History, Proposal, Time, Verdict, require};
use crate::layout::{Estate, Estates, LAYERS, Layout, reachable};
use crate::repository::Commit;
use crate::world::World;
use engine_model::environment::identifiers::{Principal, RunId};
use run_model::board::{Kind, News, ReleaseNews, ReleaseRequest, ValueChanges};
use run_model::released::ReleasedValues;
use std::collections::{BTreeMap, BTreeSet};

/// `None` if the variable has no value.
pub(crate) type Image = Option<u32>;

pub(crate) const VARIABLE: &str = "image";

#[derive(Debug)]
pub(crate) struct Release {
    time: Time,
    image: Image,
    estates: Estates,
    /// The head at that time, for the estates that have webhooks.
    heads: BTreeMap<Estate, Commit>,
    /// Where and when a person has declined it, and the estates which that binds.
    declines: Vec<(Estate, Time, Estates)>,
}

/// An estate's part in the releases.
#[derive(Debug, Default)]
pub(crate) struct Images {
    /// The one that runs.
    pub(crate) running: Image,
    /// The one of its last successful run,
    matched: Image,
    /// and of all those.
    tested: BTreeSet<Image>,
    /// The commit with which each image was first applied.
    first_commits: BTreeMap<Image, Commit>,
    /// The images that a rollback has taken back, each with the head when that had succeeded.
    undone: BTreeMap<Image, Commit>,
    /// When a person last did something that may take its releases back.
    pub(crate) taken_back: Time,
    /// When a person last declined a rollback of it, which may have restored an image.
    pub(crate) revalued: Time,
}

impl World {
    pub(crate) fn release(&mut self, estates: &[Estate], values: ValueChanges) {
        let now = self.history.tick();
        let id = |suffix: String| RunId::from_stored(format!("release-{now}{suffix}"));
        let runs = estates.iter().map(|estate| (self.name(*estate), id(format!("-{estate:?}"))));
        let author = Principal::from_stored("pipeline");
        let request = ReleaseRequest { id: id(String::new()), author, author_name: None };
        let at = i64::try_from(now).unwrap();
        self.send(News::Released(ReleaseNews { at, request, runs: runs.collect(), values }));
    }

    pub(crate) fn release_at_random(&mut self) {
        let layer = LAYERS[self.dice.below(3)];
        let mut estates = match self.dice.below(10) {
            0..5 => layer.to_vec(),
            5 | 6 => vec![self.dice.pick(&layer)],
            _ => LAYERS.concat(),
        };
        estates.retain(|estate| self.history.layout.present.contains(estate));
        let image = self.dice.percent(90).then(|| self.history.tick().to_string());
        self.release(&estates, [(VARIABLE.to_owned(), image)].into());
    }

    /// The image that a job would plan with now.
    pub(crate) fn image_for(&self, estate: Estate, kind: Kind) -> Image {
        let released = ReleasedValues::for_run(&self.board, &self.name(estate), kind, &[]);
        released.values.get(VARIABLE).map(|image| image.parse().unwrap())
    }

    /// Whether the pipeline is told that a release was accepted, which follows `earlier` in one
    /// decision. Only a rollback may be a reason to refuse it.
    pub(crate) fn accepts(&self, earlier: &[News], release: &ReleaseNews) -> Verdict<bool> {
        let mut board = self.board.clone();
        board.decide(earlier.iter().chain([&News::Released(release.clone())]));
        let names = release.runs.keys();
        let mut present = names.filter(|name| board.settings_of(name).is_some()).peekable();
        let is_refused = present.peek().is_some()
            && present.all(|name| board.release_progress(name, &release.request.id).is_none());
        let mut estates = release.runs.keys().map(Layout::estate);
        let may_roll_back = estates.any(|estate| self.history.sent_back.contains(&estate));
        require(!is_refused || may_roll_back, "a release is refused for no reason")?;
        Ok(!is_refused)
    }

    /// Returns the estates of the release.
    pub(crate) fn record_release(&mut self, news: &ReleaseNews) -> Estates {
        let layout = &self.history.layout;
        let is_named = |estate: &Estate| news.runs.contains_key(&layout.name(*estate));
        let estates: Estates = layout.present.iter().copied().filter(is_named).collect();
        let Some(image) = news.values.get(VARIABLE) else { return estates };
        let following = &estates - &layout.without_webhooks;
        let heads = following.into_iter().map(|own| (own, self.noted_head(own.branch()))).collect();
        self.history.releases.push(Release {
            time: self.history.now,
            image: image.as_ref().map(|image| image.parse().unwrap()),
            estates: estates.clone(),
            heads,
            declines: Vec::new(),
        });
        estates
    }
}

impl History {
    /// The releases to an estate since it was last added or renamed, oldest first.
    fn releases_to(&self, estate: Estate) -> impl DoubleEndedIterator<Item = &Release> {
        let joined = self.lives[&estate].last_joined;
        let releases = self.releases.iter();
        releases.filter(move |release| release.time > joined && release.estates.contains(&estate))
    }

    pub(crate) fn has_had_release(&self, estate: Estate) -> bool {
        self.releases.iter().any(|release| release.estates.contains(&estate))
    }

    /// When an estate's values may last have changed.
    pub(crate) fn last_revalued(&self, estate: Estate) -> Option<Time> {
        let last = self.releases_to(estate).next_back()?;
        let images = &self.lives[&estate].images;
        Some(last.time.max(images.taken_back).max(images.revalued))
    }

    /// An estate's last release, unless a person may have taken it back.
    fn standing_release(&self, estate: Estate) -> Option<&Release> {
        let last = self.releases_to(estate).next_back();
        last.filter(|release| release.time > self.lives[&estate].images.taken_back)
    }

    /// Whether an estate is still to apply the image of a release.
    fn awaits(&self, estate: Estate, release: &Release) -> bool {
        self.standing_release(estate).is_some_and(|own| own.time == release.time)
            && !self.lives[&estate].images.tested.contains(&release.image)
    }

    /// A person has declined a full run. Returns the estates whose releases that may take back.
    pub(crate) fn decline_images(&mut self, estate: Estate, plan: Option<&Proposal>) -> Estates {
        let now = self.now;
        let mut binds = self.after(estate);
        binds.insert(estate);
        let image = plan.and_then(|plan| plan.image);
        if image.is_some() && !self.lives[&estate].images.tested.contains(&image) {
            for release in self.releases.iter_mut().filter(|release| release.image == image) {
                release.declines.push((estate, now, binds.clone()));
            }
        }
        let is_later = |other: &Estate| {
            let before = reachable(*other, |later| {
                &self.possible_inputs(later) | &self.layout.in_earlier_stages(later)
            });
            *other == estate || before.contains(&estate)
        };
        let mut affected = self.layout.present.clone();
        affected.retain(|other| self.has_had_release(*other) && is_later(other));
        for other in &affected {
            self.life(*other).images.taken_back = now;
        }
        affected
    }

    /// Judges a full run that has succeeded, and notes its image. `requested` is the time at which
    /// a person has asked for its plan.
    pub(crate) fn match_image(&mut self, plan: &Proposal, requested: Option<Time>) -> Verdict {
        let Proposal { estate, commit, image, .. } = *plan;
        require(self.lives[&estate].images.running == image, "succeeded with another image")?;
        let is_rollback = |time: Time| {
            self.rollbacks.iter().any(|back| back.time == time && back.estates.len() > 1)
        };
        let is_rollback = requested.is_some_and(is_rollback);
        if is_rollback && self.remembered_pushes > 4 && image.is_some() {
            let undone = self.lives[&estate].images.undone.get(&image);
            let returns = undone.is_some_and(|head| *head <= commit);
            require(!returns, &format!("a rollback returns to a bad image: {estate:?}"))?;
            let first = self.lives[&estate].images.first_commits.get(&image);
            let is_later = self.releases_to(estate).any(|release| {
                let head = release.heads.get(&estate);
                release.image == image && head.is_some() && head.max(first) > Some(&commit)
            });
            require(!is_later, &format!("a rollback keeps a later release: {estate:?}"))?;
        }
        let head = self.repository.head(estate.branch());
        let images = &mut self.life(estate).images;
        if is_rollback {
            images.undone.insert(images.matched, head);
        }
        images.undone.remove(&image);
        images.matched = image;
        images.tested.insert(image);
        images.first_commits.entry(image).or_insert(commit);
        Ok(())
    }

    pub(crate) fn judge_image_at_rest(&self, estate: Estate) -> Verdict {
        let images = &self.lives[&estate].images;
        let wanted = self.standing_release(estate).map_or(images.matched, |release| release.image);
        let finding = format!("up to date, but with another image: {estate:?} {images:?}");
        require(images.running == wanted && images.matched == wanted, &finding)
    }
}

impl Admitted<'_> {
    pub(crate) fn to_the_image(&self) -> Verdict<Objections> {
        let history = self.history;
        let Proposal { estate, kind, image, .. } = *self.proposal;
        let life = &history.lives[&estate];
        let mut objections = Objections::new();
        if kind != Kind::Full {
            let is_applied = image == life.images.matched || life.joined.is_some();
            require(is_applied, "a run with options brings a release")?;
            return Ok(objections);
        }
        if let Some(release) = history.standing_release(estate) {
            require(image == release.image, &format!("a release is lost: {release:?}"))?;
        }
        let mut releases = history.releases_to(estate);
        let release = releases.rfind(|release| release.image == image);
        if image == life.images.matched {
            return Ok(objections);
        }
        require(image.is_none() || release.is_some(), "an image that nobody has released")?;
        let Some(release) = release.filter(|release| release.image.is_some()) else {
            return Ok(objections);
        };
        if life.images.tested.contains(&image) {
            return Ok(vec![("an earlier image comes back".into(), Remedy::Look(0))]);
        }
        let has_had = |other: &Estate| history.lives[other].images.tested.contains(&image);
        for (place, time, binds) in &release.declines {
            if binds.contains(&estate) && !has_had(place) {
                objections.push((format!("a declined release: {place:?}"), Remedy::Look(*time)));
            }
        }
        for staging in &history.layout.in_earlier_stages(estate) & &release.estates {
            if !has_had(&staging) {
                let can_wait = history.awaits(staging, release) && !self.is_entangled(staging);
                let remedy = if can_wait { Remedy::Override } else { Remedy::Look(0) };
                objections.push((format!("an image before staging: {staging:?}"), remedy));
            }
        }
        for upstream in history.inputs(estate) {
            if history.awaits(upstream, release) && self.goes_first(upstream) {
                objections.push((format!("an image before {upstream:?}"), Remedy::Look(0)));
            }
        }
        Ok(objections)
    }

    /// An upstream estate that may remove something goes after its readers instead.
    fn goes_first(&self, upstream: Estate) -> bool {
        let history = self.history;
        let head = history.repository.head(upstream.branch());
        let commits = history.lives[&upstream].has..=head;
        let mut lacked = commits.map(|at| history.cloud.lacks(&history.repository, upstream, at));
        !self.is_requested
            && history.liar.is_none()
            && !history.may_read(upstream, self.proposal.estate)
            && !history.sent_back.contains(&upstream)
            && lacked.all(|changes| deleted(&changes).is_empty())
    }
}
