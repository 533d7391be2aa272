use rustix::fs::fsync;
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use values::{Type, Value};

/// The name of the call log in the folder.
pub const CALLS: &str = "calls.log";

/// The folder that holds the provider's simulated remote objects.
#[derive(Clone, Debug)]
pub struct World {
    folder: PathBuf,
}

/// One line of the call log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LoggedCall {
    /// `plan`, `create`, `update`, `delete`, `read`, `configure`, ...
    pub call: String,
    /// Resource type or data source.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub ty: Option<String>,
    /// The object's name, or else its id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<String>,
    /// `started`, `finished` or `failed`.
    pub phase: String,
    /// The value of the write-only attribute, logged at the end of the change that received it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// The module name from `provider_meta`, logged at the end of the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub module: Option<String>,
    /// The provider process that handled the call.
    pub pid: u32,
}

/// Keeps the responses for one thing waiting until it is dropped.
#[derive(Debug)]
pub struct Hold(PathBuf);

impl Drop for Hold {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

impl World {
    /// Opens the folder, and creates it if necessary.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn open(folder: impl Into<PathBuf>) -> io::Result<World> {
        let folder = folder.into();
        std::fs::create_dir_all(&folder)?;
        Ok(World { folder })
    }

    /// The file of an object.
    pub fn file(&self, ty: &str, id: &str) -> PathBuf {
        self.folder.join(ty).join(format!("{id}.json"))
    }

    /// Writes an object atomically.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write(&self, ty: &str, id: &str, object: &Value, object_type: &Type) -> io::Result<()> {
        let json = values::json::to_json(object, object_type).map_err(io::Error::other)?;
        let file = self.file(ty, id);
        std::fs::create_dir_all(file.parent().unwrap_or(&self.folder))?;
        let temporary = file.with_extension(format!("tmp{}", std::process::id()));
        let mut out = File::create(&temporary)?;
        out.write_all(json.as_bytes())?;
        fsync(&out)?;
        std::fs::rename(temporary, file)
    }

    /// Reads an object. `None` if it does not exist.
    ///
    /// # Errors
    /// If it cannot be read, or does not match the type.
    pub fn read(&self, ty: &str, id: &str, object_type: &Type) -> io::Result<Option<Value>> {
        match std::fs::read(self.file(ty, id)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(e),
            Ok(json) => {
                values::json::from_json(&json, object_type).map(Some).map_err(io::Error::other)
            }
        }
    }

    /// The object ID for a request token. The first ID that is stored for a token is kept.
    ///
    /// # Errors
    /// If the token cannot be stored.
    pub fn id_of_token(&self, token: &str, new: &str) -> io::Result<String> {
        let file = self.folder.join("tokens").join(token);
        std::fs::create_dir_all(file.parent().unwrap_or(&self.folder))?;
        match OpenOptions::new().write(true).create_new(true).open(&file) {
            Ok(mut out) => {
                out.write_all(new.as_bytes())?;
                fsync(&out)?;
                Ok(new.to_owned())
            }
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => std::fs::read_to_string(file),
            Err(e) => Err(e),
        }
    }

    /// The object ID for a request token. `None` if the token was never used.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn id_with_token(&self, token: &str) -> io::Result<Option<String>> {
        match std::fs::read_to_string(self.folder.join("tokens").join(token)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            id => id.map(Some),
        }
    }

    /// Records that an object becomes ready after this delay.
    ///
    /// # Errors
    /// If that cannot be written.
    pub fn ripen(&self, id: &str, after: Duration) -> io::Result<()> {
        let file = self.folder.join("ripe").join(id);
        std::fs::create_dir_all(file.parent().unwrap_or(&self.folder))?;
        std::fs::write(file, (since_the_epoch() + after).as_millis().to_string())
    }

    /// The time until an object is ready.
    ///
    /// # Errors
    /// If that cannot be read.
    pub fn until_ripe(&self, id: &str) -> io::Result<Duration> {
        match std::fs::read_to_string(self.folder.join("ripe").join(id)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(Duration::ZERO),
            ripe => {
                let ripe = ripe?.parse().map(Duration::from_millis).map_err(io::Error::other)?;
                Ok(ripe.saturating_sub(since_the_epoch()))
            }
        }
    }

    /// Makes creates and updates of the thing with this name wait after they have changed it.
    ///
    /// # Errors
    /// If the marker file cannot be written.
    pub fn hold(&self, name: &str) -> io::Result<Hold> {
        let marker = self.hold_marker(name);
        std::fs::write(&marker, "")?;
        Ok(Hold(marker))
    }

    pub(crate) fn is_held(&self, name: &str) -> bool {
        self.hold_marker(name).exists()
    }

    fn hold_marker(&self, name: &str) -> PathBuf {
        self.folder.join(format!("held-{name}"))
    }

    /// Removes an object, if it exists.
    ///
    /// # Errors
    /// If it cannot be removed.
    pub fn remove(&self, ty: &str, id: &str) -> io::Result<()> {
        match std::fs::remove_file(self.file(ty, id)) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
            _ => Ok(()),
        }
    }

    /// The sorted IDs of all objects of a type.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn ids(&self, ty: &str) -> io::Result<Vec<String>> {
        let entries = match std::fs::read_dir(self.folder.join(ty)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut ids = Vec::new();
        for entry in entries {
            let path = entry?.path();
            if path.extension().is_some_and(|e| e == "json") {
                ids.extend(path.file_stem().map(|stem| stem.to_string_lossy().into_owned()));
            }
        }
        ids.sort();
        Ok(ids)
    }

    /// Appends to the call log.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn log(&self, call: &LoggedCall) -> io::Result<()> {
        let mut line = serde_json::to_vec(call)?;
        line.push(b'\n');
        let path = self.folder.join(CALLS);
        let mut log = OpenOptions::new().append(true).create(true).open(path)?;
        // One write, so that lines of several processes do not mix.
        log.write_all(&line)?;
        fsync(&log)?;
        Ok(())
    }

    /// All logged calls.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn calls(&self) -> io::Result<Vec<LoggedCall>> {
        let text = match std::fs::read_to_string(self.folder.join(CALLS)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            text => text?,
        };
        // Another process may be in the middle of the last line.
        let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        lines.map(|l| serde_json::from_str(l).map_err(io::Error::other)).collect()
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }
}

fn since_the_epoch() -> Duration {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}
