//! Reads a Terragrunt file without running Terragrunt. Only expressions that build a path from literals, locals and Terragrunt's path
//! functions are evaluated.

use language::evaluate::constant;
use language::source::Sources;
use language::syntax::ast::{
    Block, Body, Expression, ExpressionKind, FunctionCall, TemplatePart, TraversalStep,
};
use language::syntax::parse_body;
use project_settings::paths::normalize;
use std::cell::Cell;
use std::path::{Path, PathBuf};

/// The name of a unit's configuration.
pub(super) const FILE: &str = "terragrunt.hcl";
/// The most expressions to evaluate for one value. Locals may refer to each other in a cycle.
const MOST_STEPS: u32 = 200;

/// A file as one unit sees it. All paths are absolute.
pub(super) struct Configuration<'a> {
    repository: &'a Path,
    unit: &'a Path,
    pub(super) path: PathBuf,
    body: Body,
    steps: Cell<u32>,
}

impl<'a> Configuration<'a> {
    /// `None` if the file is unreadable or invalid.
    pub(super) fn read(
        repository: &'a Path,
        unit: &'a Path,
        path: PathBuf,
    ) -> Option<Configuration<'a>> {
        let sources = Sources::new();
        let (body, diagnostics) =
            parse_body(&sources, sources.add(FILE, std::fs::read(&path).ok()?));
        (!diagnostics.has_errors()).then_some(Configuration {
            repository,
            unit,
            path,
            body,
            steps: Cell::new(0),
        })
    }

    pub(super) fn blocks(&self, kind: &'static str) -> impl Iterator<Item = &Block> {
        self.body.blocks.iter().filter(move |block| &*block.type_name == kind)
    }

    /// Whether the file has an attribute of this name at its top.
    pub(super) fn sets(&self, name: &str) -> bool {
        self.body.attribute(name).is_some()
    }

    /// The value of an expression, if it is a string that is known without running anything.
    pub(super) fn text(&self, expression: &Expression) -> Option<String> {
        self.steps.set(0);
        self.evaluate(expression)
    }

    /// Like [`Configuration::text`], as a path from the unit's directory.
    pub(super) fn path_of(&self, expression: &Expression) -> Option<PathBuf> {
        Some(normalize(&self.unit.join(self.text(expression)?)))
    }

    fn evaluate(&self, expression: &Expression) -> Option<String> {
        if self.steps.replace(self.steps.get() + 1) > MOST_STEPS {
            return None;
        }
        match &expression.without_parentheses().kind {
            ExpressionKind::TemplateWrap(inner) => self.evaluate(inner),
            ExpressionKind::Template(template) => {
                let parts = template.parts.iter().map(|part| match part {
                    TemplatePart::Literal { text, .. } => Some(text.to_string()),
                    TemplatePart::Interpolation(inner) => self.evaluate(inner),
                    TemplatePart::If(_) | TemplatePart::For(_) => None,
                });
                parts.collect()
            }
            ExpressionKind::ScopeTraversal(traversal) => {
                match (&*traversal.root, &traversal.steps[..]) {
                    ("local", [TraversalStep::Attribute { name, .. }]) => {
                        let local =
                            self.blocks("locals").find_map(|block| block.body.attribute(name))?;
                        self.evaluate(&local.expression)
                    }
                    _ => None,
                }
            }
            ExpressionKind::FunctionCall(call) => Some(self.call(call)?.to_str()?.to_owned()),
            _ => constant(expression).0.as_bool().map(|value| value.to_string()),
        }
    }

    fn call(&self, call: &FunctionCall) -> Option<PathBuf> {
        let argument = || Some(PathBuf::from(self.evaluate(call.arguments.first()?)?));
        // In a unit's own file, these functions refer to a file that it includes.
        let included = || self.path.parent().filter(|folder| *folder != self.unit);
        let up_to = |folder: &Path| {
            let parts = self.unit.strip_prefix(folder).ok()?.iter();
            Some(parts.fold(PathBuf::from("."), |path, _| path.join("..")))
        };
        match &*call.name {
            "get_terragrunt_dir" | "get_original_terragrunt_dir" => Some(self.unit.to_owned()),
            "get_parent_terragrunt_dir" => included().map(Path::to_owned),
            "get_repo_root" => Some(self.repository.to_owned()),
            "get_path_to_repo_root" => up_to(self.repository),
            "get_path_from_repo_root" => {
                self.unit.strip_prefix(self.repository).ok().map(Path::to_owned)
            }
            "path_relative_from_include" => up_to(included()?),
            "path_relative_to_include" => {
                self.unit.strip_prefix(included()?).ok().map(Path::to_owned)
            }
            "dirname" => argument()?.parent().map(Path::to_owned),
            "basename" => argument()?.file_name().map(PathBuf::from),
            "find_in_parent_folders" => {
                let name = if call.arguments.is_empty() { FILE.into() } else { argument()? };
                let folders =
                    self.unit.ancestors().skip(1).take_while(|it| it.starts_with(self.repository));
                folders.map(|folder| folder.join(&name)).find(|path| path.exists())
            }
            _ => None,
        }
    }
}
