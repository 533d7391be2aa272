//! Reads `parents.txt`, which describes its own format.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use values::Value;
use values::address::ProviderAddress;

/// One attribute by which a resource type names a parent.
#[derive(Clone, Default)]
pub(super) struct Row {
    providers: Vec<&'static str>,
    pub(super) parent: &'static str,
    /// The segment of an ARN or a path that precedes the parent's name.
    name_follows: Option<&'static str>,
    attribute: &'static str,
    /// Whether the type manages the parent itself.
    pub(super) is_parent: bool,
}

static ROWS: LazyLock<BTreeMap<&str, Vec<Row>>> = LazyLock::new(|| {
    let (mut rows, mut section) = (BTreeMap::<_, Vec<_>>::new(), Row::default());
    for line in include_str!("parents.txt").lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["provider", ref names @ ..] => section.providers = names.to_vec(),
            ["parent", name] => (section.parent, section.name_follows) = (name, None),
            ["parent", name, "after", word] => {
                (section.parent, section.name_follows) = (name, Some(word));
            }
            [role @ ("is" | "edits"), attribute, ref types @ ..] => {
                let row = Row { attribute, is_parent: role == "is", ..section.clone() };
                types.iter().for_each(|ty| rows.entry(*ty).or_default().push(row.clone()));
            }
            _ => {}
        }
    }
    rows
});

pub(super) fn rows(provider: &ProviderAddress, ty: &str) -> impl Iterator<Item = &'static Row> {
    let rows = ROWS.get(ty).into_iter().flatten();
    rows.filter(move |row| row.providers.contains(&&*provider.ty))
}

/// Whether calls for a resource type may need the turn of a parent.
pub fn edits_a_parent(provider: &ProviderAddress, ty: &str) -> bool {
    rows(provider, ty).next().is_some()
}

impl Row {
    /// The known IDs of the parents that an object names, in the same spelling for all types.
    pub(super) fn ids(&self, object: &Value) -> Vec<String> {
        if self.attribute == "*" {
            return vec![String::new()];
        }
        let Some(value) = object.attribute(self.attribute) else { return Vec::new() };
        let values = value.as_slice().unwrap_or(std::slice::from_ref(&value));
        let ids = values.iter().filter_map(Value::as_str).filter(|id| !id.is_empty());
        ids.map(|id| self.name_in(id).to_lowercase()).collect()
    }

    fn name_in<'a>(&self, id: &'a str) -> &'a str {
        let Some(word) = self.name_follows else { return id };
        let segments = || id.split(['/', ':']);
        let name = segments().skip_while(|segment| !segment.eq_ignore_ascii_case(word)).nth(1);
        // A plain name may have a qualifier, as in `my-function:live`.
        name.or_else(|| segments().next()).unwrap_or(id)
    }
}
