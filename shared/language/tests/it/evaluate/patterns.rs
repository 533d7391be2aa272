//! Regular expressions at sizes that the recorded cases do not reach.

use super::Constants;

#[track_caller]
fn assert_holds(condition: &str) {
    let scope = Constants::new();
    let (value, errors, _) = scope.evaluate(condition);
    assert_eq!(value.as_bool(), Some(true), "{condition}: {}", scope.errors(&errors));
}

#[test]
fn nested_repetitions_do_not_backtrack_exponentially() {
    for pattern in ["( *)*x", "( |  )+x", ".*.*.*x"] {
        assert_holds(&format!(r#"!can(regex("{pattern}", format("%20000s", "")))"#));
    }
}

#[test]
fn matches_are_found_at_every_offset_of_a_long_text() {
    assert_holds(
        r#"alltrue([for n in range(71, 300) :
            length(regex(" {1,70}(?:a|b)", format("%${n}s", "b"))) == 71])"#,
    );
}

#[test]
fn skipping_to_a_prefix_loses_no_match() {
    assert_holds(
        r#"alltrue([for n in range(5, 200) : regex("é *b", format("é%${n}s", "é  b")) == "é  b"])"#,
    );
    assert_holds(r#"replace("aaab", "/aa[bc]/", "-") == "a-""#);
    assert_holds(r#"replace("aab", "/^a/", "-") == "-ab""#);
    assert_holds(r#"replace("aab", "/^a|b/", "-") == "-a-""#);
    assert_holds(r#"replace("a\na", "/(?m)^a/", "-") == "-\n-""#);
}

#[test]
fn patterns_keep_matching_when_they_overflow_the_cache() {
    let large = "x{0,1000}".repeat(100);
    assert_holds(&format!(
        r#"alltrue([for n in concat(range(6), [5, 0]) : regex("${{n}}{large}", "543210") == tostring(n)])"#
    ));
}

#[test]
fn a_repeated_class_matches_a_very_long_text() {
    assert_holds(r#"endswith(regex("(?s)hello.*", format("hello%23000000s", "!")), "!")"#);
}

#[test]
fn a_repetition_backtracks_only_to_positions_that_it_reached() {
    assert_holds(r#"regex("(.*)é(.*)", "aé€é😀b") == ["aé€", "😀b"]"#);
    assert_holds(r#"regex(".*a", "a€é") == "a""#);
    assert_holds(r#"!can(regex("^a.*a", "a€é"))"#);
    assert_holds(r#"!can(regex("^(?:ab)*b", "abab"))"#);
}
