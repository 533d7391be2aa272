//! Module and provider sources that depend on variables, and `required_version`, in a deployment.

use super::{DEPLOYMENT, PLUMB, Scene, scene, success};
use modules::bundle::BundleFiles;
use run_model::reference::{Answer, Mode, Outcome};
use test_servers::{Page, Site};

/// The report of a fetch that has to fail on the configuration.
async fn refusal(scene: &Scene, files: &[(&str, &str)]) -> String {
    let run = scene.begin("refused", Mode::Deploy).await;
    let Answer::Failed { code, run } = scene.fetch(&run, files).await else { panic!("fetched") };
    assert_eq!(code, "configuration");
    let text = scene.report(&run, Outcome::Failed, Some(&code)).await.text;
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn the_deployment_and_the_commit_choose_the_module_that_is_fetched_and_applied() {
    let server = Site::start_plain();
    let module: BundleFiles =
        [("main.tf", "resource \"terraform_data\" \"chosen\" {}\n")].into_iter().collect();
    server.put("/net-2.tar.gz", Page::file(module.to_archive().unwrap()));
    let main = format!(
        "variable \"name\" {{ const = true }}\nvariable \"release\" {{ const = true }}\n\
         module \"m\" {{ source = \"{}${{var.name}}-${{var.release}}.tar.gz\" }}\n",
        server.url("/")
    );
    let project = format!("{PLUMB}var_files = [\"prod.tfvars\"]\n");
    let files = [
        ("plumb.toml", project.as_str()),
        ("network/main.tf", main.as_str()),
        ("network/prod.tfvars", "name = \"net\"\nrelease = 1\n"),
    ];
    let scene = scene(&format!("{DEPLOYMENT}variables.release = '2'"));
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let Answer::ApprovalRequired { run } = scene.plan(&run).await else { panic!("no plan") };
    scene.approve(&run).await;
    let run = success(scene.apply(&success(scene.validate(&run).await)).await);
    let text = scene.report(&run, Outcome::Applied, None).await.text;
    assert!(text.contains("module.m.terraform_data.chosen"), "{text}");
    assert_eq!(server.take_visits().len(), 1);
}

#[tokio::test]
async fn the_deployment_chooses_the_provider() {
    let main = "variable \"from\" { const = true }\n\
        terraform {\nrequired_providers {\ncore = { source = \"${var.from}/terraform\" }\n}\n}\n\
        resource \"terraform_data\" \"a\" { provider = core }\n";
    let files =
        [("plumb.toml", PLUMB), ("network/main.tf", main), ("network/.terraform.lock.hcl", "")];
    let text = refusal(&scene(&format!("{DEPLOYMENT}variables.from = 'acme'")), &files).await;
    assert!(text.contains("requires registry.terraform.io/acme/terraform"), "{text}");

    let scene = scene(&format!("{DEPLOYMENT}variables.from = 'terraform.io/builtin'"));
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let Answer::ApprovalRequired { run } = scene.plan(&run).await else { panic!("no plan") };
    scene.approve(&run).await;
    success(scene.apply(&success(scene.validate(&run).await)).await);
}

#[tokio::test]
async fn a_secret_cannot_choose_a_module() {
    let main = "variable \"dir\" {\n  const = true\n  default = \"m\"\n}\nmodule \"m\" { source = \"./${var.dir}\" }\n";
    let files = [("plumb.toml", PLUMB), ("network/main.tf", main), ("network/m/main.tf", "")];
    let scene = scene(&format!("{DEPLOYMENT}variables.dir = {{ secret = 'a' }}"));
    let text = refusal(&scene, &files).await;
    assert!(text.contains("Secret value not allowed"), "{text}");
}

#[tokio::test]
async fn plumb_toml_can_skip_required_version() {
    let main =
        "terraform { required_version = \">= 1.99\" }\nresource \"terraform_data\" \"a\" {}\n";
    let scene = scene(DEPLOYMENT);
    let text = refusal(&scene, &[("plumb.toml", PLUMB), ("network/main.tf", main)]).await;
    assert!(text.contains("ignore_required_version = true"), "{text}");

    let project = format!("{PLUMB}[language]\nignore_required_version = true\n");
    let files = [("plumb.toml", project.as_str()), ("network/main.tf", main)];
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let Answer::ApprovalRequired { run } = scene.plan(&run).await else { panic!("no plan") };
    scene.approve(&run).await;
    success(scene.apply(&success(scene.validate(&run).await)).await);
}
