//! Expressions that would exhaust time or memory give an error instead.

use super::Constants;

/// The one error that an expression gives.
#[track_caller]
fn refused(text: &str) -> String {
    let scope = Constants::new();
    let (_, errors, _) = scope.evaluate(text);
    assert_eq!(errors.len(), 1, "{}", scope.errors(&errors));
    scope.errors(&errors)
}

#[track_caller]
fn is_too_large(text: &str) {
    let error = refused(text);
    assert!(error.contains("Result too large") && error.contains("limit"), "{error}");
}

/// An expression of 1 MiB of text.
const MEBIBYTE: &str = "format(\"%1048576s\", \"\")";

#[test]
fn format_refuses_a_huge_index() {
    let error = refused("format(\"%[99999999999999999999999]d\", 1)");
    assert!(error.contains("not enough arguments"), "{error}");
}

#[test]
fn functions_refuse_results_without_bound() {
    assert!(refused("range(1e12)").contains("more than 1024 values"));
    let padded = refused("format(\"%999999999s\", 1)");
    assert!(padded.contains("999999999 bytes long"), "{padded}");
    let joined = format!("join(\"\", [for i in range(100) : {MEBIBYTE}])");
    assert!(refused(&joined).contains("is 67108864 bytes"), "{}", refused(&joined));
    let product = "length(setproduct(range(1000), range(1000), range(1000)))";
    assert!(refused(product).contains("1048576"), "{}", refused(product));
    let replaced = format!("replace({MEBIBYTE}, \" \", {MEBIBYTE})");
    assert!(refused(&replaced).contains("the limit"), "{}", refused(&replaced));
}

#[test]
fn templates_make_no_text_without_bound() {
    is_too_large(&format!("\"%{{ for i in range(100) }}${{{MEBIBYTE}}}%{{ endfor }}\""));
    let many = format!("${{{MEBIBYTE}}}").repeat(100);
    is_too_large(&format!("\"{many}\""));
}

#[test]
fn loops_within_loops_end() {
    let inner = format!("[for j in range(1024) : [{MEBIBYTE}, j][1]]");
    is_too_large(&format!("[for i in range(1024) : {inner}]"));
    is_too_large(&format!("{{for i in range(1024) : i => [{MEBIBYTE}, i][1]}}"));
}

#[test]
fn try_catches_no_lack_of_memory() {
    is_too_large(&format!("try(\"{}\", 1)", format!("${{{MEBIBYTE}}}").repeat(100)));
}

#[test]
fn templates_nest_ten_thousand_deep() {
    let depth = 10_000;
    let scope = Constants::new();
    let nested = "\"${".repeat(depth) + "1" + &"}\"".repeat(depth);
    let (value, errors, _) = scope.evaluate(&nested);
    assert!(errors.is_empty());
    assert_eq!(value, values::Value::from(1));
    let texts = "\"a${".repeat(depth) + "1" + &"}\"".repeat(depth);
    let (value, errors, _) = scope.evaluate(&texts);
    assert!(errors.is_empty());
    assert_eq!(value.as_str().map(str::len), Some(depth + 1));
}

#[test]
fn deep_json_and_yaml_are_read_or_refused() {
    let deep = |open: &str, close: &str, depth| open.repeat(depth) + &close.repeat(depth);
    let scope = Constants::new();
    let read = format!("jsondecode(\"{}\")", deep("[", "]", 5_000));
    assert!(scope.evaluate(&read).1.is_empty());
    let encoded = format!("jsonencode({})", deep("[", "]", 5_000));
    assert!(scope.evaluate(&encoded).1.is_empty());
    let error = refused(&format!("jsondecode(\"{}\")", deep("[", "]", 1_000_000)));
    assert!(error.contains("exceeded max depth"), "{error}");
    assert!(scope.evaluate(&format!("yamldecode(\"{}\")", deep("[", "]", 5_000))).1.is_empty());
}

/// An expression that applies `step`, a function of `x`, to `first` this many times.
fn repeated(first: &str, step: &str, times: usize) -> String {
    (0..times).fold(first.to_owned(), |inner, _| format!("[for x in [{inner}] : {step}][0]"))
}

#[test]
fn what_is_shared_counts_as_often_as_it_stands() {
    for step in ["[x, x]", "{a = x, b = x}", "zipmap([\"a\", \"b\"], [x, x])"] {
        is_too_large(&repeated("1", step, 60));
    }
    is_too_large(&format!("jsonencode({})", repeated(MEBIBYTE, "[x, x]", 10)));
    is_too_large(&format!("format(\"%v\", {})", repeated("1e18000", "[x, x]", 18)));
    is_too_large(&format!("concat({}...)", repeated("[[1]]", "[x, x]", 60)));
    let aliases: String =
        (0..40).map(|n| format!("a{0}: &a{0} [*a{n}, *a{n}]\\n", n + 1)).collect();
    is_too_large(&format!("yamldecode(\"a0: &a0 x\\n{aliases}\")"));
}

#[test]
fn what_is_shared_and_never_written_out_may_be_large() {
    let everybody = repeated(MEBIBYTE, "{ for i in range(1000) : i => { user_data = x } }", 1);
    assert_eq!(Constants::new().evaluate(&format!("length({everybody})")).0, 1000.into());
}

#[test]
fn the_type_of_a_null_does_not_grow_without_bound() {
    is_too_large(&repeated("1", &format!("true ? null : [{}]", ["x"; 400].join(", ")), 9));
}

#[test]
fn values_do_not_grow_deeper_than_they_can_be_written() {
    let deeper = format!("{}x{}", "[".repeat(5_000), "]".repeat(5_000));
    let scope = Constants::new();
    let deep = repeated("1", &deeper, 2);
    for text in [format!("flatten({deep})"), format!("true ? null : {deep}")] {
        assert!(scope.evaluate(&text).1.is_empty());
    }
    is_too_large(&repeated("1", &deeper, 5));
    is_too_large(&repeated("1", &format!("true ? null : {deeper}"), 5));
}

#[test]
fn functions_refuse_before_they_allocate() {
    let copies = "replace(format(\"%10000s\", \"\"), \" \", \"$0\")";
    let groups = format!("{}.+{}", "(".repeat(100), ")".repeat(100));
    let large = "format(\"%2000000s\", \"\")";
    for text in [
        format!("replace({MEBIBYTE}, \"/.+/\", {copies})"),
        "csvdecode(format(\"%s\\n%s\", join(\",\", range(1000)), replace(format(\"%1100s\", \"\"), \" \", \"${replace(format(\"%999s\", \"\"), \" \", \",\")}\\n\")))".to_owned(),
        format!("split(\"\", {large})"),
        format!("regex(\"{groups}\", {MEBIBYTE})"),
        "base64encode(format(\"%60000000s\", \"\"))".to_owned(),
    ] {
        assert!(refused(&text).contains("the limit"), "{text}");
    }
}

#[test]
fn numbers_have_as_many_digits_as_can_be_written() {
    let scope = Constants::new();
    let written = |text: &str| scope.evaluate(&format!("tostring({text})")).0;
    assert_eq!(written("1e-18000"), format!("0.{}1", "0".repeat(17_999)).into());
    assert_eq!(written("1e18000"), format!("1{}", "0".repeat(18_000)).into());
    assert!(refused("tonumber(\"1e-1000000\")").contains("19000 digits"));
    assert!(refused("parseint(format(\"1%020000d\", 0), 10)").contains("19000 digits"));
}

#[test]
fn every_computed_number_can_be_read_back() {
    for text in ["1e18000 * 1e1700", "1e-18990 / 3", "1e-18000 / 3e1700"] {
        let number = Constants::new().evaluate(text).0;
        let ty = values::Type::Number;
        let json = values::json::to_json(&number, &ty).unwrap();
        assert!(values::json::from_json(json.as_bytes(), &ty).unwrap() == number, "{text}");
    }
}

#[test]
fn patterns_of_files_end() {
    let pattern = |part: &str| format!("replace(format(\"%200000s\", \"\"), \" \", \"{part}\")");
    assert!(refused(&format!("fileset(\".\", {})", pattern("{"))).contains("32 nesting levels"));
    let scope = Constants::new();
    let all_files = scope.evaluate("fileset(\".\", \"**\")").0;
    assert_eq!(scope.evaluate(&format!("fileset(\".\", {})", pattern("**/"))).0, all_files);
    let choices = format!("fileset(\".\", \"{}x{}\")", "{*".repeat(30), "}".repeat(30));
    assert!(scope.evaluate(&choices).1.is_empty());
}

#[test]
fn yaml_is_refused_only_if_a_byte_order_mark_can_make_terraform_drop_characters() {
    let can = |text: &str| format!("can(yamldecode(\"{text}\"))");
    let at = |offset: usize| format!(r"{}\uFEFF\nbb: 1\n", "#".repeat(offset));
    for text in [at(510).as_str(), at(1024).as_str(), r"\uFEFF\uFEFF\naa: 1", r"- \uFEFF\na"] {
        assert!(refused(&can(text)).contains("U+FEFF"), "{text}");
    }
    for text in [at(0).as_str(), at(100).as_str(), at(513).as_str(), r"\uFEFF\uFEFFaa: 1\n"] {
        assert_eq!(Constants::new().evaluate(&can(text)).0.as_bool(), Some(true), "{text}");
    }
}
