//! Character encodings by their IANA names.

use encoding_rs as web;
use std::collections::HashMap;
use std::sync::LazyLock;

#[derive(Clone, Copy)]
pub(super) struct Encoding {
    name: &'static str,
    kind: Kind,
}

#[derive(Clone, Copy)]
enum Kind {
    /// The WHATWG encoding of the same name is identical, so the library's implementation is used.
    Web(&'static web::Encoding),
    /// One byte for each code point below the limit. WHATWG maps these names to larger character
    /// sets.
    Bytes(u32),
    /// Latin-1 with six letters replaced by Turkish ones.
    Turkish,
    Utf16 {
        big_endian: bool,
        mark: bool,
    },
}

const TURKISH: [(u8, char); 6] =
    [(0xd0, 'Ğ'), (0xdd, 'İ'), (0xde, 'Ş'), (0xf0, 'ğ'), (0xfd, 'ı'), (0xfe, 'ş')];

/// The canonical name, aliases and implementation of each encoding. Names are case-insensitive.
static ENCODINGS: &[(&str, &[&str], Kind)] = &[
    ("UTF-8", &["csUTF8"], Kind::Web(web::UTF_8)),
    ("UTF-16", &["csUTF16"], Kind::Utf16 { big_endian: true, mark: true }),
    ("UTF-16BE", &["csUTF16BE"], Kind::Utf16 { big_endian: true, mark: false }),
    ("UTF-16LE", &["csUTF16LE"], Kind::Utf16 { big_endian: false, mark: false }),
    (
        "US-ASCII",
        &[
            "iso-ir-6",
            "ANSI_X3.4-1968",
            "ANSI_X3.4-1986",
            "ISO_646.irv:1991",
            "ISO646-US",
            "us",
            "IBM367",
            "cp367",
            "csASCII",
        ],
        Kind::Bytes(0x80),
    ),
    (
        "ISO_8859-1:1987",
        &[
            "iso-ir-100",
            "ISO_8859-1",
            "ISO-8859-1",
            "latin1",
            "l1",
            "IBM819",
            "CP819",
            "csISOLatin1",
        ],
        Kind::Bytes(0x100),
    ),
    (
        "ISO_8859-2:1987",
        &["iso-ir-101", "ISO_8859-2", "ISO-8859-2", "latin2", "l2", "csISOLatin2"],
        Kind::Web(web::ISO_8859_2),
    ),
    (
        "ISO_8859-3:1988",
        &["iso-ir-109", "ISO_8859-3", "ISO-8859-3", "latin3", "l3", "csISOLatin3"],
        Kind::Web(web::ISO_8859_3),
    ),
    (
        "ISO_8859-4:1988",
        &["iso-ir-110", "ISO_8859-4", "ISO-8859-4", "latin4", "l4", "csISOLatin4"],
        Kind::Web(web::ISO_8859_4),
    ),
    (
        "ISO_8859-5:1988",
        &["iso-ir-144", "ISO_8859-5", "ISO-8859-5", "cyrillic", "csISOLatinCyrillic"],
        Kind::Web(web::ISO_8859_5),
    ),
    (
        "ISO_8859-6:1987",
        &[
            "iso-ir-127",
            "ISO_8859-6",
            "ISO-8859-6",
            "ECMA-114",
            "ASMO-708",
            "arabic",
            "csISOLatinArabic",
        ],
        Kind::Web(web::ISO_8859_6),
    ),
    (
        "ISO_8859-7:1987",
        &[
            "iso-ir-126",
            "ISO_8859-7",
            "ISO-8859-7",
            "ELOT_928",
            "ECMA-118",
            "greek",
            "greek8",
            "csISOLatinGreek",
        ],
        Kind::Web(web::ISO_8859_7),
    ),
    (
        "ISO_8859-8:1988",
        &["iso-ir-138", "ISO_8859-8", "ISO-8859-8", "hebrew", "csISOLatinHebrew"],
        Kind::Web(web::ISO_8859_8),
    ),
    (
        "ISO_8859-9:1989",
        &["iso-ir-148", "ISO_8859-9", "ISO-8859-9", "latin5", "l5", "csISOLatin5"],
        Kind::Turkish,
    ),
    (
        "ISO-8859-10",
        &["iso-ir-157", "l6", "ISO_8859-10:1992", "csISOLatin6", "latin6"],
        Kind::Web(web::ISO_8859_10),
    ),
    ("ISO_8859-6-E", &["ISO-8859-6-E", "csISO88596E"], Kind::Web(web::ISO_8859_6)),
    ("ISO_8859-6-I", &["ISO-8859-6-I", "csISO88596I"], Kind::Web(web::ISO_8859_6)),
    ("ISO_8859-8-E", &["ISO-8859-8-E", "csISO88598E"], Kind::Web(web::ISO_8859_8)),
    ("ISO_8859-8-I", &["ISO-8859-8-I", "csISO88598I"], Kind::Web(web::ISO_8859_8)),
    ("ISO-8859-13", &["csISO885913"], Kind::Web(web::ISO_8859_13)),
    (
        "ISO-8859-14",
        &[
            "iso-ir-199",
            "ISO_8859-14:1998",
            "ISO_8859-14",
            "latin8",
            "iso-celtic",
            "l8",
            "csISO885914",
        ],
        Kind::Web(web::ISO_8859_14),
    ),
    ("ISO-8859-15", &["ISO_8859-15", "Latin-9", "csISO885915"], Kind::Web(web::ISO_8859_15)),
    (
        "ISO-8859-16",
        &["iso-ir-226", "ISO_8859-16:2001", "ISO_8859-16", "latin10", "l10", "csISO885916"],
        Kind::Web(web::ISO_8859_16),
    ),
    ("Shift_JIS", &["MS_Kanji", "csShiftJIS"], Kind::Web(web::SHIFT_JIS)),
    (
        "Extended_UNIX_Code_Packed_Format_for_Japanese",
        &["csEUCPkdFmtJapanese", "EUC-JP"],
        Kind::Web(web::EUC_JP),
    ),
    ("ISO-2022-JP", &["csISO2022JP"], Kind::Web(web::ISO_2022_JP)),
    ("EUC-KR", &["csEUCKR"], Kind::Web(web::EUC_KR)),
    ("GBK", &["CP936", "MS936", "windows-936", "csGBK"], Kind::Web(web::GBK)),
    ("GB18030", &["csGB18030"], Kind::Web(web::GB18030)),
    ("Big5", &["csBig5"], Kind::Web(web::BIG5)),
    ("IBM866", &["cp866", "866", "csIBM866"], Kind::Web(web::IBM866)),
    ("KOI8-R", &["csKOI8R"], Kind::Web(web::KOI8_R)),
    ("KOI8-U", &["csKOI8U"], Kind::Web(web::KOI8_U)),
    ("macintosh", &["mac", "csMacintosh"], Kind::Web(web::MACINTOSH)),
    ("windows-874", &["cswindows874"], Kind::Web(web::WINDOWS_874)),
    ("windows-1250", &["cswindows1250"], Kind::Web(web::WINDOWS_1250)),
    ("windows-1251", &["cswindows1251"], Kind::Web(web::WINDOWS_1251)),
    ("windows-1252", &["cswindows1252"], Kind::Web(web::WINDOWS_1252)),
    ("windows-1253", &["cswindows1253"], Kind::Web(web::WINDOWS_1253)),
    ("windows-1254", &["cswindows1254"], Kind::Web(web::WINDOWS_1254)),
    ("windows-1255", &["cswindows1255"], Kind::Web(web::WINDOWS_1255)),
    ("windows-1256", &["cswindows1256"], Kind::Web(web::WINDOWS_1256)),
    ("windows-1257", &["cswindows1257"], Kind::Web(web::WINDOWS_1257)),
    ("windows-1258", &["cswindows1258"], Kind::Web(web::WINDOWS_1258)),
];

/// The names of the encodings that only Terraform has.
const UNSUPPORTED: &str = "\
    ibm037 cp037 ebcdic-cp-us ebcdic-cp-ca ebcdic-cp-wt ebcdic-cp-nl csibm037 ibm437 cp437 437 \
    cspc8codepage437 ibm850 cp850 850 cspc850multilingual ibm852 cp852 852 cspcp852 ibm855 cp855 \
    855 csibm855 ibm00858 ccsid00858 cp00858 pc-multilingual-850+euro csibm00858 ibm860 cp860 \
    860 csibm860 ibm862 cp862 862 cspc862latinhebrew ibm863 cp863 863 csibm863 ibm865 cp865 865 \
    csibm865 ibm1047 ibm-1047 csibm1047 ibm01140 ccsid01140 cp01140 ebcdic-us-37+euro csibm01140 \
    hz-gb-2312";

pub(super) fn is_unsupported(name: &str) -> bool {
    UNSUPPORTED.split(' ').any(|unsupported| unsupported.eq_ignore_ascii_case(name))
}

impl Encoding {
    pub(super) fn from_name(name: &str) -> Option<Encoding> {
        let matches_name = |other: &&str| other.eq_ignore_ascii_case(name);
        let (name, _, kind) = ENCODINGS
            .iter()
            .find(|(n, names, _)| matches_name(n) || names.iter().any(&matches_name))?;
        Some(Encoding { name, kind: *kind })
    }
    pub(super) fn name(self) -> &'static str {
        self.name
    }

    /// Returns `None` if the encoding cannot represent a character.
    pub(super) fn encode(self, text: &str) -> Option<Vec<u8>> {
        match self.kind {
            Kind::Web(_) if self.has_undefined_control(text) => None,
            Kind::Web(encoding) if encoding == web::EUC_JP => encode_euc_jp(text),
            Kind::Web(encoding) => encode_web(encoding, text),
            Kind::Bytes(limit) => text
                .chars()
                .map(|c| u8::try_from(c).ok().filter(|byte| u32::from(*byte) < limit))
                .collect(),
            Kind::Turkish => text
                .chars()
                .map(|c| match TURKISH.iter().find(|(_, t)| *t == c) {
                    Some((byte, _)) => Some(*byte),
                    None => u8::try_from(c).ok().filter(|b| TURKISH.iter().all(|(t, _)| t != b)),
                })
                .collect(),
            Kind::Utf16 { big_endian, mark } => {
                let mark = mark.then_some(0xfeff);
                let units = mark.into_iter().chain(text.encode_utf16());
                let bytes = |u: u16| if big_endian { u.to_be_bytes() } else { u.to_le_bytes() };
                Some(units.flat_map(bytes).collect())
            }
        }
    }

    /// Returns `None` if the bytes are not valid in this encoding.
    pub(super) fn decode(self, bytes: &[u8]) -> Option<String> {
        let text = match self.kind {
            Kind::Web(encoding) => decode_web(encoding, bytes)?,
            Kind::Bytes(limit) => {
                let is_in_range = bytes.iter().all(|b| u32::from(*b) < limit);
                is_in_range.then(|| bytes.iter().map(|b| char::from(*b)).collect::<String>())?
            }
            Kind::Turkish => bytes
                .iter()
                .map(|b| TURKISH.iter().find(|(t, _)| t == b).map_or(char::from(*b), |(_, c)| *c))
                .collect(),
            Kind::Utf16 { big_endian, mark } => {
                let unmarked = if big_endian { web::UTF_16BE } else { web::UTF_16LE };
                let (encoding, mark_length) = match web::Encoding::for_bom(bytes) {
                    Some((marked, length)) if mark && marked != web::UTF_8 => (marked, length),
                    _ => (unmarked, 0),
                };
                decode_web(encoding, &bytes[mark_length..])?
            }
        };
        // A replacement character always counts as undefined.
        (!text.contains('\u{fffd}') && !self.has_undefined_control(&text)).then_some(text)
    }

    /// WHATWG fills the gaps of single-byte encodings with control characters. Terraform does not.
    fn has_undefined_control(self, text: &str) -> bool {
        matches!(self.kind, Kind::Web(encoding) if encoding.is_single_byte())
            && text.chars().any(|c| ('\u{80}'..='\u{9f}').contains(&c))
    }
}

fn decode_web(encoding: &'static web::Encoding, bytes: &[u8]) -> Option<String> {
    Some(encoding.decode_without_bom_handling_and_without_replacement(bytes)?.into_owned())
}

fn encode_web(encoding: &'static web::Encoding, text: &str) -> Option<Vec<u8>> {
    let (bytes, _, lossy) = encoding.encode(text);
    (!lossy).then(|| bytes.into_owned())
}

/// Terraform also writes the three-byte characters of JIS X 0212, which WHATWG only reads.
fn encode_euc_jp(text: &str) -> Option<Vec<u8>> {
    static SUPPLEMENT: LazyLock<HashMap<String, [u8; 3]>> = LazyLock::new(|| {
        let codes = (0xa1..=0xfe).flat_map(|row| (0xa1..=0xfe).map(move |cell| [0x8f, row, cell]));
        codes.filter_map(|code| Some((decode_web(web::EUC_JP, &code)?, code))).collect()
    });
    let mut bytes = Vec::new();
    for character in text.matches(|_: char| true) {
        match encode_web(web::EUC_JP, character) {
            Some(code) => bytes.extend(code),
            None => bytes.extend(SUPPLEMENT.get(character)?),
        }
    }
    Some(bytes)
}
