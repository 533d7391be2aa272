//! Renders a plan as text.

mod header;
mod sections;

pub(crate) use header::describe_reason;

use crate::colour::Colour;
use crate::layout::{DEFAULT_WIDTH, rule, wrap};
use crate::plan_view::PlanView;
use crate::product::Program;
use std::io::{self, Write};
use values::remedy::PLUMB;

/// How a plan is laid out.
#[derive(Clone, Copy, Debug)]
pub struct TextOptions {
    /// Whether there are colours.
    pub colour: Colour,
    /// The width at which prose is wrapped. Diffs are not wrapped.
    pub width: usize,
    /// Whether to omit suggested commands, because the output goes to automation.
    pub in_automation: bool,
    /// The program that the text names.
    pub program: Program,
}

impl Default for TextOptions {
    fn default() -> TextOptions {
        TextOptions {
            colour: Colour::Plain,
            width: DEFAULT_WIDTH,
            in_automation: false,
            program: Program::default(),
        }
    }
}

/// Writes a plan: drift, planned changes and output changes.
///
/// # Errors
/// If the writer fails.
pub fn write_plan(
    view: &PlanView<'_>,
    options: TextOptions,
    out: &mut dyn Write,
) -> io::Result<()> {
    sections::Sections { view, options }.write(out)
}

/// Writes the advice that follows a plan. `path` is its file, if it was saved.
///
/// # Errors
/// If the writer fails.
pub fn write_next_step(
    path: Option<&str>,
    generated: Option<&str>,
    options: TextOptions,
    out: &mut dyn Write,
) -> io::Result<()> {
    if options.in_automation {
        return Ok(());
    }
    writeln!(out, "{}", rule(options.colour, options.width))?;
    let name = options.program.name();
    let text = match path {
        None => format!(
            "Note: You didn't use the -out option to save this plan, so {name} can't guarantee to \
             take exactly these actions if you run \"{PLUMB} apply\" now."
        ),
        Some(path) => format!(
            "Saved the plan to: {path}\n\nTo perform exactly these actions, run the following \
             command to apply:\n    {PLUMB} apply {}",
            // Double quotes, as in Terraform, unless a shell would expand something within them.
            if path.contains(['$', '`', '!', '\\']) {
                values::quote::shell_word(path)
            } else {
                crate::diff::quoted(path)
            }
        ),
    };
    if let Some(file) = generated {
        let text = format!(
            "{name} has generated configuration and written it to {file}. Please review the configuration and edit it as necessary before adding it to version control."
        );
        writeln!(out, "\n{}", wrap(&text, options.width))?;
    }
    writeln!(out, "\n{}", wrap(&text, options.width))
}
