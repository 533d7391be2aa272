use super::arithmetic::power_of_five;
use super::{LIMIT, Number, Parts};
use dashu_int::UBig;

/// Precision of literals.
const LITERAL_PRECISION: u32 = 512;
/// Extra bits of precision for the power of five in a decimal exponent (10^n = 2^n * 5^n).
const GUARD_BITS: u32 = 64;

/// A valid number has too many digits. This is its value, unless the text itself is too long.
struct TooLong(Option<Number>);

impl Number {
    /// Parses a decimal (`1`, `-1.5e3`, `.5`, `5.`) with 512 bits of precision. Returns `None` if
    /// the text is not a number, or is outside the range of arithmetic, which ends somewhat beyond
    /// [`Number::MOST_DIGITS`] digits. Every computed number can therefore be read back.
    ///
    /// As in Terraform, `inf` and a binary exponent (`1p3` is 8) are also accepted.
    pub fn parse(text: &str) -> Option<Number> {
        Number::read(text)?.ok()
    }

    /// Like [`Number::parse`], with Terraform's range. The result may be
    /// [oversized](Number::is_oversized). Beyond that range it is infinite or zero.
    pub fn parse_wide(text: &str) -> Option<Number> {
        Number::read(text)?.map_or_else(|TooLong(wide)| wide, Some)
    }

    /// Parses every number that `Display` writes.
    pub(crate) fn parse_stored(text: &str) -> Option<Number> {
        Number::read(text)?.map_or_else(|TooLong(wide)| wide.filter(Number::is_oversized), Some)
    }

    /// Whether [`Number::parse`] rejects a number that Terraform accepts, for its many digits.
    pub fn is_too_long(text: &str) -> bool {
        matches!(Number::read(text), Some(Err(_)))
    }

    fn read(text: &str) -> Option<Result<Number, TooLong>> {
        let (negative, digits) = match text.as_bytes().first()? {
            b'-' => (true, &text[1..]),
            b'+' => (false, &text[1..]),
            _ => (false, text),
        };
        if digits == "inf" || digits == "Inf" {
            return Some(Ok(Number::infinity(negative)));
        }
        // Fast path: nearly every literal is a small integer.
        if digits.len() <= 18 && !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit()) {
            let n: i64 = digits.parse().ok()?;
            return Some(Ok(match n {
                0 => Number::zero(negative, LITERAL_PRECISION),
                n => Number::small(if negative { -n } else { n }, 0, LITERAL_PRECISION),
            }));
        }
        let split = digits.find(['e', 'E', 'p', 'P']);
        let (mantissa, exponent) = match split {
            Some(at) => (&digits[..at], Some(&digits[at..])),
            None => (digits, None),
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all_digits = |s: &str| s.bytes().all(|b| b.is_ascii_digit());
        if whole.len() + fraction.len() == 0 || !all_digits(whole) || !all_digits(fraction) {
            return None;
        }
        let mut power_two = 0i64;
        let mut power_ten = -(fraction.len() as i64);
        if let Some(exponent) = exponent {
            let value = parse_exponent(&exponent[1..])?;
            match exponent.as_bytes()[0] {
                b'e' | b'E' => power_ten = power_ten.checked_add(value)?,
                _ => power_two = value,
            }
        }
        let significant = [whole, fraction].concat();
        let significant = significant.trim_start_matches('0');
        if significant.is_empty() {
            return Some(Ok(Number::zero(negative, LITERAL_PRECISION)));
        }
        // Terraform's exponents have 32 bits.
        i32::try_from(power_ten.checked_add(power_two)?).ok()?;
        if significant.len() as i64 > 2 * LIMIT {
            return Some(Err(TooLong(None)));
        }
        let mantissa = UBig::from_str_radix(significant, 10).ok()?;
        let parts = Parts { negative, mantissa, exponent: power_two };
        i32::try_from(parts.top() + power_ten).ok()?;
        let parts = parts.scaled(power_ten, LITERAL_PRECISION);
        let is_in_range = parts.top().abs() <= LIMIT;
        let number = Number::within(i32::MAX.into(), parts, LITERAL_PRECISION);
        Some(if is_in_range { Ok(number) } else { Err(TooLong(Some(number))) })
    }
}

impl Parts {
    /// Multiplies by a power of ten, and rounds to a precision.
    pub(super) fn scaled(mut self, power_ten: i64, precision: u32) -> Parts {
        self.exponent += power_ten;
        let fives = || power_of_five(power_ten.unsigned_abs(), precision + GUARD_BITS);
        match power_ten {
            0 => self.round(precision, false),
            1.. => self.multiply(&fives()).round(precision, false),
            ..0 => self.divide(&fives(), precision),
        }
    }
}

fn parse_exponent(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    text.parse().ok()
}
