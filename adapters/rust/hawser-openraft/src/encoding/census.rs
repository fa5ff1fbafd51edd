//! Sums up what a value writes at each of its places, so that it can be compared with a decoded copy.
//!
//! All elements of a sequence or a map have the same place, because the order of a hash table changes when it is
//! decoded.

use super::hashes::{hash, mix};
use std::any::type_name;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Aspect {
    /// The types that write there. Often only these distinguish the variants of an untagged enum.
    Types,
    Content,
    /// The characters of strings, other than tags and the names of fields.
    Text,
}

/// A named field.
#[derive(Clone, Copy)]
pub(super) struct Field {
    pub(super) place: u64,
    /// A hash of the name and of the type that has the field. In a recursive type, many places have the same one.
    pub(super) name: u64,
}

/// A place, and what is summed up there.
pub(super) type Key = (u64, Aspect);

pub(super) struct Part {
    sum: u64,
    /// The number of parts that were written before this one.
    pub(super) position: usize,
    pub(super) type_name: &'static str,
    /// The fields that contain the part, the outermost first.
    pub(super) fields: Vec<Field>,
}

/// What a census notes.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Detail {
    /// Only the sum of all content.
    Total,
    /// Parts without their types and the order of their bytes. Both can differ between equal values.
    Lenient,
    /// Parts with all aspects.
    #[default]
    Strict,
}

#[derive(Default)]
pub(super) struct Census {
    detail: Detail,
    pub(super) total: u64,
    pub(super) parts: BTreeMap<Key, Part>,
    /// The type of the value that was begun last.
    pub(super) type_name: &'static str,
    /// The fields that are being written.
    pub(super) fields: Vec<Field>,
}

impl Census {
    pub(super) fn new(detail: Detail) -> Self {
        Census { detail, ..Default::default() }
    }

    #[cold]
    pub(super) fn add_type(&mut self, place: u64, name: &str) {
        if self.detail == Detail::Strict {
            self.add((place, Aspect::Types), hash(place, name.as_bytes()));
        }
    }

    #[cold]
    pub(super) fn add_content(&mut self, place: u64, kind: &str, bytes: &[u8]) {
        // serde writes tags and the names of flattened fields with the type `str`.
        if kind == "&str" && self.type_name != type_name::<str>() {
            self.add_bytes((place, Aspect::Content), kind.as_bytes());
            self.add_bytes((place, Aspect::Text), bytes);
        } else {
            self.add_bytes((place, Aspect::Content), bytes);
        }
    }

    fn add_bytes(&mut self, key @ (place, _): Key, bytes: &[u8]) {
        let any_order = || bytes.iter().map(|&byte| mix(place, byte.into())).fold(0, u64::wrapping_add);
        match self.detail {
            Detail::Total => self.total = self.total.wrapping_add(mix(hash(place, bytes), 0)),
            Detail::Lenient => self.add(key, any_order()),
            Detail::Strict => self.add(key, hash(place, bytes)),
        }
    }

    fn add(&mut self, key: Key, term: u64) {
        let (position, type_name) = (self.parts.len(), self.type_name);
        let new = || Part { sum: 0, position, type_name, fields: self.fields.clone() };
        let part = self.parts.entry(key).or_insert_with(new);
        part.sum = part.sum.wrapping_add(mix(term, 0));
    }

    /// Returns the parts that differ, or that only one census has.
    pub(super) fn differences<'a>(&'a self, other: &'a Census) -> BTreeMap<Key, &'a Part> {
        let sum = |census: &Census, key| census.parts.get(key).map(|part| part.sum);
        let all = other.parts.iter().chain(&self.parts);
        all.filter(|(key, _)| sum(self, key) != sum(other, key)).map(|(key, part)| (*key, part)).collect()
    }

    /// Returns the keys of [`Census::differences`].
    pub(super) fn changed_keys(&self, other: &Census) -> BTreeSet<Key> {
        self.differences(other).into_keys().collect()
    }
}
