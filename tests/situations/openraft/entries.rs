//! The formats of entries and snapshots.

use std::io::{self, BufReader, Read, Write};
use std::sync::LazyLock;

const MIB: usize = 1 << 20;
const NUMBER_BYTES: usize = 8;
/// The number of places in the pattern at which a filler can begin. It is a prime.
const FILLER_STARTS: usize = 2097143;

/// Returns random bytes, of which every second 256 KiB compress well. A member that is measured gets bytes
/// that repeat.
fn make_pattern() -> Vec<u8> {
    let is_measured = matches!(std::env::var("MEMBER_LOG").as_deref(), Ok("memory" | "disk"));
    let mut state = 1u64;
    let byte_at = |position: usize| {
        state = state.wrapping_mul(6364136223846793005).wrapping_add(1);
        match (is_measured, (position >> 18) % 2) {
            (true, _) => (position % 251) as u8,
            (false, 0) => (state >> 56) as u8,
            (false, _) => (state >> 62) as u8,
        }
    };
    (0..FILLER_STARTS + MIB).map(byte_at).collect()
}

/// Returns the 1 MiB that begin at the byte `at` of an entry.
fn filler_of(number: u64, at: usize) -> &'static [u8] {
    static PATTERN: LazyLock<Vec<u8>> = LazyLock::new(make_pattern);
    &PATTERN[(number as usize).wrapping_mul(40503).wrapping_add(at) % FILLER_STARTS..][..MIB]
}

pub fn entry_of(number: u64, bytes: usize) -> Vec<u8> {
    let mut entry = Vec::with_capacity(bytes);
    entry.extend(&number.to_le_bytes()[..NUMBER_BYTES.min(bytes)]);
    while entry.len() < bytes {
        entry.extend_from_slice(&filler_of(number, entry.len())[..MIB.min(bytes - entry.len())]);
    }
    entry
}

/// Returns what a history has for an entry: its number, or 0 if its bytes or its size are wrong.
pub fn number_of(entry: &[u8]) -> u64 {
    let size = entry.len() as u64;
    let Some((number, filler)) = entry.split_first_chunk() else {
        let start = entry.iter().rfold(0, |start, &byte| (start << 8) | u64::from(byte));
        return ((0x80 + size) << 56) | start;
    };
    let number = u64::from_le_bytes(*number);
    let mut parts = (NUMBER_BYTES..).step_by(MIB).zip(filler.chunks(MIB));
    if [0, size].contains(&(number >> 32)) && parts.all(|(at, part)| filler_of(number, at).starts_with(part))
    {
        number
    } else {
        0
    }
}

pub fn write_snapshot(mut snapshot: impl Write, history: &[u64], ballast_mib: u64) -> io::Result<()> {
    snapshot.write_all(&rmp_serde::to_vec(&(history, ballast_mib)).map_err(io::Error::other)?)?;
    (1..=ballast_mib).try_for_each(|number| snapshot.write_all(&entry_of(number, MIB)))
}

/// Returns the history in a snapshot, or an error if the snapshot is damaged.
pub fn read_snapshot(snapshot: impl Read, checks_ballast: bool) -> io::Result<Vec<u64>> {
    let mut snapshot = BufReader::new(snapshot);
    let (history, ballast_mib): (Vec<u64>, u64) =
        rmp_serde::from_read(&mut snapshot).map_err(io::Error::other)?;
    if !checks_ballast {
        return Ok(history);
    }
    let mut ballast = vec![0; MIB];
    for number in 1..=ballast_mib {
        snapshot.read_exact(&mut ballast)?;
        if number_of(&ballast) != number {
            return Err(io::Error::other(format!("MiB {number} of a snapshot is damaged")));
        }
    }
    if snapshot.read(&mut ballast)? != 0 {
        return Err(io::Error::other("a snapshot is too long"));
    }
    Ok(history)
}
