//! Lexers, parsers and the syntax tree, for both the native syntax and JSON.
//!
//! A parser always returns a tree. It reports errors, recovers if it can, and puts
//! [`ast::ExpressionKind::Invalid`] in place of an expression that it cannot parse.

pub mod ast;
mod display;
pub(crate) mod json;
mod lexer;
mod literal;
mod parser;
mod suggestion;
pub(crate) mod token;

pub(crate) use json::parse_json_arguments;
pub use json::{JsonString, parse_json_body};
pub(crate) use lexer::tokens_with_comments;
pub(crate) use literal::escape_literal;
pub use literal::{is_identifier, quote};
pub(crate) use parser::ParsedTemplate;
pub use parser::{is_unfinished, parse_body, parse_expression, parse_template, parse_traversal};
pub use suggestion::suggest;
