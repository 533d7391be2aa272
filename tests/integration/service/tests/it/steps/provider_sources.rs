//! `fetch` mirrors providers from the sources that the deployment allows.

mod parts;
mod warming;

use super::hosted::Hosted;
use super::{DEPLOYMENT, PLUMB, Scene, scene, success};
use providers::https::HttpsClient;
use providers::install::{PackageHash, Platform};
use run_control::fetch::module_installation::ModuleNetwork;
use run_model::reference::{Answer, Invocation, Mode, Outcome, RunReference};
use run_step::error::StepError;
use run_store::stores::DeploymentStores;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::io::{Cursor, Write};
use std::time::Duration;
use test_servers::{Page, ProviderRegistry, Release, package, sha256};

/// A deployment, and a registry with the provider `acme/x` in versions 1.0.0, 1.2.0 and 2.0.0.
struct Registered {
    scene: Scene,
    registry: ProviderRegistry,
    provider: String,
    platform: String,
}

fn release(version: &str) -> Release<'_> {
    Release { namespace: "acme", ty: "x", version, protocols: &["5.0"], platforms: &[] }
}

impl Registered {
    /// The deployment allows the namespace `acme`.
    fn new() -> Registered {
        let registry = ProviderRegistry::start();
        let provider = format!("{}/acme/x", registry.site.host());
        let platform = Platform::current().to_string();
        let registered = Registered { scene: scene(DEPLOYMENT), registry, provider, platform };
        for version in ["1.0.0", "1.2.0", "2.0.0"] {
            registered.publish(version, version);
        }
        registered.allow("acme/*", "");
        registered
    }

    fn publish(&self, version: &str, program: &str) {
        let packages = [(self.platform.clone(), package("x", version, program))];
        self.registry.publish_packages(&release(version), &packages);
    }

    fn allow(&self, pattern: &str, extra_settings: &str) {
        let host = self.registry.site.host();
        let text = format!(
            "{DEPLOYMENT}[[provider_sources]]\ninclude = ['{host}/{pattern}']\n{extra_settings}"
        );
        std::fs::write(self.scene.folder.path().join("deployment"), text).unwrap();
    }

    /// A lock file for version 1.0.0 with one checksum.
    fn lock(&self, hash: &str) -> String {
        format!(
            "provider {:?} {{\n  version = \"1.0.0\"\n  hashes = [{hash:?}]\n}}\n",
            self.provider
        )
    }

    fn true_lock(&self) -> String {
        self.lock(&format!("zh:{}", sha256(&package("x", "1.0.0", "1.0.0"))))
    }

    async fn fetch(&self, run: &str, mode: Mode, lock: Option<&str>) -> Result<Answer, StepError> {
        let main = format!(
            "terraform {{\n  required_providers {{\n    x = {{ source = {:?}, version = \"~> 1.0\" }}\n  }}\n}}\n",
            self.provider
        );
        let mut files = vec![("plumb.toml", PLUMB), ("network/main.tf", &main)];
        files.extend(lock.map(|lock| ("network/.terraform.lock.hcl", lock)));
        let mut roots = rustls::RootCertStore::empty();
        let certificate = self.registry.site.certificate().as_bytes();
        roots.add(CertificateDer::from_pem_slice(certificate).unwrap()).unwrap();
        let client = HttpsClient::new(Duration::from_secs(60)).with_roots(roots);
        let invocation = Invocation { run: self.scene.begin(run, mode).await };
        let network = ModuleNetwork::remote(client);
        run_control::fetch::fetch(
            &self.scene.environment,
            &Hosted::with(&files),
            &network,
            invocation,
        )
        .await
    }

    async fn fetched(&self, run: &str, mode: Mode, lock: Option<&str>) -> RunReference {
        success(self.fetch(run, mode, lock).await.unwrap())
    }

    /// The code and text of a failed step.
    async fn failure(&self, answer: Answer) -> (String, String) {
        let Answer::Failed { run, code } = answer else { panic!("{answer:?}") };
        let text = self.scene.report(&run, Outcome::Failed, Some(&code)).await.text;
        (code, text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    async fn mirrored(&self) -> Vec<String> {
        let environment = &self.scene.environment;
        let stores = DeploymentStores {
            project: &environment.project().unwrap(),
            root: self.scene.folder.path(),
            store_environment: &*environment.store_environment,
        };
        let entries = stores.providers().await.unwrap().list("").await.unwrap();
        entries.into_iter().map(|entry| entry.key.to_string()).collect()
    }

    fn key(&self, version: &str) -> String {
        format!("{}/{}", self.provider, release(version).archive(&self.platform))
    }

    /// The program that `plan` has unpacked. It is only text, so the plan itself cannot succeed.
    fn unpacked(&self, version: &str) -> Option<String> {
        let Registered { provider, platform, .. } = self;
        let path = format!(
            "providers/packages/{provider}/{version}/{platform}/terraform-provider-x_v{version}"
        );
        std::fs::read_to_string(self.scene.environment.scratch.join(path)).ok()
    }
}

#[tokio::test]
async fn a_locked_provider_is_downloaded_once_and_not_unpacked_by_fetch() {
    let registered = Registered::new();
    registered.fetched("r1", Mode::Deploy, Some(&registered.true_lock())).await;
    assert_eq!(registered.mirrored().await, [registered.key("1.0.0")]);
    assert_eq!(registered.unpacked("1.0.0"), None);

    registered.registry.site.take_visits();
    registered.fetched("r2", Mode::Plan, Some(&registered.true_lock())).await;
    let run = registered.fetched("r3", Mode::Deploy, Some(&registered.true_lock())).await;
    assert_eq!(registered.registry.site.take_visits(), []);
    registered.scene.plan(&run).await;
    assert_eq!(registered.unpacked("1.0.0").as_deref(), Some("1.0.0"));
}

#[tokio::test]
async fn a_package_that_a_preview_asked_for_is_never_used_by_a_run_that_applies() {
    let registered = Registered::new();
    registered.publish("1.2.0", "as the pull request saw it");
    let preview = registered.fetched("r1", Mode::Plan, None).await;
    assert_eq!(registered.mirrored().await, [format!("~previews/{}", registered.key("1.2.0"))]);
    registered.scene.plan(&preview).await;
    assert_eq!(registered.unpacked("1.2.0").as_deref(), Some("as the pull request saw it"));

    registered.allow("other/*", "");
    let (code, text) =
        registered.failure(registered.fetch("r2", Mode::Deploy, None).await.unwrap()).await;
    assert!(code == "configuration" && text.contains("[[provider_sources]]"), "{code}: {text}");

    registered.allow("acme/*", "");
    registered.publish("1.2.0", "as the branch sees it");
    let run = registered.fetched("r3", Mode::Deploy, None).await;
    registered.scene.plan(&run).await;
    assert_eq!(registered.unpacked("1.2.0").as_deref(), Some("as the branch sees it"));
}

#[tokio::test]
async fn a_provider_without_an_allowed_source_is_not_requested() {
    let registered = Registered::new();
    registered.allow("acme/*", &format!("exclude = ['{}']", registered.provider));
    let run = registered.fetched("r1", Mode::Deploy, Some(&registered.true_lock())).await;
    let (code, text) = registered.failure(registered.scene.plan(&run).await).await;
    assert!(code == "providers" && text.contains("[[provider_sources]]"), "{code}: {text}");
    assert_eq!(registered.registry.site.take_visits(), []);
}

#[tokio::test]
async fn a_package_that_fails_verification_is_not_stored() {
    let registered = Registered::new();
    let other = registered.lock(&format!("zh:{}", sha256(b"another package")));
    let (code, text) =
        registered.failure(registered.fetch("r1", Mode::Deploy, Some(&other)).await.unwrap()).await;
    assert!(code == "providers" && text.contains("dependency lock file"), "{code}: {text}");

    // The lock file vouches for a package that the author has not signed.
    let altered = package("x", "1.0.0", "altered");
    let lock = registered.lock(&format!("zh:{}", sha256(&altered)));
    registered
        .registry
        .site
        .put(release("1.0.0").archive_path(&registered.platform), Page::file(altered));
    let (code, text) =
        registered.failure(registered.fetch("r2", Mode::Deploy, Some(&lock)).await.unwrap()).await;
    assert!(code == "providers" && text.contains("incorrect checksum"), "{code}: {text}");
    assert_eq!(registered.mirrored().await, [""; 0]);
}

#[tokio::test]
async fn an_interrupted_download_repeats_the_step() {
    let registered = Registered::new();
    let site = &registered.registry.site;
    let path = release("1.0.0").archive_path(&registered.platform);
    site.put(path.clone(), site.page(&path).cut_after(10));
    assert!(
        registered
            .fetch("r1", Mode::Deploy, Some(&registered.true_lock()))
            .await
            .unwrap_err()
            .is_retryable()
    );
    assert_eq!(registered.mirrored().await, [""; 0]);
}

#[tokio::test]
async fn without_a_lock_file_the_versions_of_fetch_are_pinned_with_a_warning() {
    let registered = Registered::new();
    let run = registered.fetched("r1", Mode::Deploy, None).await;
    registered.publish("1.3.0", "1.3.0");
    registered.fetched("r2", Mode::Deploy, None).await;
    assert_eq!(registered.mirrored().await, [registered.key("1.2.0"), registered.key("1.3.0")]);

    registered.scene.plan(&run).await;
    assert_eq!(registered.unpacked("1.2.0").as_deref(), Some("1.2.0"));
    assert_eq!(registered.unpacked("1.3.0"), None);
    let lock =
        registered.scene.environment.scratch.join("checkout/infra/network/.terraform.lock.hcl");
    let checksum = sha256(&package("x", "1.2.0", "1.2.0"));
    assert!(std::fs::read_to_string(lock).unwrap().contains(&format!("zh:{checksum}")));
    let text = registered.scene.report(&run, Outcome::Failed, None).await.text;
    assert!(text.contains("Warning: The estate has no lock file"), "{text}");
    assert!(text.contains(&format!("{} 1.2.0", registered.provider)), "{text}");

    // Without a source, the mirror's newest version is used.
    registered.allow("other/*", "");
    registered.publish("1.4.0", "1.4.0");
    registered.scene.plan(&registered.fetched("r3", Mode::Deploy, None).await).await;
    assert_eq!(registered.unpacked("1.3.0").as_deref(), Some("1.3.0"));
}

#[tokio::test]
async fn a_lock_file_that_lacks_a_provider_is_not_completed() {
    let registered = Registered::new();
    let (code, text) =
        registered.failure(registered.fetch("r1", Mode::Deploy, Some("")).await.unwrap()).await;
    assert!(code == "configuration" && text.contains("Provider is not locked"), "{code}: {text}");
}

#[tokio::test]
async fn an_unpacked_folder_is_a_source_too() {
    let registered = Registered::new();
    let root = registered.scene.folder.path().join("plugins");
    let folder = root.join(format!("{}/1.0.0/{}", registered.provider, registered.platform));
    std::fs::create_dir_all(folder.join("docs")).unwrap();
    std::fs::write(folder.join("terraform-provider-x_v1.0.0"), "from a folder").unwrap();
    std::fs::write(folder.join("docs/LICENSE"), "text").unwrap();
    registered.allow("acme/*", &format!("mirror = 'file://{}'", root.display()));
    let lock = registered.lock(PackageHash::of_directory(&folder).unwrap().as_str());
    registered.scene.plan(&registered.fetched("r1", Mode::Deploy, Some(&lock)).await).await;
    assert_eq!(registered.unpacked("1.0.0").as_deref(), Some("from a folder"));
    assert_eq!(registered.registry.site.take_visits(), []);
}

#[test]
fn a_source_names_its_providers_in_full_and_is_reached_securely() {
    for (entry, problem) in [
        ("include = []", "`include` is empty"),
        ("include = ['hashicorp/*']", "HOST/NAMESPACE/TYPE"),
        ("include = ['*/*/*']\nmirror = 'http://mirror.example/'", "https://"),
        ("include = ['*/*/*']\nmirror = 'file://relative'", "absolute path"),
    ] {
        let parsed =
            run_model::deployment::Deployment::parse(&format!("[[provider_sources]]\n{entry}"));
        assert!(parsed.unwrap_err().to_string().contains(problem), "{entry}");
    }
}

#[tokio::test]
async fn an_archive_with_directory_entries_matches_the_checksum_of_its_files() {
    let registered = Registered::new();
    let folder = tempfile::tempdir().unwrap();
    let name = "terraform-provider-x_v1.0.0";
    let options = zip::write::SimpleFileOptions::default();
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    zip.add_directory("docs", options).unwrap();
    zip.start_file(name, options).unwrap();
    zip.write_all(b"a program").unwrap();
    let packages = [(registered.platform.clone(), zip.finish().unwrap().into_inner())];
    registered.registry.publish_packages(&release("1.0.0"), &packages);
    std::fs::write(folder.path().join(name), "a program").unwrap();
    let lock = registered.lock(PackageHash::of_directory(folder.path()).unwrap().as_str());
    registered.fetched("r1", Mode::Deploy, Some(&lock)).await;
    assert_eq!(registered.mirrored().await, [registered.key("1.0.0")]);
}

#[tokio::test]
async fn a_locked_version_that_the_configuration_does_not_allow_is_refused() {
    let registered = Registered::new();
    let lock = registered.true_lock().replace("1.0.0", "2.0.0");
    let (_, text) =
        registered.failure(registered.fetch("r1", Mode::Deploy, Some(&lock)).await.unwrap()).await;
    assert!(text.contains("version 2.0.0, which it does not allow"), "{text}");
}
