//! Fills the templates of a lookup rule with the values of a planned object.

use super::locator::Locator;
use super::{NewObject, aws, in_region, text};
use crate::applying::settling::Settling;
use engine_model::provider_facts::{LookupMethod, LookupRule, ProviderFacts, argument_at};
use std::collections::BTreeMap;
use values::convert::convert;
use values::{Type, Value};

impl Settling<'_> {
    pub(super) async fn locator_by(
        &self,
        rule: &LookupRule,
        new: &NewObject<'_>,
    ) -> Option<Locator> {
        match &rule.method {
            LookupMethod::ImportId(templates) => {
                for template in templates {
                    if let Some(id) = self.fill(template, new).await {
                        let id = id.strip_prefix(&rule.omitted_prefix).unwrap_or(&id).to_owned();
                        return Some(Locator::ImportId(in_region(id, new.region().as_ref())));
                    }
                }
                None
            }
            LookupMethod::DataSource(_) | LookupMethod::Parent(_) => {
                let mut values = BTreeMap::new();
                for name in rule.method.alternatives().concat() {
                    values.insert(name.to_owned(), self.placeholder(name, new).await?);
                }
                values.extend(new.region().map(|region| (aws::REGION.to_owned(), region)));
                Some(Locator::DataSource(values))
            }
            LookupMethod::Listing(_) => None,
            LookupMethod::Repeating(_) => Some(Locator::Repeat(())),
        }
    }

    async fn fill(&self, template: &str, new: &NewObject<'_>) -> Option<String> {
        let mut id = String::new();
        let mut rest = template;
        while let Some((literal, tail)) = rest.split_once('{') {
            let (name, tail) = tail.split_once('}')?;
            id.push_str(literal);
            id.push_str(&self.placeholder(name, new).await?);
            rest = tail;
        }
        Some(id + rest)
    }

    /// The value for `{name}` in an import id: the planned attribute of that name, or else a value
    /// from a data source, such as the account id.
    async fn placeholder(&self, name: &str, new: &NewObject<'_>) -> Option<String> {
        if let Some(planned) = planned_text(new.planned, name) {
            return Some(planned);
        }
        let listed = &ProviderFacts::for_provider(&self.configured.provider).placeholders;
        let (name, fact) = listed.get_key_value(name)?;
        let region = if fact.flag.is_some() { new.region() } else { None };
        let key = (self.configured.clone(), name.as_str(), region.clone());
        if let Some(cached) = new.facts.known().get(&key) {
            return Some(cached.clone());
        }
        let arguments = (fact.flag.as_deref().map(|flag| (flag, Value::from(true))).into_iter())
            .chain(region.map(|region| (aws::REGION, Value::string(region))));
        let read = self.read_data(&fact.data_source, arguments.collect()).await.ok()?;
        let value = text(&read, &fact.attribute)?;
        new.facts.known().insert(key, value.clone());
        Some(value)
    }
}

/// A string, number or boolean as text. `None` if it is unset or unknown.
fn as_text(value: &Value) -> Option<String> {
    let converted = convert(value, &Type::String).ok()?;
    converted.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

/// The planned value of `name` or of `name:SEPARATOR`, which joins the elements of a list.
fn planned_text(planned: &Value, placeholder: &str) -> Option<String> {
    let Some((name, separator)) = placeholder.split_once(':') else {
        return as_text(&argument_at(planned, placeholder)?);
    };
    let list = argument_at(planned, name)?.unmark_deep();
    let elements: Vec<String> = list.as_slice()?.iter().map(as_text).collect::<Option<_>>()?;
    (!elements.is_empty()).then(|| elements.join(separator))
}
