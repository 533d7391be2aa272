//! The rule, queue and mapping that deliver CloudTrail events. tests/e2e/deployed-aws sends events
//! through them.

use super::stack::{Stack, arn, strings};
use serde_json::{Value, json};

fn properties(name: &str) -> Value {
    Stack::with(&["DriftEvents"]).resources[name]["Properties"].clone()
}

#[test]
fn events_are_off_by_default() {
    let stack = Stack::with(&[]);
    assert!(!stack.resources.keys().any(|name| name.contains("DriftEvent")));
}

#[test]
fn no_call_by_a_role_of_the_stack_becomes_an_event() {
    let stack = Stack::full();
    let pattern = &stack.resources["DriftEventRule"]["Properties"]["EventPattern"];
    let issuer = &pattern["detail"]["userIdentity"]["sessionContext"]["sessionIssuer"]["arn"];
    assert_eq!(issuer[0], json!({"exists": false}), "users have no issuer");
    let mut ignored = strings(&issuer[1]["anything-but"]);
    let mut roles: Vec<_> =
        stack.resources_by_type("AWS::IAM::Role").into_iter().map(|(name, _)| arn(name)).collect();
    ignored.sort_unstable();
    roles.sort_unstable();
    assert_eq!(ignored, roles);
    let size = pattern.to_string().len();
    assert!(size <= 2_048, "the pattern has {size} characters");
}

#[test]
fn only_aws_can_send_an_event() {
    assert_eq!(properties("DriftEventRule")["EventPattern"]["source"], json!([{"prefix": "aws."}]));
    let policy = properties("DriftEventQueuePolicy");
    let statements = policy["PolicyDocument"]["Statement"].as_array().unwrap().iter();
    let rules: Vec<_> =
        statements.map(|statement| json!([statement["Effect"], statement["Condition"]])).collect();
    let rule = json!({"aws:SourceArn": arn("DriftEventRule")});
    let expected = [json!(["Allow", {"ArnEquals": rule}]), json!(["Deny", {"ArnNotEquals": rule}])];
    assert_eq!(rules, expected);

    let policy = properties("ProtectStackPolicy");
    let statements = policy["PolicyDocument"]["Statement"].as_array().unwrap();
    let api = json!({"ArnLike": {"lambda:FunctionArn": format!("{}*", arn("ApiFunction"))}});
    let denial = statements.iter().find(|statement| statement["Condition"] == api).unwrap();
    assert!(strings(&denial["Action"]).contains(&"lambda:CreateEventSourceMapping"));
}

#[test]
fn a_burst_takes_two_executions_and_a_failing_batch_is_set_aside() {
    let queue = properties("DriftEventQueue");
    let mapping = properties("DriftEventMapping");
    assert_eq!(mapping["ScalingConfig"]["MaximumConcurrency"], 2);
    assert_eq!(queue["SqsManagedSseEnabled"], true);
    assert_eq!(queue["RedrivePolicy"]["deadLetterTargetArn"], arn("Undelivered"));
    let number = |value: &Value| value.as_u64().unwrap();
    let visibility = number(&queue["VisibilityTimeout"]);
    let timeout = number(&properties("ApiFunction")["Timeout"]);
    assert!(visibility >= 6 * timeout + number(&mapping["MaximumBatchingWindowInSeconds"]));
    let retries = visibility * number(&queue["RedrivePolicy"]["maxReceiveCount"]);
    assert!(retries >= 6 * 60 * 60, "throttled deliveries use up the receives too soon");
    assert!(retries < number(&queue["MessageRetentionPeriod"]));
}
