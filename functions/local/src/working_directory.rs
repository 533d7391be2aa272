//! The root module's directory, and the files that Plumbline keeps in it and in `.terraform`.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::terragrunt::WorkingCopy;
use crate::whole_file::{self, Readers};
use engine_model::environment::ProcessDirectories;
use engine_model::record_format::key::EstateName;
use language::Dialect;
use language::files::own::{BACKEND_NOTES, DIALECT_NOTE, STORE_NOTE};
use language::files::{Disk, FileSystem};
use language::module::{ModuleManifest, is_query_file};
use providers::install::{
    CliConfig, Installer, Locks, Network, PackageLimits, Platform, ProviderPackages,
};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::remedy::PLUMB;

pub(crate) use backends::resolver::DEFAULT_STORE as STORE;

/// The default state file of the `local` backend.
pub(crate) const STATE_FILE: &str = "terraform.tfstate";

/// The file in the data directory that names the selected workspace.
const WORKSPACE: &str = "environment";

/// Which program's `init` saved backend settings in the data directory.
pub(crate) enum BackendNote {
    /// `terraform init`, which saves all settings that it used.
    Terraform,
    /// `plumb init`, which saves the `-backend-config` settings separately for each estate.
    Plumb(EstateName),
}

/// The root module's directory.
pub(crate) struct WorkingDirectory {
    /// The path without symbolic links, which selects the project, the estate and the store.
    pub(crate) path: PathBuf,
    /// The path that expressions see, with the links through which the user entered it.
    pub(crate) entered_as: PathBuf,
    /// Set if this is the directory that the command runs in.
    pub(crate) process: Option<ProcessDirectories>,
    pub(crate) files: Arc<dyn FileSystem>,
    /// Set if this is a copy that Terragrunt has made.
    pub(crate) terragrunt: Option<WorkingCopy>,
    data: PathBuf,
    /// The data directory as the user gave it, possibly relative.
    data_name: PathBuf,
    home: Option<PathBuf>,
    implied_mirrors: Vec<PathBuf>,
}

fn unreadable(subject: &str, path: &Path, error: &io::Error) -> Failure {
    Failure::error(
        format!("Failed to read {subject}"),
        format!("The file {} could not be read: {error}.", path.display()),
    )
}

impl WorkingDirectory {
    /// Changes into `directory`, if one is given, and describes the working directory.
    /// `path.cwd` is `starting`, or else the working directory.
    ///
    /// # Errors
    /// If the directory cannot be entered.
    pub(crate) fn enter(
        directory: Option<&Path>,
        starting: Option<&Path>,
        environment: &ProcessEnvironment,
    ) -> Result<WorkingDirectory, Failure> {
        if let Some(directory) = directory {
            // As in Terraform, providers run in the root module's directory, which they inherit.
            std::env::set_current_dir(directory).map_err(|error| {
                Failure::error(
                    "Error handling -chdir option",
                    format!("Cannot switch to the directory {}: {error}.", directory.display()),
                )
            })?;
        }
        let path = std::env::current_dir().map_err(|error| {
            Failure::error(
                "Failed to determine the working directory",
                format!("The current directory is not accessible: {error}."),
            )
        })?;
        let home = environment.home();
        let mut implied_mirrors = vec![path.join("terraform.d/plugins")];
        implied_mirrors.extend(home.as_ref().map(|home| home.join(".terraform.d/plugins")));
        let data_home = environment
            .get("XDG_DATA_HOME")
            .map(PathBuf::from)
            .or_else(|| home.as_ref().map(|home| home.join(".local/share")));
        implied_mirrors.extend(data_home.map(|data| data.join("terraform/plugins")));
        let shared = environment.get("XDG_DATA_DIRS").unwrap_or("/usr/local/share:/usr/share");
        let shared = std::env::split_paths(shared).filter(|data| data.is_absolute());
        implied_mirrors.extend(shared.map(|data| data.join("terraform/plugins")));
        implied_mirrors.retain(|mirror| mirror.is_dir());
        let directories = ProcessDirectories {
            starting: environment.as_entered(starting.unwrap_or(&path)),
            resolved: path.clone(),
        };
        Ok(WorkingDirectory {
            entered_as: environment.as_entered(&path),
            process: Some(directories),
            files: Arc::new(Disk::without_own_files(&path)),
            terragrunt: WorkingCopy::detect(&path, environment),
            data: path.join(environment.get("TF_DATA_DIR").unwrap_or(".terraform")),
            data_name: environment.get("TF_DATA_DIR").unwrap_or(".terraform").into(),
            path,
            home,
            implied_mirrors,
        })
    }

    /// Another root module's directory, for reading what `init` has saved there.
    pub(crate) fn other(&self, path: PathBuf) -> WorkingDirectory {
        WorkingDirectory {
            files: Arc::new(Disk::new(path.clone())),
            entered_as: path.clone(),
            process: None,
            terragrunt: None,
            data: path.join(&self.data_name),
            data_name: self.data_name.clone(),
            path,
            home: self.home.clone(),
            implied_mirrors: Vec::new(),
        }
    }

    /// The workspace that was selected in this directory, if any.
    ///
    /// # Errors
    /// If its file cannot be read.
    pub(crate) fn selected_workspace(&self) -> Result<Option<String>, Failure> {
        let path = self.data.join(WORKSPACE);
        match language::encoding::read_to_string(&path) {
            Ok(name) => Ok(Some(name.trim().to_owned()).filter(|name| !name.is_empty())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(unreadable("the selected workspace", &path, &error)),
        }
    }

    /// Selects a workspace for later commands.
    ///
    /// # Errors
    /// If its file cannot be written.
    pub(crate) fn select_workspace(&self, name: &str) -> Result<(), Failure> {
        write(&self.data.join(WORKSPACE), name.as_bytes(), Readers::Everybody)
    }

    pub(crate) fn backend_note_file(&self, note: &BackendNote) -> PathBuf {
        match note {
            BackendNote::Terraform => self.data.join("terraform.tfstate"),
            BackendNote::Plumb(estate) => self.data.join(format!("{BACKEND_NOTES}/{estate}.json")),
        }
    }

    /// The most recently written of these files of backend settings, if any exists. Terraform and
    /// Plumbline may both be used in this directory.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn backend_note(
        &self,
        notes: Vec<BackendNote>,
    ) -> Result<Option<(BackendNote, Vec<u8>)>, Failure> {
        let Some((_, note)) = notes
            .into_iter()
            .filter_map(|note| {
                Some((self.backend_note_file(&note).metadata().ok()?.modified().ok(), note))
            })
            .max_by_key(|(when, _)| *when)
        else {
            return Ok(None);
        };
        let path = self.backend_note_file(&note);
        match std::fs::read(&path) {
            Ok(text) => Ok(Some((note, text))),
            Err(error) => Err(unreadable("the backend settings", &path, &error)),
        }
    }

    /// Saves an estate's `-backend-config` settings.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn write_backend_note(
        &self,
        estate: EstateName,
        note: &[u8],
    ) -> Result<(), Failure> {
        write(&self.backend_note_file(&BackendNote::Plumb(estate)), note, Readers::Owner)
    }

    /// Whether the directory contains nothing except the data directory.
    ///
    /// # Errors
    /// If it cannot be read.
    pub(crate) fn is_empty(&self) -> Result<bool, Failure> {
        let mut entries = std::fs::read_dir(&self.path)
            .map_err(|error| unreadable("the working directory", &self.path, &error))?;
        Ok(entries.all(|entry| entry.is_ok_and(|entry| entry.path() == self.data)))
    }

    /// The directory in the repository: the unit under Terragrunt, and otherwise this one.
    pub(crate) fn origin(&self) -> &Path {
        self.terragrunt.as_ref().and_then(|copy| copy.unit.as_deref()).unwrap_or(&self.path)
    }

    /// The store's directory, if nothing else is configured.
    pub(crate) fn store(&self) -> PathBuf {
        self.origin().join(STORE)
    }

    /// The file that says which stores this directory was last used with.
    pub(crate) fn store_note_file(&self) -> PathBuf {
        self.data.join(STORE_NOTE)
    }

    /// The dialect that the estate had at the last `init`. A file that cannot be read counts as
    /// absent, because every plan compares its dialect with the estate's.
    pub(crate) fn estate_dialect(&self) -> Option<Dialect> {
        serde_json::from_slice(&std::fs::read(self.data.join(DIALECT_NOTE)).ok()?).ok()
    }

    /// Saves the estate's dialect, or that it has none yet.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn save_estate_dialect(&self, dialect: Option<Dialect>) -> Result<(), Failure> {
        if dialect == self.estate_dialect() {
            return Ok(());
        }
        let json = serde_json::json!(dialect).to_string();
        write(&self.data.join(DIALECT_NOTE), json.as_bytes(), Readers::Everybody)
    }

    /// Keeps the default store out of version control.
    pub(crate) fn ignore_store(&self) {
        ignore(&self.store());
    }

    pub(crate) fn home(&self) -> Option<PathBuf> {
        self.home.clone()
    }

    fn manifest_file(&self) -> PathBuf {
        self.data.join("modules/modules.json")
    }

    /// The directory of installed modules, in the form that the manifest uses.
    pub(crate) fn modules(&self) -> PathBuf {
        self.data_name.join("modules")
    }

    /// Reads the manifest of installed modules. A missing file counts as empty.
    ///
    /// # Errors
    /// If it is unreadable or invalid.
    pub(crate) fn manifest(&self) -> Result<ModuleManifest, Failure> {
        let path = self.manifest_file();
        match std::fs::read(&path) {
            Ok(text) => ModuleManifest::parse(&text).map_err(|error| {
                Failure::error(
                    "Failed to read module manifest",
                    format!(
                        "In {}: {error}. To reinstall the modules and rewrite the manifest, run:\n  {PLUMB} init",
                        path.display()
                    ),
                )
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(ModuleManifest::default()),
            Err(error) => Err(unreadable("module manifest", &path, &error)),
        }
    }

    /// Replaces the manifest of installed modules.
    ///
    /// # Errors
    /// If it cannot be written.
    pub(crate) fn write_manifest(&self, manifest: &ModuleManifest) -> io::Result<()> {
        whole_file::write(&self.manifest_file(), manifest.to_json().as_bytes(), Readers::Everybody)
    }

    /// Locks the directory of installed modules until the returned file is closed, waiting for any
    /// other process that holds the lock.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub(crate) fn hold_modules(&self) -> io::Result<std::fs::File> {
        let path = self.path.join(self.modules());
        std::fs::create_dir_all(&path)?;
        let folder = std::fs::File::open(&path)?;
        // Some network file systems cannot lock a folder.
        if let Err(error) = folder.lock() {
            tracing::debug!("{} is not locked: {error}", path.display());
        }
        Ok(folder)
    }

    /// Reads the dependency lock file. A missing file counts as empty.
    ///
    /// # Errors
    /// If it is unreadable or invalid.
    pub(crate) fn locks(&self) -> Result<Locks, Failure> {
        let path = self.path.join(Locks::FILE);
        match std::fs::read(&path) {
            Ok(text) => Locks::parse(Locks::FILE, &text).map_err(|error| {
                Failure::error("Invalid dependency lock file", format!("{error}."))
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Locks::default()),
            Err(error) => Err(unreadable("dependency lock file", &path, &error)),
        }
    }

    /// Replaces the dependency lock file. As in Terraform, a link is replaced too, because its
    /// target may lock the providers of other root modules.
    ///
    /// # Errors
    /// If it cannot be written.
    pub(crate) fn write_locks(&self, locks: &Locks) -> Result<(), Failure> {
        let path = self.path.join(Locks::FILE);
        whole_file::replace(&path, locks.to_string().as_bytes(), Readers::Everybody)
            .map_err(|error| unwritable(&path, &error))
    }

    /// The directory of installed provider packages.
    pub(crate) fn package_directory(&self) -> PathBuf {
        self.data.join("providers")
    }

    /// An installer that puts provider packages into `directory`.
    pub(crate) fn installer(
        &self,
        config: CliConfig,
        directory: PathBuf,
        platform: Platform,
        network: Option<Network>,
    ) -> Installer {
        let implied_mirrors = self.implied_mirrors.clone();
        let limits = PackageLimits::default();
        Installer { config, implied_mirrors, directory, platform, network, limits }
    }

    pub(crate) fn packages(&self, config: CliConfig, locks: Locks) -> ProviderPackages {
        ProviderPackages {
            directory: self.package_directory(),
            platform: Platform::current(),
            locks,
            dev_overrides: config.dev_overrides,
            running: config.running,
        }
    }

    /// Whether there is any configuration.
    pub(crate) fn has_configuration(&self) -> bool {
        has_configuration(&self.path)
    }

    /// Whether there are query files.
    pub(crate) fn has_queries(&self) -> bool {
        let entries = self.files.read_directory(Path::new(".")).unwrap_or_default();
        entries.iter().any(|entry| is_query_file(&entry.name.to_string_lossy()))
    }
}

/// Whether a directory has configuration files, of either dialect.
pub(crate) fn has_configuration(directory: &Path) -> bool {
    let entries =
        Disk::new(directory.to_owned()).read_directory(Path::new(".")).unwrap_or_default();
    entries.iter().any(|entry| Dialect::OpenTofu.is_module_file(&entry.name.to_string_lossy()))
}

/// Keeps a store's directory out of version control: it holds sensitive values and keys.
pub(crate) fn ignore(store: &Path) {
    let ignore = store.join(".gitignore");
    let needs_ignore_file = store.is_dir() && !ignore.exists();
    if needs_ignore_file && let Err(error) = std::fs::write(&ignore, "*\n") {
        tracing::warn!("{} could not be written: {error}", ignore.display());
    }
}

/// Writes a file, creating its directory if necessary.
pub(crate) fn write(path: &Path, content: &[u8], readers: Readers) -> Result<(), Failure> {
    let parent = path.parent().map_or(Ok(()), std::fs::create_dir_all);
    parent
        .and_then(|()| whole_file::write(path, content, readers))
        .map_err(|error| unwritable(path, &error))
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Failure::error(
        "Failed to write file",
        format!("The file {} could not be written: {error}.", path.display()),
    )
}
