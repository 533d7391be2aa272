//! Which instances an event concerns, and what it costs if there are none.

use super::{ACCOUNT, DEPLOYMENT, Fixture, group, group_id, put_settings};
use records::{Key, RecordStore};
use run_model::reference::{Mode, Outcome};
use serde_json::{Value, json};

const QUEUE: &str = "https://sqs.eu-west-1.amazonaws.com/111122223333/main";

fn arn(service: &str, resource: &str) -> String {
    format!("arn:aws:{service}:eu-west-1:{ACCOUNT}:{resource}")
}

/// Nearly everything is named `main`.
fn resources() -> Vec<(String, Value)> {
    let sg = group_id(1);
    let rule = "sgr-0123456789abcdef0";
    let policy = "arn:aws:iam::aws:policy/Audit";
    let instance = "i-0123456789abcdef0";
    let table = "rtb-0123456789abcdef0";
    let others = json!({
        "aws_security_group_rule.old": {
            "id": "sgrule-1234567",
            "security_group_id": sg,
            "source_security_group_id": group_id(2),
        },
        "aws_vpc_security_group_ingress_rule.new": {
            "id": rule,
            "arn": arn("ec2", &format!("security-group-rule/{rule}")),
            "security_group_id": sg,
        },
        "aws_instance.main": {
            "id": instance,
            "arn": arn("ec2", &format!("instance/{instance}")),
            "vpc_security_group_ids": [sg],
        },
        "aws_route.main": {
            "id": "r-rtb-01231080289494",
            "route_table_id": table,
            "instance_id": instance,
        },
        "aws_s3_bucket.main": {
            "id": "main",
            "bucket": "main",
            "arn": "arn:aws:s3:::main",
            "region": "eu-west-1",
        },
        "aws_s3_bucket_policy.main": {"id": "main", "bucket": "main", "region": "eu-west-1"},
        "aws_iam_role.main": {
            "id": "main",
            "name": "main",
            "arn": format!("arn:aws:iam::{ACCOUNT}:role/main"),
        },
        "aws_iam_role_policy_attachment.main": {
            "id": format!("main/{policy}"),
            "role": "main",
            "policy_arn": policy,
        },
        "aws_db_instance.main": {
            "id": "db-ABCDEFGHIJKLMNOP",
            "identifier": "main",
            "arn": arn("rds", "db:main"),
        },
        "aws_sqs_queue.main": {"id": QUEUE, "url": QUEUE, "name": "main", "arn": arn("sqs", "main")},
        "aws_sqs_queue_policy.main": {"id": QUEUE, "queue_url": QUEUE, "region": "eu-west-1"},
        "aws_lambda_function.main": {
            "id": "main",
            "arn": arn("lambda", "function:main"),
            "role": format!("arn:aws:iam::{ACCOUNT}:role/main"),
        },
        "aws_lambda_permission.main": {"id": "invoke", "function_name": "main", "region": "eu-west-1"},
        "aws_cloudwatch_metric_alarm.main": {"id": "main", "arn": arn("cloudwatch", "alarm:main")},
        "aws_ssm_parameter.hidden": {
            "id": "other",
            "name": "canary",
            "arn": arn("ssm", "parameter/other"),
            "sensitive": "name",
        },
    });
    others.as_object().unwrap().clone().into_iter().chain([group(1), group(2)]).collect()
}

#[tokio::test]
async fn a_call_leads_to_its_object_and_the_parts_of_that() {
    let fixture = Fixture::new(&resources()).await;
    let group =
        "aws_security_group.g1 aws_security_group_rule.old aws_vpc_security_group_ingress_rule.new";
    let function = "aws_lambda_function.main aws_lambda_permission.main";
    let role = "aws_iam_role.main aws_iam_role_policy_attachment.main";
    let tagged = json!({"resourcesSet": {"items": [{"resourceId": group_id(2)}]}});
    let rule = json!({"SecurityGroupRule": {"SecurityGroupRuleId": "sgr-0123456789abcdef0"}});
    let instances = json!({"instancesSet": {"items": [{"instanceId": "i-0123456789abcdef0"}]}});
    for (call, request, expected) in [
        ("ec2:RevokeSecurityGroupIngress", json!({"groupId": group_id(1)}), group),
        ("ec2:CreateTags", tagged, "aws_security_group.g2"),
        (
            "ec2:ModifySecurityGroupRules",
            json!({"ModifySecurityGroupRulesRequest": rule}),
            "aws_vpc_security_group_ingress_rule.new",
        ),
        ("ec2:TerminateInstances", instances, "aws_instance.main"),
        ("ec2:DeleteRoute", json!({"routeTableId": "rtb-0123456789abcdef0"}), "aws_route.main"),
        (
            "s3:DeleteBucketPolicy",
            json!({"bucketName": "main"}),
            "aws_s3_bucket.main aws_s3_bucket_policy.main",
        ),
        ("iam:DetachRolePolicy", json!({"roleName": "Main"}), role),
        (
            "iam:DetachRolePolicy",
            json!({"roleName": "other", "policyArn": "arn:aws:iam::aws:policy/Audit"}),
            "",
        ),
        ("rds:ModifyDBInstance", json!({"dBInstanceIdentifier": "main"}), "aws_db_instance.main"),
        (
            "rds:AddTagsToResource",
            json!({"resourceName": "other", "tags": [{"key": "Name", "value": "main"}]}),
            "",
        ),
        (
            "tagging:TagResources",
            json!({"resourceARNList": [arn("rds", "db:main")]}),
            "aws_db_instance.main",
        ),
        (
            "sqs:SetQueueAttributes",
            json!({"queueUrl": "https://queue.amazonaws.com/111122223333/main"}),
            "aws_sqs_queue.main aws_sqs_queue_policy.main",
        ),
        (
            "lambda:RemovePermission20150331v2",
            json!({"functionName": arn("lambda", "function:main:7")}),
            function,
        ),
        (
            "monitoring:DeleteAlarms",
            json!({"alarmNames": ["main"]}),
            "aws_cloudwatch_metric_alarm.main",
        ),
        ("dynamodb:DeleteTable", json!({"tableName": "main"}), ""),
        ("ssm:PutParameter", json!({"name": "canary"}), ""),
    ] {
        let targets = fixture.targets_of(fixture.event(call, request.clone())).await;
        assert_eq!(targets.join(" "), expected, "{call} {request}");
    }
}

#[tokio::test]
async fn a_call_finds_a_resource_by_the_names_in_its_identity_or_its_arn() {
    let nodes = |cluster: &str| {
        let arn = arn("eks", &format!("nodegroup/{cluster}/workers/1"));
        json!({
            "id": format!("{cluster}:workers"),
            "arn": arn,
            "cluster_name": cluster,
            "node_group_name": "workers",
        })
    };
    let stage = |api: &str| {
        let arn = format!("arn:aws:apigateway:eu-west-1::/restapis/{api}/stages/prod");
        json!({"id": format!("ags-{api}-prod"), "arn": arn, "rest_api_id": api, "stage_name": "prod"})
    };
    let domain = |name: &str| arn("es", &format!("domain/{name}"));
    let rule = arn("eks", "access-entry/a/user/ada/1");
    let user = "arn:aws:iam::1:user/ada";
    let resources = json!({
        "aws_eks_node_group.a": nodes("a"),
        "aws_eks_node_group.b": nodes("b"),
        "aws_api_gateway_stage.a": stage("a1"),
        "aws_api_gateway_stage.b": stage("b2"),
        "aws_opensearch_domain.logs": {
            "id": domain("logs"),
            "arn": domain("logs"),
            "domain_name": "logs",
        },
        "aws_opensearch_domain.hidden": {
            "arn": domain("canary"),
            "domain_name": "canary",
            "sensitive": "domain_name",
        },
        "aws_opensearch_domain_policy.other": {"id": "esd-policy-other", "domain_name": "other"},
        "aws_mq_broker.queue": {
            "id": "b-12",
            "arn": arn("mq", "broker:queue:b-12"),
            "broker_name": "queue",
        },
        "aws_eks_access_entry.ada": {
            "access_entry_arn": rule, "cluster_name": "c", "principal_arn": user,
            "identity": {"account_id": ACCOUNT, "cluster_name": "c", "principal_arn": user},
        },
        "aws_s3_object.logs": {
            "id": "site/logs",
            "arn": "arn:aws:s3:::site/logs",
            "bucket": "site",
            "key": "logs",
        },
        "aws_config_config_rule.tags": {
            "arn": arn("config", "config-rule/config-rule-x1"), "config_rule_name": "tags",
            "identity": {"region": "eu-west-1", "config_rule_name": "tags"},
        },
    });
    let fixture = Fixture::new(&Vec::from_iter(resources.as_object().unwrap().clone())).await;
    for (call, request, expected) in [
        (
            "eks:UpdateNodegroupConfig",
            json!({"name": "a", "nodegroupName": "workers"}),
            "aws_eks_node_group.a",
        ),
        ("eks:UpdateNodegroupConfig", json!({"name": "a", "nodegroupName": "others"}), ""),
        (
            "apigateway:UpdateStage",
            json!({"restApiId": "b2", "stageName": "prod"}),
            "aws_api_gateway_stage.b",
        ),
        ("apigateway:UpdateStage", json!({"restApiId": "c3", "stageName": "prod"}), ""),
        ("es:UpdateDomainConfig", json!({"domainName": "logs"}), "aws_opensearch_domain.logs"),
        ("es:UpdateDomainConfig", json!({"domainName": "canary"}), ""),
        (
            "es:UpdateDomainConfig",
            json!({"domainName": "other"}),
            "aws_opensearch_domain_policy.other",
        ),
        ("amazonmq:UpdateBroker", json!({"broker-id": "b-12"}), "aws_mq_broker.queue"),
        ("s3:PutBucketPolicy", json!({"bucketName": "logs"}), ""),
        (
            "eks:UpdateAccessEntry",
            json!({"name": "c", "principalArn": user}),
            "aws_eks_access_entry.ada",
        ),
        ("eks:UpdateAccessEntry", json!({"name": "d", "principalArn": user}), ""),
        (
            "config:DeleteConfigRule",
            json!({"configRuleName": "tags"}),
            "aws_config_config_rule.tags",
        ),
    ] {
        let targets = fixture.targets_of(fixture.event(call, request.clone())).await;
        assert_eq!(targets.join(" "), expected, "{call} {request}");
    }
}

#[tokio::test]
async fn unrelated_events_cost_one_request_and_start_nothing() {
    let fixture = Fixture::new(&resources()).await;
    let changed = |call: &str, request: Value, field: &str, value: &str| {
        let mut event = fixture.event(call, request);
        event["detail"][field] = json!(value);
        event
    };
    let database = || json!({"dBInstanceIdentifier": "main"});
    let mut events = vec![
        changed("rds:ModifyDBInstance", database(), "awsRegion", "us-east-1"),
        changed("rds:ModifyDBInstance", database(), "recipientAccountId", "444455556666"),
        changed(
            "iam:DeleteRole",
            json!({"roleName": "main"}),
            "recipientAccountId",
            "444455556666",
        ),
    ];
    events.extend((3..1_000).map(|number| fixture.opened_port(number)));
    // Unrelated events do not need the deployment's settings either.
    put_settings(&fixture.scene.environment, "not TOML").await;
    for batch in [&events[..1], &events[..]] {
        fixture.store.reset();
        assert_eq!(fixture.send(batch).await.unmatched, batch.len());
        assert_eq!(fixture.store.counts().total(), 1);
    }
    assert!(fixture.machine.names.lock().unwrap().is_empty());
}

#[tokio::test]
async fn calls_that_change_nothing_and_malformed_events_are_only_counted() {
    let fixture = Fixture::new(&[group(1)]).await;
    let event_with = |field: &str, value: Value| {
        let mut event = fixture.opened_port(1);
        event["detail"][field] = value;
        event
    };
    let mut events = vec![
        event_with("readOnly", json!(true)),
        event_with("errorCode", json!("Client.UnauthorizedOperation")),
        event_with("eventName", json!("DescribeSecurityGroups")),
        event_with("eventName", json!("CreateNetworkInterface")),
        event_with("eventTime", json!("yesterday")),
        event_with("eventName", json!(7)),
        json!({"detail": []}),
        Value::Null,
    ];
    fixture.store.reset();
    let receipt = fixture.send(&events).await;
    assert_eq!(receipt.ignored, 4);
    assert_eq!(receipt.malformed, 4);
    assert_eq!(fixture.store.counts().total(), 0);
    events.push(event_with("errorCode", Value::Null)["detail"].clone());
    assert_eq!(fixture.send(&events).await.matched, 1);
}

#[tokio::test]
async fn only_sessions_of_our_apply_roles_are_skipped() {
    let fixture = Fixture::new(&[group(1)]).await;
    for (account, role, session, is_own) in [
        (ACCOUNT, "stack-ApplyRole", "stack-apply", true),
        (ACCOUNT, "teams/deploy", "plumbline-3ee7", true),
        (ACCOUNT, "teams/deploy", "alice", false),
        (ACCOUNT, "ProtectedApply", "function", true),
        (ACCOUNT, "admin", "plumbline-3ee7", false),
        (ACCOUNT, "read", "plumbline-3ee7", false),
        ("444455556666", "stack-ApplyRole", "plumbline-3ee7", false),
    ] {
        let mut event = fixture.opened_port(1);
        let name = role.rsplit('/').next().unwrap();
        event["detail"]["userIdentity"] = json!({
            "type": "AssumedRole",
            "arn": format!("arn:aws:sts::{account}:assumed-role/{name}/{session}"),
            "sessionContext": {"sessionIssuer": {"arn": format!("arn:aws:iam::{account}:role/{role}")}},
        });
        let receipt = fixture.send(&[event]).await;
        let expected = if is_own { (1, 0) } else { (0, 1) };
        assert_eq!((receipt.own, receipt.matched), expected, "{role} {session}");
    }
}

#[tokio::test]
async fn the_directory_is_rebuilt_and_follows_the_estates() {
    let fixture = Fixture::new(&[group(1)]).await;
    fixture.applied("service", &[group(2)]).await;
    let key = Key::new("~events/directory").unwrap();
    let version = async || fixture.store.get(&key).await.unwrap().unwrap().version;
    let any_run = async || {
        fixture.end(&fixture.begin("network", Mode::Drift).await, Outcome::Failed, None).await;
    };
    let matched =
        async || fixture.send(&[fixture.opened_port(1), fixture.opened_port(2)]).await.matched;
    let before = version().await;
    any_run().await;
    assert_eq!(version().await, before);

    fixture.store.put_if_version(&key, "damaged".into(), &before).await.unwrap();
    assert_eq!(matched().await, 0);
    any_run().await;
    assert_eq!(matched().await, 2);

    fixture.applied("network", &[]).await;
    assert_eq!(matched().await, 1);
    let renamed = DEPLOYMENT.replace("estates.service", "estates.other");
    put_settings(&fixture.scene.environment, &renamed).await;
    any_run().await;
    let directory = fixture.store.get(&key).await.unwrap().unwrap().body;
    assert!(!String::from_utf8_lossy(&directory).contains("service"));
}
