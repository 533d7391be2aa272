//! Mocks and overrides of ephemeral resources in `plumb test`.

use crate::estate::Estate;

const CONFIGURATION: &str = r#"
variable "expected" {}

ephemeral "test_token" "each" {
  for_each = var.expected
  name     = each.key
  renew_ms = 1

  lifecycle {
    postcondition {
      condition     = can(regex(each.value, self.value)) && self.name == each.key
      error_message = "Unexpected token."
    }
  }
}

resource "test_thing" "user" {
  name     = "user"
  password = ephemeral.test_token.each["a"].value
}
"#;

const GENERATED: &str = r#"
mock_provider "test" {}
run "generated" {
  variables { expected = { a = "^[a-z0-9]{8}$" } }
}
"#;

const GIVEN: &str = r#"
mock_provider "test" {
  source = "./mocks"
  override_ephemeral {
    target = ephemeral.test_token.each["b"]
    values = { value = "overridden" }
  }
}
variables { expected = { a = "^default$", b = "^overridden$" } }
run "planned" { command = plan }
run "applied" {}
"#;

const MOCKS: &str = r#"
mock_ephemeral "test_token" {
  defaults = { value = "default" }
}
"#;

const WITHOUT_MOCK: &str = r#"
override_ephemeral {
  target = ephemeral.test_token.each
  values = { value = "file" }
}
run "of_the_file" {
  command = plan
  variables { expected = { a = "^file$" } }
}
run "of_the_run" {
  command = plan
  variables { expected = { a = "^run$" } }
  override_ephemeral {
    target = ephemeral.test_token.each
    values = { value = "run" }
  }
}
"#;

#[test]
fn mocked_ephemeral_resources_are_never_opened() {
    let estate = Estate::new(CONFIGURATION);
    estate.write("generated.tftest.hcl", GENERATED);
    estate.write("given.tftest.hcl", GIVEN);
    estate.write("mocks/tokens.tfmock.hcl", MOCKS);
    estate.write("without_mock.tftest.hcl", WITHOUT_MOCK);
    let tested = estate.succeed(&["test"]);
    assert!(tested.stdout.contains("5 passed, 0 failed"), "{}", tested.printed());
    for call in estate.calls() {
        assert!(!["open", "renew", "close"].contains(&call.call.as_str()), "{}", call.call);
    }
}

#[test]
fn invalid_ephemeral_mocks_are_refused() {
    let estate = Estate::new(CONFIGURATION);
    let tests = r#"
mock_provider "test" {
  mock_ephemeral "test_token" {}
  mock_ephemeral "test_token" {}
  override_ephemeral { target = test_thing.user }
  override_data { target = ephemeral.test_token.each }
}
"#;
    estate.write("invalid.tftest.hcl", tests);
    estate.run(&["test"]).assert_failed(&[
        "Duplicate mock_ephemeral block",
        "You can only target ephemeral resources from override_ephemeral blocks",
        "You can only target data sources from override_data blocks",
    ]);
}
