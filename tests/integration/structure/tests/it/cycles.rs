//! No modules import each other. A module counts together with its submodules, which may use their parent's own items.

use crate::modules::{Modules, Path};
use crate::workspace::{crates_in, sources};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

const CHECKED: [&str; 5] =
    ["shared/engine", "shared/operations", "shared/runs", "shared/providers", "functions/local"];

/// The imports between sibling modules that are part of a cycle, each with the paths that cause it.
fn cycles(files: &[(PathBuf, String)]) -> BTreeMap<String, BTreeSet<String>> {
    let modules = Modules::new(files);
    let mut imports = BTreeMap::<Path<'_>, BTreeMap<Path<'_>, BTreeSet<String>>>::new();
    for (user, path, used) in modules.uses() {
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
            let (mut reached, mut open) = (BTreeSet::new(), vec![to]);
            while let Some(module) = open.pop() {
                let next = imports.get(module).into_iter().flat_map(BTreeMap::keys);
                open.extend(next.filter(|it| reached.insert(*it)));
            }
            if reached.contains(from) {
                cycles.insert(format!("{} -> {}", from.join("::"), to.join("::")), causes.clone());
            }
        }
    }
    cycles
}

#[test]
fn no_modules_import_each_other() {
    let mut report = String::new();
    for folder in CHECKED.into_iter().flat_map(crates_in) {
        for (import, causes) in cycles(&sources(&folder)) {
            let causes = Vec::from_iter(causes).join(", ");
            report += &format!("\n{}: {import} ({causes})", folder.display());
        }
    }
    assert!(report.is_empty(), "these imports form cycles:{report}");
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
    cycles(&files.map(|(path, text)| (path.into(), text.into()))).into_keys().collect()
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
