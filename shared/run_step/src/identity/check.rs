//! Reports how a plan uses the caller's identity, and refuses the uses that cannot be known before
//! the apply.

use super::caller_sources::{AWS, CALLER_SOURCES, CallerSource};
use super::provider_block::{self, Credentials};
use super::usage::{IdentityRead, SESSION_ATTRIBUTES, Usage, User, Uses, strings};
use super::{
    CALLER_IDENTITY, FIXED_SESSION, Identities, RoleOwner, Roles, SESSION_CONTEXT, UNKNOWN_ROLE_ID,
};
use engine_model::plan::changes::Action;
use engine_model::saved_plan::SavedPlan;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};

/// How many attributes a message names.
const MAX_NAMED_ATTRIBUTES: usize = 3;

impl Identities {
    /// A warning if the applying role reaches a change, and an error for each part of the applying
    /// identity that reaches a change and is not known.
    pub fn check(&self, saved: &SavedPlan, configuration: &Configuration) -> Diagnostics {
        let usage = Usage::from_plan(saved);
        let mut diagnostics = Diagnostics::new();
        let outputs = Usage::for_outputs(saved);
        for source in &CALLER_SOURCES {
            diagnostics.extend(self.check_unknown_caller(&usage, configuration, source));
            diagnostics.extend(self.check_unknown_caller(&outputs, configuration, source));
        }
        let all_roles = self.all_roles();
        for (index, roles) in all_roles.iter().enumerate() {
            let mut reads = Vec::new();
            if index == 0 && self.roles_for(None).is_some() {
                reads = deferred_callers(&usage, configuration);
            }
            reads.extend(substituted_reads(&usage, roles));
            diagnostics.extend(check_placeholders(&usage, &reads, roles));
            if !diagnostics.has_errors() {
                diagnostics.extend(report_applying_role(&usage, &reads, roles));
            }
        }
        if !all_roles.is_empty() {
            diagnostics.extend(check_outputs(saved));
        }
        diagnostics
    }

    /// Refuses callers that differ in the apply, and that the deployment cannot name.
    fn check_unknown_caller(
        &self,
        usage: &Usage<'_>,
        configuration: &Configuration,
        source: &CallerSource,
    ) -> Vec<Diagnostic> {
        let uses = |credentials| {
            let mut reads = callers(usage, configuration, source, credentials);
            // The apply itself reads a deferred data source, and so gets its own identity.
            reads.retain(|read| !read.is_deferred());
            let arns: BTreeSet<_> = reads.iter().filter_map(|read| read.text("arn")).collect();
            reads.extend(contexts(usage, |arn| arns.contains(arn)));
            usage.value_uses(&reads, source.attributes)
        };
        let replace = "Replace it with the value for the identity that applies, for example from \
                       a variable. If a module reads it, set the module's input for that identity, \
                       such as kms_key_administrators.";
        let unknown = match usage.user {
            User::Changes => unknown,
            User::Outputs => unknown_in_output,
        };
        let mut diagnostics = Vec::from_iter(unknown(
            &uses(Credentials::ChosenByApplying),
            &format!(
                "Its provider chooses credentials with terraform.applying, so the apply would have \
                 another caller than this plan. {replace}"
            ),
        ));
        if let Some(variable) = self.differing_callers.get(source.ty) {
            let roles = match source.ty {
                CALLER_IDENTITY => " Or set plan.role and apply.role instead of these credentials.",
                _ => "",
            };
            diagnostics.extend(unknown(
                &uses(Credentials::Inherited),
                &format!(
                    "{variable} differs between plan.environment and apply.environment in \
                     deployment.toml, so the apply would have another caller than this plan. \
                     {replace}{roles}"
                ),
            ));
        }
        diagnostics
    }
}

/// The data sources of one type whose provider gets its credentials in this way.
fn callers<'u, 'p>(
    usage: &'u Usage<'p>,
    configuration: &Configuration,
    source: &CallerSource,
    wanted_credentials: Credentials,
) -> Vec<&'u IdentityRead<'p>> {
    let mut by_provider = BTreeMap::new();
    usage
        .reads
        .iter()
        .filter(|read| read.ty() == source.ty)
        .filter(|read| {
            configuration.provider_for(&read.address.config()).is_some_and(|provider| {
                let credentials = by_provider.entry(provider).or_insert_with_key(|provider| {
                    provider_block::credentials(configuration, provider, source.arguments)
                });
                *credentials == wanted_credentials
            })
        })
        .collect()
}

/// The session contexts that were given one of the wanted ARNs.
fn contexts<'u, 'p>(
    usage: &'u Usage<'p>,
    is_wanted: impl Fn(&str) -> bool,
) -> Vec<&'u IdentityRead<'p>> {
    usage
        .reads
        .iter()
        .filter(|read| read.ty() == SESSION_CONTEXT)
        .filter(|read| read.text("arn").is_some_and(&is_wanted))
        .collect()
}

/// The data sources that will report the default applying role when the apply reads them.
fn deferred_callers<'u, 'p>(
    usage: &'u Usage<'p>,
    configuration: &Configuration,
) -> Vec<&'u IdentityRead<'p>> {
    let mut reads = callers(usage, configuration, &AWS, Credentials::Inherited);
    reads.retain(|read| read.is_deferred());
    reads
}

/// The data sources that report an applying role.
fn substituted_reads<'u, 'p>(usage: &'u Usage<'p>, roles: &Roles) -> Vec<&'u IdentityRead<'p>> {
    let session = roles.applying.session_arn(FIXED_SESSION);
    usage.reads.iter().filter(|read| read.text("arn") == Some(&session)).collect()
}

/// Refuses the parts of the applying role's session that only the apply knows.
fn check_placeholders<'p>(
    usage: &Usage<'p>,
    reads: &[&IdentityRead<'p>],
    Roles { planning, applying, owner }: &Roles,
) -> Vec<Diagnostic> {
    let role = &applying.arn;
    let mut diagnostics = Vec::new();
    let mut without_id = reads.to_vec();
    without_id.retain(|read| read.text("issuer_id") == Some(UNKNOWN_ROLE_ID));
    diagnostics.extend(unknown(
        &usage.placeholder_uses(&without_id, &["issuer_id"], UNKNOWN_ROLE_ID),
        &format!(
            "The planning role could not read the applying role {role}. Allow it iam:GetRole on \
             that role, which must be in the same account, or replace the value with a variable \
             that holds the role's unique ID."
        ),
    ));
    if !planning.is_same(applying) {
        diagnostics.extend(unknown(
            &usage.placeholder_uses(reads, &["user_id"], UNKNOWN_ROLE_ID),
            &format!(
                "It contains the unique ID of the applying role {role}, which only that role's own \
                 sessions report. Replace it with issuer_arn or issuer_id of an \
                 {SESSION_CONTEXT} data source, or with a variable."
            ),
        ));
    }
    if *owner == RoleOwner::Function && !diagnostics.iter().any(Diagnostic::is_error) {
        diagnostics.extend(unknown(
            &usage.placeholder_uses(reads, &SESSION_ATTRIBUTES, FIXED_SESSION),
            &format!(
                "It contains the name of the apply's session, which Lambda or CodeBuild chooses. \
                 Replace it with issuer_arn or issuer_name of an {SESSION_CONTEXT} data source, or \
                 with the applying role {role}. Or set plan.role and apply.role for the estate in \
                 deployment.toml."
            ),
        ));
    }
    diagnostics
}

fn report_applying_role<'p>(
    usage: &Usage<'p>,
    reads: &[&IdentityRead<'p>],
    Roles { planning, applying, .. }: &Roles,
) -> Option<Diagnostic> {
    let mut attributes = vec!["arn", "issuer_arn", "issuer_id", "issuer_name"];
    if planning.account != applying.account {
        attributes.extend(["account_id", "id"]);
    }
    let mut used = usage.value_uses(reads, &attributes).reaching;
    if used.is_empty() {
        let mut planned = reads.to_vec();
        planned.retain(|read| !read.only_configures());
        used = usage.value_uses(&planned, &attributes).read;
    }
    if used.is_empty() || planning.is_same(applying) {
        return None;
    }
    let detail = format!(
        "A change reads {}. The configuration was given the role that will apply, {}, instead \
         of the role that made this plan.",
        list(&used),
        applying.arn
    );
    Some(Diagnostic::warning("This plan uses the applying role's identity", detail))
}

/// An output changes no infrastructure, so a placeholder in one is only a warning.
fn check_outputs(saved: &SavedPlan) -> Option<Diagnostic> {
    let is_placeholder =
        |text: &str| text.contains(FIXED_SESSION) || text.contains(UNKNOWN_ROLE_ID);
    let names: Vec<_> = saved
        .plan
        .changes
        .outputs
        .iter()
        .filter(|(_, change)| {
            change.action != Action::NoOp && strings([&change.after]).any(is_placeholder)
        })
        .map(|(name, _)| format!("output.{name}"))
        .collect();
    if names.is_empty() {
        return None;
    }
    let detail = format!(
        "The caller's session name or unique ID is a placeholder in {}, so that it is the same \
         in every run. To grant access with it, use issuer_arn of an {SESSION_CONTEXT} data \
         source instead.",
        list(&names)
    );
    Some(Diagnostic::warning("An output has a placeholder for the caller", detail))
}

/// An error if an attribute reaches a change, or a warning if one is only known to be read.
fn unknown(Uses { reaching, read }: &Uses, reason_and_remedy: &str) -> Option<Diagnostic> {
    const SUMMARY: &str = "The identity that will apply is not known";
    if !reaching.is_empty() {
        let detail = format!("A change depends on {}. {reason_and_remedy}", list(reaching));
        return Some(Diagnostic::error(SUMMARY, detail));
    }
    if read.is_empty() {
        return None;
    }
    let detail = format!(
        "This plan reads {}, and the apply will be refused if that alters a change. \
         {reason_and_remedy}",
        list(read)
    );
    Some(Diagnostic::warning(SUMMARY, detail))
}

/// An output changes no infrastructure, and is often only informative, so this is a warning.
fn unknown_in_output(uses: &Uses, reason_and_remedy: &str) -> Option<Diagnostic> {
    if uses.reaching.is_empty() {
        return None;
    }
    let detail = format!(
        "An output contains {}, which identifies the caller of this plan. Do not grant access \
         with that output. {reason_and_remedy}",
        list(&uses.reaching)
    );
    Some(Diagnostic::warning("An output names the planning identity", detail))
}

fn list(names: &[String]) -> String {
    match names.split_at_checked(MAX_NAMED_ATTRIBUTES) {
        Some((shown, rest @ [_, ..])) => format!("{} and {} more", shown.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
