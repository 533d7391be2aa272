//! Gives specific errors for syntax that Terraform added after the release that Plumbline
//! implements.

use values::address::{Resource, ResourceMode};

use super::decoder::Decoder;
use crate::syntax::ast::Body;
use crate::version::needs_newer_terraform;

impl Decoder<'_> {
    /// Reports and removes `destroy` in a resource's `lifecycle` block.
    pub(super) fn refuse_lifecycle_destroy(&mut self, body: &mut Body) {
        let advice = "To keep an object when its block is deleted, replace the block with a \"removed\" block that has lifecycle { destroy = false }. To refuse its destruction, set prevent_destroy = true.";
        self.refuse_argument(body, "destroy", "a resource's lifecycle block", advice);
    }

    /// Reports and removes `on_failure` in an `action_trigger` block.
    pub(super) fn refuse_trigger_on_failure(&mut self, body: &mut Body) {
        let advice = "Remove it: a failed action always stops the apply.";
        self.refuse_argument(body, "on_failure", "an action_trigger block", advice);
    }

    /// Reports a `store` block in `terraform_data`.
    pub(super) fn refuse_store_block(&mut self, resource: &Resource, body: &Body) {
        if resource.mode != ResourceMode::Managed || &*resource.ty != "terraform_data" {
            return;
        }
        for block in body.blocks.iter().filter(|block| &**block.produced_type() == "store") {
            let reason = needs_newer_terraform("The \"store\" block of terraform_data");
            let detail = format!("{reason} Use \"input\" for values that may be stored.");
            self.error("Unsupported block type", detail, block.type_span);
        }
    }

    fn refuse_argument(&mut self, body: &mut Body, name: &str, within: &str, advice: &str) {
        let Some(at) = body.attributes.iter().position(|attribute| &*attribute.name == name) else {
            return;
        };
        let attribute = body.attributes.remove(at);
        let reason = needs_newer_terraform(&format!("The argument \"{name}\" in {within}"));
        self.error("Unsupported argument", format!("{reason} {advice}"), attribute.name_span);
    }
}
