//! The size limits of IAM and S3, with every option on. CloudFormation finds an excess only while
//! it deploys.

use super::stack::{Stack, arn, strings};
use serde_json::Value;

/// The ARNs that each list parameter must have room for.
const ENTRIES: usize = 8;

/// The same with protected estates, which double the number of lists.
const ENTRIES_WITH_PROTECTION: usize = 3;

/// The largest stack without protected estates, and the largest with them.
fn stacks() -> [Stack; 2] {
    // An underscore takes three characters in a key.
    let estates = ["payments_eu_prod_12"; 10].join(",") + "3";
    assert_eq!(super::template()["Parameters"]["ProtectedEstates"]["MaxLength"], estates.len());
    [Stack::full_with_lists_of(ENTRIES), Stack::protecting(&estates, ENTRIES_WITH_PROTECTION)]
}

/// IAM does not count whitespace.
fn size(document: &Value) -> usize {
    document.to_string().len()
}

fn inline_size(stack: &Stack, role: &str) -> usize {
    stack.inline_policies(role.trim_end_matches("Role")).into_iter().map(size).sum()
}

/// A stack's lists may fill the rest of the 10 240 characters, so an update that takes more of them
/// can fail. The largest role of release bdb9b435 has 6 523.
#[test]
fn inline_policies_leave_as_much_room_for_lists_as_in_the_last_release() {
    let stack = Stack::full();
    for (name, _) in stack.resources_by_type("AWS::IAM::Role") {
        let inline = inline_size(&stack, name);
        assert!(
            inline <= 6_523,
            "the inline policies of {name} have {inline} characters; move statements to a managed policy"
        );
    }
}

#[test]
fn every_policy_fits() {
    for stack in &stacks() {
        assert_roles_fit(stack);
        assert_separate_policies_fit(stack);
    }
}

/// docs/reference/limits.md states these numbers.
#[test]
fn the_lists_of_a_worker_have_the_documented_room() {
    for (stack, room) in [(Stack::full(), 4_800), (Stack::protecting("production", 1), 3_600)] {
        for (name, _) in stack.resources_by_type("AWS::IAM::Role") {
            let policies = serde_json::json!(stack.inline_policies(name.trim_end_matches("Role")));
            let listed = policies.to_string().matches("Arns-").count() * (arn("Arns").len() + 3);
            let spare = 10_240 + listed - inline_size(&stack, name);
            assert!(spare >= room, "{name} has {spare} characters left");
        }
    }
}

fn assert_roles_fit(stack: &Stack) {
    for (name, role) in stack.resources_by_type("AWS::IAM::Role") {
        let inline = inline_size(stack, name);
        assert!(
            inline <= 10_240,
            "the inline policies of {name} have {inline} characters; move statements to a managed policy"
        );
        let trust = size(&role["AssumeRolePolicyDocument"]);
        assert!(trust <= 2_048, "the trust policy of {name} has {trust} characters");
        let attached = stack
            .resources_by_type("AWS::IAM::ManagedPolicy")
            .into_iter()
            .filter(|(_, policy)| strings(&policy["Roles"]).contains(&&*arn(name)));
        let count = attached.count() + strings(&role["ManagedPolicyArns"]).len();
        assert!(count <= 10, "{name} has {count} managed policies");
    }
}

fn assert_separate_policies_fit(stack: &Stack) {
    for (kind, limit) in [("AWS::IAM::ManagedPolicy", 6_144), ("AWS::S3::BucketPolicy", 20_480)] {
        for (name, policy) in stack.resources_by_type(kind) {
            let size = size(&policy["PolicyDocument"]);
            assert!(size <= limit, "{name} has {size} characters");
        }
    }
}
