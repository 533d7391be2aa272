//! Renders the schema of a settings file as Markdown: a section for each top-level key, and one for
//! each type that has a `title`.

use super::{list, table};
use serde_json::Value;

pub(super) fn sections(schema: &Value) -> String {
    let page = Page(schema);
    let mut text = String::new();
    for (key, field) in schema["properties"].as_object().unwrap() {
        let heading = key[..1].to_uppercase() + &key[1..].replace('_', " ");
        text += &format!("\n## {heading}\n\n{}\n", meaning(key, field));
        if field["deprecated"] != true {
            text += &page.top_level_table(key, field);
        }
    }
    for ty in schema["definitions"].as_object().unwrap().values() {
        if let Some(title) = ty["title"].as_str() {
            text += &format!("\n## {title}\n\n{}\n", meaning(title, ty));
            text += &match forms(ty).as_slice() {
                [] => key_table("Key", page.rows("", ty)),
                forms => page.form_tables(title, forms),
            };
        }
    }
    text
}

/// A key, its type, its default and its meaning.
type Row = [String; 4];

fn key_table(head: &str, rows: Vec<Row>) -> String {
    if rows.is_empty() { String::new() } else { table([head, "Type", "Default", "Meaning"], rows) }
}

/// The doc comment, whose links start at the top of the repository.
fn meaning(name: &str, schema: &Value) -> String {
    let text = schema["description"]
        .as_str()
        .unwrap_or_else(|| panic!("{name} needs a doc comment for the reference"));
    text.replace("](docs/reference/", "](").replace("](docs/", "](../")
}

/// Links and literal values stay as they are.
fn plural(name: String) -> String {
    if name.ends_with(char::is_alphabetic) { name + "s" } else { name }
}

/// The variants of an enum.
fn forms(ty: &Value) -> Vec<&Value> {
    list(&ty["oneOf"]).iter().chain(list(&ty["anyOf"])).collect()
}

/// The whole schema, in which references are looked up.
struct Page<'a>(&'a Value);

impl<'a> Page<'a> {
    fn resolve(&self, schema: &'a Value) -> &'a Value {
        schema["$ref"].as_str().map_or(schema, |target| self.0.pointer(&target[1..]).unwrap())
    }

    /// The type of a list's or a map's elements, and what stands for one in a key. Any other type
    /// is its own element.
    fn element(&self, field: &'a Value) -> (&'static str, &'a Value) {
        let ty = self.resolve(field);
        match (&ty["items"], &ty["additionalProperties"]) {
            (item @ Value::Object(_), _) => ("[]", item),
            (_, value @ Value::Object(_)) => (".NAME", value),
            _ => ("", field),
        }
    }

    fn top_level_table(&self, key: &str, field: &'a Value) -> String {
        let (suffix, element) = self.element(field);
        let mut rows = self.rows("", element);
        if key == "estate_defaults" {
            let estate_rows = self.rows("", self.element(&self.0["properties"]["estates"]).1);
            rows.retain(|row| !estate_rows.contains(row));
        }
        match suffix {
            "[]" => key_table(&format!("Key of `[[{key}]]`"), rows),
            _ => key_table(&format!("Key of `[{key}{suffix}]`"), rows),
        }
    }

    fn form_tables(&self, title: &str, forms: &[&'a Value]) -> String {
        let values = forms.iter().map(|form| {
            let value = match form["properties"].as_object() {
                Some(keys) => {
                    format!("`{{ {} }}`", Vec::from_iter(keys.keys().cloned()).join(", "))
                }
                None => self.type_name(form),
            };
            [value, meaning(title, form)]
        });
        let keys = forms.iter().flat_map(|form| self.rows("", form));
        table(["Value", "Meaning"], values) + &key_table("Key", keys.collect())
    }

    /// The keys of a table, the required ones first, with those of nested tables that have no
    /// section of their own.
    fn rows(&self, prefix: &str, table: &'a Value) -> Vec<Row> {
        let table = self.resolve(table);
        let required_at =
            |key: &str| list(&table["required"]).iter().position(|required| required == key);
        let mut fields = Vec::new();
        for owner in std::iter::once(table).chain(forms(table)) {
            for (key, field) in owner["properties"].as_object().into_iter().flatten() {
                // An enum's variant is a table with one key, and has that key's comment.
                fields.push((key, field, if std::ptr::eq(owner, table) { field } else { owner }));
            }
        }
        fields.sort_by_key(|(key, ..)| required_at(key).unwrap_or(usize::MAX));
        let mut rows = Vec::new();
        for (key, field, commented) in fields {
            let default = match field["default"].to_string().as_str() {
                _ if required_at(key).is_some() => "Required".to_owned(),
                "null" | "[]" | "{}" | "\"\"" => String::new(),
                value => format!("`{value}`"),
            };
            let name = format!("`{prefix}{key}`");
            let meaning = meaning(&name, commented);
            rows.push([name, self.type_name(field), default, meaning]);
            let (suffix, element) = self.element(field);
            if self.resolve(element)["title"].is_null() && field["deprecated"] != true {
                rows.extend(self.rows(&format!("{prefix}{key}{suffix}."), element));
            }
        }
        rows
    }

    fn type_name(&self, field: &'a Value) -> String {
        let ty = self.resolve(field);
        if let Some(title) = ty["title"].as_str() {
            return format!("[{title}](#{})", title.to_lowercase().replace(' ', "-"));
        }
        let literals =
            list(&ty["enum"]).iter().chain(ty.get("const")).map(|literal| format!("`{literal}`"));
        let forms = forms(ty).into_iter().map(|form| self.type_name(form));
        let choices: Vec<String> = literals.chain(forms).collect();
        match self.element(field) {
            ("[]", item) => format!("list of {}", plural(self.type_name(item))),
            (".NAME", value) => format!("map of {}", plural(self.type_name(value))),
            _ if !choices.is_empty() => choices.join(" or "),
            _ if field["$ref"] == "#/definitions/Seconds" => "duration".to_owned(),
            _ => ty["type"].as_str().unwrap().replace("object", "table"),
        }
    }
}
