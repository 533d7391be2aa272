//! Validates provisioners.

use super::schemas::{CONNECTION, FILE, REMOTE_EXEC, schema};
use crate::evaluation::{EvalContext, RepetitionData};
use engine_model::plan::PlanMode;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{Configuration, Provisioner, ProvisionerWhen, ResourceBlock};
use std::collections::BTreeSet;
use values::Value;
use values::address::ModuleInstance;

/// Errors for resources' provisioners of an unknown kind.
pub fn unavailable(configuration: &Configuration) -> Diagnostics {
    let provisioners = configuration
        .modules()
        .flat_map(|node| node.module.resources.values())
        .flat_map(|block| &block.provisioners);
    let missing: BTreeSet<&str> = provisioners
        .map(|provisioner| &*provisioner.kind)
        .filter(|kind| schema(kind).is_none())
        .collect();
    missing.into_iter().map(not_available).collect()
}

fn not_available(kind: &str) -> Diagnostic {
    Diagnostic::error(
        "Missing required provisioner plugin",
        format!(
            "This configuration requires provisioner plugin {kind:?}, which isn't available. The only provisioner that can be run is \"local-exec\"; external provisioner plugins are not supported."
        ),
    )
}

/// Errors for unsupported provisioners that a plan in this mode could run. They are refused before
/// planning, because skipping one would produce a different object than the configuration
/// describes.
pub fn unsupported(configuration: &Configuration, mode: PlanMode) -> Diagnostics {
    let may_run = |provisioner: &&Provisioner| match mode {
        PlanMode::Normal => true,
        PlanMode::Destroy => provisioner.when == ProvisionerWhen::Destroy,
        PlanMode::RefreshOnly => false,
    };
    let mut refused = Diagnostics::new();
    for node in configuration.modules() {
        let declared = node.module.resources.values().flat_map(|block| &block.provisioners);
        let removed = node.module.removed.iter().flat_map(|removed| &removed.provisioners);
        let remote = declared
            .chain(removed.clone())
            .filter(may_run)
            .filter(|provisioner| matches!(&*provisioner.kind, FILE | REMOTE_EXEC));
        refused.extend(
            remote.map(|provisioner| not_supported(&provisioner.kind).at(provisioner.kind_span)),
        );
        // Validation has already reported unknown provisioners in resource blocks.
        let unknown =
            removed.filter(may_run).filter(|provisioner| schema(&provisioner.kind).is_none());
        refused.extend(
            unknown.map(|provisioner| not_available(&provisioner.kind).at(provisioner.kind_span)),
        );
    }
    refused
}

fn not_supported(kind: &str) -> Diagnostic {
    Diagnostic::error(
        format!("Not supported: the {kind:?} provisioner"),
        format!(
            "This configuration uses the {kind:?} provisioner, which connects to a remote machine \
             and is not supported. The configuration is rejected because skipping the provisioner \
             would change its meaning. Use \"local-exec\", or a provider feature such as user data."
        ),
    )
}

/// Validates a resource's provisioners as far as possible before planning, and stops at the first
/// with errors. `this` is the value of `self`.
pub fn validate(
    context: &EvalContext,
    module: &ModuleInstance,
    data: &RepetitionData,
    block: &ResourceBlock,
    this: &Value,
) -> bool {
    block.provisioners.iter().all(|provisioner| {
        let Some(schema) = schema(&provisioner.kind) else { return false };
        let this = || Some(this.clone());
        let config = context.evaluate(module, data, this(), |evaluation| {
            evaluation.body(&provisioner.config, schema)
        });
        let mut ok = match &config {
            Some(config) => !context.report(contradiction(&provisioner.kind, config)),
            None => false,
        };
        if let Some(connection) = provisioner.connection_within(block.connection.as_ref()) {
            let connected = context.evaluate(module, data, this(), |evaluation| {
                evaluation.body(&connection, &CONNECTION)
            });
            ok &= connected.is_some();
        }
        ok
    })
}

/// An error if arguments conflict, or if none of a set of alternatives is given.
fn contradiction(kind: &str, config: &Value) -> Option<Diagnostic> {
    let set = |name: &str| config.attribute(name).is_some_and(|value| !value.is_null());
    match kind {
        FILE => match (set("source"), set("content")) {
            (true, true) => Some(Diagnostic::error("Cannot set both 'source' and 'content'", "")),
            (false, false) => {
                Some(Diagnostic::error("Must provide one of 'source' or 'content'", ""))
            }
            _ => None,
        },
        REMOTE_EXEC => {
            let sources = ["inline", "script", "scripts"].into_iter().filter(|name| set(name));
            (sources.count() != 1).then(|| {
                Diagnostic::error(
                    "Invalid remote-exec provisioner configuration",
                    "Only one of \"inline\", \"script\", or \"scripts\" must be set",
                )
            })
        }
        _ => None,
    }
}
