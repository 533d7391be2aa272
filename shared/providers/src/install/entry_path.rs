//! The paths that an archive's entries have once they are unpacked.

/// The name of the file. Terraform uses the bytes as they are, and many programs write UTF-8
/// without declaring it.
pub(super) fn file_name(name: &[u8], declared: &str) -> String {
    str::from_utf8(name).unwrap_or(declared).to_owned()
}

/// The path without `.` and `..`, or `None` if it leads out of the package.
pub(super) fn enclosed_path(name: &str) -> Option<String> {
    if name.is_empty() || name.starts_with('/') || name.contains(['\\', '\0']) {
        return None;
    }
    let mut parts = Vec::new();
    for part in name.split('/') {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().checked_sub(1)?),
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}
