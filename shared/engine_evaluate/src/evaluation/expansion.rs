//! `count` and `for_each`: which instances a block has.

use language::diagnostics::{Cause, Diagnostic};
use language::evaluate::Evaluation;
use language::module::Repetition;
use language::reads::PartReads;
use language::syntax::ast::Expression;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::InstanceKey;
use values::{Kind, Type, Value};

/// The instances of a block.
#[derive(Clone, Debug, PartialEq)]
pub enum Expansion {
    /// One instance, without a key.
    Single,
    /// No instances, because `enabled` is false.
    Disabled,
    /// This many instances, with integer keys.
    Count(u64),
    /// One for each key, with its value.
    ForEach(BTreeMap<Arc<str>, Value>),
    /// Not known yet.
    Unknown(UnknownExpansion),
}

/// The kind of an expansion whose keys are unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnknownExpansion {
    Count,
    ForEach,
    Enabled,
}

/// The values of `count` and `each` for one instance.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RepetitionData {
    pub(crate) count_index: Option<Value>,
    pub each_key: Option<Value>,
    pub(crate) each_value: Option<Value>,
}

impl RepetitionData {
    /// The data that follows from an instance key, regardless of the current configuration. It has
    /// no `each.value`.
    pub fn for_key(key: &InstanceKey) -> RepetitionData {
        let mut data = RepetitionData::default();
        match key {
            InstanceKey::None => {}
            InstanceKey::Int(index) => data.count_index = Some(Value::number(*index)),
            InstanceKey::String(key) => data.each_key = Some(Value::shared_string(key.clone())),
        }
        data
    }

    /// The data for a block whose instances are unknown, and which may not be repeated at all.
    pub(crate) fn unknown() -> RepetitionData {
        RepetitionData {
            count_index: Some(Value::unknown(Type::Number)),
            each_key: Some(Value::unknown(Type::String)),
            each_value: Some(Value::dynamic()),
        }
    }
}

impl Expansion {
    /// An expansion with these keys, regardless of the current configuration. Each `each.value` is
    /// unknown.
    pub fn from_keys(keys: impl IntoIterator<Item = InstanceKey>) -> Expansion {
        let keys = Vec::from_iter(keys);
        let kind = match keys.iter().rfind(|key| **key != InstanceKey::None) {
            Some(InstanceKey::Int(_)) => UnknownExpansion::Count,
            Some(_) => UnknownExpansion::ForEach,
            None => return Expansion::Single,
        };
        Expansion::Unknown(kind).with_keys(keys.into_iter())
    }

    /// An expansion of the same kind with these keys. Keys of another kind are ignored. A count
    /// includes every index up to the highest.
    pub fn with_keys(&self, mut keys: impl Iterator<Item = InstanceKey>) -> Expansion {
        let mut expansion = match self {
            Expansion::Single => return Expansion::Single,
            Expansion::Disabled | Expansion::Unknown(UnknownExpansion::Enabled) => {
                let exists = keys.any(|key| key == InstanceKey::None);
                return if exists { Expansion::Single } else { Expansion::Disabled };
            }
            Expansion::Count(_) | Expansion::Unknown(UnknownExpansion::Count) => {
                Expansion::Count(0)
            }
            Expansion::ForEach(_) | Expansion::Unknown(UnknownExpansion::ForEach) => {
                Expansion::ForEach(BTreeMap::new())
            }
        };
        for key in keys {
            match (key, &mut expansion) {
                (InstanceKey::Int(i), Expansion::Count(n)) => *n = (*n).max(i.saturating_add(1)),
                (InstanceKey::String(key), Expansion::ForEach(map)) => {
                    map.insert(key, Value::dynamic());
                }
                _ => {}
            }
        }
        expansion
    }

    /// How many keys it has.
    pub(super) fn len(&self) -> u64 {
        match self {
            Expansion::Single | Expansion::Unknown(_) => 1,
            Expansion::Disabled => 0,
            Expansion::Count(n) => *n,
            Expansion::ForEach(map) => map.len() as u64,
        }
    }

    pub fn keys(&self) -> Vec<InstanceKey> {
        match self {
            Expansion::Single => vec![InstanceKey::None],
            Expansion::Disabled => Vec::new(),
            Expansion::Count(n) => (0..*n).map(InstanceKey::Int).collect(),
            Expansion::ForEach(map) => map.keys().cloned().map(InstanceKey::String).collect(),
            Expansion::Unknown(_) => vec![InstanceKey::None],
        }
    }

    /// The expansion for validation, which evaluates a block once for all keys.
    pub fn unknown(repetition: &Repetition) -> Expansion {
        match repetition {
            Repetition::Single => Expansion::Single,
            Repetition::Count(_) => Expansion::Unknown(UnknownExpansion::Count),
            Repetition::Enabled(_) => Expansion::Unknown(UnknownExpansion::Enabled),
            Repetition::ForEach(_) => Expansion::Unknown(UnknownExpansion::ForEach),
        }
    }

    pub fn contains(&self, key: &InstanceKey) -> bool {
        match (self, key) {
            (Expansion::Single, InstanceKey::None) => true,
            (Expansion::Count(n), InstanceKey::Int(i)) => i < n,
            (Expansion::ForEach(map), InstanceKey::String(k)) => map.contains_key(k),
            _ => false,
        }
    }

    pub fn data(&self, key: &InstanceKey) -> RepetitionData {
        let mut data = RepetitionData::for_key(key);
        match (self, key) {
            (Expansion::Unknown(UnknownExpansion::Count), _) => {
                data.count_index = Some(Value::unknown(Type::Number));
            }
            (Expansion::Unknown(UnknownExpansion::ForEach), _) => {
                data.each_key = Some(Value::unknown(Type::String));
                data.each_value = Some(Value::dynamic());
            }
            (Expansion::ForEach(map), InstanceKey::String(key)) => {
                data.each_value = map.get(key).cloned();
            }
            _ => {}
        }
        data
    }

    /// Combines the instances' values into the block's value: a single value, a tuple or an object.
    pub fn collect(&self, mut instance: impl FnMut(&InstanceKey) -> Value) -> Value {
        match self {
            Expansion::Single => instance(&InstanceKey::None),
            Expansion::Disabled => Value::dynamic_null(),
            Expansion::Count(n) => {
                Value::tuple((0..*n).map(|i| instance(&InstanceKey::Int(i))).collect::<Vec<_>>())
            }
            Expansion::ForEach(map) => Value::object(
                map.keys().map(|key| (key.clone(), instance(&InstanceKey::String(key.clone())))),
            ),
            Expansion::Unknown(_) => Value::dynamic(),
        }
    }
}

/// Evaluates the repetition of a block. `None` after an error, which is among the evaluation's
/// diagnostics.
pub fn evaluate_expansion(
    evaluation: &mut Evaluation<'_>,
    repetition: &Repetition,
    may_be_unknown: bool,
) -> Option<Expansion> {
    evaluate_expansion_in_parts(evaluation, repetition, may_be_unknown).0
}

/// Like `evaluate_expansion`, but also returns the reads for each part of the collection.
pub(crate) fn evaluate_expansion_in_parts(
    evaluation: &mut Evaluation<'_>,
    repetition: &Repetition,
    may_be_unknown: bool,
) -> (Option<Expansion>, PartReads) {
    let Some(expression) = repetition.expression() else {
        return (Some(Expansion::Single), PartReads::default());
    };
    let before = evaluation.diagnostics.len();
    let (value, reads) = evaluation.expression_in_parts(expression);
    if evaluation.diagnostics.iter().skip(before).any(Diagnostic::is_error) {
        return (None, reads);
    }
    let expansion = match repetition {
        Repetition::ForEach(_) => for_each(evaluation, expression, value, may_be_unknown),
        Repetition::Enabled(_) => enabled(evaluation, expression, &value, may_be_unknown),
        _ => count(evaluation, expression, &value, may_be_unknown),
    };
    (expansion, reads)
}

/// Evaluates the `for_each` of an import block. Its keys do not become instance keys, so any
/// collection is allowed. A list's keys are its indices, and a set's are its elements.
pub fn evaluate_import_for_each(
    evaluation: &mut Evaluation<'_>,
    expression: &Expression,
) -> (Option<Vec<RepetitionData>>, PartReads) {
    let (value, reads) = evaluation.expression_in_parts(expression);
    if evaluation.diagnostics.has_errors() {
        return (None, reads);
    }
    if value.is_null() {
        return (Some(Vec::new()), reads);
    }
    let is_set = matches!(value.kind(), Kind::Set(..));
    let marks = value.marks();
    let element_data = |(position, element): (u64, &Value)| RepetitionData {
        count_index: None,
        each_key: Some(if is_set {
            element.clone().with_marks(marks)
        } else {
            Value::number(position)
        }),
        each_value: Some(element.clone().with_marks(marks)),
    };
    let has_keys =
        marks.without(values::Marks::CONCEALED).is_empty() && (!is_set || value.is_wholly_known());
    let repetitions = if has_keys && let Some(elements) = value.as_slice() {
        Some((0..).zip(elements).map(element_data).collect())
    } else {
        for_each(evaluation, expression, value, false)
            .map(|expansion| expansion.keys().iter().map(|key| expansion.data(key)).collect())
    };
    (repetitions, reads)
}

/// The most instances of resources and modules that `count` and `for_each` make in one walk.
pub(super) const MAX_INSTANCES: u64 = 1 << 20;

pub(super) fn too_many_instances(expression: &Expression) -> Diagnostic {
    let detail = format!(
        "\"count\" and \"for_each\" would exceed the limit of {MAX_INSTANCES} instances. Correct \
         this argument, or split the configuration."
    );
    Diagnostic::error("Too many instances", detail).at(expression.span)
}

fn refuse(
    evaluation: &mut Evaluation<'_>,
    expression: &Expression,
    cause: Option<Cause>,
    summary: &str,
    detail: String,
) {
    let values = evaluation.describe(expression, cause);
    let mut diagnostic = Diagnostic::error(summary, detail).at(expression.span).with_values(values);
    if let Some(cause) = cause {
        diagnostic = diagnostic.because(cause);
    }
    evaluation.diagnostics.push(diagnostic);
}

fn enabled(
    evaluation: &mut Evaluation<'_>,
    expression: &Expression,
    value: &Value,
    may_be_unknown: bool,
) -> Option<Expansion> {
    let (cause, problem) = match values::convert::convert(value, &Type::Bool) {
        _ if value.marks().is_sensitive() => {
            (Some(Cause::Sensitive), "must not be sensitive, because the plan would reveal it")
        }
        _ if value.marks().is_ephemeral() => (
            Some(Cause::Ephemeral),
            "must not be ephemeral, because it has to stay the same until the plan is applied",
        ),
        Ok(value) if !value.is_known() && may_be_unknown => {
            return Some(Expansion::Unknown(UnknownExpansion::Enabled));
        }
        Ok(value) if !value.is_known() => (
            Some(Cause::Unknown),
            "depends on values that are not known until apply. Apply what it depends on first, with -target or -exclude",
        ),
        converted => match converted.ok().and_then(|value| value.as_bool()) {
            Some(true) => return Some(Expansion::Single),
            Some(false) => return Some(Expansion::Disabled),
            None => (None, "must be true or false"),
        },
    };
    let detail = format!("The \"enabled\" value {problem}.");
    refuse(evaluation, expression, cause, "Invalid enabled argument", detail);
    None
}

fn count(
    evaluation: &mut Evaluation<'_>,
    expression: &Expression,
    raw: &Value,
    may_be_unknown: bool,
) -> Option<Expansion> {
    const SUMMARY: &str = "Invalid count argument";
    if raw.marks().is_ephemeral() {
        let detail = "The given \"count\" is derived from an ephemeral value, which means that Terraform cannot persist it between plan/apply rounds. Use only non-ephemeral values to specify the number of resource instances.";
        evaluation.diagnostics.push(Diagnostic::error(SUMMARY, detail).at(expression.span));
        return None;
    }
    // A sensitive count is allowed, because indices reveal no secret text as `for_each` keys would.
    let value = match values::convert::convert(&raw.unmark(), &Type::Number) {
        Ok(value) => value,
        Err(e) => {
            refuse(
                evaluation,
                expression,
                None,
                "Incorrect value type",
                format!("Invalid expression value: {}.", e.message),
            );
            return None;
        }
    };
    if value.is_null() {
        refuse(
            evaluation,
            expression,
            None,
            SUMMARY,
            "The given \"count\" argument value is null. An integer is required.".into(),
        );
        return None;
    }
    let Kind::Number(n) = value.kind() else {
        if may_be_unknown {
            return Some(Expansion::Unknown(UnknownExpansion::Count));
        }
        let detail = "The \"count\" value depends on resource attributes that cannot be \
             determined until apply, so Terraform cannot predict how many instances will be \
             created. To work around this, use the -target argument to first apply only the \
             resources that the count depends on.";
        refuse(evaluation, expression, Some(Cause::Unknown), SUMMARY, detail.into());
        return None;
    };
    if n.is_negative() {
        let detail = "The given \"count\" argument value is unsuitable: must be greater than or \
             equal to zero.";
        refuse(evaluation, expression, None, SUMMARY, detail.into());
        return None;
    }
    match n.to_u64() {
        Some(n) if n > MAX_INSTANCES => {
            evaluation.diagnostics.push(too_many_instances(expression));
            None
        }
        Some(n) => Some(Expansion::Count(n)),
        None => {
            let reason = if n.is_integer() {
                "value must be a whole number, between -9223372036854775808 and 9223372036854775807"
            } else {
                "value must be a whole number, between -9223372036854775808 and 9223372036854775807 inclusive"
            };
            refuse(
                evaluation,
                expression,
                None,
                SUMMARY,
                format!("The given \"count\" argument value is unsuitable: {reason}."),
            );
            None
        }
    }
}

fn for_each(
    evaluation: &mut Evaluation<'_>,
    expression: &Expression,
    value: Value,
    may_be_unknown: bool,
) -> Option<Expansion> {
    const SUMMARY: &str = "Invalid for_each argument";
    if value.marks().is_sensitive() {
        let detail = "Sensitive values, or values derived from sensitive values, cannot be used \
             as for_each arguments. If used, the sensitive value could be exposed as a resource \
             instance key.";
        refuse(evaluation, expression, Some(Cause::Sensitive), SUMMARY, detail.into());
        return None;
    }
    if value.marks().is_ephemeral() {
        let detail = "The given \"for_each\" value is derived from an ephemeral value, which \
             means that Terraform cannot persist it between plan/apply rounds. Use only \
             non-ephemeral values to specify a resource's instance keys.";
        refuse(evaluation, expression, Some(Cause::Ephemeral), SUMMARY, detail.into());
        return None;
    }
    let ty = value.ty();
    if value.is_null() {
        let detail = "The given \"for_each\" argument value is unsuitable: the given \
             \"for_each\" argument value is null. A map, or set of strings is allowed.";
        refuse(evaluation, expression, None, SUMMARY, detail.into());
        return None;
    }
    const UNKNOWN_MAP: &str = "The \"for_each\" map includes keys derived from resource attributes that cannot be determined until apply, and so Terraform cannot determine the full set of keys that will identify the instances of this resource.\n\nWhen working with unknown values in for_each, it's better to define the map keys statically in your configuration and place apply-time results only in the map values.\n\nAlternatively, you could use the -target planning option to first apply only the resources that the for_each value depends on, and then apply a second time to fully converge.";
    const UNKNOWN_SET: &str = "The \"for_each\" set includes values derived from resource attributes that cannot be determined until apply, and so Terraform cannot determine the full set of keys that will identify the instances of this resource.\n\nWhen working with unknown values in for_each, it's better to use a map value where the keys are defined statically in your configuration and where only the values contain apply-time results.\n\nAlternatively, you could use the -target planning option to first apply only the resources that the for_each value depends on, and then apply a second time to fully converge.";
    let may_suit = matches!(ty, Type::Dynamic | Type::Map(_) | Type::Object(_) | Type::Set(_));
    if !value.is_known() && may_suit {
        if may_be_unknown {
            return Some(Expansion::Unknown(UnknownExpansion::ForEach));
        }
        let detail = if matches!(ty, Type::Set(_)) { UNKNOWN_SET } else { UNKNOWN_MAP };
        refuse(evaluation, expression, Some(Cause::Unknown), SUMMARY, detail.into());
        return None;
    }
    // `each.value` of a concealed collection is concealed. Keys are part of addresses, which are
    // always shown.
    let each_value = |item: &Value| item.clone().with_marks(value.marks());
    match value.kind() {
        Kind::Map(_, items) | Kind::Object(items) => Some(Expansion::ForEach(
            items.iter().map(|(key, item)| (key.clone(), each_value(item))).collect(),
        )),
        Kind::Set(element, items) => {
            if !value.is_wholly_known() {
                if may_be_unknown {
                    return Some(Expansion::Unknown(UnknownExpansion::ForEach));
                }
                refuse(evaluation, expression, Some(Cause::Unknown), SUMMARY, UNKNOWN_SET.into());
                return None;
            }
            if items.is_empty() {
                return Some(Expansion::ForEach(BTreeMap::new()));
            }
            if *element != Type::String {
                refuse(
                    evaluation,
                    expression,
                    None,
                    "Invalid for_each set argument",
                    format!(
                        "The given \"for_each\" argument value is unsuitable: \"for_each\" supports maps and sets of strings, but you have provided a set containing type {}.",
                        element.friendly_name()
                    ),
                );
                return None;
            }
            let mut map = BTreeMap::new();
            for item in items.iter() {
                let Kind::String(key) = item.kind() else {
                    let detail = "The given \"for_each\" argument value is unsuitable: \
                         \"for_each\" sets must not contain null values.";
                    refuse(
                        evaluation,
                        expression,
                        None,
                        "Invalid for_each set argument",
                        detail.into(),
                    );
                    return None;
                };
                map.insert(key.clone(), each_value(item));
            }
            Some(Expansion::ForEach(map))
        }
        _ => {
            refuse(
                evaluation,
                expression,
                None,
                SUMMARY,
                format!(
                    "The given \"for_each\" argument value is unsuitable: the \"for_each\" argument must be a map, or set of strings, and you have provided a value of type {}.",
                    ty.friendly_name()
                ),
            );
            None
        }
    }
}
