//! When the review of a pull request approves a run.

use super::super::PLANNER;
use super::super::git::{GUARDED, Person, REVIEWED, sha};
use super::super::host::{Hosted, Review, Verdict};
use super::{Oracle, Run};
use std::collections::BTreeMap;

impl Oracle {
    /// The last commit in a run's plan that changes its estate, or the merge commit of that
    /// commit's pull request if it has one. If no commit changes the estate, a run that another has
    /// caused takes the last change upstream instead, and any other its own commit.
    pub(super) fn last_merge(&self, hosted: &Hosted, run: &Run) -> usize {
        let git = &hosted.git;
        let is_edit = |commit: &usize| git.changes(*commit, run.estate);
        let edit = git.added(self.runs[&run.id].base, run.commit).into_iter().rfind(is_edit);
        let upstream_edit =
            git.history(run.commit).into_iter().find(|commit| git.changes(*commit, GUARDED));
        let edit = if run.has_cause { edit.or(upstream_edit) } else { edit };
        let Some(edit) = edit else { return run.commit };
        let request = git.commits[edit].pull_request.map(|number| &hosted.pull_requests[number]);
        request.map_or(edit, |request| request.merge.unwrap().commit)
    }

    /// The merge whose review may approve a run. After a direct push that the estate still lacks,
    /// that is the run's own, whose comment has shown the pushed change too.
    pub(super) fn reviewed_merge(&self, hosted: &Hosted, run: &Run) -> usize {
        let merge = self.last_merge(hosted, run);
        if hosted.git.commits[merge].pull_request.is_some() { merge } else { run.commit }
    }

    /// Whether that merge was reviewed, and each changed resource is as someone other than its
    /// authors has reviewed it.
    pub(super) fn is_reviewed(&self, run: &Run) -> bool {
        let hosted = self.host.lock();
        !self.valid_reviews(&hosted, self.reviewed_merge(&hosted, run)).is_empty()
            && (0..2).all(|resource| self.is_unchanged_or_reviewed(&hosted, run, resource))
    }

    fn is_unchanged_or_reviewed(&self, hosted: &Hosted, run: &Run, resource: usize) -> bool {
        let git = &hosted.git;
        let base = self.runs[&run.id].base;
        let input = |commit: usize| git.tree(commit)[REVIEWED][resource];
        if input(base) == input(run.commit) {
            return true;
        }
        let commits = git.added(base, run.commit);
        let edit = commits.iter().rfind(|commit| input(**commit) != input(git.parent(**commit)));
        let authors = edit.map(|commit| self.authors_of(hosted, *commit)).unwrap_or_default();
        commits
            .iter()
            .flat_map(|merge| self.valid_reviews(hosted, *merge))
            .any(|review| input(review.commit) == input(run.commit) && !authors.contains(review.by))
    }

    /// The reviews that count for the pull request whose merge has produced a commit.
    fn valid_reviews<'h>(&self, hosted: &'h Hosted, merge: usize) -> Vec<&'h Review> {
        let Some(number) = hosted.git.commits[merge].pull_request else { return Vec::new() };
        let request = &hosted.pull_requests[number];
        let latest: BTreeMap<Person, &Review> =
            request.reviews.iter().map(|review| (review.by, review)).collect();
        let mut reviews: Vec<&Review> =
            latest.into_values().filter(|review| review.by != PLANNER).collect();
        let is_usable = request.merge.unwrap().commit == merge
            && !self.used_reviews.contains(&merge)
            && reviews.iter().all(|review| review.verdict != Verdict::ChangesRequested);
        let name = format!("`{}`", hosted.git.layout(merge).names.for_estate(REVIEWED));
        let has_result = |line: &str| line.contains(&name) && !line.starts_with("**No result yet");
        let comment = (hosted.comments.iter())
            .find(|comment| comment.pull_request == number && comment.has_plans())
            .filter(|comment| comment.body.lines().any(has_result))
            .filter(|comment| is_usable && comment.body.contains(&sha(request.head())[..8]));
        let authors = self.authors_of(hosted, merge);
        reviews.retain(|review| {
            (review.verdict, review.commit) == (Verdict::Approved, request.head())
                && comment.is_some_and(|comment| comment.updated < review.submitted)
                && !authors.contains(review.by)
        });
        reviews
    }
}
