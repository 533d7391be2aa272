//! An error that Terraform would not raise never becomes a value.

use super::Constants;
use language::Dialect;
use language::diagnostics::Diagnostics;
use language::evaluate::Evaluation;
use language::files::{ConfinedDisk, Disk};
use language::functions::FunctionContext;
use language::reference::Reference;
use language::scope::{ProviderFunctionName, Scope};
use language::source::Sources;
use std::path::Path;
use values::Value;

/// A scope without providers, which may read only the crate's folder.
struct Confined {
    constants: Constants,
    files: ConfinedDisk,
    dialect: Dialect,
}

impl Scope for Confined {
    fn value(&self, reference: &Reference) -> Result<Value, Diagnostics> {
        self.constants.value(reference)
    }

    fn lacks_provider(&self, _: &ProviderFunctionName<'_>) -> bool {
        true
    }

    fn function_context(&self) -> FunctionContext<'_> {
        FunctionContext { files: &self.files, ..self.constants.function_context() }
    }

    fn dialect(&self) -> Dialect {
        self.dialect
    }

    fn sources(&self) -> &Sources {
        self.constants.sources()
    }
}

fn evaluate(text: &str) -> Result<Value, String> {
    evaluate_in(Dialect::Terraform, text)
}

fn evaluate_in(dialect: Dialect, text: &str) -> Result<Value, String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = ConfinedDisk::new(Disk::new(root), &[root]);
    let scope = Confined { constants: Constants::new(), files, dialect };
    let mut evaluation = Evaluation::new(&scope);
    let value = evaluation.expression(&scope.constants.parse(text));
    let errors = scope.constants.errors(&evaluation.diagnostics);
    if errors.is_empty() { Ok(value) } else { Err(errors) }
}

fn in_template(expression: &str) -> String {
    format!("[for it in [{:?}] : templatestring(it, {{}})]", format!("$${{{expression}}}"))
}

fn nested(open: &str, inner: &str, close: &str, depth: usize) -> String {
    format!("{}{inner}{}", open.repeat(depth), close.repeat(depth))
}

#[track_caller]
fn assert_uncaught(expression: &str, says: &str) {
    let result = evaluate(&format!("try({expression}, 0)"));
    assert!(
        result.as_ref().is_err_and(|error| error.contains(says)),
        "{expression:.200}: {result:?}"
    );
}

#[test]
fn try_catches_no_limit() {
    for expression in [
        r#"format("%99999999s", "")"#,
        r#"formatlist("%99999999s", [""])"#,
        r#"indent(99999999, "\n")"#,
        "setproduct(range(1000), range(1000), range(2))",
        &format!("yamldecode({:?})", nested("[", "", "]", 10_002)),
        &format!("regex({:?}, 1)", nested("(", "1", ")", 1_001)),
        &format!("fileset(\".\", {:?})", nested("{", "a", "}", 33)),
    ] {
        assert_uncaught(expression, "limit");
    }
    assert_uncaught(&format!("convert([], {})", nested("list(", "any", ")", 257)), "256 levels");
    assert_uncaught(&in_template(&nested("(", "1", ")", 20_001)), "nested too deeply");
}

#[test]
fn try_catches_no_number_with_too_many_digits() {
    for expression in [
        "1e99999",
        "1e18000 * 1e18000",
        "1e20000",
        "sum([2e19728, 2e19728])",
        r#"parseint(format("1%018000d", 0), 16)"#,
        "1e-18000 / 1e18000",
        r#""1e99999" > 0"#,
        r#"abs("1e99999")"#,
        r#"sum(["1e99999"])"#,
        r#"tonumber("1e99999")"#,
        r#"jsondecode("1e99999")"#,
        r#"yamldecode("1e99999: a")"#,
        r#"format("%g", "1e99999")"#,
        r#"lookup(tomap({a = 1}), "a", "1e99999")"#,
        r#"convert({a = ["1e99999"]}, map(list(number)))"#,
        r#"parseint(format("1%020000d", 0), 10)"#,
    ] {
        assert_uncaught(expression, "19000 digits");
    }
}

const HASHES: [&str; 4] = ["12e45678", "1e456789012", "-9876543210e99999", "3e-45678901"];

#[test]
fn a_hash_that_yaml_reads_as_a_number_leaves_its_document_usable() {
    for hash in HASHES {
        let document = format!(r#"yamldecode("commit: {hash}\nname: a")"#);
        for condition in [
            r#"it.name == "a""#,
            r#"lookup(merge(it, {}), "name") == "a""#,
            r#"!can(lookup(it, "missing"))"#,
            "length(toset([it, it])) == 1",
            "it.commit != 0 && it.commit < 1 / 0",
        ] {
            let result = evaluate(&format!("[for it in [{document}] : {condition}][0]"));
            assert_eq!(result, Ok(true.into()), "{hash}: {condition}");
        }
        let value = evaluate(&document).unwrap();
        let json = values::json::to_json(&value, &value.ty()).unwrap();
        assert_eq!(values::json::from_json(json.as_bytes(), &value.ty()).unwrap(), value);
    }
    assert_eq!(evaluate(r#"yamldecode("1e999999999") == 1 / 0"#), Ok(true.into()));
}

#[test]
fn try_catches_no_use_of_the_digits_of_such_a_hash() {
    for usage in [
        "tostring(n)",
        "upper(n)",
        "n + 1",
        "n - n",
        "sum([n])",
        "range(n)",
        "jsonencode([n])",
        "yamlencode([n])",
        "{(n) = 1}",
        "{for k in [n] : k => 1}",
        r#""a${n}""#,
        r#""%{for k in [n]}${k}%{endfor}""#,
        r#"true ? n : """#,
        r#"format("%d", n)"#,
        r#"formatlist("%v", [n])"#,
        r#"join("", [n])"#,
        r#"coalesce(n, "")"#,
        r#"tolist([n, ""])"#,
        r#"tomap({a = [n], b = [""]})"#,
        r#"setunion([n], [""])"#,
        r#"setproduct([n, ""], [1])"#,
        r#"concat(tolist([n]), tolist([""]))"#,
        r#"matchkeys([1], [n], [""])"#,
        r#"lookup(tomap({a = ""}), "b", n)"#,
        "convert([n], set(string))",
        r#"cidrhost("::/0", n)"#,
    ] {
        for hash in HASHES {
            let expression = format!(r#"[for n in [yamldecode("{hash}")] : {usage}]"#);
            assert_uncaught(&expression, "19000 digits");
        }
    }
}

#[test]
fn try_catches_nothing_that_is_unavailable() {
    for call in [r#"file("../a")"#, r#"fileset("..", "*")"#, r#"templatefile("../a", {})"#] {
        assert_uncaught(call, "outside the repository");
    }
    assert_uncaught(r#"file("~/a")"#, "set HOME");
    assert_uncaught(r#"textencodebase64("a", "IBM437")"#, "does not support");
    assert_uncaught("provider::a::b()", "cannot be called here");
}

#[test]
fn try_catches_no_invalid_text_that_opentofu_returns() {
    let result = evaluate_in(Dialect::OpenTofu, r#"try(urldecode("caf%E9"), "")"#);
    assert!(result.unwrap_err().contains("not valid UTF-8"));
}

const REFUSED: &str = r#"fileexists("../a")"#;

#[test]
fn a_refusal_passes_through_every_expression_that_needs_its_value() {
    for expression in [
        format!("can({REFUSED}) ? 1 : 2"),
        format!("true ? {REFUSED} : false"),
        format!("true && {REFUSED}"),
        format!("{REFUSED} || false"),
        format!("{REFUSED} || {REFUSED}"),
        format!("[for it in [1] : it if can({REFUSED})]"),
        in_template(&format!("can({REFUSED})")),
    ] {
        assert_uncaught(&expression, "try and can do not catch this error");
    }
}

#[test]
fn a_condition_can_avoid_a_refusal() {
    assert_eq!(evaluate(r#"true ? 1 : file("../a")"#), Ok("1".into()));
    assert_eq!(evaluate(&format!("false && {REFUSED}")), Ok(false.into()));
    assert_eq!(evaluate(&format!("try(1, {REFUSED})")), Ok(1.into()));
    for undecided in [format!("local.bool ? {REFUSED} : false"), format!("local.bool && {REFUSED}")]
    {
        assert!(!evaluate(&undecided).unwrap().is_known());
    }
}

#[test]
fn errors_that_terraform_raises_too_are_caught() {
    for expression in [
        r#"file("missing")"#,
        r#"file("src")"#,
        r#"regex("a{1001}", "a")"#,
        r#"yamldecode("[")"#,
        r#"tobool("1e99999")"#,
        r#"tonumber("1e99999999999")"#,
        "range(2000)",
    ] {
        assert_eq!(evaluate(&format!("can({expression})")), Ok(false.into()), "{expression}");
    }
}
