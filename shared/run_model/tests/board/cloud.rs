//! The estates' real objects, each with the commit that it comes from.

use crate::layout::{ESTATES, Estate};
use crate::repository::{Block, Commit, File, Repository};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Address {
    Own(File, Block),
    /// An object that uses an output which `origin` defines, as read from the estate `from`.
    Input {
        from: Estate,
        origin: Estate,
        file: File,
    },
}

/// An object, or its absence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Object {
    pub(crate) value: Option<u32>,
    /// `None` if no push is to blame, as after a rollback.
    pub(crate) source: Option<Commit>,
}

pub(crate) type Objects = BTreeMap<Address, Object>;

pub(crate) const ABSENT: Object = Object { value: None, source: None };

pub(crate) struct Cloud(BTreeMap<Estate, Objects>);

impl Address {
    pub(crate) fn block(self) -> Option<Block> {
        match self {
            Address::Own(_, block) => Some(block),
            Address::Input { .. } => None,
        }
    }

    pub(crate) fn is_input(self) -> bool {
        self.block().is_none()
    }

    /// The output that shows this object. A database passes on what it reads at first hand.
    pub(crate) fn output(self, estate: Estate) -> Option<&'static str> {
        match self {
            Address::Own(_, Block::Output) => Some("value"),
            Address::Own(_, Block::Queue(_)) => Some("queues"),
            Address::Input { from, origin, .. } if from == origin && estate.layer() == Some(1) => {
                Some("value")
            }
            _ => None,
        }
    }

    pub(crate) fn resource_type(self) -> Option<String> {
        self.block().filter(|block| *block != Block::Output).map(|block| format!("{block:?}"))
    }
}

impl Cloud {
    pub(crate) fn new() -> Cloud {
        Cloud(ESTATES.into_iter().map(|estate| (estate, Objects::new())).collect())
    }

    pub(crate) fn objects(&self, estate: Estate) -> &Objects {
        &self.0[&estate]
    }

    pub(crate) fn get(&self, estate: Estate, address: Address) -> Object {
        self.0[&estate].get(&address).copied().unwrap_or(ABSENT)
    }

    pub(crate) fn has(&self, estate: Estate, address: Address) -> bool {
        self.get(estate, address).value.is_some()
    }

    pub(crate) fn set(&mut self, estate: Estate, address: Address, object: Object) {
        self.0.get_mut(&estate).unwrap().insert(address, object);
    }

    /// Once an estate matches an older commit, no later one is the source of its own objects.
    pub(crate) fn forget_sources_after(&mut self, estate: Estate, commit: Commit) {
        for (address, object) in self.0.get_mut(&estate).unwrap() {
            object.source.take_if(|source| !address.is_input() && *source > commit);
        }
    }

    /// The objects that a commit asks for, given the present outputs.
    pub(crate) fn configured(
        &self,
        repository: &Repository,
        estate: Estate,
        commit: Commit,
    ) -> Objects {
        let mut wanted = Objects::new();
        for ((file, block, value), edited) in repository.blocks(commit, estate) {
            let Block::RemoteState(from) = block else {
                wanted.insert(Address::Own(file, block), Object { value, source: Some(edited) });
                continue;
            };
            for (address, object) in self.objects(from) {
                if value.is_none() || address.output(from) != Some("value") {
                    continue;
                }
                let input = match *address {
                    Address::Own(file, _) => Address::Input { from, origin: from, file },
                    Address::Input { origin, file, .. } => Address::Input { from, origin, file },
                };
                wanted.insert(input, *object);
            }
        }
        wanted
    }

    pub(crate) fn difference(&self, estate: Estate, wanted: &Objects) -> Objects {
        let mut changes = wanted.clone();
        changes.retain(|address, object| self.get(estate, *address).value != object.value);
        for (address, object) in self.objects(estate) {
            if object.value.is_some() && !wanted.contains_key(address) {
                changes.insert(*address, ABSENT);
            }
        }
        changes
    }

    pub(crate) fn lacks(&self, repository: &Repository, estate: Estate, commit: Commit) -> Objects {
        self.difference(estate, &self.configured(repository, estate, commit))
    }

    /// The addresses among some changes that would be created.
    pub(crate) fn created(&self, estate: Estate, changes: &Objects) -> Vec<Address> {
        let present = changes.iter().filter(|(_, object)| object.value.is_some());
        present.map(|(address, _)| *address).filter(|address| !self.has(estate, *address)).collect()
    }

    pub(crate) fn can_plan(&self, repository: &Repository, estate: Estate, commit: Commit) -> bool {
        let inputs = repository.inputs(commit, estate);
        repository.blocks(commit, estate).all(|(edit, _)| match edit {
            (_, Block::FailsToPlan, Some(_)) => false,
            (_, Block::Worker(queue), Some(_)) => inputs
                .iter()
                .any(|from| self.has(*from, Address::Own(File::Own(*from), Block::Queue(queue)))),
            _ => true,
        })
    }
}

pub(crate) fn deleted(changes: &Objects) -> Vec<Address> {
    changes
        .iter()
        .filter(|(_, object)| object.value.is_none())
        .map(|(address, _)| *address)
        .collect()
}
