//! Handles modules behind symbolic links, of which a source archive has copies.
//!
//! The module manifest names a link's target, as it does after `init`. A module that has to be
//! loaded from the copy is refused if `..` leads to other files from there.

use super::named_paths::{self, NamedPath};
use handlers::source::Source;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use modules::bundle::{BundleFiles, CopiedLinks, is_configuration};
use project_settings::EstateTable;
use project_settings::paths::normalize;
use std::path::{Path, PathBuf};

/// The links to resolve in an estate's module sources. A prepared estate has none, because the
/// files that its program writes through a link are only in the copy.
pub(super) fn links_to_follow(files: &BundleFiles, estate: &EstateTable) -> CopiedLinks {
    if estate.is_prepared() { CopiedLinks::default() } else { files.links_from(&estate.directory) }
}

/// Whether a configuration has a module that was loaded through one of the links.
pub(super) fn has_any(configuration: &Configuration, links: &CopiedLinks) -> bool {
    let mut called = configuration.modules().filter(|node| !node.path.is_root());
    called.any(|node| links.follow(&node.module.directory) != node.module.directory)
}

/// Returns an error if the estate names a path that leads to other files than it does in a clone.
pub(super) fn check(
    files: &BundleFiles,
    estate: &EstateTable,
    source: &Source,
) -> Option<Diagnostic> {
    // Terragrunt works in a copy wherever it runs.
    if estate.terragrunt || files.link_texts().is_empty() {
        return None;
    }
    let root = normalize(&estate.directory);
    let real_root = files.real_path(&root);
    let modules = source.configuration.modules().map(|node| &node.module.directory);
    let listed = modules.chain(&estate.var_files).chain(&estate.backend_files);
    let mut paths: Vec<(PathBuf, PathBuf)> =
        listed.map(|it| (normalize(&root.join(it)), normalize(&real_root.join(it)))).collect();
    for (name, content) in source.bundle.files.iter().filter(|(name, _)| is_configuration(name)) {
        let module = normalize(&root.join(&**name).with_file_name(""));
        let real_module = files.real_path(&module);
        if module != real_module || root != real_root {
            let text = String::from_utf8_lossy(content);
            let in_run = named_paths::in_text(&text, &module, &root).into_iter().map(path_of);
            let in_clone = named_paths::in_text(&text, &real_module, &real_root);
            paths.extend(in_run.zip(in_clone.into_iter().map(path_of)));
        }
    }
    paths.iter().find_map(|(in_run, in_clone)| {
        let (in_run, in_clone) = (files.real_path(in_run), files.real_path(in_clone));
        (in_run != in_clone && (may_exist(files, &in_run) || may_exist(files, &in_clone)))
            .then(|| refusal(&in_run, &in_clone))
    })
}

fn path_of(named: NamedPath) -> PathBuf {
    let (NamedPath::Exact(path) | NamedPath::Pattern { directory: path, .. }) = named;
    path
}

fn may_exist(files: &BundleFiles, path: &Path) -> bool {
    files.below(&path.to_string_lossy()).next().is_some()
        || files.markers().any(|(left_out, _)| path.starts_with(left_out))
}

fn refusal(in_run: &Path, in_clone: &Path) -> Diagnostic {
    let detail = format!(
        "The estate uses ./{}, but this run would read ./{}, because it has a copy in the place \
         of a symbolic link. Name the link's target instead of the link, in the estate's \
         `directory` in plumb.toml or in the module's `source`.",
        in_clone.display(),
        in_run.display()
    );
    Diagnostic::error("A path leaves a linked directory", detail)
}
