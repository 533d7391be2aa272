//! Reduces function calls to residuals (see the parent module). A function that only rearranges
//! elements passes on the residual of each, so that an unknown element does not depend on its
//! neighbours.

use std::collections::BTreeMap;

use values::{Marks, Value};

use super::{Reducer, Residual, key_name, position};
use crate::evaluate::template_functions::parse;
use crate::evaluate::{Binding, Evaluator, Frame, Locals};
use crate::syntax::ast::{FunctionCall, with_stack};

/// How many levels of nested template calls are followed. For deeper ones, only the template's text
/// goes into the digest.
const MAX_TEMPLATE_DEPTH: usize = 8;

impl Reducer<'_> {
    pub(super) fn call(
        &mut self,
        call: &FunctionCall,
        value: &Value,
        locals: Locals<'_>,
    ) -> Residual {
        let name = call.name.strip_prefix("core::").unwrap_or(&call.name);
        let mut arguments = Vec::new();
        for argument in &call.arguments {
            let argument = self.reduce(argument, locals);
            let is_last = name == "try" && argument.value.is_wholly_known();
            arguments.push(argument);
            if is_last {
                break;
            }
        }
        if call.expand_final {
            let Some(last) = arguments.pop_if(|last| last.value.as_slice().is_some()) else {
                return self.operation(&format!("{name}(...)"), &arguments);
            };
            arguments.extend(self.elements(&last).into_iter().map(|[_, element]| element));
        }
        let reads_file = name.starts_with("file") || name == "templatefile";
        if reads_file && arguments.first().is_some_and(|path| !path.value.is_known()) {
            self.scope.reads_unknown_file();
        }
        let precise = match (name, &*arguments) {
            ("element", [list, index]) => element(list, &index.value),
            ("lookup", [map, key, default @ ..]) => lookup(map, &key.value, default.first()),
            ("merge", maps) => merge(maps),
            ("templatefile", [path, variables]) => path.value.as_str().and_then(|path| {
                self.template_call(
                    path,
                    &Evaluator::new(Some(self.scope))
                        .read_text(self.scope, call.name_span, path, Marks::NONE)
                        .ok()?,
                    variables,
                )
            }),
            ("templatestring", [text, variables]) => {
                text.value.as_str().and_then(|text| self.template_call(name, text, variables))
            }
            ("concat", lists) => {
                let lists: Option<Vec<_>> = lists.iter().map(items).collect();
                lists.map(|lists| Residual::tuple(lists.concat()))
            }
            ("flatten", [list]) if value.is_known() => Some(Residual::tuple(flattened(list))),
            ("reverse", [list]) => {
                items(list).map(|elements| Residual::tuple(elements.into_iter().rev().collect()))
            }
            ("slice", [list, start, end]) => slice(list, &start.value, &end.value),
            ("tolist" | "tomap", [collection]) => Some(collection.clone()),
            ("values", [map]) => items(map).map(Residual::tuple),
            ("zipmap", [keys, values]) => zipmap(&keys.value, values),
            _ => None,
        };
        precise.unwrap_or_else(|| self.operation(&format!("{name}()"), &arguments))
    }

    /// Follows a template, since it may read other files, and need not use all its variables.
    fn template_call(&mut self, name: &str, text: &str, variables: &Residual) -> Option<Residual> {
        let members =
            if self.template_depth < MAX_TEMPLATE_DEPTH { variables.members() } else { None };
        let Some(members) = members else {
            let text = Residual::known(Value::string(text));
            return Some(self.operation("render", &[text, variables.clone()]));
        };
        let template = parse(self.scope, name, text.as_bytes()).ok()?;
        let values: BTreeMap<_, _> =
            members.iter().map(|(name, member)| (name.clone(), member.value.clone())).collect();
        let frame = Frame::new(Binding::Closed(&values), Locals::Outermost);
        let outer = self.bound.len();
        self.bound.extend(members.into_iter().map(|(name, member)| (name, member.pending)));
        self.template_depth += 1;
        let result = self.reduce(&template, Locals::Within(&frame));
        self.template_depth -= 1;
        self.bound.truncate(outer);
        Some(result)
    }
}

fn element(list: &Residual, index: &Value) -> Option<Residual> {
    let index = whole_number(index)?;
    Some(list.member(&position(index.checked_rem(list.value.as_slice()?.len())?)))
}

fn lookup(map: &Residual, key: &Value, default: Option<&Residual>) -> Option<Residual> {
    let name = key_name(key)?;
    if map.value.as_map()?.contains_key(&name) { Some(map.member(&name)) } else { default.cloned() }
}

fn merge(maps: &[Residual]) -> Option<Residual> {
    let members: Vec<_> = maps
        .iter()
        .filter(|map| !map.value.is_null())
        .map(Residual::members)
        .collect::<Option<_>>()?;
    Some(Residual::object(members.into_iter().flatten().collect()))
}

fn slice(list: &Residual, start: &Value, end: &Value) -> Option<Residual> {
    let range = whole_number(start)?..whole_number(end)?.min(list.value.as_slice()?.len());
    Some(Residual::tuple(range.map(|at| list.member(&position(at))).collect()))
}

fn zipmap(keys: &Value, values: &Residual) -> Option<Residual> {
    let keys: Vec<_> = keys.as_slice()?.iter().map(key_name).collect::<Option<_>>()?;
    Some(Residual::object(keys.into_iter().zip(items(values)?).collect()))
}

fn flattened(list: &Residual) -> Vec<Residual> {
    let Some(items) = list.value.as_slice() else { return vec![list.clone()] };
    (0..items.len()).flat_map(|at| with_stack(|| flattened(&list.member(&position(at))))).collect()
}

fn items(collection: &Residual) -> Option<Vec<Residual>> {
    Some(collection.members()?.into_iter().map(|(_, member)| member).collect())
}

fn whole_number(value: &Value) -> Option<usize> {
    usize::try_from(value.as_number()?.to_u64()?).ok()
}
