//! Files that a preparation or a provider writes while planning, such as the zip of an
//! `archive_file`. Later steps run on other machines and need them, so they are stored next to the
//! plan, which records their digest.

use crate::checkout::Checkout;
use crate::preparation_record::Preparation;
use crate::written_links::{WrittenLinks, remove_link_above};

use modules::bundle::{ArchiveLayout, Bounds, BundleFile, BundleFiles};
use run_model::artifact::ArtifactReference;
use run_model::deployment::is_inside;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::step::Step;
use run_store::artifact;
use std::path::Path;

/// The entry that holds the [`Preparation`]. It is never unpacked.
const PREPARATION: &str = "~preparation.json";

/// The files that are new or changed in the checkout, plus an entry that holds its [`Preparation`].
/// `None` if there is nothing to store.
pub(crate) async fn collect(
    step: &Step<'_>,
    checkout: &Checkout,
) -> Result<Option<BundleFiles>, StepError> {
    let archive = read(step, step.bundle_reference()?).await?;
    let (mut written, links) = find(&archive, &checkout.bundle.root)?;
    if written.iter().next().is_none()
        && links.is_empty()
        && checkout.preparation == Preparation::default()
    {
        return Ok(None);
    }
    let file =
        BundleFile { content: checkout.preparation.to_json(links)?.into(), executable: false };
    written.extend([(PREPARATION.to_owned(), file)]);
    let outside = checkout.preparation.outside.stored.iter().enumerate();
    written.extend(outside.map(|(index, file)| {
        (outside_entry(index), BundleFile { content: file.content.clone(), executable: false })
    }));
    Ok(Some(written))
}

/// Stores the files from [`collect`] next to the plan, and returns their digest.
pub(crate) async fn keep(
    step: &Step<'_>,
    written: &BundleFiles,
    plan_key: &str,
) -> Result<String, StepError> {
    Ok(artifact::put(&*step.stores.artifacts, &key(plan_key), written.to_archive()?).await?.digest)
}

/// Restores the files that [`keep`] stored with a plan into a fresh copy of the same source
/// archive.
pub(crate) async fn restore(
    step: &Step<'_>,
    bundle: &OpenBundle,
    plan_key: &str,
    digest: String,
) -> Result<Preparation, StepError> {
    let stored = read(step, &ArtifactReference { key: key(plan_key), digest }).await?;
    // A stored plan may have no `Preparation`.
    let (mut preparation, links) = stored
        .get(PREPARATION)
        .map(|file| Preparation::parse(&file.content))
        .transpose()?
        .unwrap_or_default();
    for (index, file) in preparation.outside.stored.iter_mut().enumerate() {
        let entry = stored.get(&outside_entry(index)).ok_or(StepError::Mismatched)?;
        file.content = entry.content.clone();
    }

    let files = stored.iter().filter(|(path, _)| !path.starts_with(PREPARATION));
    let mut written = BundleFiles::default();
    written.extend(files.map(|(path, file)| (path.to_owned(), file.clone())));
    change(&bundle.root, &preparation.removed, &written, &links)?;
    Ok(preparation)
}

/// Unpacks a prepared checkout again, as later steps will: links that leave it become copies,
/// modes are normalized and empty directories vanish. A zip of it would otherwise differ between
/// plan and apply. Returns the files that the preparation deleted.
pub(crate) async fn settle(step: &Step<'_>, bundle: &OpenBundle) -> Result<Vec<String>, StepError> {
    let archive = read(step, step.bundle_reference()?).await?;
    let root = &bundle.root;
    let (written, links) = find(&archive, root)?;
    let is_gone =
        |path: &&str| !root.join(path).symlink_metadata().is_ok_and(|metadata| !metadata.is_dir());
    let removed: Vec<String> = archive
        .iter()
        .map(|(path, _)| path)
        .chain(archive.links().keys().map(String::as_str))
        .filter(is_gone)
        .map(str::to_owned)
        .collect();
    archive.replace(root)?;
    change(root, &removed, &written, &links)?;
    Ok(removed)
}

/// The files and links that were written since `archive` was unpacked.
fn find(archive: &BundleFiles, root: &Path) -> Result<(BundleFiles, WrittenLinks), StepError> {
    let links = WrittenLinks::find(archive, root).map_err(link_error)?;
    let files = archive.changed_except(root, &|path| links.contains(path))?;
    Ok((files, links))
}

fn change(
    root: &Path,
    removed: &[String],
    written: &BundleFiles,
    links: &WrittenLinks,
) -> Result<(), StepError> {
    for path in removed.iter().map(Path::new) {
        if !is_inside(path) {
            return Err(StepError::Mismatched);
        }
        std::fs::remove_file(root.join(path))
            .map_err(|source| StepError::Machine { what: "a file that was deleted", source })?;
        let mut folders = path.ancestors().skip(1).filter(|folder| !folder.as_os_str().is_empty());
        // Stops at the first directory that is not empty.
        #[expect(clippy::let_underscore_must_use, reason = "a directory is not empty")]
        let _ = folders.try_for_each(|folder| std::fs::remove_dir(root.join(folder)));
    }
    for (path, _) in written.iter() {
        remove_link_above(root, Path::new(path)).map_err(link_error)?;
    }
    written.write_over(root)?;
    links.create(root).map_err(link_error)
}

fn link_error(source: std::io::Error) -> StepError {
    StepError::Machine { what: "the checkout's symbolic links", source }
}

/// The entry with the content of one of the [`Preparation`]'s outside files.
fn outside_entry(index: usize) -> String {
    format!("{PREPARATION}.{index}")
}

fn key(plan_key: &str) -> String {
    format!("{plan_key}.files")
}

async fn read(step: &Step<'_>, reference: &ArtifactReference) -> Result<BundleFiles, StepError> {
    let archive = artifact::get(&*step.stores.artifacts, reference).await?;
    Ok(BundleFiles::from_archive(&*archive, ArchiveLayout::Stored, Bounds::default())?)
}
