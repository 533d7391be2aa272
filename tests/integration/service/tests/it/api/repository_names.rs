//! Hosts ignore the letter case of repository names, so `deployment.toml` may spell them
//! differently than a webhook.

use super::webhooks::{github, gitlab_delivery, runs};
use super::{SECRET, scene};
use run_model::deployment::{Deployment, HostKind};
use serde_json::json;

#[tokio::test]
async fn a_run_has_the_name_in_the_settings_however_the_host_spells_it() {
    let scene = scene().await;
    let push = json!({
        "ref": "refs/heads/main", "after": "a".repeat(40), "commits": [{"modified": ["network/a.tf"]}],
        "sender": {"login": "ada"}, "repository": {"full_name": "Acme/Infra"}, "user_username": "ada",
        "project": {"path_with_namespace": "Acme/Platform/infra", "web_url": "https://gitlab.com/a"},
    });
    let at_github = github(&scene, "push", &push).await;
    let at_gitlab = scene.answer(&gitlab_delivery("Push Hook", Some(SECRET), &push)).await;
    for (response, estate, name) in [
        (at_github, "network", "github.com/acme/infra"),
        (at_gitlab, "platform", "gitlab.com/acme/platform/infra"),
    ] {
        let state = scene.state(&runs(&response)[0], estate).await;
        assert_eq!(state.unverified_request().commit.as_ref().unwrap().repository, name);
    }
}

#[test]
fn the_settings_may_spell_a_repository_in_several_ways() {
    let text = "[repositories.'GitLab.com/Acme/Infra']\nsubmodules = ['gitlab.com/acme/modules']\n\
                [repositories.'gitlab.com/Acme/Modules']\n\
                [estates.app]\nrepository = 'gitlab.com/acme/infra'\n";
    let deployment = Deployment::parse(text).unwrap();
    let name = "GitLab.com/Acme/Infra";
    assert_eq!(deployment.following(name, "main").len(), 1);
    assert_eq!(deployment.repositories[name].submodules, ["gitlab.com/Acme/Modules"]);
    assert_eq!(HostKind::for_repository(name), HostKind::GitLab);
}
