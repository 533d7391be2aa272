//! Reports which steps can assume the estates' roles.

use crate::commands::doctor::findings::{Area, Findings};
use run_model::deployment::Deployment;
use run_model::trial::{Probe, Purpose, RoleVerdict, StepLocation, judge_roles};
use std::collections::BTreeSet;

/// How many estates a message names.
const NAMED_ESTATES: usize = 3;

pub(super) fn check(deployment: &Deployment, probes: &[Probe], findings: &mut Findings) {
    let verdicts = judge_roles(probes);
    let mut estates = deployment.estates.values();
    if estates.all(|estate| estate.role_pairs().is_empty()) {
        findings.pass(Area::Roles, "No estate has roles of its own.");
    } else if verdicts.is_empty() {
        let message = "The estates' roles were not checked, because no step ran.";
        findings.skip(Area::Roles, message, "See the failure under Trial.");
    }
    for ((role, purpose), verdict) in &verdicts {
        report(role, *purpose, verdict, findings);
    }
}

fn report(role: &str, purpose: Purpose, verdict: &RoleVerdict, findings: &mut Findings) {
    let RoleVerdict { estates, refused, failure, admitted, through, unchecked } = verdict;
    let (kind, parameter, principals, users) = match purpose {
        Purpose::Plan => (
            "plan",
            "PlanRoleArns",
            "output PlanPrincipals",
            "preview, plan and validate, and not by apply",
        ),
        Purpose::Apply => (
            "apply",
            "ApplyRoleArns",
            "output ApplyPrincipal",
            "apply, and not by preview, plan or validate, directly or through that estate's plan role",
        ),
        Purpose::Shared => (
            "shared",
            "SharedRoleArns",
            "outputs PlanPrincipals and ApplyPrincipal",
            "preview, plan, validate and apply",
        ),
        Purpose::Protected => (
            "protected",
            "ProtectedPlanRoleArns, ProtectedApplyRoleArns or ProtectedSharedRoleArns",
            "output ProtectedPlanPrincipals or ProtectedApplyPrincipal",
            "no standard worker. A trial does not run on the protected workers",
        ),
    };
    let subject = format!("The {kind} role {role} of {}", named(estates));
    if let Some(reason) = failure {
        findings.fail(
            Area::Roles,
            format!("{subject} cannot be assumed by {}: {reason}.", places(refused)),
            "Check the role's ARN, and that STS is active in the region for both accounts. In a VPC, SubnetIds need a route to STS.",
        );
    } else if !refused.is_empty() {
        findings.fail(
            Area::Roles,
            format!("{subject} cannot be assumed by {}.", places(refused)),
            format!("List it in the stack parameter {parameter}, and allow sts:AssumeRole in its trust policy for the stack {principals}. If both are done, check that the stack's PermissionsBoundaryArn and your service control policies allow it, and that no pattern in ApplyRoleArns covers a plan role."),
        );
    }
    if !admitted.is_empty() {
        let message = format!("{subject} can be assumed by {}.", places(admitted));
        let effect = "Code that no one has approved can do all that the role allows.";
        match (purpose, through.first()) {
            (Purpose::Apply, None) => findings.fail(
                Area::Roles,
                format!("{message} {effect}"),
                "List it in the stack parameter ApplyRoleArns, which denies it to those steps, and not in PlanRoleArns or SharedRoleArns. Let its trust policy admit only the stack output ApplyPrincipal.",
            ),
            (Purpose::Apply, Some(plan_role)) => findings.fail(
                Area::Roles,
                format!("{message} They get it through the plan role {plan_role}. {effect}"),
                "Let its trust policy admit only the stack output ApplyPrincipal, and remove sts:AssumeRole from the plan role's policies.",
            ),
            (Purpose::Protected, _) => findings.fail(
                Area::Roles,
                format!("{message} These are the standard workers, so other estates can do all that the role allows."),
                format!("List it in the stack parameter {parameter}. Let its trust policy admit only the stack {principals}."),
            ),
            (Purpose::Plan | Purpose::Shared, _) => findings.warn(
                Area::Roles,
                format!("{message} That step does not need it."),
                "Let its trust policy admit only the stack output PlanPrincipals.",
            ),
        }
    }
    if let Some(reason) = unchecked.values().next() {
        let unchecked_places = places(&unchecked.keys().copied().collect());
        findings.skip(
            Area::Roles,
            format!("{subject} was not checked in {unchecked_places}: {reason}."),
            "Fix any failure under Trial. STS must be active in the region; in a VPC, SubnetIds need a route to it.",
        );
    }
    if refused.is_empty() && admitted.is_empty() && unchecked.is_empty() {
        findings.pass(Area::Roles, format!("{subject} can be assumed by {users}."));
    }
}

/// Names the long runner only if it differs from the step's function.
fn places(places: &BTreeSet<StepLocation>) -> String {
    let in_lambda = |location: &StepLocation| {
        places.contains(&StepLocation { on_long_runner: false, ..*location })
    };
    let listed_locations =
        places.iter().filter(|location| !location.on_long_runner || !in_lambda(location));
    list(listed_locations.map(ToString::to_string).collect())
}

fn named(estates: &BTreeSet<String>) -> String {
    let omitted = estates.len().saturating_sub(NAMED_ESTATES);
    let names = estates.iter().take(NAMED_ESTATES).cloned();
    list(names.chain((omitted > 0).then(|| format!("{omitted} more"))).collect())
}

fn list(items: Vec<String>) -> String {
    match items.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}
