//! The output of `plumb modules`: the modules that a configuration calls, with their sources and
//! versions.

use crate::json::Json;
use crate::tree_branch::{BRANCH, LAST};
use language::module::{Configuration, ModuleManifest, ModuleNode};
use std::fmt::Write;
use std::sync::Arc;

/// A call of a module.
pub struct DeclaredModule {
    name: Arc<str>,
    /// Where the module was installed from.
    source: String,
    /// Its version. Only registry modules have one.
    version: Option<String>,
    /// The call's version constraint.
    constraint: Option<Arc<str>>,
    /// The modules that it calls.
    children: Vec<DeclaredModule>,
}

/// The module calls of a configuration, each with its installed source and version.
pub fn declared_modules(
    configuration: &Configuration,
    manifest: &ModuleManifest,
) -> Vec<DeclaredModule> {
    // The recursion is bounded, because loading limits the depth of modules.
    below(&configuration.root, manifest)
}

fn below(node: &ModuleNode, manifest: &ModuleManifest) -> Vec<DeclaredModule> {
    let mut children: Vec<_> = node.children.iter().collect();
    children.sort_by_key(|(name, _)| *name);
    children
        .into_iter()
        .filter_map(|(name, child)| {
            let record = manifest.get(&child.path)?;
            let call = node.module.module_calls.get(name);
            let required_version = call.and_then(|call| call.version.as_ref());
            Some(DeclaredModule {
                name: name.clone(),
                source: record.source.clone(),
                version: record.version.clone(),
                constraint: required_version.map(|constraint| constraint.text.clone()),
                children: below(child, manifest),
            })
        })
        .collect()
}

/// Renders the modules as a tree.
pub fn module_tree(modules: &[DeclaredModule]) -> String {
    if modules.is_empty() {
        return "No modules found in configuration.\n".to_owned();
    }
    let mut text = "\nModules declared by configuration:\n.\n".to_owned();
    push(modules, "", &mut text);
    text.push('\n');
    text
}

fn push(modules: &[DeclaredModule], before: &str, text: &mut String) {
    for (position, module) in modules.iter().enumerate() {
        let (begin, below) = if position + 1 == modules.len() { LAST } else { BRANCH };
        // Writing to a string cannot fail.
        let _ = write!(text, "{before}{begin}\"{}\"[{}]", module.name, module.source);
        if let Some(version) = &module.version {
            let _ = write!(text, " {version}");
            // Omit a constraint that only repeats the version.
            if let Some(constraint) =
                module.constraint.as_ref().filter(|constraint| ***constraint != *version)
            {
                let _ = write!(text, " ({constraint})");
            }
        }
        text.push('\n');
        push(&module.children, &format!("{before}{below}"), text);
    }
}

/// The output of `modules -json`: a flat list, with each module followed by those that it calls.
pub fn modules_json(modules: &[DeclaredModule]) -> Json {
    let mut listed = Vec::new();
    list(modules, &mut listed);
    let modules = if listed.is_empty() { Json::Null } else { Json::array(listed) };
    Json::object([("format_version", Json::string("1.0")), ("modules", modules)])
}

fn list(modules: &[DeclaredModule], listed: &mut Vec<Json>) {
    for module in modules {
        listed.push(Json::object([
            ("key", Json::string(&module.name)),
            ("source", Json::string(&module.source)),
            ("version", Json::string(module.version.as_deref().unwrap_or_default())),
        ]));
        list(&module.children, listed);
    }
}
