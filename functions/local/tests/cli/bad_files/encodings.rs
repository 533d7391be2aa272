//! Files in the encodings that editors and shells use are read correctly, or give an error that
//! names the encoding.

use crate::scene::{CommandOutput, Scene, flat};

const STATE: &str =
    r#"{"version":4,"serial":1,"lineage":"l","outputs":{"o":{"value":"Köln","type":"string"}}}"#;
const MAIN: &str = "variable \"city\" {\n  sensitive = true\n}\noutput \"o\" {\n  value = nonsensitive(var.city)\n}\n";

/// Like `assert_refused`, but allows a follow-on error, which Terraform also reports.
#[track_caller]
fn assert_fails(output: &CommandOutput, says: &str) {
    assert!(output.code == 1 && flat(&output.stderr).contains(says), "{}", output.stderr);
}

fn marked(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").into_bytes()
}

/// The text in UTF-16 of both byte orders.
fn both_orders(text: &str) -> [Vec<u8>; 2] {
    let orders: [fn(u16) -> [u8; 2]; 2] = [u16::to_le_bytes, u16::to_be_bytes];
    orders.map(|order| text.encode_utf16().flat_map(order).collect())
}

/// The text in UTF-16, with and without a byte order mark.
fn utf16(text: &str) -> Vec<Vec<u8>> {
    [both_orders(text), both_orders(&format!("\u{feff}{text}"))].concat()
}

/// The text in each encoding that a byte order mark names.
fn unicode(text: &str) -> Vec<Vec<u8>> {
    both_orders(&format!("\u{feff}{text}")).into_iter().chain([marked(text)]).collect()
}

fn windows_1252(text: &str) -> Vec<u8> {
    text.chars().map(|c| u8::try_from(c).unwrap()).collect()
}

#[test]
fn a_state_with_a_byte_order_mark_is_migrated() {
    // Converting a file that has a mark adds a second one.
    let converted = both_orders(&format!("\u{feff}\u{feff}{STATE}"));
    for content in unicode(STATE).into_iter().chain(converted) {
        let scene = Scene::new(&[("main.tf", "")]);
        scene.write("pulled.json", &content);
        scene.succeed(&["migrate", "-state=pulled.json"]);
        assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, "Köln");
    }
}

#[test]
fn a_state_that_cannot_be_decoded_names_its_encoding() {
    let mut truncated = unicode(STATE).remove(0);
    truncated.pop();
    let utf32 = STATE.chars().flat_map(|c| u32::from(c).to_le_bytes()).collect();
    let [unmarked, _] = both_orders(STATE);
    for (content, named) in [
        (windows_1252(STATE), "Windows-1252"),
        (truncated, "not valid UTF-16"),
        (unmarked, "UTF-16 without a byte order mark"),
        (utf32, "UTF-32"),
    ] {
        let scene = Scene::new(&[("main.tf", "")]);
        scene.write("pulled.json", &content);
        scene.run(&["migrate", "-state=pulled.json"]).assert_refused(named);
    }
}

#[test]
fn a_remote_state_is_decoded_too() {
    let main = r#"
data "terraform_remote_state" "other" {
  backend = "local"
  config  = { path = "other.json" }
}
output "o" {
  value = data.terraform_remote_state.other.outputs.o
}
"#;
    let scene = Scene::new(&[("main.tf", main)]);
    for content in unicode(STATE) {
        scene.write("other.json", &content);
        assert!(scene.succeed(&["plan"]).stdout.contains("\"Köln\""));
    }
    scene.write("other.json", &windows_1252(STATE));
    assert_fails(&scene.run(&["plan"]), "Windows-1252");
}

#[test]
fn variables_are_never_garbled() {
    for (name, text) in
        [("v.tfvars.json", r#"{"city": "Köln"}"#), ("v.tfvars", "city = \"Köln\"\n")]
    {
        let scene = Scene::new(&[("main.tf", MAIN)]);
        let plan = ["plan", &format!("-var-file={name}")];
        scene.write(name, &marked(text));
        assert!(scene.succeed(&plan).stdout.contains("\"Köln\""), "{name}");
        scene.write(name, &windows_1252(text));
        assert_fails(&scene.run(&plan), "must be UTF-8 encoded");
        for content in utf16(text) {
            scene.write(name, &content);
            let refused = scene.run(&plan);
            refused.assert_refused("encoded in UTF-16");
            let shown: String = refused.stderr.chars().filter(char::is_ascii_graphic).collect();
            assert!(!shown.contains("ln\""), "the secret is shown: {}", refused.stderr);
        }
    }
}

#[test]
fn configuration_and_the_lock_file_may_have_a_mark_but_are_not_utf16() {
    for (name, text) in
        [("a.tf", "locals {}\n"), ("a.tf.json", "{}"), (".terraform.lock.hcl", "# none\n")]
    {
        let scene = Scene::new(&[("main.tf", "resource \"terraform_data\" \"a\" {}\n")]);
        scene.write(name, &marked(text));
        scene.succeed(&["plan"]);
        for content in utf16(text) {
            scene.write(name, &content);
            scene.run(&["plan"]).assert_refused("encoded in UTF-16");
        }
    }
}

#[test]
fn plumb_toml_is_decoded() {
    let text = "[store.dir]\r\npath = \"Köln\"\r\n[estates.a]\r\ndirectory = \".\"\r\n";
    for content in unicode(text) {
        let scene = Scene::new(&[("main.tf", "resource \"terraform_data\" \"a\" {}\n")]);
        scene.write("plumb.toml", &content);
        scene.succeed(&["apply", "-auto-approve"]);
        assert!(scene.path().join("Köln").is_dir());
    }
    let scene = Scene::new(&[("main.tf", "")]);
    scene.write("plumb.toml", &windows_1252(text));
    scene.run(&["plan"]).assert_refused("line 2 is not valid UTF-8");
}

#[test]
fn deployment_toml_is_decoded() {
    let project = "[store.dir]\npath = \".plumb\"\n[estates.a]\ndirectory = \".\"\n";
    let scene = Scene::new(&[("plumb.toml", project)]);
    let text = "\"Köln\" = 1\n";
    let serve = ["serve", "-listen=127.0.0.1:0"];
    for content in unicode(text) {
        scene.write(".plumb/serve/deployment.toml", &content);
        scene.run(&serve).assert_refused("unknown field `Köln`");
    }
    scene.write(".plumb/serve/deployment.toml", &windows_1252(text));
    scene.run(&serve).assert_refused("Windows-1252");
}
