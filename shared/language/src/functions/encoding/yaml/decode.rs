//! `yamldecode`: a recursive-descent parser that works directly on the characters of a document.
//!
//! Terraform accepts no collection as a key. Looking past one scalar therefore tells whether a
//! block mapping starts, and parsing takes linear time.
//!
//! A parameter named `indent` is the first column inside the enclosing block entry: one more than
//! the column of its key or dash, and zero at the top level.

use super::block_scalar;
use super::builder::{Builder, Collection, Entries, Node, Properties};
use super::cursor::{Context, Cursor, is_break, is_name, is_separator, is_white};
use super::resolve::resolve;
use super::scalars::{self, Scalar};
use super::tags::Directives;
use crate::Dialect;
use crate::functions::failure::Failure;
use values::Value;

/// YAML's limit on the characters of a key that has no `?`.
const MAX_IMPLICIT_KEY_CHARS: usize = 1024;
const BYTE_ORDER_MARK: char = '\u{feff}';
/// Terraform reads a document in blocks of whole characters, with at most this many bytes.
const BLOCK: usize = 512;

/// Parses a text that contains exactly one YAML document.
pub(in crate::functions) fn decode(text: &str, dialect: Dialect) -> Result<Value, Failure> {
    let mut cursor = Cursor::new(text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text));
    check_characters(cursor)?;
    check_stray_marks(text)?;
    // Terraform reads a second byte order mark as indentation.
    cursor.eat(BYTE_ORDER_MARK);
    cursor.in_margin = true;
    let directives = Directives::read(&mut cursor)?;
    Parser { cursor, directives, builder: Builder::new(dialect) }.document()
}

fn check_characters(mut cursor: Cursor) -> Result<(), Failure> {
    cursor.take_while(|c| {
        is_separator(c) || !(c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}'))
    });
    match cursor.peek() {
        Some(_) => Err(cursor.error("an unprintable character must be escaped, in double quotes")),
        None => Ok(()),
    }
}

/// Refuses a byte order mark after which Terraform may drop the first character of each line. That
/// is a second one at the start, or one within three characters of the end of a block.
fn check_stray_marks(text: &str) -> Result<(), Failure> {
    let Some(last_break) = text.trim_end_matches(is_break).rfind(is_break) else { return Ok(()) };
    let block_ends = std::iter::successors(Some(0), |end: &usize| {
        (*end < text.len()).then(|| text.floor_char_boundary(end + BLOCK))
    });
    let near_ends = block_ends
        .flat_map(|end| text[..end].char_indices().rev().take(3).map(|(at, _)| at).chain([end]));
    let second = text.starts_with(BYTE_ORDER_MARK).then_some(BYTE_ORDER_MARK.len_utf8());
    let stray = second.into_iter().chain(near_ends).find(|&at| {
        at > 0
            && text[at..].starts_with(BYTE_ORDER_MARK)
            && (at < last_break || text[..at].ends_with(is_break))
    });
    let Some(at) = stray else { return Ok(()) };
    let mut cursor = Cursor::new(&text[..at]);
    while cursor.take().is_some() {}
    Err(cursor.locate(Failure::limit(
        "Terraform may drop characters after this stray byte order mark (U+FEFF); remove it, for \
         example with replace(TEXT, \"\\uFEFF\", \"\")",
    )))
}

struct Parser<'t> {
    cursor: Cursor<'t>,
    directives: Directives<'t>,
    builder: Builder<'t>,
}

impl<'t> Parser<'t> {
    fn document(&mut self) -> Result<Value, Failure> {
        if !self.cursor.eat_first_word("---", 0) {
            if !self.directives.is_empty() {
                return Err(self.cursor.expected("--- after the directives"));
            }
            if self.cursor.at_document_boundary() {
                return Err(self.cursor.error("missing start of document"));
            }
        }
        let root = self.block_value(0, None)?;
        self.cursor.skip_separation(Context::Block)?;
        while self.cursor.eat_first_word("...", 0) {
            self.cursor.skip_separation(Context::Block)?;
        }
        match self.cursor.peek() {
            Some(_) => Err(self.cursor.error("unexpected extra content after value")),
            None => Ok(root),
        }
    }

    fn block_value(&mut self, indent: usize, parent: Option<Collection>) -> Result<Value, Failure> {
        let node = self.block_node(indent, parent)?;
        self.builder.value(node).map_err(|failure| self.cursor.locate(failure))
    }

    fn block_node(
        &mut self,
        indent: usize,
        parent: Option<Collection>,
    ) -> Result<Node<'t>, Failure> {
        let mut properties = Properties::default();
        loop {
            self.cursor.skip_separation(Context::Block)?;
            let start = self.cursor;
            let at_dash = start.in_margin && start.at_word("-");
            let at_header = matches!(start.peek(), Some('|' | '>'));
            // These two may start in the same column as the entry that contains them.
            let may_align = at_header || (at_dash && matches!(parent, Some(Collection::Mapping)));
            if start.at_document_boundary() || start.column + usize::from(may_align) < indent {
                return self.scalar(properties, |_| Ok(Scalar::default()));
            }
            if at_header {
                return self.scalar(properties, |cursor| block_scalar::read(cursor, indent));
            }
            if at_dash {
                return self.collection(properties, Collection::Sequence, Self::block_sequence);
            }
            if start.in_margin && (start.at_word("?") || at_block_key(start)) {
                return self.collection(properties, Collection::Mapping, Self::block_mapping);
            }
            if !self.property(&mut properties)? {
                return self.content(properties, indent, Context::Block);
            }
        }
    }

    fn block_sequence(&mut self) -> Result<Value, Failure> {
        let column = self.cursor.column;
        let mut items = Vec::new();
        while self.block_continues(column)? && self.cursor.eat_entry_indicator("-", column) {
            items.push(self.block_value(column + 1, Some(Collection::Sequence))?);
        }
        Ok(Value::tuple(items))
    }

    fn block_mapping(&mut self) -> Result<Value, Failure> {
        let column = self.cursor.column;
        let indent = column + 1;
        let parent = Some(Collection::Mapping);
        let mut entries = Entries::new();
        while self.block_continues(column)? {
            let start = self.cursor;
            let (key, has_value) = if self.cursor.eat_entry_indicator("?", column) {
                let key = self.block_node(indent, parent)?;
                (key, self.block_continues(column)? && self.cursor.eat_entry_indicator(":", column))
            } else if at_block_key(start) {
                (self.flow_node(indent, Context::Block)?, self.cursor.eat(':'))
            } else {
                return Err(start.expected("a key, followed by a colon and a space"));
            };
            let value =
                if has_value { self.block_value(indent, parent)? } else { Value::dynamic_null() };
            self.builder
                .insert(&mut entries, &key, value)
                .map_err(|failure| start.locate(failure))?;
        }
        Ok(Value::object(entries))
    }

    /// Moves to the next content, and returns whether it lines up with the entries in `column`.
    fn block_continues(&mut self, column: usize) -> Result<bool, Failure> {
        self.cursor.skip_separation(Context::Block)?;
        if self.cursor.at_document_boundary() {
            return Ok(false);
        }
        if !self.cursor.in_margin || self.cursor.column > column {
            return Err(self
                .cursor
                .expected("the end of the value; check its indentation and quotes"));
        }
        Ok(self.cursor.column == column)
    }

    /// Reads a block mapping's key or a node in brackets or braces, and the white space around it.
    fn flow_node(&mut self, indent: usize, context: Context) -> Result<Node<'t>, Failure> {
        let mut properties = Properties::default();
        self.cursor.skip_separation(context)?;
        while self.property(&mut properties)? {
            self.cursor.skip_separation(context)?;
        }
        let node = self.content(properties, indent, context)?;
        self.cursor.skip_separation(context)?;
        Ok(node)
    }

    /// Reads an anchor or a tag, if the node has none of that kind yet.
    fn property(&mut self, properties: &mut Properties<'t>) -> Result<bool, Failure> {
        match self.cursor.peek() {
            Some('&') if properties.anchor.is_none() => {
                properties.anchor = Some(anchor_name(&mut self.cursor)?);
            }
            Some('!') if properties.tag.is_none() => {
                properties.tag = Some(self.directives.tag(&mut self.cursor)?);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Reads the kinds of content that both contexts allow.
    fn content(
        &mut self,
        properties: Properties<'t>,
        indent: usize,
        context: Context,
    ) -> Result<Node<'t>, Failure> {
        let start = self.cursor;
        match start.peek() {
            Some('[') => self.collection(properties, Collection::Sequence, |parser| {
                parser.flow_sequence(indent)
            }),
            Some('{') => self
                .collection(properties, Collection::Mapping, |parser| parser.flow_mapping(indent)),
            Some('*') if properties.is_empty() => {
                let name = anchor_name(&mut self.cursor)?;
                self.builder.alias(name).map_err(|failure| start.locate(failure))
            }
            Some(',' | ']' | '}' | ':') if context == Context::Flow || start.at_word(":") => {
                self.scalar(properties, |_| Ok(Scalar::default()))
            }
            _ => self.scalar(properties, |cursor| scalars::read(cursor, indent, context)),
        }
    }

    fn flow_sequence(&mut self, indent: usize) -> Result<Value, Failure> {
        let mut items = Vec::new();
        self.flow_entries(indent, ']', |builder, node, value| {
            let Some(value) = value else {
                items.push(builder.value(node)?);
                return Ok(());
            };
            let mut pair = Entries::new();
            builder.insert(&mut pair, &node, value)?;
            items.push(Value::object(pair));
            Ok(())
        })?;
        Ok(Value::tuple(items))
    }

    fn flow_mapping(&mut self, indent: usize) -> Result<Value, Failure> {
        let mut entries = Entries::new();
        self.flow_entries(indent, '}', |builder, key, value| {
            builder.insert(&mut entries, &key, value.unwrap_or_else(Value::dynamic_null))
        })?;
        Ok(Value::object(entries))
    }

    /// Reads from an opening bracket or brace to `closer`. `add` receives the first node of each
    /// entry and, if the entry is a pair, its value.
    fn flow_entries(
        &mut self,
        indent: usize,
        closer: char,
        mut add: impl FnMut(&mut Builder<'t>, Node<'t>, Option<Value>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        self.cursor.take();
        loop {
            self.cursor.skip_separation(Context::Flow)?;
            if self.cursor.eat(closer) {
                return Ok(());
            }
            let start = self.cursor;
            if matches!(start.peek(), None | Some(',')) {
                return Err(start.expected(&format!("an entry or {closer}")));
            }
            let is_explicit = self.cursor.eat('?');
            let node = self.flow_node(indent, Context::Flow)?;
            let may_be_key = is_explicit || fits_implicit_key(start, self.cursor);
            let value = if may_be_key && self.cursor.eat(':') {
                let value = self.flow_node(indent, Context::Flow)?;
                Some(self.builder.value(value).map_err(|failure| start.locate(failure))?)
            } else {
                is_explicit.then(Value::dynamic_null)
            };
            add(&mut self.builder, node, value).map_err(|failure| start.locate(failure))?;
            if !self.cursor.eat(',') && self.cursor.peek() != Some(closer) {
                return Err(self.cursor.expected(&format!("a comma or {closer}")));
            }
        }
    }

    fn scalar(
        &mut self,
        properties: Properties<'t>,
        read: impl FnOnce(&mut Cursor<'t>) -> Result<Scalar, Failure>,
    ) -> Result<Node<'t>, Failure> {
        let start = self.cursor;
        let scalar = read(&mut self.cursor)?;
        if self.builder.is_merge_tag(&properties) {
            return Ok(Node::MergeKey);
        }
        let value =
            resolve(&scalar, properties.tag.as_deref()).map_err(|failure| start.locate(failure))?;
        Ok(Node::Scalar(value, properties))
    }

    fn collection(
        &mut self,
        properties: Properties<'t>,
        kind: Collection,
        read: impl FnOnce(&mut Self) -> Result<Value, Failure>,
    ) -> Result<Node<'t>, Failure> {
        self.builder.open(&properties, kind).map_err(|failure| self.cursor.locate(failure))?;
        let value = stacker::maybe_grow(64 << 10, 1 << 20, || read(self))?;
        Ok(self.builder.close(properties, value))
    }
}

/// Whether a scalar or an alias is next, with any properties, and then a colon on the same line.
fn at_block_key(start: Cursor) -> bool {
    let mut ahead = start;
    while let Some(sigil) = ahead.take_if(|c| matches!(c, '&' | '*' | '!')) {
        ahead.take_while(|c| if sigil == '!' { !is_separator(c) } else { is_name(c) });
        ahead.take_while(is_white);
    }
    if !ahead.at_word(":") && scalars::read(&mut ahead, start.column + 1, Context::Block).is_err() {
        return false;
    }
    ahead.take_while(is_white);
    ahead.at_word(":") && fits_implicit_key(start, ahead)
}

fn fits_implicit_key(start: Cursor, colon: Cursor) -> bool {
    colon.line == start.line && colon.column <= start.column + MAX_IMPLICIT_KEY_CHARS
}

/// Reads `&name` or `*name`.
fn anchor_name<'t>(cursor: &mut Cursor<'t>) -> Result<&'t str, Failure> {
    cursor.take();
    let name = cursor.take_while(is_name);
    if name.is_empty() || !cursor.peek().is_none_or(|c| is_separator(c) || ",]}:?".contains(c)) {
        return Err(cursor.expected("an anchor's name; if this is meant as text, put it in quotes"));
    }
    Ok(name)
}
