//! Notes the structure of a value while it is written.
//!
//! A *place* is a hash of the path from the type of the whole value to a part of it. A *shape* is a hash of the types
//! at all places of a value, without its data. Each element of a sequence or a map has a shape of its own, so a type
//! has few shapes. That shape includes the types that enclose the element, because they decide how it is read.
//! A shape is *trusted* once a value has shown that it arrives, whatever its data.

use super::census::Census;
use super::hashes::mix;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Mutex;

/// A set of shapes is emptied when it has more than this number.
const SHAPES_MAX: usize = 1 << 16;

static TRUSTED: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());

thread_local! {
    /// The trusted shapes that this thread has met, which it finds without a lock.
    static FAMILIAR: RefCell<BTreeSet<u64>> = const { RefCell::new(BTreeSet::new()) };
}

#[derive(Default)]
pub(super) struct Outline {
    /// The place of the value that is being written.
    pub(super) place: u64,
    /// The shape of the innermost unfinished element, or of the whole value.
    shape: u64,
    last_shape: u64,
    /// The sum of all finished shapes. Equal values have the same sum, in whatever order their hash tables are.
    pub(super) sum: u64,
    unfamiliar: BTreeSet<u64>,
    /// True if a part has asked whether the format is human-readable.
    pub(super) has_asked: Cell<bool>,
    /// In the exact form, the place of each `Some` whose content is written as nil, like `None`.
    pub(super) somes_of_nil: Vec<u64>,
    /// In the exact form, the class of each string of bytes: a hash of its place and of whether it is UTF-8.
    pub(super) blobs: Vec<u64>,
    /// How often a spoiled field was written.
    pub(super) spoiled_fields: usize,
    pub(super) census: Option<Box<Census>>,
}

impl Outline {
    /// Begins a value of a type.
    #[inline]
    pub(super) fn enter(&mut self, place: u64, type_name: &'static str) {
        self.place = place;
        if let Some(census) = &mut self.census {
            census.type_name = type_name;
        }
        self.add_type(type_name);
    }

    /// Notes a name that describes the type of the current value. A shape has only the address of the name, which
    /// is faster to hash. If a name has several addresses, a value merely has more shapes.
    #[inline]
    pub(super) fn add_type(&mut self, name: &'static str) {
        let identity = name.as_ptr().addr() as u64 ^ (name.len() as u64) << 48;
        self.shape = self.shape.wrapping_add(mix(self.place, identity));
        if let Some(census) = &mut self.census {
            census.add_type(self.place, name);
        }
    }

    /// Begins the shape of an element. Returns the argument for [`Outline::end_shape`].
    #[inline]
    pub(super) fn begin_shape(&mut self) -> u64 {
        self.shape
    }

    #[inline]
    pub(super) fn end_shape(&mut self, outer: u64) {
        let shape = std::mem::replace(&mut self.shape, outer);
        self.sum = self.sum.wrapping_add(shape.wrapping_sub(outer));
        if shape != self.last_shape {
            self.look_up(shape);
        }
    }

    fn look_up(&mut self, shape: u64) {
        self.last_shape = shape;
        if !FAMILIAR.with_borrow(|familiar| familiar.contains(&shape)) {
            self.unfamiliar.insert(shape);
        }
    }

    /// Returns true if the value needs no trial. The two forms of a type that asks can differ in what they keep.
    #[inline]
    pub(super) fn is_trusted(&self) -> bool {
        !self.has_asked.get() && (self.unfamiliar.is_empty() || self.is_trusted_elsewhere())
    }

    fn is_trusted_elsewhere(&self) -> bool {
        let trusted = TRUSTED.lock().unwrap();
        let is_trusted = self.unfamiliar.iter().all(|shape| trusted.contains(shape));
        if is_trusted {
            FAMILIAR.with_borrow_mut(|familiar| self.add_shapes(familiar));
        }
        is_trusted
    }

    /// Trusts all shapes of the value.
    pub(super) fn trust(&self) {
        self.add_shapes(&mut TRUSTED.lock().unwrap());
    }

    fn add_shapes(&self, shapes: &mut BTreeSet<u64>) {
        if shapes.len() > SHAPES_MAX {
            shapes.clear();
        }
        shapes.extend(self.unfamiliar.iter().take(SHAPES_MAX));
    }
}
