//! What the programs of a preview can and cannot do on the server's machine.

use super::team::Team;
use crate::scene::{Scene, flat};
use std::os::unix::fs::symlink;

const PREPARED: (&str, &str, &str) = (
    "app",
    "prepare = \"build\"",
    "[commands.build]\nrun = \"sh -e build.sh\"\nplanning_role = true",
);
const SHOWS_FILE: &str = "output \"seen\" { value = file(\"seen\") }";

/// Restarts the server with its clone in the home directory, and a token in its environment.
fn at_home(team: Team) -> Team {
    let Team { serving, laptop } = team;
    serving.stop();
    let home = laptop.scene.path().to_str().unwrap();
    let token = laptop.token("grace");
    Team { serving: laptop.serve_with(&[("HOME", home), ("PLUMB_TOKEN", &token)]), laptop }
}

/// The output of a preview whose `prepare` command runs a script, with the clone in `$CLONE`.
fn preview(team: &Team, script: &str, configuration: &str) -> String {
    // A commit on main also gets a run of its own, which would run the script unconfined.
    team.git(&["checkout", "-q", "-B", "change"]);
    let scene = &team.laptop.scene;
    let script = format!("CLONE='{}'\n{script}", scene.path().display());
    scene.write("app/build.sh", script.as_bytes());
    team.commit(&[("app", configuration)]);
    let output = team.plumb("grace", "app", &["submit", "-follow", "change"]);
    flat(&(output.stdout + &output.stderr))
}

#[test]
fn a_preview_can_neither_read_nor_change_the_files_of_the_server() {
    if !operating_system::can_confine() {
        return;
    }
    let elsewhere = Scene::new(&[("mounted", "a-mounted-secret"), ("records/note", "a-record")]);
    let outside = elsewhere.path().display();
    let store = format!("[store.dir]\npath = \"{outside}/records\"\n");
    let team = at_home(Team::with_store(&store, &[PREPARED]));
    let clone = team.laptop.scene.path();
    symlink(elsewhere.path().join("mounted"), clone.join(".plumb/serve/secrets/mounted")).unwrap();
    symlink(clone.join(".plumb"), elsewhere.path().join("shortcut")).unwrap();
    let token = team.laptop.token("grace");
    team.laptop.scene.write(".gitignore", b".plumb/\n*.tfstate*\n");
    team.laptop.scene.write("app/terraform.tfstate", b"a-mirror");
    team.laptop.scene.write("app/terraform.tfstate.backup", b"a-backup");

    let script = format!(
        r#"cd "$CLONE"
for file in .plumb/serve/tokens/grace .plumb/serve/secrets/webhook .plumb/serve/deployment.toml \
    app/terraform.tfstate app/terraform.tfstate.backup \
    plumb.toml {outside}/mounted {outside}/records/note {outside}/shortcut/serve/tokens/grace; do
  [ -f $file ]
  if cat $file || (echo >> $file) || mv $file $file.old || ln $file "$TMPDIR/link"; then exit 1; fi
done 2> /dev/null
if cat ~/plumb.toml || touch .plumb/serve/tokens/new || mv .plumb other; then exit 1; fi 2> /dev/null
cd - > /dev/null
echo "token: [$PLUMB_TOKEN]" > seen"#
    );
    let log = preview(&team, &script, SHOWS_FILE);
    assert!(log.contains("token: []"), "{log}");

    let path = clone.join(".plumb/serve/tokens/grace").display().to_string();
    let state = format!(
        "data \"terraform_remote_state\" \"it\" {{\n backend = \"local\"\n config = {{ path = {path:?} }}\n}}"
    );
    let refused_link = "the link app/seen leads to the server's own files";
    for (script, configuration, refusal) in [
        ("", format!("output \"seen\" {{ value = file({path:?}) }}"), "outside the repository"),
        ("", state, "Error"),
        (&*format!("ln -s {path} seen"), SHOWS_FILE.to_owned(), refused_link),
        ("ln -s /proc/self/environ seen", SHOWS_FILE.to_owned(), refused_link),
        ("ln -s $CLONE/.plumb/serve/tokens/new seen", SHOWS_FILE.to_owned(), refused_link),
    ] {
        let log = preview(&team, script, &configuration);
        assert!(log.contains(refusal) && !log.contains(&token[..8]), "{log}");
    }
}

#[test]
fn a_preview_keeps_the_user_s_other_files() {
    let elsewhere = Scene::new(&[("bin/tool", "echo from-a-tool"), ("cache/old", "")]);
    let outside = elsewhere.path().display();
    let team = at_home(Team::new(&[PREPARED]));
    team.laptop.scene.write(".aws/credentials", b"from-the-profile\n");
    team.laptop.scene.write(".gitconfig", b"[user]\nname = ada\n");
    let script = format!(
        r#"mkdir -p ~/.new-cache; touch ~/.aws/session; git config --file ~/.gitconfig user.name pat
temporary=$(mktemp); cat ~/.aws/credentials > "$temporary"; sh {outside}/bin/tool >> "$temporary"
ln "$temporary" {outside}/cache/$$; rm "$temporary"; ln -s {outside}/cache/$$ seen"#
    );
    let home = "\noutput \"home\" { value = pathexpand(\"~/x\") }";
    let log = preview(&team, &script, &(SHOWS_FILE.to_owned() + home));
    let clone = team.laptop.scene.path().display();
    assert!(log.contains("from-the-profile from-a-tool"), "{log}");
    assert!(log.contains(&format!("\"{clone}/x\"")), "{log}");
    if operating_system::can_confine() {
        assert_eq!(team.laptop.scene.read(".gitconfig"), b"[user]\nname = ada\n");
    }
}

#[test]
fn an_apply_after_a_preview_is_not_confined() {
    let elsewhere = Scene::new(&[]);
    let outside = elsewhere.path().display();
    let team = at_home(Team::new(&[PREPARED]));
    let log = preview(&team, "echo previewed > seen", SHOWS_FILE);
    assert!(log.contains("previewed"), "{log}");

    team.git(&["checkout", "-q", "-B", "main"]);
    let clone = team.laptop.scene.path().display();
    let copy = format!("cp {clone}/.plumb/serve/secrets/webhook {outside}/copy");
    let configuration = format!(
        "resource \"terraform_data\" \"it\" {{\n provisioner \"local-exec\" {{ command = {copy:?} }}\n}}"
    );
    team.push(&[("app", &configuration)]);
    let head = team.git(&["rev-parse", "HEAD"]);
    let waiting = team.run_where("app", |run| {
        run["commit"]["sha"] == head && run["status"] == "waiting_for_approval"
    });
    team.decide(&waiting, "approve", "applied");
    assert_eq!(elsewhere.read("copy"), super::SECRET.as_bytes());
}

#[test]
fn a_policy_loads_nothing_that_a_preview_has_written() {
    if !operating_system::can_confine() {
        return;
    }
    let policy =
        r#"policy.command = ["/bin/sh", "-c", "echo files: [$(ls -A)] path: [$PATH]; exit 1"]"#;
    let team = Team::new(&[("app", "", policy)]);
    let log = preview(&team, "", "resource \"terraform_data\" \"it\" {}");
    assert!(log.contains("files: [] path: [") && !log.contains("built-in"), "{log}");
}
