//! People's actions on a deployment.

use crate::history::{Proposal, Verdict};
use crate::layout::{Estate, Layout};
use crate::repository::{Block, Commit, Edit, File, commit_of, hash};
use crate::workers::work;
use crate::world::{Deed, World};
use engine_model::environment::identifiers::RunId;
use run_model::board::{
    Board, EstateStatus, Kind, News, Reason, Request, RequestedCommit, RunStatus, SavedPlan, View,
};
use std::rc::Rc;

/// A run's page, as a person reads it.
#[derive(Clone)]
pub(crate) struct Page {
    pub(crate) estate: Estate,
    pub(crate) run: RunId,
    pub(crate) kind: Kind,
    pub(crate) status: RunStatus,
    pub(crate) needs_person: bool,
    pub(crate) is_waiting: bool,
    /// The news that its buttons send.
    pub(crate) approval: Option<(News, Deed)>,
    pub(crate) overriding: Option<(News, Deed)>,
}

impl World {
    /// Deploys the layout, and applies a first commit on each branch.
    pub(crate) fn open(&mut self, extra: &[Edit]) -> Verdict {
        self.configure(|_| {})?;
        for branch in 0..2 {
            let mut edits: Vec<Edit> = if branch == 0 { extra.to_vec() } else { Vec::new() };
            for estate in
                crate::layout::ESTATES.into_iter().filter(|estate| estate.branch() == branch)
            {
                let file = File::Own(estate);
                edits.push((file, Block::Resource(0), Some(1)));
                edits.extend(
                    estate
                        .usual_inputs()
                        .iter()
                        .map(|input| (file, Block::RemoteState(*input), Some(1))),
                );
            }
            self.commit(branch, &edits, None);
        }
        self.examine()?;
        let layout = &self.history.layout;
        for estate in &layout.without_webhooks & &layout.present {
            self.request(&[estate], self.noted_head(estate.branch()), Kind::Full);
        }
        self.approve_until_done()
    }

    pub(crate) fn commit(&mut self, branch: usize, edits: &[Edit], kept: Option<Commit>) -> Commit {
        let commit = self.history.repository.push(branch, edits, kept);
        let edits = &self.history.repository.commits[commit].edits;
        self.trace(|| format!("PUSH {commit} keeps {kept:?}: {edits:?}"));
        commit
    }

    pub(crate) fn configure(&mut self, edit: impl FnOnce(&mut Layout)) -> Verdict {
        let mut layout = self.history.layout.clone();
        layout.version += 1;
        edit(&mut layout);
        self.decide(vec![(News::Configured(layout.settings()), Deed::Configured(Box::new(layout)))])
    }

    pub(crate) fn request(&mut self, estates: &[Estate], commit: Commit, kind: Kind) {
        let request = self.new_request(estates, RequestedCommit::Pushed(hash(commit)), kind);
        self.inbox.push((News::Requested(request), Deed::Requested { commit, saved: None }));
    }

    /// Requests a run that counts as one of the head, if it is an upload, or of the applied commit.
    pub(crate) fn request_in_place(&mut self, estate: Estate, kind: Kind) {
        let place =
            if kind == Kind::Upload { RequestedCommit::Head } else { RequestedCommit::Applied };
        let request = self.new_request(&[estate], place, kind);
        let commit = self.noted_head(estate.branch());
        self.inbox.push((News::Requested(request), Deed::Requested { commit, saved: None }));
    }

    pub(crate) fn apply_saved_plan(&mut self, proposal: Rc<Proposal>) {
        let Proposal { estate, commit, kind, job, .. } = *proposal;
        let mut request = self.new_request(&[estate], RequestedCommit::Pushed(hash(commit)), kind);
        request.saved_plan = Some(Box::new(SavedPlan { plan: proposal.plan.clone(), job }));
        self.inbox
            .push((News::Requested(request), Deed::Requested { commit, saved: Some(proposal) }));
    }

    pub(crate) fn new_request(
        &mut self,
        estates: &[Estate],
        commit: RequestedCommit,
        kind: Kind,
    ) -> Request {
        let now = self.history.tick();
        let mut runs = std::collections::BTreeMap::new();
        for estate in estates {
            runs.insert(
                self.name(*estate),
                RunId::from_stored(format!("request-{now}-{estate:?}")),
            );
        }
        let at = i64::try_from(now).unwrap();
        Request {
            at,
            runs,
            commit,
            kind,
            replaces_uploads: kind == Kind::Upload,
            is_rollback: estates.len() > 1,
            saved_plan: None,
        }
    }

    /// Puts back an earlier version of the board, while no job is running.
    pub(crate) fn restore(&mut self, earlier: Board) -> Verdict {
        self.board = earlier;
        let now = self.history.tick();
        for life in self.history.lives.values_mut() {
            life.restored = Some(now);
        }
        let microseconds = 1_000_000 + u64::try_from(now).unwrap();
        self.decide(vec![(News::Restored { microseconds }, Deed::None)])
    }

    pub(crate) fn decline(&mut self, page: &Page) {
        self.send(News::Declined { estate: self.name(page.estate), run: page.run.clone() });
    }

    pub(crate) fn status(&self, estate: Estate) -> EstateStatus {
        View::new(&self.board).estate(&self.name(estate)).unwrap().status
    }

    pub(crate) fn target(&self, estate: Estate) -> Option<Commit> {
        View::new(&self.board).estate(&self.name(estate))?.target.as_deref().map(commit_of)
    }

    /// The pages of all runs that are not applying.
    pub(crate) fn pages(&mut self) -> Vec<Page> {
        let time = self.history.tick();
        let view = View::new(&self.board);
        let mut pages = Vec::new();
        for name in view.estates() {
            for id in view.estate(name).unwrap().runs {
                let run = view.run(name, id).unwrap();
                let proposal = self.trails.get(id).and_then(|trail| trail.proposal.as_ref());
                let button = |shown, is_override| {
                    let news = News::Approved { estate: name.clone(), run: id.clone(), shown };
                    let digest = proposal.unwrap().plan.digest.clone();
                    (news, Deed::Looked { digest, time, is_override })
                };
                let needs_override =
                    run.holds.iter().any(|hold| hold.reason == Reason::SkipsStages);
                let overriding = run.overriding.map(|shown| button(shown, true));
                let approval = run.approval.map(|shown| button(shown, false));
                pages.push(Page {
                    estate: Layout::estate(name),
                    run: id.clone(),
                    kind: run.kind,
                    status: run.status,
                    needs_person: run.needs_person,
                    is_waiting: !run.waiting_for.is_empty(),
                    // Some people first try without the override that the page asks for.
                    approval: if needs_override && self.dice.percent(70) {
                        overriding.clone()
                    } else {
                        approval
                    },
                    overriding,
                });
            }
        }
        pages.retain(|page| page.status != RunStatus::Applying);
        pages
    }

    /// Lets all jobs end.
    pub(crate) fn wait(&mut self) -> Verdict {
        for _ in 0..500 {
            for _ in 0..self.work.len() {
                work(self);
            }
            if self.inbox.is_empty() && self.work.is_empty() {
                return self.check();
            }
            self.fold()?;
        }
        Err("the jobs never end".into())
    }

    pub(crate) fn approve_until_done(&mut self) -> Verdict {
        for _ in 0..100 {
            self.wait()?;
            let mut pages = self.pages();
            pages.retain(|page| {
                matches!(page.status, RunStatus::OnHold | RunStatus::WaitingForApproval)
            });
            if pages.is_empty() {
                return Ok(());
            }
            self.inbox.extend(pages.into_iter().filter_map(|page| page.approval));
        }
        Err("the approvals never end".into())
    }
}
