//! The estates of a seed, how they read each other, and the deployment's settings.

use super::super::host::{address, repository};
use super::super::service::Service;
use super::super::{APPROVER, PLANNER};
use run_model::deployment::HostKind;
use std::collections::BTreeSet;
use std::fmt;

pub(super) const STAGES: [&str; 2] = ["staging", "production"];
pub(super) const STAGING: usize = 0;
pub(super) const PRODUCTION: usize = 1;
pub(super) const LAYERS: [&str; 3] = ["net", "platform", "app"];
pub(super) const NET: usize = 0;
pub(super) const PLATFORM: usize = 1;
pub(super) const APP: usize = 2;

/// Estates sort in the order in which they apply: one is *before* another if it is less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Estate {
    pub(super) stage: usize,
    pub(super) layer: usize,
}

impl Estate {
    pub(super) fn from_name(name: &str) -> Estate {
        let position = |names: &[&str]| names.iter().position(|part| name.contains(part)).unwrap();
        Estate { stage: position(&STAGES), layer: position(&LAYERS) }
    }

    pub(super) fn directory(self) -> String {
        format!("{}/{}", STAGES[self.stage], LAYERS[self.layer])
    }
}

impl fmt::Display for Estate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", STAGES[self.stage], LAYERS[self.layer])
    }
}

impl fmt::Debug for Estate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Variant {
    pub(super) host: HostKind,
    pub(super) stages: usize,
    /// Whether `app` reads `net` as well as `platform`.
    pub(super) app_reads_net: bool,
    /// Whether the output of `platform` includes that of `net`.
    pub(super) passes_output_on: bool,
    /// Whether `app` reads in a module with `depends_on`, so that some plans postpone the read.
    pub(super) postpones_read: bool,
    /// Whether `app` is planned again after its first apply, whose plan postpones such a read.
    pub(super) plans_app_twice: bool,
    /// Whether the stages list names instead of a pattern.
    pub(super) stages_list_names: bool,
    pub(super) with_approvals: BTreeSet<Estate>,
}

impl Variant {
    pub(super) fn random(service: &Service, host: HostKind, stages: usize) -> Variant {
        let mut variant = Variant {
            host,
            stages,
            app_reads_net: service.pick(3) == 0,
            passes_output_on: service.pick(3) > 0,
            postpones_read: service.pick(4) == 0,
            plans_app_twice: service.pick(3) > 0,
            stages_list_names: service.pick(2) == 0,
            with_approvals: BTreeSet::new(),
        };
        let quarters_with_approvals = service.pick(4);
        for estate in variant.estates() {
            if service.pick(4) < quarters_with_approvals {
                variant.with_approvals.insert(estate);
            }
        }
        variant
    }

    /// All estates, in order.
    pub(super) fn estates(&self) -> Vec<Estate> {
        let of_stage = |stage| (0..LAYERS.len()).map(move |layer| Estate { stage, layer });
        (0..self.stages).flat_map(of_stage).collect()
    }

    /// The estates whose outputs an estate reads.
    pub(super) fn read_by(&self, estate: Estate) -> Vec<Estate> {
        let layers: &[usize] = match estate.layer {
            NET => &[],
            PLATFORM => &[NET],
            _ if self.app_reads_net => &[NET, PLATFORM],
            _ => &[PLATFORM],
        };
        layers.iter().map(|layer| Estate { layer: *layer, ..estate }).collect()
    }

    /// The content of `deployment.toml`.
    pub(super) fn settings(&self, frozen: Option<Estate>) -> String {
        let repository = repository(self.host);
        let mut settings = format!(
            "[repositories.'{repository}']\nwebhook_secret = 's'\ntoken = 't'\n\
             combined_status = true\n"
        );
        for estate in self.estates() {
            settings += &format!(
                "[estates.{estate}]\nrepository = '{repository}'\npaths = ['{}']\n\
                 approvals = {{ required = {} }}\nread_only = {}\n",
                estate.directory(),
                self.with_approvals.contains(&estate),
                frozen == Some(estate),
            );
        }
        for (person, actions) in [(PLANNER, "'cancel'"), (APPROVER, "'approve', 'apply'")] {
            settings += &format!(
                "[principals.{person}]\nestates = ['*']\ngit_logins = ['{person}', '{}']\n\
                 actions = ['read', 'plan', {actions}]\n",
                address(person)
            );
        }
        if self.stages > 1 {
            for stage in STAGES {
                let members: &[&str] = if self.stages_list_names { &LAYERS } else { &["*"] };
                let names = Vec::from_iter(members.iter().map(|layer| format!("{stage}-{layer}")));
                settings += &format!("[[stages]]\nname = '{stage}'\nestates = {names:?}\n");
            }
        }
        settings
    }
}
