//! Writes that a host redirects, as it does after a repository was renamed.

use project_settings::secrets::Secret;
use providers::https::HttpsClient;
use std::sync::Arc;
use std::time::Duration;
use test_runs::fake_host::GITHUB;
use test_servers::{Page, Site};
use vcs::host::{GitHub, RepositoryHost};

const OLD: &str = "/repos/acme/infra/issues/comments/9";

#[tokio::test]
async fn a_write_is_repeated_only_at_the_same_origin_and_not_forever() {
    let site = Site::start_plain();
    let other = Site::start_plain();
    let https = Arc::new(HttpsClient::new(Duration::from_secs(60)));
    let github = GitHub::new(https, GITHUB, Some(&site.url("")), Some(Secret::new("t")));
    site.put("/new", Page::json("{}"));
    for (location, requests, arrives) in
        [(site.url("/new"), 2, true), (other.url("/new"), 1, false), (site.url(OLD), 4, false)]
    {
        site.put(OLD, Page::redirect(location).with_status(307));
        let error = github.put_comment(7, Some(9), "text").await.err();
        assert_eq!(error.is_none(), arrives);
        assert!(error.is_none_or(|error| error.problem.contains("update its name")));
        let visits = site.take_visits();
        assert_eq!(visits.len(), requests);
        assert_eq!(other.take_visits().len(), 0);
        for visit in visits {
            assert_eq!(&*visit.method, "PATCH");
            assert_eq!(visit.authorization.as_deref(), Some("Bearer t"));
            assert_eq!(visit.body, r#"{"body":"text"}"#);
        }
    }
}
