//! Decides whether the differences between a value and its decoded copy are harmless.

use super::census::{Aspect, Census, Detail, Field, Key, Part};
use super::forms::{decode_first, json_form, write, Value, Written};
use super::writer::Style;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// A small hash table can have the same order in several decoded copies by chance.
const DECODINGS_MAX: usize = 32;

type Changes<'a> = BTreeMap<Key, &'a Part>;

/// Returns the census of what `value` writes in the styles of all `views`.
pub(super) fn census(value: &impl Value, views: &[&Written], detail: Detail) -> io::Result<Census> {
    let mut census = Census::new(detail);
    for view in views {
        let written = write(value, view.style.clone(), Some(census))?;
        census = *written.outline.census.expect("the writer returns its census");
    }
    Ok(census)
}

pub(super) struct Comparison<'a, T> {
    value: &'a T,
    views: &'a [&'a Written<'a>],
    /// The form from which the copy is decoded.
    bytes: &'a [u8],
    /// The style in which fields are spoiled.
    style: &'a Style,
    detail: Detail,
    sent: Census,
    arrived: Census,
}

impl<'a, T: Value> Comparison<'a, T> {
    pub(super) fn new(
        value: &'a T,
        views: &'a [&'a Written<'a>],
        bytes: &'a [u8],
        style: &'a Style,
        detail: Detail,
    ) -> io::Result<Self> {
        let arrived = census(&decode_first::<T>(bytes)?, views, detail)?;
        Ok(Comparison { value, views, bytes, style, detail, sent: census(value, views, detail)?, arrived })
    }

    /// Fails if a part changes, unless the type does not read it, it is a string that the type normalizes, or it is
    /// *unsteady*: it differs each time that it is written or decoded, as a ciphertext does.
    pub(super) fn expect_harmless(&self) -> io::Result<()> {
        let (mut changed, mut unsteady) = (self.sent.differences(&self.arrived), BTreeSet::new());
        for round in 1..=DECODINGS_MAX {
            if changed.is_empty() {
                break;
            }
            unsteady.extend(self.sent.changed_keys(&self.census(self.value)?));
            unsteady.extend(self.arrived.changed_keys(&self.census(&decode_first(self.bytes)?)?));
            changed.retain(|key, _| !unsteady.contains(key));
            if matches!(round, 1 | DECODINGS_MAX) {
                self.excuse_unread(&mut changed, &unsteady);
                self.excuse_normalized(&mut changed);
            }
            // Chance adds and removes no part.
            if !changed.keys().all(|key| self.is_in_both(key)) {
                break;
            }
        }
        match changed.values().min_by_key(|part| part.position) {
            Some(part) => Err(io::Error::other(format!("a {} would arrive changed", part.type_name))),
            None => Ok(()),
        }
    }

    fn census(&self, value: &T) -> io::Result<Census> {
        census(value, self.views, self.detail)
    }

    fn is_in_both(&self, key: &Key) -> bool {
        self.sent.parts.contains_key(key) && self.arrived.parts.contains_key(key)
    }

    /// Removes the strings that change in the same way in JSON, as a decimal "-0" does, if only strings have changed.
    /// Keeps those of a type with two forms, because its human-readable form may be rounded.
    fn excuse_normalized(&self, changed: &mut Changes) {
        if changed.is_empty() || !changed.keys().all(|key| key.1 == Aspect::Text && self.is_in_both(key)) {
            return;
        }
        let inexcusable = || {
            let mut keys =
                self.arrived.changed_keys(&self.census(&decode_first(&json_form(self.value)?).ok()?).ok()?);
            if let [binary, text] = self.views {
                let alone = |view| census(self.value, &[view], self.detail).ok();
                keys.extend(alone(binary)?.changed_keys(&alone(text)?));
            }
            Some(keys)
        };
        if let Some(keys) = inexcusable() {
            changed.retain(|key, _| keys.contains(key));
        }
    }

    /// Removes the parts in fields that the type does not read. Stops at the first other part, because each attempt
    /// decodes the whole value. Begins with the parts that no other rule can excuse.
    fn excuse_unread(&self, changed: &mut Changes, unsteady: &BTreeSet<Key>) {
        let mut namesakes = BTreeMap::<u64, BTreeSet<u64>>::new();
        for field in changed.values().flat_map(|part| &part.fields) {
            namesakes.entry(field.name).or_default().insert(field.place);
        }
        let mut parts = Vec::from_iter(changed.iter());
        parts.sort_by_key(|(key, part)| (self.is_in_both(key), key.1 == Aspect::Text, part.position));
        let (mut tried, mut unread) = (BTreeSet::new(), BTreeSet::new());
        for (_, part) in parts {
            if is_in(part, &unread) {
                continue;
            }
            // A field is also tried alone, because another variant can read a field of the same name.
            let attempts =
                |field: &Field| namesakes.remove(&field.name).into_iter().chain([[field.place].into()]);
            let mut attempts = part.fields.iter().rev().flat_map(attempts);
            match attempts.find(|places| tried.insert(places.clone()) && self.are_unread(places, unsteady)) {
                Some(places) => unread.extend(places),
                None => break,
            }
        }
        changed.retain(|_, part| !is_in(part, &unread));
    }

    /// Returns true if spoiling the fields at `places` has no effect on them, as with `skip_deserializing`.
    fn are_unread(&self, places: &BTreeSet<u64>, unsteady: &BTreeSet<Key>) -> bool {
        let style = Style { spoiled: places.clone(), ..self.style.clone() };
        let Some(spoiled) = self.spoiled_copy(&style) else { return false };
        if self
            .arrived
            .differences(&spoiled)
            .iter()
            .any(|(key, part)| is_in(part, places) && !unsteady.contains(key))
        {
            return false;
        }
        // A type around the struct can swallow the error. Then a spoiled struct has the same result as a spoiled field.
        let fallback = self.spoiled_copy(&Style { spoils_owners: true, ..style });
        fallback.is_none_or(|fallback| !fallback.changed_keys(&spoiled).is_subset(unsteady))
    }

    /// Returns the census of the copy that arrives in a style with spoiled fields. The copy must still have those
    /// fields, because an untagged enum could have taken a variant that lacks them.
    fn spoiled_copy(&self, style: &Style) -> Option<Census> {
        let sent = write(self.value, style.clone(), None).ok()?;
        let copy = decode_first(&sent.bytes).ok()?;
        let count = write(&copy, style.clone(), None).ok()?.outline.spoiled_fields;
        (count > 0 && count == sent.outline.spoiled_fields).then(|| self.census(&copy).ok())?
    }
}

/// Returns true if `part` is in a field at one of the `places`.
fn is_in(part: &Part, places: &BTreeSet<u64>) -> bool {
    part.fields.iter().any(|field| places.contains(&field.place))
}
