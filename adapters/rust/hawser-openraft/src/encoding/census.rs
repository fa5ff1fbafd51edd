//! Lists the parts of a value that MessagePack or serde can misread.

use std::borrow::Cow;
use std::collections::BTreeMap;

/// A named field of a type.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Field {
    pub(super) name: Cow<'static, str>,
    /// Empty in a struct, and wherever serde writes a variant like one.
    pub(super) variant: &'static str,
    pub(super) owner: &'static str,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    /// A `Some` whose content is written as nil, like `None`.
    SomeOfNil,
    /// A unit struct, a number of 128 bits, or a value that asks whether the format is human-readable.
    /// serde can misread these inside a flattened field, or an untagged or internally tagged enum.
    Buffered,
    /// The human-readable form of a value, which can say more than the binary one.
    Text(String),
    /// A piece of the binary form of a value that has asked, which can say more than the human-readable one. Each
    /// field and each element of a hash table is a piece of its own, with its position in the rest of the value.
    Binary { position: usize, bytes: Vec<u8> },
}

/// A doubtful part. It has no index, because the order of a hash table changes when it is decoded.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Part {
    pub(super) doubt: Doubt,
    /// The fields that contain the part, the outermost first.
    pub(super) path: Vec<Field>,
    pub(super) type_name: &'static str,
}

impl Part {
    /// Returns what identifies the part without its content.
    pub(super) fn place(&self) -> (&[Field], &str) {
        (&self.path, self.type_name)
    }
}

/// Returns the parts that one list has more often than the other.
pub(super) fn differences(sent: &[Part], arrived: &[Part]) -> Vec<Part> {
    if sent == arrived {
        return Vec::new();
    }
    let mut balances = BTreeMap::<&Part, isize>::new();
    sent.iter().for_each(|part| *balances.entry(part).or_default() += 1);
    arrived.iter().for_each(|part| *balances.entry(part).or_default() -= 1);
    let repeated = |(part, balance): (_, isize)| std::iter::repeat_n(part, balance.unsigned_abs());
    balances.into_iter().flat_map(repeated).cloned().collect()
}
