//! Renders the write set and read set of a saved plan.

use crate::json::{Escape, Json};
use crate::value_json::known;
use engine_model::plan::reads::{LookedAt, ReadPath};
use engine_model::saved_plan::{SavedPlan, SetMember};
use std::collections::BTreeMap;
use std::io::{self, Write};
use values::address::{self, ResourceInstance};
use values::{Kind, Path, PathStep, Value};

/// The key of the sets in a plan's JSON.
pub const KEY: &str = "plumbline_sets";

/// Writes both sets, a line for each instance and one for each path.
///
/// # Errors
/// If the writer fails.
pub fn write_sets(plan: &SavedPlan, out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "The plan changes {}, and also reads {}.",
        instances(plan.write_set.len()),
        instances(plan.read_set.len())
    )?;
    if !plan.write_set.is_empty() {
        writeln!(out, "\nChanges (write set):")?;
        for (address, member) in &plan.write_set {
            writeln!(out, "  {}  {}", address::shown(address), record(member))?;
        }
    }
    if !plan.read_set.is_empty() {
        writeln!(out, "\nReads (read set):")?;
        for (address, member) in &plan.read_set {
            write_member(address, member, out)?;
        }
    }
    if !plan.key_sets.is_empty() {
        writeln!(out, "\nDepends on which instances exist:")?;
        for resource in &plan.key_sets {
            writeln!(out, "  {}", address::shown(resource))?;
        }
    }
    match plan.change_digest() {
        Some(digest) => writeln!(out, "\nChange digest: {digest}"),
        None => Ok(()),
    }
}

fn write_member(
    address: &ResourceInstance,
    member: &SetMember,
    out: &mut dyn Write,
) -> io::Result<()> {
    let address = address::shown(address);
    let record = record(member);
    match shown_as(&member.looked_at) {
        LookedAt::Whole => writeln!(out, "  {address}  {record}: all attributes"),
        LookedAt::Paths(paths) if paths.is_empty() => {
            writeln!(out, "  {address}  {record}: existence only")
        }
        LookedAt::Paths(paths) => {
            writeln!(out, "  {address}  {record}")?;
            paths.iter().try_for_each(|read| {
                let planned = match &read.planned {
                    None => "nothing".to_owned(),
                    Some(value) => shown(value),
                };
                writeln!(out, "    {} = {planned}", read.path)
            })
        }
        LookedAt::Configuring(paths) => {
            writeln!(
                out,
                "  {address}  {record}: for a provider or an ephemeral value, evaluated again"
            )?;
            paths
                .iter()
                .filter(|path| !path.is_root())
                .into_iter()
                .try_for_each(|path| writeln!(out, "    {path}"))
        }
    }
}

/// A read of a whole instance that contains a secret is stored as one sensitive path. Show it like
/// any other read of a whole instance.
fn shown_as(looked_at: &LookedAt) -> &LookedAt {
    if looked_at.is_whole() { &LookedAt::Whole } else { looked_at }
}

fn instances(count: usize) -> String {
    match count {
        1 => "1 instance".to_owned(),
        count => format!("{count} instances"),
    }
}

fn record(member: &SetMember) -> String {
    if member.revision.0.is_empty() {
        "(no record)".to_owned()
    } else {
        format!("(revision {})", member.revision.0)
    }
}

/// A value in one line.
fn shown(value: &Value) -> String {
    if value.deep_marks().is_secret() {
        return "(sensitive value)".to_owned();
    }
    match value.kind() {
        Kind::Unknown(..) => "(known after apply)".to_owned(),
        _ => known(value).to_text(Escape::Minimal),
    }
}

/// Both sets as JSON, the value of [`KEY`].
pub fn sets_json(plan: &SavedPlan) -> Json {
    let keys = plan.key_sets.iter().map(|resource| Json::string(address::shown(resource)));
    Json::object([
        ("write_set", set(&plan.write_set)),
        ("read_set", set(&plan.read_set)),
        ("key_sets", Json::array(keys.collect())),
        (
            "change_digest",
            plan.change_digest().map_or(Json::Null, |digest| Json::string(digest.to_string())),
        ),
    ])
}

fn set(members: &BTreeMap<ResourceInstance, SetMember>) -> Json {
    Json::array(members.iter().map(|(address, member)| set_member(address, member)).collect())
}

fn set_member(address: &ResourceInstance, member: &SetMember) -> Json {
    let (looked_at, paths) = match shown_as(&member.looked_at) {
        LookedAt::Whole => ("whole", Vec::new()),
        LookedAt::Paths(paths) if paths.is_empty() => ("existence", Vec::new()),
        LookedAt::Paths(paths) => ("paths", paths.iter().map(read).collect()),
        LookedAt::Configuring(paths) => {
            let path = |path: &Path| Json::object([("path", path_json(path))]);
            ("configuring", paths.iter().map(path).collect())
        }
    };
    let version =
        if member.version.is_absent() { String::new() } else { member.version.to_string() };
    Json::object([
        ("address", Json::string(address::shown(address))),
        ("version", Json::string(version)),
        ("revision", Json::string(&member.revision.0)),
        ("looked_at", Json::string(looked_at)),
        ("paths", Json::array(paths)),
    ])
}

fn read(read: &ReadPath) -> Json {
    let sensitive = read.planned.as_ref().is_some_and(|value| value.deep_marks().is_secret());
    let planned = if sensitive { None } else { read.planned.as_ref() };
    Json::object([
        ("path", path_json(&read.path)),
        ("planned", planned.map_or(Json::Null, known)),
        ("sensitive", Json::Bool(sensitive)),
    ])
}

/// A path as an array of names and indexes.
fn path_json(path: &Path) -> Json {
    let step = |step: &PathStep| match step {
        PathStep::Attribute(name) | PathStep::Key(name) => Json::string(name),
        PathStep::Index(index) => Json::number(index),
        PathStep::Element(value) => known(value),
    };
    Json::array(path.0.iter().map(step).collect())
}
