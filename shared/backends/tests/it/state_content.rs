//! The fingerprints of state files.

use backends::state_content::fingerprint;

#[test]
fn a_fingerprint_depends_on_serial_and_content_but_not_on_the_writer() {
    let of = |text: &str| fingerprint(text.as_bytes()).unwrap();
    let state = r#"{"serial":3,"terraform_version":"1.9.0","resources":[{"mode":"managed","type":"t","name":"a",
        "instances":[{"attributes":{"id":"1","size":2}}]}]}"#;
    let rewritten = state
        .replace("1.9.0", "1.15.5")
        .replace(r#""id":"1","size":2}"#, r#""size": 2, "id": "1"}, "sensitive_attributes": []"#);
    assert_eq!(of(state), of(&rewritten));
    assert_ne!(of(state), of(&state.replace(":3", ":4")));
    assert_ne!(of(state), of(&state.replace(":2", ":4")));
}
