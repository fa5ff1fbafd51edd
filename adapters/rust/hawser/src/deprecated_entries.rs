//! The entries of [`crate::Handler::borrowed_message`].

#![allow(deprecated)]

use crate::{Entry, EntryView, EntryViews};

/// An entry of a received message, whose data is in the memory of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[deprecated(since = "0.3.0", note = "use `EntryView` in `Handler::message_view`")]
pub struct BorrowedEntry<'a> {
    pub term: u64,
    pub index: u64,
    /// [`Entry::NORMAL`], [`Entry::CONF_CHANGE`], ...
    pub kind: u32,
    pub data: &'a [u8],
}

impl From<BorrowedEntry<'_>> for Entry {
    fn from(entry: BorrowedEntry) -> Self {
        Entry { term: entry.term, index: entry.index, kind: entry.kind, data: entry.data.to_vec() }
    }
}

/// The entries of a received message.
#[derive(Clone, Debug)]
#[deprecated(since = "0.3.0", note = "use `EntryViews` in `Handler::message_view`")]
pub struct Entries<'a>(pub(crate) EntryViews<'a>);

impl<'a> Iterator for Entries<'a> {
    type Item = BorrowedEntry<'a>;

    fn next(&mut self) -> Option<BorrowedEntry<'a>> {
        let EntryView { term, index, kind, data, .. } = self.0.next()?;
        Some(BorrowedEntry { term, index, kind, data })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

impl ExactSizeIterator for Entries<'_> {}
