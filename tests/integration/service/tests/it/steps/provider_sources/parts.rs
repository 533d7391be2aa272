//! `fetch` stores large packages in parts, and other steps unpack those.

use super::{Registered, release};
use providers::install::PackageHash;
use records::{Key, PutMode};
use run_model::reference::{Mode, RunReference};
use run_store::keys;
use std::io::{Cursor, Write};
use std::os::unix::fs::PermissionsExt;
use test_servers::sha256;
use zip::CompressionMethod::{Deflated, Stored};
use zip::write::SimpleFileOptions;

const PROGRAM: &str = "terraform-provider-x_v1.0.0";

/// An archive whose program spans two parts, and shares each with other files.
fn large(word: &str) -> Vec<u8> {
    with_mode(word, 0o755)
}

fn with_mode(word: &str, program_mode: u32) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    zip.add_directory("docs", SimpleFileOptions::default()).unwrap();
    for (name, method, mode, content) in [
        ("docs/LICENSE", Deflated, 0o644, "text".repeat(1000)),
        ("empty", Stored, 0o644, String::new()),
        (PROGRAM, Stored, program_mode, word.repeat((9 << 20) / word.len())),
        ("last", Stored, 0o644, "the end".to_owned()),
    ] {
        let options = SimpleFileOptions::default().compression_method(method);
        zip.start_file(name, options.unix_permissions(mode)).unwrap();
        zip.write_all(content.as_bytes()).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

impl Registered {
    fn with_room() -> Registered {
        let mut registered = Registered::new();
        registered.scene.environment.package_room = 32 << 20;
        registered
    }

    /// Returns a lock file from another platform, which has only the archive's checksum.
    fn publish_large(&self, word: &str) -> String {
        let packages = [(self.platform.clone(), large(word))];
        self.registry.publish_packages(&release("1.0.0"), &packages);
        self.lock(&format!("zh:{}", sha256(&packages[0].1)))
    }

    async fn parts(&self) -> Vec<Key> {
        let keys = self.mirrored().await.into_iter().filter(|key| !key.ends_with(".zip"));
        keys.map(|key| Key::new(key).unwrap()).collect()
    }

    async fn overwrite(&self, key: &str, content: Vec<u8>) {
        let mirror = self.scene.environment.provider_mirror(Mode::Deploy).await.unwrap();
        mirror.put(&Key::new(key).unwrap(), content.into(), PutMode::Overwrite).await.unwrap();
    }

    /// The start of the program that an empty sandbox gets.
    async fn cold_program(&self, run: &RunReference) -> String {
        let _ = std::fs::remove_dir_all(self.scene.environment.package_root());
        self.scene.plan(run).await;
        self.unpacked("1.0.0").unwrap()[..5].to_owned()
    }

    async fn assert_refused(&self, run: &str, lock: &str) {
        let run = self.fetched(run, Mode::Deploy, Some(lock)).await;
        let (code, text) = self.failure(self.scene.plan(&run).await).await;
        assert!(
            code == "providers" && text.contains("has changed since it was verified"),
            "{text}"
        );
        assert_eq!(self.unpacked("1.0.0"), None);
    }
}

#[tokio::test]
async fn parts_give_the_files_of_the_archive_without_reading_its_content() {
    let registered = Registered::with_room();
    let lock = registered.publish_large("first");
    let run = registered.fetched("r1", Mode::Deploy, Some(&lock)).await;
    registered.overwrite(&registered.key("1.0.0"), large("other")).await;
    registered.scene.plan(&run).await;

    let archive = registered.scene.folder.path().join("archive.zip");
    std::fs::write(&archive, large("first")).unwrap();
    let folder = format!("packages/{}/1.0.0/{}", registered.provider, registered.platform);
    let folder = registered.scene.environment.package_root().join(folder);
    let hash = PackageHash::of_directory(&folder).unwrap();
    assert_eq!(hash, PackageHash::of_archive_files(&archive).unwrap());
    let is_program = |name| folder.join(name).metadata().unwrap().permissions().mode() & 0o100 != 0;
    assert_eq!([PROGRAM, "last"].map(is_program), [true, false]);

    let preview = registered.fetched("r2", Mode::Plan, Some(&registered.lock(hash.as_str()))).await;
    assert_eq!(registered.cold_program(&preview).await, "first");

    // This archive matches the same lock, but the parts are not a copy of it.
    registered.overwrite(&registered.key("1.0.0"), with_mode("first", 0o644)).await;
    registered
        .cold_program(
            &registered.fetched("r3", Mode::Deploy, Some(&registered.lock(hash.as_str()))).await,
        )
        .await;
    assert!(!is_program(PROGRAM));
}

#[tokio::test]
async fn a_changed_part_or_list_stops_the_step_until_the_parts_are_deleted() {
    let registered = Registered::with_room();
    let lock = registered.publish_large("first");
    registered.fetched("r", Mode::Deploy, Some(&lock)).await;
    let mirror = registered.scene.environment.provider_mirror(Mode::Deploy).await.unwrap();
    let [key] = &registered.parts().await[..] else { panic!("expected one object") };
    let flipped = |content: &[u8], at: usize| {
        let mut content = content.to_vec();
        content[at] ^= 1;
        content
    };

    let parts = mirror.get(key).await.unwrap().unwrap();
    let last = parts.len() - 1;
    let longer = [&parts[..], b"x"].concat();
    let changes = [flipped(&parts, 0), flipped(&parts, last), parts[..last].to_vec(), longer];
    for (number, changed) in changes.into_iter().enumerate() {
        registered.overwrite(key.as_str(), changed).await;
        registered.assert_refused(&format!("part{number}"), &lock).await;
    }
    registered.overwrite(key.as_str(), parts.to_vec()).await;

    let runs = registered.scene.environment.run_states().await.unwrap();
    let list_key = keys::part_list(key.as_str().rsplit('-').next().unwrap()).unwrap();
    let mut list = runs.store().get(&list_key).await.unwrap().unwrap();
    for at in (0..list.body.len()).step_by(150) {
        let changed = flipped(&list.body, at).into();
        list.version =
            runs.store().put_if_version(&list_key, changed, &list.version).await.unwrap();
        registered.assert_refused(&format!("list{at}"), &lock).await;
    }

    mirror.delete(key).await.unwrap();
    let run = registered.fetched("repaired", Mode::Deploy, Some(&lock)).await;
    assert_eq!(registered.parts().await, std::slice::from_ref(key));
    assert_eq!(registered.cold_program(&run).await, "first");

    // Lists expire with the other records of runs.
    let run = registered.fetched("expired", Mode::Deploy, Some(&lock)).await;
    let version = runs.store().get(&list_key).await.unwrap().unwrap().version;
    runs.store().delete(&list_key, &version).await.unwrap();
    assert_eq!(registered.cold_program(&run).await, "first");
}

#[tokio::test]
async fn parts_are_made_only_of_a_locked_archive_and_never_for_a_preview() {
    let registered = Registered::with_room();
    let lock = registered.publish_large("first");
    registered.overwrite(&registered.key("1.0.0"), large("other")).await;
    registered.fetched("r1", Mode::Deploy, Some(&lock)).await;
    let other_lock = registered.publish_large("other");
    let preview = registered.fetched("r2", Mode::Plan, Some(&other_lock)).await;
    assert_eq!(registered.cold_program(&preview).await, "other");
    assert_eq!(registered.parts().await, []);

    // An estate without a lock file accepts the other archive. Its parts still do not pass for the
    // first.
    registered.allow("other/*", "");
    registered.fetched("r3", Mode::Deploy, None).await;
    assert_eq!(registered.parts().await.len(), 1);
    let run = registered.fetched("r4", Mode::Deploy, Some(&lock)).await;
    let (_, text) = registered.failure(registered.scene.plan(&run).await).await;
    assert!(text.contains("lock file"), "{text}");
    assert_eq!(registered.unpacked("1.0.0"), None);

    registered.overwrite(&registered.key("1.0.0"), large("first")).await;
    let run = registered.fetched("r5", Mode::Deploy, Some(&lock)).await;
    assert_eq!(registered.cold_program(&run).await, "first");
}
