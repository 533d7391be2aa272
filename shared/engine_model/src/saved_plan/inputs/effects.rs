//! Data sources whose read has effects: those that a data file lists, those that run a
//! program, and those that take a lease.

use super::PlanInputs;
use crate::plan::Plan;
use crate::provider_facts::{Effect, ProviderFacts};
use language::module::ResourceBlock;
use std::collections::BTreeSet;
use values::Value;
use values::address::{Resource, ResourceInstance, ResourceMode};

/// The arguments and blocks in which a data source is given a program, as in `external`,
/// `local_command` and `shell_script`.
const PROGRAM_ARGUMENTS: [&str; 4] = ["program", "command", "lifecycle_commands", "os_commands"];

fn effect(resource: &Resource) -> Option<&'static Effect> {
    ProviderFacts::for_type(&resource.ty).effects.get(&*resource.ty)
}

/// The argument that names the file which a data source writes.
pub(super) fn path_argument(resource: &Resource) -> Option<&'static str> {
    let Effect::Writes(argument) = effect(resource)? else { return None };
    Some(argument)
}

/// Whether a block is a data source that runs a program.
pub fn runs_program(block: &ResourceBlock) -> bool {
    let mut names = block
        .config
        .attributes
        .iter()
        .map(|attribute| &*attribute.name)
        .chain(block.config.blocks.iter().map(|nested| &*nested.type_name));
    block.address.mode == ResourceMode::Data && names.any(|name| PROGRAM_ARGUMENTS.contains(&name))
}

/// Whether a block is a data source whose read may write files.
pub fn may_write_files(block: &ResourceBlock) -> bool {
    block.address.mode == ResourceMode::Data && path_argument(&block.address).is_some()
        || runs_program(block)
}

/// The data source instances whose planned result carries a lease. Each read issues another one.
pub fn leased(plan: &Plan) -> BTreeSet<String> {
    let leased = plan
        .refreshed
        .iter()
        .filter(|(at, _)| at.resource.mode == ResourceMode::Data)
        .filter(|(address, read)| {
            let id = read.current.as_ref().and_then(|object| object.value.attribute("lease_id"));
            id.as_ref().and_then(Value::as_str).is_some_and(|id| !id.is_empty())
                || matches!(effect(&address.resource), Some(Effect::Leases))
        });
    leased.map(|(address, _)| address.to_string()).collect()
}

/// The purpose for which a data source would be read again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadFor {
    Changes,
    /// Provider blocks and ephemeral resources, which need a lease that has not expired.
    Credentials,
}

impl PlanInputs {
    /// Whether validation and the apply use the planned result of a data source with these
    /// arguments, instead of reading it.
    pub fn is_read_once(
        &self,
        address: &ResourceInstance,
        arguments: &Value,
        purpose: ReadFor,
    ) -> bool {
        let has_effects = match effect(&address.resource) {
            Some(Effect::Unless { argument, values: harmless }) => {
                let value = arguments.attribute(argument);
                let value = value.as_ref().and_then(Value::as_str);
                value.is_some_and(|value| {
                    !harmless.iter().any(|word| word.eq_ignore_ascii_case(value))
                })
            }
            Some(Effect::Leases) | None => {
                self.programs.contains(&address.config().to_string())
                    || purpose == ReadFor::Changes && self.leased.contains(&address.to_string())
            }
            Some(Effect::Always | Effect::Writes(_)) => true,
        };
        let ty = &*address.resource.ty;
        self.read_once.contains(ty) || has_effects && !self.read_again.contains(ty)
    }
}
