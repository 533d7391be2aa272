//! Parses HCL 1 and its JSON form, in which the CLI configuration is written.
//!
//! It has no expressions, line breaks are not significant, and a block is a value:
//! `a "b" { c = 1 }` is `a = { b = { c = 1 } }`. Errors never quote a value, because it may be a
//! token.

/// How deeply values may be nested.
const DEPTH: usize = 32;

/// A parse error and its line number, starting at 1.
pub(super) struct ParseError {
    pub(super) line: u32,
    pub(super) detail: String,
}

/// A named value. The elements of a list have the list's name.
pub(super) struct Item {
    pub(super) name: String,
    line: u32,
    value: Value,
}

enum Value {
    String(String),
    /// A number, a bool or null.
    Word(String),
    List(Vec<Item>),
    /// The members in file order. A name may occur more than once.
    Object(Vec<Item>),
}

impl Item {
    /// Creates an error that points to this item's line.
    pub(super) fn error_here(&self, detail: impl ToString) -> ParseError {
        ParseError { line: self.line, detail: detail.to_string() }
    }

    fn must_be(&self, expectation: &str) -> ParseError {
        self.error_here(format!("{} must be {expectation}", self.name))
    }

    pub(super) fn string(&self) -> Result<&str, ParseError> {
        match &self.value {
            Value::String(text) => Ok(text),
            _ => Err(self.must_be("a string")),
        }
    }

    pub(super) fn bool(&self) -> Result<bool, ParseError> {
        let parsed = match &self.value {
            Value::Word(text) | Value::String(text) => text.parse().ok(),
            _ => None,
        };
        parsed.ok_or_else(|| self.must_be("a bool"))
    }

    pub(super) fn strings(&self) -> Result<Vec<&str>, ParseError> {
        let strings = match &self.value {
            Value::List(items) => items.iter().map(|item| item.string().ok()).collect(),
            _ => None,
        };
        strings.ok_or_else(|| self.must_be("a list of strings"))
    }

    /// The blocks that this item represents. JSON puts several blocks of one name in a list.
    pub(super) fn blocks(&self) -> &[Item] {
        match &self.value {
            Value::List(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    /// The members of all its blocks.
    pub(super) fn members(&self) -> Result<Vec<&Item>, ParseError> {
        let mut all = Vec::new();
        for block in self.blocks() {
            let Value::Object(members) = &block.value else { return Err(self.must_be("a block")) };
            all.extend(members);
        }
        Ok(all)
    }

    /// The last member with this name.
    pub(super) fn member(&self, name: &str) -> Result<Option<&Item>, ParseError> {
        Ok(self.members()?.into_iter().rfind(|member| member.name == name))
    }
}

/// Parses a file into its top-level items.
pub(super) fn parse(text: &str) -> Result<Vec<Item>, ParseError> {
    let mut reader = Reader { rest: text, line: 1 };
    let is_json = reader.take('{');
    let items = reader.members(0)?;
    if is_json {
        reader.expect('}')?;
    }
    match reader.peek() {
        None => Ok(items),
        Some(_) => Err(reader.expected("the end of the file")),
    }
}

struct Reader<'t> {
    rest: &'t str,
    line: u32,
}

impl<'t> Reader<'t> {
    fn expected(&self, expectation: &str) -> ParseError {
        ParseError { line: self.line, detail: format!("expected {expectation}") }
    }

    fn advance(&mut self, bytes: usize) -> &'t str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.line = taken.matches('\n').fold(self.line, |line, _| line.saturating_add(1));
        self.rest = rest;
        taken
    }

    fn advance_while(&mut self, holds: impl Fn(char) -> bool) -> &'t str {
        self.advance(self.rest.find(|c| !holds(c)).unwrap_or(self.rest.len()))
    }

    /// The next character after spaces and comments.
    fn peek(&mut self) -> Option<char> {
        loop {
            self.advance_while(char::is_whitespace);
            if self.rest.starts_with('#') || self.rest.starts_with("//") {
                self.advance_while(|c| c != '\n');
            } else if let Some(length) =
                self.rest.strip_prefix("/*").and_then(|rest| rest.find("*/"))
            {
                self.advance(length + "/**/".len());
            } else {
                return self.rest.chars().next();
            }
        }
    }

    fn take(&mut self, sign: char) -> bool {
        let is_next = self.peek() == Some(sign);
        if is_next {
            self.advance(sign.len_utf8());
        }
        is_next
    }

    fn expect(&mut self, sign: char) -> Result<(), ParseError> {
        if self.take(sign) { Ok(()) } else { Err(self.expected(&format!("{sign:?}"))) }
    }

    /// Parses a quoted string or a bare word.
    fn text(&mut self, expectation: &str) -> Result<String, ParseError> {
        if self.peek() != Some('"') {
            let word = self.advance_while(|c| c.is_alphanumeric() || "_-+.".contains(c));
            return if word.is_empty() {
                Err(self.expected(expectation))
            } else {
                Ok(word.to_owned())
            };
        }
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let Some(Ok(text)) = strings.next() else {
            return Err(self.expected("a single-line string with valid escape sequences"));
        };
        self.advance(strings.byte_offset());
        Ok(text)
    }

    fn members(&mut self, depth: usize) -> Result<Vec<Item>, ParseError> {
        let mut members = Vec::new();
        while !matches!(self.peek(), None | Some('}')) {
            let member = self.member(depth)?;
            if !matches!(&member.value, Value::Word(word) if word == "null") {
                members.push(member);
            }
            self.take(',');
        }
        Ok(members)
    }

    fn member(&mut self, depth: usize) -> Result<Item, ParseError> {
        let line = self.line;
        let name = self.text("a name")?;
        let value = if self.take('=') || self.take(':') {
            self.value(&name, depth)?
        } else {
            self.block(depth)?
        };
        Ok(Item { name, line, value })
    }

    /// Parses a block: its labels, if any, and its body in braces.
    fn block(&mut self, depth: usize) -> Result<Value, ParseError> {
        let depth = self.next_depth(depth)?;
        if !self.take('{') {
            let line = self.line;
            let name = self.text("'=', '{' or a label")?;
            return Ok(Value::Object(vec![Item { name, line, value: self.block(depth)? }]));
        }
        let members = self.members(depth)?;
        self.expect('}').map(|()| Value::Object(members))
    }

    fn value(&mut self, name: &str, depth: usize) -> Result<Value, ParseError> {
        if !self.take('[') {
            return match self.peek() {
                Some('{') => self.block(depth),
                Some('"') => self.text("a value").map(Value::String),
                _ => self.text("a value").map(Value::Word),
            };
        }
        let mut items = Vec::new();
        let depth = self.next_depth(depth)?;
        while !self.take(']') {
            items.push(Item {
                name: name.to_owned(),
                line: self.line,
                value: self.value(name, depth)?,
            });
            if self.peek() != Some(']') {
                self.expect(',')?;
            }
        }
        Ok(Value::List(items))
    }

    fn next_depth(&self, depth: usize) -> Result<usize, ParseError> {
        if depth < DEPTH { Ok(depth + 1) } else { Err(self.expected("less nesting")) }
    }
}
