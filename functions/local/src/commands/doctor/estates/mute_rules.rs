//! Finds the rules in `[[drift.mute]]` that can match no finding.

use crate::commands::doctor::findings::{Area, Findings};
use engine_model::state::{InstanceState, State};
use language::module::Configuration;
use run_model::deployment::{Deployment, MuteRule};
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// The resources of an estate.
pub(super) struct Resources {
    pub(super) configuration: Arc<Configuration>,
    /// `None` if it could not be read.
    pub(super) state: Option<Arc<State>>,
}

/// How much of a rule has matched, in increasing order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    Nothing,
    Estate,
    Address,
    /// It matches an estate whose resources are not known.
    Unknown,
    All,
}

pub(super) struct MuteRules<'d>(Vec<(&'d MuteRule, Match)>);

impl<'d> MuteRules<'d> {
    pub(super) fn new(deployment: &'d Deployment) -> MuteRules<'d> {
        MuteRules(deployment.drift.mute.iter().map(|rule| (rule, Match::Nothing)).collect())
    }

    pub(super) fn observe(&mut self, estate: &str, resources: Option<&Resources>) {
        for (rule, best) in &mut self.0 {
            if *best != Match::All && rule.matches_estate(estate) {
                *best = resources
                    .map_or(Match::Unknown, |resources| resources.best_match(rule))
                    .max(*best);
            }
        }
    }

    pub(super) fn report(&self, findings: &mut Findings) {
        for (number, (rule, best)) in (1..).zip(&self.0) {
            let name = format!("Mute rule {number} (address = {:?})", rule.address);
            let (problem, fix) = match best {
                Match::All => continue,
                Match::Unknown => {
                    let message = format!(
                        "{name} was not checked, because not all of its estates were loaded."
                    );
                    findings.skip(Area::Settings, message, "See Estates.");
                    continue;
                }
                Match::Nothing => ("no estate", "Correct its estates"),
                Match::Estate => (
                    "no resource",
                    "An address is matched from its start, so begin it with * to include modules. Correct it",
                ),
                Match::Address => ("no attribute of its resources", "Correct its attribute"),
            };
            let fix = format!("{fix} under [[drift.mute]] in deployment.toml, or remove the rule.");
            findings.warn(Area::Settings, format!("{name} matches {problem}."), fix);
        }
    }
}

impl Resources {
    fn instances(&self) -> impl Iterator<Item = (&ResourceInstance, &Arc<InstanceState>)> {
        self.state
            .iter()
            .flat_map(|state| &state.instances)
            .filter(|(address, _)| address.resource.mode == ResourceMode::Managed)
    }

    /// The resource blocks that have no instance yet. Their keys and attributes are not known.
    fn new_blocks(&self) -> impl Iterator<Item = ConfigResource> {
        let recorded: BTreeSet<_> = self.instances().map(|(address, _)| address.config()).collect();
        self.configuration
            .modules()
            .flat_map(|node| {
                node.module.resources.keys().map(|resource| resource.in_module(&node.path))
            })
            .filter(move |block| {
                block.resource.mode == ResourceMode::Managed && !recorded.contains(block)
            })
    }

    fn best_match(&self, rule: &MuteRule) -> Match {
        let mut best = Match::Estate;
        for (_, instance) in
            self.instances().filter(|(address, _)| rule.matches_address(&address.to_string()))
        {
            if rule.attribute.is_none()
                || attributes(instance).any(|attribute| rule.may_match_attribute(&attribute))
            {
                return Match::All;
            }
            best = Match::Address;
        }
        if self.new_blocks().any(|block| rule.may_match_block(&block.to_string())) {
            Match::All
        } else {
            best
        }
    }
}

/// The names of an instance's top-level attributes. A state has all that its schema has.
fn attributes(instance: &InstanceState) -> impl Iterator<Item = String> {
    let parse = |text| serde_json::from_str::<BTreeMap<String, IgnoredAny>>(text).ok();
    instance
        .current
        .as_ref()
        .and_then(|object| parse(&*object.attributes))
        .unwrap_or_default()
        .into_keys()
}
