//! Fills the blocks of `template.yaml` between `# BEGIN GENERATED BLOCK` and `# END GENERATED`.
//!
//! - `each CONDITION: TEXT`: `TEXT` for each function that meets the condition. It is one line, or
//!   the name of a file in `fragments`.
//! - `roles CONDITION`: the property `Roles`, with the roles of those functions.
//! - `patterns ACCESS ROLE...[: LINE]`: a list item, or `LINE`, for each pattern in the table of
//!   keys that gives all these roles that access.
//! - `protected_keys denied`, `protected_keys open`: the keys of protected estates, for each set.
//! - `protected_entries`: the constraints of the parameter `ProtectedEstates`.
//! - `expiry`: the lifecycle rules of the table of keys.
//! - `release`: the `Id` of the bucket's policy, which names this release.
//!
//! A list item for a protected worker depends on `HasProtectedEstates`, unless the block's
//! condition says `protected`.
//!
//! In a fragment, the lines between `#if CONDITION` and `#end` are only for functions that meet the
//! condition, and `#insert BLOCK` stands for a block. `#if` does not nest. The conditions and the
//! placeholders of a function are in `functions.rs`.

use crate::functions::{Function, all_functions};
use crate::protected_entries::{constraints, resources};
use run_model::protection::{KEYS_DENIED_TO_STANDARD, KEYS_OPEN_TO_PROTECTED};
use run_store::keys::{Row, TABLE};
use run_store::stack_release::{ID_PREFIX, THIS_RELEASE};
use std::collections::BTreeSet;

const BEGIN: &str = "# BEGIN GENERATED ";
const END: &str = "# END GENERATED";
const PATTERN_ITEM: &str = r#"- {Fn::Sub: "${Bucket.Arn}/<pattern>"}"#;
const FRAGMENTS: [(&str, &str); 4] = [
    ("arn_lists.yaml", include_str!("../fragments/arn_lists.yaml")),
    ("bucket_limits.yaml", include_str!("../fragments/bucket_limits.yaml")),
    ("role.yaml", include_str!("../fragments/role.yaml")),
    ("worker.yaml", include_str!("../fragments/worker.yaml")),
];

/// Returns the template with all its blocks up to date.
pub fn generate(template: &str) -> Result<String, String> {
    let mut generator = Generator { unused: TABLE.iter().flat_map(permissions).collect() };
    let mut generated = String::new();
    let mut lines = template.lines();
    while let Some(line) = lines.next() {
        generated += &format!("{line}\n");
        let Some(block) = line.trim_start().strip_prefix(BEGIN) else { continue };
        let marker = lines.find(|line| line.contains(BEGIN) || line.contains(END));
        let end = marker
            .filter(|line| line.contains(END))
            .ok_or_else(|| format!("the block `{block}` has no `{END}`"))?;
        generated += &indent_like(line, &generator.block(block)?);
        generated += &format!("{end}\n");
    }
    match generator.unused.first() {
        None => Ok(generated),
        Some((pattern, access, role)) => Err(format!(
            "the table of keys has `{access} [{role}]` for {pattern}, but no block generates it"
        )),
    }
}

/// A row's pattern as IAM writes it.
pub fn iam_pattern(row: &Row) -> String {
    row.pattern.replace("{digest}", &"?".repeat(64))
}

/// A pattern, a kind of access and a role.
type Permission = (&'static str, &'static str, &'static str);

fn permissions(row: &Row) -> impl Iterator<Item = Permission> {
    let pattern = row.pattern;
    row.access
        .iter()
        .flat_map(move |&(access, roles)| roles.iter().map(move |role| (pattern, access, *role)))
}

struct Generator {
    /// The permissions that no block has generated yet. One that remains is misspelt, or lacks a
    /// statement.
    unused: BTreeSet<Permission>,
}

impl Generator {
    fn block(&mut self, block: &str) -> Result<String, String> {
        let (head, text) = block.split_once(": ").map_or((block, None), |(a, b)| (a, Some(b)));
        match (head.split_once(' ').unwrap_or((head, "")), text) {
            (("each", condition), Some(text)) => self.each(condition, text),
            (("roles", condition), None) => roles(condition),
            (("patterns", selection), _) => self.patterns(selection, text.unwrap_or(PATTERN_ITEM)),
            (("protected_keys", "denied"), None) => Ok(resources(KEYS_DENIED_TO_STANDARD)),
            (("protected_keys", "open"), None) => Ok(resources(KEYS_OPEN_TO_PROTECTED)),
            (("protected_entries", ""), None) => Ok(constraints()),
            (("expiry", ""), None) => Ok(TABLE.iter().filter_map(lifecycle_rule).collect()),
            (("release", ""), None) => Ok(format!("Id: {ID_PREFIX}{THIS_RELEASE}\n")),
            _ => Err(format!("`{block}` is not a block")),
        }
    }

    fn each(&mut self, condition: &str, text: &str) -> Result<String, String> {
        let fragment = FRAGMENTS.iter().find(|(name, _)| *name == text);
        let mut lines = String::new();
        for function in &select(condition)? {
            lines += &match (fragment, text.strip_prefix("- ")) {
                (Some((_, content)), _) => self.expand(function, content)?,
                (None, Some(value)) => format!("- {}\n", item(function, condition, value)),
                (None, None) => self.expand(function, text)?,
            };
        }
        Ok(lines)
    }

    fn expand(&mut self, function: &Function, fragment: &str) -> Result<String, String> {
        let mut expanded = String::new();
        let mut is_included = true;
        for line in function.fill(fragment).lines() {
            match line.trim_start().split_once(' ').unwrap_or((line.trim_start(), "")) {
                ("#if", condition) => is_included = function.meets(condition)?,
                ("#end", "") => is_included = true,
                _ if !is_included => {}
                ("#insert", block) => expanded += &indent_like(line, &self.block(block)?),
                _ => expanded += &format!("{line}\n"),
            }
        }
        Ok(expanded)
    }

    fn patterns(&mut self, selection: &str, line: &str) -> Result<String, String> {
        let (access, roles) = selection.split_once(' ').unwrap_or((selection, ""));
        let roles: BTreeSet<&str> = roles.split(' ').collect();
        let mut lines = String::new();
        for row in TABLE {
            let is_selected =
                |(_, granted, role): &Permission| *granted == access && roles.contains(role);
            let selected: BTreeSet<_> = permissions(row).filter(is_selected).collect();
            if selected.len() == roles.len() {
                self.unused.retain(|permission| !selected.contains(permission));
                lines += &format!("{}\n", line.replace("<pattern>", &iam_pattern(row)));
            }
        }
        // IAM refuses a statement without resources.
        if lines.is_empty() {
            return Err(format!("no row in the table of keys matches `patterns {selection}`"));
        }
        Ok(lines)
    }
}

fn select(condition: &str) -> Result<Vec<Function>, String> {
    let mut selected = Vec::new();
    for function in all_functions() {
        if function.meets(condition)? {
            selected.push(function);
        }
    }
    Ok(selected)
}

fn roles(condition: &str) -> Result<String, String> {
    let roles: Vec<_> = select(condition)?
        .iter()
        .map(|function| item(function, condition, "{Ref: <Name>Role}"))
        .collect();
    Ok(format!("Roles: [{}]\n", roles.join(", ")))
}

fn item(function: &Function, condition: &str, value: &str) -> String {
    let value = function.fill(value);
    if function.is_protected && !condition.split(' ').any(|word| word == "protected") {
        format!("{{Fn::If: [HasProtectedEstates, {value}, {{Ref: AWS::NoValue}}]}}")
    } else {
        value
    }
}

fn lifecycle_rule(row: &Row) -> Option<String> {
    let expiry = row.expiry?;
    let prefix = row.pattern.trim_end_matches('*');
    let mut rule = format!("- Id: {}\n  Status: Enabled\n  Prefix: {prefix}\n", expiry.id);
    if let Some(days) = expiry.days {
        rule += &format!("  ExpirationInDays: {days}\n");
    }
    if let Some(days) = expiry.old_version_days {
        rule += &format!("  NoncurrentVersionExpiration: {{NoncurrentDays: {days}}}\n");
    }
    if expiry.removes_delete_markers {
        rule += "  ExpiredObjectDeleteMarker: true\n";
    }
    Some(rule)
}

fn indent_like(model: &str, text: &str) -> String {
    let indent = &model[..model.len() - model.trim_start().len()];
    text.lines().map(|line| format!("{indent}{line}").trim_end().to_owned() + "\n").collect()
}
