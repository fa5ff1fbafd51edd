//! Chooses the form of a value with doubtful parts, by decoding it as a follower would.

use super::census::{differences, Doubt, Field, Part};
use super::writer::{count_somes_of_nil, write_exact, write_plain, Exact};
use super::{decode_first, Value};
use std::collections::BTreeSet;
use std::io;

/// The parts that differ between a value and its decoded copy, or the reason why there is no copy.
type Changes = io::Result<Vec<Part>>;

/// Returns the exact form of `value` if fewer parts change in it than in `plain`, and otherwise None.
/// Fails if a part changes even in the better form, unless the type does not read that part.
pub(super) fn better_form<T: Value>(value: &T, plain: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let mut marked = BTreeSet::new();
    // A value without a human-readable form has only the plain one.
    let Ok(mut exact) = write_exact(value, &marked, None) else {
        if count_somes_of_nil(value)? != count_somes_of_nil(&decode_first::<T>(plain)?)? {
            return Err(io::Error::other("it needs the extended form, but has no human-readable form"));
        }
        return Ok(None);
    };
    let in_plain = changes::<T>(&exact, plain);
    if in_plain.as_ref().is_ok_and(Vec::is_empty) {
        return Ok(None);
    }
    // Each round marks the places that have lost a `Some` in the last one.
    let in_exact = loop {
        let changed = changes::<T>(&exact, &exact.bytes);
        let count = marked.len();
        let suspects = changed.as_ref().unwrap_or(&exact.parts);
        marked.extend(suspects.iter().filter(|part| part.doubt == Doubt::SomeOfNil).cloned());
        if marked.len() == count {
            break changed;
        }
        exact = write_exact(value, &marked, None)?;
    };
    let count = |changes: &Changes| changes.as_ref().map_or(usize::MAX, Vec::len);
    let is_better = count(&in_exact) < count(&in_plain);
    expect_unread(value, &marked, &if is_better { in_exact } else { in_plain }?)?;
    if is_better {
        expect_same_binary::<T>(&exact.bytes, plain)?;
    }
    Ok(is_better.then_some(exact.bytes))
}

/// Fails if the exact form changes what the plain form keeps, because a human-readable form can say less than the
/// binary one. The copy may lack what the type does not read from the plain form either.
fn expect_same_binary<T: Value>(exact: &[u8], plain: &[u8]) -> io::Result<()> {
    let binary_of_copy = |bytes: &[u8]| {
        let mut binary = Vec::new();
        write_plain(&mut binary, &decode_first::<T>(bytes)?, usize::MAX).map_err(io::Error::other)?;
        io::Result::Ok(count_bytes(&binary))
    };
    let arrived = binary_of_copy(exact)?;
    if arrived == count_bytes(plain) || binary_of_copy(plain).is_ok_and(|kept| kept == arrived) {
        return Ok(());
    }
    Err(io::Error::other("it needs the extended form, but its human-readable form loses a part of it"))
}

/// Returns how often each byte occurs. Unlike the bytes, that does not depend on the order of a hash table.
fn count_bytes(bytes: &[u8]) -> [usize; 256] {
    let mut counts = [0; 256];
    bytes.iter().for_each(|&byte| counts[usize::from(byte)] += 1);
    counts
}

fn changes<T: Value>(sent: &Exact, bytes: &[u8]) -> Changes {
    let arrived = write_exact(&decode_first::<T>(bytes)?, &BTreeSet::new(), None)?;
    Ok(differences(&sent.parts, &arrived.parts))
}

/// Fails unless each changed part is in a field that the type does not read.
fn expect_unread<T: Value>(value: &T, marked: &BTreeSet<Part>, changed: &[Part]) -> io::Result<()> {
    let mut unread = BTreeSet::new();
    // A text can differ each time that it is written, as a ciphertext does.
    for part in changed.iter().filter(|part| !matches!(part.doubt, Doubt::Text(_))) {
        if part.path.iter().any(|field| unread.contains(field)) {
            continue;
        }
        let Some(field) = part.path.iter().rfind(|field| is_unread(value, marked, field)) else {
            return Err(io::Error::other(format!("a {} would arrive changed", part.type_name)));
        };
        unread.insert(field);
    }
    Ok(())
}

/// Returns true if the type accepts nonsense in `field`, as with `skip_deserializing`. The copy must still have
/// the field, because an untagged enum could have taken a variant that lacks it.
fn is_unread<T: Value>(value: &T, marked: &BTreeSet<Part>, field: &Field) -> bool {
    let spoil = |value: &T| write_exact(value, marked, Some(field));
    let copy = spoil(value).and_then(|spoiled| decode_first(&spoiled.bytes));
    copy.and_then(|copy| spoil(&copy)).is_ok_and(|spoiled| spoiled.has_field)
}
