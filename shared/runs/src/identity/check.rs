//! Reports how a plan uses the caller's identity, and refuses the uses that cannot be known before the apply.

use super::provider_block::{self, Credentials};
use super::usage::{IdentityRead, Usage, strings};
use super::{
    CALLER_IDENTITY, CALLER_SOURCES, CallerSource, FIXED_SESSION, Identities, RoleOwner, Roles,
    SESSION_CONTEXT, UNKNOWN_ROLE_ID,
};
use engine::plan::changes::Action;
use engine::saved_plan::SavedPlan;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use std::collections::BTreeMap;

/// How many attributes a message names.
const MOST_NAMED: usize = 3;

impl Identities {
    /// A warning if the applying role reaches a change, and an error for each part of the applying identity that reaches a change
    /// and is not known.
    pub fn check(&self, saved: &SavedPlan, configuration: &Configuration) -> Diagnostics {
        let usage = Usage::of(saved);
        let mut diagnostics = Diagnostics::new();
        for source in &CALLER_SOURCES {
            diagnostics.extend(self.check_unknown_caller(&usage, configuration, source));
        }
        if let Some(roles) = &self.roles {
            diagnostics.extend(check_substituted(&usage, configuration, roles));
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
        let is_aws = source.ty == CALLER_IDENTITY;
        let variable = source.variables.iter().find(|it| self.differing_variables.contains(**it));
        let variable = variable.filter(|_| !is_aws || self.roles.is_none());
        let (mut chosen, mut inherited) = (Vec::new(), Vec::new());
        let mut by_provider = BTreeMap::new();
        // The apply itself reads a deferred data source, and so gets its own identity.
        for read in usage.reads.iter().filter(|it| it.ty() == source.ty && !it.is_deferred()) {
            let Some(provider) = configuration.provider_for(&read.address.config()) else {
                continue;
            };
            let credentials = by_provider.entry(provider).or_insert_with_key(|provider| {
                provider_block::credentials(configuration, provider, source.arguments)
            });
            match credentials {
                Credentials::ChosenByApplying => chosen.push(read),
                Credentials::Inherited => inherited.push(read),
                Credentials::Fixed => {}
            }
        }
        let replace = "Replace it with the value for the identity that applies, for example from \
                       a variable. If a module reads it, set the module's input for that identity, \
                       such as kms_key_administrators.";
        let mut errors = Vec::from_iter(unknown(
            &usage.reached(&chosen, source.attributes),
            &format!(
                "Its provider chooses credentials with terraform.applying, so the apply would have \
                 another caller than this plan. {replace}"
            ),
        ));
        if let Some(variable) = variable {
            let roles = match is_aws {
                true => " Or set plan.role and apply.role instead of these credentials.",
                false => "",
            };
            errors.extend(unknown(
                &usage.reached(&inherited, source.attributes),
                &format!(
                    "{variable} differs between plan.environment and apply.environment in \
                     deployment.toml, so the apply would have another caller than this plan. \
                     {replace}{roles}"
                ),
            ));
        }
        errors
    }
}

/// Checks the data sources that report the applying role, or that will when the apply reads them.
fn check_substituted(
    usage: &Usage<'_>,
    configuration: &Configuration,
    Roles { current, applying, owner }: &Roles,
) -> Vec<Diagnostic> {
    let session = applying.session_arn(FIXED_SESSION);
    let is_substituted = |read: &&IdentityRead<'_>| match read.is_deferred() {
        false => read.text("arn") == Some(&session),
        true => {
            let provider = configuration.provider_for(&read.address.config());
            read.ty() == CALLER_IDENTITY
                && provider.is_some_and(|provider| {
                    provider_block::credentials(configuration, &provider, super::AWS.arguments)
                        == Credentials::Inherited
                })
        }
    };
    let reads: Vec<_> = usage.reads.iter().filter(is_substituted).collect();
    let select = |is_selected: &dyn Fn(&IdentityRead<'_>) -> bool| -> Vec<_> {
        reads.iter().copied().filter(|read| is_selected(read)).collect()
    };
    let role = &applying.arn;
    let mut found = Vec::new();
    if !current.is_same(applying) {
        found.extend(unknown(
            &usage.reached(&reads, &["user_id"]),
            &format!(
                "It contains the unique ID of the applying role {role}, which only that role's own \
                 sessions report. Replace it with issuer_arn or issuer_id of an \
                 {SESSION_CONTEXT} data source, or with a variable."
            ),
        ));
    }
    let without_id = select(&|read| read.text("issuer_id") == Some(UNKNOWN_ROLE_ID));
    found.extend(unknown(
        &usage.reached(&without_id, &["issuer_id"]),
        &format!(
            "The planning role could not read the applying role {role}. Allow it iam:GetRole on \
             that role, which must be in the same account, or replace the value with a variable \
             that holds the role's unique ID."
        ),
    ));
    if *owner == RoleOwner::Function && found.is_empty() {
        found.extend(unknown(
            &usage.session_name_reached(&reads),
            &format!(
                "It contains the name of the apply's session, which Lambda or CodeBuild chooses. \
                 Replace it with issuer_arn or issuer_name of an {SESSION_CONTEXT} data source, or \
                 with the applying role {role}. Or set plan.role and apply.role for the estate in \
                 deployment.toml."
            ),
        ));
    }
    if found.is_empty() && !current.is_same(applying) {
        let mut attributes = vec!["arn", "issuer_arn", "issuer_id"];
        if current.account != applying.account {
            attributes.extend(["account_id", "id"]);
        }
        let used = usage.reached(&select(&|read| !read.only_configures()), &attributes);
        if !used.is_empty() {
            let detail = format!(
                "A change depends on {}. The configuration was given the role that will apply, \
                 {role}, instead of the role that made this plan.",
                list(&used)
            );
            found.push(Diagnostic::warning("This plan uses the applying role's identity", detail));
        }
    }
    found
}

/// An output changes no infrastructure, so a placeholder in one is only a warning.
fn check_outputs(saved: &SavedPlan) -> Option<Diagnostic> {
    let is_placeholder =
        |text: &str| text.contains(FIXED_SESSION) || text.contains(UNKNOWN_ROLE_ID);
    let outputs = saved.plan.changes.outputs.iter().filter(|(_, change)| {
        change.action != Action::NoOp && strings([&change.after]).any(is_placeholder)
    });
    let names: Vec<_> = outputs.map(|(name, _)| format!("output.{name}")).collect();
    (!names.is_empty()).then(|| {
        let detail = format!(
            "The caller's session name or unique ID is a placeholder in {}, so that it is the same \
             in every run. To grant access with it, use issuer_arn of an {SESSION_CONTEXT} data \
             source instead.",
            list(&names)
        );
        Diagnostic::warning("An output has a placeholder for the caller", detail)
    })
}

/// The error for attributes that reach a change, if there are any.
fn unknown(attributes: &[String], reason_and_remedy: &str) -> Option<Diagnostic> {
    (!attributes.is_empty()).then(|| {
        let detail = format!("A change depends on {}. {reason_and_remedy}", list(attributes));
        Diagnostic::error("The identity that will apply is not known", detail)
    })
}

fn list(names: &[String]) -> String {
    match names.split_at_checked(MOST_NAMED) {
        Some((named, rest @ [_, ..])) => format!("{} and {} more", named.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
