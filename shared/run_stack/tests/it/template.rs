//! The template: its functions, long runners, routes and bucket.

mod accounts;
mod drift_events;
mod keys;
mod operations;
mod permissions;
mod protected;
mod protected_search;
mod sizes;
mod stack;

use run_api::ROUTES;
use run_stack::functions::FUNCTIONS;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// Lambda needs these on every resource to join a VPC.
const LAMBDA_VPC_ACTIONS: [&str; 6] = [
    "ec2:CreateNetworkInterface",
    "ec2:DeleteNetworkInterface",
    "ec2:DescribeNetworkInterfaces",
    "ec2:DescribeSubnets",
    "ec2:AssignPrivateIpAddresses",
    "ec2:UnassignPrivateIpAddresses",
];

fn functions() -> impl Iterator<Item = &'static str> {
    FUNCTIONS.iter().map(|function| function.id)
}

/// The functions that run providers. Each has a long runner.
pub(crate) fn workers() -> impl Iterator<Item = &'static str> {
    FUNCTIONS.iter().filter(|function| function.is_worker()).map(|function| function.id)
}

fn template() -> Value {
    static PARSED: LazyLock<Value> = LazyLock::new(|| read_template("template.yaml"));
    PARSED.clone()
}

fn read_template(name: &str) -> Value {
    let path = format!("{}/../../{name}", env!("CARGO_MANIFEST_DIR"));
    serde_saphyr::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

/// The permissions of a role: pairs of an action and a resource, as the template writes them.
struct Role(Vec<(String, String)>);

fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(texts).collect(),
        Value::String(text) => vec![text.clone()],
        Value::Object(function) => {
            let (name, argument) = function.iter().next().unwrap();
            match (name.as_str(), argument) {
                ("Fn::Sub", Value::String(text)) | ("Ref", Value::String(text)) => {
                    vec![text.clone()]
                }
                ("Fn::GetAtt", Value::Array(parts)) => {
                    vec![format!("{}.{}", parts[0].as_str().unwrap(), parts[1].as_str().unwrap())]
                }
                ("Fn::If", branches) => texts(&branches[1]),
                other => panic!("{other:?}"),
            }
        }
        other => panic!("{other}"),
    }
}

/// The statements of a policy, including those that depend on a condition.
fn statements(document: &Value) -> impl Iterator<Item = &Value> {
    document["Statement"]
        .as_array()
        .unwrap()
        .iter()
        .map(|statement| statement.get("Fn::If").map_or(statement, |branches| &branches[1]))
}

impl Role {
    fn from_template(template: &Value, name: &str) -> Role {
        let role = &template["Resources"][format!("{name}Role")]["Properties"];
        let inline_policies = role["Policies"].as_array().unwrap().iter();
        // Add the separate `AWS::IAM::Policy` resources that are attached to the role.
        let others = template["Resources"]
            .as_object()
            .unwrap()
            .values()
            .filter(|resource| resource["Type"] == "AWS::IAM::Policy")
            .map(|policy| &policy["Properties"])
            .filter(|policy| texts(&policy["Roles"]).contains(&format!("{name}Role")));
        let mut allowed = Vec::new();
        for policy in inline_policies.chain(others) {
            for statement in statements(&policy["PolicyDocument"]) {
                if statement["Effect"] != "Allow" {
                    continue;
                }
                for action in texts(&statement["Action"]) {
                    for resource in texts(&statement["Resource"]) {
                        allowed.push((action.clone(), resource));
                    }
                }
            }
        }
        Role(allowed)
    }

    fn acts(&self, action: &str) -> bool {
        self.0.iter().any(|(allowed, _)| allowed == action)
    }
}

/// The functions whose roles satisfy `may`.
fn allowed_functions(may: impl Fn(&Role) -> bool) -> String {
    let template = template();
    let able = functions().filter(|name| may(&Role::from_template(&template, name)));
    able.collect::<Vec<_>>().join(" ")
}

#[test]
fn no_role_is_wider_than_it_must_be() {
    let template = template();
    let mut roles: Vec<String> = functions().map(str::to_owned).collect();
    roles.extend(["Run", "Drift"].map(str::to_owned));
    // These actions do not support resource-level permissions.
    let everywhere = |action: &str| {
        ["xray:Put", "logs:", "states:SendTask"].iter().any(|start| action.starts_with(start))
            || LAMBDA_VPC_ACTIONS.contains(&action)
            || action == "lambda:GetAccountSettings"
    };
    for name in roles {
        for (action, resource) in Role::from_template(&template, &name).0 {
            assert!(!action.contains('*'), "{name}: {action}");
            assert!(resource != "*" || everywhere(&action), "{name}: {action} on everything");
        }
    }
    // Read access and write access to the infrastructure come from separate parameters.
    for (name, policy) in [
        ("Preview", "PlanPolicyArn"),
        ("Plan", "PlanPolicyArn"),
        ("Validate", "PlanPolicyArn"),
        ("Apply", "ApplyPolicyArn"),
    ] {
        let managed_policies =
            template["Resources"][format!("{name}Role")]["Properties"]["ManagedPolicyArns"]
                .to_string();
        assert!(managed_policies.contains(policy), "{name}: {managed_policies}");
    }
    for name in ["Api", "Fetch", "Report"] {
        assert!(
            template["Resources"][format!("{name}Role")]["Properties"]["ManagedPolicyArns"]
                .is_null()
        );
    }
}

#[test]
fn each_function_has_a_role_and_a_log_of_its_own() {
    let template = template();
    let resources = template["Resources"].as_object().unwrap();
    let defined: BTreeSet<&str> = resources
        .iter()
        .filter(|(_, resource)| resource["Type"] == "AWS::Serverless::Function")
        .map(|(name, _)| name.trim_start_matches("Protected").trim_end_matches("Function"))
        .collect();
    assert_eq!(defined, functions().collect());
    for name in functions() {
        let properties = &resources[&format!("{name}Function")]["Properties"];
        assert_eq!(texts(&properties["Role"]), [format!("{name}Role.Arn")]);
        assert_eq!(texts(&properties["LoggingConfig"]["LogGroup"]), [format!("{name}Log")]);
        let log = &resources[&format!("{name}Log")]["Properties"];
        assert_eq!(texts(&log["RetentionInDays"]), ["LogRetentionDays"]);
        let variables = properties["Environment"]["Variables"].as_object().unwrap();
        // Each function takes its stores from the deployment's variables, and not from a commit.
        assert!(variables.contains_key("PLUMB__STORE__S3__BUCKET_OWNER"), "{name}");
        let authenticates = matches!(name, "Plan" | "Validate" | "Apply" | "Report");
        assert_eq!(variables.contains_key("PLUMB__PLANS__HMAC_KEY"), authenticates, "{name}");
        if workers().any(|worker| worker == name) {
            assert_eq!(variables["PLUMB_FUNCTION_ROLE_ARN"], properties["Role"]);
            assert_eq!(texts(&variables["PLUMB_APPLY_ROLE_ARN"]), ["ApplyRole.Arn"]);
        }
    }
    let executions = &resources["Run"]["Properties"];
    assert_eq!(executions["Logging"]["IncludeExecutionData"], false);
}

/// Lambda gives a function one vCPU for 1 769 MB, and less in proportion.
#[test]
fn every_function_has_a_whole_vcpu_by_default() {
    for (name, function) in stack::Stack::with(&[]).resources_by_type("AWS::Serverless::Function") {
        assert!(function["MemorySize"].as_u64().unwrap() >= 1_769, "{name}");
    }
}

#[test]
fn a_long_runner_has_the_role_and_the_code_of_its_function_and_only_runs_start_it() {
    let template = template();
    let resources = &template["Resources"];
    for name in workers() {
        let project = &resources[format!("{name}LongRunner")];
        assert_eq!(project["Condition"], "HasLongRunner");
        let project = &project["Properties"];
        assert_eq!(texts(&project["ServiceRole"]), [format!("{name}Role.Arn")]);
        let function = &project["Environment"]["EnvironmentVariables"][0]["Value"];
        assert_eq!(texts(function), [format!("{name}Function")]);
        let function = &resources[format!("{name}Function")]["Properties"];
        assert_eq!(project["VpcConfig"]["Fn::If"][0], function["VpcConfig"]["Fn::If"][0]);

        let download = ("lambda:GetFunction".to_owned(), format!("{name}Function.Arn"));
        assert_eq!(allowed_functions(|role| role.0.contains(&download)), name);
        let trust = &resources[format!("{name}Role")]["Properties"]["AssumeRolePolicyDocument"];
        let builds = statements(trust)
            .find(|statement| statement["Principal"]["Service"] == "codebuild.amazonaws.com");
        let trusted = texts(&builds.unwrap()["Condition"]["ArnEquals"]["aws:SourceArn"]);
        assert!(trusted[0].ends_with(&format!(":project/{}", texts(&project["Name"])[0])));

        let start = ("codebuild:StartBuild".to_owned(), format!("{name}LongRunner.Arn"));
        assert!(Role::from_template(&template, "Run").0.contains(&start), "{name}");
    }
    assert_eq!(allowed_functions(|role| role.acts("codebuild:StartBuild")), "");
}

#[test]
fn every_request_has_a_route_and_all_but_webhooks_are_authorised() {
    let template = template();
    let mut routes = BTreeMap::new();
    for resource in template["Resources"].as_object().unwrap().values() {
        let is_of_api = resource["Properties"]["ApiId"]["Ref"] == "HttpApi";
        if resource["Type"] == "AWS::ApiGatewayV2::Route" && is_of_api {
            let properties = &resource["Properties"];
            let key = properties["RouteKey"].as_str().unwrap().to_owned();
            let open = properties["AuthorizationType"] == "NONE";
            if !open {
                let kinds = properties["AuthorizationType"].to_string();
                assert!(kinds.contains("AWS_IAM") && kinds.contains("JWT"), "{kinds}");
            }
            routes.insert(key, open);
        }
    }
    let mut needed_routes = BTreeMap::new();
    for (method, path) in ROUTES {
        let is_webhook = path.starts_with("/webhooks/");
        // A greedy variable does not match an empty path.
        let pattern = if is_webhook || path == "/" { path } else { "/{proxy+}" };
        needed_routes.insert(format!("{method} {pattern}"), is_webhook);
    }
    assert_eq!(routes, needed_routes);
}

#[test]
fn the_timeouts_of_the_workers_and_of_their_states_follow_one_parameter() {
    let template = template();
    let properties = |name: &str| &template["Resources"][format!("{name}Function")]["Properties"];
    let variable =
        |name: &str| &properties(name)["Environment"]["Variables"]["PLUMB_WORKER_TIMEOUT_SECONDS"];
    // Their responses have `worker_timeout`.
    for name in ["Fetch", "Report"] {
        assert_eq!(*variable(name), serde_json::json!({"Ref": "WorkerTimeoutSeconds"}), "{name}");
    }
    let definition = include_str!("../../../../functions/run.asl.json");
    let definition: Value = serde_json::from_str(definition).unwrap();
    for worker in workers().flat_map(|name| [name.to_owned(), format!("Protected{name}")]) {
        assert_eq!(texts(&properties(&worker)["Timeout"]), ["WorkerTimeoutSeconds"]);
        assert_eq!(*variable(&worker), properties(&worker)["Timeout"]);
        for (name, state) in definition["States"].as_object().unwrap() {
            if state["Parameters"]["FunctionName"] == format!("${{{worker}Function}}") {
                assert_eq!(state["TimeoutSecondsPath"], "$.worker_timeout", "{name}");
            }
        }
    }
}

#[test]
fn the_bucket_keeps_the_contract() {
    let template = template();
    let bucket = &template["Resources"]["Bucket"]["Properties"];
    assert_eq!(bucket["VersioningConfiguration"]["Status"], "Enabled");
    let block = bucket["PublicAccessBlockConfiguration"].as_object().unwrap();
    assert!(block.len() == 4 && block.values().all(|on| *on == true));
    for rule in bucket["LifecycleConfiguration"]["Rules"].as_array().unwrap() {
        let prefix = rule["Prefix"].as_str().unwrap();
        let expires = !rule["ExpirationInDays"].is_null();
        // No delete permission covers records, settings or the providers that applies use.
        let temporary = ["artifacts/", "runs/", "providers/~previews/"];
        assert_eq!(expires, temporary.iter().any(|start| prefix.starts_with(start)), "{rule}");
    }
    let policy = template["Resources"]["BucketPolicy"].to_string();
    assert!(policy.contains("aws:SecureTransport") && policy.contains("s3:if-none-match"));
}

#[test]
fn the_definition_is_given_every_function_that_it_names() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../functions/run.asl.json");
    // The generated states have no space after a colon.
    let definition = std::fs::read_to_string(path).unwrap().replace("\":\"", "\": \"");
    let template = template();
    let substitutions_json =
        template["Resources"]["Run"]["Properties"]["DefinitionSubstitutions"].clone();
    let mut substitutions = substitutions_json.as_object().unwrap().clone();
    // The definition itself names the bucket with a drift scan's list of runs, so no input can
    // choose another.
    assert_eq!(texts(&substitutions.remove("Bucket").unwrap()), ["Bucket"]);
    assert!(definition.contains("\"Bucket\": \"${Bucket}\""));
    let both_sets = workers().flat_map(|name| [name.to_owned(), format!("Protected{name}")]);
    for name in both_sets.map(|name| format!("{name}LongRunner")) {
        assert!(definition.contains(&format!("\"ProjectName\": \"${{{name}}}\"")), "{name}");
        assert_eq!(
            substitutions.remove(&name).unwrap(),
            template["Resources"][name]["Properties"]["Name"]
        );
    }
    for name in functions().filter(|name| *name != "Api") {
        let name = format!("{name}Function");
        assert!(definition.contains(&format!("${{{name}}}")), "{name}");
        assert_eq!(texts(&substitutions[&name]), [format!("{name}.Arn")]);
    }
    assert_eq!(
        substitutions.len(),
        definition
            .split("\"FunctionName\": \"${")
            .skip(1)
            .map(|rest| rest.split('}').next())
            .collect::<BTreeSet<_>>()
            .len()
    );
    // The state machine may invoke exactly the functions that its definition calls.
    let role = Role::from_template(&template, "Run");
    let called: BTreeSet<_> = role
        .0
        .iter()
        .filter(|(action, _)| action == "lambda:InvokeFunction")
        .map(|(_, function)| function.clone())
        .collect();
    let known_arns: BTreeSet<_> = substitutions.keys().map(|name| format!("{name}.Arn")).collect();
    assert_eq!(called, known_arns);
}

#[test]
fn a_sweep_may_start_runs_of_its_own_state_machine_and_read_its_list() {
    let template = template();
    let run = Role::from_template(&template, "Run");
    let of = |service: &str| -> BTreeSet<(String, String)> {
        run.0.iter().filter(|(action, _)| action.starts_with(service)).cloned().collect()
    };
    let executions =
        "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${Run.Name}";
    let states = of("states:");
    for (action, resource) in &states {
        let starts_itself = resource == "Run" && action == "states:StartExecution";
        let theirs =
            resource.strip_prefix(executions).is_some_and(|rest| [":*", "/*"].contains(&rest));
        assert!(starts_itself || theirs, "{action} on {resource}");
    }
    assert_eq!(states.len(), 5);
    let list = ("s3:GetObject".to_owned(), "${Bucket.Arn}/runs/~drift/*".to_owned());
    assert_eq!(of("s3:"), BTreeSet::from([list]));
    assert!(run.acts("events:PutRule") && run.acts("kms:Decrypt"));
    // The state machine's role must not refer to the state machine, which would be a circular
    // dependency.
    assert!(!template["Resources"]["RunRole"].to_string().contains("\"Run\""));
}
