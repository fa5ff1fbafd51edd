//! Writes the plain and the exact form. The plain form has the bytes of `rmp_serde::to_vec_named`.

use super::census::{Census, Field};
use super::hashes::{hash, mix};
use super::outline::Outline;
use super::reader::DEPTH_MAX;
use rmp::encode::{write_array_len, write_map_len, write_str};
use rmp::Marker;
use rmp_serde::encode::Error;
use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use serde::ser::{self, Error as _, Serialize, Serializer};
use std::any::type_name;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::{self, Write};

/// The first byte of the exact form.
pub(super) const EXACT: u8 = 0xc1;

type Result<T = ()> = std::result::Result<T, Error>;

/// An extension of MessagePack, which no ordinary type accepts.
const NONSENSE: [u8; 3] = [0xd4, 0x7f, 0];

// The steps from a place to those inside it that have neither a name nor an index.
const SOME: u64 = u64::MAX;
const ELEMENT: u64 = u64::MAX - 1;
const KEY: u64 = u64::MAX - 2;

/// How a value is written.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Style {
    /// The place of the whole value.
    pub(super) root: u64,
    pub(super) is_exact: bool,
    /// The places at which a `Some` of nil gets a mark.
    pub(super) marked_somes: BTreeSet<u64>,
    /// The [classes](Outline::blobs) of bytes that are written as an array of numbers.
    pub(super) listed_blobs: BTreeSet<u64>,
    /// The places of fields that are written twice, with nonsense.
    pub(super) spoiled: BTreeSet<u64>,
    /// True if nonsense replaces each struct that has a spoiled field.
    pub(super) spoils_owners: bool,
}

/// Appends a value to `bytes`, and adds it to `census`. Returns None if the bytes would exceed `bytes_max`.
#[inline(never)] // A value and its copy must run the same code, so that the names of types have the same addresses.
pub(super) fn write(
    bytes: &mut Vec<u8>,
    value: &impl Serialize,
    bytes_max: usize,
    style: &Style,
    census: Option<Census>,
) -> io::Result<Option<Outline>> {
    if style.is_exact {
        bytes.push(EXACT);
    }
    let output = Limited { bytes, bytes_max, exceeded: false };
    let mut writer = Writer { output, style, outline: Outline::default(), depth: 0 };
    writer.outline.census = census.map(Box::new);
    let result = writer.write_element(style.root, value);
    if writer.output.exceeded || writer.output.bytes.len() > bytes_max {
        return Ok(None);
    }
    result.map(|()| Some(writer.outline)).map_err(io::Error::other)
}

/// Refuses bytes beyond a limit, before they are copied.
struct Limited<'a> {
    bytes: &'a mut Vec<u8>,
    bytes_max: usize,
    exceeded: bool,
}

impl Write for Limited<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.bytes.len() + bytes.len() > self.bytes_max {
            self.exceeded = true;
            return Err(io::ErrorKind::InvalidInput.into());
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Clone, Copy)]
enum Kind {
    Array,
    Map,
}

impl Kind {
    #[inline]
    fn write_header(self, output: &mut impl Write, length: usize) -> Result {
        let length = u32::try_from(length).map_err(Error::custom)?;
        match self {
            Kind::Array => write_array_len(output, length)?,
            Kind::Map => write_map_len(output, length)?,
        };
        Ok(())
    }
}

struct Writer<'a> {
    output: Limited<'a>,
    style: &'a Style,
    outline: Outline,
    /// The number of arrays, maps and variants that are being written.
    depth: usize,
}

impl<'a> Writer<'a> {
    #[inline]
    fn write<T: Serialize + ?Sized>(&mut self, place: u64, value: &T) -> Result {
        self.outline.enter(place, type_name::<T>());
        let depth = self.depth;
        let result = value.serialize(&mut *self);
        self.depth = depth;
        result
    }

    /// Enters a level of nesting. rmp_serde does not count variants, so decoding them could exhaust the stack.
    #[inline]
    fn descend(&mut self) -> Result {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Error::DepthLimitExceeded);
        }
        Ok(())
    }

    /// Writes a value that has a shape of its own.
    #[inline]
    fn write_element<T: Serialize + ?Sized>(&mut self, place: u64, value: &T) -> Result {
        let outer = self.outline.begin_shape();
        self.write(place, value)?;
        self.outline.end_shape(outer);
        Ok(())
    }

    /// Lets rmp_serde write a value that contains no other one.
    #[inline]
    fn leaf(
        &mut self,
        kind: &'static str,
        write: impl FnOnce(&mut rmp_serde::Serializer<&mut Limited<'a>>) -> Result,
    ) -> Result {
        let start = self.output.bytes.len();
        write(&mut rmp_serde::Serializer::new(&mut self.output))?;
        self.outline.add_type(kind);
        if let Some(census) = &mut self.outline.census {
            census.add_content(self.outline.place, kind, &self.output.bytes[start..]);
        }
        Ok(())
    }

    #[inline]
    fn begin(&mut self, kind: Kind, name: &'static str, length: Option<usize>) -> Result<Compound<'_, 'a>> {
        let (header, declared, place) = (self.output.bytes.len(), length.unwrap_or(0), self.outline.place);
        self.descend()?;
        kind.write_header(&mut self.output, declared)?;
        self.outline.add_type(name);
        let mut owner = 0;
        if let Some(census) = &mut self.outline.census {
            census.add_content(place, name, &[kind as u8]);
            owner = hash(0, census.type_name.as_bytes());
        }
        Ok(Compound {
            header: header..self.output.bytes.len(),
            writer: self,
            kind,
            declared,
            length: 0,
            place,
            owner,
            name_start: None,
            outer_shape: 0,
            is_spoiled: false,
        })
    }

    /// Begins a variant with content, which is a map from its name to that content.
    #[inline]
    fn begin_variant(&mut self, name: &str) -> Result {
        self.outline.place = hash(self.outline.place, name.as_bytes());
        Kind::Map.write_header(&mut self.output, 1)?;
        Ok(write_str(&mut self.output, name)?)
    }
}

macro_rules! serialize_leaves {
    ($($method:ident($kind:ty))*) => {$(
        #[inline]
        fn $method(self, value: $kind) -> Result {
            self.leaf(stringify!($kind), |to| to.$method(value))
        }
    )*};
}

impl<'w, 'a> Serializer for &'w mut Writer<'a> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Compound<'w, 'a>;
    type SerializeTuple = Compound<'w, 'a>;
    type SerializeTupleStruct = Compound<'w, 'a>;
    type SerializeTupleVariant = Compound<'w, 'a>;
    type SerializeMap = Compound<'w, 'a>;
    type SerializeStruct = Compound<'w, 'a>;
    type SerializeStructVariant = Compound<'w, 'a>;

    serialize_leaves! {
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128)
        serialize_f32(f32) serialize_f64(f64) serialize_bool(bool)
        serialize_char(char) serialize_str(&str)
    }

    fn is_human_readable(&self) -> bool {
        self.outline.has_asked.set(true);
        self.style.is_exact
    }

    fn collect_str<T: Display + ?Sized>(self, value: &T) -> Result {
        self.outline.add_type(type_name::<T>());
        self.serialize_str(&value.to_string())
    }

    fn serialize_bytes(self, value: &[u8]) -> Result {
        if self.style.is_exact {
            let class = mix(self.outline.place, std::str::from_utf8(value).is_ok().into());
            self.outline.blobs.push(class);
            if self.style.listed_blobs.contains(&class) {
                return self.leaf("bytes", |to| to.collect_seq(value));
            }
        }
        self.leaf("bytes", |to| to.serialize_bytes(value))
    }

    #[inline]
    fn serialize_none(self) -> Result {
        self.leaf("none", |to| to.serialize_none())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        let (start, place) = (self.output.bytes.len(), self.outline.place);
        self.write(mix(place, SOME), value)?;
        let first = || self.output.bytes.get(start).copied().map(Marker::from_u8);
        if self.style.is_exact && matches!(first(), Some(Marker::Null | Marker::Reserved)) {
            self.outline.somes_of_nil.push(place);
            if self.style.marked_somes.contains(&place) {
                self.output.bytes.insert(start, Marker::Reserved.to_u8());
            }
        }
        Ok(())
    }

    #[inline]
    fn serialize_unit(self) -> Result {
        self.leaf("unit", |to| to.serialize_unit())
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result {
        match self.style.is_exact {
            true => self.leaf(name, |to| to.serialize_unit()),
            false => self.leaf(name, |to| to.serialize_unit_struct(name)),
        }
    }

    #[inline]
    fn serialize_unit_variant(self, owner: &'static str, _index: u32, name: &'static str) -> Result {
        self.outline.place = hash(self.outline.place, name.as_bytes());
        self.leaf(owner, |to| to.serialize_str(name))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> Result {
        if name == MSGPACK_EXT_STRUCT_NAME {
            return self.leaf(name, |to| to.serialize_newtype_struct(name, value));
        }
        self.outline.add_type(name);
        self.write(self.outline.place, value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        owner: &'static str,
        _index: u32,
        name: &'static str,
        value: &T,
    ) -> Result {
        self.descend()?;
        self.outline.add_type(owner);
        self.begin_variant(name)?;
        self.write(self.outline.place, value)
    }

    #[inline]
    fn serialize_seq(self, length: Option<usize>) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Array, "sequence", length)
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Result {
        let mut items = items.into_iter();
        let mut list = self.begin(Kind::Array, type_name::<I>(), Some(items.size_hint().0))?;
        items.try_for_each(|item| list.add_element(&item))?;
        list.finish()
    }

    #[inline]
    fn serialize_tuple(self, length: usize) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Array, "tuple", Some(length))
    }

    #[inline]
    fn serialize_tuple_struct(self, name: &'static str, length: usize) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Array, name, Some(length))
    }

    #[inline]
    fn serialize_tuple_variant(
        self,
        owner: &'static str,
        _index: u32,
        name: &'static str,
        length: usize,
    ) -> Result<Compound<'w, 'a>> {
        self.begin_variant(name)?;
        self.begin(Kind::Array, owner, Some(length))
    }

    #[inline]
    fn serialize_map(self, length: Option<usize>) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Map, "map", length)
    }

    fn collect_map<K: Serialize, V: Serialize, I: IntoIterator<Item = (K, V)>>(self, entries: I) -> Result {
        let mut entries = entries.into_iter();
        let mut map = self.begin(Kind::Map, type_name::<I>(), Some(entries.size_hint().0))?;
        entries.try_for_each(|(key, value)| ser::SerializeMap::serialize_entry(&mut map, &key, &value))?;
        map.finish()
    }

    #[inline]
    fn serialize_struct(self, name: &'static str, length: usize) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Map, name, Some(length))
    }

    #[inline]
    fn serialize_struct_variant(
        self,
        owner: &'static str,
        _index: u32,
        name: &'static str,
        length: usize,
    ) -> Result<Compound<'w, 'a>> {
        self.begin_variant(name)?;
        self.begin(Kind::Map, owner, Some(length))
    }
}

/// An array or a map that is being written.
struct Compound<'w, 'a> {
    writer: &'w mut Writer<'a>,
    kind: Kind,
    header: std::ops::Range<usize>,
    /// The length in the header. A `Serialize` need not know its length, and JSON tolerates a wrong one.
    declared: usize,
    length: usize,
    place: u64,
    /// In a census, a hash of the type that writes the array or the map.
    owner: u64,
    /// The offset of the last key of a map, if that key is the name of a field.
    name_start: Option<usize>,
    /// The shape that continues after the current entry of a map.
    outer_shape: u64,
    /// True if the map has a spoiled field.
    is_spoiled: bool,
}

impl Compound<'_, '_> {
    #[inline]
    fn add_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.length += 1;
        self.writer.write_element(mix(self.place, ELEMENT), value)
    }

    #[inline]
    fn add_indexed<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.length += 1;
        self.writer.write(mix(self.place, self.length as u64), value)
    }

    #[inline]
    fn add_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result {
        let start = self.writer.output.bytes.len();
        write_str(&mut self.writer.output, name)?;
        self.length += 1;
        self.write_field(hash(self.place, name.as_bytes()), start, value)
    }

    /// Writes the content of the field whose name was written last, at `name_start`.
    #[inline]
    fn write_field<T: Serialize + ?Sized>(&mut self, place: u64, name_start: usize, value: &T) -> Result {
        if self.writer.style.spoiled.contains(&place) {
            self.spoil_field(name_start);
            return Ok(());
        }
        if let Some(census) = &mut self.writer.outline.census {
            census
                .fields
                .push(Field { place, name: hash(self.owner, &self.writer.output.bytes[name_start..]) });
        }
        self.writer.write(place, value)?;
        if let Some(census) = &mut self.writer.outline.census {
            census.fields.pop();
        }
        Ok(())
    }

    /// Gives a field nonsense, and repeats it. A derived `Deserialize` rejects the duplicate of each field that it
    /// reads, even if that field swallows errors.
    #[cold]
    fn spoil_field(&mut self, name_start: usize) {
        self.writer.output.bytes.extend(NONSENSE);
        self.writer.output.bytes.extend_from_within(name_start..);
        self.writer.outline.spoiled_fields += 1;
        self.length += 1;
        self.is_spoiled = true;
    }

    #[inline]
    fn finish(self) -> Result {
        if self.is_spoiled && self.writer.style.spoils_owners {
            self.writer.output.bytes.splice(self.header.start.., NONSENSE);
            return Ok(());
        }
        if self.declared == self.length {
            return Ok(());
        }
        self.replace_header()
    }

    fn replace_header(self) -> Result {
        let mut header = io::Cursor::new([0; 5]);
        self.kind.write_header(&mut header, self.length)?;
        let length = usize::try_from(header.position()).map_err(Error::custom)?;
        self.writer.output.bytes.splice(self.header, header.into_inner().into_iter().take(length));
        Ok(())
    }
}

macro_rules! serialize_compounds {
    ($($kind:ident::$method:ident($($name:ident)?) => $add:ident;)*) => {$(
        impl ser::$kind for Compound<'_, '_> {
            type Ok = ();
            type Error = Error;

            #[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Result {
                self.$add($($name,)? value)
            }

            $(#[inline]
            fn skip_field(&mut self, $name: &'static str) -> Result {
                match self.writer.style.spoiled.contains(&hash(self.place, $name.as_bytes())) {
                    true => self.add_field($name, &()),
                    false => Ok(()),
                }
            })?

            #[inline]
            fn end(self) -> Result {
                self.finish()
            }
        }
    )*};
}

serialize_compounds! {
    SerializeSeq::serialize_element() => add_element;
    SerializeTuple::serialize_element() => add_indexed;
    SerializeTupleStruct::serialize_field() => add_indexed;
    SerializeTupleVariant::serialize_field() => add_indexed;
    SerializeStruct::serialize_field(name) => add_field;
    SerializeStructVariant::serialize_field(name) => add_field;
}

impl ser::SerializeMap for Compound<'_, '_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result {
        // serde writes a struct with a flattened field as a map. Only such a map has keys of the type `str`.
        if type_name::<T>() != type_name::<str>() {
            self.outer_shape = self.writer.outline.begin_shape();
            return self.writer.write(mix(self.place, KEY), key);
        }
        self.name_start = Some(self.writer.output.bytes.len());
        self.writer.write(mix(self.place, KEY), key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.length += 1;
        if let Some(start) = self.name_start.take() {
            return self.write_field(hash(self.place, &self.writer.output.bytes[start..]), start, value);
        }
        self.writer.write(mix(self.place, ELEMENT), value)?;
        self.writer.outline.end_shape(self.outer_shape);
        Ok(())
    }

    #[inline]
    fn end(self) -> Result {
        self.finish()
    }
}
