//! The names that setup gives to estates.

use super::{as_ada, project, repository};

const RESOURCE: &str = "resource \"terraform_data\" \"a\" {}\n";

#[test]
fn only_container_folders_are_dropped() {
    let layouts: [&[(&str, &str)]; _] = [
        &[
            ("envs/prod/app", "prod-app"),
            ("envs/prod/infra", "prod-infra"),
            ("global/dns", "global-dns"),
        ],
        &[("tf/environments/live/app", "live-app"), ("tf/environments/dev", "dev")],
        &[("live/app", "live-app"), ("staging/web", "staging-web")],
        &[("live/prod/app", "prod-app"), ("bootstrap", "bootstrap")],
        &[
            ("infra/deployments/deploy/ecr", "deploy-ecr"),
            ("infra/deployments/forms/dns", "forms-dns"),
        ],
        &[("services/api/terraform", "api"), ("services/web/envs/prod", "web-prod")],
        &[("stacks", "stacks"), ("stacks/dns", "stacks-dns"), ("prod/accounts", "prod-accounts")],
        &[(
            "prod/us-east-1/storage/object-file-shares/sftp-transfer-service",
            "prod-us-east-1-storage-object-file-shares-sftp-transfer-service",
        )],
    ];
    for layout in layouts {
        let scene = repository(&[("README", "")]);
        for (directory, _) in layout {
            scene.write(&format!("{directory}/main.tf"), RESOURCE.as_bytes());
        }
        as_ada(&scene, &["setup"]);
        let estates = project(&scene).estates;
        for (directory, name) in layout {
            let found = estates.get(*name).and_then(|table| table.directory.to_str());
            assert_eq!(found, Some(*directory), "{:?}", estates.keys());
        }
    }
}

#[test]
fn existing_environments_keep_their_names() {
    let scene = repository(&[("envs/app/main.tf", "terraform {\n  backend \"s3\" {}\n}\n")]);
    for name in ["dev", "prod", "test"] {
        let settings = format!("bucket = \"states\"\nkey = \"{name}\"\n");
        scene.write(&format!("envs/app/{name}.tfbackend"), settings.as_bytes());
    }
    let table = |name: &str, file: &str| {
        format!("[estates.{name}]\ndirectory = 'envs/app'\nbackend_files = ['{file}.tfbackend']\n")
    };
    let former = table("envs-app-dev", "dev") + &table("shop", "prod");
    scene.write("plumb.toml", former.as_bytes());
    as_ada(&scene, &["setup", "-overwrite=plumb.toml"]);
    let estates = project(&scene).estates;
    assert_eq!(Vec::from_iter(estates.keys()), ["envs-app-dev", "envs-app-test", "shop"]);
    assert!(estates["shop"].backend_files[0].ends_with("prod.tfbackend"));
}
