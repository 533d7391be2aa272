//! The estates of the simulated deployment, as `deployment.toml` lists them.

use run_model::board::{BranchName, EstateSettings, Settings};
use run_model::reference::EstateReference;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Estate {
    Shared,
    StagingNet,
    StagingDb,
    StagingApp,
    ProdNet,
    ProdDb,
    ProdApp,
    /// It is in no stage, and reads both networks.
    Watch,
    /// The web estates follow a second branch.
    StagingWeb,
    ProdWeb,
}

use Estate::*;

pub(crate) const ESTATES: [Estate; 10] = [
    Shared, StagingNet, StagingDb, StagingApp, ProdNet, ProdDb, ProdApp, Watch, StagingWeb, ProdWeb,
];
/// Each layer's estates share a module.
pub(crate) const LAYERS: [[Estate; 2]; 4] =
    [[StagingNet, ProdNet], [StagingDb, ProdDb], [StagingApp, ProdApp], [StagingWeb, ProdWeb]];

pub(crate) type Estates = BTreeSet<Estate>;

impl Estate {
    pub(crate) fn branch(self) -> usize {
        usize::from(matches!(self, StagingWeb | ProdWeb))
    }

    pub(crate) fn layer(self) -> Option<usize> {
        LAYERS.iter().position(|layer| layer.contains(&self))
    }

    pub(crate) fn usual_stage(self) -> Option<usize> {
        LAYERS[self.layer()?].iter().position(|estate| *estate == self)
    }

    pub(crate) fn usual_inputs(self) -> &'static [Estate] {
        match self {
            Shared | StagingNet | ProdNet => &[],
            StagingDb | StagingWeb => &[StagingNet],
            ProdDb | ProdWeb => &[ProdNet],
            StagingApp => &[StagingDb, Shared],
            ProdApp => &[ProdDb, Shared],
            Watch => &[StagingNet, ProdNet],
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Layout {
    pub(crate) version: u64,
    /// The others are not added yet, removed, or outside the order.
    pub(crate) present: Estates,
    pub(crate) stages: BTreeMap<Estate, usize>,
    pub(crate) renamings: BTreeMap<Estate, usize>,
    pub(crate) approvals: Estates,
    pub(crate) own_approvals: Estates,
    pub(crate) paused: Estates,
    pub(crate) without_webhooks: Estates,
    pub(crate) without_paths: Estates,
    /// Every push may concern an estate that runs programs.
    pub(crate) with_programs: Estates,
    /// Otherwise the second branch is in the first repository.
    pub(crate) has_second_repository: bool,
}

impl Layout {
    pub(crate) fn name(&self, estate: Estate) -> EstateReference {
        let renamings = self.renamings.get(&estate).unwrap_or(&0);
        format!("e{}-{renamings}", estate as usize).try_into().unwrap()
    }

    pub(crate) fn estate(name: &EstateReference) -> Estate {
        ESTATES[usize::from(name.0.as_str().as_bytes()[1] - b'0')]
    }

    pub(crate) fn branch(&self, branch: usize) -> BranchName {
        let (repository, branch) = match (branch, self.has_second_repository) {
            (0, _) => ("git.example/acme/base", "main"),
            (_, true) => ("git.example/acme/web", "main"),
            (_, false) => ("git.example/acme/base", "web"),
        };
        BranchName { repository: repository.to_owned(), branch: branch.to_owned() }
    }

    pub(crate) fn in_earlier_stages(&self, estate: Estate) -> Estates {
        let own = self.stages.get(&estate).unwrap_or(&0);
        let earlier = self.stages.iter().filter(|(_, stage)| *stage < own).map(|(other, _)| *other);
        earlier
            .filter(|other| other.branch() == estate.branch() && self.present.contains(other))
            .collect()
    }

    pub(crate) fn needs_approval(&self, estate: Estate) -> bool {
        self.approvals.contains(&estate) || self.own_approvals.contains(&estate)
    }

    pub(crate) fn settings(&self) -> Settings {
        let mut estates = BTreeMap::new();
        for estate in self.present.iter().copied() {
            let settings = EstateSettings {
                branch: Some(self.branch(estate.branch())),
                has_webhooks: !self.without_webhooks.contains(&estate),
                paths_digest: String::new(),
                stage: self.stages.get(&estate).copied(),
                requires_approval: self.needs_approval(estate),
                has_own_approval: self.own_approvals.contains(&estate),
                is_paused: self.paused.contains(&estate),
            };
            estates.insert(self.name(estate), settings);
        }
        Settings { version: self.version, estates }
    }
}

/// The other estates that steps lead to.
pub(crate) fn reachable(start: Estate, step: impl Fn(Estate) -> Estates) -> Estates {
    let mut found = Estates::new();
    let mut open = vec![start];
    while let Some(estate) = open.pop() {
        open.extend(step(estate).into_iter().filter(|other| found.insert(*other)));
    }
    found.remove(&start);
    found
}
