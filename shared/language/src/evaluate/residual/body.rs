//! Reduces block bodies to residuals: their known values, and a digest of how the unknown parts
//! will be computed.

use std::collections::BTreeMap;
use std::sync::Arc;

use values::Value;

use super::{Reducer, Residual};
use crate::evaluate::{Binding, Frame, Locals};
use crate::syntax::ast::{Block, Body, with_stack};

/// The member of a block's object that holds its labels. It is not a valid name of an argument.
const LABELS: &str = "(labels)";

impl Reducer<'_> {
    /// Reduces the wanted arguments and block types of a body to an object. The blocks of one type
    /// form a tuple. A body in the JSON syntax should be [interpreted](crate::decode::interpreted)
    /// first.
    pub fn body(&mut self, body: &Body, is_wanted: &dyn Fn(&str) -> bool) -> Residual {
        Residual::object(self.content(body, is_wanted, Locals::Outermost))
    }

    fn content(
        &mut self,
        body: &Body,
        is_wanted: &dyn Fn(&str) -> bool,
        locals: Locals<'_>,
    ) -> BTreeMap<Arc<str>, Residual> {
        let mut members = BTreeMap::new();
        for attribute in body.attributes.iter().filter(|attribute| is_wanted(&attribute.name)) {
            members.insert(attribute.name.clone(), self.reduce(&attribute.expression, locals));
        }
        let mut blocks = BTreeMap::<_, Vec<_>>::new();
        for block in body.blocks.iter().filter(|block| is_wanted(block.produced_type())) {
            let produced = with_stack(|| {
                if *block.produced_type() == block.type_name {
                    let labels = block.labels.iter().map(|label| Value::string(&label.text));
                    let labels = Residual::known(Value::tuple(Vec::from_iter(labels)));
                    vec![self.block(
                        &block.body,
                        (!block.labels.is_empty()).then_some(labels),
                        locals,
                    )]
                } else {
                    self.generated(block, locals).unwrap_or_default()
                }
            });
            blocks.entry(block.produced_type().clone()).or_default().extend(produced);
        }
        for (name, blocks) in blocks {
            let residual = if blocks.iter().all(|block| block.value.is_known()) {
                Residual::tuple(blocks)
            } else {
                self.operation("blocks", &blocks)
            };
            members.insert(name, residual);
        }
        members
    }

    fn block(&mut self, body: &Body, labels: Option<Residual>, locals: Locals<'_>) -> Residual {
        let mut members = self.content(body, &|_| true, locals);
        members.extend(labels.map(|labels| (LABELS.into(), labels)));
        Residual::object(members)
    }

    /// The blocks that a `dynamic` block generates, or one unknown value if their number is
    /// unknown.
    fn generated(&mut self, block: &Block, locals: Locals<'_>) -> Option<Vec<Residual>> {
        let argument =
            |name: &str| block.body.attribute(name).map(|attribute| &attribute.expression);
        let content = block.body.blocks.iter().find(|block| &*block.type_name == "content")?;
        let name = argument("iterator")
            .and_then(|iterator| iterator.as_keyword())
            .unwrap_or(block.produced_type());
        let collection = self.reduce(argument("for_each")?, locals);
        let mut blocks = Vec::new();
        for [key, value] in self.elements(&collection) {
            let iterator = Residual::object([("key".into(), key), ("value".into(), value)].into());
            self.bound.push((name.into(), iterator.pending));
            let frame = Frame::new(Binding::Iterator { name, value: iterator.value }, locals);
            let labels =
                argument("labels").map(|labels| self.reduce(labels, Locals::Within(&frame)));
            blocks.push(self.block(&content.body, labels, Locals::Within(&frame)));
            self.bound.pop();
        }
        if !collection.value.is_known() {
            blocks.push(collection);
            blocks = vec![self.operation("dynamic", &blocks)];
        }
        Some(blocks)
    }
}
