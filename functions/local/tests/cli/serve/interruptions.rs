//! Runs that are stopped, or whose server ends.

use super::{CONFIGURATION, Laptop, SECRET, TIMEOUT, sha};
use std::path::Path;
use std::time::{Duration, Instant};

#[test]
fn a_run_waits_across_the_end_of_the_process() {
    let laptop = Laptop::new(CONFIGURATION);
    let serving = laptop.serve();
    let token = laptop.token("grace");
    let first = serving.pushed(&sha("b"));
    let second = sha("c");
    serving.says("waiting for approval");
    let waiting = serving.reaches(&first, &token, "waiting_for_approval");
    serving.kill();
    let serving = laptop.serve();
    assert_eq!(laptop.token("grace"), token, "a token stays");
    assert_eq!(serving.get_run(&first, &token)["status"], "waiting_for_approval");
    serving.approve(&first, &token, &waiting);
    serving.reaches(&first, &token, "applied");
    assert_eq!(serving.pushed(&sha("b")), first, "what is over is not begun again");

    // The restarted server also handles new pushes.
    laptop.advance_branch(&sha("b"), &second);
    let second = serving.pushed(&second);
    serving.reaches(&second, &token, "nothing_to_do");
    assert_eq!(serving.stop(), Some(0));
}

#[test]
fn a_run_whose_execution_was_not_begun_is_begun_by_the_next_process() {
    let laptop = Laptop::new(CONFIGURATION);
    let serving = laptop.serve();
    let executions = laptop.scene.path().join(".plumb/serve/executions");
    let away = executions.with_extension("away");
    std::fs::rename(&executions, &away).unwrap();
    std::fs::write(&executions, "").unwrap();
    assert_eq!(serving.push(&sha("b"), SECRET).0, 503, "it is written down, and cannot be begun");
    serving.kill();
    std::fs::remove_file(&executions).unwrap();
    std::fs::rename(&away, &executions).unwrap();

    let serving = laptop.serve();
    let token = laptop.token("grace");
    let bearer = format!("Bearer {token}");
    let (_, listed) =
        serving.request("GET", "/runs?estate=network", &[("authorization", &bearer)], "");
    let run = listed["runs"][0]["run"].as_str().unwrap().to_owned();
    let waiting = serving.reaches(&run, &token, "waiting_for_approval");
    assert_eq!(serving.pushed(&sha("b")), run, "the same delivery again");
    serving.approve(&run, &token, &waiting);
    serving.reaches(&run, &token, "applied");
}

/// More provisioners than run at once, each of which waits for a file. Nothing depends on them, so
/// an apply may pause between them.
fn slow(folder: &Path) -> String {
    let begun = folder.join("begun");
    let go = folder.join("go");
    format!(
        r#"
resource "terraform_data" "first" {{
  input = "x"
}}
resource "terraform_data" "second" {{
  count      = 11
  input      = "y"
  depends_on = [terraform_data.first]
  provisioner "local-exec" {{
    command = "touch {begun}; while [ ! -e {go} ]; do sleep 0.05; done"
  }}
}}
"#,
        begun = begun.display(),
        go = go.display(),
    )
}

#[test]
fn an_apply_ends_what_it_has_in_flight_and_the_next_process_does_the_rest() {
    let folder = tempfile::tempdir().unwrap();
    let laptop = Laptop::new(&slow(folder.path()));
    let serving = laptop.serve();
    let token = laptop.token("grace");
    let run = serving.pushed(&sha("b"));
    let waiting = serving.reaches(&run, &token, "waiting_for_approval");
    serving.approve(&run, &token, &waiting);
    let deadline = Instant::now() + TIMEOUT;
    while !folder.path().join("begun").exists() {
        assert!(Instant::now() < deadline, "the provisioner never began");
        std::thread::sleep(Duration::from_millis(20));
    }
    let pid = rustix::process::Pid::from_child(&serving.child);
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    serving.says("Stopping");
    std::fs::write(folder.path().join("go"), "").unwrap();
    let mut serving = serving;
    assert_eq!(serving.child.wait().unwrap().code(), Some(0));
    let mut records = std::fs::read_dir(laptop.scene.path().join(".plumb/records/network/r/i"))
        .unwrap()
        .map(|entry| std::fs::read_to_string(entry.unwrap().path()));
    assert!(
        records.any(|record| record.unwrap().contains("\"kind\":\"shell\"")),
        "nothing new begins"
    );
    let serving = laptop.serve();
    let applied = serving.reaches(&run, &token, "applied");
    assert!(applied["text"].as_str().unwrap().contains("added"), "{applied:#}");
    std::fs::create_dir_all(laptop.scene.path().join("network")).unwrap();
    let listed = laptop.scene.succeed(&["-chdir=network", "state", "list"]).stdout;
    assert_eq!(listed.lines().count(), 12, "{listed}");
}

#[test]
fn sigterm_cancels_what_is_still_in_flight_after_a_few_seconds() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = slow(folder.path()).replace("= 11", "= 1");
    // The command ends by itself, and successfully, long after it should have been cancelled.
    let laptop = Laptop::new(&configuration.replace("; while", "; sleep 30; exit; while"));
    let serving = laptop.serve();
    let token = laptop.token("grace");
    let run = serving.pushed(&sha("b"));
    serving.approve(&run, &token, &serving.reaches(&run, &token, "waiting_for_approval"));
    let deadline = Instant::now() + TIMEOUT;
    while !folder.path().join("begun").exists() {
        assert!(Instant::now() < deadline, "the provisioner never began");
        std::thread::sleep(Duration::from_millis(20));
    }
    assert_eq!(serving.stop(), Some(0));
    let mut records = std::fs::read_dir(laptop.scene.path().join(".plumb/records/network/r/i"))
        .unwrap()
        .map(|entry| std::fs::read_to_string(entry.unwrap().path()));
    assert!(records.any(|record| record.unwrap().contains("\"status\":\"tainted\"")));
}

#[test]
fn an_apply_is_followed_stopped_and_retried() {
    let folder = tempfile::tempdir().unwrap();
    let laptop = Laptop::new(&slow(folder.path()));
    let serving = laptop.serve();
    let token = laptop.token("grace");
    let remote = format!("-remote=http://{}", serving.address);
    let plumb = |arguments: &[&str]| laptop.client(&serving, "grace", arguments);
    let run = serving.pushed(&sha("b"));
    serving.approve(&run, &token, &serving.reaches(&run, &token, "waiting_for_approval"));
    let await_line = |line: &str| {
        let deadline = Instant::now() + TIMEOUT;
        while !serving.get_run(&run, &token)["text"].as_str().unwrap().contains(line) {
            assert!(Instant::now() < deadline, "{line:?} never appeared");
            std::thread::sleep(Duration::from_millis(100));
        }
    };
    std::thread::scope(|scope| {
        let following = scope.spawn(|| {
            let arguments = ["logs", "-follow", &remote, &run];
            laptop.scene.run_with(&arguments, &[("PLUMB_TOKEN", &token)], "")
        });
        await_line("(local-exec): Executing");
        plumb(&["cancel", &remote, &run]).assert_refused("plumb stop");
        assert_eq!(plumb(&["stop", &remote, &run]).stdout, format!("Run {run} is stopping.\n"));
        await_line("Stopping, as requested by grace");
        std::fs::write(folder.path().join("go"), "").unwrap();
        let followed = following.join().unwrap();
        assert_eq!(
            (followed.code, followed.stdout.matches("first: Creation complete").count()),
            (1, 1),
            "{}",
            followed.stdout
        );
        assert!(followed.stdout.ends_with("failed (stopped)\n"), "{}", followed.stdout);
    });
    let retry = plumb(&["retry", "-json", &remote, &run]);
    assert_eq!(retry.code, 0, "{}", retry.stderr);
    let retry = retry.json();
    let retry = serving.get_run(retry["run"].as_str().unwrap(), &token);
    assert_eq!([&retry["author"], &retry["mode"]], ["grace", "deploy"]);
}
