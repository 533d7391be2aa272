use providers::install::TrustedHashSources;
use providers::install::{
    CliConfig, InstallError, InstallEvent, InstallMode, InstallRequest, InstallationKind,
    InstallationMethod, Installer, Locks, PackageError, PackageHash, PackageLimits, Platform,
    ProviderPackages, SourceError, VersionConstraints,
};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use tempfile::TempDir;
use values::address::ProviderAddress;

struct Fixture {
    root: TempDir,
    installer: Installer,
}

impl Fixture {
    fn new() -> Fixture {
        let root = tempfile::tempdir().unwrap();
        let mirror = InstallationMethod {
            kind: InstallationKind::FilesystemMirror(root.path().join("mirror")),
            include: vec![],
            exclude: vec![],
        };
        let installer = Installer {
            config: CliConfig { installation: Some(vec![mirror]), ..CliConfig::default() },
            implied_mirrors: vec![],
            directory: root.path().join("providers"),
            platform: Platform::current(),
            network: None,
            limits: PackageLimits::default(),
        };
        Fixture { root, installer }
    }
    fn directory(&self, ty: &str) -> std::path::PathBuf {
        self.root.path().join("mirror/registry.terraform.io/hashicorp").join(ty)
    }
    fn unpacked(&self, ty: &str, version: &str, content: &str) {
        let directory = self.directory(ty).join(version).join(self.installer.platform.to_string());
        std::fs::create_dir_all(&directory).unwrap();
        let program = directory.join(format!("terraform-provider-{ty}_v{version}"));
        std::fs::write(program, content).unwrap();
    }
    fn packed(&self, ty: &str, version: &str, content: &str) {
        std::fs::create_dir_all(self.directory(ty)).unwrap();
        let platform = &self.installer.platform;
        let name = format!("terraform-provider-{ty}_{version}_{platform}.zip");
        let file = std::fs::File::create(self.directory(ty).join(name)).unwrap();
        let mut zip = zip::ZipWriter::new(file);
        let options = zip::write::SimpleFileOptions::default().unix_permissions(0o755);
        zip.start_file(format!("terraform-provider-{ty}_v{version}"), options).unwrap();
        zip.write_all(content.as_bytes()).unwrap();
        zip.finish().unwrap();
    }
    async fn install(
        &self,
        required: &[(&str, &str)],
        locks: &Locks,
        upgrade: bool,
    ) -> Result<Locks, Vec<InstallError>> {
        let requirements: BTreeMap<ProviderAddress, VersionConstraints> = required
            .iter()
            .map(|(ty, constraint)| (ProviderAddress::implied(ty), constraint.parse().unwrap()))
            .collect();
        let mode = if upgrade { InstallMode::Upgrade } else { InstallMode::Locked };
        let trusted = &TrustedHashSources::default();
        let request = InstallRequest { requirements: &requirements, locks, mode, trusted };
        self.installer.install(request, &mut |_: InstallEvent<'_>| {}).await
    }
    fn packages(&self, locks: Locks) -> ProviderPackages {
        ProviderPackages {
            directory: self.installer.directory.clone(),
            platform: self.installer.platform.clone(),
            locks,
            dev_overrides: self.installer.config.dev_overrides.clone(),
            running: BTreeMap::new(),
        }
    }
}

fn content(program: &Path) -> String {
    std::fs::read_to_string(program).unwrap()
}

#[tokio::test]
async fn the_newest_version_that_will_do_is_locked_and_found_again() {
    let fixture = Fixture::new();
    fixture.unpacked("a", "1.0.0", "one");
    fixture.unpacked("a", "1.5.0", "one and a half");
    fixture.unpacked("a", "2.0.0", "two");
    fixture.packed("b", "3.0.0", "packed");
    let locks = fixture
        .install(&[("a", "~> 1.0"), ("b", ""), ("terraform", "")], &Locks::default(), false)
        .await
        .unwrap();
    let a = ProviderAddress::implied("a");
    assert_eq!(locks.0.len(), 2, "what is built in is not locked");
    assert_eq!(locks.0[&a].version.to_string(), "1.5.0");
    assert_eq!(locks.0[&a].constraints.to_string(), "~> 1.0");
    let packages = fixture.packages(locks.clone());
    assert_eq!(content(&packages.verified(&a).unwrap().program), "one and a half");
    let b = packages.verified(&ProviderAddress::implied("b")).unwrap();
    assert_eq!(content(&b.program), "packed");

    // A newer version is ignored until an upgrade is requested.
    fixture.unpacked("a", "1.6.0", "newer");
    let again = fixture.install(&[("a", "~> 1.0"), ("b", "")], &locks, false).await.unwrap();
    assert_eq!(again, locks);
    let upgraded = fixture.install(&[("a", "~> 1.0"), ("b", "")], &locks, true).await.unwrap();
    assert_eq!(upgraded.0[&a].version.to_string(), "1.6.0");
}

#[tokio::test]
async fn a_fresh_checkout_gets_what_is_locked() {
    let fixture = Fixture::new();
    fixture.unpacked("a", "1.0.0", "one");
    let locks = fixture.install(&[("a", "")], &Locks::default(), false).await.unwrap();
    std::fs::remove_dir_all(&fixture.installer.directory).unwrap();
    fixture.unpacked("a", "2.0.0", "two");
    assert_eq!(fixture.install(&[("a", "")], &locks, false).await.unwrap(), locks);
    let a = ProviderAddress::implied("a");
    assert_eq!(content(&fixture.packages(locks).verified(&a).unwrap().program), "one");
}

#[tokio::test]
async fn a_changed_package_is_neither_installed_nor_run() {
    let fixture = Fixture::new();
    fixture.unpacked("a", "1.0.0", "one");
    let locks = fixture.install(&[("a", "")], &Locks::default(), false).await.unwrap();
    fixture.unpacked("a", "1.0.0", "changed");
    let a = ProviderAddress::implied("a");
    assert!(matches!(
        fixture.packages(locks.clone()).verified(&a),
        Err(PackageError::ChecksumMismatch { .. })
    ));
    let errors = fixture.install(&[("a", "")], &locks, false).await.unwrap_err();
    assert!(matches!(&errors[..], [InstallError::ChecksumMismatch { .. }]), "{errors:?}");
    assert!(matches!(fixture.packages(locks).verified(&a), Err(PackageError::NotInstalled)));
}

#[tokio::test]
async fn what_cannot_be_installed_is_said() {
    let fixture = Fixture::new();
    fixture.unpacked("a", "1.0.0", "one");
    let errors = fixture
        .install(&[("a", "> 1.0"), ("b", ""), ("terraform", "1.0")], &Locks::default(), false)
        .await;
    let errors: Vec<String> = errors.unwrap_err().iter().map(ToString::to_string).collect();
    assert_eq!(errors.len(), 3);
    assert!(errors.iter().any(|e| e.contains("available versions: 1.0.0")), "{errors:?}");
    assert!(errors.iter().any(|e| e.contains("not found in any of the search")), "{errors:?}");
    assert!(errors.iter().any(|e| e.contains("built-in")), "{errors:?}");
    let locks = fixture.install(&[("a", "")], &Locks::default(), false).await.unwrap();
    let errors = fixture.install(&[("a", "> 1.0")], &locks, false).await.unwrap_err();
    assert!(matches!(&errors[..], [InstallError::LockedOut { .. }]), "{errors:?}");
}

#[tokio::test]
async fn a_way_that_is_not_supported_is_named() {
    let mut fixture = Fixture::new();
    fixture.installer.config.installation = None;
    let errors = fixture.install(&[("a", "")], &Locks::default(), false).await.unwrap_err();
    let [InstallError::Source { reason, .. }] = &errors[..] else { panic!("{errors:?}") };
    assert!(matches!(**reason, SourceError::NoNetwork { .. }), "{reason}");
}

#[tokio::test]
async fn a_provider_under_development_needs_no_lock() {
    let mut fixture = Fixture::new();
    fixture.unpacked("a", "0.0.1", "mine");
    let a = ProviderAddress::implied("a");
    let directory =
        fixture.directory("a").join("0.0.1").join(fixture.installer.platform.to_string());
    fixture.installer.config.dev_overrides.insert(a.clone(), directory);
    let locks = fixture.install(&[("a", "> 5.0")], &Locks::default(), false).await.unwrap();
    assert_eq!(locks, Locks::default());
    let package = fixture.packages(locks).verified(&a).unwrap();
    assert_eq!(content(&package.program), "mine");
    assert_eq!(package.verified, None);
}

#[tokio::test]
async fn a_version_for_another_platform_alone_is_not_passed_over() {
    let fixture = Fixture::new();
    fixture.unpacked("a", "1.0.0", "one");
    let elsewhere = fixture.directory("a").join("2.0.0/plan9_mips");
    std::fs::create_dir_all(elsewhere).unwrap();
    let errors = fixture.install(&[("a", "")], &Locks::default(), false).await.unwrap_err();
    assert!(matches!(&errors[..], [InstallError::UnsupportedPlatform { .. }]), "{errors:?}");
    let older = fixture.install(&[("a", "< 2.0")], &Locks::default(), false).await;
    assert!(older.is_ok(), "{older:?}");
}

#[tokio::test]
async fn what_an_implied_mirror_has_is_not_looked_for_in_a_registry() {
    let mut fixture = Fixture::new();
    fixture.unpacked("a", "1.0.0", "one");
    fixture.installer.config.installation = None;
    fixture.installer.implied_mirrors = vec![fixture.root.path().join("mirror")];
    assert!(fixture.install(&[("a", "")], &Locks::default(), false).await.is_ok());
    let errors = fixture.install(&[("a", "> 1.0")], &Locks::default(), false).await.unwrap_err();
    assert!(matches!(&errors[..], [InstallError::NoVersion { .. }]), "{errors:?}");
}

#[tokio::test]
async fn a_mirror_that_is_the_cache_too_keeps_its_package() {
    let mut fixture = Fixture::new();
    fixture.unpacked("x", "1.0.0", "program");
    fixture.installer.config.plugin_cache_dir = Some(fixture.root.path().join("mirror"));
    let locks = fixture.install(&[("x", "")], &Locks::default(), false).await.unwrap();
    fixture.packages(locks).verified(&ProviderAddress::implied("x")).unwrap();
}

#[tokio::test]
async fn folders_of_a_mirror_may_be_spelled_as_people_do() {
    let fixture = Fixture::new();
    fixture.unpacked("x", "1.2", "program");
    std::fs::rename(fixture.directory("x"), fixture.directory("X")).unwrap();
    fixture.install(&[("x", "1.2.0")], &Locks::default(), false).await.unwrap();
}

#[tokio::test]
async fn a_mirror_that_is_not_there_is_not_passed_over() {
    let errors = Fixture::new().install(&[("x", "")], &Locks::default(), false).await.unwrap_err();
    assert!(matches!(&errors[0], InstallError::Source { .. }), "{errors:?}");
}

#[tokio::test]
async fn entries_for_folders_count_in_the_checksum_of_an_archive() {
    let fixture = Fixture::new();
    fixture.packed("x", "1.0.0", "program");
    let archive =
        std::fs::read_dir(fixture.directory("x")).unwrap().next().unwrap().unwrap().path();
    let file = std::fs::File::options().read(true).write(true).open(&archive).unwrap();
    let mut zip = zip::ZipWriter::new_append(file).unwrap();
    zip.add_directory("docs", zip::write::SimpleFileOptions::default()).unwrap();
    zip.finish().unwrap();
    let mut locks = fixture.install(&[("x", "")], &Locks::default(), false).await.unwrap();
    let lock = locks.0.values_mut().next().unwrap();
    let packed = PackageHash::of_archive(&archive).unwrap();
    assert!(!lock.hashes.contains(&packed));
    lock.hashes = [packed].into();
    fixture.install(&[("x", "")], &locks, false).await.unwrap();
}
