//! Writes differences as text.

use super::tree::{Diff, DiffKind};
use crate::colour::Colour;
use crate::json::{Json, with_stack};
use engine_model::plan::changes::Action;
pub(crate) use values::quote::quoted;

/// How a difference is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Style {
    pub(crate) colour: Colour,
    /// Omits ` -> null` after deleted values.
    pub(crate) no_null_suffix: bool,
    /// Always adds `# forces replacement`. Nested values do not inherit this.
    pub(crate) forces_replacement: bool,
    /// Shows unchanged parts too.
    pub(crate) unchanged: bool,
    /// Omits `+`, `-` and `~`, and the columns for them.
    pub(crate) no_symbols: bool,
}

impl Style {
    pub(crate) fn new(colour: Colour) -> Style {
        Style {
            colour,
            no_null_suffix: false,
            forces_replacement: false,
            unchanged: false,
            no_symbols: false,
        }
    }
    /// The style for a state: all values, without change symbols.
    pub(crate) fn shown(colour: Colour) -> Style {
        Style { unchanged: true, no_symbols: true, ..Style::new(colour) }
    }
    /// The style for nested values.
    pub(super) fn inner(self) -> Style {
        Style { forces_replacement: false, ..self }
    }

    pub(super) fn symbol(self, action: Action) -> String {
        if self.no_symbols {
            String::new()
        } else {
            format!("{} ", action_symbol(self.colour, action))
        }
    }
    pub(super) fn null_suffix(self, action: Action) -> String {
        if action == Action::Delete && !self.no_null_suffix {
            self.colour.paint(" [dark_gray]-> null[reset]", &[])
        } else {
            String::new()
        }
    }
    pub(super) fn replacement(self, replace: bool) -> String {
        if replace || self.forces_replacement {
            self.colour.paint(" [red]# forces replacement[reset]", &[])
        } else {
            String::new()
        }
    }
    pub(super) fn hidden(self, noun: &str, count: usize) -> String {
        let plural = if count == 1 { "" } else { "s" };
        self.colour.paint(
            "[dark_gray]# ({} unchanged {}{} hidden)[reset]",
            &[&count.to_string(), noun, plural],
        )
    }
    pub(super) fn arrow(self) -> String {
        self.colour.paint("[yellow]->[reset]", &[])
    }
    pub(super) fn null(self) -> String {
        self.colour.paint("[dark_gray]null[reset]", &[])
    }
}

/// The deepest nesting that is shown. Indentation makes the output grow with the square of the
/// depth.
const MAX_DEPTH: usize = 200;

/// The rendered text starts at the value's position, so its first line is not indented.
impl Diff {
    pub(crate) fn render(&self, indent: usize, style: Style) -> String {
        with_stack(|| self.render_level(indent, style))
    }

    fn render_level(&self, indent: usize, style: Style) -> String {
        if indent > MAX_DEPTH {
            return "(nested too deeply to be shown)".into();
        }
        match &self.kind {
            DiffKind::Scalar { before, after } => {
                self.arrow_of(scalar(before, style), scalar(after, style), style)
            }
            DiffKind::Text { before, after } => self.render_text(before, after, indent, style),
            DiffKind::Object { attributes, schema } => {
                self.render_object(attributes, *schema, indent, style)
            }
            DiffKind::Map { elements, schema } => self.render_map(elements, *schema, indent, style),
            DiffKind::List { elements, context } => {
                self.render_list(elements, *context, indent, style)
            }
            DiffKind::Set { elements, schema } => self.render_set(elements, *schema, indent, style),
            DiffKind::Block { attributes, blocks } => {
                self.render_block(attributes, blocks, indent, style)
            }
            DiffKind::Unknown { before } => {
                let replace = style.replacement(self.replace);
                match before {
                    Some(before) if self.action != Action::Create => {
                        let style = Style { no_null_suffix: true, ..style };
                        let before = before.render(indent, style);
                        format!("{before} -> (known after apply){replace}")
                    }
                    _ => format!("(known after apply){replace}"),
                }
            }
            DiffKind::Sensitive { .. } => format!(
                "(sensitive value){}{}",
                style.null_suffix(self.action),
                style.replacement(self.replace)
            ),
            DiffKind::SensitiveBlock { .. } => {
                let prefix = format!("{}{}", spaces(indent), style.symbol(Action::NoOp));
                format!(
                    "{{{}\n{prefix}  # At least one attribute in this block is (or was) \
                     sensitive,\n{prefix}  # so its contents will not be displayed.\n{prefix}}}",
                    style.replacement(self.replace)
                )
            }
            DiffKind::TypeChange { before, after } => {
                let style = Style { no_null_suffix: true, ..style };
                format!(
                    "{} {} {}",
                    before.render(indent, style),
                    style.arrow(),
                    after.render(indent, style)
                )
            }
            DiffKind::WriteOnly => format!(
                "(write-only attribute){}{}",
                style.null_suffix(self.action),
                style.replacement(self.replace)
            ),
        }
    }

    pub(super) fn arrow_of(&self, before: String, after: String, style: Style) -> String {
        let replace = style.replacement(self.replace);
        match self.action {
            Action::Create => format!("{after}{replace}"),
            Action::Delete => format!("{before}{}{replace}", style.null_suffix(self.action)),
            Action::NoOp => format!("{before}{replace}"),
            _ => format!("{before} {} {after}{replace}", style.arrow()),
        }
    }

    /// The warning above a value that becomes, or stops being, sensitive.
    pub(super) fn warning(&self, indent: usize, style: Style) -> Option<String> {
        let (noun, inner, before, after) = match self.kind {
            DiffKind::Sensitive { inner, before, after } => {
                ("attribute value", inner, before, after)
            }
            DiffKind::SensitiveBlock { inner, before, after } => ("block", inner, before, after),
            _ => return None,
        };
        if before == after || matches!(inner, Action::Create | Action::Delete) {
            return None;
        }
        let indent = spaces(indent);
        let template = if before {
            "  # [yellow]Warning[reset]: this {} will no longer be marked as sensitive\n{}  # \
             after applying this change."
        } else {
            "  # [yellow]Warning[reset]: this {} will be marked as sensitive and will \
             not\n{}  # display in UI output after applying this change."
        };
        let mut warning = style.colour.paint(template, &[noun, &indent]);
        if inner == Action::NoOp && matches!(self.kind, DiffKind::Sensitive { .. }) {
            warning.push_str(" The value is unchanged.");
        }
        Some(warning)
    }
}

fn scalar(value: &Json, style: Style) -> String {
    match value {
        Json::Bool(b) => b.to_string(),
        Json::Number(n) => n.to_string(),
        Json::String(s) => quoted(s),
        _ => style.null(),
    }
}

/// The mark of an action, three columns wide.
pub(crate) fn action_symbol(colour: Colour, action: Action) -> String {
    let template = match action {
        Action::DeleteThenCreate => "[red]-[reset]/[green]+[reset]",
        Action::CreateThenDelete => "[green]+[reset]/[red]-[reset]",
        Action::Create => "  [green]+[reset]",
        Action::Delete => "  [red]-[reset]",
        Action::Read => " [cyan]<=[reset]",
        Action::Update => "  [yellow]~[reset]",
        Action::NoOp => "   ",
        Action::Forget => " [red].[reset]",
    };
    colour.paint(template, &[])
}

pub(super) fn spaces(indent: usize) -> String {
    "    ".repeat(indent)
}

/// An attribute name, quoted unless it is an identifier.
pub(crate) fn attribute_name(name: &str) -> String {
    let mut chars = name.chars();
    let starts = chars.next().is_some_and(|c| c.is_alphabetic() || c == '_');
    if starts && chars.all(|c| c.is_alphanumeric() || c == '_' || c == '-') {
        name.to_owned()
    } else {
        quoted(name)
    }
}

/// Pads a name to a width.
pub(super) fn padded(name: &str, width: usize) -> String {
    format!("{name:width$}")
}
