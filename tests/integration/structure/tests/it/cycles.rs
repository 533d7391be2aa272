//! No modules import each other. A module counts together with its submodules, which may use their
//! parent's own items.

use crate::modules::{Modules, Path};
use crate::workspace::{crates_in, root, sources};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// A module, and a module that it uses.
type Import = (&'static str, &'static str);

/// By crate, the imports that close a cycle because the definitions themselves are recursive.
const RECURSIVE: [(&str, Import); 7] = [
    // `StoreError` holds keys and a cluster's refusals, and their modules return it.
    ("shared/records", ("error", "key")),
    ("shared/records", ("error", "kubernetes::refusal")),
    // Types unify if they convert, and a tuple converts to a list if its elements unify.
    ("shared/values", ("convert::exists", "convert::unify")),
    // Expressions hold templates, traversals and JSON strings, which hold expressions.
    ("shared/language", ("syntax::ast::expressions", "syntax::ast::templates")),
    ("shared/language", ("syntax::ast::expressions", "syntax::ast::traversals")),
    ("shared/language", ("syntax::ast::expressions", "syntax::json::text")),
    // `convert()` takes a type, and a type's defaults are expressions.
    ("shared/language", ("evaluate::call::conversion", "typeexpr")),
];

/// The imports between sibling modules that are part of a cycle, each with the paths that cause it.
fn cycles(files: &[(PathBuf, String)], allowed: &[Import]) -> BTreeMap<String, BTreeSet<String>> {
    let modules = Modules::new(files);
    let mut imports = BTreeMap::<Path<'_>, BTreeMap<Path<'_>, BTreeSet<String>>>::new();
    for (user, path, used) in modules.uses() {
        let is_allowed = |(from, to): &Import| {
            from.split("::").eq(user.iter().copied())
                && used.starts_with(&Vec::from_iter(to.split("::")))
        };
        if allowed.iter().any(is_allowed) {
            continue;
        }
        let shared = user.iter().zip(&used).take_while(|(a, b)| a == b).count();
        if let (Some(from), Some(to)) = (user.get(..=shared), used.get(..=shared)) {
            let causes = imports.entry(from.to_vec()).or_default().entry(to.to_vec()).or_default();
            // Other paths start with a name that one of these imported.
            if matches!(path[0], "crate" | "super") {
                causes.insert(format!("{} in {}", path.join("::"), user.join("::")));
            }
        }
    }
    let mut cycles = BTreeMap::new();
    for (from, targets) in &imports {
        for (to, causes) in targets {
            let mut reached = BTreeSet::new();
            let mut open = vec![to];
            while let Some(module) = open.pop() {
                let next = imports.get(module).into_iter().flat_map(BTreeMap::keys);
                open.extend(next.filter(|module| reached.insert(*module)));
            }
            if reached.contains(from) {
                cycles.insert(format!("{} -> {}", from.join("::"), to.join("::")), causes.clone());
            }
        }
    }
    cycles
}

fn recursive_in(folder: &std::path::Path) -> Vec<Import> {
    RECURSIVE.iter().filter(|(name, _)| folder.ends_with(name)).map(|(_, module)| *module).collect()
}

#[test]
fn no_modules_import_each_other() {
    let mut report = String::new();
    let crates = ["shared", "functions", "tests"].into_iter().flat_map(crates_in);
    for folder in crates.filter(|folder| folder.join("src").exists()) {
        for (import, causes) in cycles(&sources(&folder), &recursive_in(&folder)) {
            let causes = Vec::from_iter(causes).join(", ");
            report += &format!("\n{}: {import} ({causes})", folder.display());
        }
    }
    assert!(report.is_empty(), "these imports form cycles:{report}");
}

#[test]
fn every_recursive_import_still_closes_a_cycle() {
    for (name, import) in RECURSIVE {
        let folder = root().join(name);
        let mut others = recursive_in(&folder);
        others.retain(|other| *other != import);
        assert!(!cycles(&sources(&folder), &others).is_empty(), "remove {import:?} from the list");
    }
}

/// The cycles of a crate in which `a` imports `b`, and `b` has this text.
fn cycles_with(b: &str) -> Vec<String> {
    let files = [
        ("lib.rs", "pub use a::{A as Renamed, inner::*}; pub use c::Chained; pub struct Root;"),
        ("a/mod.rs", "pub struct A;"),
        ("a/inner.rs", "use super::super::b::B; pub fn h() {}"),
        ("b.rs", b),
        ("c.rs", "pub use crate::Renamed as Chained; pub struct A;"),
    ];
    cycles(&files.map(|(path, text)| (path.into(), text.into())), &[]).into_keys().collect()
}

#[test]
fn the_check_finds_cycles_in_every_form_of_path() {
    for text in [
        "use crate::a::A;",
        "use super::{Root, a::{self, A}};",
        "use super::{\n    a,\n};",
        "use crate::a::*;",
        "fn f<'a>() { g('\"', crate::a::inner::h()); }",
        "use crate::Renamed;",
        "use crate::Chained;",
        "fn f() { crate::h() }",
        "mod inline { use super::super::a::A; }",
    ] {
        assert_eq!(cycles_with(&format!("pub struct B; {text}")), ["a -> b", "b -> a"], "{text}");
    }
}

#[test]
fn the_check_ignores_what_is_no_import_of_a_sibling() {
    for text in [
        "use crate::Root;",
        "// crate::a::A",
        r##"const TEXTS: [&str; 2] = ["\" crate::a::A", r#"" crate::a::A"#];"##,
        "fn a() {} mod tests { use super::a; }",
    ] {
        assert_eq!(cycles_with(&format!("pub struct B; {text}")), [""; 0], "{text}");
    }
}
