//! A gzip encoder (RFC 1952, RFC 1951) whose output is identical to Terraform's.
//!
//! The format leaves an encoder many choices, and no library makes the same ones as Go's. They
//! matter because the result is stored, mostly as user data. Different bytes for the same text
//! would restart or replace machines that Terraform created.

mod bits;
mod block;
mod huffman;
mod matches;

use bits::Bits;
use matches::{Token, Tokens};

/// A header for DEFLATE data without a file name, time or operating system.
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
const TOKENS_OF_BLOCK: usize = 1 << 14;
/// The final block, which is uncompressed and empty.
const LAST_BLOCK: [u8; 5] = [1, 0, 0, 0xff, 0xff];

/// Compresses as `base64gzip` does.
pub(super) fn compress(input: &[u8]) -> Vec<u8> {
    let mut out = Bits::default();
    out.bytes(&HEADER);
    let mut tokens = Tokens::new(input);
    let mut rest = input;
    while !rest.is_empty() {
        let tokens: Vec<Token> = tokens.by_ref().take(TOKENS_OF_BLOCK).collect();
        let (covered, after) = rest.split_at(tokens.iter().map(Token::length).sum());
        block::write(&mut out, &tokens, covered);
        rest = after;
    }
    // Terraform flushes before it closes the stream, which writes an empty block.
    block::write_stored(&mut out, &[]);
    out.bytes(&LAST_BLOCK);
    let mut checksum = flate2::Crc::new();
    checksum.update(input);
    out.bytes(&checksum.sum().to_le_bytes());
    out.bytes(&(input.len() as u32).to_le_bytes());
    out.into_bytes()
}
