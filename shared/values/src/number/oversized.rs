//! Numbers beyond the range of arithmetic. YAML reads a Git hash such as `12e45678` as one, and the
//! rest of its document must remain usable.

use super::{LIMIT, Number, NumberFormat, Parts, Repr};
use dashu_int::ops::BitTest;
use std::f64::consts::LOG10_2;

impl Number {
    /// Whether the number has too many digits to compute with or to convert to a string. It can
    /// still be compared and passed on.
    pub fn is_oversized(&self) -> bool {
        let top = match &self.repr {
            Repr::Zero { .. } | Repr::Infinite { .. } => 0,
            Repr::Small { mantissa, exponent, .. } => {
                i64::from(*exponent) + i64::from(mantissa.unsigned_abs().ilog2()) + 1
            }
            Repr::Big(big) => i64::from(big.exponent) + big.mantissa.bit_len() as i64,
        };
        top.abs() > LIMIT
    }

    /// A short text with an exponent that parses back to this number, whose parts are given.
    pub(super) fn abbreviated(&self, parts: Parts) -> String {
        let power = ((parts.top() - 1) as f64 * LOG10_2).floor() as i64;
        let precision = 2 * self.precision();
        let leading = Number::exact(parts.scaled(-power, precision), precision);
        let text =
            |places| format!("{}e{power}", leading.format(NumberFormat::Fixed, Some(places)));
        // Each decimal place holds more than three bits.
        let digit_count = self.precision() as usize / 3;
        let is_exact = |text: &String| Number::parse_wide(text).as_ref() == Some(self);
        (0..digit_count).map(text).find(is_exact).unwrap_or_else(|| text(digit_count))
    }
}
