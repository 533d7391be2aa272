//! The structure of the service's crates, as their source text shows it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const CRATES: [&str; 7] =
    ["run_model", "run_store", "vcs", "run_step", "run_worker", "run_control", "run_api"];

type ModulePath = Vec<String>;
/// The text of each module of a crate, without comments.
type Modules = BTreeMap<ModulePath, String>;

fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name.trim_start_matches("run_"))
}

fn modules(name: &str) -> Modules {
    let root = folder(name).join("src");
    let (mut modules, mut open) = (Modules::new(), vec![root.clone()]);
    while let Some(path) = open.pop() {
        if path.is_dir() {
            open.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        let relative = path.strip_prefix(&root).unwrap().with_extension("");
        let names = relative.iter().map(|name| name.to_str().unwrap().to_owned());
        let text = std::fs::read_to_string(&path).unwrap();
        let code: Vec<&str> = text.lines().filter(|line| !line.trim().starts_with("//")).collect();
        modules
            .insert(names.filter(|name| name != "mod" && name != "lib").collect(), code.join("\n"));
    }
    modules
}

/// The paths in a text that begin with `crate` or `super`, with groups such as `a::{b, c}` expanded.
fn paths(text: &str) -> Vec<Vec<String>> {
    let mut spaced = text.replace("::", " :: ");
    for mark in ["{", "}", ",", ";", "(", ")", "<", ">", "&", "[", "]", "!", "|", "."] {
        spaced = spaced.replace(mark, &format!(" {mark} "));
    }
    let (mut found, mut groups, mut path) = (Vec::new(), Vec::new(), Vec::<String>::new());
    let mut previous = "";
    for token in spaced.split_whitespace() {
        match token {
            "::" => {}
            "{" if previous == "::" => groups.push(path.clone()),
            _ if previous == "::"
                || (!groups.is_empty() && matches!(previous, "{" | ",")) && token != "}" =>
            {
                path.push(token.to_owned());
            }
            _ => {
                let is_local = path.len() > 1 && matches!(&*path[0], "crate" | "super");
                found.extend(is_local.then(|| path.clone()));
                if token == "}" {
                    groups.pop();
                }
                path = groups.last().cloned().unwrap_or_else(|| vec![token.to_owned()]);
            }
        }
        previous = token;
    }
    found
}

/// The modules that are in a cycle with their siblings. A module counts together with its submodules, which may use their parent.
fn cycles(modules: &Modules) -> BTreeSet<String> {
    let mut imports = BTreeMap::<ModulePath, BTreeSet<ModulePath>>::new();
    for (module, text) in modules {
        for path in paths(text) {
            let mut target = module.clone();
            for name in path {
                match &*name {
                    "crate" => target.clear(),
                    "super" => drop(target.pop()),
                    _ => target.push(name),
                }
            }
            while !modules.contains_key(&target) {
                target.pop();
            }
            let shared = module.iter().zip(&target).take_while(|(a, b)| a == b).count();
            if let (Some(from), Some(to)) = (module.get(..=shared), target.get(..=shared)) {
                imports.entry(from.to_vec()).or_default().insert(to.to_vec());
            }
        }
    }
    let reaches_itself = |start: &&ModulePath| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![*start]);
        while let Some(module) = open.pop() {
            open.extend(imports.get(module).into_iter().flatten().filter(|it| seen.insert(*it)));
        }
        seen.contains(start)
    };
    imports.keys().filter(reaches_itself).map(|module| module.join("::")).collect()
}

#[test]
fn no_modules_import_each_other() {
    for name in CRATES {
        assert_eq!(cycles(&modules(name)), BTreeSet::new(), "in {name}");
    }
}

#[test]
fn the_check_finds_cycles_in_every_form_of_path() {
    for back in [
        "use crate::a::A;",
        "use super::{c, a::{self, A}};",
        "use super::{\n    a,\n};",
        "fn f() { g(crate::a::inner::h()); }",
    ] {
        let texts =
            [("", ""), ("a", ""), ("a/inner", "use super::super::b::B;"), ("b", back), ("c", "")];
        let module = |path: &str| path.split_terminator('/').map(str::to_owned).collect();
        let modules = texts.iter().map(|(path, text)| (module(path), (*text).to_owned())).collect();
        assert_eq!(Vec::from_iter(cycles(&modules)), ["a", "b"], "{back}");
    }
}

#[test]
fn only_the_lifecycle_changes_a_status_or_stops_a_run() {
    let mut writers = BTreeSet::new();
    for name in CRATES {
        for (module, text) in modules(name) {
            let assigns = |line: &str| {
                let Some((target, _)) = line.split_once(" = ") else {
                    return line.contains("superseded_by.clone_from");
                };
                let is_binding = target.split_whitespace().any(|word| word == "let");
                !is_binding
                    && ["state.status", "run.status", "state.cancelled_by", "state.superseded_by"]
                        .iter()
                        .any(|it| target.contains(it))
            };
            if text.lines().any(assigns) {
                writers.insert(format!("{name}::{}", module.join("::")));
            }
        }
    }
    assert_eq!(Vec::from_iter(writers), ["run_model::lifecycle"]);
}

#[test]
fn the_functions_that_run_providers_contain_no_trusted_step() {
    let workers = ["preview", "plan", "validate", "apply", "bootstrap"]
        .map(|it| format!("../../functions/{it}"));
    for name in workers.iter().map(String::as_str).chain([
        "run_worker",
        "run_step",
        "run_store",
        "run_model",
    ]) {
        let manifest = std::fs::read_to_string(folder(name).join("Cargo.toml")).unwrap();
        let manifest: toml::Table = manifest.parse().unwrap();
        for trusted in ["run_control", "run_api", "runs", "vcs"] {
            assert!(manifest["dependencies"].get(trusted).is_none(), "{name} depends on {trusted}");
        }
    }
}
