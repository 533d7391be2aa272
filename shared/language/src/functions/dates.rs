//! Date and time functions. Timestamps are RFC 3339 strings.

use super::FunctionContext;
use super::arguments::text;
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use std::fmt;
use values::quote::quoted;
use values::{Type, Value};

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "formatdate",
        "Formats a timestamp.",
        &[Parameter::string("format"), Parameter::string("time")],
        ParameterType::String,
        formatdate,
    ),
    Function::new(
        "plantimestamp",
        "When the plan was made, in UTC.",
        &[],
        ParameterType::String,
        |context, _, ty| {
            Ok(match context.plan_timestamp {
                Some(time) => Value::string(Time::utc(time.as_second()).to_string()),
                None => Value::unknown(ty.clone()),
            })
        },
    )
    .maybe_null(),
    Function::new(
        "timeadd",
        "Adds a duration to a timestamp.",
        &[Parameter::string("timestamp"), Parameter::string("duration")],
        ParameterType::String,
        timeadd,
    ),
    Function::new(
        "timecmp",
        "Compares two timestamps: -1 if the first is earlier, 0 if they are equal, or 1.",
        &[Parameter::string("timestamp_a"), Parameter::string("timestamp_b")],
        ParameterType::Number,
        timecmp,
    ),
    Function::new(
        "timestamp",
        "The current time, in UTC.",
        &[],
        ParameterType::String,
        |context, _, _| Ok(Value::string(Time::utc(context.now.as_second()).to_string())),
    )
    .unpredictable(),
];

const NANOSECONDS: i128 = 1_000_000_000;

/// A point in time and the offset that it is written with.
#[derive(Clone, Copy)]
struct Time {
    /// Nanoseconds since 1970 in UTC.
    instant: i128,
    /// Seconds east of UTC.
    offset: i64,
}

/// The calendar date and clock time in a timestamp's own offset.
struct Civil {
    year: i64,
    month: usize,
    day: i64,
    hour: i64,
    minute: i64,
    second: i64,
    /// Days since Sunday.
    weekday: usize,
}

impl Time {
    fn utc(seconds: i64) -> Time {
        Time { instant: i128::from(seconds) * NANOSECONDS, offset: 0 }
    }
    fn civil(self) -> Civil {
        let seconds = (self.instant.div_euclid(NANOSECONDS)) as i64 + self.offset;
        let days = seconds.div_euclid(86_400);
        let second = seconds.rem_euclid(86_400);
        // The calculation uses eras of 400 years that start on 1 March.
        let shifted = days + 719_468;
        let era = shifted.div_euclid(146_097);
        let day_of_era = shifted.rem_euclid(146_097);
        let year_of_era =
            (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
        let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
        let from_march = (5 * day_of_year + 2) / 153;
        let month = if from_march < 10 { from_march + 3 } else { from_march - 9 };
        Civil {
            year: year_of_era + era * 400 + i64::from(month <= 2),
            month: month as usize,
            day: day_of_year - (153 * from_march + 2) / 5 + 1,
            hour: second / 3600,
            minute: second / 60 % 60,
            second: second % 60,
            weekday: (days + 4).rem_euclid(7) as usize,
        }
    }
    /// Formats the offset as `+hhmm`, with `separator` between hours and minutes.
    fn offset(self, separator: &str) -> String {
        let minutes = self.offset.abs() / 60;
        let sign = if self.offset < 0 { '-' } else { '+' };
        format!("{sign}{:02}{separator}{:02}", minutes / 60, minutes % 60)
    }
    fn offset_or_z(self) -> String {
        if self.offset == 0 { "Z".into() } else { self.offset(":") }
    }
}

/// Formats the time as RFC 3339, without fractions of a second.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Civil { year, month, day, hour, minute, second, .. } = self.civil();
        let zone = self.offset_or_z();
        let sign = if year < 0 { "-" } else { "" };
        let year = year.abs();
        write!(f, "{sign}{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}{zone}")
    }
}

fn days_before(year: i64, month: i64, day: i64) -> i64 {
    let year = if month <= 2 { year - 1 } else { year };
    let era = year.div_euclid(400);
    let year_of_era = year.rem_euclid(400);
    let from_march = (month + 9) % 12;
    let day_of_year = (153 * from_march + 2) / 5 + day - 1;
    era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year - 719_468
}

fn days_in(year: i64, month: i64) -> i64 {
    match month {
        2 if year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

fn invalid(message: &str) -> Failure {
    Failure::other(format!("not a valid RFC3339 timestamp: {message}"))
}

/// The part of a timestamp that has not been parsed yet.
struct Rest<'t>(&'t str);

impl Rest<'_> {
    /// The error for an invalid `part` at the current position.
    fn refuse(&self, part: &str) -> Failure {
        match (part, self.0) {
            (part, "") => invalid(&format!("end of string before {part}")),
            ("hour", rest) if rest.contains(':') => {
                invalid("hour must be between 0 and 23 inclusive")
            }
            ("hour" | "minute", rest) if rest.len() != 2 => {
                invalid(&format!("{part} must have exactly two digits"))
            }
            (part, rest) => invalid(&format!("cannot use {} as {part}", quoted(rest))),
        }
    }
    fn digits(&self, count: usize) -> Option<i64> {
        let digits = self.0.get(..count)?;
        if digits.bytes().all(|b| b.is_ascii_digit()) { digits.parse().ok() } else { None }
    }
    /// Parses a two-digit number. As in Terraform, the error for one that is out of range describes
    /// the text after it.
    fn two_digits(&mut self, part: &str, least: i64, most: i64) -> Result<i64, Failure> {
        let number = self.digits(2).ok_or_else(|| self.refuse(part))?;
        self.0 = self.0.get(2..).unwrap_or_default();
        if (least..=most).contains(&number) { Ok(number) } else { Err(self.refuse(part)) }
    }
    fn literal(&mut self, literal: &str) -> Result<(), Failure> {
        match self.0.strip_prefix(literal) {
            Some(rest) => {
                self.0 = rest;
                Ok(())
            }
            None if literal == "T" => Err(invalid("missing required time introducer 'T'")),
            None if self.0.is_empty() => {
                Err(invalid(&format!("end of string where {} is expected", quoted(literal))))
            }
            None => Err(invalid(&format!(
                "found {} where {} is expected",
                quoted(self.0),
                quoted(literal)
            ))),
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Syntax {
    Strict,
    /// Also allows a one-digit hour, a decimal comma, and 24 hours or 60 minutes in the offset.
    Lenient,
}

fn parse(text: &str, syntax: Syntax) -> Result<Time, Failure> {
    let mut rest = Rest(text);
    let year = rest.digits(4).ok_or_else(|| rest.refuse("year"))?;
    rest.0 = rest.0.get(4..).unwrap_or_default();
    rest.literal("-")?;
    let month = rest.two_digits("month", 1, 12)?;
    rest.literal("-")?;
    let day = rest.two_digits("day of month", 0, 99)?;
    rest.literal("T")?;
    // Terraform reports a one-digit hour only if the rest of the timestamp is valid.
    let short_hour = if rest.digits(2).is_none() { rest.digits(1) } else { None };
    let hour = match short_hour {
        Some(hour) => {
            rest.0 = rest.0.get(1..).unwrap_or_default();
            hour
        }
        None => rest.two_digits("hour", 0, 23)?,
    };
    rest.literal(":")?;
    let minute = rest.two_digits("minute", 0, 59)?;
    rest.literal(":")?;
    let second = rest.two_digits("second", 0, 59)?;
    let mut nanosecond = 0i128;
    let comma = rest.0.starts_with(',');
    let fraction = rest.0.strip_prefix(['.', ',']).map(|f| {
        let end = f.find(|c: char| !c.is_ascii_digit()).unwrap_or(f.len());
        f.split_at(end)
    });
    if let Some((digits, after)) = fraction.filter(|(digits, _)| !digits.is_empty()) {
        let digits = digits.get(..9.min(digits.len())).unwrap_or_default();
        nanosecond = format!("{digits:0<9}").parse().unwrap_or(0);
        rest.0 = after;
    }
    let zone = rest.0;
    let offset = match zone.strip_prefix('Z') {
        Some(after) => {
            rest.0 = after;
            0
        }
        None => {
            let sign = match zone.bytes().next() {
                Some(b'+') => 1,
                Some(b'-') => -1,
                _ => return Err(rest.refuse("UTC offset")),
            };
            let part = |from: usize| Rest(zone.get(from..).unwrap_or_default()).digits(2);
            let (Some(hours), Some(":"), Some(minutes)) = (part(1), zone.get(3..4), part(4)) else {
                return Err(rest.refuse("UTC offset"));
            };
            rest.0 = zone.get(6..).unwrap_or_default();
            if hours > 24 || minutes > 60 {
                return Err(rest.refuse("UTC offset"));
            }
            if syntax == Syntax::Strict && rest.0.is_empty() && (hours == 24 || minutes == 60) {
                return Err(Rest(zone).refuse("UTC offset"));
            }
            sign * (hours * 60 + minutes) * 60
        }
    };
    if !rest.0.is_empty() {
        return Err(rest.refuse("timestamp segment"));
    }
    if day < 1 || day > days_in(year, month) {
        return Err(invalid("day out of range"));
    }
    if syntax == Syntax::Strict && short_hour.is_some() {
        return Err(invalid("hour must have exactly two digits"));
    }
    if syntax == Syntax::Strict && comma {
        return Err(Rest(",").refuse("timestamp segment"));
    }
    let local = days_before(year, month, day) * 86_400 + hour * 3600 + minute * 60 + second;
    Ok(Time { instant: i128::from(local - offset) * NANOSECONDS + nanosecond, offset })
}

fn timeadd(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let time = parse(text(a, 0), Syntax::Strict)?;
    let duration = parse_duration(text(a, 1))?;
    Ok(Value::string(Time { instant: time.instant + duration, ..time }.to_string()))
}

fn timecmp(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let first = parse(text(a, 0), Syntax::Lenient).map_err(|e| e.at(0))?;
    let second = parse(text(a, 1), Syntax::Lenient).map_err(|e| e.at(1))?;
    Ok(Value::number(first.instant.cmp(&second.instant) as i64))
}

/// Parses a duration such as `1h30m` into nanoseconds.
fn parse_duration(text: &str) -> Result<i128, Failure> {
    const MAX_NANOSECONDS: i128 = 1 << 63;
    let invalid = || Failure::other(format!("time: invalid duration {}", quoted(text)));
    let (negative, mut rest) = match text.strip_prefix(['-', '+']) {
        Some(rest) => (text.starts_with('-'), rest),
        None => (false, text),
    };
    if rest == "0" {
        return Ok(0);
    }
    if rest.is_empty() {
        return Err(invalid());
    }
    let mut total = 0i128;
    while !rest.is_empty() {
        let (whole, after) = split_digits(rest);
        let (fraction, after) = match after.strip_prefix('.') {
            Some(after) => split_digits(after),
            None => ("", after),
        };
        if whole.is_empty() && fraction.is_empty() {
            return Err(invalid());
        }
        let next_number = after.find(|c: char| c == '.' || c.is_ascii_digit());
        let (unit_name, after) = after.split_at(next_number.unwrap_or(after.len()));
        let unit: i128 = match unit_name {
            "" => {
                let message = format!("time: missing unit in duration {}", quoted(text));
                return Err(Failure::other(message));
            }
            "ns" => 1,
            "us" | "µs" | "μs" => 1_000,
            "ms" => 1_000_000,
            "s" => NANOSECONDS,
            "m" => 60 * NANOSECONDS,
            "h" => 3600 * NANOSECONDS,
            unknown => {
                let unknown = quoted(unknown);
                let text = quoted(text);
                let message = format!("time: unknown unit {unknown} in duration {text}");
                return Err(Failure::other(message));
            }
        };
        let whole: i128 =
            if whole.is_empty() { 0 } else { whole.parse().map_err(|_| invalid())? };
        if whole > MAX_NANOSECONDS {
            return Err(invalid());
        }
        // The order of these operations is Go's, because it decides how the result is rounded.
        let fraction = fraction.get(..18).unwrap_or(fraction);
        let scale = 10u64.pow(fraction.len() as u32) as f64;
        let part = fraction.parse().unwrap_or(0.0) * (unit as f64 / scale);
        total += whole * unit + part as i128;
        if total > MAX_NANOSECONDS {
            return Err(invalid());
        }
        rest = after;
    }
    match (negative, total) {
        (true, total) => Ok(-total),
        (false, MAX_NANOSECONDS) => Err(invalid()),
        (false, total) => Ok(total),
    }
}

/// Splits a text after its leading digits.
fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()))
}

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const DAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

fn formatdate(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let time = parse(text(a, 1), Syntax::Strict).map_err(|e| e.at(1))?;
    let civil = time.civil();
    let mut out = String::new();
    let mut rest = text(a, 0);
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '\'' => {
                quoted_length(rest).ok_or_else(|| Failure::argument(0, "unterminated literal '"))?
            }
            c if c.is_ascii_alphabetic() => rest.find(|d| d != c).unwrap_or(rest.len()),
            _ => rest.find(|c: char| c == '\'' || c.is_ascii_alphabetic()).unwrap_or(rest.len()),
        };
        let (token, after) = rest.split_at(length);
        rest = after;
        match first {
            '\'' if token == "''" => out.push('\''),
            '\'' => {
                let inside = token.get(1..token.len() - 1).unwrap_or_default();
                out.push_str(&inside.replace("''", "'"));
            }
            c if c.is_ascii_alphabetic() => {
                let shown = date_verb(token, c, time, &civil).map_err(|reason| {
                    let verb = quoted(token);
                    Failure::argument(0, format!("invalid date format verb {verb}{reason}"))
                })?;
                out.push_str(&shown);
            }
            _ => out.push_str(token),
        }
    }
    Ok(Value::string(out))
}

/// The length of the quoted literal at the start of `text`, or `None` if it is unterminated. `''`
/// is an escaped quote.
fn quoted_length(text: &str) -> Option<usize> {
    if text.starts_with("''") {
        return Some(2);
    }
    let bytes = text.as_bytes();
    let mut at = 1;
    loop {
        at += bytes.get(at..)?.iter().position(|b| *b == b'\'')?;
        if bytes.get(at + 1) != Some(&b'\'') {
            return Some(at + 1);
        }
        at += 2;
        // In Terraform, an escaped quote at the end of the format also closes the literal.
        if at == text.len() {
            return Some(at);
        }
    }
}

fn date_verb(token: &str, verb: char, time: Time, civil: &Civil) -> Result<String, String> {
    let plain_or_padded = |number: i64, name: &str| match token.len() {
        1 => Ok(number.to_string()),
        2 => Ok(format!("{number:02}")),
        _ => Err(format!(": {name} must either be \"{verb}\" or \"{verb}{verb}\"")),
    };
    let month = MONTHS.get(civil.month - 1).copied().unwrap_or_default();
    let weekday = DAYS.get(civil.weekday).copied().unwrap_or_default();
    match (verb, token.len()) {
        ('Y', 2) => Ok(format!("{:02}", civil.year % 100)),
        ('Y', 4) => Ok(format!("{:04}", civil.year)),
        ('Y', _) => Err(": year must either be \"YY\" or \"YYYY\"".into()),
        ('M', 1) => Ok(civil.month.to_string()),
        ('M', 2) => Ok(format!("{:02}", civil.month)),
        ('M', 3) => Ok(month.chars().take(3).collect()),
        ('M', 4) => Ok(month.to_owned()),
        ('M', _) => Err(": month must be \"M\", \"MM\", \"MMM\", or \"MMMM\"".into()),
        ('D', _) => plain_or_padded(civil.day, "day of month"),
        ('E', 3) => Ok(weekday.chars().take(3).collect()),
        ('E', 4) => Ok(weekday.to_owned()),
        ('E', _) => Err(": day of week must either be \"EEE\" or \"EEEE\"".into()),
        ('h', _) => plain_or_padded(civil.hour, "24-hour"),
        ('H', _) => plain_or_padded((civil.hour + 11) % 12 + 1, "12-hour"),
        ('A', 2) => Ok(if civil.hour < 12 { "AM" } else { "PM" }.into()),
        ('a', 2) => Ok(if civil.hour < 12 { "am" } else { "pm" }.into()),
        ('A' | 'a', _) => Err(format!(": must be \"{verb}{verb}\"")),
        ('m', _) => plain_or_padded(civil.minute, "minute"),
        ('s', _) => plain_or_padded(civil.second, "second"),
        ('Z', 1) => Ok(time.offset_or_z()),
        ('Z', 3) if time.offset == 0 => Ok("UTC".into()),
        ('Z', 3 | 4) => Ok(time.offset("")),
        ('Z', 5) => Ok(time.offset(":")),
        ('Z', _) => Err(": timezone must be Z, ZZZZ, or ZZZZZ".into()),
        _ => Err(String::new()),
    }
}

/// Normalizes an RFC 3339 timestamp, dropping fractions of a second. Returns `None` if it is
/// invalid.
pub(super) fn normal(text: &str) -> Option<String> {
    Some(parse(text, Syntax::Lenient).ok()?.to_string())
}
