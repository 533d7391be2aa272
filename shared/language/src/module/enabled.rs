//! OpenTofu's `enabled` argument in `lifecycle` blocks.

use super::Repetition;
use super::decoder::{BlockSchema, Decoder, optional};
use crate::Dialect;
use crate::dialect::HOW_TO_SELECT_OPENTOFU;
use crate::syntax::ast::Body;

const ENABLED: BlockSchema = BlockSchema { attributes: &[optional("enabled")], blocks: &[] };
const NOTHING: BlockSchema = BlockSchema { attributes: &[], blocks: &[] };

impl Decoder<'_> {
    /// Moves `enabled` from a `lifecycle` block into `repetition`, and returns the rest of the
    /// block.
    pub(super) fn take_enabled(&mut self, lifecycle: Body, repetition: &mut Repetition) -> Body {
        let (mut content, rest) = self.partial_content(lifecycle, &ENABLED, false);
        let Some(attribute) = content.take("enabled") else { return rest };
        let combination = |names: &str| {
            let detail = format!(
                "The {names} arguments both decide which instances exist. Remove one of them."
            );
            (format!("Invalid combination of {names}"), detail)
        };
        let (summary, detail) = match repetition {
            _ if self.dialect == Dialect::Terraform => (
                "Unsupported argument".to_owned(),
                format!(
                    "An argument named \"enabled\" is not expected here. {HOW_TO_SELECT_OPENTOFU}"
                ),
            ),
            _ if self.overriding => (
                "Unsupported override".to_owned(),
                "OpenTofu ignores \"enabled\" in override files. Set it in the original block."
                    .to_owned(),
            ),
            Repetition::Count(_) => combination("\"count\" and \"enabled\""),
            Repetition::ForEach(_) => combination("\"enabled\" and \"for_each\""),
            Repetition::Enabled(_) => (
                "Duplicate lifecycle block".to_owned(),
                "Another lifecycle block already sets \"enabled\". Remove one of them.".to_owned(),
            ),
            Repetition::Single => {
                *repetition = Repetition::Enabled(attribute.expression);
                return rest;
            }
        };
        self.error(summary, detail, attribute.name_span);
        rest
    }

    /// Decodes the `lifecycle` block of a module call, which can have only `enabled`.
    pub(super) fn module_lifecycle(&mut self, lifecycle: Body, repetition: &mut Repetition) {
        let rest = self.take_enabled(lifecycle, repetition);
        self.content(rest, &NOTHING);
    }
}
