use super::{Number, Parts, Repr};
use dashu_int::UBig;
use dashu_int::ops::{BitTest, DivRem};
use std::cmp::Ordering;
use std::f64::consts::LOG10_2;
use std::fmt;

/// How [`Number::format`] writes digits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NumberFormat {
    /// `-ddd.dddd`. The precision is the number of digits after the point.
    Fixed,
    /// `-d.dddde±dd`. The precision is the number of digits after the point.
    Exponent,
    /// [`NumberFormat::Exponent`] for large exponents, otherwise [`NumberFormat::Fixed`]. The
    /// precision is the number of significant digits.
    General,
}

/// Decimal digits `0.d1d2d3… * 10^point`, without zeros at either end.
#[derive(Default, Clone)]
struct Decimal {
    digits: Vec<u8>,
    point: i64,
}

impl Decimal {
    /// The exact decimal of `mantissa * 2^exponent`.
    fn exact(mantissa: &UBig, exponent: i64) -> Decimal {
        let (scaled, ten) = match exponent {
            e if e >= 0 => (mantissa << e as usize, 0),
            e => {
                let zeros = mantissa.trailing_zeros().unwrap_or_default() as i64;
                let spare = zeros.min(-e);
                let places = -e - spare;
                let reduced = mantissa >> spare as usize;
                (reduced * UBig::from(5u8).pow(places as usize), -places)
            }
        };
        Decimal::new(&scaled, ten)
    }

    /// The decimal of `integer * 10^ten`.
    fn new(integer: &UBig, ten: i64) -> Decimal {
        let digits = integer.to_string().into_bytes();
        let point = digits.len() as i64 + ten;
        let mut decimal = Decimal { digits, point };
        decimal.trim();
        decimal
    }

    fn trim(&mut self) {
        let keep = self.digits.iter().rposition(|d| *d != b'0').map_or(0, |i| i + 1);
        self.digits.truncate(keep);
        if keep == 0 {
            self.point = 0;
        }
    }

    fn at(&self, i: usize) -> u8 {
        self.digits.get(i).copied().unwrap_or(b'0')
    }

    /// The nearest multiple of `10^ten`, or the even multiple if two are equally near.
    fn nearest_multiple(self, ten: i64) -> Decimal {
        let Ok(length) = usize::try_from(self.point.saturating_sub(ten)) else {
            return Decimal::default();
        };
        let Some((whole, fraction)) = self.digits.split_at_checked(length) else {
            return self;
        };
        let count = UBig::from_str_radix(&String::from_utf8_lossy(whole), 10).unwrap_or_default();
        // Without trailing zeros, fractions have the same order as their text.
        let carry = (fraction, count.bit(0)) > (b"5".as_slice(), false);
        Decimal::new(&(count + u8::from(carry)), ten)
    }

    /// The shortest decimal that parses back to the same number at this precision.
    ///
    /// Numbers of this precision and magnitude are a `gap` apart, and a decimal must be within half
    /// a gap. Let `step` be the largest power of ten that does not exceed the gap. At most one
    /// multiple of ten steps is near enough. If none is, the nearest multiple of one step is.
    fn shortest(parts: &Parts, precision: u32) -> Decimal {
        let two = parts.top() - i64::from(precision);
        if two <= 0 && parts.exponent >= 0 {
            return Decimal::exact(&parts.mantissa, parts.exponent);
        }
        let ten = (two as f64 * LOG10_2).floor() as i64;
        // Measure 2^two and 10^ten in a unit that makes both integers.
        let fives = UBig::from(5u8).pow(ten.unsigned_abs() as usize);
        let twos = UBig::ONE << two.abs_diff(ten) as usize;
        let (gap, step) = if two < 0 { (fives, twos) } else { (twos, fives) };
        let gaps = &parts.mantissa << (parts.exponent - two) as usize;
        let (steps, rest) = (&gaps * &gap).div_rem(&step);

        let last_digit = &steps % 10u8;
        let below = ((&step * last_digit + &rest) << 1).cmp(&gap);
        let above = ((&step * (10 - last_digit) - &rest) << 1).cmp(&gap);
        // A decimal halfway between two numbers parses as the even one.
        let is_near = |distance: Ordering| distance.is_lt() || distance.is_eq() && !gaps.bit(0);
        let rounded = if is_near(below) {
            steps - last_digit
        } else if is_near(above) {
            steps + (10 - last_digit)
        } else if above.is_eq() {
            // Terraform rounds down in this case, even if the next step is nearer.
            steps
        } else {
            let half = (rest << 1).cmp(&step);
            steps + u8::from(half.is_gt() || half.is_eq() && last_digit % 2 == 1)
        };
        Decimal::new(&rounded, ten)
    }

    /// Whether at most three zeros lie between the point and the first digit, and at most
    /// `precision` digits (six by default) precede the point.
    fn fits_without_exponent(&self, precision: Option<usize>) -> bool {
        (-3..=precision.unwrap_or(6).max(1) as i64).contains(&self.point)
    }

    /// Writes `places` digits after the point, or by default as many as there are.
    fn write_fixed(&self, out: &mut String, places: Option<usize>) {
        let places = places.unwrap_or((self.digits.len() as i64 - self.point).max(0) as usize);
        if self.point > 0 {
            let whole = self.point as usize;
            for i in 0..whole {
                out.push(char::from(self.at(i)));
            }
        } else {
            out.push('0');
        }
        if places > 0 {
            out.push('.');
            for i in 0..places as i64 {
                let at = usize::try_from(self.point + i);
                out.push(at.map_or('0', |at| char::from(self.at(at))));
            }
        }
    }

    /// Writes `places` digits after the first, or by default as many as there are.
    fn write_exponent(&self, out: &mut String, places: Option<usize>) {
        let places = places.unwrap_or(self.digits.len().saturating_sub(1));
        out.push(char::from(self.at(0)));
        if places > 0 {
            out.push('.');
            for i in 1..=places {
                out.push(char::from(self.at(i)));
            }
        }
        let exponent = if self.digits.is_empty() { 0 } else { self.point - 1 };
        let sign = if exponent < 0 { '-' } else { '+' };
        out.push_str(&format!("e{sign}{:02}", exponent.unsigned_abs()));
    }
}

impl Number {
    /// Formats the number with `precision` digits (see [`NumberFormat`]) or, given `None`, with the
    /// fewest that parse back to the same number. Infinities are `+Inf` and `-Inf`.
    pub fn format(&self, format: NumberFormat, precision: Option<usize>) -> String {
        if let Repr::Infinite { negative, .. } = self.repr {
            return if negative { "-Inf".into() } else { "+Inf".into() };
        }
        if self.is_oversized()
            && let Some(parts) = self.parts()
        {
            return self.abbreviated(parts);
        }
        let negative = match &self.repr {
            Repr::Zero { negative, .. } => *negative,
            _ => self.is_negative(),
        };
        let mut out = String::new();
        if negative {
            out.push('-');
        }
        let mut decimal = match (self.parts(), precision) {
            (None, _) => Decimal::default(),
            (Some(parts), None) => Decimal::shortest(&parts, self.precision()),
            (Some(parts), Some(_)) => Decimal::exact(&parts.mantissa, parts.exponent),
        };
        if let Some(precision) = precision {
            let precision = precision as i64;
            let last_place = match format {
                NumberFormat::Fixed => precision.saturating_neg(),
                NumberFormat::Exponent => (decimal.point - 1).saturating_sub(precision),
                NumberFormat::General => decimal.point.saturating_sub(precision.max(1)),
            };
            decimal = decimal.nearest_multiple(last_place);
        }
        match format {
            NumberFormat::Fixed => decimal.write_fixed(&mut out, precision),
            NumberFormat::Exponent => decimal.write_exponent(&mut out, precision),
            NumberFormat::General if decimal.fits_without_exponent(precision) => {
                decimal.write_fixed(&mut out, None);
            }
            NumberFormat::General => decimal.write_exponent(&mut out, None),
        }
        out
    }
}

/// Writes the shortest decimal that parses back to the same number. Only a number beyond the
/// range of arithmetic has an exponent. Infinities are `+Inf` and `-Inf`.
impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Repr::Small { mantissa, exponent: 0, precision: 64.. } = self.repr {
            return write!(f, "{mantissa}");
        }
        f.write_str(&self.format(NumberFormat::Fixed, None))
    }
}
impl fmt::Debug for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
