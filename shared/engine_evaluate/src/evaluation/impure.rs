//! Makes `timestamp()`, `uuid()` and `bcrypt()` return the same values in every invocation of one
//! apply.
//!
//! Each invocation evaluates locals, variables, outputs and provider blocks again, where Terraform
//! evaluates them once. So random bytes are derived from one seed and the place of the expression,
//! and the time at which each named value was first evaluated is kept. The values themselves are
//! not kept, because they may be large or ephemeral.

use crate::graph::vertex::Vertex;
use engine_model::environment::Environment;
use engine_model::environment::random::Random;
use engine_model::impure_inputs::ImpureValues;
use jiff::Timestamp;
use sha2::{Digest, Sha256};
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use values::address::{ModuleInstance, ProviderConfigAddress, ResourceInstance};

/// The block or named value that an expression belongs to. No two expressions of one module
/// instance may share a site, or they would get the same UUIDs.
#[derive(Clone, Copy)]
pub enum Site<'a> {
    Variable(&'a ModuleInstance, &'a str),
    Local(&'a ModuleInstance, &'a str),
    Output(&'a ModuleInstance, &'a str),
    Provider(&'a ProviderConfigAddress),
    /// The `count` or `for_each` of a block.
    Expansion(&'a ModuleInstance, &'a Vertex),
    /// The arguments of a resource.
    Arguments(&'a ResourceInstance),
}

impl Site<'_> {
    /// The key under which the result of `timestamp()` is kept for this expression. The arguments
    /// of a resource have none: they are evaluated when its call starts, and not again once it has
    /// ended.
    fn time_key(self) -> Option<String> {
        match self {
            Site::Variable(module, name) => Some(format!("{}/var.{name}", module.path())),
            Site::Local(module, name) => Some(format!("{}/local.{name}", module.path())),
            Site::Output(module, name) => Some(format!("{}/output.{name}", module.path())),
            Site::Provider(address) => Some(address.without_key().to_string()),
            Site::Expansion(_, block) => Some(block.to_string()),
            Site::Arguments(_) => None,
        }
    }
}

impl fmt::Display for Site<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Site::Variable(module, name) => write!(f, "{module}/var.{name}"),
            Site::Local(module, name) => write!(f, "{module}/local.{name}"),
            Site::Output(module, name) => write!(f, "{module}/output.{name}"),
            Site::Provider(address) => write!(f, "{address}"),
            Site::Expansion(module, block) => write!(f, "{module}/{block}"),
            Site::Arguments(address) => write!(f, "{address}"),
        }
    }
}

/// The clock and the random bytes of one evaluation at a site.
pub(super) struct SiteValues<'a> {
    values: &'a ImpureValues,
    environment: &'a Environment,
    site: Site<'a>,
    blocks_drawn: AtomicU64,
}

impl<'a> SiteValues<'a> {
    pub(super) fn new(
        values: &'a ImpureValues,
        environment: &'a Environment,
        site: Site<'a>,
    ) -> SiteValues<'a> {
        SiteValues { values, environment, site, blocks_drawn: AtomicU64::new(0) }
    }

    /// The result of `timestamp()`.
    pub(super) fn time(&self) -> Timestamp {
        let now = self.environment.clock.now();
        let Some(key) = self.site.time_key() else { return now };
        let second = self.values.inputs().time(key, now.as_second());
        Timestamp::from_second(second).unwrap_or(now)
    }

    fn seed(&self) -> String {
        let draw = || {
            let mut bytes = [0; 32];
            self.environment.random.fill(&mut bytes);
            hex::encode(bytes)
        };
        self.values.inputs().seed(draw)
    }
}

impl Random for SiteValues<'_> {
    fn fill(&self, buffer: &mut [u8]) {
        let seed = self.seed();
        let site = self.site.to_string();
        for chunk in buffer.chunks_mut(Sha256::output_size()) {
            let number = self.blocks_drawn.fetch_add(1, Ordering::Relaxed);
            let hash = Sha256::new().chain_update(&seed).chain_update(number.to_be_bytes());
            let block = hash.chain_update(&site).finalize();
            for (byte, drawn) in chunk.iter_mut().zip(block) {
                *byte = drawn;
            }
        }
    }
}
