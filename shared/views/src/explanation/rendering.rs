//! Renders an explanation as text and JSON.

use super::neighbours::{Link, Neighbour};
use super::origins::{InstanceOutcome, Origin};
use super::plan_index::SourceLine;
use super::{ExplainedAttribute, Explanation, FORMAT_VERSION};
use crate::colour::Colour;
use crate::json::Json;
use engine_model::plan::changes::Action;
use std::fmt::Write as _;
use std::io::{self, Write};
use values::address::shown;

/// The maximum number of instances shown for one reference.
const SHOWN: usize = 5;

impl Explanation {
    /// Writes the explanation as text.
    ///
    /// # Errors
    /// If the writer fails.
    pub fn write_text(&self, colour: Colour, out: &mut dyn Write) -> io::Result<()> {
        let mut text = String::new();
        self.headline(colour, &mut text);
        for sentence in &self.because {
            let _ = writeln!(text, "  because {sentence}.");
        }
        self.attributes(colour, &mut text);
        neighbours(colour, "Dependencies that also change:", &self.depends_on, &mut text);
        neighbours(colour, "Dependents that also change:", &self.dependents, &mut text);
        if !self.outputs.is_empty() {
            heading(colour, "Outputs that refer to it change:", &mut text);
            for name in &self.outputs {
                let _ = writeln!(text, "  output.{name}");
            }
        }
        if !self.checks.is_empty() {
            heading(colour, "Checks before the plan is applied:", &mut text);
            for (stage, compared) in &self.checks {
                let _ = writeln!(text, "  {:<11}{compared}", stage.to_string());
            }
        }
        out.write_all(shown(text).as_bytes())
    }

    fn headline(&self, colour: Colour, text: &mut String) {
        let address = self.address.to_string();
        let outcome = match (self.refresh_only, self.action) {
            (true, Action::NoOp) => "stays unchanged in the state",
            (true, Action::Delete) => "will be recorded as deleted",
            (true, _) => "will be updated in the state to match the remote object",
            (false, Action::NoOp) => {
                let line = match &self.moved_from {
                    Some(from) => {
                        let template = "[bold]{} has moved to {}[reset]";
                        colour.paint(template, &[&from.to_string(), &address])
                    }
                    None => colour.paint("[bold]No change is planned for {}[reset]", &[&address]),
                };
                return self.declared_at(line, text);
            }
            (false, Action::Create) if self.forgets_replaced => {
                "must be replaced, but the existing object will not be destroyed"
            }
            (false, Action::Create) => "will be created",
            (false, Action::Read) => "will be read during apply",
            (false, Action::Update) => "will be updated in-place",
            (false, Action::DeleteThenCreate | Action::CreateThenDelete) => "must be replaced",
            (false, Action::Delete) => "will be destroyed",
            (false, Action::Forget) => "will no longer be managed, but will not be destroyed",
        };
        self.declared_at(colour.paint("[bold]{} {}[reset]", &[&address, outcome]), text);
    }

    fn declared_at(&self, line: String, text: &mut String) {
        text.push_str(&line);
        if let Some(location) = &self.declared {
            let _ = write!(text, " ({location})");
        }
        text.push('\n');
    }

    fn attributes(&self, colour: Colour, text: &mut String) {
        let (decided, explained): (Vec<_>, Vec<_>) =
            self.attributes.iter().partition(|attribute| {
                let difference = &attribute.difference;
                attribute.decided.is_some()
                    && attribute.outside.is_none()
                    && difference.is_unknown
                    && !difference.forces_replacement
            });
        if !explained.is_empty() {
            heading(colour, "What differs:", text);
        }
        for attribute in explained {
            attribute_line(colour, attribute, text);
            origins(&attribute.from, text);
        }
        if !decided.is_empty() {
            let names: Vec<String> = decided.into_iter().map(name).collect();
            let _ = writeln!(
                text,
                "\nKnown after apply, decided by the provider: {}",
                names.join(", ")
            );
        }
    }
}

fn heading(colour: Colour, title: &str, text: &mut String) {
    text.push('\n');
    text.push_str(&colour.paint("[bold]{}[reset]", &[title]));
    text.push('\n');
}

fn name(attribute: &ExplainedAttribute) -> String {
    attribute.difference.path.to_string().trim_start_matches('.').to_owned()
}

fn attribute_line(colour: Colour, attribute: &ExplainedAttribute, text: &mut String) {
    let difference = &attribute.difference;
    let template = "  [bold]{}[reset]: {} -> {}";
    text.push_str(
        &colour.paint(template, &[&name(attribute), &difference.before, &difference.after]),
    );
    if let Some(line) = &attribute.place {
        let _ = write!(text, " ({line})");
    }
    if let Some(decided) = attribute.decided {
        let _ = write!(text, ", {decided}");
    }
    if difference.forces_replacement {
        text.push_str(&colour.paint("[red], forces replacement[reset]", &[]));
    }
    text.push('\n');
    if let Some((was, is)) = &attribute.outside {
        let _ = writeln!(text, "    changed outside of this configuration: {was} -> {is}");
    }
}

/// Writes the origins as an indented tree.
fn origins(origins: &[Origin], text: &mut String) {
    let mut waiting: Vec<(usize, &Origin)> =
        origins.iter().rev().map(|origin| (4, origin)).collect();
    while let Some((indent, origin)) = waiting.pop() {
        let _ = write!(text, "{:indent$}from {}", "", origin.reference);
        if let Some((value, from)) = &origin.given {
            let _ = write!(text, " = {value}");
            if !from.is_empty() {
                let _ = write!(text, ", {from}");
            }
        }
        if let Some(line) = &origin.place {
            let _ = write!(text, " ({line})");
        }
        if origin.ignored {
            text.push_str(": not part of this plan");
        } else if let [outcome] = origin.fates.as_slice() {
            let _ = write!(text, ": {}", describe_outcome(outcome));
        }
        text.push('\n');
        if origin.fates.len() > 1 {
            for outcome in origin.fates.iter().take(SHOWN) {
                let _ = writeln!(
                    text,
                    "{:indent$}  {}: {}",
                    "",
                    outcome.address,
                    describe_outcome(outcome)
                );
            }
            if origin.fates.len() > SHOWN {
                let _ = writeln!(text, "{:indent$}  and {} more", "", origin.fates.len() - SHOWN);
            }
        }
        waiting.extend(origin.from.iter().rev().map(|origin| (indent + 2, origin)));
    }
}

/// Describes the change of a referenced instance.
fn describe_outcome(outcome: &InstanceOutcome) -> String {
    let verb = verb(outcome.action);
    match (&outcome.difference, outcome.outside) {
        (Some((before, after)), true) => {
            format!("changed outside of this configuration: {before} -> {after}")
        }
        (None, true) => "changed outside of this configuration".to_owned(),
        (Some((before, after)), false) => format!("{before} -> {after}, {verb}"),
        (None, false) if outcome.whole => verb.to_owned(),
        (None, false) => format!("is unchanged, while the object is {verb}"),
    }
}

fn verb(action: Action) -> &'static str {
    match action {
        Action::NoOp => "unchanged",
        Action::Create => "created",
        Action::Read => "read during apply",
        Action::Update => "updated in-place",
        Action::DeleteThenCreate | Action::CreateThenDelete => "replaced",
        Action::Delete => "destroyed",
        Action::Forget => "forgotten",
    }
}

fn neighbours(colour: Colour, title: &str, neighbours: &[Neighbour], text: &mut String) {
    if neighbours.is_empty() {
        return;
    }
    heading(colour, title, text);
    for neighbour in neighbours {
        let state = if neighbour.outside {
            "changed outside of this configuration"
        } else {
            verb(neighbour.action)
        };
        let _ = writeln!(text, "  {} ({state})", neighbour.address);
        for link in &neighbour.links {
            let Link { argument, reference, .. } = link;
            let _ = write!(text, "    {argument}, from {reference}");
            let _ = match &link.difference {
                Some((before, after)) => writeln!(text, ": {before} -> {after}"),
                None if link.whole => writeln!(text),
                None => writeln!(text, ", which is unchanged"),
            };
        }
    }
}

pub(super) fn json(explanation: &Explanation) -> Json {
    let Explanation { address, declared, action, reason, because, attributes, .. } = explanation;
    let strings = |items: &[String]| Json::array(items.iter().map(Json::string).collect());
    let checks = explanation.checks.iter().map(|(stage, compared)| {
        Json::object([
            ("stage", Json::string(stage.to_string())),
            ("compares", Json::string(compared)),
        ])
    });
    let neighbours =
        |neighbours: &[Neighbour]| Json::array(neighbours.iter().map(neighbour_json).collect());
    let actions: &[&str] =
        if explanation.forgets_replaced { &["create", "forget"] } else { action.as_json() };
    let mut members = vec![
        ("format_version", Json::string(FORMAT_VERSION)),
        ("address", Json::string(shown(address))),
        ("refresh_only", Json::Bool(explanation.refresh_only)),
        ("actions", Json::array(actions.iter().map(Json::string).collect())),
        ("because", strings(because)),
        ("attributes", Json::array(attributes.iter().map(attribute_json).collect())),
        ("depends_on", neighbours(&explanation.depends_on)),
        ("dependents", neighbours(&explanation.dependents)),
        ("outputs", strings(&explanation.outputs)),
        ("checks", Json::array(checks.collect())),
    ];
    let moved_from = explanation.moved_from.as_ref();
    members.extend(moved_from.map(|from| ("previous_address", Json::string(shown(from)))));
    members.extend(declared.as_ref().map(|line| ("declared", place_json(line))));
    members.extend(reason.map(|reason| ("action_reason", Json::string(reason))));
    Json::object(members)
}

fn place_json(source: &SourceLine) -> Json {
    Json::object([("file", Json::string(&source.file)), ("line", Json::number(source.line))])
}

fn pair_json((before, after): &(String, String)) -> Json {
    Json::object([("before", Json::string(before)), ("after", Json::string(after))])
}

/// Values are written as display text: shortened, and with sensitive ones hidden.
fn attribute_json(attribute: &ExplainedAttribute) -> Json {
    let difference = &attribute.difference;
    let mut members = vec![
        ("path", Json::string(name(attribute))),
        ("before", Json::string(&difference.before)),
        ("after", Json::string(&difference.after)),
        ("forces_replacement", Json::Bool(difference.forces_replacement)),
        ("configured", Json::Bool(attribute.decided.is_none() && attribute.place.is_some())),
        ("from", Json::array(attribute.from.iter().map(origin_json).collect())),
    ];
    members.extend(attribute.place.as_ref().map(|line| ("set_at", place_json(line))));
    members.extend(attribute.outside.as_ref().map(|pair| ("changed_outside", pair_json(pair))));
    Json::object(members)
}

/// The recursion is bounded by the depth limit of origins.
fn origin_json(origin: &Origin) -> Json {
    let mut members = vec![
        ("reference", Json::string(&origin.reference)),
        ("instances", Json::array(origin.fates.iter().map(outcome_json).collect())),
        ("from", Json::array(origin.from.iter().map(origin_json).collect())),
    ];
    members.extend(origin.place.as_ref().map(|line| ("declared", place_json(line))));
    if let Some((value, from)) = &origin.given {
        members.push(("value", Json::string(value)));
        let from = if from.is_empty() { "file" } else { from };
        members.push(("given_by", Json::string(from)));
    }
    if origin.ignored {
        members.push(("looked_at", Json::Bool(false)));
    }
    Json::object(members)
}

fn outcome_json(outcome: &InstanceOutcome) -> Json {
    let mut members = vec![
        ("address", Json::string(shown(&outcome.address))),
        ("actions", Json::array(outcome.action.as_json().iter().map(Json::string).collect())),
        ("changed_outside", Json::Bool(outcome.outside)),
    ];
    members.extend(outcome.difference.as_ref().map(|pair| ("change", pair_json(pair))));
    Json::object(members)
}

fn neighbour_json(neighbour: &Neighbour) -> Json {
    let link = |link: &Link| {
        let mut members = vec![
            ("argument", Json::string(&link.argument)),
            ("reference", Json::string(&link.reference)),
        ];
        members.extend(link.difference.as_ref().map(|pair| ("change", pair_json(pair))));
        Json::object(members)
    };
    Json::object([
        ("address", Json::string(shown(&neighbour.address))),
        ("actions", Json::array(neighbour.action.as_json().iter().map(Json::string).collect())),
        ("changed_outside", Json::Bool(neighbour.outside)),
        ("references", Json::array(neighbour.links.iter().map(link).collect())),
    ])
}
