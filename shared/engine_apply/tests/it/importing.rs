//! Imports of existing objects.

use crate::harness::{TestEstate, actions};
use engine_model::plan::{ImportKey, PlanMode};
use values::Value;

const TEXT: &str = r#"
    resource "terraform_data" "a" {}
    import {
      to = terraform_data.a
      id = "known"
    }
"#;

#[tokio::test]
async fn an_object_is_recorded_though_nothing_changes() {
    let estate = TestEstate::new();
    let plan = estate.plan(TEXT).await;
    assert!(actions(&plan).is_empty());
    let imports: Vec<_> = plan.imports.iter().map(|(a, id)| (a.to_string(), id.clone())).collect();
    assert_eq!(imports, [("terraform_data.a".to_owned(), ImportKey::Id("known".into()))]);
    let applied = estate.apply(TEXT).await;
    assert_eq!(applied.summary.import, 1);
    assert_eq!(applied.summary.add, 0);
    let state = estate.state();
    let recorded = &state.instances[&"terraform_data.a".parse().unwrap()];
    assert!(recorded.current.as_ref().unwrap().attributes.contains("\"known\""));
    let again = estate.plan(TEXT).await;
    assert!(again.imports.is_empty() && again.changes.is_empty());
}

#[tokio::test]
async fn an_object_is_imported_and_changed_at_once() {
    let estate = TestEstate::new();
    let text = TEXT.replace("{}", "{ input = 1 }");
    assert_eq!(actions(&estate.plan(&text).await), ["terraform_data.a Update"]);
    let applied = estate.apply(&text).await;
    assert_eq!(applied.summary.import, 1);
    assert_eq!(applied.summary.change, 1);
    let text = estate.plan(&text).await;
    assert!(text.changes.is_empty());
}

#[tokio::test]
async fn one_block_imports_many_objects_under_computed_keys() {
    let estate = TestEstate::new();
    let text = r#"
        locals { known = { a = "one", b = "two" } }
        resource "terraform_data" "r" { for_each = local.known }
        import {
          for_each = local.known
          to       = terraform_data.r[each.key]
          id       = each.value
        }
    "#;
    let plan = estate.plan(text).await;
    let imports: Vec<_> = plan.imports.iter().map(|(a, id)| format!("{a} {id}")).collect();
    assert_eq!(imports, ["terraform_data.r[\"a\"] \"one\"", "terraform_data.r[\"b\"] \"two\""]);
}

#[tokio::test]
async fn an_object_is_imported_into_a_module() {
    let estate = TestEstate::new();
    let root = r#"
        module "m" {
          source = "./m"
          count  = 1
        }
        import {
          to = module.m[0].terraform_data.r
          id = "known"
        }
    "#;
    let files = [("main.tf", root), ("m/main.tf", r#"resource "terraform_data" "r" {}"#)];
    let (plan, applied, _) = estate.apply_in(&files, &[], PlanMode::Normal).await;
    assert_eq!(plan.imports.len(), 1);
    assert_eq!(applied.summary.import, 1);
}

#[tokio::test]
async fn identifiers_must_be_known_texts() {
    let estate = TestEstate::new();
    let with_id = |id: &str| TEXT.replace("\"known\"", id);
    for id in ["\"\"", "null"] {
        assert_eq!(estate.errors(&with_id(id)).await, ["Invalid import id argument"], "{id}");
    }
    assert_eq!(estate.errors(&with_id("[]")).await, ["Incorrect value type"]);
    let unknown = with_id("terraform_data.other.id") + "resource \"terraform_data\" \"other\" {}";
    assert_eq!(estate.errors(&unknown).await, ["Invalid import id argument"]);
}

#[tokio::test]
async fn targets_must_be_declared() {
    let estate = TestEstate::new();
    let missing = "Configuration for import target does not exist";
    let nothing = TEXT.replace("resource \"terraform_data\" \"a\" {}", "");
    assert_eq!(estate.errors(&nothing).await, [missing]);
    let beyond = r#"
        resource "terraform_data" "a" { count = 1 }
        import {
          to = terraform_data.a[7]
          id = "x"
        }
    "#;
    assert_eq!(estate.errors(beyond).await, [missing]);
}

#[tokio::test]
async fn an_address_that_cannot_be_meant_is_found_by_validation() {
    let estate = TestEstate::new();
    let errors = async |to: &str, for_each: &str| {
        let text = format!(
            r#"
            resource "terraform_data" "one" {{}}
            resource "terraform_data" "many" {{ count = 1 }}
            resource "terraform_data" "each" {{ for_each = toset(["a"]) }}
            module "m" {{ source = "./m" }}
            import {{
              {for_each}
              to = {to}
              id = "x"
            }}
        "#
        );
        let files = [("main.tf", text.as_str()), ("m/main.tf", "")];
        let diagnostics = estate.validate_in(&files).await;
        diagnostics
            .iter()
            .filter(|diagnostic| diagnostic.is_error())
            .map(|diagnostic| diagnostic.detail.clone())
            .collect::<Vec<_>>()
    };
    for (to, detail) in [
        ("terraform_data.one[0]", "The target resource does not use count."),
        ("terraform_data.one[\"a\"]", "The target resource does not use for_each."),
        ("terraform_data.many", "The target resource is using count."),
        ("terraform_data.many[\"a\"]", "The target resource does not use for_each."),
        ("terraform_data.each", "The target resource is using for_each."),
        ("terraform_data.each[0]", "The target resource does not use count."),
        (
            "terraform_data.none[0]",
            "terraform_data.none is not declared, and configuration cannot be generated for an import block with for_each or an instance key. Declare the resource.",
        ),
        (
            "module.m.terraform_data.x",
            "Resource module.m.terraform_data.x not found. Only resources within the root module are eligible for config generation.",
        ),
        (
            "module.n.terraform_data.x",
            "The configuration for the given import target module.n.terraform_data.x does not exist. All target instances must have an associated configuration to be imported.",
        ),
    ] {
        assert_eq!(errors(to, "").await, [detail], "{to}");
    }
    let for_each_argument = "for_each = toset([\"a\"])";
    let count_errors = errors("terraform_data.many[each.key]", for_each_argument).await;
    assert_eq!(count_errors, ["The target resource does not use for_each."]);
    for (to, for_each) in [
        ("terraform_data.one", ""),
        ("terraform_data.none", ""),
        ("terraform_data.many[7]", ""),
        ("terraform_data.each[\"b\"]", ""),
        ("terraform_data.each[each.key]", for_each_argument),
        ("terraform_data.each[each.value]", for_each_argument),
    ] {
        assert_eq!(errors(to, for_each).await, Vec::<String>::new(), "{to}");
    }
}

#[tokio::test]
async fn a_destroy_plan_imports_nothing() {
    let estate = TestEstate::new();
    let (_, plan, _) = estate
        .plan_in(&[("main.tf", TEXT)], &[("unused", Value::bool(true))][..0], PlanMode::Destroy)
        .await;
    assert!(plan.imports.is_empty() && plan.changes.is_empty());
}
