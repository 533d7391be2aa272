//! Seeded mutations of the inputs in `fuzz/corpus`: a short, repeatable fuzzing run that needs no
//! instrumented build.

use std::{fs, panic};

use crate::kept::corpus;

/// Mutants per target, unless the environment variable `MUTANTS` sets another number.
const MUTANTS: usize = 1_500;

/// Bytes that matter in HCL, JSON or MessagePack.
const SPECIAL: &[u8] = b"\"\\{}[],:=#/*\n-.09e\x00\x7f\x80\x90\xa0\xc0\xc3\xc7\xd4\xdb\xdd\xdf\xff";

/// The xorshift64 generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 % bound.max(1) as u64) as usize
    }
}

fn mutate(input: &mut Vec<u8>, random: &mut Random) {
    if input.is_empty() {
        return;
    }
    let at = random.below(input.len());
    let end = input.len().min(at + 1 + random.below(24));
    match random.below(8) {
        0..=2 => input[at] ^= 1 << random.below(8),
        3 | 4 => input[at] = SPECIAL[random.below(SPECIAL.len())],
        5 => {
            input.drain(at..end);
        }
        6 => {
            let copy = input[at..end].to_vec();
            let to = random.below(input.len());
            input.splice(to..to, copy);
        }
        _ => input.truncate(at),
    }
}

fn holds_for_mutants(target: &str, property: fn(&[u8]) -> bool) {
    let mut seeds = Vec::new();
    for path in corpus(target) {
        println!("{}", path.display());
        let seed = fs::read(&path).unwrap();
        let must_be_valid = path.file_name().unwrap().to_string_lossy().starts_with("valid-");
        assert!(property(&seed) || !must_be_valid, "{} is rejected", path.display());
        seeds.push(seed);
    }
    let mutants = std::env::var("MUTANTS").map_or(MUTANTS, |count| count.parse().unwrap());
    let mut random = Random(0x9e37_79b9_7f4a_7c15);
    let mut accepted = 0;
    for _ in 0..mutants {
        let mut input = seeds[random.below(seeds.len())].clone();
        for _ in 0..=random.below(2) {
            mutate(&mut input, &mut random);
        }
        match panic::catch_unwind(|| property(&input)) {
            Ok(is_accepted) => accepted += usize::from(is_accepted),
            Err(_) => panic!("{target} fails for b\"{}\"", input.escape_ascii()),
        }
    }
    println!("{target}: {accepted} of {mutants} mutants were accepted");
    assert!(0 < accepted && accepted < mutants, "the mutants must reach both outcomes");
}

#[test]
fn hcl1() {
    holds_for_mutants("hcl1", properties::hcl1);
}

#[test]
fn saved_plan() {
    holds_for_mutants("saved_plan", properties::saved_plan);
}

#[test]
fn state_file() {
    holds_for_mutants("state_file", properties::state_file);
}
