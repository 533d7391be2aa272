//! Compares the Git repository of a command or run with the one that records belong to.

pub use engine_model::record_format::body::fields::Repository;
use engine_model::source_commit::is_same_repository;
use std::collections::BTreeSet;

/// How many applied commits the records remember. A squash merge may discard some of them.
const COMMITS: usize = 8;

/// The result of comparing two repositories.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Relation {
    Same,
    /// One of them has neither an address nor a whole history, as a copy without `.git`.
    #[default]
    Unknown,
    /// Their addresses differ, and no commit shows whether the repository was only renamed.
    OtherAddress,
    /// They share neither an address nor any history, or the records were transferred away.
    Unrelated,
}

/// Compares two repositories. `own.commits` has those of the recorded ones that the clone knows.
pub fn relation(current: &Repository, recorded: &Repository) -> Relation {
    let is_among = |names: &BTreeSet<String>| {
        current
            .names
            .iter()
            .any(|current_name| names.iter().any(|name| is_same_repository(name, current_name)))
    };
    let have_roots = !current.roots.is_empty() && !recorded.roots.is_empty();
    if is_among(&recorded.names) {
        Relation::Same
    } else if is_among(&recorded.former_names) {
        Relation::Unrelated
    } else if current.commits.iter().any(|commit| recorded.commits.contains(commit)) {
        Relation::Same
    } else if have_roots && current.roots.is_disjoint(&recorded.roots) {
        Relation::Unrelated
    } else if !current.names.is_empty() && !recorded.names.is_empty() {
        // A common root proves nothing here: both may have begun as clones of one template.
        Relation::OtherAddress
    } else if have_roots {
        Relation::Same
    } else {
        Relation::Unknown
    }
}

/// The repository to record after an apply. Only the same repository adds evidence.
pub(crate) fn after_apply(current: Repository, mut recorded: Repository) -> Repository {
    if recorded != Repository::default() && relation(&current, &recorded) != Relation::Same {
        return recorded;
    }
    recorded.names.extend(current.names);
    recorded.roots.extend(current.roots);
    if let Some(head) =
        current.commits.into_iter().next().filter(|commit| !recorded.commits.contains(commit))
    {
        recorded.commits.insert(0, head);
        recorded.commits.truncate(COMMITS);
    }
    recorded
}

/// Names a repository in a message.
pub(crate) fn describe(repository: &Repository) -> String {
    let text = match (repository.names.first(), repository.roots.first()) {
        (Some(name), _) => name.clone(),
        (None, Some(root)) => format!("whose first commit is {root}"),
        (None, None) => "without a known address".to_owned(),
    };
    text.replace(char::is_control, " ")
}
