//! Damaged or unexpected files: each gives one clear error.

mod encodings;

use crate::scene::Scene;

const ONE: &str = "resource \"terraform_data\" \"a\" {}\n";

fn binary() -> Vec<u8> {
    (0..4096_u32).map(|i| (i.wrapping_mul(2_654_435_761) >> 13) as u8).collect()
}

fn nested() -> Vec<u8> {
    format!("{}{}", "[".repeat(10_000), "]".repeat(10_000)).into_bytes()
}

fn contents() -> [(&'static str, Vec<u8>); 4] {
    [
        ("binary", binary()),
        ("truncated", b"{\"format\":1,\"wri".to_vec()),
        ("a megabyte", vec![b'x'; 1 << 20]),
        ("nested", nested()),
    ]
}

#[track_caller]
fn assert_clear(scene: &Scene, arguments: &[&str], label: &str) {
    let output = scene.run(arguments);
    assert_eq!(output.code, 1, "{label}: {arguments:?}\n{}\n{}", output.stdout, output.stderr);
    assert!(output.stderr.contains("Error: "), "{label}: {}", output.stderr);
    assert!(!output.stderr.contains("panicked"), "{label}: {}", output.stderr);
    assert!(output.stderr.len() < 80_000, "{label}: {} bytes of errors", output.stderr.len());
}

#[test]
fn plans() {
    let scene = Scene::new(&[("main.tf", ONE)]);
    scene.succeed(&["plan", "-out=good.bin"]);
    let good = scene.read("good.bin");
    let mut flipped = good.clone();
    let last = flipped.len() - 1;
    flipped[last] ^= 1;
    let mut cases = contents().to_vec();
    cases.push(("cut off", good[..good.len() / 2].to_vec()));
    cases.push(("one bit", flipped));
    cases.push(("empty", Vec::new()));
    for (label, content) in cases {
        scene.write("bad.bin", &content);
        for command in
            [&["apply", "bad.bin"][..], &["show", "bad.bin"], &["validate", "-plan=bad.bin"]]
        {
            assert_clear(&scene, command, label);
        }
    }
    scene.run(&["apply", "nowhere.bin"]).assert_refused("nowhere.bin");
    assert_eq!(scene.succeed(&["state", "list"]).stdout, "");
}

#[test]
fn configurations() {
    for (label, content) in contents() {
        let scene = Scene::new(&[]);
        scene.write("main.tf", &content);
        for command in ["init", "validate", "plan"] {
            assert_clear(&scene, &[command], label);
        }
    }
    let scene = Scene::new(&[]);
    let deep = String::from_utf8(nested()).unwrap();
    scene.write("main.tf", format!("output \"x\" {{\n  value = {deep}\n}}\n").as_bytes());
    let output = scene.run(&["validate"]);
    assert!(matches!(output.code, 0 | 1), "{}", output.stderr);
}

#[test]
fn records() {
    let scene = Scene::new(&[("main.tf", ONE)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let record = ".plumb/records/default/r/i/terraform_5fdata.a.record";
    let good = scene.read(record);
    for (label, content) in contents() {
        scene.write(record, &content);
        for command in ["plan", "show"] {
            assert_clear(&scene, &[command], label);
        }
    }
    scene.write(record, &good);
    scene.succeed(&["plan"]);
}

#[test]
fn lock_files() {
    for (label, content) in contents() {
        let scene = Scene::new(&[("main.tf", ONE)]);
        scene.write(".terraform.lock.hcl", &content);
        for command in ["init", "plan"] {
            assert_clear(&scene, &[command], label);
        }
    }
}

#[test]
fn keys_that_others_can_read() {
    use std::os::unix::fs::PermissionsExt;
    let scene = Scene::new(&[("main.tf", ONE)]);
    scene.succeed(&["plan", "-out=plan.bin"]);
    let key = scene.path().join(".plumb/key");
    std::fs::set_permissions(key, std::fs::Permissions::from_mode(0o644)).unwrap();
    scene.run(&["apply", "plan.bin"]).assert_refused("chmod 600");
}

#[test]
fn of_the_two_errors_about_a_name_without_attribute_one_has_a_place() {
    let scene = Scene::new(&[("main.tf", "output \"o\" { value = var }\n")]);
    let stderr = scene.run(&["validate"]).stderr;
    assert_eq!(stderr.matches("Error: ").count(), 2, "{stderr}");
    assert_eq!(stderr.matches("on main.tf").count(), 1, "{stderr}");
}

#[test]
fn an_invalid_module_source_is_not_quoted_if_it_may_hold_credentials() {
    for (source, version) in [
        ("git::https://ada:canary@example.com:port/x.git", ""),
        ("https://ada:canary@example.com/x//../y", ""),
        ("github.com/acme?sshkey=canary", ""),
        ("oci://ada:canary@example.com/x", ""),
        ("ada:canary@example.com/a/b/c", "version = \"1.0.0\""),
    ] {
        let main = format!("module \"m\" {{\n  source = {source:?}\n  {version}\n}}\n");
        let scene = Scene::new(&[("main.tf", &main)]);
        for command in [&["validate"][..], &["validate", "-json"]] {
            let result = scene.run(command);
            let output = format!("{}{}", result.stdout, result.stderr);
            assert!(result.code == 1 && output.contains("module source"), "{output}");
            assert!(output.contains("main.tf") && !output.contains("canary"), "{output}");
        }
    }
}
