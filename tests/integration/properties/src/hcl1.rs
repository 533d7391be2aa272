use std::path::Path;

use providers::install::{CliConfig, CliConfigSurroundings, InvalidSettings};

/// The CLI configuration, in HCL 1 or JSON. Errors point into the text, a leading comment changes
/// nothing but line numbers, and any text survives as a quoted string. Returns whether the input
/// was accepted.
///
/// # Panics
/// If one of these does not hold.
pub fn hcl1(input: &[u8]) -> bool {
    let parsed = parse(input);
    let Ok(text) = language::encoding::decode(input) else {
        assert!(parsed.is_err(), "a file in an unknown encoding was accepted");
        return false;
    };
    if let Err(error) = &parsed {
        let lines = 1..=text.split('\n').count();
        assert!(lines.contains(&(error.line as usize)), "{error}");
    }

    let commented = format!("# comment\n{text}");
    let one_line_down = |error: InvalidSettings| InvalidSettings { line: error.line + 1, ..error };
    assert_eq!(parse(commented.as_bytes()), parsed.clone().map_err(one_line_down));

    let quoted = serde_json::Value::from(&*text);
    let config = parse(format!("credentials_helper \"a\" {{ args = [{quoted}] }}").as_bytes());
    let args = config.map(|config| config.credentials_helper.map(|helper| helper.args));
    assert_eq!(args, Ok(Some(vec![text.into_owned()])));
    parsed.is_ok()
}

fn parse(text: &[u8]) -> Result<CliConfig, InvalidSettings> {
    let variable = |name: &str| (name == "HOME").then(|| "/home/ada".to_owned());
    let context =
        CliConfigSurroundings { working_directory: Path::new("/estate"), variable: &variable };
    CliConfig::parse("registry.terraform.io", ".terraformrc", text, context)
}
