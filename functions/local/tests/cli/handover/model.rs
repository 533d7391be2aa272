//! Two checkouts and Terraform take random turns. Every command sees the newest state or stops.

use super::team::{NEXT_TO_STATE, OWN_STORE, Team, output};
use crate::scene::flat;

const STEPS: u64 = 24;

fn check(team: &Team, project: &str, mut seed: u64) {
    let mut below = |limit: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % limit
    };
    let mut checkouts = [team.checkout(project), team.checkout(project)];
    let is_shared = project != OWN_STORE;
    let mut newest = "0".to_owned();
    // The checkout that has migrated the state.
    let mut owner: Option<usize> = None;
    for step in 1..=STEPS {
        let (actor, action, value) = (below(2) as usize, below(9), step.to_string());
        let has_records = owner.is_some_and(|owner| is_shared || owner == actor);
        let context = format!("step {step}: action {action} in checkout {actor}, owner {owner:?}");
        let expect = |arguments: &[&str], succeeds: bool| {
            let ran = checkouts[actor].run(arguments);
            assert_eq!(ran.code == 0, succeeds, "{context}\n{}\n{}", ran.stdout, ran.stderr);
        };
        match action {
            0..=2 => {
                expect(&["migrate"], has_records || owner.is_none());
                owner = owner.or(Some(actor));
            }
            3 | 4 => {
                expect(&["apply", "-auto-approve", &format!("-var=v={value}")], has_records);
                newest = if has_records { value } else { newest };
            }
            5 => {
                expect(&["migrate", "-back"], has_records);
                owner = owner.filter(|_| !has_records);
            }
            6 => expect(&["init"], true),
            7 if is_shared || !has_records => checkouts[actor] = team.checkout(project),
            _ => {
                team.terraform_apply(&value);
                newest = value;
                if let Some(scene) = owner.map(|owner| &checkouts[owner]) {
                    scene.run(&["plan"]).assert_refused("plumb state push -force");
                    scene.write("pulled", team.state().to_string().as_bytes());
                    scene.succeed(&["state", "push", "-force", "pulled"]);
                    assert!(flat(&scene.succeed(&["plan"]).stdout).contains("run `plumb migrate`"));
                    scene.succeed(&["migrate"]);
                }
            }
        }
        assert_eq!(team.has_pointer(), owner.is_some(), "{context}");
        let reader = below(2) as usize;
        if is_shared || owner.is_none_or(|owner| owner == reader) {
            assert_eq!(output(&checkouts[reader]), newest, "{context}");
        } else {
            checkouts[reader].run(&["output"]).assert_refused("was handed over");
        }
    }
}

#[test]
fn with_records_next_to_the_state() {
    check(&Team::s3("prod", "use_lockfile = true"), NEXT_TO_STATE, 1);
}

#[test]
fn with_a_bucket_and_a_store_in_each_checkout() {
    check(&Team::s3("default", ""), OWN_STORE, 2);
}

#[test]
fn with_a_server_and_a_store_in_each_checkout() {
    check(&Team::http(), OWN_STORE, 3);
}

#[test]
fn with_a_server_and_a_shared_store() {
    let store = tempfile::tempdir().unwrap();
    let project =
        format!("[store.dir]\npath = {:?}\n[estates.net]\ndirectory = \".\"\n", store.path());
    check(&Team::http(), &project, 4);
}
