//! The `terraform` block: required versions and providers, and the backend.

use std::sync::Arc;
use values::remedy::PLUMB;

use indexmap::IndexMap;
use values::Type;
use values::address::ProviderAddress;

use super::computed_settings::{ComputedProvider, needs_scope, unresolved_provider};
use super::decoder::{BlockSchema, Decoder, block, labelled, optional};
use super::provider::LocalProviderConfig;
use super::provider_name::{normalize, parse_source};
use super::version_requirement::VersionRequirement;
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::dialect::MODULE_FILES;
use crate::evaluate::constant;
use crate::source::Span;
use crate::syntax::ast::{
    Attribute, Block, Body, Expression, ExpressionKind, ObjectItem, TraversalStep,
};
use crate::version::COMPATIBLE_TERRAFORM_VERSION;

/// The merged content of a module's `terraform` blocks.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The constraints on the version of the dialect's program, from `required_version` and
    /// `compatible_with`. Loading the configuration checks them.
    pub required_version: Vec<VersionRequirement>,
    /// `required_providers`, by local name.
    pub required_providers: IndexMap<Arc<str>, RequiredProvider>,
    /// The span of the `required_providers` block, if there is one.
    pub required_providers_span: Option<Span>,
    /// The `backend` or `cloud` block.
    pub storage: Option<Storage>,
    /// `provider_meta`, by local name.
    pub provider_metas: IndexMap<Arc<str>, ProviderMeta>,
}

impl Settings {
    /// The `backend` block.
    pub fn backend(&self) -> Option<&Backend> {
        match &self.storage {
            Some(Storage::Backend(backend)) => Some(backend),
            _ => None,
        }
    }

    /// The `cloud` block.
    pub fn cloud(&self) -> Option<&Cloud> {
        match &self.storage {
            Some(Storage::Cloud(cloud)) => Some(cloud),
            _ => None,
        }
    }
}

/// Where Terraform keeps the state. A module may have only one of the two blocks.
#[derive(Clone, Debug)]
pub enum Storage {
    /// A `backend` block.
    Backend(Backend),
    /// A `cloud` block.
    Cloud(Cloud),
}

/// A `backend` block.
#[derive(Clone, Debug)]
pub struct Backend {
    /// The kind of backend, for example `s3`.
    pub kind: Arc<str>,
    /// The span of the type label.
    pub kind_span: Span,
    /// The block's body, not yet evaluated.
    pub config: Arc<Body>,
    /// The block's header.
    pub span: Span,
}

impl Backend {
    /// The arguments of the `local` backend.
    pub const LOCAL_ARGUMENTS: [&str; 2] = ["path", "workspace_dir"];

    /// The backend types of the Terraform release that Plumbline implements.
    pub const KINDS: [&str; 12] = [
        "azurerm",
        "consul",
        "cos",
        "gcs",
        "http",
        "inmem",
        "kubernetes",
        "local",
        "oss",
        "pg",
        "remote",
        "s3",
    ];

    /// Returns an error if the backend type does not exist. Loading accepts any type, which matters
    /// only once the state is needed.
    pub fn unknown_kind(&self, summary: &str) -> Option<Diagnostic> {
        let detail = || format!("There is no backend type named \"{}\".", self.kind);
        let unknown = !Backend::KINDS.contains(&&*self.kind);
        unknown.then(|| Diagnostic::error(summary, detail()).at(self.kind_span))
    }

    /// Returns errors for arguments that are not constant, or that the `local` backend does not
    /// have. Ignoring them would mean looking for existing state in the wrong place.
    pub fn invalid_arguments(&self) -> Diagnostics {
        let mut errors = Diagnostics::new();
        for Attribute { name, name_span, expression, .. } in &self.config.attributes {
            if &*self.kind == "local" && !Backend::LOCAL_ARGUMENTS.contains(&&**name) {
                let detail = format!("An argument named {name:?} is not expected here.");
                errors.push(Diagnostic::error("Unsupported argument", detail).at(*name_span));
            } else {
                errors.extend(constant(expression).1);
            }
        }
        errors
    }
}

/// A `cloud` block.
#[derive(Clone, Debug)]
pub struct Cloud {
    /// The block's body, not yet evaluated.
    pub config: Arc<Body>,
    /// The block's header.
    pub span: Span,
}

/// A `provider_meta` block.
#[derive(Clone, Debug)]
pub struct ProviderMeta {
    /// The provider's local name.
    pub local_name: Arc<str>,
    /// The block's body, whose arguments are all constant.
    pub config: Arc<Body>,
    /// The block's header.
    pub span: Span,
}

/// One entry of `required_providers`.
#[derive(Clone, Debug)]
pub struct RequiredProvider {
    /// The name that the module uses for the provider.
    pub local_name: Arc<str>,
    /// The `source` argument as written.
    pub source: Option<Arc<str>>,
    /// The provider's full address, from `source` or implied by the local name.
    pub provider: ProviderAddress,
    /// The `version` argument.
    pub version: Option<VersionRequirement>,
    /// Configurations that the module expects from its caller.
    pub configuration_aliases: Vec<LocalProviderConfig>,
    /// The span of the entry's value.
    pub span: Span,
}

const TERRAFORM: BlockSchema = BlockSchema {
    attributes: &[optional("required_version"), optional("experiments"), optional("language")],
    blocks: &[
        labelled("backend", &["type"]),
        block("cloud"),
        block("encryption"),
        block("required_providers"),
        labelled("provider_meta", &["provider"]),
    ],
};

/// The content of the `terraform` blocks of one file.
#[derive(Default)]
pub(super) struct SettingsBlocks {
    pub(super) required_version: Vec<VersionRequirement>,
    pub(super) required_providers: Vec<(Vec<RequiredProvider>, Span)>,
    pub(super) computed_providers: Vec<ComputedProvider>,
    pub(super) backends: Vec<Backend>,
    pub(super) clouds: Vec<Cloud>,
    pub(super) provider_metas: Vec<ProviderMeta>,
}

impl Decoder<'_> {
    pub(super) fn terraform_block(&mut self, block: Block, blocks: &mut SettingsBlocks) {
        let file_name = self.sources.name(block.type_span.file);
        let mut content = self.content(block.body, &TERRAFORM);
        // OpenTofu leaves what selects Terraform's version and language to Terraform.
        let is_terraform = self.dialect == Dialect::Terraform;
        if let Some(attribute) = content.take("required_version")
            && (is_terraform || MODULE_FILES.iter().any(|(_, tofu)| file_name.ends_with(tofu)))
        {
            blocks.required_version.extend(self.version_requirement(&attribute));
        }
        if is_terraform && let Some(attribute) = content.take("language") {
            self.language_edition(&attribute.expression);
        }
        if is_terraform && let Some(attribute) = content.take("experiments") {
            self.error(
                "Module uses experimental features",
                "Experimental features are intended only for gathering early feedback on new language designs, and so are available only in alpha releases of Terraform.",
                attribute.name_span,
            );
        }
        for inner in content.blocks {
            let span = inner.header_span();
            match &*inner.type_name {
                "backend" => {
                    if let Some(label) = inner.labels.first().cloned() {
                        let config = Arc::new(inner.body);
                        let kind = label.text;
                        let kind_span = label.span;
                        blocks.backends.push(Backend { kind, kind_span, config, span });
                    }
                }
                "encryption" => self.error(
                    match self.dialect {
                        Dialect::OpenTofu => "State encryption is not supported",
                        Dialect::Terraform => "Unsupported block type",
                    },
                    format!("Plumbline does not implement OpenTofu's \"encryption\" block; the record store encrypts records instead. Save the decrypted state with \"tofu state pull\", remove this block, and run \"{PLUMB} migrate -state=FILE\"."),
                    inner.type_span,
                ),
                "cloud" => blocks.clouds.push(Cloud { config: Arc::new(inner.body), span }),
                "required_providers" => {
                    let computed = &mut blocks.computed_providers;
                    if let Some(providers) = self.required_providers(inner.body, computed) {
                        blocks.required_providers.push((providers, span));
                    }
                }
                _ => {
                    if let Some(label) = inner.labels.first().cloned()
                        && self.check_provider_name(&label.text, label.span)
                    {
                        self.only_constants(&inner.body);
                        let config = Arc::new(inner.body);
                        let local_name = label.text;
                        blocks.provider_metas.push(ProviderMeta { local_name, config, span });
                    }
                }
            }
        }
    }

    /// Checks that a `provider_meta` block has only constant arguments, because they are needed
    /// before anything is evaluated.
    fn only_constants(&mut self, body: &Body) {
        for attribute in &body.attributes {
            self.diagnostics.extend(constant(&attribute.expression).1);
        }
        if let Some(block) = body.blocks.first() {
            let summary = format!("Unexpected {:?} block", &*block.type_name);
            self.error(summary, "Blocks are not allowed here.", block.type_span);
        }
    }

    fn language_edition(&mut self, expression: &Expression) {
        let version = COMPATIBLE_TERRAFORM_VERSION;
        match expression.as_keyword() {
            Some("TF2021") => {}
            Some(_) => self.error(
                "Unsupported language edition",
                format!(
                    "Terraform v{version} only supports language edition TF2021. This module requires a newer version of Terraform CLI."
                ),
                expression.span,
            ),
            None => self.error(
                "Invalid language edition",
                format!(
                    "The language argument expects a bare language edition keyword. Terraform {version} supports only language edition TF2021, which is the default."
                ),
                expression.span,
            ),
        }
    }

    /// Decodes an argument that holds a version constraint. Null means no constraint.
    pub(super) fn version_requirement(
        &mut self,
        attribute: &Attribute,
    ) -> Option<VersionRequirement> {
        let expression = &attribute.expression;
        let value = self.constant(expression)?;
        let Ok(value) = values::convert::convert(&value, &Type::String) else {
            self.error(
                VERSION_SUMMARY,
                format!("A string value is required for {}.", attribute.name),
                expression.span,
            );
            return None;
        };
        self.version_text(value.as_str()?, expression.span, attribute.span)
    }

    pub(super) fn version_text(
        &mut self,
        text: &str,
        at: Span,
        span: Span,
    ) -> Option<VersionRequirement> {
        match text.parse() {
            Ok(constraints) => Some(VersionRequirement { text: text.into(), constraints, span }),
            Err(_) => {
                self.error(
                    VERSION_SUMMARY,
                    "This string does not use correct version constraint syntax.",
                    at,
                );
                None
            }
        }
    }

    fn required_providers(
        &mut self,
        body: Body,
        computed: &mut Vec<ComputedProvider>,
    ) -> Option<Vec<RequiredProvider>> {
        let (attributes, clean) = self.only_attributes(body);
        let entries = attributes.iter();
        clean.then(|| entries.filter_map(|entry| self.required_provider(entry, computed)).collect())
    }

    /// Decodes an entry. One whose `source` or `version` needs early evaluation lacks that part,
    /// and is added to `computed`.
    fn required_provider(
        &mut self,
        attribute: &Attribute,
        computed: &mut Vec<ComputedProvider>,
    ) -> Option<RequiredProvider> {
        let name = &attribute.name;
        let span = attribute.expression.span;
        let items = match &attribute.expression.kind {
            ExpressionKind::Object(items) => items,
            // In the legacy form, an entry is only a version constraint.
            _ if is_plain(&attribute.expression) => {
                let version = self.version_requirement(attribute);
                let provider = self.implied_provider(name, span)?;
                return Some(RequiredProvider {
                    local_name: name.clone(),
                    source: None,
                    provider,
                    version,
                    configuration_aliases: Vec::new(),
                    span,
                });
            }
            ExpressionKind::Invalid => return None,
            _ => {
                if self.check_provider_name(name, span) {
                    self.error(
                        OBJECT_SUMMARY,
                        "required_providers entries must be strings or objects.",
                        span,
                    );
                }
                return None;
            }
        };
        if !self.check_provider_name(name, span) {
            return None;
        }
        let before = self.diagnostics.len();
        let mut source = None;
        let mut provider = None;
        let mut version = None;
        let mut configuration_aliases = Vec::new();
        let mut expressions = ComputedProvider::new(attribute);
        for item in items.iter() {
            let key_span = item.key.expression.span;
            let Some(key) = self.object_key(item) else { continue };
            match &*key {
                "version" | "source"
                    if self.dialect == Dialect::OpenTofu && needs_scope(&item.value) =>
                {
                    let summary =
                        if &*key == "source" { "Invalid source" } else { VERSION_SUMMARY };
                    let detail = format!(
                        "OpenTofu requires a literal string as a provider's {key}. If this configuration is for Terraform, set dialect = \"terraform\" under [language] in plumb.toml."
                    );
                    self.error(summary, detail, item.value.span);
                }
                "version" if needs_scope(&item.value) => {
                    expressions.version = Some(item.value.clone());
                }
                "source" if needs_scope(&item.value) => {
                    expressions.source = Some(item.value.clone());
                    provider = Some(unresolved_provider(name));
                }
                "version" => match self.plain_string(&item.value) {
                    Some(text) => {
                        version = self.version_text(&text, item.value.span, attribute.span);
                    }
                    None => self.error(
                        VERSION_SUMMARY,
                        "Version must be specified as a string.",
                        item.value.span,
                    ),
                },
                "source" => match self.plain_string(&item.value) {
                    Some(text) => match parse_source(&text, self.dialect) {
                        Ok(address) => {
                            provider = Some(address);
                            source = Some(text);
                        }
                        Err(diagnostic) => self.diagnostics.push(diagnostic.at(item.value.span)),
                    },
                    None => self.error(
                        "Invalid source",
                        "Source must be specified as a string.",
                        item.value.span,
                    ),
                },
                "configuration_aliases" => {
                    configuration_aliases.extend(self.configuration_aliases(name, &item.value));
                }
                _ => {
                    self.error(
                        OBJECT_SUMMARY,
                        "required_providers objects can only contain \"version\", \"source\" and \"configuration_aliases\" attributes. To configure a provider, use a \"provider\" block.",
                        key_span,
                    );
                    break;
                }
            }
        }
        if self.diagnostics.len() > before {
            return None;
        }
        let provider = match provider {
            Some(provider) => provider,
            None => self.implied_provider(name, span)?,
        };
        if expressions.source.is_some() || expressions.version.is_some() {
            computed.push(expressions);
        }
        Some(RequiredProvider {
            local_name: name.clone(),
            source,
            provider,
            version,
            configuration_aliases,
            span,
        })
    }

    fn implied_provider(&mut self, local_name: &str, at: Span) -> Option<ProviderAddress> {
        match normalize(local_name) {
            Ok(name) => Some(self.dialect.implied_provider(&name)),
            Err(reason) => {
                self.error("Invalid provider name", reason, at);
                None
            }
        }
    }

    fn object_key(&mut self, item: &ObjectItem) -> Option<Arc<str>> {
        if let Some(name) = item.key.literal_name() {
            return Some(name.into());
        }
        let expression = &item.key.expression;
        let value = self.constant(expression)?;
        let text = value.as_str().map(Arc::from);
        if text.is_none() {
            let shown = self.sources.snippet(expression.span);
            self.error(
                "Invalid Attribute",
                format!("Invalid attribute value for provider requirement: {shown}"),
                expression.span,
            );
        }
        text
    }

    /// Evaluates a constant string. Returns `None` for anything else, without reporting an error.
    fn plain_string(&mut self, expression: &Expression) -> Option<Arc<str>> {
        let (value, diagnostics) = constant(expression);
        if diagnostics.has_errors() { None } else { value.as_str().map(Arc::from) }
    }

    fn configuration_aliases(
        &mut self,
        local_name: &str,
        expression: &Expression,
    ) -> Vec<LocalProviderConfig> {
        const SUMMARY: &str = "Invalid configuration_aliases value";
        let mut aliases = Vec::new();
        for element in self.list(expression) {
            let Some(traversal) = self.traversal(element) else { continue };
            let alias = match traversal.steps.as_slice() {
                [] => None,
                [TraversalStep::Attribute { name, .. }, ..] => Some(name.clone()),
                _ => {
                    self.error(
                        SUMMARY,
                        "Configuration aliases can only contain references to local provider configuration names in the format of provider.alias",
                        expression.span,
                    );
                    continue;
                }
            };
            if &*traversal.root != local_name {
                self.error(
                    SUMMARY,
                    format!(
                        "Configuration aliases must be prefixed with the provider name. Expected \"{local_name}\", but found \"{}\".",
                        traversal.root
                    ),
                    expression.span,
                );
                continue;
            }
            aliases.push(LocalProviderConfig { local_name: traversal.root.clone(), alias });
        }
        aliases
    }
}

const VERSION_SUMMARY: &str = "Invalid version constraint";
const OBJECT_SUMMARY: &str = "Invalid required_providers object";

/// Whether an expression is a constant string, number or bool.
fn is_plain(expression: &Expression) -> bool {
    let (value, diagnostics) = constant(expression);
    !diagnostics.has_errors() && value.ty().is_primitive()
}
