//! Arbitrary-precision numbers that behave like Terraform's.

mod arithmetic;
mod oversized;
mod parse;
mod print;

pub use print::NumberFormat;

use dashu_int::ops::BitTest;
use dashu_int::{IBig, Sign, UBig};
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A binary floating-point number that carries its own precision.
///
/// Literals have 512 bits, integers computed by functions 64, and floats 53. An operation rounds to
/// nearest even at the larger precision of its operands. Equality, order and hash depend only on
/// the value: `-0` equals `0`, and the precision is ignored.
#[derive(Clone)]
pub struct Number {
    repr: Repr,
}

/// `mantissa * 2^exponent`. The mantissa is always odd.
#[derive(Clone)]
enum Repr {
    Zero { negative: bool, precision: u32 },
    Small { mantissa: i64, exponent: i32, precision: u32 },
    Big(Arc<Big>),
    Infinite { negative: bool, precision: u32 },
}

struct Big {
    negative: bool,
    mantissa: UBig,
    exponent: i32,
    precision: u32,
}

/// A finite, nonzero number as its sign and `mantissa * 2^exponent`. The mantissa may be even.
#[derive(Clone)]
struct Parts {
    negative: bool,
    mantissa: UBig,
    exponent: i64,
}

/// Magnitudes from 2^LIMIT up become infinite, and those below 2^-LIMIT become zero, so that a
/// short text such as `1e1000000000` cannot produce megabytes of digits. The range is wide enough
/// for [`Number::MOST_DIGITS`].
const LIMIT: i64 = 1 << 16;

const INTEGER_PRECISION: u32 = 64;
const FLOAT_PRECISION: u32 = 53;

impl Parts {
    /// The position above the highest set bit: 2^(top-1) <= magnitude < 2^top.
    fn top(&self) -> i64 {
        self.exponent + self.mantissa.bit_len() as i64
    }

    /// Rounds to nearest even. `sticky` means that nonzero low bits were already dropped from the
    /// mantissa.
    fn round(mut self, precision: u32, sticky: bool) -> Parts {
        let bits = self.mantissa.bit_len();
        let keep = precision as usize;
        if bits <= keep {
            return self;
        }
        let drop = bits - keep;
        let half = self.mantissa.bit(drop - 1);
        let below = sticky || self.mantissa.trailing_zeros().is_some_and(|z| z < drop - 1);
        let mut kept = &self.mantissa >> drop;
        if half && (below || kept.bit(0)) {
            kept += UBig::ONE;
        }
        self.mantissa = kept;
        self.exponent += drop as i64;
        self
    }
}

impl Number {
    /// A number with up to this many digits before and after the point is always in range.
    pub const MOST_DIGITS: usize = 19_000;

    /// Zero, at the precision of integers.
    pub const ZERO: Number =
        Number { repr: Repr::Zero { negative: false, precision: INTEGER_PRECISION } };

    /// Positive or negative infinity.
    pub const fn infinity(negative: bool) -> Number {
        Number { repr: Repr::Infinite { negative, precision: FLOAT_PRECISION } }
    }

    const fn zero(negative: bool, precision: u32) -> Number {
        Number { repr: Repr::Zero { negative, precision } }
    }

    /// Builds a number without rounding. The mantissa must already fit the precision.
    fn exact(parts: Parts, precision: u32) -> Number {
        Number::within(LIMIT, parts, precision)
    }

    /// Like [`Number::exact`], with `limit` in place of [`LIMIT`].
    fn within(limit: i64, parts: Parts, precision: u32) -> Number {
        let Parts { negative, mantissa, exponent } = parts;
        let Some(zeros) = mantissa.trailing_zeros() else {
            return Number::zero(negative, precision);
        };
        let top = exponent + mantissa.bit_len() as i64;
        if top > limit {
            return Number { repr: Repr::Infinite { negative, precision } };
        }
        let exponent = exponent + zeros as i64;
        if top < -limit || exponent < i64::from(i32::MIN) {
            return Number::zero(negative, precision);
        }
        let exponent = exponent as i32;
        let mantissa = if zeros == 0 { mantissa } else { mantissa >> zeros };
        let repr = match i64::try_from(&mantissa) {
            Ok(m) => Repr::Small { mantissa: if negative { -m } else { m }, exponent, precision },
            Err(_) => Repr::Big(Arc::new(Big { negative, mantissa, exponent, precision })),
        };
        Number { repr }
    }

    fn rounded(parts: Parts, precision: u32, sticky: bool) -> Number {
        Number::exact(parts.round(precision, sticky), precision)
    }

    /// Builds a number from an `i64` mantissa, which must already fit the precision.
    fn small(mantissa: i64, exponent: i32, precision: u32) -> Number {
        if mantissa == 0 {
            return Number::zero(false, precision);
        }
        let zeros = mantissa.trailing_zeros();
        Number {
            repr: Repr::Small {
                mantissa: mantissa >> zeros,
                exponent: exponent + zeros as i32,
                precision,
            },
        }
    }

    /// Sign, mantissa and exponent; `None` for zero and the infinities.
    fn parts(&self) -> Option<Parts> {
        match &self.repr {
            Repr::Small { mantissa, exponent, .. } => Some(Parts {
                negative: *mantissa < 0,
                mantissa: UBig::from(mantissa.unsigned_abs()),
                exponent: i64::from(*exponent),
            }),
            Repr::Big(b) => Some(Parts {
                negative: b.negative,
                mantissa: b.mantissa.clone(),
                exponent: i64::from(b.exponent),
            }),
            Repr::Zero { .. } | Repr::Infinite { .. } => None,
        }
    }

    /// Bits of precision.
    pub fn precision(&self) -> u32 {
        match &self.repr {
            Repr::Zero { precision, .. }
            | Repr::Small { precision, .. }
            | Repr::Infinite { precision, .. } => *precision,
            Repr::Big(b) => b.precision,
        }
    }

    /// Converts a float, with 53 bits of precision. Returns `None` for NaN; infinities are kept.
    pub fn from_f64(f: f64) -> Option<Number> {
        if f.is_nan() {
            return None;
        }
        let negative = f.is_sign_negative();
        if f.is_infinite() {
            return Some(Number::infinity(negative));
        }
        if f == 0.0 {
            return Some(Number::zero(negative, FLOAT_PRECISION));
        }
        let bits = f.to_bits();
        let fraction = (bits & ((1 << 52) - 1)) as i64;
        let (mantissa, exponent) = match ((bits >> 52) & 0x7ff) as i32 {
            0 => (fraction, -1074),
            e => (fraction | (1 << 52), e - 1075),
        };
        let mantissa = if negative { -mantissa } else { mantissa };
        Some(Number::small(mantissa, exponent, FLOAT_PRECISION))
    }

    /// Returns the nearest float, or an infinity if the number is out of range.
    pub fn to_f64(&self) -> f64 {
        let signed = |negative: bool, f: f64| if negative { -f } else { f };
        match &self.repr {
            Repr::Zero { negative, .. } => return signed(*negative, 0.0),
            Repr::Infinite { negative, .. } => return signed(*negative, f64::INFINITY),
            Repr::Small { mantissa, exponent: 0, .. } => return *mantissa as f64,
            Repr::Small { .. } | Repr::Big(_) => {}
        }
        let Some(parts) = self.parts() else { return 0.0 };
        let negative = parts.negative;
        let top = parts.top();
        // Subnormal floats have fewer bits.
        let bits = (top + 1074).min(i64::from(FLOAT_PRECISION));
        if top > 1024 {
            return signed(negative, f64::INFINITY);
        }
        if bits < 0 {
            return signed(negative, 0.0);
        }
        if bits == 0 {
            // The magnitude is between half the smallest float and that float. A tie rounds to
            // zero, which is even.
            let half = parts.mantissa.trailing_zeros() == Some(parts.mantissa.bit_len() - 1);
            return signed(negative, if half { 0.0 } else { f64::from_bits(1) });
        }
        let rounded = parts.round(bits as u32, false);
        let mut mantissa = rounded.mantissa;
        let mut exponent = rounded.exponent;
        // Align the mantissa with the float's lowest bit.
        let lowest = (mantissa.bit_len() as i64 + exponent - 53).max(-1074);
        if exponent > lowest {
            mantissa <<= (exponent - lowest) as usize;
        } else {
            mantissa >>= (lowest - exponent) as usize;
        }
        exponent = lowest;
        let m = u64::try_from(&mantissa).unwrap_or(u64::MAX);
        if m >> 52 == 0 {
            return signed(negative, f64::from_bits(m));
        }
        let biased = (exponent + 1075) as u64;
        if biased >= 0x7ff {
            return signed(negative, f64::INFINITY);
        }
        signed(negative, f64::from_bits((biased << 52) | (m & ((1 << 52) - 1))))
    }

    /// Converts to a float, if that loses nothing.
    pub fn to_f64_exact(&self) -> Option<f64> {
        let f = self.to_f64();
        Number::from_f64(f).filter(|back| back == self).map(|_| f)
    }

    /// Converts to `i64`, if the number is an integer in range.
    pub fn to_i64(&self) -> Option<i64> {
        match &self.repr {
            Repr::Zero { .. } => Some(0),
            Repr::Small { mantissa, exponent, .. } => {
                let shift = u32::try_from(*exponent).ok().filter(|s| *s < 64)?;
                i64::try_from(i128::from(*mantissa) << shift).ok()
            }
            Repr::Big(_) | Repr::Infinite { .. } => None,
        }
    }

    /// Converts to `u64`, if the number is an integer in range.
    pub fn to_u64(&self) -> Option<u64> {
        match self.to_i64() {
            Some(i) => u64::try_from(i).ok(),
            None => self.to_integer().and_then(|i| u64::try_from(i).ok()),
        }
    }

    /// Estimates the number of decimal places between the first digit and the point. An oversized
    /// number exceeds every limit on the size of a written value.
    pub(crate) fn places(&self) -> usize {
        if self.is_oversized() {
            return usize::MAX;
        }
        let top = match &self.repr {
            Repr::Zero { .. } | Repr::Infinite { .. } => 0,
            Repr::Small { exponent, .. } => i64::from(*exponent),
            Repr::Big(big) => i64::from(big.exponent) + big.mantissa.bit_len() as i64,
        };
        top.unsigned_abs() as usize / 3
    }

    /// Converts to a big integer, if the number is an integer in the range of arithmetic.
    pub fn to_integer(&self) -> Option<IBig> {
        if !self.is_integer() || self.is_oversized() {
            return None;
        }
        Some(self.truncated_integer())
    }

    /// Converts a big integer exactly, with at least 64 bits of precision.
    pub fn from_integer(i: IBig) -> Number {
        let (sign, mantissa) = i.into_parts();
        let precision =
            (mantissa.bit_len() as u64).clamp(u64::from(INTEGER_PRECISION), u64::from(u32::MAX));
        if mantissa.is_zero() {
            return Number::zero(false, precision as u32);
        }
        let parts = Parts { negative: sign == Sign::Negative, mantissa, exponent: 0 };
        Number::rounded(parts, precision as u32, false)
    }

    /// The integer part, or zero for an infinity.
    fn truncated_integer(&self) -> IBig {
        let Some(parts) = self.parts() else { return IBig::ZERO };
        let magnitude = match parts.exponent {
            e if e >= 0 => parts.mantissa << e as usize,
            e => parts.mantissa >> e.unsigned_abs() as usize,
        };
        IBig::from_parts(if parts.negative { Sign::Negative } else { Sign::Positive }, magnitude)
    }

    /// Whether the number is an integer. Infinities are not.
    pub fn is_integer(&self) -> bool {
        match &self.repr {
            Repr::Zero { .. } => true,
            Repr::Small { exponent, .. } => *exponent >= 0,
            Repr::Big(b) => b.exponent >= 0,
            Repr::Infinite { .. } => false,
        }
    }

    /// Whether it is one of the infinities.
    pub fn is_infinite(&self) -> bool {
        matches!(self.repr, Repr::Infinite { .. })
    }

    /// Whether it is zero, of either sign.
    pub fn is_zero(&self) -> bool {
        matches!(self.repr, Repr::Zero { .. })
    }

    /// Whether it is below zero.
    pub fn is_negative(&self) -> bool {
        match &self.repr {
            Repr::Zero { .. } => false,
            Repr::Small { mantissa, .. } => *mantissa < 0,
            Repr::Big(b) => b.negative,
            Repr::Infinite { negative, .. } => *negative,
        }
    }

    /// Compares numbers as `Value` does. As in Terraform, fractions that print with the same digits
    /// are equal. A result therefore still equals itself after a round trip through a provider or
    /// the stored state, which changes its precision.
    pub(crate) fn cmp_as_written(&self, other: &Number) -> Ordering {
        if self == other && self.precision() == other.precision() {
            Ordering::Equal
        } else {
            self.as_written().cmp(&other.as_written())
        }
    }

    /// The number as it reads back after being sent to a provider and stored.
    pub(crate) fn as_written(&self) -> Number {
        if self.is_integer() || self.is_infinite() {
            return self.clone();
        }
        let sent = self.to_f64_exact().and_then(Number::from_f64).unwrap_or_else(|| self.clone());
        if sent.precision() > INTEGER_PRECISION {
            sent
        } else {
            Number::parse(&sent.to_string()).unwrap_or(sent)
        }
    }

    fn signum(&self) -> i8 {
        if self.is_zero() {
            0
        } else if self.is_negative() {
            -1
        } else {
            1
        }
    }
}

impl From<i64> for Number {
    fn from(n: i64) -> Number {
        Number::small(n, 0, INTEGER_PRECISION)
    }
}
impl From<u64> for Number {
    fn from(n: u64) -> Number {
        match i64::try_from(n) {
            Ok(i) => i.into(),
            Err(_) => Number::from_integer(IBig::from(n)),
        }
    }
}
impl From<usize> for Number {
    fn from(n: usize) -> Number {
        Number::from(n as u64)
    }
}
impl From<IBig> for Number {
    fn from(n: IBig) -> Number {
        Number::from_integer(n)
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Number) -> bool {
        // Mantissas are always odd, so equal numbers have equal parts.
        match (&self.repr, &other.repr) {
            (Repr::Zero { .. }, Repr::Zero { .. }) => true,
            (
                Repr::Small { mantissa: a, exponent: ea, .. },
                Repr::Small { mantissa: b, exponent: eb, .. },
            ) => a == b && ea == eb,
            (Repr::Big(a), Repr::Big(b)) => {
                a.negative == b.negative && a.exponent == b.exponent && a.mantissa == b.mantissa
            }
            (Repr::Infinite { negative: a, .. }, Repr::Infinite { negative: b, .. }) => a == b,
            _ => false,
        }
    }
}
impl Eq for Number {}

impl Hash for Number {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match &self.repr {
            Repr::Zero { .. } => 0u8.hash(state),
            Repr::Small { mantissa, exponent, .. } => (1u8, mantissa, exponent).hash(state),
            Repr::Big(b) => (2u8, b.negative, &b.mantissa, b.exponent).hash(state),
            Repr::Infinite { negative, .. } => (3u8, negative).hash(state),
        }
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Number) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Number {
    fn cmp(&self, other: &Number) -> Ordering {
        if let (
            Repr::Small { mantissa: a, exponent: ea, .. },
            Repr::Small { mantissa: b, exponent: eb, .. },
        ) = (&self.repr, &other.repr)
            && ea == eb
        {
            return a.cmp(b);
        }
        let sign = self.signum();
        let by_sign = sign.cmp(&other.signum());
        if by_sign.is_ne() || sign == 0 {
            return by_sign;
        }
        let magnitude = match (self.parts(), other.parts()) {
            (None, None) => Ordering::Equal,
            (None, Some(_)) => Ordering::Greater,
            (Some(_), None) => Ordering::Less,
            (Some(a), Some(b)) => a.top().cmp(&b.top()).then_with(|| {
                let low = a.exponent.min(b.exponent);
                let aligned = |p: Parts| p.mantissa << (p.exponent - low) as usize;
                aligned(a).cmp(&aligned(b))
            }),
        };
        if sign < 0 { magnitude.reverse() } else { magnitude }
    }
}
