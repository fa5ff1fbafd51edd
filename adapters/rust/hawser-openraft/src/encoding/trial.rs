//! Chooses the form of a value, by decoding it as a follower would and comparing the copy with it.

use super::census::Detail;
use super::comparison::{census, Comparison};
use super::forms::{decode_first, json_form, write, Value, Written};
use super::reader::Reader;
use super::writer::Style;
use std::collections::BTreeMap;
use std::io;
use std::panic::{catch_unwind, AssertUnwindSafe};

/// Returns the first form in which `value` arrives unchanged, or None if that is `plain`. Fails if there is none.
pub(super) fn other_form<T: Value>(
    value: &T,
    style: &Style,
    plain: io::Result<Written>,
) -> io::Result<Option<Vec<u8>>> {
    let (plain, exact_style) = (plain.as_ref(), Style { is_exact: true, ..style.clone() });
    let has_asked = plain.map_or(true, |plain| plain.outline.has_asked.get());
    let text = || write(value, exact_style.clone(), None).ok();
    let asked_text = has_asked.then(text).flatten();
    if let (Err(error), None) = (plain, &asked_text) {
        return Err(io::Error::other(error.to_string()));
    }
    let mut trial = Trial { value, views: plain.into_iter().chain(&asked_text).collect() };
    if let Some(plain) = plain.ok().filter(|plain| trial.is_equal(&decode_first(&plain.bytes))) {
        trust_if_direct::<T>(plain);
        return Ok(None);
    }
    let exact = match trial.exact_form(exact_style.clone()) {
        Ok((exact, true)) => return Ok(Some(exact.bytes.into())),
        other => other.map(|(exact, _)| exact),
    };
    // A copy can have a type with two forms where the value has none, such as a `Uuid` in the place of bytes.
    let unasked_text = (!has_asked).then(text).flatten();
    trial.views.extend(&unasked_text);
    trial.harmless_form(plain.ok(), exact)
}

/// Decodes a plain form only to see what the type asks of the reader.
fn probe<T: Value>(plain: &[u8]) -> Reader<'_> {
    let mut reader = Reader::probe(plain);
    reader.is_ambiguous |=
        !catch_unwind(AssertUnwindSafe(|| T::deserialize(&mut reader).is_ok())).unwrap_or(false);
    reader
}

/// Trusts the shapes of a value that has arrived in the plain form, unless that could depend on its data.
fn trust_if_direct<T: Value>(plain: &Written) {
    if plain.outline.has_asked.get() {
        return;
    }
    let reader = probe::<T>(&plain.bytes);
    if !reader.is_ambiguous && !reader.has_asked.get() {
        plain.outline.trust();
    }
}

/// Returns the places that `sent` lists more often than `arrived`.
fn lost(sent: &[u64], arrived: &[u64]) -> Vec<u64> {
    let mut balances = BTreeMap::<u64, isize>::new();
    sent.iter().for_each(|&place| *balances.entry(place).or_default() += 1);
    arrived.iter().for_each(|&place| *balances.entry(place).or_default() -= 1);
    balances.into_iter().filter(|&(_, balance)| balance > 0).map(|(place, _)| place).collect()
}

struct Trial<'a, T> {
    value: &'a T,
    /// The value in the styles in which it is compared. The binary and the human-readable form of a type can each
    /// say more than the other one.
    views: Vec<&'a Written<'a>>,
}

impl<T: Value> Trial<'_, T> {
    /// Returns true if `copy` writes the same as the value, except for the order of elements.
    fn is_equal(&self, copy: &io::Result<T>) -> bool {
        let Ok(copy) = copy else { return false };
        let mut has_same_bytes = true;
        for sent in &self.views {
            let Ok(copy) = write(copy, sent.style.clone(), None) else { return false };
            if (copy.outline.sum, &copy.outline.has_asked) != (sent.outline.sum, &sent.outline.has_asked) {
                return false;
            }
            has_same_bytes &= copy.bytes == sent.bytes;
        }
        let total = |value| census(value, &self.views, Detail::Total).ok().map(|census| census.total);
        has_same_bytes || total(self.value).is_some_and(|sent| total(copy) == Some(sent))
    }

    /// Returns the exact form, and whether its copy is equal. Each round marks the places that have lost a `Some`
    /// in the last one, or else those that have lost bytes.
    fn exact_form(&self, mut style: Style) -> io::Result<(Written<'static>, bool)> {
        loop {
            let sent = write(self.value, style.clone(), None)?;
            let copy = decode_first(&sent.bytes);
            if self.is_equal(&copy) {
                return Ok((sent, true));
            }
            let arrived = copy.and_then(|copy| write(&copy, style.clone(), None));
            let arrived = arrived.map(|arrived| arrived.outline).unwrap_or_default();
            style.marked_somes.extend(lost(&sent.outline.somes_of_nil, &arrived.somes_of_nil));
            if style == sent.style {
                style.listed_blobs.extend(lost(&sent.outline.blobs, &arrived.blobs));
            }
            if style == sent.style {
                return Ok((sent, false));
            }
        }
    }

    /// Returns the first form whose copy differs only harmlessly, or None if that is `plain`.
    fn harmless_form(
        &self,
        plain: Option<&Written>,
        exact: io::Result<Written>,
    ) -> io::Result<Option<Vec<u8>>> {
        if let Some(plain) = plain {
            let detail = if probe::<T>(&plain.bytes).is_ambiguous { Detail::Strict } else { Detail::Lenient };
            if self.expect_harmless(&plain.bytes, &plain.style, detail).is_ok() {
                trust_if_direct::<T>(plain);
                return Ok(None);
            }
        }
        let exact =
            exact.map_err(|error| io::Error::other(format!("it needs the extended form, but {error}")))?;
        let check = |bytes: &[u8]| self.expect_harmless(bytes, &exact.style, Detail::Strict);
        let Err(error) = check(&exact.bytes) else { return Ok(Some(exact.bytes.into())) };
        json_form(self.value).filter(|json| check(json).is_ok()).map(Some).ok_or(error)
    }

    fn expect_harmless(&self, bytes: &[u8], style: &Style, detail: Detail) -> io::Result<()> {
        Comparison::new(self.value, &self.views, bytes, style, detail)?.expect_harmless()
    }
}
