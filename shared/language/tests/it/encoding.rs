//! Decoding the text of files.

use crate::evaluate::Constants;
use language::encoding::{EncodingError, decode};

#[test]
fn a_byte_order_mark_selects_the_encoding_and_is_dropped() {
    for bytes in
        [&b"a\xc3\xb6"[..], b"\xef\xbb\xbfa\xc3\xb6", b"\xff\xfea\0\xf6\0", b"\xfe\xff\0a\0\xf6"]
    {
        assert_eq!(decode(bytes).as_deref(), Ok("aö"), "{bytes:?}");
    }
}

#[test]
fn other_encodings_are_errors() {
    let cases: [(&[u8], EncodingError); 10] = [
        (b"a\n\xf6", EncodingError::NotUtf8 { line: 2 }),
        (b"\xef\xbb\xbfa\n\n\xf6", EncodingError::NotUtf8 { line: 3 }),
        (b"\xff\xfea\0b", EncodingError::InvalidUtf16),
        (b"\xfe\xff\xd8\0\0a", EncodingError::InvalidUtf16),
        (b"a\0b\0", EncodingError::ZeroPadded),
        (b"\0a\0b", EncodingError::ZeroPadded),
        (b"a\0\0\0", EncodingError::ZeroPadded),
        (b"\0\0\0a", EncodingError::ZeroPadded),
        (b"\xff\xfe\0\0a\0\0\0", EncodingError::ZeroPadded),
        (b"\0\0\xfe\xff\0\0\0a", EncodingError::ZeroPadded),
    ];
    for (bytes, error) in cases {
        assert_eq!(decode(bytes), Err(error), "{bytes:?}");
    }
}

#[test]
fn a_file_of_zeros_is_left_to_its_parser() {
    assert_eq!(decode(b"\0\0\0\0").as_deref(), Ok("\0\0\0\0"));
}

/// The results are those of Terraform 1.15.
#[test]
fn textdecodebase64_follows_a_mark_only_in_utf16_without_a_byte_order() {
    for (base64, encoding, expected) in [
        ("/v8AaA==", "UTF-16", Some("h")),
        ("//5oAA==", "UTF-16", Some("h")),
        ("AGg=", "UTF-16", Some("h")),
        ("/v/+/wBo", "UTF-16", Some("\u{feff}h")),
        ("/v8AaA==", "UTF-16BE", Some("\u{feff}h")),
        ("//5oAA==", "UTF-16LE", Some("\u{feff}h")),
        ("//4AaA==", "UTF-16BE", Some("\u{fffe}h")),
        ("77u/QQ==", "UTF-16", Some("\u{efbb}\u{bf41}")),
        ("2D3eAA==", "UTF-16", Some("\u{1f600}")),
        ("2D0AaA==", "UTF-16", None),
        ("AGgA", "UTF-16", None),
    ] {
        let call = format!("textdecodebase64({base64:?}, {encoding:?})");
        let (value, _, _) = Constants::new().evaluate(&call);
        assert_eq!(value.as_str(), expected, "{call}");
    }
}
