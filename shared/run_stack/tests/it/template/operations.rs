//! Alarms, logs and retention.

use super::stack::{Stack, arn};
use run_store::keys;
use serde_json::{Value, json};

#[test]
fn lost_requests_throttles_and_aborted_executions_raise_an_alarm() {
    let stack = Stack::full();
    let filter = &stack.resources["ThrottledRequestsFilter"]["Properties"];
    assert_eq!(filter["LogGroupName"], arn("HttpApiLog"));
    let counted = &filter["MetricTransformations"][0];
    let of = |dimension: &str, resource: &str| json!([{"Name": dimension, "Value": arn(resource)}]);
    let expected = [
        json!(["AWS/ApiGateway", "5xx", of("ApiId", "HttpApi")]),
        json!(["AWS/ApiGateway", "5xx", of("ApiId", "PagesApi")]),
        json!([counted["MetricNamespace"], counted["MetricName"], Value::Null]),
        json!(["AWS/Lambda", "Throttles", of("FunctionName", "ApiFunction")]),
        json!(["AWS/Lambda", "Throttles", of("FunctionName", "FetchFunction")]),
        json!(["AWS/SQS", "ApproximateAgeOfOldestMessage", of("QueueName", "DriftEventQueue")]),
        json!(["AWS/States", "ExecutionsAborted", of("StateMachineArn", "Run")]),
    ];
    let mut watched = Vec::new();
    for (name, alarm) in stack.resources_by_type("AWS::CloudWatch::Alarm") {
        assert_eq!(alarm["AlarmActions"], json!([arn("Topic")]), "{name}");
        assert_ne!(alarm["MetricName"], "ExecutionsTimedOut", "the definition has no timeout");
        watched.push(json!([alarm["Namespace"], alarm["MetricName"], alarm["Dimensions"]]));
    }
    for metric in expected {
        assert!(watched.contains(&metric), "{metric}");
    }
}

#[test]
fn a_drift_scan_leaves_most_of_a_new_accounts_quota_free() {
    let stack = Stack::with(&[]);
    let variables = &stack.resources["ApiFunction"]["Properties"]["Environment"]["Variables"];
    assert!(variables["PLUMB_DRIFT_CONCURRENCY"].as_u64().is_some_and(|width| width <= 5));
}

#[test]
fn no_concurrency_is_reserved_by_default() {
    for (name, function) in Stack::with(&[]).resources_by_type("AWS::Serverless::Function") {
        assert!(function["ReservedConcurrentExecutions"].is_null(), "{name}");
    }
}

#[test]
fn the_api_gets_its_reserved_concurrency_and_knows_of_it() {
    let stack = Stack::with_values(&[("ApiConcurrency", "50")]);
    let api = &stack.resources["ApiFunction"]["Properties"];
    assert_eq!(api["ReservedConcurrentExecutions"], "50");
    assert_eq!(api["Environment"]["Variables"]["PLUMB_API_CONCURRENCY"], "50");
}

#[test]
fn an_apply_function_with_limited_concurrency_is_not_warmed() {
    let stack = Stack::with_values(&[("ProtectedEstates", "prod-*")]);
    let limited = Stack::with_values(&[("ProtectedEstates", "prod-*"), ("ApplyConcurrency", "2")]);
    for function in ["FetchFunction", "ReportFunction"] {
        for variable in ["PLUMB_WARM_APPLY", "PLUMB_WARM_PROTECTED_APPLY"] {
            let is_set = |stack: &Stack| {
                stack.resources[function]["Properties"]["Environment"]["Variables"][variable]
                    .is_string()
            };
            assert!(is_set(&stack) && !is_set(&limited), "{function}: {variable}");
        }
    }
}

#[test]
fn an_imported_bucket_and_keys_are_not_replaced_by_the_update_that_follows() {
    let stack = super::template();
    let retained = super::read_template("templates/retained.yaml");
    let resources = stack["Resources"].as_object().unwrap().iter();
    for (name, resource) in
        resources.filter(|(_, resource)| resource["DeletionPolicy"] == "RetainExceptOnCreate")
    {
        let imported = &retained["Resources"][name];
        assert_eq!(imported["Type"], resource["Type"], "{name}");
        let mut expected = resource["Properties"].as_object().unwrap().clone();
        // CloudFormation updates these properties without replacing the resource.
        for property in ["Description", "KeyPolicy", "LifecycleConfiguration"] {
            expected.remove(property);
        }
        assert_eq!(imported["Properties"], Value::Object(expected), "{name}");
    }
}

#[test]
fn log_groups_that_services_write_to_are_vended() {
    let stack = Stack::with(&[]);
    for group in ["RunLog", "HttpApiLog"] {
        let name = stack.resources[group]["Properties"]["LogGroupName"].as_str();
        assert!(name.is_some_and(|name| name.starts_with("/aws/vendedlogs/")), "{group}");
    }
}

#[test]
fn the_bucket_and_the_keys_outlive_the_stack_but_not_a_failed_first_create() {
    let stack = Stack::with(&[]);
    for name in ["Bucket", "DataKey", "PlanKey"] {
        assert_eq!(stack.resources[name]["DeletionPolicy"], "RetainExceptOnCreate", "{name}");
        assert_eq!(stack.resources[name]["UpdateReplacePolicy"], "Retain", "{name}");
    }
}

#[test]
fn the_inbox_expires_after_a_day_and_the_board_only_after_a_year() {
    let stack = Stack::with(&[]);
    let rules = &stack.resources["Bucket"]["Properties"]["LifecycleConfiguration"]["Rules"];
    let expected = [
        (keys::posted_news_of(&1, &"2-0f"), 1),
        (keys::board_turn(&1, "0f", &0), 1),
        (keys::board(), 365),
        (keys::board_marker(), 365),
    ];
    for (key, days) in expected {
        let key = format!("runs/{}", key.unwrap());
        let rules = rules.as_array().unwrap().iter();
        let matching = rules.filter(|rule| key.starts_with(rule["Prefix"].as_str().unwrap()));
        let shortest = matching.filter_map(|rule| rule["ExpirationInDays"].as_u64()).min();
        assert_eq!(shortest, Some(days), "{key}");
    }
}

#[test]
fn old_versions_expire_under_every_prefix() {
    let stack = Stack::with(&[]);
    let rules = &stack.resources["Bucket"]["Properties"]["LifecycleConfiguration"]["Rules"];
    for prefix in ["artifacts/", "providers/", "records/", "runs/", "settings/"] {
        let rule = rules.as_array().unwrap().iter().find(|rule| rule["Prefix"] == prefix);
        assert!(
            rule.is_some_and(|rule| rule["NoncurrentVersionExpiration"].is_object()),
            "{prefix}"
        );
    }
}
