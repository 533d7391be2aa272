//! The character classes that Go's regular expressions know by name.

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};
use std::sync::LazyLock;

/// The scripts that Terraform finds. It finds none whose name has several words.
const SCRIPTS: &str = "\
    adlam ahom arabic armenian avestan balinese bamum batak bengali bhaiksuki bopomofo brahmi \
    braille buginese buhid carian chakma cham cherokee chorasmian common coptic cuneiform \
    cypriot cyrillic deseret devanagari dogra duployan elbasan elymaic ethiopic georgian \
    glagolitic gothic grantha greek gujarati gurmukhi han hangul hanunoo hatran hebrew hiragana \
    inherited javanese kaithi kannada katakana kawi kharoshthi khmer khojki khudawadi lao latin \
    lepcha limbu lisu lycian lydian mahajani makasar malayalam mandaic manichaean marchen \
    medefaidrin miao modi mongolian mro multani myanmar nabataean nandinagari newa nko nushu \
    ogham oriya osage osmanya palmyrene phoenician rejang runic samaritan saurashtra sharada \
    shavian siddham sinhala sogdian soyombo sundanese syriac tagalog tagbanwa takri tamil \
    tangsa tangut telugu thaana thai tibetan tifinagh tirhuta toto ugaritic vai vithkuqi wancho \
    yezidi yi";

/// The code points that have no character in Go's version of Unicode.
static UNASSIGNED: LazyLock<ClassUnicode> = LazyLock::new(|| built_in(r"[\p{Cn}\P{age=15.0}]"));
static CASED: LazyLock<ClassUnicode> = LazyLock::new(|| built_in(r"[\p{CWCM}&&\p{age=15.0}]"));
/// The characters of a group's name in a replacement.
pub(super) static NAME: LazyLock<ClassUnicode> = LazyLock::new(|| built_in(r"[\pL\p{Nd}_]"));

/// Looks up a class that is written in the syntax of `regex_syntax`.
fn table(class: &str) -> Option<ClassUnicode> {
    match regex_syntax::parse(class).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(class)) => Some(class),
        HirKind::Literal(only) => {
            let only = str::from_utf8(&only.0).ok()?.chars().next()?;
            Some(range(only.into(), only.into()))
        }
        _ => None,
    }
}

fn built_in(class: &str) -> ClassUnicode {
    table(class).expect("the class is valid")
}

/// The characters from `low` to `high`. Either may be a surrogate, which no text contains.
pub(super) fn range(low: u32, high: u32) -> ClassUnicode {
    let low = char::from_u32(low).unwrap_or('\u{e000}');
    let high = char::from_u32(high).unwrap_or('\u{d7ff}');
    ClassUnicode::new((low <= high).then(|| ClassUnicodeRange::new(low, high)))
}

pub(super) fn contains(class: &ClassUnicode, c: char) -> bool {
    let ranges = class.ranges();
    let candidate = ranges.partition_point(|range| range.end() < c);
    ranges.get(candidate).is_some_and(|range| range.start() <= c)
}

/// Adds the other cases of the class's letters.
pub(super) fn fold_case(class: &mut ClassUnicode) {
    // Folding visits each character, so leave out those without a case.
    let mut letters = class.clone();
    letters.intersect(&CASED);
    letters.case_fold_simple();
    letters.intersect(&CASED);
    class.union(&letters);
}

/// The class `\d`, `\s` or `\w`. They have only ASCII characters.
pub(super) fn perl(letter: char) -> Option<ClassUnicode> {
    match letter {
        'd' => posix("digit"),
        's' => table(r"[\t\n\f\r ]"),
        'w' => posix("word"),
        _ => None,
    }
}

/// The class `[:name:]`.
pub(super) fn posix(name: &str) -> Option<ClassUnicode> {
    regex_syntax::ast::ClassAsciiKind::from_name(name)?;
    table(&format!("[[:{name}:]]"))
}

/// The class `\p{name}`: a general category or a script.
pub(super) fn unicode(name: &str) -> Option<ClassUnicode> {
    let name = name.replace(['_', '-', ' '], "").to_ascii_lowercase();
    // The library would ignore the prefix "is".
    if name.starts_with("is") || !name.chars().all(|c| c.is_ascii_alphabetic()) {
        return None;
    }
    if matches!(name.as_str(), "cs" | "surrogate") {
        return Some(ClassUnicode::empty());
    }
    let property = if SCRIPTS.split(' ').any(|script| script == name) { "sc" } else { "gc" };
    let mut class = table(&format!(r"\p{{{property}={name}}}"))?;
    // The last code point is never assigned.
    if contains(&class, char::MAX) {
        class.union(&UNASSIGNED);
    } else {
        class.difference(&UNASSIGNED);
    }
    Some(class)
}
