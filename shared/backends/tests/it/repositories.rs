//! Which checkouts count as the repository that records belong to.

use backends::git::repository_name;
use backends::repository::{Relation, Repository, relation};

fn repository(name: &str, root: &str, commit: &str) -> Repository {
    let split_words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    Repository {
        names: split_words(name).into_iter().collect(),
        roots: split_words(root).into_iter().collect(),
        commits: split_words(commit),
        ..Repository::default()
    }
}

#[test]
fn an_address_or_an_applied_commit_proves_a_repository_and_a_common_root_does_not() {
    let recorded = repository("github.com/acme/shop", "root", "applied");
    for (story, name, root, commit, expected) in [
        ("a shallow clone through an alias", "work/Acme/shop", "", "new", Relation::Same),
        ("a rewritten history", "github.com/acme/shop", "other", "new", Relation::Same),
        ("a rename", "github.com/acme/store", "root", "new applied", Relation::Same),
        ("a clone of a local path", "", "root", "new", Relation::Same),
        ("a copy without .git", "", "", "", Relation::Unknown),
        ("a shallow clone of another", "github.com/acme/blog", "", "new", Relation::OtherAddress),
        ("a clone of one template", "github.com/acme/blog", "root", "new", Relation::OtherAddress),
        ("another repository", "", "other", "new", Relation::Unrelated),
    ] {
        assert_eq!(relation(&repository(name, root, commit), &recorded), expected, "{story}");
    }
}

#[test]
fn a_remote_names_its_repository_without_credentials() {
    for (remote, name) in [
        ("git@github.com:acme/infra.git", Some("github.com/acme/infra")),
        ("https://ada:secret@github.com/acme/infra/", Some("github.com/acme/infra")),
        ("ssh://git@gitlab.example:2222/a/b/c.git", Some("gitlab.example/a/b/c")),
        ("https://git.example:8443/a/b.git", Some("git.example:8443/a/b")),
        ("file:///home/ada/infra", None),
        ("../infra", None),
    ] {
        assert_eq!(repository_name(remote).as_deref(), name, "{remote}");
    }
}
