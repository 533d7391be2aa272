//! Writes the blocks of a DEFLATE stream (RFC 1951, sections 3.2.3 to 3.2.7).

use super::bits::Bits;
use super::huffman::{Code, Symbol};
use super::matches::{MAX_MATCH_LENGTH, Token};
use std::iter::repeat_n;

/// The first three bits of a block that is not the last.
const STORED: usize = 0b000;
const FIXED: usize = 0b010;
const DYNAMIC: usize = 0b100;
const END_OF_BLOCK: usize = 256;
const FIRST_LENGTH: usize = 257;
const MAX_LENGTH_SYMBOL: usize = 285;
/// The fixed Huffman code for literals and lengths, as runs of (number of symbols, bits per code
/// word).
const FIXED_LENGTHS: [(usize, usize); 4] = [(144, 8), (112, 9), (24, 7), (8, 8)];
const ORDER_OF_CODE_LENGTHS: [usize; 19] =
    [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];

/// Writes a block in the smallest of the three forms. On a tie, fixed is preferred to dynamic, and
/// dynamic to stored.
pub(super) fn write(out: &mut Bits, tokens: &[Token], text: &[u8]) {
    let end = (Symbol::plain(END_OF_BLOCK), None);
    let symbols: Vec<_> = tokens.iter().map(symbols).chain([end]).collect();
    let literals: Vec<Symbol> = symbols.iter().map(|(literal, _)| *literal).collect();
    let mut distances: Vec<Symbol> = symbols.iter().filter_map(|(_, distance)| *distance).collect();
    if distances.is_empty() {
        // Terraform writes a distance code even if there are no matches, and counts it in the size.
        distances.push(Symbol::plain(0));
    }
    let fixed = FIXED_LENGTHS.into_iter().flat_map(|(count, bits)| repeat_n(bits, count));
    let fixed = [fixed.collect(), vec![5; 30]].map(Code::with_lengths);
    let dynamic = [&literals, &distances].map(|symbols| Code::optimal(symbols, 15));
    let description = Description::from_codes(&dynamic);

    let cost = |codes: &[Code; 2]| 3 + codes[0].cost(&literals) + codes[1].cost(&distances);
    let fixed_cost = cost(&fixed);
    let dynamic_cost = cost(&dynamic) + description.cost();
    if u16::try_from(text.len()).is_ok() && 8 * (text.len() + 5) < fixed_cost.min(dynamic_cost) {
        return write_stored(out, text);
    }
    let [literal_code, distance_code] = if dynamic_cost < fixed_cost {
        out.number(DYNAMIC, 3);
        description.write(out);
        dynamic
    } else {
        out.number(FIXED, 3);
        fixed
    };
    for (literal, distance) in symbols {
        literal_code.write(out, literal);
        if let Some(distance) = distance {
            distance_code.write(out, distance);
        }
    }
}

/// Writes an uncompressed block. The text must be shorter than 64 KiB.
pub(super) fn write_stored(out: &mut Bits, text: &[u8]) {
    let length = text.len() as u16;
    out.number(STORED, 3);
    out.bytes(&length.to_le_bytes());
    out.bytes(&(!length).to_le_bytes());
    out.bytes(text);
}

/// The literal or length symbol of a token, and the distance symbol if it is a match.
fn symbols(token: &Token) -> (Symbol, Option<Symbol>) {
    match *token {
        Token::Literal(byte) => (Symbol::plain(byte.into()), None),
        Token::Match { length, distance } => {
            let length = match length {
                MAX_MATCH_LENGTH => Symbol::plain(MAX_LENGTH_SYMBOL),
                length => logarithmic(FIRST_LENGTH, length - 3, 2),
            };
            (length, Some(logarithmic(0, distance - 1, 1)))
        }
    }
}

/// Computes RFC 1951's tables of lengths and distances. A symbol encodes a number's magnitude and
/// the `precision` bits after its leading one; the remaining bits are extra bits.
fn logarithmic(first: usize, number: usize, precision: u32) -> Symbol {
    let extra_width = number.max(1).ilog2().saturating_sub(precision) as usize;
    let index = first + (extra_width << precision) + (number >> extra_width);
    Symbol { index, extra: number % (1 << extra_width), extra_width }
}

/// The header of a dynamic block, which describes its two Huffman codes.
struct Description {
    /// Pairs of a value and its width in bits: the sizes of the alphabets, then the code lengths of
    /// `code`.
    fields: Vec<(usize, usize)>,
    code: Code,
    runs: Vec<Symbol>,
}

impl Description {
    fn from_codes([literals, distances]: &[Code; 2]) -> Description {
        let lengths = [&*literals.lengths, &*distances.lengths].concat();
        let runs: Vec<Symbol> =
            lengths.chunk_by(|a, b| a == b).flat_map(|run| repeated(run[0], run.len())).collect();
        let code = Code::optimal(&runs, 7);
        let ordered =
            ORDER_OF_CODE_LENGTHS.map(|index| code.lengths.get(index).copied().unwrap_or(0));
        let written = ordered.iter().rposition(|length| *length > 0).unwrap_or(0).max(3) + 1;
        let mut fields = vec![
            (literals.lengths.len() - FIRST_LENGTH, 5),
            (distances.lengths.len() - 1, 5),
            (written - 4, 4),
        ];
        fields.extend(ordered[..written].iter().map(|length| (*length, 3)));
        Description { fields, code, runs }
    }

    fn cost(&self) -> usize {
        self.fields.iter().map(|(_, width)| width).sum::<usize>() + self.code.cost(&self.runs)
    }

    fn write(&self, out: &mut Bits) {
        for (value, width) in &self.fields {
            out.number(*value, *width);
        }
        for run in &self.runs {
            self.code.write(out, *run);
        }
    }
}

/// Run-length encodes a code length that repeats `times` times. Each symbol covers as many repeats
/// as it can.
fn repeated(length: usize, mut times: usize) -> Vec<Symbol> {
    let mut symbols = Vec::new();
    while times > 0 {
        let (index, least, extra_width) = match (length, times) {
            (0, 11..) => (18, 11, 7),
            (0, 3..) => (17, 3, 3),
            (_, 3..) if !symbols.is_empty() => (16, 3, 2),
            _ => (length, 1, 0),
        };
        let extra = (times - least).min((1 << extra_width) - 1);
        symbols.push(Symbol { index, extra, extra_width });
        times -= least + extra;
    }
    symbols
}
