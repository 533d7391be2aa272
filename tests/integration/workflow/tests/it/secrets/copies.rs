//! Values in which a provider repeats a sensitive argument, and values that are computed from them.

use crate::estate::{Estate, RunOutput};

const CLOUD: [(&str, &str); 1] = [("TEST_PROVIDER_CLOUD", "1")];

/// The provider returns a secret in hexadecimal, which no comparison finds.
fn encoding(secret: &str) -> String {
    format!(
        r#"
data "test_ticket" "encoded" {{
  command = "printf ${{sensitive("{secret}")}} | od -An -tx1 | tr -d ' \n'"
}}
resource "test_thing" "user" {{
  name = "user"
  tags = {{ data = upper(data.test_ticket.encoded.result), plain = "{}" }}
}}
resource "test_thing" "each" {{
  for_each = toset([tostring(length(data.test_ticket.encoded.result))])
  name     = "each"
}}
output "data" {{ value = data.test_ticket.encoded.result }}
"#,
        secret.len()
    )
}

/// Every secret starts with "canary".
#[track_caller]
fn run_hidden(estate: &Estate, arguments: &[&str]) -> RunOutput {
    let output = estate.run_with(arguments, &CLOUD);
    let printed = output.printed().to_lowercase();
    assert_eq!(output.status.code(), Some(0), "{arguments:?}\n{printed}");
    for spelling in ["canary", "63616e617279", "y2fuyxj5"] {
        assert!(!printed.contains(spelling), "{arguments:?} prints a secret\n{printed}");
    }
    output
}

#[test]
fn an_encoded_copy_is_hidden_through_a_rotation_and_a_deletion_and_programs_still_get_it() {
    let estate = Estate::new(&encoding("canary-one"));
    run_hidden(&estate, &["apply", "-auto-approve"]);
    run_hidden(&estate, &["state", "show", "test_thing.user"]);
    run_hidden(&estate, &["plan", "-detailed-exitcode"]);
    let outputs = estate.run_with(&["output", "-json"], &CLOUD).json();
    assert_eq!(outputs["data"]["value"], "63616e6172792d6f6e65");
    assert_eq!(outputs["data"]["sensitive"], false);

    estate.configure(&encoding("canary-second"));
    let rotation = run_hidden(&estate, &["apply", "-auto-approve"]);
    assert!(rotation.stdout.contains(r#""10" -> "13""#), "{}", rotation.stdout);
    estate.configure("");
    run_hidden(&estate, &["apply", "-auto-approve"]);
}

const ECHO: &str = r#"
resource "terraform_data" "first" { input = { secret = sensitive("canary-one"), plain = "seen" } }
output "encoded" { value = base64encode(terraform_data.first.output.secret) }
output "plain" { value = terraform_data.first.output.plain }
"#;

#[test]
fn a_record_without_marks_on_its_copies_is_hidden_and_not_rewritten() {
    let estate = Estate::new(ECHO);
    run_hidden(&estate, &["apply", "-auto-approve"]);
    let mut records = std::fs::read_dir(estate.path().join(".plumb/records/default/r/i")).unwrap();
    let path = records.next().unwrap().unwrap().path();
    let marks = r#","concealed_paths":[[{"attribute":"output"},{"attribute":"secret"}]]"#;
    let marked = std::fs::read_to_string(&path).unwrap();
    assert!(marked.contains(marks), "{marked}");
    let unmarked = marked.replace(marks, "");
    std::fs::write(&path, &unmarked).unwrap();
    run_hidden(&estate, &["state", "show", "terraform_data.first"]);
    run_hidden(&estate, &["plan", "-detailed-exitcode"]);

    estate.configure(&format!("{ECHO}resource \"terraform_data\" \"second\" {{}}"));
    let applied = run_hidden(&estate, &["apply", "-auto-approve"]);
    assert!(applied.stdout.contains(r#"plain = "seen""#), "{}", applied.stdout);
    assert_eq!(std::fs::read_to_string(&path).unwrap(), unmarked);
}

#[test]
fn nonsensitive_shows_an_output_that_was_hidden() {
    let estate = Estate::new(ECHO);
    run_hidden(&estate, &["apply", "-auto-approve"]);
    let disclosed = ECHO.replace("base64encode(", "nonsensitive(base64encode(");
    let disclosed = disclosed.replace("output.secret)", "output.secret))");
    estate.configure(&format!("{disclosed}resource \"terraform_data\" \"second\" {{}}"));
    estate.succeed(&["apply", "-auto-approve"]);
    let outputs = estate.succeed(&["output"]).stdout;
    assert!(outputs.contains("Y2FuYXJ5"), "{outputs}");
}

#[test]
fn an_output_is_shown_again_only_if_all_its_references_are_inside_nonsensitive() {
    let configuration = |first: &str, second: &str| {
        format!(
            r#"resource "terraform_data" "it" {{ input = sensitive("canary-one") }}
locals {{
  copy  = terraform_data.it.output
  plain = "canary-one"
}}
output "inside" {{ value = "${{trimspace({first})}}:80" }}
output "beside" {{ value = "${{{first}}} and ${{{second}}}" }}
"#
        )
    };
    let estate = Estate::new(&configuration("local.copy", "local.copy"));
    run_hidden(&estate, &["apply", "-auto-approve"]);
    let disclosed = configuration("nonsensitive(local.copy)", "local.plain");
    estate.configure(&format!("{disclosed}resource \"terraform_data\" \"second\" {{}}"));
    estate.succeed(&["apply", "-auto-approve"]);
    let outputs = estate.succeed(&["output"]).stdout;
    assert_eq!(outputs, "beside = <sensitive>\ninside = \"canary-one:80\"\n");
}

#[test]
fn the_result_of_a_removed_data_source_is_a_known_secret_although_its_record_has_no_mark() {
    // The block with the alias is removed too, so the plan has no reason to start the provider.
    for reference in ["test", "test.other"] {
        let estate = Estate::new(&format!(
            r#"provider "test" {{
  alias = "other"
  world = "world"
}}
data "test_ticket" "encoded" {{
  provider = {reference}
  command  = "printf ${{sensitive("canary-one")}} | od -An -tx1 | tr -d ' \n'"
}}
"#
        ));
        run_hidden(&estate, &["apply", "-auto-approve"]);
        let records = estate.path().join(".plumb/records/default/r/i");
        let path = std::fs::read_dir(records).unwrap().next().unwrap().unwrap().path();
        let marked = std::fs::read_to_string(&path).unwrap();
        let (start, marks) = marked.split_once(r#","concealed_paths":"#).unwrap();
        std::fs::write(&path, [start, marks.split_once("]]").unwrap().1].concat()).unwrap();

        estate.configure("resource \"terraform_data\" \"other\" {}");
        let policy = r#"command = ["/bin/sh", "-c", "echo got 63616e6172792d6f6e65; exit 1"]"#;
        let settings = "[estates.default]\ndirectory = \".\"\n[estates.default.policy]\n";
        estate.write("plumb.toml", &format!("{settings}{policy}\n"));
        estate.run_with(&["plan"], &CLOUD).assert_failed(&["got (sensitive value)"]);
    }
}

#[test]
fn of_two_equal_arguments_of_a_module_only_the_one_with_a_copy_is_hidden() {
    for order in ["local.plain, local.secret", "local.secret, local.plain"] {
        let estate = Estate::new(ECHO);
        run_hidden(&estate, &["apply", "-auto-approve"]);
        estate.write(
            "m/main.tf",
            "variable \"v\" { type = string }\nresource \"terraform_data\" \"r\" { input = var.v }",
        );
        estate.configure(&format!(
            r#"{ECHO}
resource "terraform_data" "new" {{}}
locals {{
  secret = "${{terraform_data.new.id}}-${{terraform_data.first.output.secret}}"
  plain  = "${{terraform_data.new.id}}-public"
}}
module "m" {{
  source = "./m"
  count  = 2
  v      = [{order}][count.index]
}}
"#
        ));
        run_hidden(&estate, &["init"]);
        let plan = run_hidden(&estate, &["plan"]).stdout;
        assert_eq!(plan.matches("input  = (sensitive value)").count(), 1, "{plan}");
    }
}
