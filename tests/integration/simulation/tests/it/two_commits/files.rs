//! Writes a commit as configuration files.

use super::commit::{Block, BlockId, Commit, DEPTHS, Header, Kind, Read, Repetition, Span, Term};
use std::collections::{BTreeMap, BTreeSet};

/// The text of each file, by path.
pub(super) type Files = BTreeMap<String, String>;

#[derive(Default)]
struct Module {
    blocks: BTreeSet<String>,
    /// The arguments of its module call.
    arguments: BTreeSet<String>,
}

struct Writer<'a> {
    commit: &'a Commit,
    modules: [Module; 3],
}

pub(super) fn files(commit: &Commit) -> Files {
    let mut writer = Writer { commit, modules: Default::default() };
    for (id, block) in &commit.blocks {
        writer.block(*id, block);
    }
    for block in commit.forgotten.values() {
        let from = format!("{}.{}", block.kind.ty(), block.header.name);
        writer.add(0, format!("removed {{\nfrom = {from}\nlifecycle {{ destroy = false }}\n}}"));
    }
    writer.outputs();
    let deepest = commit.blocks.keys().map(|id| DEPTHS[*id]).max().unwrap_or(0);
    for depth in 0..deepest {
        writer.call(depth);
    }
    writer
        .modules
        .into_iter()
        .take(deepest + 1)
        .enumerate()
        .map(|(depth, module)| ("m/".repeat(depth) + "main.tf", String::from_iter(module.blocks)))
        .collect()
}

/// The argument that repeats a block, and the keys of an instance as a part of its tag.
fn repetition(header: &Header, depth: usize) -> (String, String) {
    let (argument, key) = match &header.repetition {
        Repetition::Single => (String::new(), "0"),
        Repetition::Count(count) => (format!("count = {count}\n"), "${count.index}"),
        Repetition::ForEach(keys) => {
            let members = Vec::from_iter(keys.iter().map(|key| format!("k{key} = {key}")));
            (format!("for_each = {{ {} }}\n", members.join(", ")), "${each.value}")
        }
    };
    (argument, format!("{}-{key}", if depth == 0 { "" } else { "${var.keys}" }))
}

fn select(ty: &str, header: &Header, span: Span, attribute: &str) -> String {
    let name = &header.name;
    match (span, &header.repetition) {
        (Span::First, _) | (_, Repetition::Single) => {
            format!("{ty}.{}.{attribute}", header.first())
        }
        (_, Repetition::Count(_)) => format!("join(\",\", {ty}.{name}[*].{attribute})"),
        (_, Repetition::ForEach(_)) => {
            format!("join(\",\", [for it in {ty}.{name} : it.{attribute}])")
        }
    }
}

impl Writer<'_> {
    fn add(&mut self, depth: usize, block: String) {
        self.modules[depth].blocks.insert(block + "\n");
    }

    fn moves(&mut self, depth: usize, ty: &str, header: &Header) {
        for [from, to] in &header.moves {
            self.add(depth, format!("moved {{\nfrom = {ty}.{from}\nto = {ty}.{to}\n}}"));
        }
    }

    fn block(&mut self, id: BlockId, block: &Block) {
        let Block { kind, header, b, generation, .. } = block;
        let depth = DEPTHS[id];
        let ty = kind.ty();
        let name = &header.name;
        let (repeated, keys) = repetition(header, depth);
        let mut a = self.expression(block.a, depth);
        // Behind a local value, a changing resource does not defer the read of a data source.
        if id % 2 == 1 {
            self.add(depth, format!("locals {{ a{id} = {a} }}"));
            a = format!("local.a{id}");
        }
        let common = format!("{repeated}tag = \"{id}{keys}\"\na = {a}\nb = \"{b}\"\n");
        let own_arguments = match kind {
            Kind::Data => {
                return self.add(depth, format!("data \"{ty}\" \"{name}\" {{\n{common}}}"));
            }
            Kind::Plain => String::new(),
            Kind::Named => format!("name = \"{id}{keys}-{generation}\"\n"),
            Kind::Attachment => format!("network_interface_id = {a}\n"),
        };
        let body = format!("{common}{own_arguments}generation = \"{generation}\"");
        self.add(depth, format!("resource \"{ty}\" \"{name}\" {{\n{body}\n}}"));
        self.moves(depth, ty, header);
    }

    fn call(&mut self, depth: usize) {
        let header = &self.commit.calls[depth];
        let (repeated, keys) = repetition(header, depth);
        self.pass("keys", &format!("\"{keys}\""), depth + 1);
        let arguments = String::from_iter(self.modules[depth].arguments.clone());
        let body = format!("source = \"./m\"\n{repeated}{arguments}");
        self.add(depth, format!("module \"{}\" {{\n{body}}}", header.name));
        self.moves(depth, "module", header);
    }

    /// All outputs pass through one local value, of which each uses only its own part.
    fn outputs(&mut self) {
        let mut parts = Vec::new();
        for (index, terms) in &self.commit.outputs {
            let items = Vec::from_iter(terms.iter().map(|term| self.expression(*term, 0)));
            parts.push(format!("o{index} = [{}]", items.join(", ")));
            self.add(0, format!("output \"o{index}\" {{ value = local.all.o{index} }}"));
        }
        self.add(0, format!("locals {{\nall = {{\n{}\n}}\n}}", parts.join("\n")));
    }

    /// Passes a value to the module at `depth`, and returns the reference to it there.
    fn pass(&mut self, name: &str, value: &str, depth: usize) -> String {
        self.modules[depth - 1].arguments.insert(format!("{name} = {value}\n"));
        self.add(depth, format!("variable \"{name}\" {{}}"));
        format!("var.{name}")
    }

    fn expression(&mut self, term: Term, depth: usize) -> String {
        match term {
            Term::Literal(number) => format!("\"{number}\""),
            Term::Variable(index) if depth == 0 => {
                let value = self.commit.variables[index];
                self.add(0, format!("variable \"v{index}\" {{ default = \"{value}\" }}"));
                format!("var.v{index}")
            }
            Term::Variable(index) => {
                let value = self.expression(term, depth - 1);
                self.pass(&format!("v{index}"), &value, depth)
            }
            Term::Read(read) => self.reference(read, depth),
        }
    }

    fn reference(&mut self, read: Read, depth: usize) -> String {
        let Read { block: id, attribute, span } = read;
        let block = &self.commit.blocks[&id];
        let name = format!("b{id}_{attribute:?}_{span:?}");
        if DEPTHS[id] < depth {
            let value = self.reference(read, depth - 1);
            self.pass(&name, &value, depth)
        } else if DEPTHS[id] > depth {
            let value = self.reference(read, depth + 1);
            self.add(depth + 1, format!("output \"{name}\" {{ value = {value} }}"));
            select("module", &self.commit.calls[depth], span, &name)
        } else if block.kind == Kind::Data {
            select(&format!("data.{}", block.kind.ty()), &block.header, span, "json")
        } else {
            select(block.kind.ty(), &block.header, span, attribute.name())
        }
    }
}
