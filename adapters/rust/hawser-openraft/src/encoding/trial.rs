//! Chooses the form of a value with doubtful parts, by decoding it as a follower would.

use super::census::{differences, Doubt, Field, Part};
use super::writer::{binary_parts, count_somes_of_nil, write_exact, Exact};
use super::{decode_first, Value, EXACT};
use std::collections::BTreeSet;
use std::io;

/// A small hash table can have the same order in several decoded copies by chance.
const DECODINGS_MAX: usize = 32;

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
    let in_plain = changes(value, &exact, plain);
    if in_plain.as_ref().is_ok_and(Vec::is_empty) {
        return Ok(None);
    }
    // Each round marks the places that have lost a `Some` in the last one.
    let in_exact = loop {
        let changed = changes(value, &exact, &exact.bytes);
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
    let (mut changed, in_other) = if is_better { (in_exact?, in_plain) } else { (in_plain?, in_exact) };
    // A text that neither form keeps can differ each time that it is written, as a ciphertext does.
    let is_text = |part: &&Part| matches!(part.doubt, Doubt::Text(_));
    let other_texts =
        in_other.as_ref().map(|all| BTreeSet::from_iter(all.iter().filter(is_text).map(Part::place)));
    changed
        .retain(|part| !is_text(&part) || other_texts.as_ref().is_ok_and(|all| !all.contains(&part.place())));
    expect_unread(value, &marked, &changed)?;
    Ok(is_better.then_some(exact.bytes))
}

/// Compares `value`, whose exact form is `sent`, with the copy that `bytes` yields.
fn changes<T: Value>(value: &T, sent: &Exact, bytes: &[u8]) -> Changes {
    let copy = decode_first::<T>(bytes)?;
    let arrived = write_exact(&copy, &BTreeSet::new(), None)?;
    Ok([differences(&sent.parts, &arrived.parts), binary_changes(value, &copy, bytes)?].concat())
}

/// Returns the parts whose binary form differs in `copy`, which was decoded from `bytes`. Leaves out those that
/// differ each time they are written or decoded, as a ciphertext or the order of a hash table does.
fn binary_changes<T: Value>(value: &T, copy: &T, bytes: &[u8]) -> Changes {
    let (sent, arrived) = (binary_parts(value)?, binary_parts(copy)?);
    let mut changed = differences(&sent, &arrived);
    // The plain form carries the binary form itself, so only the type's own decoding can reorder it.
    let is_plain = bytes.first() != Some(&EXACT);
    if changed.is_empty() || (is_plain && differences(&unordered(&sent), &unordered(&arrived)).is_empty()) {
        return Ok(Vec::new());
    }
    let mut unsteady = differences(&sent, &binary_parts(value)?);
    for _ in 0..DECODINGS_MAX {
        unsteady.extend(differences(&arrived, &binary_parts(&decode_first::<T>(bytes)?)?));
        let places = BTreeSet::from_iter(unsteady.iter().map(Part::place));
        changed.retain(|part| !places.contains(&part.place()));
        if changed.is_empty() {
            break;
        }
    }
    Ok(changed)
}

/// Returns binary parts without the order of their bytes.
fn unordered(parts: &[Part]) -> Vec<Part> {
    let mut parts = parts.to_vec();
    for part in &mut parts {
        if let Doubt::Binary { position, bytes } = &mut part.doubt {
            *position = 0;
            bytes.sort_unstable();
        }
    }
    parts
}

/// Fails unless each changed part is in a field that the type does not read.
fn expect_unread<T: Value>(value: &T, marked: &BTreeSet<Part>, changed: &[Part]) -> io::Result<()> {
    let mut unread = BTreeSet::new();
    for part in changed {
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
