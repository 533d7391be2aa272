//! The estates of a deployment: their files, their stages, and whose outputs they read.

use crate::repository::File;
use Estate::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Estate {
    /// It is in no stage.
    Dns,
    StagingNetwork,
    StagingCluster,
    /// The application, which has no outputs.
    Staging,
    ProductionNetwork,
    ProductionCluster,
    Production,
}

pub(crate) const ESTATES: [Estate; 7] = [
    Dns,
    StagingNetwork,
    StagingCluster,
    Staging,
    ProductionNetwork,
    ProductionCluster,
    Production,
];

/// Each estate with those whose outputs it reads, in an order in which they can be applied.
#[derive(Clone, Copy, Hash)]
pub(crate) struct Layout(&'static [(Estate, &'static [Estate])]);

pub(crate) const TWO_STAGES: Layout = Layout(&[(Staging, &[]), (Production, &[])]);

pub(crate) const THREE_LAYERS: Layout = Layout(&[
    (StagingNetwork, &[]),
    (StagingCluster, &[StagingNetwork]),
    (Staging, &[StagingCluster]),
]);

pub(crate) const TWO_STAGES_OF_THREE_LAYERS: Layout = Layout(&[
    (StagingNetwork, &[]),
    (StagingCluster, &[StagingNetwork]),
    (Staging, &[StagingCluster]),
    (ProductionNetwork, &[]),
    (ProductionCluster, &[ProductionNetwork]),
    (Production, &[ProductionCluster]),
]);

pub(crate) const TWO_UPSTREAMS: Layout =
    Layout(&[(Dns, &[]), (StagingNetwork, &[]), (Staging, &[Dns, StagingNetwork])]);

pub(crate) const SHARED_UPSTREAM: Layout =
    Layout(&[(Dns, &[]), (Staging, &[Dns]), (Production, &[Dns])]);

impl Estate {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Dns => "dns",
            StagingNetwork => "staging-network",
            StagingCluster => "staging-cluster",
            Staging => "staging",
            ProductionNetwork => "production-network",
            ProductionCluster => "production-cluster",
            Production => "production",
        }
    }

    pub(crate) fn module(self) -> &'static str {
        match self {
            Dns => "zone",
            StagingNetwork | ProductionNetwork => "network",
            StagingCluster | ProductionCluster => "cluster",
            Staging | Production => "app",
        }
    }

    pub(crate) fn is_in_stage_before(self, other: Estate) -> bool {
        matches!(self, StagingNetwork | StagingCluster | Staging)
            && matches!(other, ProductionNetwork | ProductionCluster | Production)
    }

    pub(crate) fn vars(self) -> Option<File> {
        match self {
            StagingNetwork => Some(File::StagingNetworkVars),
            Staging => Some(File::StagingVars),
            Production => Some(File::ProductionVars),
            _ => None,
        }
    }

    pub(crate) fn switch(self) -> Option<File> {
        match self {
            Staging => Some(File::StagingSwitch),
            Production => Some(File::ProductionSwitch),
            _ => None,
        }
    }

    /// The files that each define one of its objects.
    pub(crate) fn sources(self) -> &'static [File] {
        match self {
            Dns => &[File::Zone],
            StagingNetwork => &[File::Subnets, File::Network, File::StagingNetworkVars],
            ProductionNetwork => &[File::Subnets, File::Network],
            StagingCluster | ProductionCluster => &[File::Cluster],
            Staging => &[File::Shared, File::StagingVars, File::Data],
            Production => &[File::Shared, File::ProductionVars, File::Data],
        }
    }

    /// The [objects](crate::repository::Objects) that its output is made of. A cluster passes on
    /// the output of its network.
    pub(crate) fn exported(self) -> &'static [usize] {
        match self {
            Dns | ProductionNetwork => &[0],
            StagingNetwork => &[0, 2],
            StagingCluster | ProductionCluster => &[crate::repository::FIRST_INPUT],
            Staging | Production => &[],
        }
    }

    pub(crate) fn may_use(self, file: File) -> bool {
        self.sources().contains(&file)
            || self.switch() == Some(file)
            || (file == File::Comment && self.module() == "app")
    }
}

impl Layout {
    pub(crate) fn estates(self) -> impl Iterator<Item = Estate> {
        self.0.iter().map(|(estate, _)| *estate)
    }

    /// The estates whose outputs one reads.
    pub(crate) fn read_by(self, reader: Estate) -> &'static [Estate] {
        self.0.iter().find(|(estate, _)| *estate == reader).map_or(&[], |(_, read)| read)
    }

    pub(crate) fn is_upstream(self, estate: Estate, of: Estate) -> bool {
        self.read_by(of).iter().any(|read| *read == estate || self.is_upstream(estate, *read))
    }

    pub(crate) fn is_before(self, estate: Estate, other: Estate) -> bool {
        estate.is_in_stage_before(other) || self.is_upstream(estate, other)
    }

    pub(crate) fn before(self, estate: Estate) -> impl Iterator<Item = Estate> {
        self.estates().filter(move |other| self.is_before(*other, estate))
    }

    pub(crate) fn after(self, estate: Estate) -> impl Iterator<Item = Estate> {
        self.estates().filter(move |other| self.is_before(estate, *other))
    }
}
