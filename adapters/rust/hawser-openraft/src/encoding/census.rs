//! Counts the parts of a value that plain MessagePack can lose.

use std::cell::Cell;
use std::collections::BTreeMap;

/// Where a `Some` is: the name of the innermost field, and the type of its content.
pub(super) type Site = (&'static str, &'static str);

/// The counts do not depend on the order of a hash table, which changes when it is decoded.
#[derive(Default, PartialEq)]
pub(super) struct Census {
    /// Counts each `Some` whose content is written as nil, like `None`.
    somes: BTreeMap<Site, usize>,
    /// Counts unit structs, numbers of 128 bits, and values that ask whether the format is human-readable.
    /// serde can misread these inside a flattened field, or an untagged or internally tagged enum.
    others: Cell<usize>,
}

impl Census {
    pub(super) fn add_some(&mut self, site: Site) {
        *self.somes.entry(site).or_default() += 1;
    }

    pub(super) fn add_other(&self) {
        self.others.set(self.others.get() + 1);
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.somes.is_empty() && self.others.get() == 0
    }

    /// Returns the sites for which `arrived` has a lower count.
    pub(super) fn lost_in<'a>(&'a self, arrived: &'a Census) -> impl Iterator<Item = Site> + 'a {
        let is_lost = |(site, count): &(&Site, &usize)| arrived.somes.get(*site) < Some(*count);
        self.somes.iter().filter(is_lost).map(|(site, _)| *site)
    }
}
