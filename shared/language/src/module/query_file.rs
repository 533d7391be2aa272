//! Query files, `*.tfquery.hcl` and `*.tfquery.json`, whose `list` blocks search for remote
//! objects. They belong to the root module, and only queries read them.

use std::sync::Arc;

use values::address::{Resource, ResourceMode};

use super::decoder::{BlockSchema, Decoder, block, labelled, optional};
use super::file::ModuleFile;
use super::resource::ListArguments;
use super::{Lifecycle, ResourceBlock};
use crate::diagnostics::Diagnostics;
use crate::source::Sources;
use crate::syntax::ast::{Block, Body};

const FILE: BlockSchema = BlockSchema {
    attributes: &[],
    blocks: &[
        labelled("list", &["type", "name"]),
        labelled("provider", &["name"]),
        labelled("variable", &["name"]),
        block("locals"),
    ],
};

const LIST: BlockSchema = BlockSchema {
    attributes: &[
        optional("provider"),
        optional("count"),
        optional("for_each"),
        optional("include_resource"),
        optional("limit"),
    ],
    blocks: &[block("config")],
};

/// Whether a file name is that of a query file. Hidden files and editor backups are not.
pub fn is_query_file(name: &str) -> bool {
    let hidden = name.starts_with('.')
        || name.ends_with('~')
        || name.starts_with('#') && name.ends_with('#');
    !hidden && (name.ends_with(".tfquery.hcl") || name.ends_with(".tfquery.json"))
}

impl ModuleFile {
    pub(super) fn decode_query(body: Body, sources: &Sources) -> (Self, Diagnostics) {
        let mut decoder = Decoder::new(sources, false);
        let mut file = ModuleFile::default();
        for block in decoder.content(body, &FILE).blocks {
            match &*block.type_name {
                "list" => file.resources.extend(decoder.list_block(block)),
                "provider" => file.providers.extend(decoder.provider_block(block)),
                "variable" => file.variables.extend(decoder.variable_block(block)),
                _ => file.locals.extend(decoder.locals_block(block)),
            }
        }
        (file, decoder.diagnostics)
    }
}

impl Decoder<'_> {
    fn list_block(&mut self, block: Block) -> Option<ResourceBlock> {
        let span = block.header_span();
        let [ty, name] = block.labels.as_slice() else { return None };
        let ty = ty.clone();
        let name = name.clone();
        let mut content = self.content(block.body, &LIST);
        for label in [&ty, &name] {
            self.check_identifier(&label.text, "Invalid list block name", label.span);
        }
        let repetition = self.repetition(&mut content);
        let provider_attribute = content.take("provider");
        if provider_attribute.is_none() {
            self.error(
                "Missing \"provider\" attribute",
                "You must specify a provider attribute when defining a list block.",
                span,
            );
        }
        let provider = provider_attribute
            .and_then(|attribute| self.provider_reference(&attribute.expression, "provider"));
        let mut argument = |name: &str| content.take(name).map(|attribute| attribute.expression);
        let arguments = ListArguments {
            include_resource: argument("include_resource"),
            limit: argument("limit"),
        };
        let mut config = None;
        for inner in content.blocks {
            match &config {
                None => config = Some(inner.body),
                Some(_) => self.error(
                    "Duplicate config block",
                    "A list block must contain only one nested \"config\" block.",
                    inner.header_span(),
                ),
            }
        }
        let Some(config) = config else {
            self.error(
                "Missing config block",
                "A block of type \"config\" is required here.",
                span,
            );
            return None;
        };
        Some(ResourceBlock {
            address: Resource { mode: ResourceMode::List, ty: ty.text, name: name.text },
            config: Arc::new(config),
            repetition,
            provider,
            depends_on: Vec::new(),
            lifecycle: Lifecycle::default(),
            connection: None,
            provisioners: Vec::new(),
            check: None,
            list: Some(arguments),
            span,
            type_span: ty.span,
        })
    }
}
