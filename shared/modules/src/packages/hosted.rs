//! Downloads the archives that a module registry serves itself, as OpenTofu's protocol allows.

use super::{ArchiveFormat, MAX_ARCHIVE_BYTES, PackageSources, write_archive};
use crate::address::PackageUrl;
use crate::error::PackageError;
use crate::folder::LeftOut;
use crate::http;
use providers::services::HostName;
use std::path::Path;

/// The first bytes of each format. Such an archive's address need not have a file extension.
const SIGNATURES: [(&[u8], ArchiveFormat); 4] = [
    (b"PK", ArchiveFormat::Zip),
    (b"\x1f\x8b", ArchiveFormat::TarGz),
    (b"\xfd7zXZ\0", ArchiveFormat::TarXz),
    (b"BZ", ArchiveFormat::TarBz2),
];

impl PackageSources<'_> {
    /// Downloads and unpacks the archive at `address`, with the token of `token_host`, if any.
    /// The client does not send a token on to another origin after a redirect.
    pub(super) async fn fetch_hosted(
        &self,
        address: &str,
        token_host: Option<&HostName>,
        to: &Path,
    ) -> Result<LeftOut, PackageError> {
        let url = PackageUrl::parse(address)?;
        let token = match token_host {
            Some(host) => {
                let token = self.clients.services()?.bearer(host).await;
                token.map_err(|error| PackageError::Clients(error.to_string()))?
            }
            None => None,
        };
        let https = self.clients.https();
        let archive =
            http::get_with_token(&*https, &self.netrc, &url, token, MAX_ARCHIVE_BYTES).await?;
        let known = SIGNATURES.iter().find(|(signature, _)| archive.starts_with(signature));
        let (_, format) = known.ok_or(PackageError::NotAnArchive)?;
        write_archive(*format, &archive, self.bounds, to)
    }
}
