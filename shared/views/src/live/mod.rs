//! Live progress on a terminal.
//!
//! [`Board`] is a hook that tracks running operations. [`frame`] turns that into lines, as a pure
//! function of the board, the time and the terminal's size. Only [`LiveTerminal`] writes to the
//! terminal: permanent output, and below it the newest frame, at most ten times a second. The
//! cursor is never hidden and no mode is changed, so nothing has to be restored after a crash.

mod board;
mod frame;
mod terminal;

pub use board::{Board, Phase, Progressing, Running, Waiting};
pub use frame::{fitted, frame};
pub use terminal::{LiveTerminal, Painter, Size};
