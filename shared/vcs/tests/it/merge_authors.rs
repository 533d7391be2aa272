//! The authors of a pull request at GitHub that has merge commits, or very many commits.
//!
//! Ada's commit `a` is in the pull request, `b` is on the base branch, and Grace has merged them
//! into `c`.

use serde_json::{Value, json};
use std::sync::Arc;
use test_runs::fake_host::{FakeHost, GITHUB, sha};
use vcs::host::{GitHub, RepositoryHost};

const BY_ADA: &str = "@@ -9,3 +9,3 @@ resource\n a\n-size = 1\n+size = 2\n b";
const ON_BRANCH: &str = "@@ -1,2 +1,4 @@\n c\n+one\n+two\n d";
/// Ada's edit, two lines further down.
const MOVED: &str = "@@ -11,3 +11,3 @@ resource\n a\n-size = 1\n+size = 2\n b";

/// Changed files, each with its patch.
type Files<'a> = &'a [(&'a str, &'a str)];

fn commit(id: &str, by: &str, parents: &[char]) -> Value {
    let parents = Vec::from_iter(parents.iter().map(|parent| json!({"sha": sha(*parent)})));
    json!({"sha": id, "author": {"login": by}, "parents": parents, "commit": {}})
}

/// A commit that GitHub has signed, as it does after both "Update branch" and "Resolve conflicts".
fn signed(mut commit: Value) -> Value {
    commit["committer"] = json!({"login": "web-flow"});
    commit["commit"]["verification"] = json!({"verified": true});
    commit
}

fn with_pull_request(commits: usize) -> Arc<FakeHost> {
    let host = Arc::new(FakeHost::default());
    let request = json!({
        "user": {"login": "ada"},
        "head": {"sha": sha('a')},
        "base": {"sha": sha('b')},
        "commits": commits,
    });
    host.json("pulls/7", &request);
    host
}

/// Serves what each side has changed, and how the merge differs from the branch and from Ada's
/// commit.
fn compare(
    host: &FakeHost,
    [by_ada, on_branch, from_branch, from_ada]: [Files<'_>; 4],
    merge: &Value,
) {
    for (base, head, files) in
        [('b', 'a', by_ada), ('a', 'b', on_branch), ('b', 'c', from_branch), ('a', 'c', from_ada)]
    {
        let file = |(name, patch): &(&str, &str)| json!({"filename": name, "patch": patch});
        let commits = Vec::from_iter((head == 'c').then_some(merge));
        let files = Vec::from_iter(files.iter().map(file));
        let compared = json!({"ahead_by": 1, "commits": commits, "files": files});
        host.json(&format!("compare/{}...{}", sha(base), sha(head)), &compared);
    }
}

async fn is_author(host: Arc<FakeHost>, login: &str) -> bool {
    let authors = GitHub::new(host, GITHUB, None, None).merge(7).await.unwrap().authors;
    authors.contains(login)
}

#[tokio::test]
async fn a_merge_from_the_branch_has_an_author_only_if_it_changes_something() {
    let x = "x.tf";
    let y = "y.tf";
    let other_value = MOVED.replace("size = 2", "size = 3");
    let same_line = BY_ADA.replace("size = 2", "size = 3");
    let resolved = "@@ -9,3 +9,3 @@\n a\n-size = 3\n+size = 2\n b";
    let cases: [(&str, [Files<'_>; 4], bool); 8] = [
        ("separate files", [&[(x, "")], &[(y, "")], &[(x, "")], &[(y, "")]], false),
        ("one file", [&[(x, BY_ADA)], &[(x, ON_BRANCH)], &[(x, MOVED)], &[(x, ON_BRANCH)]], false),
        (
            "a new file",
            [&[(x, "")], &[(y, "")], &[(x, ""), ("z", "")], &[(y, ""), ("z", "")]],
            true,
        ),
        ("Ada's file edited", [&[(x, "")], &[(y, "")], &[(x, "")], &[(x, ""), (y, "")]], true),
        (
            "another value",
            [&[(x, BY_ADA)], &[(x, ON_BRANCH)], &[(x, &other_value)], &[(x, "")]],
            true,
        ),
        ("another place", [&[(x, BY_ADA)], &[(x, ON_BRANCH)], &[(x, BY_ADA)], &[(x, "")]], true),
        ("a conflict", [&[(x, BY_ADA)], &[(x, &same_line)], &[(x, resolved)], &[]], true),
        ("no patches", [&[(x, "")], &[(x, "")], &[(x, "")], &[(x, "")]], true),
    ];
    for (case, comparisons, expected) in cases {
        let host = with_pull_request(2);
        let merge = signed(commit(&sha('c'), "grace", &['a', 'b']));
        compare(&host, comparisons, &merge);
        let commits = json!([commit(&sha('a'), "ada", &['0']), merge]);
        host.json("pulls/7/commits?per_page=100&page=1", &commits);
        assert_eq!(is_author(host, "grace").await, expected, "{case}");
    }
}

#[tokio::test]
async fn merging_a_pull_request_makes_an_author_only_if_the_merge_was_edited_by_hand() {
    let merge = commit(&sha('c'), "grace", &['b', 'a']);
    let mut forged = signed(merge.clone());
    forged["commit"]["verification"]["verified"] = json!(false);
    let mut on_enterprise_server = merge.clone();
    on_enterprise_server["commit"]["committer"] = json!({"name": "GitHub Enterprise"});
    let clean: Files<'_> = &[];
    let edited: Files<'_> = &[("x.tf", "")];
    for (merge, from_ada, expected) in [
        (&merge, clean, false),
        (&signed(merge.clone()), edited, false),
        (&on_enterprise_server, edited, false),
        (&merge, edited, true),
        (&forged, edited, true),
    ] {
        let host = Arc::new(FakeHost::default());
        let request =
            json!({"head": {"sha": sha('a')}, "commits": 1, "merge_commit_sha": sha('c')});
        host.json("pulls/7", &request);
        host.json(
            "pulls/7/commits?per_page=100&page=1",
            &json!([commit(&sha('a'), "ada", &['0'])]),
        );
        compare(&host, [&[("x.tf", "")], &[], &[("x.tf", "")], from_ada], merge);
        assert_eq!(is_author(host, "grace").await, expected, "{merge}");
    }
}

#[tokio::test]
async fn the_authors_of_more_than_250_commits_are_listed() {
    let host = with_pull_request(260);
    let by = |number| if number == 259 { "bob" } else { "ada" };
    let commits =
        Vec::from_iter((0..260).map(|index| commit(&index.to_string(), by(index), &['0'])));
    for (page, listed) in (1..).zip(commits[..250].chunks(100)) {
        host.json(&format!("pulls/7/commits?per_page=100&page={page}"), &json!(listed));
    }
    for (page, listed) in (1..).zip(commits.chunks(100)) {
        let path = format!("compare/{}...{}?per_page=100&page={page}", sha('b'), sha('a'));
        host.json(&path, &json!({"commits": listed}));
    }
    assert!(is_author(host, "bob").await);
}

#[tokio::test]
async fn a_comparison_adds_to_the_authors_that_a_pull_request_lists_even_without_pages() {
    let host = with_pull_request(260);
    let listed = Vec::from_iter((0..250).map(|index| commit(&index.to_string(), "bob", &['0'])));
    host.json("pulls/7/commits?per_page=100&page=1", &json!(listed));
    let compared = Vec::from_iter((0..260).map(|index| json!({"sha": index.to_string()})));
    let path = format!("compare/{}...{}?per_page=100&page=1", sha('b'), sha('a'));
    host.json(&path, &json!({"commits": compared}));
    assert!(is_author(host, "bob").await);
}
