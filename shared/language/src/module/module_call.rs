//! `module` blocks.

use std::sync::Arc;

use super::decoder::{
    BlockSchema, Decoder, block, labelled, merge_override, optional, required, take_body,
};
use super::provider::ProviderReference;
use super::source_address::may_hold_credentials;
use super::source_address::{ModuleSource, SourceError};
use super::version_requirement::VersionRequirement;
use super::{DependsOn, Repetition};
use crate::Dialect;
use crate::source::Span;
use crate::syntax::ast::{Attribute, Block, Body, Composition, Expression, ExpressionKind, Syntax};

/// A call of a child module.
#[derive(Clone, Debug)]
pub struct ModuleCall {
    /// The call's name: the block's label.
    pub name: Arc<str>,
    /// The parsed `source`, or `None` if it was reported as invalid.
    pub source: Option<ModuleSource>,
    /// The text of `source`, before it was normalized.
    pub written_source: Option<Arc<str>>,
    /// The span of the `source` expression.
    pub source_span: Option<Span>,
    /// The `version` constraint of a registry module.
    pub version: Option<VersionRequirement>,
    /// The expressions behind `source` and `version`. If they are not literals, the fields
    /// `source`, `written_source` and `version` are set only in a loaded configuration, or by
    /// [`EarlyScope::resolve_calls`](super::EarlyScope::resolve_calls).
    pub expressions: SourceExpressions,
    /// The arguments for the child's variables: the body without meta-arguments.
    pub config: Arc<Body>,
    /// `count` or `for_each`.
    pub repetition: Repetition,
    /// `providers`: the caller's provider configurations that are passed to the child.
    pub providers: Vec<PassedProvider>,
    /// `depends_on`, which applies to everything in the child.
    pub depends_on: DependsOn,
    /// Whether warnings about deprecated values are suppressed in the child and its descendants.
    pub ignore_nested_deprecations: bool,
    /// The block's header.
    pub span: Span,
}

/// The `source` and `version` arguments of a module call, not evaluated.
#[derive(Clone, Debug, Default)]
pub struct SourceExpressions {
    pub(super) source: Option<Expression>,
    pub(super) version: Option<Attribute>,
    /// Whether either needs early evaluation.
    pub(super) computed: bool,
}

impl SourceExpressions {
    fn new(source: Option<Expression>, version: Option<Attribute>) -> SourceExpressions {
        // A string of a JSON file may be a template.
        let is_literal = |expression: &Expression| {
            expression.as_text().is_some_and(|text| !text.contains("${") && !text.contains("%{"))
        };
        let mut expressions =
            source.iter().chain(version.iter().map(|attribute| &attribute.expression));
        let computed = !expressions.all(is_literal);
        SourceExpressions { source, version, computed }
    }

    fn merge(&mut self, overriding: SourceExpressions) {
        self.source = overriding.source.or(self.source.take());
        self.version = overriding.version.or(self.version.take());
        self.computed |= overriding.computed;
    }
}

impl ModuleCall {
    /// Creates a call that has only a source.
    pub fn without_arguments(name: Arc<str>, source: ModuleSource, span: Span) -> ModuleCall {
        ModuleCall {
            name,
            source: Some(source),
            written_source: None,
            source_span: None,
            version: None,
            expressions: SourceExpressions::default(),
            config: Arc::new(Body {
                attributes: Default::default(),
                blocks: Default::default(),
                syntax: Syntax::Native,
                span,
                end_span: span,
                composition: Composition::Written,
            }),
            repetition: Repetition::Single,
            providers: Vec::new(),
            depends_on: DependsOn::default(),
            ignore_nested_deprecations: false,
            span,
        }
    }

    /// The expressions that decide which instances exist, and which provider instances are passed
    /// to each.
    pub fn meta_expressions(&self) -> impl Iterator<Item = &Expression> {
        let keys = self.providers.iter().filter_map(|passed| passed.in_parent.key.as_ref());
        self.repetition.expression().into_iter().chain(keys)
    }

    /// `count`, if the block has it.
    pub fn count(&self) -> Option<&Expression> {
        self.repetition.count()
    }

    /// `for_each`, if the block has it.
    pub fn for_each(&self) -> Option<&Expression> {
        self.repetition.for_each()
    }
}

/// One entry of `providers`.
#[derive(Clone, Debug)]
pub struct PassedProvider {
    /// The configuration's name in the child module.
    pub in_child: ProviderReference,
    /// The configuration's name in the calling module.
    pub in_parent: ProviderReference,
}

const SCHEMA: BlockSchema = BlockSchema {
    attributes: &[
        required("source"),
        optional("version"),
        optional("count"),
        optional("for_each"),
        optional("depends_on"),
        optional("providers"),
        optional("ignore_nested_deprecations"),
    ],
    blocks: &[block("_"), block("lifecycle"), block("locals"), labelled("provider", &["type"])],
};

impl Decoder<'_> {
    pub(super) fn module_block(&mut self, block: Block) -> Option<ModuleCall> {
        let span = block.header_span();
        let label = block.labels.first()?.clone();
        let (mut content, mut rest) = self.partial_content(block.body, &SCHEMA, self.overriding);
        self.check_identifier(&label.text, "Invalid module instance name", label.span);
        let source = content.take("source").map(|attribute| attribute.expression);
        let source_span = source.as_ref().map(|expression| expression.span);
        let expressions = SourceExpressions::new(source, content.take("version"));
        let (source, version) = if expressions.computed {
            (None, None)
        } else {
            (expressions.source.as_ref(), expressions.version.as_ref())
        };
        let has_version = version.is_some();
        let version = version.and_then(|attribute| self.version_requirement(attribute));
        let written_source = source.and_then(Expression::as_text).cloned();
        let source = written_source
            .as_ref()
            .zip(source_span)
            .and_then(|(text, at)| self.module_source(text, at, span, has_version));
        let ignore_nested_deprecations = content
            .take("ignore_nested_deprecations")
            .and_then(|attribute| self.literal_bool(&attribute.expression));
        let mut repetition = self.repetition(&mut content);
        let depends_on = content
            .take("depends_on")
            .map(|attribute| self.depends_on(&attribute.expression))
            .unwrap_or_default();
        let providers = content
            .take("providers")
            .map(|attribute| self.passed_providers(&attribute.expression))
            .unwrap_or_default();
        let mut escape = None;
        for inner in content.blocks {
            match &*inner.type_name {
                "_" => self.escaping_block(
                    &mut escape,
                    inner,
                    &mut rest,
                    "module input variables",
                    "module",
                ),
                "lifecycle" if self.dialect == Dialect::OpenTofu => {
                    self.module_lifecycle(inner.body, &mut repetition);
                }
                other => self.reserved_block(other, "module", inner.type_span),
            }
        }
        Some(ModuleCall {
            name: label.text,
            source,
            written_source,
            source_span,
            version,
            expressions,
            ignore_nested_deprecations: ignore_nested_deprecations.unwrap_or(false),
            config: Arc::new(rest),
            repetition,
            providers,
            depends_on,
            span,
        })
    }

    /// An error about an address that may hold credentials quotes neither it nor its line, and
    /// points to the block's `header`.
    pub(super) fn module_source(
        &mut self,
        text: &str,
        at: Span,
        header: Span,
        with_version: bool,
    ) -> Option<ModuleSource> {
        let is_secret = may_hold_credentials(text);
        let at = if is_secret { header } else { at };
        if text.starts_with("oci://") {
            self.error(
                "OCI module sources are not supported",
                "Plumbline cannot install modules from OCI registries. Use a module registry, a Git repository or an archive instead.",
                at,
            );
            return None;
        }
        let source = if with_version {
            ModuleSource::parse_versioned(text)
        } else {
            ModuleSource::parse(text)
        };
        match source {
            Ok(ModuleSource::Registry(module)) => {
                return Some(ModuleSource::Registry(module.in_dialect(text, self.dialect)));
            }
            Ok(source) => return Some(source),
            Err(error) if is_secret => {
                let advice = match error {
                    SourceError::NotRegistry(_) => {
                        "The argument \"version\" requires a registry address, such as \"example.com/acme/network/aws\"."
                    }
                    SourceError::MaybeRelative { .. } | SourceError::Other(_) => {
                        "Check its host, port and subdirectory, and percent-encode special characters in a user name or password."
                    }
                };
                let detail = format!(
                    "Failed to parse the module's source address, which is not shown because it may contain credentials. {advice}"
                );
                self.error("Invalid module source address", detail, at);
            }
            Err(SourceError::MaybeRelative { package }) => self.error(
                "Invalid module source address",
                format!(
                    "Terraform failed to determine your intended installation method for remote module package \"{package}\".\n\nIf you intended this as a path relative to the current module, use \"./{package}\" instead. The \"./\" prefix indicates that the address is a relative filesystem path."
                ),
                at,
            ),
            Err(SourceError::Other(reason)) => self.error(
                "Invalid module source address",
                format!("Failed to parse module source address: {reason}."),
                at,
            ),
            Err(SourceError::NotRegistry(reason)) => self.error(
                "Invalid registry module source address",
                format!(
                    "Failed to parse module registry address: {reason}.\n\nTerraform assumed that you intended a module registry source address because you also set the argument \"version\", which applies only to registry modules."
                ),
                at,
            ),
        }
        None
    }

    pub(super) fn passed_providers(&mut self, expression: &Expression) -> Vec<PassedProvider> {
        let items = match &expression.kind {
            ExpressionKind::Object(items) => items,
            ExpressionKind::Invalid => return Vec::new(),
            _ => {
                self.error(
                    "Invalid expression",
                    "A static map expression is required.",
                    expression.start_span(),
                );
                return Vec::new();
            }
        };
        let mut passed: Vec<PassedProvider> = Vec::new();
        let mut places: Vec<Span> = Vec::new();
        for item in items.iter() {
            let key = &item.key.expression;
            let in_child = self.provider_reference(key, "providers");
            let in_parent = self.keyed_provider_reference(&item.value, "providers");
            let (Some(in_child), Some(in_parent)) = (in_child, in_parent) else { continue };
            let earlier_index =
                passed.iter().position(|earlier| earlier.in_child.config == in_child.config);
            if let Some(at) = earlier_index {
                let location = self.place(places[at]);
                self.error(
                    "Duplicate provider address",
                    format!(
                        "A provider configuration was already passed to {} at {location}. Each child provider configuration can be assigned only once.",
                        in_child.config
                    ),
                    item.value.span,
                );
                continue;
            }
            places.push(key.span.to(item.value.span));
            passed.push(PassedProvider { in_child, in_parent });
        }
        passed
    }
}

impl ModuleCall {
    /// Applies the matching block of an override file.
    pub(super) fn merge(&mut self, mut overriding: ModuleCall, decoder: &mut Decoder<'_>) {
        if overriding.source_span.is_some() {
            self.source = overriding.source;
            self.written_source = overriding.written_source;
            self.source_span = overriding.source_span;
        }
        if overriding.version.is_some() {
            self.version = overriding.version;
        }
        self.expressions.merge(overriding.expressions);
        self.ignore_nested_deprecations |= overriding.ignore_nested_deprecations;
        self.repetition.merge(overriding.repetition);
        if !overriding.providers.is_empty() {
            self.providers = overriding.providers;
        }
        merge_override(&mut self.config, take_body(&mut overriding.config));
        decoder.refuse_depends_on_override(&overriding.depends_on);
    }
}
