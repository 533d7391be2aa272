//! Decodes the blocks of a test file.

use std::sync::Arc;

use indexmap::IndexMap;

use super::super::decoder::{BlockSchema, BlockType, Content, Decoder, block, labelled, optional};
use super::mocks::{Kind, MockBlock};
use super::{Command, Run, TestFile, TestProvider};
use crate::module::source_address::may_hold_credentials;
use crate::module::{ModuleCall, ModuleSource};
use crate::source::Span;
use crate::syntax::ast::{Block, Body, Expression};
use crate::variables::Variable;

const FILE: BlockSchema = BlockSchema {
    attributes: &[],
    blocks: &[
        labelled("run", &["name"]),
        labelled("provider", &["name"]),
        labelled("mock_provider", &["name"]),
        block("test"),
        labelled("variable", &["name"]),
        block("variables"),
        block("override_resource"),
        block("override_data"),
        block("override_ephemeral"),
        block("override_module"),
    ],
};

const RUN_BLOCKS: &[BlockType] = &[
    block("plan_options"),
    block("assert"),
    block("variables"),
    block("module"),
    block("override_resource"),
    block("override_data"),
    block("override_ephemeral"),
    block("override_module"),
];

const RUN: BlockSchema = BlockSchema {
    attributes: &[
        optional("command"),
        optional("providers"),
        optional("expect_failures"),
        optional("state_key"),
        optional("parallel"),
    ],
    blocks: RUN_BLOCKS,
};

const SETTINGS: BlockSchema = BlockSchema { attributes: &[optional("parallel")], blocks: &[] };

const MODULE: BlockSchema =
    BlockSchema { attributes: &[optional("source"), optional("version")], blocks: &[] };

/// A test file before the mock data files that it names have been read.
pub(super) struct Decoded {
    pub(super) file: TestFile,
    /// The `mock_provider` blocks that have a `source` still to be read.
    pub(super) sources: Vec<MockSource>,
}

/// The `source` of a `mock_provider` block: a directory with more mock data.
pub(super) struct MockSource {
    pub(super) provider: super::LocalProviderConfig,
    pub(super) directory: Arc<str>,
    pub(super) known_in_plan: bool,
}

impl Decoder<'_> {
    pub(super) fn test_file(&mut self, body: Body) -> Decoded {
        let mut file = TestFile::default();
        let mut sources = Vec::new();
        let mut variables = None;
        let mut settings = None;
        let mut runs: IndexMap<Arc<str>, Span> = IndexMap::new();
        let content = self.content(body, &FILE);
        for block in content.blocks {
            match &*block.type_name.clone() {
                "run" => {
                    let Some(run) = self.run_block(block) else { continue };
                    if let Some(first) = runs.get(&run.name) {
                        let location = self.place(*first);
                        self.error(
                            "Duplicate \"run\" block names",
                            format!(
                                "This test file already has a run named {} block defined at {location}.",
                                run.name
                            ),
                            run.span,
                        );
                        continue;
                    }
                    runs.insert(run.name.clone(), run.span);
                    file.runs.push(run);
                }
                "variables" => {
                    if let Some(decoded) = self.variables_block(block, &mut variables, "test file")
                    {
                        file.variables = decoded;
                    }
                }
                "test" => {
                    let span = block.header_span();
                    if let Some(first) = settings.replace(span) {
                        self.repeated("test", "test file", first, span);
                    }
                    let mut content = self.content(block.body, &SETTINGS);
                    self.check_parallel(&mut content);
                }
                "variable" => {
                    let Some(variable) = self.variable_block(block).map(Variable::from) else {
                        continue;
                    };
                    match file.declared_variables.get(&variable.name) {
                        Some(first) => self.duplicate_variable(first, variable.span),
                        None => {
                            file.declared_variables.insert(variable.name.clone(), variable);
                        }
                    }
                }
                "provider" => {
                    if let Some(config) = self.test_provider_block(block) {
                        if let Some(version) = &config.version {
                            let detail = "Tests use the providers of the module under test: move the constraint into its required_providers block.";
                            self.error(
                                "Version constraints are not allowed in test files",
                                detail,
                                version.span,
                            );
                        }
                        self.add_provider(&mut file, TestProvider { config, mock: None });
                    }
                }
                "mock_provider" => {
                    let Some(mock) = self.mock_provider(block) else { continue };
                    let MockBlock { provider, source, known_in_plan } = mock;
                    let address = provider.config.address();
                    if self.add_provider(&mut file, provider)
                        && let Some(directory) = source
                    {
                        let provider = address;
                        sources.push(MockSource { provider, directory, known_in_plan });
                    }
                }
                name => {
                    let Some(kind) = Kind::from_block_type(name) else { continue };
                    let decoded = self.override_block(block, kind, false);
                    self.add_override(&mut file.overrides, decoded, kind);
                }
            }
        }
        for (name, expression) in &file.variables {
            if let Some(declared) = file.declared_variables.get(name) {
                self.duplicate_variable(declared, expression.span);
            }
        }
        Decoded { file, sources }
    }

    fn duplicate_variable(&mut self, declared: &Variable, at: Span) {
        let location = self.place(declared.span);
        let detail = format!(
            "This test file already has a variable named {} defined at {location}.",
            declared.name
        );
        self.error("Duplicate \"variable\" block names", detail, at);
    }

    /// `parallel` only permits runs to overlap. They always execute in order, which satisfies both
    /// values.
    fn check_parallel(&mut self, content: &mut Content) {
        if let Some(attribute) = content.take("parallel") {
            self.literal_bool(&attribute.expression);
        }
    }

    /// Adds a provider. Reports an error and returns false if its name is already used.
    fn add_provider(&mut self, file: &mut TestFile, provider: TestProvider) -> bool {
        let address = provider.config.address();
        if let Some(first) = file.providers.get(&address) {
            let location = self.place(first.config.name_span);
            self.error(
                "Duplicate provider block",
                format!("A provider for {address} is already defined at {location}."),
                provider.config.span,
            );
            return false;
        }
        file.providers.insert(address, provider);
        true
    }

    fn run_block(&mut self, block: Block) -> Option<Run> {
        let span = block.header_span();
        let label = block.labels.first()?.clone();
        let mut content = self.content(block.body, &RUN);
        self.check_identifier(&label.text, "Invalid run block name", label.span);
        let mut run = Run {
            name: label.text,
            command: Command::Apply,
            options: super::PlanOptions::default(),
            variables: IndexMap::new(),
            providers: Vec::new(),
            asserts: Vec::new(),
            expect_failures: Vec::new(),
            module: None,
            state_key: None,
            overrides: Vec::new(),
            span,
        };
        let mut variables = None;
        for block in std::mem::take(&mut content.blocks) {
            match &*block.type_name.clone() {
                "assert" => run.asserts.extend(self.check_rule(block)),
                "plan_options" => {
                    if let Some(first) = run.options.span {
                        self.repeated("plan_options", "run block", first, block.header_span());
                    } else {
                        run.options = self.plan_options(block);
                    }
                }
                "variables" => {
                    if let Some(decoded) = self.variables_block(block, &mut variables, "run block")
                    {
                        run.variables = decoded;
                    }
                }
                "module" => {
                    if let Some(first) = &run.module {
                        self.repeated("module", "run block", first.span, block.header_span());
                    } else {
                        run.module = self.run_module(run.name.clone(), block);
                    }
                }
                name => {
                    let Some(kind) = Kind::from_block_type(name) else { continue };
                    let decoded = self.override_block(block, kind, false);
                    self.add_override(&mut run.overrides, decoded, kind);
                }
            }
        }
        if let Some(attribute) = content.take("command") {
            run.command = match attribute.expression.as_keyword() {
                Some("plan") => Command::Plan,
                Some("apply") => Command::Apply,
                _ => {
                    self.error(
                        "Invalid \"command\" keyword",
                        "The \"command\" argument requires one of the following keywords without quotes: apply or plan.",
                        attribute.expression.span,
                    );
                    Command::Apply
                }
            };
        }
        if let Some(attribute) = content.take("providers") {
            run.providers = self.passed_providers(&attribute.expression);
            for key in run.providers.iter().filter_map(|passed| passed.in_parent.key.as_ref()) {
                self.refuse_provider_instances_in_test(key.span);
            }
        }
        if let Some(attribute) = content.take("expect_failures") {
            run.expect_failures = self.depends_on(&attribute.expression);
        }
        if let Some(attribute) = content.take("state_key") {
            run.state_key = self.literal_string(&attribute.expression);
        }
        self.check_parallel(&mut content);
        Some(run)
    }

    fn repeated(&mut self, name: &str, within: &str, first: Span, at: Span) {
        let location = self.place(first);
        self.error(
            format!("Multiple \"{name}\" blocks"),
            format!("This {within} already has a {name} block defined at {location}."),
            at,
        );
    }

    /// Decodes a `variables` block. A second one is an error.
    fn variables_block(
        &mut self,
        block: Block,
        first: &mut Option<Span>,
        within: &str,
    ) -> Option<IndexMap<Arc<str>, Expression>> {
        let span = block.header_span();
        if let Some(first) = *first {
            self.repeated("variables", within, first, span);
            return None;
        }
        *first = Some(span);
        let (attributes, _) = self.only_attributes(block.body);
        Some(
            attributes
                .into_iter()
                .map(|attribute| (attribute.name.clone(), attribute.expression))
                .collect(),
        )
    }

    /// Decodes the `module` block of a run as a module call that is named after the run.
    fn run_module(&mut self, name: Arc<str>, block: Block) -> Option<ModuleCall> {
        let span = block.header_span();
        let mut content = self.content(block.body, &MODULE);
        let version = content.take("version");
        let Some(attribute) = content.take("source") else {
            self.error(
                "Missing \"source\" attribute for module block",
                "You must specify a source attribute when executing alternate modules during test executions.",
                span,
            );
            return None;
        };
        let at = attribute.expression.span;
        let written = self.literal_string(&attribute.expression)?;
        let source = self.module_source(&written, at, span, version.is_some());
        if matches!(source, Some(ModuleSource::Remote(_))) {
            self.error(
                "Invalid module source address",
                "Only local or registry module sources are currently supported from within test run blocks.",
                if may_hold_credentials(&written) { span } else { at },
            );
            return None;
        }
        Some(ModuleCall {
            written_source: Some(written),
            source_span: Some(at),
            version: version.and_then(|attribute| self.version_requirement(&attribute)),
            ..ModuleCall::without_arguments(name, source?, span)
        })
    }
}
