//! Expressions that only OpenTofu accepts, and the warnings if `try` hides that.

use super::Constants;
use language::Dialect::{self, OpenTofu, Terraform};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::evaluate::Evaluation;
use language::functions::FunctionContext;
use language::reference::Reference;
use language::scope::Scope;
use language::source::Sources;
use std::cell::RefCell;
use values::Value;

const SETTING: &str = "set dialect = \"opentofu\" under [language] in plumb.toml";

struct InDialect {
    constants: Constants,
    dialect: Dialect,
    warnings: RefCell<Diagnostics>,
}

impl Scope for InDialect {
    fn value(&self, reference: &Reference) -> Result<Value, Diagnostics> {
        self.constants.value(reference)
    }

    fn warn(&self, warning: Diagnostic) {
        self.warnings.borrow_mut().push(warning);
    }

    fn function_context(&self) -> FunctionContext<'_> {
        self.constants.function_context()
    }

    fn dialect(&self) -> Dialect {
        self.dialect
    }

    fn sources(&self) -> &Sources {
        self.constants.sources()
    }
}

struct Outcome {
    value: Value,
    errors: String,
    warnings: String,
}

fn evaluate(dialect: Dialect, text: &str) -> Outcome {
    let scope = InDialect { constants: Constants::new(), dialect, warnings: RefCell::default() };
    let mut evaluation = Evaluation::new(&scope);
    let value = evaluation.expression(&scope.constants.parse(text));
    let errors = scope.constants.errors(&evaluation.diagnostics);
    let warnings = scope.constants.errors(&scope.warnings.borrow());
    Outcome { value, errors, warnings }
}

#[track_caller]
fn assert_true(dialect: Dialect, conditions: &[&str]) {
    for condition in conditions {
        let Outcome { value, errors, warnings } = evaluate(dialect, condition);
        assert_eq!(errors + &warnings, "", "{condition}");
        assert_eq!(value, Value::bool(true), "{condition}");
    }
}

#[test]
fn errors_and_warnings_name_the_setting() {
    for call in [
        r#"urldecode("a")"#,
        r#"core::assumenotnull("a")"#,
        r#"yamldecode("<<: [{a: 1}]")"#,
        r#"yamldecode("!!merge <<: {a: 1}")"#,
        r#"cidrsubnets("fd00::/16", 48)"#,
        r#"templatestring("a", {})"#,
        r#"templatestring("$${a}", { a = null })"#,
        r#"templatefile("nested.tmpl", {})"#,
    ] {
        assert_eq!(evaluate(OpenTofu, call).errors, "", "{call}");
        let uncaught = evaluate(Terraform, call);
        assert_eq!(uncaught.errors.matches(SETTING).count(), 1, "{}", uncaught.errors);
        assert_eq!(uncaught.warnings, "", "{call}");
        for catching in [format!("try({call}, false)"), format!("can({call})")] {
            let caught = evaluate(Terraform, &catching);
            assert_eq!(caught.value, Value::bool(false), "{call}");
            assert_eq!(caught.warnings.matches(SETTING).count(), 1, "{call}");
            assert!(caught.warnings.starts_with("1,5-"), "{}", caught.warnings);
        }
    }
}

#[test]
fn errors_of_both_tools_are_caught_silently() {
    assert_true(
        Terraform,
        &[
            r#"!can(yamldecode("<<: [1]"))"#,
            r#"!can(yamldecode("<<: [{a: 1}]\n]"))"#,
            r#"!can(cidrsubnets("10.0.0.0/8", 48))"#,
            r#"try(var.flag ? true : urldecode("a"), false)"#,
        ],
    );
}

#[test]
fn a_caught_unknown_function_warns() {
    for dialect in [Terraform, OpenTofu] {
        let caught = evaluate(dialect, "try(newer(1), true)");
        assert_eq!(caught.value, Value::bool(true));
        assert!(caught.warnings.contains("upgrade Plumbline"), "{}", caught.warnings);
    }
}

#[test]
fn contains_finds_a_null_of_any_type() {
    assert_true(Terraform, &[r#"contains(["a", null], null)"#, r#"!contains(var.list, null)"#]);
}

#[test]
fn null_comparisons_ignore_nested_marks_in_opentofu() {
    assert_true(OpenTofu, &["[var.secret] != null", "issensitive(var.secret == null)"]);
    assert_true(Terraform, &["issensitive([var.secret] != null)"]);
}

#[test]
fn cidrsubnets_adds_any_number_of_bits_in_opentofu() {
    assert_true(
        OpenTofu,
        &[
            r#"cidrsubnets("fd00::/16", 48, 112) == tolist(["fd00::/64", "fd00:0:0:1::/128"])"#,
            r#"!can(cidrsubnets("fd00::/16", 113))"#,
            r#"!can(cidrsubnets("fd00::/16", 4294967297))"#,
        ],
    );
}

#[test]
fn convert_keeps_marks_on_elements_in_opentofu() {
    let first = "issensitive(convert([1, var.secret], list(string))[0])";
    assert_true(OpenTofu, &[&format!("!{first}"), "!can(convert(local.strings, number))"]);
    assert_true(Terraform, &[first]);
}

#[test]
fn assumptions_refine_unknown_values() {
    assert_true(
        OpenTofu,
        &[
            "assumenotnull(local.maybe) != null",
            "assumenotnull(convert(local.dynamic, string)) != null",
            r#"assumeequal(local.dynamic, "a") == "a""#,
            r#"assumeequal(sensitive(local.maybe), "a") == "a""#,
            r#"startswith(assumestringprefix(local.string, "vpc-"), "vpc-")"#,
            "length(assumelistlength(local.strings, 2, 2)) == 2",
            "length(assumelistlengthmin(local.strings, 1)) > 0",
            "length(assumesetlengthmax(local.strings, 3)) < 4",
            "length(assumemaplength(convert(local.dynamic, map(string)), 1, 2)) != 0",
        ],
    );
}

#[test]
fn assumptions_check_known_values() {
    for call in [
        "assumenotnull(var.none)",
        "assumenotnull(null)",
        r#"assumeequal(var.s, "other")"#,
        r#"assumeequal(var.list, "a")"#,
        r#"assumestringprefix(var.s, "b-")"#,
        "assumelistlength(var.list, 3, 4)",
        "assumelistlength(local.strings, 2, 1)",
        "assumelistlengthmax(var.list, 1)",
        "assumelistlengthmin(var.no_list, 0)",
        r#"assumesetlengthmin(["a", "a"], 2)"#,
        "assumemaplengthmax(var.map, 1.5)",
    ] {
        assert!(evaluate(OpenTofu, call).errors.contains("Invalid function argument"), "{call}");
    }
    assert_true(
        OpenTofu,
        &[
            r#"assumeequal(["b", "a"], var.set) == var.set"#,
            r#"assumestringprefix(var.s, "ab") == var.s"#,
            r#"assumestringprefix(var.none, "ab") == null"#,
            "assumemaplengthmin(var.map, 2) == var.map",
            "issensitive(assumenotnull(var.secret))",
        ],
    );
}
