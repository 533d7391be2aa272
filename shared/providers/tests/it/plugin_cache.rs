//! The cache that working directories share.

use crate::network::{Fixture, LINUX, release};
use providers::install::TrustedHashSources;
use providers::install::{InstallError, Locks};
use std::path::PathBuf;
use test_servers::package;

impl Fixture {
    fn cached() -> Fixture {
        let mut fixture = Fixture::new();
        let cache = fixture.root.path().join("cache");
        std::fs::create_dir(&cache).unwrap();
        fixture.installer.config.plugin_cache_dir = Some(cache);
        fixture
    }
    fn another_directory(&mut self) {
        let name = format!("another-{}", self.installer.directory.display().to_string().len());
        self.installer.directory = self.root.path().join(name);
    }
    fn cached_package(&self, version: &str) -> PathBuf {
        let cache = self.installer.config.plugin_cache_dir.as_ref().unwrap();
        cache.join(format!("{}/acme/x/{version}/{LINUX}", self.registry.site.host()))
    }
}

#[tokio::test]
async fn a_locked_package_is_fetched_once_for_all() {
    let mut fixture = Fixture::cached();
    fixture.registry.publish(&release("x", "1.0.0"));
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.events, ["self-signed"]);
    assert_eq!(locks.0[&fixture.provider("x")].hashes.len(), 3, "as without a cache");
    let program = fixture.packages(&locks).verified(&fixture.provider("x")).unwrap().program;
    let directory = program.parent().unwrap();
    assert_eq!(
        directory.read_link().unwrap(),
        fixture.cached_package("1.0.0").canonicalize().unwrap()
    );

    fixture.another_directory();
    fixture.registry.site.take_visits();
    assert_eq!(fixture.install(&[("x", "")], &locks).await.unwrap(), locks);
    assert_eq!(fixture.events, ["from cache"]);
    assert!(fixture.registry.site.take_visits().is_empty(), "nobody was asked");
    assert_eq!(fixture.program(&locks, "x"), "x 1.0.0 linux_amd64");
}

#[tokio::test]
async fn what_no_lock_file_knows_is_fetched_unless_that_may_break_it() {
    let mut fixture = Fixture::cached();
    fixture.registry.publish(&release("x", "1.0.0"));
    let full = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    fixture.another_directory();
    assert_eq!(fixture.install(&[("x", "")], &Locks::default()).await.unwrap(), full);
    assert_eq!(fixture.events, ["self-signed"]);
    fixture.another_directory();
    fixture.installer.config.plugin_cache_may_break_dependency_lock_file = true;
    let partial = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    assert_eq!(fixture.events, ["from cache", "incomplete"]);
    assert_eq!(partial.0[&fixture.provider("x")].hashes.len(), 1);
}

#[tokio::test]
async fn a_spoilt_cache_is_mended() {
    let mut fixture = Fixture::cached();
    fixture.registry.publish(&release("x", "1.0.0"));
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    let program = fixture.cached_package("1.0.0").join("terraform-provider-x_v1.0.0");
    std::fs::write(&program, "spoilt").unwrap();
    fixture.another_directory();
    assert_eq!(fixture.install(&[("x", "")], &locks).await.unwrap(), locks);
    assert_eq!(fixture.events, ["self-signed"]);
    assert_eq!(fixture.program(&locks, "x"), "x 1.0.0 linux_amd64");
}

#[tokio::test]
async fn a_package_that_is_not_the_locked_one_takes_nothing_from_others() {
    let mut fixture = Fixture::cached();
    let x = release("x", "1.0.0");
    fixture.registry.publish(&x);
    let locks = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    let theirs = package("x", "1.0.0", "replaced");
    fixture.registry.publish_packages(&x, &[(LINUX.to_owned(), theirs)]);
    // Another working directory has locked the replaced package.
    fixture.another_directory();
    fixture.installer.config.plugin_cache_dir = None;
    let replaced = fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    fixture.installer.config.plugin_cache_dir = Some(fixture.root.path().join("cache"));
    fixture.registry.publish(&x);
    fixture.another_directory();
    let error = fixture.install(&[("x", "")], &replaced).await.unwrap_err().remove(0);
    assert!(matches!(error, InstallError::ChecksumMismatch { .. }), "{error}");
    fixture.another_directory();
    assert_eq!(fixture.install(&[("x", "")], &locks).await.unwrap(), locks);
    assert_eq!(fixture.events, ["from cache"]);
}

#[tokio::test]
async fn many_at_once_share_one_cache() {
    let fixture = Fixture::cached();
    fixture.registry.publish(&release("x", "1.0.0"));
    let provider = fixture.provider("x");
    let requirements = [(provider.clone(), "".parse().unwrap())].into();
    let requirements = &requirements;
    let nothing = &Locks::default();
    let installs = (0..8).map(|number| {
        let mut installer = fixture.installer.clone();
        installer.directory = fixture.root.path().join(format!("directory{number}"));
        async move {
            let mode = providers::install::InstallMode::Locked;
            let trusted = &TrustedHashSources::default();
            let request =
                providers::install::InstallRequest { requirements, locks: nothing, mode, trusted };
            let observer = &mut |_: providers::install::InstallEvent<'_>| {};
            installer.install(request, observer).await.unwrap();
            installer.directory
        }
    });
    let directories = join(installs.collect()).await;
    for directory in directories {
        let program = directory
            .join(format!("{}/acme/x/1.0.0/{LINUX}", fixture.registry.site.host()))
            .join("terraform-provider-x_v1.0.0");
        assert_eq!(std::fs::read_to_string(program).unwrap(), "x 1.0.0 linux_amd64");
    }
}

/// Runs the futures concurrently on one thread.
async fn join<T>(futures: Vec<impl Future<Output = T>>) -> Vec<T> {
    let mut waiting: Vec<_> = futures.into_iter().map(|future| (Box::pin(future), None)).collect();
    std::future::poll_fn(|context| {
        for (future, result) in &mut waiting {
            if result.is_none()
                && let std::task::Poll::Ready(value) = future.as_mut().poll(context)
            {
                *result = Some(value);
            }
        }
        if waiting.iter().all(|(_, result)| result.is_some()) {
            std::task::Poll::Ready(())
        } else {
            std::task::Poll::Pending
        }
    })
    .await;
    waiting.into_iter().filter_map(|(_, result)| result).collect()
}

#[tokio::test]
async fn a_cache_that_is_not_there_is_made_or_named() {
    let mut fixture = Fixture::new();
    fixture.registry.publish(&release("x", "1.0.0"));
    fixture.installer.config.plugin_cache_dir = Some("/dev/null/cache".into());
    let error = fixture.refusal(&[("x", "")]).await;
    assert!(matches!(error, InstallError::NoCache { .. }), "{error}");
    fixture.installer.config.plugin_cache_dir = Some(fixture.root.path().join("new/cache"));
    fixture.install(&[("x", "")], &Locks::default()).await.unwrap();
    assert!(fixture.cached_package("1.0.0").is_dir());
}
