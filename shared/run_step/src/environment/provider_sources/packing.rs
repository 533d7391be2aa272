//! Makes an archive of an unpacked provider, because a deployment's mirror holds only archives.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

/// Writes the files under `folder` to a zip that has the same `h1:` checksum as the folder.
pub(super) fn pack(folder: &Path, archive: &Path) -> io::Result<()> {
    archive.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    let mut zip = ZipWriter::new(BufWriter::new(File::create(archive)?));
    add(&mut zip, folder, "")?;
    zip.finish()?.flush()
}

fn add(zip: &mut ZipWriter<BufWriter<File>>, folder: &Path, prefix: &str) -> io::Result<()> {
    let mut entries = std::fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(std::fs::DirEntry::file_name);
    for entry in entries {
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            add(zip, &entry.path(), &format!("{name}/"))?;
            continue;
        }
        let mut file = File::open(entry.path())?;
        // Do not compress, because compressing a large provider takes longer than a plan.
        let options = SimpleFileOptions::default()
            .compression_method(CompressionMethod::Stored)
            .unix_permissions(file.metadata()?.permissions().mode());
        zip.start_file(name, options)?;
        io::copy(&mut file, zip)?;
    }
    Ok(())
}
