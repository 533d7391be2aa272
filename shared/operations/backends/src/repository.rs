//! Compares the Git repository of a command or run with the one that records belong to.

pub use engine_model::record_format::body::fields::Repository;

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
    /// They share neither an address nor any history.
    Unrelated,
}

/// Compares two repositories. `own.commits` has those of the recorded ones that the clone knows.
pub fn relation(own: &Repository, recorded: &Repository) -> Relation {
    let is_recorded = |name: &String| recorded.names.iter().any(|it| short(it) == short(name));
    let have_roots = !own.roots.is_empty() && !recorded.roots.is_empty();
    if own.names.iter().any(is_recorded)
        || own.commits.iter().any(|it| recorded.commits.contains(it))
    {
        Relation::Same
    } else if have_roots && own.roots.is_disjoint(&recorded.roots) {
        Relation::Unrelated
    } else if !own.names.is_empty() && !recorded.names.is_empty() {
        // A common root proves nothing here: both may have begun as clones of one template.
        Relation::OtherAddress
    } else if have_roots {
        Relation::Same
    } else {
        Relation::Unknown
    }
}

/// The owner and the name, which stay the same across SSH, HTTPS and aliases of the host.
fn short(name: &str) -> Vec<String> {
    name.rsplit('/').filter(|part| *part != "_git").take(2).map(str::to_lowercase).collect()
}

/// The repository to record after an apply. Only the same repository adds evidence.
pub(crate) fn after_apply(own: Repository, mut recorded: Repository) -> Repository {
    if recorded != Repository::default() && relation(&own, &recorded) != Relation::Same {
        return recorded;
    }
    recorded.names.extend(own.names);
    recorded.roots.extend(own.roots);
    if let Some(head) = own.commits.into_iter().next().filter(|it| !recorded.commits.contains(it)) {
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
