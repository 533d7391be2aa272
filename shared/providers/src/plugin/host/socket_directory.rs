//! The directory in which a plugin creates its Unix socket.

use std::ffi::OsString;
use std::path::Path;

/// Overrides `TMPDIR` for the socket only. Plugins built with go-plugin 1.5 or newer honour it.
const VARIABLE: &str = "PLUGIN_UNIX_SOCKET_DIR";
const FALLBACK: &str = "/tmp";

/// A socket's path has at most 103 bytes on macOS (107 on Linux), and go-plugin appends up to 17 to
/// the directory.
const MAX_PATH_LENGTH: usize = 86;

/// The likely reason why an older plugin exits at once if [`fallback`] applies.
pub(super) const HINT: &str = "The provider may have failed to create its socket in TMPDIR. Set \
     TMPDIR to an existing directory with a short absolute path, such as /tmp";

/// The variable to add to a plugin's environment if its `TMPDIR` cannot hold a socket.
pub(super) fn fallback(
    environment: &[(OsString, OsString)],
) -> Option<(&'static str, &'static str)> {
    let get = |name: &str| {
        let (_, value) = environment.iter().rfind(|(key, _)| key == name)?;
        (!value.is_empty()).then(|| Path::new(value))
    };
    let directory = get("TMPDIR")?;
    let usable = directory.is_absolute()
        && directory.as_os_str().len() <= MAX_PATH_LENGTH
        && directory.is_dir();
    (!usable && get(VARIABLE).is_none()).then_some((VARIABLE, FALLBACK))
}
