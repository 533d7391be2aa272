//! The grammar of JSON, with the error messages of Go's `encoding/json`. The caller builds the
//! values.

use super::{JsonError, MAX_DEPTH, Result, error};
use crate::quote::quoted_char;
use crate::stack::with_stack;
use std::borrow::Cow;

/// The kind of a JSON value, judged by its first byte.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Start {
    Null,
    Bool,
    Number,
    String,
    Array,
    Object,
}

/// A single-pass JSON reader.
pub struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    depth: usize,
    max_depth: usize,
}

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader::with_max_depth(bytes, MAX_DEPTH)
    }

    pub fn with_max_depth(bytes: &'a [u8], max_depth: usize) -> Reader<'a> {
        Reader { bytes, at: 0, depth: 0, max_depth }
    }

    /// The offset of the next byte. After a syntax error, that is the invalid byte or the end.
    pub fn position(&self) -> usize {
        self.at
    }

    /// Skips whitespace, and returns the next byte without consuming it.
    pub fn skip_whitespace(&mut self) -> Option<u8> {
        while matches!(self.bytes.get(self.at), Some(b' ' | b'\n' | b'\r' | b'\t')) {
            self.at += 1;
        }
        self.bytes.get(self.at).copied()
    }

    /// Returns an error that names the next character.
    fn unexpected<T>(&self, context: &str) -> Result<T> {
        let rest = &self.bytes[self.at.min(self.bytes.len())..];
        let Some(chunk) = rest.utf8_chunks().next() else {
            return error("unexpected EOF");
        };
        let c = chunk.valid().chars().next().unwrap_or(char::REPLACEMENT_CHARACTER);
        error(format!("invalid character {}{context}", quoted_char(c)))
    }

    /// Skips whitespace and peeks at the next byte. Fails with "EOF" at the end of the input.
    fn peek(&mut self) -> Result<u8> {
        self.skip_whitespace().ok_or_else(|| JsonError("EOF".into()))
    }

    /// Skips whitespace, and consumes the next byte if it is the expected one.
    fn eat(&mut self, expected: u8) -> Result<bool> {
        let is_next = self.peek()? == expected;
        if is_next {
            self.at += 1;
        }
        Ok(is_next)
    }

    pub fn start(&mut self) -> Result<Start> {
        Ok(match self.peek()? {
            b'n' => Start::Null,
            b't' | b'f' => Start::Bool,
            b'-' | b'0'..=b'9' => Start::Number,
            b'"' => Start::String,
            b'[' => Start::Array,
            b'{' => Start::Object,
            _ => return self.unexpected(" looking for beginning of value"),
        })
    }

    fn literal(&mut self, word: &str) -> Result<()> {
        for (i, expected) in word.bytes().enumerate() {
            match self.bytes.get(self.at) {
                Some(b) if *b == expected => self.at += 1,
                None => return error("unexpected EOF"),
                Some(_) => {
                    let expected = quoted_char(char::from(word.as_bytes()[i]));
                    return self.unexpected(&format!(" in literal {word} (expecting {expected})"));
                }
            }
        }
        Ok(())
    }
    pub fn null(&mut self) -> Result<()> {
        self.literal("null")
    }
    pub fn bool(&mut self) -> Result<bool> {
        match self.peek()? {
            b't' => self.literal("true").map(|()| true),
            _ => self.literal("false").map(|()| false),
        }
    }

    /// Reads a number and returns its text unchanged.
    pub fn number(&mut self) -> Result<&'a str> {
        let from = self.at;
        if self.bytes.get(self.at) == Some(&b'-') {
            self.at += 1;
        }
        match self.bytes.get(self.at) {
            Some(b'0') => self.at += 1,
            _ => self.digits(" in numeric literal")?,
        }
        if self.bytes.get(self.at) == Some(&b'.') {
            self.at += 1;
            self.digits(" after decimal point in numeric literal")?;
        }
        if matches!(self.bytes.get(self.at), Some(b'e' | b'E')) {
            self.at += 1;
            if matches!(self.bytes.get(self.at), Some(b'+' | b'-')) {
                self.at += 1;
            }
            self.digits(" in exponent of numeric literal")?;
        }
        std::str::from_utf8(&self.bytes[from..self.at]).map_err(|e| JsonError(e.to_string()))
    }
    fn digits(&mut self, context: &str) -> Result<()> {
        let from = self.at;
        while matches!(self.bytes.get(self.at), Some(b'0'..=b'9')) {
            self.at += 1;
        }
        if self.at > from { Ok(()) } else { self.unexpected(context) }
    }

    /// Reads a string from its opening quote. Invalid UTF-8 and unpaired surrogates become the
    /// replacement character.
    pub fn string(&mut self) -> Result<Cow<'a, str>> {
        self.at += 1;
        let mut out: Option<String> = None;
        loop {
            let from = self.at;
            while !matches!(self.bytes.get(self.at), None | Some(b'"' | b'\\' | 0..0x20)) {
                self.at += 1;
            }
            let piece = String::from_utf8_lossy(&self.bytes[from..self.at]);
            match self.bytes.get(self.at) {
                None => return error("unexpected EOF"),
                Some(b'"') => {
                    self.at += 1;
                    return Ok(match out {
                        None => piece,
                        Some(out) => Cow::Owned(out + &piece),
                    });
                }
                Some(b'\\') => {
                    self.at += 1;
                    let out = out.get_or_insert_default();
                    out.push_str(&piece);
                    out.push(self.escape()?);
                }
                Some(_) => return self.unexpected(" in string literal"),
            }
        }
    }
    fn escape(&mut self) -> Result<char> {
        let c = match self.bytes.get(self.at) {
            None => return error("unexpected EOF"),
            Some(b'"') => '"',
            Some(b'\\') => '\\',
            Some(b'/') => '/',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            Some(b'u') => {
                self.at += 1;
                return self.unicode_escape();
            }
            Some(_) => return self.unexpected(" in string escape code"),
        };
        self.at += 1;
        Ok(c)
    }
    fn unicode_escape(&mut self) -> Result<char> {
        let first = self.hex()?;
        if !(0xd800..0xdc00).contains(&first) {
            return Ok(char::from_u32(first).unwrap_or(char::REPLACEMENT_CHARACTER));
        }
        if !self.bytes[self.at..].starts_with(b"\\u") {
            return Ok(char::REPLACEMENT_CHARACTER);
        }
        let back = self.at;
        self.at += 2;
        let second = self.hex()?;
        if !(0xdc00..0xe000).contains(&second) {
            self.at = back;
            return Ok(char::REPLACEMENT_CHARACTER);
        }
        let code = 0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00);
        Ok(char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER))
    }
    fn hex(&mut self) -> Result<u32> {
        let mut value = 0;
        for _ in 0..4 {
            match self.bytes.get(self.at).map(|b| char::from(*b).to_digit(16)) {
                None => return error("unexpected EOF"),
                Some(None) => return self.unexpected(" in \\u hexadecimal character escape"),
                Some(Some(digit)) => value = value << 4 | digit,
            }
            self.at += 1;
        }
        Ok(value)
    }

    fn nested<E: From<JsonError>>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<(), E>,
    ) -> Result<(), E> {
        if self.depth >= self.max_depth {
            return Err(JsonError("exceeded max depth".into()).into());
        }
        self.depth += 1;
        let result = with_stack(|| read(self));
        self.depth -= 1;
        result
    }

    /// Reads the comma or closing bracket after an item, and returns whether it was a comma.
    fn has_more(&mut self, closing: u8, context: &str) -> Result<bool> {
        if self.eat(b',')? {
            Ok(true)
        } else if self.eat(closing)? {
            Ok(false)
        } else {
            self.unexpected(context)
        }
    }

    /// Reads an array, calling `item` to read each element.
    pub fn array<E: From<JsonError>>(
        &mut self,
        mut item: impl FnMut(&mut Self, usize) -> Result<(), E>,
    ) -> Result<(), E> {
        self.nested(|reader| {
            reader.at += 1;
            if reader.eat(b']')? {
                return Ok(());
            }
            for i in 0.. {
                item(reader, i)?;
                if !reader.has_more(b']', " after array element")? {
                    break;
                }
            }
            Ok(())
        })
    }

    /// Reads an object, calling `item` to read the value of each property.
    pub fn object<E: From<JsonError>>(
        &mut self,
        mut item: impl FnMut(&mut Self, Cow<'a, str>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.nested(|reader| {
            reader.at += 1;
            if reader.eat(b'}')? {
                return Ok(());
            }
            loop {
                let key = reader.key()?;
                item(reader, key)?;
                if !reader.has_more(b'}', " after object key:value pair")? {
                    return Ok(());
                }
            }
        })
    }

    /// Reads a property's name and the colon after it.
    fn key(&mut self) -> Result<Cow<'a, str>> {
        if self.peek()? != b'"' {
            return self.unexpected(" looking for beginning of object key string");
        }
        let key = self.string()?;
        if self.eat(b':')? { Ok(key) } else { self.unexpected(" after object key") }
    }

    /// Skips a value and returns its text.
    pub(super) fn skip(&mut self) -> Result<&'a [u8]> {
        let start = self.start()?;
        let from = self.at;
        match start {
            Start::Null => self.null()?,
            Start::Bool => self.bool().map(|_| ())?,
            Start::Number => self.number().map(|_| ())?,
            Start::String => self.string().map(|_| ())?,
            Start::Array => self.array(|reader, _| reader.skip().map(|_| ()))?,
            Start::Object => self.object(|reader, _| reader.skip().map(|_| ()))?,
        }
        Ok(&self.bytes[from..self.at])
    }

    /// Fails with `message` unless only whitespace remains.
    pub(super) fn end(&mut self, message: &str) -> Result<()> {
        if self.skip_whitespace().is_none() { Ok(()) } else { error(message) }
    }
}
