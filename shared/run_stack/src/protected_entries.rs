//! Generates the parts of the template that depend on the entries of `ProtectedEstates`.
//!
//! IAM's `*` also matches slashes, so an entry could match another part of a key than the estate's
//! name. Those parts are plain words, numbers and digests. The parameter therefore refuses exactly
//! these as names, and requires a character that none of them has in each part of a pattern.

use crate::functions::FUNCTIONS;
use run_model::protection::{ENTRY_ENCODING, KEYS_DENIED_TO_STANDARD, KEYS_OPEN_TO_PROTECTED};
use run_store::keys::{PROTECTED_MARK, Row, TABLE};
use std::collections::BTreeSet;
use values::wildcard::matches;

/// The number of entries, and their total length, for which one managed policy has room.
const ENTRIES: usize = 10;
const LENGTH: usize = 200;
/// The engine's folders, the numbers of shards, and IDs and digests.
const GENERATED_NAMES: &str = "[a-z]|[0-9]+|[0-9a-f]{32,}";

/// The parameter's constraints. CloudFormation checks them before it changes anything.
pub(crate) fn constraints() -> String {
    let words = Vec::from_iter(reserved_words());
    let part = "[a-z0-9]*(([._-]|%[0-9a-f]{2})[a-z0-9]*)+";
    let name = format!("(?!({GENERATED_NAMES}|{})(,|$))[a-z0-9]+", words.join("|"));
    let entry = format!(r"({name}|\*?{part}(\*{part})*\*?)");
    format!(
        "MaxLength: {LENGTH}\n\
         AllowedPattern: '({entry}(,|$)){{0,{ENTRIES}}}(?<!,)'\n\
         ConstraintDescription: \"must be up to {ENTRIES} names or patterns in {LENGTH} \
         characters, with commas and no spaces between them. Use a pattern for more estates. The \
         text on each side of a * needs one of ._- so write prod-* instead of prod*. Write \
         characters other than a-z, 0-9 and ._- as %hh. Rename an estate whose name is one letter, \
         a number, a digest or one of {}, because the keys of other estates contain these\"\n",
        words.join(", ")
    )
}

/// The words in the table of keys that, as an entry, would match a key of every estate.
fn reserved_words() -> BTreeSet<&'static str> {
    let mut reserved = BTreeSet::new();
    for row in TABLE.iter().filter(|row| is_used_by_workers(row)) {
        let (store, pattern) = row.pattern.split_once('/').unwrap_or_default();
        for format in row.formats.iter().copied().chain([pattern]) {
            let key = format!("{store}/{format}");
            let words =
                format.split(['/', '.']).filter(|word| word.chars().all(char::is_alphanumeric));
            reserved.extend(words.filter(|word| {
                let mut shapes = KEYS_DENIED_TO_STANDARD.iter().chain(KEYS_OPEN_TO_PROTECTED);
                word.len() > 1
                    && shapes.any(|shape| matches(&shape.replace("{estate}", word), &key))
            }));
        }
    }
    reserved
}

fn is_used_by_workers(row: &Row) -> bool {
    let mut roles = row
        .access
        .iter()
        .filter(|(access, _)| ["read", "write"].contains(access))
        .flat_map(|(_, roles)| roles.iter());
    roles.any(|role| {
        FUNCTIONS.iter().any(|function| function.is_worker() && function.name() == *role)
    })
}

/// A list item for the marked keys, and one for each entry in each shape.
///
/// CloudFormation cannot put the bucket's ARN before each entry of a list, because the delimiter
/// of `Fn::Join` must be a literal. So this selects a fixed number of entries, from a list that is
/// filled up with names that no estate has.
pub(crate) fn resources(shapes: &[&str]) -> String {
    let filling: String = (1..ENTRIES).map(|number| format!(",~{number}")).collect();
    let mut list = format!(r#"{{Fn::Sub: "${{ProtectedEstates}}{filling}"}}"#);
    for (written, encoded) in ENTRY_ENCODING {
        list = format!(r#"{{Fn::Join: ["{encoded}", {{Fn::Split: ["{written}", {list}]}}]}}"#);
    }
    let mut lines = format!("- {{Fn::Sub: \"${{Bucket.Arn}}/*/{PROTECTED_MARK}*\"}}\n");
    for index in 0..ENTRIES {
        let entry = format!(r#"{{Fn::Select: [{index}, {{Fn::Split: [",", {list}]}}]}}"#);
        for shape in shapes {
            let arn = format!("${{Bucket.Arn}}/{}", shape.replace("{estate}", "${Estate}"));
            lines += &format!("- {{Fn::Sub: [\"{arn}\", {{Estate: {entry}}}]}}\n");
        }
    }
    lines
}
