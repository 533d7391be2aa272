//! Evaluates the files of a unit, and merges those that it includes.

use super::UNKNOWN;
use super::environment::Environment;
use super::functions::{self, Caller};
use jiff::Timestamp;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::evaluate::Evaluation;
use language::files::{ConfinedDisk, Disk, FileSystem};
use language::functions::{CallError, FunctionContext, Random};
use language::reference::{Reference, Subject};
use language::scope::{ProviderFunction, ProviderFunctionName, ProviderParameter, Scope};
use language::source::Sources;
use language::syntax::ast::{
    Attribute, Block, Body, Expression, ExpressionKind, TemplatePart, Traversal, TraversalStep,
    with_stack,
};
use language::syntax::parse_body;
use project_settings::paths::normalize;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::{Type, Value};

const INVALID: &str = "Terragrunt cannot evaluate the unit";

type Object = BTreeMap<Arc<str>, Value>;

/// What the files of one unit share.
pub(super) struct Reader<'a> {
    root: &'a Path,
    unit: &'a Path,
    environment: &'a Environment,
    files: ConfinedDisk,
    /// The results of `read_terragrunt_config`. One is unknown while it is evaluated, which ends a
    /// cycle.
    pub(super) read: RefCell<BTreeMap<PathBuf, Value>>,
    pub(super) errors: RefCell<Diagnostics>,
    pub(super) sources: Sources,
}

impl<'a> Reader<'a> {
    pub(super) fn new(root: &'a Path, unit: &'a Path, environment: &'a Environment) -> Reader<'a> {
        Reader {
            root,
            unit,
            environment,
            files: ConfinedDisk::new(Disk::new(root), &[root]),
            read: RefCell::default(),
            errors: RefCell::new(Diagnostics::new()),
            sources: Sources::new(),
        }
    }

    /// The merged settings of a file, and the files that it includes.
    pub(super) fn configuration(&self, path: &Path) -> (Value, Vec<Option<PathBuf>>) {
        let Some(body) = self.parse(path) else { return (Value::dynamic(), Vec::new()) };
        let directory = path.parent().unwrap_or(path);
        let mut own_file = File::new(self, path, directory, &body);
        let mut merged = Object::new();
        let mut exposed = Object::new();
        let mut includes = Vec::new();
        for block in blocks(&body, "include") {
            let text = |name| {
                let value = own_file.evaluate(&block.body.attribute(name)?.expression);
                value.as_str().map(str::to_owned)
            };
            let is_merged = text("merge_strategy").as_deref() != Some("no_merge");
            let path = text("path").map(|path| normalize(&directory.join(path)));
            let (settings, path) =
                path.and_then(|path| Some((self.included(&path, directory, block)?, path))).unzip();
            if is_merged && let Some(settings) = &settings {
                merge(&mut merged, settings.clone(), 0);
            }
            let label = block.labels.first().map_or_else(|| "".into(), |label| label.text.clone());
            own_file.parents.push((label.clone(), path.clone()));
            exposed.insert(label, settings.map_or(Value::dynamic(), Value::object));
            includes.push(path);
        }
        own_file.include = exposed.get("").cloned().unwrap_or_else(|| Value::object(exposed));
        merge(&mut merged, own_file.settings(), 0);
        (Value::object(merged), includes)
    }

    fn included(&self, path: &Path, directory: &Path, block: &Block) -> Option<Object> {
        if functions::is_absent(&self.files, path) {
            let detail = format!("The included file {} is not in the commit.", self.shown(path));
            self.errors.borrow_mut().push(Diagnostic::error(INVALID, detail).at(block.type_span));
        }
        let body = self.parse(path)?;
        let mut file = File::new(self, path, directory, &body);
        file.parents.push(("".into(), Some(path.to_owned())));
        Some(file.settings())
    }

    fn parse(&self, path: &Path) -> Option<Body> {
        let text = self.files.read(path).ok()?;
        if path.extension().is_some_and(|extension| extension == "json") {
            return None;
        }
        let (body, diagnostics) =
            parse_body(&self.sources, self.sources.add(self.shown(path), text));
        let is_valid = !diagnostics.has_errors();
        self.errors.borrow_mut().extend(diagnostics.into_iter().filter(Diagnostic::is_error));
        is_valid.then_some(body)
    }

    fn shown(&self, path: &Path) -> String {
        path.strip_prefix(self.root).unwrap_or(path).display().to_string()
    }

    fn read_configuration(&self, path: &Path) -> Value {
        if let Some(cached) = self.read.borrow().get(path) {
            return cached.clone();
        }
        self.read.borrow_mut().insert(path.to_owned(), Value::dynamic());
        let (settings, _) = with_stack(|| self.configuration(path));
        self.read.borrow_mut().insert(path.to_owned(), settings.clone());
        settings
    }
}

fn blocks<'b>(body: &'b Body, kind: &'static str) -> impl Iterator<Item = &'b Block> {
    body.blocks.iter().filter(move |block| &*block.type_name == kind)
}

/// Adds settings that override earlier ones. A block with a label replaces only the block with the
/// same label.
fn merge(merged: &mut Object, later: Object, depth: usize) {
    for (name, value) in later {
        let is_combined = match depth {
            0 => ["terraform", "dependency", "generate", "inputs"].contains(&&*name),
            1 => name.ends_with("_hook") || &*name == "extra_arguments",
            _ => false,
        };
        let both_maps = merged.get(&name).and_then(Value::as_map).zip(value.as_map());
        let value = match both_maps {
            Some((old, new)) if is_combined => {
                let mut combined = old.clone();
                let inner_depth = if &*name == "terraform" { 1 } else { 2 };
                merge(&mut combined, new.clone(), inner_depth);
                Value::object(combined)
            }
            // Unknown inputs may set any variable that the later ones do not.
            _ if &*name == "inputs"
                && merged.get(&name).is_some_and(|inputs| !inputs.is_known()) =>
            {
                continue;
            }
            _ if &*name == "dependencies" => {
                let paths = |block: &Value| Some(block.attribute("paths")?.as_slice()?.to_vec());
                let earlier = merged.get(&name).map_or(Some(Vec::new()), paths);
                let all_paths =
                    earlier.zip(paths(&value)).map(|(a, b)| Value::tuple([a, b].concat()));
                Value::object([("paths", all_paths.unwrap_or(Value::dynamic()))])
            }
            _ => value,
        };
        merged.insert(name, value);
    }
}

/// The scope of one file.
struct File<'a> {
    reader: &'a Reader<'a>,
    path: &'a Path,
    /// The directory of this file, or of the one that includes it.
    directory: &'a Path,
    body: &'a Body,
    /// The included files by their labels. In an included file, that file itself.
    parents: Vec<(Arc<str>, Option<PathBuf>)>,
    include: Value,
    /// A local is unknown while it is evaluated, which ends a cycle.
    locals: RefCell<Object>,
}

impl<'a> File<'a> {
    fn new(reader: &'a Reader<'a>, path: &'a Path, directory: &'a Path, body: &'a Body) -> Self {
        File {
            reader,
            path,
            directory,
            body,
            parents: Vec::new(),
            include: Value::dynamic(),
            locals: RefCell::default(),
        }
    }

    fn settings(&self) -> Object {
        let mut settings = self.object(self.body);
        let locals = blocks(self.body, "locals")
            .flat_map(|block| &block.body.attributes)
            .map(|local| (local.name.clone(), self.local(&local.name)));
        settings.insert("locals".into(), Value::object(locals));
        settings
    }

    fn object(&self, body: &Body) -> Object {
        let mut object: Object = body
            .attributes
            .iter()
            .map(|attribute| (attribute.name.clone(), self.attribute(attribute)))
            .collect();
        let mut labelled = BTreeMap::<Arc<str>, Object>::new();
        for block in
            body.blocks.iter().filter(|block| !["locals", "include"].contains(&&*block.type_name))
        {
            let mut content = with_stack(|| self.object(&block.body));
            if &*block.type_name == "dependency" {
                content.insert("outputs".into(), Value::dynamic());
            }
            let kind = block.type_name.clone();
            let content = Value::object(content);
            match block.labels.first() {
                Some(label) => {
                    labelled.entry(kind).or_default().insert(label.text.clone(), content)
                }
                None => object.insert(kind, content),
            };
        }
        object.extend(labelled.into_iter().map(|(kind, blocks)| (kind, Value::object(blocks))));
        object
    }

    fn attribute(&self, attribute: &Attribute) -> Value {
        let value = self.evaluate(&attribute.expression);
        let is_wanted = !value.is_known() && ["source", "contents"].contains(&&*attribute.name);
        match &attribute.expression.kind {
            ExpressionKind::Template(template) if is_wanted => {
                let parts = template.parts.iter().map(|part| {
                    let known_text = match part {
                        TemplatePart::Literal { text, .. } => Some(text.to_string()),
                        TemplatePart::Interpolation(inner) => {
                            let text = Evaluation::new(self).expression_as(inner, &Type::String);
                            text.as_str().map(str::to_owned)
                        }
                        TemplatePart::If(_) | TemplatePart::For(_) => None,
                    };
                    known_text.unwrap_or_else(|| UNKNOWN.to_owned())
                });
                Value::string(parts.collect::<String>())
            }
            _ => value,
        }
    }

    /// Keeps only the errors of Terragrunt's own functions. Others may come from a difference
    /// between this reader and Terragrunt.
    fn evaluate(&self, expression: &Expression) -> Value {
        let mut evaluation = Evaluation::new(self);
        let value = evaluation.expression(expression);
        let certain = evaluation.diagnostics.into_iter().filter_map(|error| {
            let function = &error.expression.as_ref()?.function_call.as_ref()?.called_as;
            // A variable is set in one place, however many files read it.
            let subject = if function == "get_env" { None } else { error.subject };
            let plain = Diagnostic { subject, ..Diagnostic::error(INVALID, &error.detail) };
            functions::can_fail(function).then_some(plain)
        });
        self.reader.errors.borrow_mut().extend(certain);
        value
    }

    fn local(&self, name: &Arc<str>) -> Value {
        if let Some(cached) = self.locals.borrow().get(name) {
            return cached.clone();
        }
        self.locals.borrow_mut().insert(name.clone(), Value::dynamic());
        let local = blocks(self.body, "locals").find_map(|block| block.body.attribute(name));
        let value =
            local.map_or(Value::dynamic(), |local| with_stack(|| self.evaluate(&local.expression)));
        self.locals.borrow_mut().insert(name.clone(), value.clone());
        value
    }
}

impl Scope for File<'_> {
    /// Terragrunt has other names than Terraform, so each is treated as a variable.
    fn parse(&self, traversal: &Arc<Traversal>) -> Result<Reference, Box<Diagnostic>> {
        let Traversal { root, root_span, steps } = &**traversal;
        if &**root == "local" {
            return Reference::parse(traversal);
        }
        let first = TraversalStep::Attribute { name: root.clone(), span: *root_span };
        let steps = std::iter::once(first).chain(steps.iter().cloned()).collect();
        Reference::parse(&Arc::new(Traversal { root: "var".into(), root_span: *root_span, steps }))
    }

    fn value(&self, reference: &Reference) -> Result<Value, Diagnostics> {
        Ok(match &reference.subject {
            Subject::Local(name) => self.local(name),
            Subject::Variable(name) if &**name == "include" => self.include.clone(),
            _ => Value::dynamic(),
        })
    }

    fn defines_function(&self, name: &str) -> bool {
        language::functions::lookup(name).is_none()
    }

    fn provider_function(
        &self,
        _name: &ProviderFunctionName<'_>,
    ) -> Result<ProviderFunction, Box<Diagnostic>> {
        let any_argument = ProviderParameter {
            name: "argument".into(),
            ty: Type::Dynamic,
            allow_null: true,
            allow_unknown: true,
        };
        Ok(ProviderFunction {
            parameters: Vec::new(),
            variadic: Some(any_argument),
            returns: Type::Dynamic,
        })
    }

    fn call_provider_function(
        &self,
        name: &ProviderFunctionName<'_>,
        arguments: Vec<Value>,
    ) -> Result<Value, CallError> {
        let reader = self.reader;
        let caller = Caller {
            root: reader.root,
            unit: reader.unit,
            directory: self.directory,
            parents: &self.parents,
            files: &reader.files,
            environment: reader.environment,
            read_configuration: &|path| reader.read_configuration(path),
        };
        let result = caller.call(name.written, &arguments);
        result
            .map(|value| value.unwrap_or(Value::dynamic()))
            .map_err(|message| CallError::Other { message })
    }

    fn function_context(&self) -> FunctionContext<'_> {
        FunctionContext {
            files: &self.reader.files,
            base_directory: self.path.parent().unwrap_or(self.directory),
            working_directory: self.reader.unit,
            home_directory: None,
            pure_only: true,
            now: Timestamp::UNIX_EPOCH,
            plan_timestamp: None,
            random: &NoRandom,
        }
    }

    fn sources(&self) -> &Sources {
        &self.reader.sources
    }
}

/// Never called: with `pure_only`, the functions that need randomness return unknown values.
struct NoRandom;

impl Random for NoRandom {
    fn fill(&self, _buffer: &mut [u8]) {}
}
