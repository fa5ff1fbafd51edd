//! The hashes of places and shapes.

/// Returns a hash of two numbers, the first of which is a hash.
#[inline]
#[allow(clippy::cast_possible_truncation)] // Both halves are used.
pub(super) fn mix(seed: u64, number: u64) -> u64 {
    let product = u128::from(seed ^ number ^ 0x243f_6a88_85a3_08d3) * 0x9e37_79b9_7f4a_7c15;
    product as u64 ^ (product >> 64) as u64
}

#[inline]
pub(super) fn hash(seed: u64, bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let seed = words.iter().fold(seed, |seed, word| mix(seed, u64::from_le_bytes(*word)));
    mix(seed, rest.iter().fold(1, |word, &byte| word << 8 | u64::from(byte)))
}
