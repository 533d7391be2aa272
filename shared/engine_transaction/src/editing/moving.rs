//! Moves an instance, a resource or a module to another address.

use super::{Edit, EditError, Edits};
use crate::estate::EstateReading;
use engine_model::address_prefix::AddressPrefix;
use engine_model::target::Target;
use std::collections::BTreeSet;
use values::address::{AbsoluteResource, InstanceKey, ModuleInstance, ResourceInstance};

/// A moved module, resource or instance, as it is reported to the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relocation {
    pub from: String,
    pub to: String,
}

impl Relocation {
    fn new(from: &impl ToString, to: &impl ToString) -> Relocation {
        Relocation { from: from.to_string(), to: to.to_string() }
    }
}

/// Moves what is recorded at one address to another.
///
/// Instances that an interrupted move between the same addresses has already moved stay where they
/// are, so repeating the move completes it.
///
/// # Errors
/// If nothing is recorded at the source, the target is occupied, or the two addresses are of
/// incompatible kinds.
pub fn relocate(
    reading: &EstateReading,
    source: &Target,
    target: &Target,
) -> Result<(Vec<Relocation>, Edits), EditError> {
    let records = Records(reading);
    let nothing = || EditError::NothingToMove(Box::new(source.clone()));
    match source {
        Target::Module(from) => {
            let modules = records.modules_within(from);
            let first = modules.first().copied().ok_or_else(nothing)?;
            let Target::Module(to) = target else {
                return Err(EditError::NotAModule(first.clone(), Box::new(target.clone())));
            };
            records.move_modules(modules, from, to)
        }
        Target::Resource(from) => {
            let alone = from.instance(InstanceKey::None);
            if records.has(&alone) {
                return records.move_instance(&alone, target);
            }
            match records.instances_of(from).next() {
                None => Err(nothing()),
                Some(_) => records.move_resource(from, target),
            }
        }
        Target::Instance(from) => records.move_instance(from, target),
    }
}

struct Records<'r>(&'r EstateReading);

impl Records<'_> {
    fn has(&self, address: &ResourceInstance) -> bool {
        self.0.state.instances.contains_key(address)
    }

    fn instances_of(&self, resource: &AbsoluteResource) -> impl Iterator<Item = &ResourceInstance> {
        self.0.state.instances.keys().filter(move |address| address.containing() == *resource)
    }

    fn instances_in(&self, module: &ModuleInstance) -> impl Iterator<Item = &ResourceInstance> {
        self.0.state.instances.keys().filter(move |address| address.module == *module)
    }

    fn modules_within(&self, module: &ModuleInstance) -> BTreeSet<&ModuleInstance> {
        self.0
            .state
            .instances
            .keys()
            .map(|address| &address.module)
            .filter(|candidate| candidate.0.starts_with(&module.0))
            .collect()
    }

    /// Whether the record at `address` was moved from `origin`, and `origin` is now empty.
    fn came_from(&self, address: &ResourceInstance, origin: &ResourceInstance) -> bool {
        let facts = self.0.records.get(address);
        let moved_from = facts.and_then(|facts| facts.moved_from.as_ref());
        !self.has(origin) && moved_from.is_some_and(|from| from.address == origin.to_string())
    }

    fn move_modules(
        &self,
        modules: BTreeSet<&ModuleInstance>,
        from: &ModuleInstance,
        to: &ModuleInstance,
    ) -> Result<(Vec<Relocation>, Edits), EditError> {
        let mut relocations = Vec::new();
        let mut edits = Edits::default();
        let in_module = |address: &ResourceInstance, module: &ModuleInstance| {
            address.resource.absolute(module).instance(address.key.clone())
        };
        let has_come = |now: &ModuleInstance, earlier: &ModuleInstance| {
            self.instances_in(now)
                .all(|address| self.came_from(address, &in_module(address, earlier)))
        };
        for module in modules {
            // If a module moves into itself, the part that has moved is still within it.
            if to.0.len() > from.0.len()
                && rebased(module, to, from).is_some_and(|earlier| has_come(module, &earlier))
            {
                continue;
            }
            let Some(now) = rebased(module, from, to) else { continue };
            if !has_come(&now, module) {
                return Err(EditError::ModuleExists(now));
            }
            for address in self.instances_in(module) {
                let target = in_module(address, &now);
                edits.whole.extend([address.containing(), target.containing()]);
                edits.add(address.clone(), Edit::Move(target));
            }
            relocations.push(Relocation::new(module, &now));
        }
        // A module can be moved into itself.
        edits.vacated = (!to.0.starts_with(&from.0)).then(|| AddressPrefix::module(from));
        Ok((relocations, edits))
    }

    fn move_resource(
        &self,
        from: &AbsoluteResource,
        target: &Target,
    ) -> Result<(Vec<Relocation>, Edits), EditError> {
        let Target::Resource(to) = target else {
            return Err(EditError::NotAWholeResource(
                Box::new(from.clone()),
                Box::new(target.clone()),
            ));
        };
        check_kinds(from, to)?;
        let origin = |address: &ResourceInstance| from.instance(address.key.clone());
        if self.instances_of(to).any(|address| !self.came_from(address, &origin(address))) {
            return Err(EditError::ResourceExists(Box::new(to.clone())));
        }
        let mut edits = Edits::default();
        edits.whole.extend([from.clone(), to.clone()]);
        edits.vacated = Some(AddressPrefix::resource(from));
        for address in self.instances_of(from) {
            edits.add(address.clone(), Edit::Move(to.instance(address.key.clone())));
        }
        Ok((vec![Relocation::new(from, to)], edits))
    }

    fn move_instance(
        &self,
        from: &ResourceInstance,
        target: &Target,
    ) -> Result<(Vec<Relocation>, Edits), EditError> {
        let to = match target {
            Target::Instance(to) => to.clone(),
            Target::Resource(to) => to.instance(InstanceKey::None),
            Target::Module(_) => {
                return Err(EditError::NotAnInstance(
                    Box::new(from.clone()),
                    Box::new(target.clone()),
                ));
            }
        };
        check_kinds(&from.containing(), &to.containing())?;
        if self.has(&to) {
            return Err(EditError::InstanceExists(Box::new(to)));
        }
        if !self.has(from) {
            return Err(EditError::NotRecorded(Box::new(from.clone())));
        }
        let relocations = vec![Relocation::new(from, &to)];
        Ok((relocations, Edits::single(from.clone(), Edit::Move(to))))
    }
}

/// The address of `module` once `from` has moved to `to`. `None` if it is not within `from`.
fn rebased(
    module: &ModuleInstance,
    from: &ModuleInstance,
    to: &ModuleInstance,
) -> Option<ModuleInstance> {
    let below = module.0.strip_prefix(&from.0[..])?;
    Some(ModuleInstance(to.0.iter().chain(below).cloned().collect()))
}

/// Checks that both resources have the same mode and type.
fn check_kinds(from: &AbsoluteResource, to: &AbsoluteResource) -> Result<(), EditError> {
    let from = Box::new(from.clone());
    let to = Box::new(to.clone());
    if from.resource.mode != to.resource.mode {
        let mode = from.resource.mode.as_str();
        return Err(EditError::OtherMode(from, to, mode));
    }
    if from.resource.ty != to.resource.ty {
        return Err(EditError::OtherType(from, to));
    }
    Ok(())
}
