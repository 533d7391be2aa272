//! Unpacking a source archive over an earlier one, which providers may have changed.

use modules::bundle::BundleFiles;
use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// A mode and, for a file, its number of links and its content.
type Entry = (u32, Option<(u64, String)>);

fn listing(root: &Path) -> BTreeMap<PathBuf, Entry> {
    let mut found = BTreeMap::new();
    let mut unread = vec![root.to_owned()];
    while let Some(path) = unread.pop() {
        let metadata = path.symlink_metadata().unwrap();
        if metadata.is_dir() {
            unread.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        }
        let file =
            metadata.is_file().then(|| (metadata.nlink(), fs::read_to_string(&path).unwrap()));
        found.insert(path.strip_prefix(root).unwrap().to_owned(), (metadata.mode(), file));
    }
    found
}

#[test]
fn the_number_of_files_written_does_not_grow_with_the_repository() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("bundle");
    let paths: Vec<String> = (0..300).map(|number| format!("estate-{number}/main.tf")).collect();
    let commit = |first: &'static str| -> BundleFiles {
        let content = |path: &String| if *path == paths[0] { first } else { "other" };
        paths.iter().map(|path| (path.clone(), content(path))).collect()
    };
    commit("old").replace(&root).unwrap();
    let open: Vec<File> = paths.iter().map(|path| File::open(root.join(path)).unwrap()).collect();
    for file in &open {
        file.set_modified(UNIX_EPOCH).unwrap();
    }
    commit("new").replace(&root).unwrap();
    let written = paths.iter().zip(&open).filter(|(_, file)| file.metadata().unwrap().nlink() == 0);
    assert_eq!(written.map(|(path, _)| path).collect::<Vec<_>>(), [&paths[0]]);
    assert!(paths.iter().all(|path| root.join(path).metadata().unwrap().mtime() > 0));
}

#[test]
fn no_change_to_the_folder_survives() {
    let folder = tempfile::tempdir().unwrap();
    let [root, fresh, outside] =
        ["bundle", "fresh", "outside"].map(|name| folder.path().join(name));
    let files: BundleFiles = [("a/main.tf", "same"), ("a/b/main.tf", "same")].into_iter().collect();
    files.write_to(&fresh).unwrap();
    files.write_to(&outside).unwrap();
    let link = |path: &str| {
        let full_path: PathBuf = root.join(path).components().collect();
        fs::remove_file(&full_path).or_else(|_| fs::remove_dir_all(&full_path)).unwrap();
        symlink(outside.join(path), full_path).unwrap();
    };
    let chmod = |path: &str| fs::set_permissions(root.join(path), Permissions::from_mode(0o711));
    let changes: [&dyn Fn(); 12] = [
        &|| fs::write(root.join("a/main.tf"), "SAME").unwrap(),
        &|| fs::write(root.join("a/override.tf"), "").unwrap(),
        &|| fs::write(root.join(".plumb-umask"), "").unwrap(),
        &|| fs::create_dir(root.join("a/main")).unwrap(),
        &|| fs::remove_file(root.join("a/b/main.tf")).unwrap(),
        &|| fs::hard_link(root.join("a/main.tf"), folder.path().join("second")).unwrap(),
        &|| chmod("a/main.tf").unwrap(),
        &|| chmod("a/b").unwrap(),
        &|| chmod("").unwrap(),
        &|| link("a/main.tf"),
        &|| link("a/b"),
        &|| link(""),
    ];
    files.replace(&root).unwrap();
    for (number, change) in changes.into_iter().enumerate() {
        change();
        files.replace(&root).unwrap();
        assert_eq!(listing(&root), listing(&fresh), "change {number}");
    }
    assert_eq!(listing(&outside), listing(&fresh));
}
