//! Data sources that are read during the apply because a dependency has a pending change.

use crate::cloud::Cloud;
use crate::harness::actions;
use engine_model::plan::PlanMode;
use providers::limits::CallLimits;

#[test]
fn a_reference_to_a_whole_module_inherits_its_depends_on() {
    for (file, reference, is_postponed) in [
        ("main.tf", "module.m", true),
        ("main.tf", "module.m[*].o", true),
        ("main.tf", "module.m[0].o", false),
        ("main.tofu", "module.m", false),
    ] {
        let root = "resource aws_s3_thing a { name = 1 }\n".to_owned()
            + "module m {\nsource = \"./m\"\ncount = 1\ndepends_on = [aws_s3_thing.a]\n}\n"
            + &format!("data aws_lookup d {{ name = jsonencode({reference}) }}");
        let files = [(file, &*root), ("m/main.tf", "output o { value = 1 }")];
        let cloud = Cloud::default();
        let estate = cloud.estate(CallLimits::default());
        let (_, plan, diagnostics) = cloud.run(estate.plan_in(&files, &[], PlanMode::Normal));
        assert!(!diagnostics.has_errors(), "{diagnostics:?}");
        let read = "data.aws_lookup.d Read (read_because_dependency_pending)".to_owned();
        assert_eq!(actions(&plan).contains(&read), is_postponed, "{reference} in {file}");
    }
}
