//! Where the estimate of a call comes from, for types of real providers.

use crate::harness::TestEstate;
use engine_apply::applying::TimeBudget;
use engine_model::durations::{Estimator, LongCall, RecordedDurations, advice_for_unknown_types};
use engine_model::plan::PlanMode;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::files::Memory;
use language::module::{LoadInputs, LoadOptions, load};
use language::source::Sources;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use values::address::ProviderAddress;
use values::{Type, Value};

const DECLARED: &str = r#"{"e2bfb730-ecaa-11e6-8f88-34363bc7c4c0":{"create":1200000000000}}"#;

type Attributes = Vec<(&'static str, Value)>;

/// One planned change, of the provider that its type names.
#[derive(Clone, Default)]
struct Change {
    ty: &'static str,
    /// `None` for a create.
    before: Option<Attributes>,
    /// `None` for a delete.
    after: Option<Attributes>,
    private: &'static str,
    /// The content of its resource block.
    block: &'static str,
    recorded: &'static str,
    setting: Option<u64>,
    prefixes: &'static [(&'static str, u64)],
    /// The other changes of the plan.
    others: Vec<Change>,
}

impl Change {
    /// The calls of the plan that do not fit into an invocation.
    async fn long_calls(&self, invocation: Duration) -> Vec<LongCall> {
        let plain = [("main.tf", "resource \"terraform_data\" \"a\" {}")];
        let (_, mut plan, _) = TestEstate::new().plan_in(&plain, &[], PlanMode::Normal).await;
        let template = plan.changes.resources.remove(0);
        plan.changes.resources.push(self.planned(&template));
        plan.changes.resources.extend(self.others.iter().map(|other| other.planned(&template)));
        let mut text = String::new();
        for change in std::iter::once(self).chain(&self.others) {
            text += &format!("resource \"{}\" \"a\" {{\n{}\n}}\n", change.ty, change.block);
        }
        let files: Memory = [("main.tf", text.as_str())].into_iter().collect();
        let (configuration, _) = load(
            &files,
            Path::new("."),
            Arc::new(Sources::new()),
            LoadOptions::default(),
            &LoadInputs::new(&files),
        );
        let exact = self.setting.map(|seconds| (self.ty, seconds));
        let entries = self.prefixes.iter().copied().chain(exact);
        let settings = entries.map(|(key, seconds)| (key.to_owned(), Duration::from_secs(seconds)));
        let recorded: RecordedDurations =
            serde_json::from_str(&format!("{{{}}}", self.recorded)).unwrap();
        let estimator = Estimator::new(settings.collect(), recorded);
        TimeBudget::with_length(invocation, 10).exceeded_by(
            &configuration,
            &plan,
            &[],
            &estimator,
            &[],
            &[],
        )
    }

    /// The estimate with its source; empty if it is zero.
    async fn estimate(&self) -> String {
        let calls = self.long_calls(Duration::ZERO).await;
        let call = calls.iter().find(|call| call.ty == self.ty);
        call.map_or_else(String::new, |call| {
            let shown = call.to_string();
            let source = shown.split_once(" (").unwrap().1;
            format!("{} ({source}", engine_model::durations::format(call.needs))
        })
    }

    /// The estimate without its source.
    async fn needs(&self) -> String {
        self.estimate().await.split(' ').next().unwrap().to_owned()
    }

    fn planned(&self, template: &ResourceInstanceChange) -> ResourceInstanceChange {
        let mut change = template.clone();
        if self.ty != "terraform_data" {
            change.address.resource.ty = self.ty.into();
            change.provider.provider = ProviderAddress::implied(self.ty.split('_').next().unwrap());
        }
        change.action = match (&self.before, &self.after) {
            (None, _) => Action::Create,
            (_, None) => Action::Delete,
            _ => Action::Update,
        };
        let object = |attributes: &Option<Attributes>| {
            attributes.clone().map_or(template.before.clone(), Value::object)
        };
        change.before = object(&self.before);
        change.after = object(&self.after);
        change.private = self.private.as_bytes().into();
        change
    }

    fn after_history(self, recorded: &'static str) -> Change {
        Change { recorded, ..self }
    }
}

fn create(ty: &'static str, after: &[(&'static str, Value)]) -> Change {
    Change { ty, after: Some(after.to_vec()), ..Change::default() }
}

fn delete(ty: &'static str, before: &[(&'static str, Value)]) -> Change {
    Change { ty, before: Some(before.to_vec()), ..Change::default() }
}

/// An update from "old" to the values in `changed`, which keeps those in `unchanged`.
fn update(
    ty: &'static str,
    changed: &[(&'static str, Value)],
    unchanged: &[(&'static str, Value)],
) -> Change {
    let old = changed.iter().map(|(name, _)| (*name, Value::string("old")));
    let before = Some(old.chain(unchanged.iter().cloned()).collect());
    Change { ty, before, after: Some([changed, unchanged].concat()), ..Change::default() }
}

fn text(name: &'static str) -> (&'static str, Value) {
    (name, Value::string("new"))
}

fn unknown(name: &'static str) -> (&'static str, Value) {
    (name, Value::unknown(Type::String))
}

fn blocks(name: &'static str, count: usize) -> (&'static str, Value) {
    (name, Value::tuple(vec![Value::empty_object(); count]))
}

fn timeout(operation: &'static str, duration: &str) -> (&'static str, Value) {
    ("timeouts", Value::object([(operation, Value::string(duration))]))
}

#[tokio::test]
async fn each_source_overrides_those_after_it() {
    let mut call = create("aws_unlisted", &[]);
    assert_eq!(call.estimate().await, "1h (no duration is known for this type yet)");
    call.private = DECLARED;
    assert_eq!(call.estimate().await, "20m (the provider's default timeout)");
    call.ty = "aws_s3_bucket";
    assert_eq!(call.estimate().await, "30s (the built-in estimate for this type)");
    call.recorded = r#""aws_s3_bucket": {"create": {"*": 4, "timeouts": 3}}"#;
    assert_eq!(call.estimate().await, "8s (twice as long as earlier calls took)");
    call.after = Some(vec![timeout("create", "1h30m")]);
    assert_eq!(call.estimate().await, "1h30m (its timeouts block)");
    call.setting = Some(5);
    assert_eq!(call.estimate().await, "5s (set in [durations])");
}

#[tokio::test]
async fn the_table_matches_the_longest_prefix_and_the_attributes_that_are_set() {
    let table = |attribute| create("aws_dynamodb_table", &[attribute]);
    assert_eq!(table(blocks("replica", 0)).needs().await, "3m");
    assert_eq!(table(blocks("replica", 1)).needs().await, "1h");
    assert_eq!(table(unknown("global_secondary_index")).needs().await, "3m");
    let block = "restore_source_table_arn = uuid()";
    assert_eq!(Change { block, ..table(unknown("restore_source_table_arn")) }.needs().await, "4h");
    assert_eq!(create("aws_s3_bucket_policy", &[]).needs().await, "30s");
    assert_eq!(create("aws_s3_bucket_lifecycle_configuration", &[]).needs().await, "3m");
    assert_eq!(create("aws_cloudfront_distribution", &[]).needs().await, "1h30m");
}

#[tokio::test]
async fn aws_types_without_a_judged_estimate_get_the_limit_of_their_waiters() {
    let without_waiter = Change { private: DECLARED, ..create("aws_athena_named_query", &[]) };
    assert_eq!(without_waiter.needs().await, "30s");
    assert_eq!(create("aws_dsql_cluster", &[]).needs().await, "30m");
    // The type's row in `aws.toml` only marks it as depending on size.
    assert_eq!(create("aws_msk_cluster", &[]).needs().await, "2h");
    // For this type, an argument of the resource sets the time limit.
    assert_eq!(create("aws_elastic_beanstalk_environment", &[]).needs().await, "1h");
}

#[tokio::test]
async fn history_makes_a_call_with_new_attributes_slower_but_never_faster() {
    let call = create("aws_nat_gateway", &[text("private_ip")]);
    let quick = call.clone().after_history(r#""aws_nat_gateway": {"create": {"*": 20}}"#);
    assert_eq!(quick.estimate().await, "6m (the built-in estimate for this type)");
    let slow = call.after_history(r#""aws_nat_gateway": {"create": {"*": 3600}}"#);
    assert_eq!(slow.estimate().await, "2h (twice as long as earlier calls took)");
}

#[tokio::test]
async fn history_raises_but_never_lowers_a_timeout_or_an_estimate_that_depends_on_size() {
    let configured = update("other_thing", &[text("size")], &[timeout("update", "6h")]);
    let quick = configured.clone().after_history(r#""other_thing": {"update": {"size": 1}}"#);
    assert_eq!(quick.needs().await, "6h");
    let slow = configured.after_history(r#""other_thing": {"update": {"size": 14400}}"#);
    assert_eq!(slow.needs().await, "8h");

    let database = create("aws_db_instance", &[]);
    let quick = database.after_history(r#""aws_db_instance": {"create": {"*": 1}}"#);
    assert_eq!(quick.needs().await, "1h");

    let index = update("aws_dynamodb_table", &[text("global_secondary_index")], &[]);
    let quick = r#""aws_dynamodb_table": {"update": {"global_secondary_index": 1}}"#;
    assert_eq!(index.after_history(quick).needs().await, "4h");
}

#[tokio::test]
async fn a_timeout_that_is_unknown_counts_as_slow() {
    let timeouts = ("timeouts", Value::object([unknown("create")]));
    assert_eq!(create("aws_s3_bucket", &[timeouts]).needs().await, "1h");
}

#[tokio::test]
async fn an_update_of_tags_alone_is_fast_unless_the_table_or_a_setting_says_otherwise() {
    let retag = |ty| update(ty, &[text("tags"), unknown("tags_all")], &[timeout("update", "1h")]);
    for (ty, expected) in [
        ("aws_db_instance", "2m"),
        ("aws_dynamodb_table", "3m"),
        ("aws_iam_role", "30s"),
        ("other_thing", "2m"),
        ("aws_cloudformation_stack", "1h"),
        ("aws_elastic_beanstalk_environment", "1h"),
        ("azurerm_api_management", "1h"),
    ] {
        assert_eq!(retag(ty).needs().await, expected, "{ty}");
    }
    assert_eq!(update("aws_autoscaling_group", &[text("tag")], &[]).needs().await, "2m");
    assert_eq!(update("other_thing", &[text("tag")], &[]).needs().await, "1h");
    assert_eq!(Change { setting: Some(600), ..retag("aws_db_instance") }.needs().await, "10m");

    // An update that changed tags together with something slow says nothing about tags alone.
    let mixed = r#""aws_db_instance": {"update": {"tags": 900, "instance_class": 900}}"#;
    assert_eq!(retag("aws_db_instance").after_history(mixed).needs().await, "2m");
    let slow = r#""aws_db_instance": {"update": {"*tags": 900}}"#;
    assert_eq!(retag("aws_db_instance").after_history(slow).needs().await, "30m");
}

#[tokio::test]
async fn an_update_of_a_server_is_slow_only_if_it_stops_the_server() {
    let server = |changed| update("aws_instance", &[changed, text("tags")], &[]);
    for name in ["vpc_security_group_ids", "iam_instance_profile", "root_block_device"] {
        assert_eq!(server(text(name)).needs().await, "3m", "{name}");
        let generous = update("aws_instance", &[text(name)], &[timeout("update", "1h")]);
        assert_eq!(generous.needs().await, "3m", "{name}");
    }
    for name in [
        "instance_type",
        "user_data",
        "user_data_base64",
        "cpu_options",
        "capacity_reservation_specification",
        "argument_of_a_later_version",
    ] {
        assert_eq!(server(text(name)).needs().await, "15m", "{name}");
    }
    // Neither quick tags nor a swap that was part of a restart says how long a volume or a swap
    // takes.
    let history = r#""aws_instance": {"update": {"*tags": 1, "vpc_security_group_ids": 600}}"#;
    for name in ["root_block_device", "vpc_security_group_ids"] {
        assert_eq!(server(text(name)).after_history(history).needs().await, "3m", "{name}");
    }
}

#[tokio::test]
async fn an_unknown_attribute_belongs_to_an_update_of_tags_only_if_the_provider_computes_it() {
    let call =
        |block| Change { block, ..update("other_thing", &[text("tags"), unknown("x")], &[]) };
    assert_eq!(call("").needs().await, "2m");
    for block in ["x = uuid()", "x {}", "dynamic \"x\" {\nfor_each = []\ncontent {}\n}"] {
        assert_eq!(call(block).needs().await, "1h", "{block}");
    }
    assert_eq!(update("other_thing", &[unknown("x")], &[]).needs().await, "1h");
    assert_eq!(update("other_thing", &[text("tags"), text("x")], &[]).needs().await, "1h");
}

#[tokio::test]
async fn a_delete_depends_on_the_old_object() {
    let bucket = |force| {
        delete("aws_s3_bucket", &[("force_destroy", Value::bool(force))])
            .after_history(r#""aws_s3_bucket": {"delete": {"*": 1, "*conditional": 1}}"#)
    };
    assert_eq!(bucket(false).needs().await, "2s");
    assert_eq!(bucket(true).needs().await, "1h");
    let vpc = |pool| delete("aws_vpc", &[("ipv4_ipam_pool_id", Value::string(pool))]);
    assert_eq!(vpc("").needs().await, "3m");
    assert_eq!(vpc("ipam-pool-1").needs().await, "35m");
}

#[tokio::test]
async fn a_network_is_slow_to_delete_if_the_plan_takes_a_function_out_of_a_vpc() {
    let function = "aws_lambda_function";
    let attached = blocks("vpc_config", 1);
    let detached = blocks("vpc_config", 0);
    let attach = Change {
        before: Some(vec![detached.clone()]),
        ..create(function, std::slice::from_ref(&attached))
    };
    for (other, is_slow) in [
        (delete(function, std::slice::from_ref(&attached)), true),
        (update(function, &[unknown("vpc_config")], &[]), true),
        (update(function, &[text("handler")], &[attached]), false),
        (delete(function, &[detached]), false),
        (attach, false),
    ] {
        for ty in ["aws_security_group", "aws_subnet"] {
            let call =
                Change { others: vec![other.clone()], ..delete(ty, &[timeout("delete", "6m")]) };
            assert_eq!(call.needs().await, if is_slow { "45m" } else { "6m" }, "{ty}");
        }
    }
}

#[tokio::test]
async fn resources_without_remote_effects_take_only_their_sleep_or_provisioner() {
    for ty in ["terraform_data", "null_resource", "random_id", "tls_private_key", "time_static"] {
        assert_eq!(create(ty, &[]).estimate().await, "", "{ty}");
    }
    let sleep = create("time_sleep", &[("create_duration", Value::string("1.5m"))]);
    assert_eq!(sleep.estimate().await, "1m30s (its configured sleep)");

    let block = "provisioner \"local-exec\" {\n command = \"make\"\n}";
    let mut provisioned = Change { block, ..create("terraform_data", &[]) };
    assert!(provisioned.estimate().await.starts_with("1h (it runs a provisioner"));
    provisioned.recorded = r#""terraform_data.a": {"create": {"*": 20}}"#;
    assert_eq!(provisioned.needs().await, "40s");
}

fn flag(name: &'static str, value: bool) -> (&'static str, Value) {
    (name, Value::from(value))
}

/// A block that occurs once, with one argument.
fn nested(block: &'static str, name: &str, value: &str) -> (&'static str, Value) {
    (block, Value::tuple(vec![Value::object([(name, Value::string(value))])]))
}

#[tokio::test]
async fn a_call_waits_only_if_its_arguments_say_so() {
    let balanced = flag("wait_for_load_balancer", true);
    let service = |ty| vec![balanced.clone(), nested("spec", "type", ty)];
    for (ty, arguments, expected) in [
        ("kubernetes_config_map_v1", vec![], "10s"),
        ("kubernetes_deployment_v1", vec![flag("wait_for_rollout", false)], "10s"),
        ("kubernetes_deployment_v1", vec![flag("wait_for_rollout", true)], "10m"),
        ("kubernetes_service_v1", service("ClusterIP"), "10s"),
        ("kubernetes_service_v1", service("LoadBalancer"), "10m"),
        ("kubernetes_service_v1", vec![balanced.clone(), unknown("spec")], "10m"),
        ("kubernetes_ingress_v1", vec![], "10s"),
        ("kubernetes_ingress_v1", vec![balanced.clone()], "20m"),
        ("kubernetes_ingress_v1", vec![balanced.clone(), timeout("create", "4m")], "4m"),
        ("kubernetes_manifest", vec![blocks("wait", 0)], "30s"),
        ("kubernetes_manifest", vec![blocks("wait", 1)], "10m"),
        ("kubernetes_manifest", vec![blocks("wait", 1), nested("timeouts", "create", "2h")], "2h"),
        ("postgresql_database", vec![unknown("template")], "2m"),
        ("postgresql_database", vec![("template", Value::string("template0"))], "2m"),
        ("postgresql_database", vec![text("template")], "1h"),
        ("vault_policy", vec![], "15s"),
    ] {
        assert_eq!(create(ty, &arguments).needs().await, expected, "{ty}: {arguments:?}");
    }
}

#[tokio::test]
async fn history_never_shortens_a_wait() {
    let rollout =
        update("kubernetes_deployment", &[text("spec")], &[flag("wait_for_rollout", true)]);
    let quick = r#""kubernetes_deployment": {"update": {"spec": 1}}"#;
    assert_eq!(rollout.after_history(quick).needs().await, "10m");
}

#[tokio::test]
async fn a_helm_release_may_wait_for_its_timeout_argument() {
    let limit = |seconds: i64| ("timeout", Value::number(seconds));
    for (arguments, expected) in [
        (vec![limit(300), flag("wait", true)], "6m"),
        (vec![limit(600), flag("atomic", true)], "21m"),
        (vec![limit(7200), timeout("create", "5m")], "2h1m"),
        (vec![limit(1800), flag("wait", false)], "31m"),
        (vec![limit(1800), flag("wait", false), flag("disable_webhooks", true)], "1m"),
        (vec![limit(0)], "1h1m"),
        (vec![unknown("timeout")], "1h1m"),
    ] {
        let release = Change { block: "timeout = 1", ..create("helm_release", &arguments) };
        assert_eq!(release.needs().await, expected, "{arguments:?}");
    }
    let uninstall = delete("helm_release", &[limit(900)]);
    assert_eq!(uninstall.estimate().await, "16m (the waits that its timeout argument allows)");
}

#[tokio::test]
async fn the_longest_prefix_setting_wins() {
    let call = |ty| Change { prefixes: &[("other_*", 60), ("other_dns*", 5)], ..create(ty, &[]) };
    assert_eq!(call("other_thing").estimate().await, "1m (set by a prefix in [durations])");
    assert_eq!(call("other_dns_record").needs().await, "5s");
    assert_eq!(call("another_thing").needs().await, "1h");
}

#[tokio::test]
async fn a_prefix_replaces_only_the_default() {
    let thing = || create("other_thing", &[text("name")]);
    let block = "provisioner \"local-exec\" {\n command = \"make\"\n}";
    for (change, expected) in [
        (thing(), "5s"),
        (create("aws_db_instance", &[]), "1h"),
        (create("other_thing", &[timeout("create", "7m")]), "7m"),
        (Change { private: DECLARED, ..thing() }, "20m"),
        (Change { block, ..thing() }, "1h"),
        (Change { setting: Some(2), ..thing() }, "2s"),
        (thing().after_history(r#""other_thing": {"create": {"*": 60}}"#), "2m"),
        (thing().after_history(r#""other_thing": {"create": {"*": 90, "name": 90}}"#), "3m"),
    ] {
        let call = Change { prefixes: &[("aws_*", 5), ("other_*", 5)], ..change };
        assert_eq!(call.needs().await, expected);
    }
}

#[tokio::test]
async fn advice_names_only_unknown_types() {
    let lambda = Duration::from_secs(15 * 60);
    let others = vec![create("other_box", &[]), create("github_team", &[])];
    let mut plan = Change { others, ..create("other_thing", &[]) };
    let advice = advice_for_unknown_types(&plan.long_calls(lambda).await, "a.toml").unwrap();
    assert!(advice.ends_with("a.toml:\n  other_box = \"1m\"\n  other_thing = \"1m\""), "{advice}");

    plan.others.push(create("aws_db_instance", &[]));
    assert_eq!(advice_for_unknown_types(&plan.long_calls(lambda).await, "a.toml"), None);
}

#[tokio::test]
async fn chains_of_quick_apis_fit_lambda() {
    for chain in [
        "github_repository github_branch github_branch_default github_branch_protection",
        "github_team github_team_members github_team_repository",
        "cloudflare_zone cloudflare_dns_record cloudflare_certificate_pack cloudflare_ruleset",
        "datadog_monitor datadog_service_level_objective datadog_dashboard",
        "consul_acl_policy consul_acl_role consul_acl_token consul_keys",
        "google_service_account google_project_iam_custom_role google_project_iam_member",
        "google_storage_bucket google_pubsub_topic google_pubsub_topic_iam_binding",
        "google_secret_manager_secret google_secret_manager_secret_version",
        "google_dns_managed_zone google_dns_record_set",
    ] {
        // The worst case replaces each object, one after the other.
        let mut total = Duration::ZERO;
        for ty in chain.split(' ') {
            for change in [delete(ty, &[]), create(ty, &[])] {
                total += change.long_calls(Duration::ZERO).await[0].needs;
            }
        }
        assert!(total <= Duration::from_secs(14 * 60), "{chain}: {total:?}");
    }
}

#[tokio::test]
async fn quick_apis_keep_their_slow_calls() {
    let small_team = r#""github_team_members": {"create": {"*": 1}}"#;
    for (change, expected) in [
        (create("cloudflare_certificate_pack", &[flag("wait_for_active_status", true)]), "20m"),
        (create("github_team_members", &[]).after_history(small_team), "5m"),
        (delete("github_actions_hosted_runner", &[]), "10m"),
        (delete("google_dns_managed_zone", &[flag("force_destroy", true)]), "1h"),
        (delete("google_storage_bucket", &[flag("force_destroy", true)]), "1h"),
        (create("google_storage_anywhere_cache", &[]), "1h"),
    ] {
        assert_eq!(change.needs().await, expected, "{}", change.ty);
    }
}

#[tokio::test]
async fn a_suffix_row_overrides_a_prefix_row() {
    assert_eq!(create("google_secret_manager_secret", &[]).needs().await, "30s");
    assert_eq!(create("google_secret_manager_secret_iam_member", &[]).needs().await, "1m");
    assert_eq!(create("other_iam_member", &[]).needs().await, "1h");
}
