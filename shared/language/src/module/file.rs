//! Decodes the blocks of one file, before they are combined with those of the module's other files.

use values::address::ResourceMode;

use super::action::ActionBlock;
use super::decoder::{BlockSchema, Decoder, block, labelled};
use super::module_call::ModuleCall;
use super::output::{Local, OutputBlock};
use super::provider::ProviderConfig;
use super::refactoring::{Check, Import, Moved, Removed};
use super::resource::ResourceBlock;
use super::settings::SettingsBlocks;
use super::variable::VariableBlock;
use crate::Dialect;
use crate::diagnostics::Diagnostics;
use crate::source::{Sources, Span};
use crate::syntax::ast::Body;

const SCHEMA: BlockSchema = BlockSchema {
    attributes: &[],
    blocks: &[
        block("terraform"),
        block("language"),
        // Not valid at the top level. It is listed so that the error can say where it belongs.
        block("required_providers"),
        labelled("provider", &["name"]),
        labelled("variable", &["name"]),
        block("locals"),
        labelled("output", &["name"]),
        labelled("module", &["name"]),
        labelled("resource", &["type", "name"]),
        labelled("data", &["type", "name"]),
        labelled("ephemeral", &["type", "name"]),
        block("moved"),
        block("import"),
        labelled("check", &["name"]),
        block("removed"),
        labelled("action", &["type", "name"]),
    ],
};

/// The blocks of one file.
#[derive(Default)]
pub(super) struct ModuleFile {
    pub(super) overriding: bool,
    pub(super) settings: SettingsBlocks,
    pub(super) providers: Vec<ProviderConfig>,
    pub(super) variables: Vec<VariableBlock>,
    pub(super) locals: Vec<Local>,
    pub(super) outputs: Vec<OutputBlock>,
    pub(super) module_calls: Vec<ModuleCall>,
    pub(super) resources: Vec<ResourceBlock>,
    pub(super) moved: Vec<Moved>,
    pub(super) removed: Vec<Removed>,
    pub(super) imports: Vec<Import>,
    pub(super) checks: Vec<(Check, Option<ResourceBlock>)>,
    pub(super) actions: Vec<ActionBlock>,
    /// The errors to report for `moved` and `import` blocks if this is an override file, which may
    /// not have them.
    pub(super) not_overridable: Vec<(&'static str, &'static str, Span)>,
}

impl ModuleFile {
    pub(super) fn decode(
        body: Body,
        sources: &Sources,
        overriding: bool,
        dialect: Dialect,
    ) -> (Self, Diagnostics) {
        let mut decoder = Decoder::new(sources, overriding).in_dialect(dialect);
        let mut file = ModuleFile { overriding, ..ModuleFile::default() };
        let content = decoder.content(body, &SCHEMA);
        for block in content.blocks {
            let header = block.header_span();
            match &*block.type_name {
                "terraform" => decoder.terraform_block(block, &mut file.settings),
                "language" => file.settings.required_version.extend(decoder.language_block(block)),
                "provider" => file.providers.extend(decoder.provider_block(block)),
                "variable" => file.variables.extend(decoder.variable_block(block)),
                "locals" => file.locals.extend(decoder.locals_block(block)),
                "output" => file.outputs.extend(decoder.output_block(block)),
                "module" => file.module_calls.extend(decoder.module_block(block)),
                "resource" => file.resource(&mut decoder, block, ResourceMode::Managed),
                "data" => file.resource(&mut decoder, block, ResourceMode::Data),
                "ephemeral" => file.resource(&mut decoder, block, ResourceMode::Ephemeral),
                "check" => file.checks.extend(decoder.check_block(block)),
                "action" => file.actions.extend(decoder.action_block(block)),
                "removed" => file.removed.extend(decoder.removed_block(block)),
                "moved" => {
                    file.moved.extend(decoder.moved_block(block));
                    file.not_overridable.push((
                        "Cannot override 'moved' blocks",
                        "Records of moved objects can appear only in normal files, not in override files.",
                        header,
                    ));
                }
                "import" => {
                    file.imports.extend(decoder.import_block(block));
                    file.not_overridable.push((
                        "Cannot override 'import' blocks",
                        "Import blocks can appear only in normal files, not in override files.",
                        header,
                    ));
                }
                _ => decoder.error(
                    "Invalid required_providers block",
                    "A \"required_providers\" block must be nested inside a \"terraform\" block.",
                    block.type_span,
                ),
            }
        }
        (file, decoder.diagnostics)
    }

    fn resource(
        &mut self,
        decoder: &mut Decoder<'_>,
        block: crate::syntax::ast::Block,
        mode: ResourceMode,
    ) {
        self.resources.extend(decoder.resource_block(block, mode, None));
    }
}
