//! OpenTofu's `language` block: the language edition, and the versions that a module works with.

use super::decoder::{BlockSchema, Decoder, block, optional};
use super::version_requirement::VersionRequirement;
use crate::Dialect;
use crate::dialect::HOW_TO_SELECT_OPENTOFU;
use crate::syntax::ast::{Block, Expression};
use crate::version::Version;

const LANGUAGE: BlockSchema = BlockSchema {
    attributes: &[optional("edition"), optional("experiments")],
    blocks: &[block("compatible_with")],
};
/// The block's other content is meant for other programs.
const COMPATIBLE_WITH: BlockSchema =
    BlockSchema { attributes: &[optional("opentofu")], blocks: &[] };

const EDITION: &str = "tofu2024";

impl Decoder<'_> {
    /// Checks a `language` block, and returns its constraint on OpenTofu's version.
    pub(super) fn language_block(&mut self, block: Block) -> Option<VersionRequirement> {
        let header = block.header_span();
        if self.dialect == Dialect::Terraform {
            let detail = format!(
                "Blocks of type \"language\" are not expected here. {HOW_TO_SELECT_OPENTOFU}"
            );
            self.error("Unsupported block type", detail, block.type_span);
            return None;
        }
        if self.overriding {
            let detail = "A \"language\" block applies to the whole module and cannot be overridden. Move it to a file that is not an override file.";
            self.error("Language selections in override file", detail, header);
            return None;
        }
        let mut content = self.content(block.body, &LANGUAGE);
        if let Some(attribute) = content.take("edition") {
            self.opentofu_edition(&attribute.expression);
        }
        if let Some(attribute) = content.take("experiments") {
            self.opentofu_experiments(&attribute.expression);
        }
        let mut requirement: Option<VersionRequirement> = None;
        for inner in content.blocks {
            let Some(next) = self.compatible_with(inner) else { continue };
            match &requirement {
                None => requirement = Some(next),
                Some(first) => {
                    let detail = format!(
                        "This block already constrains OpenTofu's version at {}. Combine the two constraints.",
                        self.place(first.span)
                    );
                    self.error("Duplicate compatible_with block", detail, header);
                }
            }
        }
        requirement
    }

    fn compatible_with(&mut self, block: Block) -> Option<VersionRequirement> {
        let (mut content, _) = self.partial_content(block.body, &COMPATIBLE_WITH, false);
        let requirement = self.version_requirement(&content.take("opentofu")?)?;
        let older = "1.11.0".parse::<Version>();
        if older.is_ok_and(|older| requirement.constraints.matches(&older)) {
            let detail = "This constraint allows OpenTofu 1.11, which cannot read a \"language\" block. Require 1.12 or later, or use required_version in a .tofu file instead.";
            self.warning("Ineffective version constraint", detail, requirement.span);
        }
        Some(requirement)
    }

    fn opentofu_edition(&mut self, expression: &Expression) {
        let summary = match expression.as_keyword() {
            Some(EDITION) => return,
            Some(_) => "Unsupported language edition",
            None => "Invalid language edition",
        };
        let detail = format!(
            "The only edition of OpenTofu's language that Plumbline implements is {EDITION}, which is the default. Write it without quotes."
        );
        self.error(summary, detail, expression.span);
    }

    fn opentofu_experiments(&mut self, expression: &Expression) {
        for element in self.list(expression) {
            let summary = match element.as_keyword() {
                Some(_) => "Unknown experiment keyword",
                None => "Invalid experiment keyword",
            };
            let detail = "Plumbline implements no language experiments. Remove this one.";
            self.error(summary, detail, element.span);
        }
    }
}
