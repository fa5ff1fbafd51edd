//! The formats of entries and snapshots.

use std::io::{self, BufReader, Read, Write};
use std::sync::LazyLock;

const MIB: usize = 1 << 20;
const FILLER_PERIOD: usize = 251;

/// Returns the 1 MiB that follow `number` in its entry. They repeat in a larger entry.
fn filler_of(number: u64) -> &'static [u8] {
    static PATTERN: LazyLock<Vec<u8>> =
        LazyLock::new(|| Vec::from_iter((0..=u8::MAX).take(FILLER_PERIOD)).repeat(MIB / FILLER_PERIOD + 2));
    &PATTERN[number as usize % FILLER_PERIOD..][..MIB]
}

pub fn entry_of(number: u64, bytes: usize) -> Vec<u8> {
    let mut entry = Vec::with_capacity(bytes);
    entry.extend(number.to_le_bytes());
    while entry.len() < bytes {
        entry.extend_from_slice(&filler_of(number)[..MIB.min(bytes - entry.len())]);
    }
    entry
}

/// Returns the number of an entry, or 0 if its bytes are wrong.
pub fn number_of(entry: &[u8]) -> u64 {
    let Some((number, filler)) = entry.split_first_chunk() else { return 0 };
    let number = u64::from_le_bytes(*number);
    if filler.chunks(MIB).all(|part| filler_of(number).starts_with(part)) {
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
    Ok(history)
}
