//! `moved`, `removed`, `import` and `check` blocks.

use std::sync::Arc;

use values::address::{
    AbsoluteResource, ConfigResource, InstanceKey, ModuleInstance, ModulePath, Resource,
    ResourceInstance, ResourceMode,
};

use super::address::{AddressOf, ParsedTarget, Target, parse_target};
use super::decoder::{BlockSchema, Decoder, block, labelled, optional, required, static_traversal};
use super::provider::ProviderReference;
use super::{Provisioner, ProvisionerWhen, ResourceBlock};
use crate::Dialect;
use crate::source::Span;
use crate::syntax::ast::{
    Attribute, Block, Expression, ExpressionKind, IndexKey, Traversal, TraversalStep,
};
use crate::variables::CheckRule;

/// A `moved` block.
#[derive(Clone, Debug)]
pub struct Moved {
    /// The old address, relative to the module of the block.
    pub from: MoveEndpoint,
    /// The new address, relative to the module of the block.
    pub to: MoveEndpoint,
    /// The block's header.
    pub span: Span,
}

/// The `from` or `to` address of a `moved` block. An address without a key can mean all instances
/// or the single keyless one; only the records show which.
#[derive(Clone, Debug)]
pub struct MoveEndpoint {
    /// The module, resource or instance that the address names.
    pub subject: MoveSubject,
    pub span: Span,
}

/// The kind of object that a `moved` address names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveSubject {
    /// A module call, or one of its instances if the last step has a key.
    Module(ModuleInstance),
    Resource(AbsoluteResource),
    /// One instance of a resource.
    Instance(ResourceInstance),
}

/// A `removed` block.
#[derive(Clone, Debug)]
pub struct Removed {
    /// The resource or module that was removed, relative to the module of the block.
    pub from: RemovedSubject,
    /// The span of the `from` address.
    pub from_span: Span,
    /// Whether the objects are destroyed. Otherwise they are only forgotten.
    pub destroy: bool,
    /// Whether `destroy` is the dialect's default, because the block does not set it.
    pub destroy_is_default: bool,
    /// The destroy-time provisioners.
    pub provisioners: Vec<Provisioner>,
    /// The block's header.
    pub span: Span,
}

/// The resource or module that a `removed` block names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemovedSubject {
    /// A module and everything in it.
    Module(ModulePath),
    Resource(ConfigResource),
}

/// An `import` block.
#[derive(Clone, Debug)]
pub struct Import {
    /// The address to import to. Its instance keys may be computed.
    pub to: Expression,
    /// The resource that the address belongs to, relative to the block's module.
    pub target: ConfigResource,
    /// The `id` or `identity` of the remote object.
    pub by: ImportBy,
    /// Imports one object for each element.
    pub for_each: Option<Expression>,
    /// `provider`, for objects whose configuration is still to be generated.
    pub provider: Option<ProviderReference>,
    /// The span of the `provider` argument.
    pub(crate) provider_span: Option<Span>,
    /// The block's header.
    pub span: Span,
}

/// The argument by which an `import` block names its object.
#[derive(Clone, Debug)]
pub enum ImportBy {
    /// `id`: a string.
    Id(Expression),
    /// `identity`, since Terraform 1.12: an object that follows the resource type's identity
    /// schema.
    Identity(Expression),
}

impl ImportBy {
    /// The argument's value.
    pub fn expression(&self) -> &Expression {
        let (ImportBy::Id(expression) | ImportBy::Identity(expression)) = self;
        expression
    }
}

/// A `check` block.
#[derive(Clone, Debug)]
pub struct Check {
    /// The check's name: the block's label.
    pub name: Arc<str>,
    /// The nested data source, which is also listed among the module's resources.
    pub data: Option<Resource>,
    /// The `assert` blocks.
    pub asserts: Vec<CheckRule>,
    /// The block's header.
    pub span: Span,
}

const MOVED: BlockSchema =
    BlockSchema { attributes: &[required("from"), required("to")], blocks: &[] };

const REMOVED: BlockSchema = BlockSchema {
    attributes: &[required("from")],
    blocks: &[block("lifecycle"), block("connection"), labelled("provisioner", &["type"])],
};

const REMOVED_LIFECYCLE: BlockSchema =
    BlockSchema { attributes: &[optional("destroy")], blocks: &[] };

const IMPORT: BlockSchema = BlockSchema {
    attributes: &[
        optional("provider"),
        optional("id"),
        optional("identity"),
        required("to"),
        optional("for_each"),
    ],
    blocks: &[],
};

const CHECK: BlockSchema = BlockSchema {
    attributes: &[],
    blocks: &[labelled("data", &["type", "name"]), block("assert")],
};

impl Decoder<'_> {
    pub(super) fn moved_block(&mut self, block: Block) -> Option<Moved> {
        let span = block.header_span();
        let mut content = self.content(block.body, &MOVED);
        let from =
            content.take("from").and_then(|attribute| self.move_endpoint(&attribute.expression));
        let to = content.take("to").and_then(|attribute| self.move_endpoint(&attribute.expression));
        let from = from?;
        let to = to?;
        let is_module =
            |endpoint: &MoveEndpoint| matches!(endpoint.subject, MoveSubject::Module(_));
        if is_module(&from) != is_module(&to) {
            self.error(
                "Invalid \"moved\" addresses",
                "The \"from\" and \"to\" addresses must either both refer to resources or both refer to modules.",
                span,
            );
            return None;
        }
        Some(Moved { from, to, span })
    }

    fn move_endpoint(&mut self, expression: &Expression) -> Option<MoveEndpoint> {
        let traversal = self.traversal(expression)?;
        let parsed = self.target(&traversal, AddressOf::Object)?;
        let subject = match parsed.target {
            Target::Module(module) => MoveSubject::Module(module),
            Target::Resource(resource) if resource.key == InstanceKey::None => {
                MoveSubject::Resource(resource.containing())
            }
            Target::Resource(resource) => MoveSubject::Instance(resource),
        };
        Some(MoveEndpoint { subject, span: traversal.span() })
    }

    fn target(&mut self, traversal: &Traversal, of: AddressOf) -> Option<ParsedTarget> {
        match parse_target(traversal, of) {
            Ok(parsed) => Some(parsed),
            Err(diagnostic) => {
                self.diagnostics.push(*diagnostic);
                None
            }
        }
    }

    pub(super) fn removed_block(&mut self, block: Block) -> Option<Removed> {
        let span = block.header_span();
        let mut content = self.content(block.body, &REMOVED);
        let from =
            content.take("from").and_then(|attribute| self.removed_subject(&attribute.expression));
        let mut destroy = None;
        let mut provisioners = Vec::new();
        let mut connection = None;
        for inner in content.blocks {
            match &*inner.type_name {
                "provisioner" => {
                    provisioners.extend(self.removed_provisioner(inner, from.as_ref()));
                    continue;
                }
                "connection" => {
                    self.removed_connection(&inner, from.as_ref(), &mut connection);
                    continue;
                }
                _ => {}
            }
            let mut lifecycle = self.content(inner.body, &REMOVED_LIFECYCLE);
            if let Some(attribute) = lifecycle.take("destroy") {
                destroy = Some(self.literal_bool(&attribute.expression).unwrap_or(false));
            }
        }
        let (from, from_span) = from?;
        if self.dialect == Dialect::OpenTofu {
            self.warn_of_forgetting(destroy, &provisioners, span);
        }
        let destroy_is_default = destroy.is_none();
        let destroy = destroy.unwrap_or(self.dialect == Dialect::Terraform);
        Some(Removed { from, from_span, destroy, destroy_is_default, provisioners, span })
    }

    fn warn_of_forgetting(
        &mut self,
        destroy: Option<bool>,
        provisioners: &[Provisioner],
        at: Span,
    ) {
        match destroy {
            None => self.warning(
                "Missing lifecycle from the removed block",
                "Without a destroy argument, OpenTofu forgets the objects and Terraform destroys them. This configuration is OpenTofu's, so they are forgotten. Add lifecycle { destroy = false } or lifecycle { destroy = true }.",
                at,
            ),
            Some(false) if !provisioners.is_empty() => self.warning(
                "Removed block provisioners will not be executed",
                "The objects are forgotten, not destroyed, so their destroy-time provisioners do not run.",
                at,
            ),
            Some(_) => {}
        }
    }

    fn removed_subject(&mut self, expression: &Expression) -> Option<(RemovedSubject, Span)> {
        let traversal = self.traversal(expression)?;
        let parsed = self.target(&traversal, AddressOf::Declaration)?;
        if let Some(key) = parsed.module_keys.first() {
            self.error(
                "Module instance keys not allowed",
                "Module address must be a module (e.g. \"module.foo\"), not a module instance (e.g. \"module.foo[1]\").",
                *key,
            );
            return None;
        }
        let span = traversal.span();
        let resource = match parsed.target {
            Target::Module(module) => return Some((RemovedSubject::Module(module.path()), span)),
            Target::Resource(resource) => resource.config(),
        };
        if resource.resource.mode != ResourceMode::Data {
            return Some((RemovedSubject::Resource(resource), span));
        }
        self.error(
            "Data source address not allowed",
            "Data sources are never destroyed, so they are not valid targets of removed blocks. To remove the data source from state, remove the data source block from configuration.",
            span,
        );
        None
    }

    /// Checks where a `connection` block of a `removed` block may appear. Its content is not kept.
    fn removed_connection(
        &mut self,
        block: &Block,
        from: Option<&(RemovedSubject, Span)>,
        first: &mut Option<Span>,
    ) {
        let span = block.header_span();
        if let Some((RemovedSubject::Module(_), _)) = from {
            self.error(
                "Invalid connection block",
                "Provisioner connection configuration is valid only when a removed block targets a managed resource.",
                span,
            );
        } else if let Some(first) = *first {
            let location = self.place(first);
            self.error(
                "Duplicate connection block",
                format!("This \"removed\" block already has a connection block at {location}."),
                span,
            );
        }
        first.get_or_insert(span);
    }

    fn removed_provisioner(
        &mut self,
        block: Block,
        from: Option<&(RemovedSubject, Span)>,
    ) -> Option<Provisioner> {
        const SUMMARY: &str = "Invalid provisioner block";
        let provisioner = self.provisioner(block)?;
        if !matches!(from, Some((RemovedSubject::Resource(_), _))) {
            self.error(
                SUMMARY,
                "Provisioners are valid only when a removed block targets a managed resource.",
                provisioner.span,
            );
            return None;
        }
        if provisioner.when != ProvisionerWhen::Destroy {
            self.error(
                SUMMARY,
                "Only destroy-time provisioners are valid in \"removed\" blocks. To declare a destroy-time provisioner, use:\n    when = destroy",
                provisioner.span,
            );
            return None;
        }
        Some(provisioner)
    }

    pub(super) fn import_block(&mut self, block: Block) -> Option<Import> {
        let span = block.header_span();
        let mut content = self.content(block.body, &IMPORT);
        let by = match (content.take("id"), content.take("identity")) {
            (Some(_), Some(identity)) => {
                self.error(
                    "Invalid import block",
                    "An import block can set \"id\" or \"identity\", but not both. Remove one of them.",
                    identity.span,
                );
                None
            }
            (None, Some(identity)) => Some(ImportBy::Identity(identity.expression)),
            (Some(id), None) => Some(ImportBy::Id(id.expression)),
            (None, None) => {
                let detail = "An import block must set either \"id\" or \"identity\".";
                self.error("Invalid import block", detail, span);
                None
            }
        };
        let to = content.take("to").and_then(|attribute| {
            let expression = self.unquoted(&attribute.expression, attribute.syntax)?;
            Some(Attribute { expression, ..attribute })
        });
        let target = to.as_ref().and_then(|attribute| self.import_target(attribute));
        let provider_argument = content.take("provider");
        if let Some(attribute) = &provider_argument
            && target.as_ref().is_some_and(|target| !target.module.is_root())
        {
            self.error(
                "Invalid import provider argument",
                "The provider argument can only be specified in import blocks that will generate configuration.\n\nUse the providers argument within the module block to configure providers for all resources within a module, including imported resources.",
                attribute.span,
            );
        }
        let provider_span = provider_argument.as_ref().map(|attribute| attribute.span);
        let provider = provider_argument
            .and_then(|attribute| self.keyed_provider_reference(&attribute.expression, "provider"));
        let for_each = content.take("for_each").map(|attribute| attribute.expression);
        Some(Import {
            to: to?.expression,
            target: target?,
            by: by?,
            for_each,
            provider,
            provider_span,
            span,
        })
    }

    fn import_target(&mut self, to: &Attribute) -> Option<ConfigResource> {
        let Some(traversal) = with_computed_keys(&to.expression)
            .map(Arc::new)
            .or_else(|| self.traversal(&to.expression))
        else {
            self.refuse_import_target(to.span);
            return None;
        };
        let parsed = self.target(&traversal, AddressOf::Object);
        match parsed.map(|parsed| parsed.target) {
            Some(Target::Resource(resource)) if resource.resource.mode == ResourceMode::Managed => {
                Some(resource.config())
            }
            parsed => {
                if let Some(Target::Module(_)) = parsed {
                    self.error(
                        "Invalid address",
                        "Resource specification must include a resource type and name.",
                        traversal.span(),
                    );
                }
                self.refuse_import_target(to.span);
                None
            }
        }
    }

    fn refuse_import_target(&mut self, at: Span) {
        self.error("Invalid import address", "Only managed resources can be imported.", at);
    }

    /// Decodes a `check` block and the data source in it.
    pub(super) fn check_block(&mut self, block: Block) -> Option<(Check, Option<ResourceBlock>)> {
        let span = block.header_span();
        let label = block.labels.first()?.clone();
        let name = label.text;
        if self.overriding {
            self.error(
                "Can't override check blocks",
                "Override files cannot override check blocks.",
                span,
            );
            return None;
        }
        let content = self.content(block.body, &CHECK);
        self.check_identifier(&name, "Invalid check block name", label.span);
        let mut data: Option<ResourceBlock> = None;
        let mut asserts = Vec::new();
        let mut has_assert = false;
        for inner in content.blocks {
            let before = self.diagnostics.len();
            if &*inner.type_name == "assert" {
                let rule = self.check_rule(inner);
                if self.diagnostics.len() == before {
                    has_assert = true;
                    asserts.extend(rule);
                }
                continue;
            }
            if let Some(first) = &data {
                let location = self.place(first.span);
                self.error(
                    "Multiple data resource blocks",
                    format!("This check block already has a data resource defined at {location}."),
                    inner.header_span(),
                );
                continue;
            }
            let nested = self.resource_block(inner, ResourceMode::Data, Some(&name));
            if self.diagnostics.len() == before {
                data = nested;
            }
        }
        if !has_assert {
            self.error(
                "Zero assert blocks",
                "Check blocks must have at least one assert block.",
                span,
            );
        }
        let address = data.as_ref().map(|data| data.address.clone());
        Some((Check { name, data: address, asserts, span }, data))
    }
}

impl Import {
    /// The resource that the address belongs to, if the block is in this module.
    pub fn absolute_target(&self, module: &ModulePath) -> ConfigResource {
        let names = module.0.iter().chain(self.target.module.0.iter());
        self.target.resource.in_module(&ModulePath(names.cloned().collect()))
    }

    /// The `to` address as text, or `None` if one of its keys is computed.
    pub(super) fn static_address(&self) -> Option<String> {
        let traversal = static_traversal(&self.to)?;
        match parse_target(&traversal, AddressOf::Object).ok()?.target {
            Target::Resource(resource) => Some(resource.to_string()),
            Target::Module(_) => None,
        }
    }
}

/// Converts an address to a traversal, with [`IndexKey::Invalid`] in place of each computed key.
fn with_computed_keys(expression: &Expression) -> Option<Traversal> {
    match &expression.kind {
        ExpressionKind::ScopeTraversal(traversal) => Some(Traversal::clone(traversal)),
        ExpressionKind::RelativeTraversal(relative) => {
            let mut traversal = with_computed_keys(&relative.source)?;
            traversal.steps.extend(relative.steps.iter().cloned());
            Some(traversal)
        }
        ExpressionKind::Index(index) => {
            let mut traversal = with_computed_keys(&index.collection)?;
            let span = index.bracket_span;
            traversal.steps.push(TraversalStep::Index { key: IndexKey::Invalid, span });
            Some(traversal)
        }
        _ => None,
    }
}
