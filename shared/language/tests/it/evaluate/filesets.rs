//! `fileset` with wildcards in its path, and with malformed patterns.

use super::Constants;

/// The matches, separated by spaces, or "error".
fn found(path: &str, pattern: &str) -> values::Value {
    let names = ["d/a/x.yml", "d/b/y.yml", "d/t.yml", "e[1]/s/l.yml", "f[/n.yml"];
    let files = names.into_iter().map(|name| (name, "")).collect();
    let scope = Constants { files, ..Constants::new() };
    scope.evaluate(&format!(r#"try(join(" ", fileset({path:?}, {pattern:?})), "error")"#)).0
}

#[test]
fn the_path_is_a_pattern_too() {
    assert_eq!(found("d/*", "*.yml"), "../a/x.yml ../b/y.yml".into());
    assert_eq!(found("d/**", "[tx].yml"), "../a/x.yml ../t.yml".into());
    assert_eq!(found("*/a", "*"), "../../d/a/x.yml".into());
    assert_eq!(found("d/*", "../*.yml"), "../t.yml".into());
}

#[test]
fn an_existing_directory_is_not_a_pattern() {
    assert_eq!(found("e[1]", "**"), "s/l.yml".into());
    assert_eq!(found("e[1]/*", "*"), "../s/l.yml".into());
    assert_eq!(found("f[", "*"), "n.yml".into());
    assert_eq!(found("f[/missing", "*"), "".into());
}

#[test]
fn a_malformed_pattern_fails_only_if_a_name_reaches_the_error() {
    assert_eq!(found("missing", "["), "".into());
    for pattern in ["missing/[", "z[", "t.yml[", "*.{yml"] {
        assert_eq!(found("d", pattern), "".into(), "{pattern}");
    }
    for pattern in ["[", "t[", "?[a-]", "{a/x,b/y}.yml"] {
        assert_eq!(found("d", pattern), "error".into(), "{pattern}");
    }
}
