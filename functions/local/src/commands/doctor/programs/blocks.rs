//! The programs that the blocks of a configuration start, as far as they are known before a plan.

use super::shell::UNKNOWN;
use crate::survey::with_early_variables;
use language::module::{
    Configuration, EarlyScope, LoadInputs, ModuleNode, Provisioner, Repetition,
};
use language::syntax::ast::{Body, Expression, ExpressionKind, TemplatePart};
use std::path::PathBuf;
use std::sync::Arc;
use values::{Type, Value};

/// A program with its arguments. [`UNKNOWN`] stands for each part that is not known.
pub(super) struct Call {
    /// The address of the block.
    pub(super) block: String,
    /// The working directory, relative to the root module.
    pub(super) directory: PathBuf,
    pub(super) words: Vec<String>,
}

pub(super) fn calls(configuration: &Configuration, inputs: &LoadInputs<'_>) -> Vec<Call> {
    let module = with_early_variables(&configuration.root.module);
    let scope = EarlyScope::root(module, inputs, &configuration.sources);
    let mut calls = Vec::new();
    add_module(&configuration.root, &scope, &mut calls);
    calls
}

fn add_module(node: &ModuleNode, scope: &Arc<EarlyScope<'_>>, calls: &mut Vec<Call>) {
    let reader = Reader(scope);
    let module = &node.module;
    for (address, block) in &module.resources {
        let name = || address.in_module(&node.path).to_string();
        let mut own = Vec::from_iter(reader.program_of(&address.ty, &block.config, name));
        for provisioner in &block.provisioners {
            own.extend(reader.provisioner(provisioner, name()));
        }
        if !own.is_empty() && !reader.has_no_instance(&block.repetition) {
            calls.extend(own);
        }
    }
    for (address, block) in &module.actions {
        if !reader.has_no_instance(&block.repetition) {
            let name = || format!("action.{}.{}", address.ty, address.name);
            calls.extend(reader.program_of(&address.ty, &block.config, name));
        }
    }
    for provisioner in module.removed.iter().flat_map(|removed| &removed.provisioners) {
        calls.extend(reader.provisioner(provisioner, "a removed block".to_owned()));
    }
    for provider in module.provider_configs.values() {
        for words in reader.credential_commands(&provider.config) {
            let block = format!("provider {}", provider.address());
            calls.push(Call { block, directory: PathBuf::new(), words });
        }
    }
    for (name, child) in &node.children {
        let call = module.module_calls.get(name);
        if !call.is_some_and(|call| reader.has_no_instance(&call.repetition)) {
            add_module(child, &scope.child(name, with_early_variables(&child.module)), calls);
        }
    }
}

/// Evaluates the arguments in one module.
struct Reader<'s, 'a>(&'s EarlyScope<'a>);

impl Reader<'_, '_> {
    fn value(&self, expression: &Expression) -> Value {
        self.0.evaluate(expression, &Type::Dynamic).0
    }

    fn has_no_instance(&self, repetition: &Repetition) -> bool {
        if let Some(count) = repetition.count() {
            return self.0.evaluate(count, &Type::String).0.as_str() == Some("0");
        }
        repetition.for_each().map(|each| self.value(each)).is_some_and(|each| {
            each.as_map().is_some_and(|map| map.is_empty())
                || each.as_slice().is_some_and(<[Value]>::is_empty)
        })
    }

    /// The call of a data source or action whose purpose is to run a program.
    fn program_of(&self, ty: &str, body: &Body, name: impl Fn() -> String) -> Option<Call> {
        let (words, directory) = match ty {
            "external" => (self.list(body, "program"), "working_dir"),
            "local_command" => (self.command(body, "arguments"), "working_directory"),
            _ => return None,
        };
        let directory = self.argument(body, directory).unwrap_or_default().into();
        Some(Call { block: name(), directory, words })
    }

    fn provisioner(&self, provisioner: &Provisioner, block: String) -> Option<Call> {
        if &*provisioner.kind != "local-exec" {
            return None;
        }
        let body = &provisioner.config;
        let mut words = self.list(body, "interpreter");
        if words.is_empty() {
            words = vec!["sh".to_owned(), "-c".to_owned()];
        }
        words.extend(self.argument(body, "command"));
        let directory = self.argument(body, "working_dir").unwrap_or_default().into();
        Some(Call { block, directory, words })
    }

    /// The commands in the `exec` settings of a Kubernetes client, which are blocks or objects.
    fn credential_commands(&self, body: &Body) -> Vec<Vec<String>> {
        let mut commands = Vec::new();
        for block in &body.blocks {
            match &*block.type_name {
                "exec" => commands.push(self.command(&block.body, "args")),
                "kubernetes" => commands.extend(self.credential_commands(&block.body)),
                _ => {}
            }
        }
        let cluster = body.attribute("kubernetes").map(|cluster| self.value(&cluster.expression));
        if let Some(command) =
            cluster.and_then(|cluster| cluster.attribute("exec")?.attribute("command"))
        {
            commands.push(vec![known_text(&command), UNKNOWN.to_owned()]);
        }
        commands
    }

    /// The argument `command`, followed by the list with this name.
    fn command(&self, body: &Body, list: &str) -> Vec<String> {
        let mut words = vec![self.argument(body, "command").unwrap_or_default()];
        words.extend(self.list(body, list));
        words
    }

    fn argument(&self, body: &Body, name: &str) -> Option<String> {
        Some(self.text(&body.attribute(name)?.expression))
    }

    fn list(&self, body: &Body, name: &str) -> Vec<String> {
        let Some(attribute) = body.attribute(name) else { return Vec::new() };
        if let ExpressionKind::Tuple(items) = &attribute.expression.kind {
            return items.iter().map(|item| self.text(item)).collect();
        }
        let value = self.value(&attribute.expression);
        match value.as_slice() {
            Some(items) if value.marks().is_empty() => items.iter().map(known_text).collect(),
            _ if value.is_null() => Vec::new(),
            _ => vec![UNKNOWN.to_owned()],
        }
    }

    /// A string, of whose template only some parts may be known.
    fn text(&self, expression: &Expression) -> String {
        let whole = known_text(&self.value(expression));
        let ExpressionKind::Template(template) = &expression.kind else { return whole };
        if whole != UNKNOWN {
            return whole;
        }
        let mut text = String::new();
        for part in template.parts.iter() {
            match part {
                TemplatePart::Literal { text: literal, .. } => text += literal,
                TemplatePart::Interpolation(inner) => text += &known_text(&self.value(inner)),
                TemplatePart::If(_) | TemplatePart::For(_) => text += UNKNOWN,
            }
        }
        text
    }
}

/// A sensitive value counts as unknown, so that no finding can show it.
fn known_text(value: &Value) -> String {
    match value.as_str() {
        Some(text) if value.marks().is_empty() => text.to_owned(),
        _ => UNKNOWN.to_owned(),
    }
}
