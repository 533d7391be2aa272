//! Renders a plan's deferred changes as text and JSON.

use crate::colour::Colour;
use crate::json::Json;
use crate::value_json::index_json;
use engine_model::plan::deferral::{DeferralReason, Deferred, DeferredChanges};
use std::io::{self, Write};
use values::address::shown;

/// The reason, as a clause that follows "because".
pub(crate) fn describe_reason(reason: DeferralReason) -> &'static str {
    match reason {
        DeferralReason::InstanceCountUnknown => "its instances are not known yet",
        DeferralReason::ResourceConfigUnknown => "its provider needs values that are not known yet",
        DeferralReason::ProviderConfigUnknown => "its provider's configuration is not known yet",
        DeferralReason::AbsentPrerequisite => "one of its dependencies does not exist yet",
        DeferralReason::DeferredPrerequisite => "it depends on another deferred change",
        DeferralReason::Unknown => "its provider requested a deferral",
    }
}

/// The word in Terraform's plan JSON.
fn word(reason: DeferralReason) -> &'static str {
    match reason {
        DeferralReason::InstanceCountUnknown => "instance_count_unknown",
        DeferralReason::ResourceConfigUnknown => "resource_config_unknown",
        DeferralReason::ProviderConfigUnknown => "provider_config_unknown",
        DeferralReason::AbsentPrerequisite => "absent_prereq",
        DeferralReason::DeferredPrerequisite => "deferred_prereq",
        DeferralReason::Unknown => "unknown",
    }
}

/// Writes the section of a plan's text, unless nothing is deferred.
pub(crate) fn write_text(
    deferred: &DeferredChanges,
    colour: Colour,
    out: &mut dyn Write,
) -> io::Result<()> {
    if deferred.is_empty() {
        return Ok(());
    }
    let note = "\n[bold][cyan]Note:[reset][bold] This is a partial plan. These changes are deferred to a later \
        plan:[reset]\n";
    writeln!(out, "{}", colour.paint(note, &[]))?;
    for (subject, reason) in deferred {
        let template = match subject {
            Deferred::Deposed(_) => {
                "[bold]  # {}[reset] keeps its old object as a deposed object\n  # (because {})"
            }
            _ => "[bold]  # {}[reset] was deferred\n  # (because {})",
        };
        writeln!(
            out,
            "{}",
            colour.paint(template, &[&subject.to_string(), describe_reason(*reason)])
        )?;
    }
    Ok(())
}

/// An element of `deferred_changes`, or `None` for a module, since that list has only resources.
/// Its action is `no-op`, because this plan does nothing with it.
pub(crate) fn json(subject: &Deferred, reason: DeferralReason) -> Option<Json> {
    let (resource, module, index) = match subject {
        Deferred::Module(_) => return None,
        Deferred::Resource(address) => (&address.resource, shown(&address.module), None),
        Deferred::Instance(instance) | Deferred::Deposed(instance) => {
            (&instance.resource, shown(&instance.module), index_json(&instance.key))
        }
    };
    let change = [
        ("actions", Json::array(vec![Json::string("no-op")])),
        ("after_unknown", Json::Bool(true)),
    ];
    let mut fields = vec![
        ("address", Json::string(shown(subject))),
        ("mode", Json::string(resource.mode.as_str())),
        ("type", Json::string(&resource.ty)),
        ("name", Json::string(&resource.name)),
        ("change", Json::object(change)),
    ];
    if !module.is_empty() {
        fields.push(("module_address", Json::string(module)));
    }
    fields.extend(index.map(|index| ("index", index)));
    Some(Json::object([
        ("reason", Json::string(word(reason))),
        ("resource_change", Json::object(fields)),
    ]))
}
