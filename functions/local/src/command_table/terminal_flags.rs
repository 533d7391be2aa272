//! The flags for prompts, colour and JSON, which commands of every kind take.

use super::entry::FlagEntry;
use crate::flags::Flag;

pub(super) const NO_COLOR: FlagEntry = FlagEntry::switch("no-color", "Disable colored output.");
/// A hidden `-no-color` for commands without coloured output. They must accept it, because
/// `TF_CLI_ARGS` can pass it to every command.
pub(super) const QUIET: FlagEntry = FlagEntry::hidden(Flag::Switch("no-color"));
pub(super) const NO_INPUT: FlagEntry = FlagEntry::turned_off("input", "Never prompt for input.");
pub(super) const STREAM: FlagEntry =
    FlagEntry::switch("json", "Print machine-readable output, one JSON message per line.");
pub(super) const DOCUMENT: FlagEntry = FlagEntry::switch("json", "Print machine-readable JSON.");
