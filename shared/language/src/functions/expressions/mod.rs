//! Functions that use regular expressions, in Go's syntax.

mod cache;
mod classes;
mod escapes;
mod program;
mod search;
mod syntax;
mod template;
mod tree;

use super::FunctionContext;
use super::arguments::text;
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use super::limits::{check_count, check_length};
use cache::compiled;
use program::Program;
use search::Search;
use std::cell::LazyCell;
use syntax::PatternError;
use template::{Piece, pieces};
use values::{Type, Value};

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "regex",
        "The first match of a regular expression in a string: the match, or its groups.",
        &[Parameter::string("pattern"), Parameter::string("string")],
        ParameterType::Any,
        first_match,
    )
    .typed_by(|a| {
        if a.first().is_some_and(Value::is_known) {
            match_type(text(a, 0))
        } else {
            Ok(Type::Dynamic)
        }
    }),
    Function::new(
        "regexall",
        "All matches of a regular expression in a string, each as returned by `regex`.",
        &[Parameter::string("pattern"), Parameter::string("string")],
        ParameterType::List,
        all_matches,
    )
    .typed_by(|a| {
        if a.first().is_some_and(Value::is_known) {
            match_type(text(a, 0)).map(Type::list)
        } else {
            Ok(Type::list(Type::Dynamic))
        }
    }),
];

fn invalid(problem: &str) -> Failure {
    Failure::argument(0, format!("invalid regexp pattern: {problem}"))
}

impl From<PatternError> for Failure {
    fn from(error: PatternError) -> Failure {
        match error {
            PatternError::Syntax { reason, part } => invalid(&format!("{reason} in {part}")),
            PatternError::TooLarge => {
                Failure::limit("the pattern exceeds the limit on its size or nesting")
            }
        }
    }
}

fn match_type(pattern: &str) -> Result<Type, Failure> {
    let program = compiled(pattern)?;
    let names = program.groups.iter().flatten();
    match (program.groups.len(), names.clone().count()) {
        (0, _) => Ok(Type::String),
        (group_count, 0) => Ok(Type::tuple(vec![Type::String; group_count])),
        (group_count, named_count) if group_count == named_count => {
            Ok(Type::object(names.map(|name| (name.as_str(), Type::String))))
        }
        _ => Err(invalid("cannot mix both named and unnamed capture groups")),
    }
}

/// The value of the latest match. `copied` counts the bytes of all results of the call so far,
/// because every group is copied.
fn match_value(
    program: &Program,
    search: &Search<'_>,
    copied: &mut usize,
) -> Result<Value, Failure> {
    let numbers = program.groups.len().min(1)..=program.groups.len();
    *copied +=
        numbers.clone().filter_map(|number| search.group(number)).map(str::len).sum::<usize>();
    check_length(*copied)?;
    let group = |number| search.group(number).map_or(Value::null(Type::String), Value::string);
    let names = program.groups.iter().flatten().map(String::as_str);
    Ok(match program.groups.first() {
        None => group(0),
        Some(None) => Value::tuple(numbers.map(group).collect::<Vec<_>>()),
        Some(Some(_)) => Value::object(names.zip(numbers.map(group))),
    })
}

fn first_match(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let program = compiled(text(a, 0))?;
    let mut search = Search::new(&program, text(a, 1));
    match search.next_match()? {
        Some(_) => match_value(&program, &search, &mut 0),
        None => Err(Failure::other("pattern did not match any part of the given string")),
    }
}

fn all_matches(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let program = compiled(text(a, 0))?;
    let mut search = Search::new(&program, text(a, 1));
    let mut matches = Vec::new();
    let mut copied = 0;
    while search.next_match()?.is_some() {
        check_count((matches.len() + 1) * program.groups.len().max(1))?;
        matches.push(match_value(&program, &search, &mut copied)?);
    }
    Ok(Value::list(ty.element().cloned().unwrap_or(Type::Dynamic), matches))
}

/// Replaces each match of a pattern with a template, in which `$1` and `${name}` refer to groups.
pub(super) fn replace_all(pattern: &str, text: &str, template: &str) -> Result<String, Failure> {
    let program = compiled(pattern).map_err(|error| match error {
        PatternError::Syntax { reason, part } => {
            Failure::other(format!("error parsing regexp: {reason}: `{part}`"))
        }
        error => error.into(),
    })?;
    let mut search = Search::new(&program, text);
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    let template = LazyCell::new(|| pieces(template));
    while let Some(matched) = search.next_match()? {
        out.push_str(&text[copied..matched.start]);
        expand(&program, &search, &template, &mut out)?;
        copied = matched.end;
    }
    out.push_str(&text[copied..]);
    Ok(out)
}

/// Appends the replacement for the latest match. A group that is missing or unmatched is empty.
fn expand(
    program: &Program,
    search: &Search<'_>,
    template: &[Piece<'_>],
    out: &mut String,
) -> Result<(), Failure> {
    for piece in template {
        let group = match *piece {
            Piece::Text(text) => {
                out.push_str(text);
                continue;
            }
            Piece::Numbered(number) => search.group(number),
            // Several groups may share a name.
            Piece::Named(name) => (1..)
                .zip(&program.groups)
                .filter(|(_, group)| group.as_deref() == Some(name))
                .find_map(|(number, _)| search.group(number)),
        };
        if let Some(group) = group {
            check_length(out.len() + group.len())?;
            out.push_str(group);
        }
    }
    check_length(out.len())
}
