//! Grouping of the same warning from several places.

use crate::scene::Scene;

const QUOTED: &str = "resource \"terraform_data\" \"NAME\" {\n  lifecycle {\n    ignore_changes = [\"input\"]\n  }\n}\n";
const CHECK: &str = "check \"NAME\" {\n  assert {\n    condition     = var.ok\n    error_message = \"no\"\n  }\n}\n";

#[test]
fn warnings_of_one_kind_are_shown_once() {
    let quoted = ["a", "b", "c"].map(|name| QUOTED.replace("NAME", name)).concat();
    let checks = ["x", "y"].map(|name| CHECK.replace("NAME", name)).concat();
    let main = format!("variable \"ok\" {{\n  default = false\n}}\n{quoted}{checks}");
    let scene = Scene::new(&[("main.tf", &main)]);
    let count = |text: &str, part: &str| text.matches(part).count();
    let planned = scene.succeed(&["plan"]).stdout;
    assert_eq!(count(&planned, "Quoted references are deprecated"), 1, "{planned}");
    assert!(planned.contains("(and 2 more similar warnings elsewhere)"), "{planned}");
    // Messages written by the configuration's author are never grouped.
    assert_eq!(count(&planned, "Check block assertion failed"), 2, "{planned}");
    let compact = scene.succeed(&["plan", "-compact-warnings"]).stdout;
    let listed = "- Quoted references are deprecated\n  on main.tf line 6 (and 2 more)\n- Check block assertion failed\n  on main.tf line 21\n";
    assert!(compact.contains(listed), "{compact}");
    // JSON output has every warning.
    let validated = scene.succeed(&["validate", "-json"]).json();
    assert_eq!(validated["warning_count"], 3);
    scene.write("main.tf", main.replace(&QUOTED.replace("NAME", "c"), "").as_bytes());
    let planned = scene.succeed(&["plan"]).stdout;
    assert!(planned.contains("(and one more similar warning elsewhere)"), "{planned}");
}

#[test]
fn a_plan_warns_of_settings_without_effect() {
    let limit = |key: &str| format!("[[limits]]\nconcurrency = 1\n{key}");
    let dns = "resource \"aws_route53_zone\" \"a\" {}";
    let uninstalled = "module \"m\" { source = \"acme/dns/aws\" }";
    for (setting, other_estate, warning) in [
        ("[approvals]\nrequired = true".to_owned(), dns, Some("deployment.toml")),
        ("approvals = { required = true }".to_owned(), dns, Some("deployment.toml")),
        (limit("types = ['aws_rout53_*']"), dns, Some("aws_rout53_*")),
        (limit("provider = 'awz'"), dns, Some("awz")),
        (limit("types = ['terraform_*']"), dns, None),
        (limit("types = ['aws_route53_*']"), dns, None),
        (limit("types = ['aws_route53_*']"), uninstalled, None),
    ] {
        let project = format!(
            "[estates.dns]\ndirectory = 'dns'\n[estates.app]\ndirectory = 'app'\n{setting}"
        );
        let scene = Scene::new(&[
            ("plumb.toml", &project),
            ("app/main.tf", "resource \"terraform_data\" \"a\" {}"),
            ("dns/main.tf", other_estate),
        ]);
        let output = scene.succeed(&["-chdir=app", "plan"]).stdout;
        assert_eq!(output.contains("has no effect"), warning.is_some(), "{setting}: {output}");
        assert!(output.contains(warning.unwrap_or_default()), "{setting}: {output}");
    }
}
