//! Parses regular expressions by the rules of Go's `regexp`, with its error messages.

use super::tree::{Anchor, Kind, Node, Repetition, Tree};
use super::{classes, escapes};
use regex_syntax::hir::ClassUnicode;
use std::mem::{replace, take};

pub(super) enum PatternError {
    /// Go rejects the pattern because of this part of it.
    Syntax { reason: &'static str, part: String },
    /// The pattern exceeds a limit. Go has similar ones, but counts differently.
    TooLarge,
}

const CLASS_RANGE: &str = "invalid character class range";
const ESCAPE: &str = "invalid escape sequence";
const NAMED_CAPTURE: &str = "invalid named capture";
const PERL: &str = "invalid or unsupported Perl syntax";
const MAX_REPEAT: u32 = 1000;
const MAX_HEIGHT: u32 = 1000;
/// The most character ranges in all classes together.
const MAX_RANGES: usize = 1 << 24;

fn error<T>(reason: &'static str, part: impl Into<String>) -> Result<T, PatternError> {
    Err(PatternError::Syntax { reason, part: part.into() })
}

pub(super) fn parse(pattern: &str) -> Result<Tree, PatternError> {
    let mut parser = Parser { whole: pattern, ..Parser::default() };
    parser.run()?;
    Ok(Tree { root: parser.group.finish(), classes: parser.classes, groups: parser.names })
}

#[derive(Default)]
struct Parser<'p> {
    whole: &'p str,
    at: usize,
    /// The innermost open group, or the whole pattern.
    group: Group,
    enclosing: Vec<Group>,
    names: Vec<Option<String>>,
    classes: Vec<ClassUnicode>,
    ranges: usize,
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    is_multiline: bool,
    dot_matches_newline: bool,
    is_lazy: bool,
}

#[derive(Default)]
struct Group {
    /// The group's number, if it captures.
    number: Option<usize>,
    flags: Flags,
    alternatives: Vec<Node>,
    /// The items of the current alternative.
    items: Vec<Node>,
}

impl Group {
    fn end_alternative(&mut self) {
        self.alternatives.push(Node::combine(take(&mut self.items), Kind::Sequence));
    }

    fn finish(mut self) -> Node {
        self.end_alternative();
        let content = Node::combine(self.alternatives, Kind::Choice);
        match self.number {
            Some(number) => Node::new(Kind::Capture(number, Box::new(content))),
            None => content,
        }
    }
}

impl<'p> Parser<'p> {
    fn rest(&self) -> &'p str {
        self.whole.get(self.at..).unwrap_or_default()
    }
    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }
    fn next(&mut self) -> Option<char> {
        let c = self.peek()?;
        self.at += c.len_utf8();
        Some(c)
    }
    fn eat(&mut self, text: &str) -> bool {
        let found = self.rest().starts_with(text);
        if found {
            self.at += text.len();
        }
        found
    }
    fn since(&self, start: usize) -> &'p str {
        self.whole.get(start..self.at).unwrap_or_default()
    }

    fn run(&mut self) -> Result<(), PatternError> {
        // The start of the previous token, if that was a repetition operator.
        let mut last_repeat = None;
        while let Some(c) = self.peek() {
            let start = self.at;
            if let Some(repetition) = self.repetition() {
                if let Some(last) = last_repeat.replace(start) {
                    return error("invalid nested repetition operator", self.since(last));
                }
                self.repeat(repetition, self.since(start))?;
            } else {
                last_repeat = None;
                match c {
                    '(' => self.open()?,
                    '[' => self.class()?,
                    '\\' => self.escape()?,
                    c => self.single(c)?,
                }
            }
            if self.ranges > MAX_RANGES
                || self.group.items.last().is_some_and(|node| node.height > MAX_HEIGHT)
            {
                return Err(PatternError::TooLarge);
            }
        }
        if self.enclosing.is_empty() { Ok(()) } else { error("missing closing )", self.whole) }
    }

    /// Consumes a token of one character.
    fn single(&mut self, c: char) -> Result<(), PatternError> {
        self.next();
        let Flags { is_multiline, dot_matches_newline, .. } = self.group.flags;
        match c {
            ')' => {
                let Some(outer) = self.enclosing.pop() else {
                    return error("unexpected )", self.whole);
                };
                let closed = replace(&mut self.group, outer).finish();
                self.group.items.push(closed);
            }
            '|' => self.group.end_alternative(),
            '^' if is_multiline => self.push_anchor(Anchor::LineStart),
            '$' if is_multiline => self.push_anchor(Anchor::LineEnd),
            '^' => self.push_anchor(Anchor::TextStart),
            '$' => self.push_anchor(Anchor::TextEnd),
            '.' => {
                let mut class = classes::range(0, char::MAX.into());
                if !dot_matches_newline {
                    class.difference(&classes::range('\n'.into(), '\n'.into()));
                }
                self.push_class(class);
            }
            c => self.push_literal(c.into()),
        }
        Ok(())
    }

    fn push_anchor(&mut self, anchor: Anchor) {
        self.group.items.push(Node::new(Kind::Anchor(anchor)));
    }

    fn push_class(&mut self, class: ClassUnicode) {
        self.group.items.push(Node::new(Kind::Class(self.classes.len())));
        self.ranges += class.ranges().len();
        self.classes.push(class);
    }

    fn push_literal(&mut self, code: u32) {
        self.push_class(self.cased(classes::range(code, code)));
    }

    /// Applies the flag `i` to a class, which must not have been negated yet.
    fn cased(&self, mut class: ClassUnicode) -> ClassUnicode {
        if self.group.flags.ignores_case {
            classes::fold_case(&mut class);
        }
        class
    }

    fn repeat(&mut self, repetition: Repetition, written: &str) -> Result<(), PatternError> {
        let Some(item) = self.group.items.pop() else {
            return error("missing argument to repetition operator", written);
        };
        let node = Node::new(Kind::Repeat(repetition, Box::new(item)));
        if node.copies > MAX_REPEAT || repetition.max.is_some_and(|max| max < repetition.min) {
            return error("invalid repeat count", written);
        }
        self.group.items.push(node);
        Ok(())
    }

    /// Consumes a repetition operator, if one is next.
    fn repetition(&mut self) -> Option<Repetition> {
        let operators = [("*", (0, None)), ("+", (1, None)), ("?", (0, Some(1)))];
        let counts =
            operators.into_iter().find_map(|(sign, counts)| self.eat(sign).then_some(counts));
        let (min, max) = counts.or_else(|| self.counted())?;
        Some(Repetition { min, max, is_greedy: self.eat("?") == self.group.flags.is_lazy })
    }

    /// Consumes `{n}`, `{n,}` or `{n,m}`. Any other brace is a literal.
    fn counted(&mut self) -> Option<(u32, Option<u32>)> {
        let rest = self.rest().strip_prefix('{')?;
        let (inside, after) = rest.split_at(rest.find(|c: char| c != ',' && !c.is_ascii_digit())?);
        if !after.starts_with('}') {
            return None;
        }
        let number = |s: &str| -> Option<u32> {
            let plain = !s.is_empty()
                && s.bytes().all(|b| b.is_ascii_digit())
                && (s.len() == 1 || !s.starts_with('0'));
            plain.then(|| s.parse().unwrap_or(u32::MAX))
        };
        let counts = match inside.split_once(',') {
            None => number(inside).map(|n| (n, Some(n))),
            Some((min, "")) => number(min).map(|n| (n, None)),
            Some((min, max)) => number(min).zip(number(max)).map(|(n, m)| (n, Some(m))),
        };
        if counts.is_some() {
            self.at += inside.len() + 2;
        }
        counts
    }

    fn enter(&mut self, number: Option<usize>) {
        let inner = Group { number, flags: self.group.flags, ..Group::default() };
        self.enclosing.push(replace(&mut self.group, inner));
    }

    fn enter_capture(&mut self, name: Option<&str>) {
        self.names.push(name.map(str::to_owned));
        self.enter(Some(self.names.len()));
    }

    /// Consumes the opening of a group, or flags such as `(?i)`.
    fn open(&mut self) -> Result<(), PatternError> {
        let start = self.at;
        if !self.eat("(?") {
            self.at += 1;
            self.enter_capture(None);
            return Ok(());
        }
        if self.eat("P<") || self.eat("<") {
            let Some((name, _)) = self.rest().split_once('>') else {
                return error(NAMED_CAPTURE, self.whole.get(start..).unwrap_or_default());
            };
            self.at += name.len() + 1;
            let valid = |c: char| c == '_' || c.is_ascii_alphanumeric();
            if name.is_empty() || !name.chars().all(valid) {
                return error(NAMED_CAPTURE, self.since(start));
            }
            self.enter_capture(Some(name));
            return Ok(());
        }
        let mut flags = self.group.flags;
        let mut is_set = true;
        loop {
            let follows_minus = self.since(start).ends_with('-');
            match self.next() {
                Some('i') => flags.ignores_case = is_set,
                Some('m') => flags.is_multiline = is_set,
                Some('s') => flags.dot_matches_newline = is_set,
                Some('U') => flags.is_lazy = is_set,
                Some('-') if is_set => is_set = false,
                Some(end @ (':' | ')')) if !follows_minus => {
                    if end == ':' {
                        self.enter(None);
                    }
                    self.group.flags = flags;
                    return Ok(());
                }
                _ => return error(PERL, self.since(start)),
            }
        }
    }

    /// Consumes an escape sequence outside a class.
    fn escape(&mut self) -> Result<(), PatternError> {
        if self.eat("\\Q") {
            let rest = self.rest();
            let (literal, skip) = match rest.split_once("\\E") {
                Some((literal, _)) => (literal, 2),
                None => (rest, 0),
            };
            self.at += literal.len() + skip;
            for c in literal.chars() {
                self.push_literal(c.into());
            }
            return Ok(());
        }
        let anchors = [
            ("\\A", Anchor::TextStart),
            ("\\z", Anchor::TextEnd),
            ("\\b", Anchor::WordBoundary),
            ("\\B", Anchor::NoWordBoundary),
        ];
        if let Some((_, anchor)) = anchors.into_iter().find(|(written, _)| self.eat(written)) {
            self.push_anchor(anchor);
        } else if let Some(class) = self.escaped_class()? {
            self.push_class(class);
        } else {
            let code = self.escaped_char()?;
            self.push_literal(code);
        }
        Ok(())
    }

    /// Consumes a class such as `\d` or `\p{Greek}`, if one is next.
    fn escaped_class(&mut self) -> Result<Option<ClassUnicode>, PatternError> {
        if let Some(letter) = self.rest().strip_prefix('\\').and_then(|rest| rest.chars().next())
            && let Some(class) = classes::perl(letter.to_ascii_lowercase())
        {
            self.at += 2;
            return Ok(Some(negated_if(letter.is_ascii_uppercase(), self.cased(class))));
        }
        let start = self.at;
        let negative = self.eat("\\P");
        if !negative && !self.eat("\\p") {
            return Ok(None);
        }
        let Some(c) = self.next() else { return error(CLASS_RANGE, self.since(start)) };
        let name = match c {
            '{' => {
                let Some((name, _)) = self.rest().split_once('}') else {
                    return error(CLASS_RANGE, self.whole.get(start..).unwrap_or_default());
                };
                self.at += name.len() + 1;
                name.to_owned()
            }
            c => c.to_string(),
        };
        match self.named_class(&name, classes::unicode) {
            Some(class) => Ok(Some(negated_if(negative, class))),
            None => error(CLASS_RANGE, self.since(start)),
        }
    }

    /// Looks up a class by its name, which a leading `^` negates.
    fn named_class(
        &self,
        name: &str,
        find: fn(&str) -> Option<ClassUnicode>,
    ) -> Option<ClassUnicode> {
        let class = find(name.strip_prefix('^').unwrap_or(name))?;
        Some(negated_if(name.starts_with('^'), self.cased(class)))
    }

    /// Consumes an escape sequence for a single code point.
    fn escaped_char(&mut self) -> Result<u32, PatternError> {
        let rest = self.rest();
        let (length, code) = escapes::decode(&rest[1..]);
        self.at += 1 + length;
        match code {
            Some(code) => Ok(code),
            None if length == 0 => error("trailing backslash at end of expression", ""),
            None => error(ESCAPE, &rest[..=length]),
        }
    }

    fn class(&mut self) -> Result<(), PatternError> {
        let start = self.at;
        self.at += 1;
        let is_negated = self.eat("^");
        let mut members = Vec::new();
        let mut first = true;
        loop {
            if self.peek().is_none() {
                return error("missing closing ]", self.whole.get(start..).unwrap_or_default());
            }
            if !first && self.eat("]") {
                self.push_class(negated_if(is_negated, ClassUnicode::new(members)));
                return Ok(());
            }
            first = false;
            let item = self.at;
            if members.len() > MAX_RANGES {
                return Err(PatternError::TooLarge);
            }
            if let Some((name, _)) =
                self.rest().strip_prefix("[:").and_then(|rest| rest.split_once(":]"))
            {
                self.at += name.len() + "[::]".len();
                let Some(class) = self.named_class(name, classes::posix) else {
                    return error(CLASS_RANGE, self.since(item));
                };
                members.extend_from_slice(class.ranges());
                continue;
            }
            if let Some(class) = self.escaped_class()? {
                members.extend_from_slice(class.ranges());
                continue;
            }
            let low = self.class_char(start)?;
            let may_be_range = self.rest().chars().nth(1).is_some_and(|c| c != ']');
            let high = if may_be_range && self.eat("-") { self.class_char(start)? } else { low };
            if high < low {
                return error(CLASS_RANGE, self.since(item));
            }
            members.extend_from_slice(self.cased(classes::range(low, high)).ranges());
        }
    }

    fn class_char(&mut self, class: usize) -> Result<u32, PatternError> {
        if self.peek() == Some('\\') {
            return self.escaped_char();
        }
        match self.next() {
            Some(c) => Ok(c.into()),
            None => error("missing closing ]", self.whole.get(class..).unwrap_or_default()),
        }
    }
}

fn negated_if(is_negated: bool, mut class: ClassUnicode) -> ClassUnicode {
    if is_negated {
        class.negate();
    }
    class
}
