//! Writes both forms of the encoding. The plain form has the bytes of `rmp_serde::to_vec_named`.

use super::census::{Census, Site};
use rmp::encode::{write_array_len, write_map_len, write_str};
use rmp::Marker;
use rmp_serde::encode::Error;
use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use serde::ser::{self, Error as _, Serialize, Serializer};
use std::collections::BTreeSet;
use std::io::{self, Write};

type Result<T = ()> = std::result::Result<T, Error>;

#[derive(Clone, Copy)]
pub(super) enum Form<'a> {
    Plain,
    /// Has the sites at which a `Some` of nil gets a mark.
    Exact(&'a BTreeSet<Site>),
}

/// Appends a value to `bytes`, and returns its census. Returns None if they would exceed `bytes_max`.
pub(super) fn write(
    bytes: &mut Vec<u8>,
    value: &impl Serialize,
    bytes_max: usize,
    form: Form,
) -> Result<Option<Census>> {
    let output = Limited { bytes, bytes_max, exceeded: false };
    let mut writer = Writer { output, form, field: "", census: Census::default() };
    let result = value.serialize(&mut writer);
    if writer.output.exceeded || writer.output.bytes.len() > bytes_max {
        return Ok(None);
    }
    result.map(|()| Some(writer.census))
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
    form: Form<'a>,
    /// The name of the innermost field that is being written.
    field: &'static str,
    census: Census,
}

impl<'a> Writer<'a> {
    /// Returns the serializer for a value that contains no other one.
    #[inline]
    fn leaf(&mut self) -> rmp_serde::Serializer<&mut Limited<'a>> {
        rmp_serde::Serializer::new(&mut self.output)
    }

    #[inline]
    fn begin(&mut self, kind: Kind, declared: Option<usize>) -> Result<Compound<'_, 'a>> {
        if let Some(length) = declared {
            kind.write_header(&mut self.output, length)?;
        }
        Ok(Compound { start: self.output.bytes.len(), writer: self, kind, declared, length: 0 })
    }

    /// Begins a variant with content, which is a map from its name to that content.
    #[inline]
    fn begin_variant(&mut self, name: &str) -> Result {
        Kind::Map.write_header(&mut self.output, 1)?;
        Ok(write_str(&mut self.output, name)?)
    }

    /// Counts a `Some` whose content begins at `start` and looks like `None`, and marks it if the form says so.
    #[cold]
    fn keep_some(&mut self, start: usize, site: Site) {
        self.census.add_some(site);
        if matches!(self.form, Form::Exact(marked) if marked.contains(&site)) {
            self.output.bytes.insert(start, Marker::Reserved.to_u8());
        }
    }
}

macro_rules! serialize_leaves {
    ($($method:ident($kind:ty))*) => {$(
        #[inline]
        fn $method(self, value: $kind) -> Result {
            self.leaf().$method(value)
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
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64)
        serialize_f32(f32) serialize_f64(f64) serialize_bool(bool)
        serialize_char(char) serialize_str(&str) serialize_bytes(&[u8])
    }

    fn is_human_readable(&self) -> bool {
        self.census.add_other();
        matches!(self.form, Form::Exact(_))
    }

    fn serialize_i128(self, value: i128) -> Result {
        self.census.add_other();
        self.leaf().serialize_i128(value)
    }

    fn serialize_u128(self, value: u128) -> Result {
        self.census.add_other();
        self.leaf().serialize_u128(value)
    }

    #[inline]
    fn serialize_none(self) -> Result {
        self.leaf().serialize_none()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        let start = self.output.bytes.len();
        value.serialize(&mut *self)?;
        let first = self.output.bytes.get(start).copied().map(Marker::from_u8);
        if matches!(first, Some(Marker::Null | Marker::Reserved)) {
            self.keep_some(start, (self.field, std::any::type_name::<T>()));
        }
        Ok(())
    }

    #[inline]
    fn serialize_unit(self) -> Result {
        self.leaf().serialize_unit()
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result {
        self.census.add_other();
        match self.form {
            Form::Plain => self.leaf().serialize_unit_struct(name),
            Form::Exact(_) => self.serialize_unit(),
        }
    }

    #[inline]
    fn serialize_unit_variant(self, _enum: &'static str, _index: u32, name: &'static str) -> Result {
        self.serialize_str(name)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> Result {
        if name == MSGPACK_EXT_STRUCT_NAME {
            return self.leaf().serialize_newtype_struct(name, value);
        }
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _enum: &'static str,
        _index: u32,
        name: &'static str,
        value: &T,
    ) -> Result {
        self.begin_variant(name)?;
        value.serialize(self)
    }

    #[inline]
    fn serialize_seq(self, length: Option<usize>) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Array, length)
    }

    #[inline]
    fn serialize_tuple(self, length: usize) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Array, Some(length))
    }

    #[inline]
    fn serialize_tuple_struct(self, _name: &'static str, length: usize) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Array, Some(length))
    }

    #[inline]
    fn serialize_tuple_variant(
        self,
        _enum: &'static str,
        _index: u32,
        name: &'static str,
        length: usize,
    ) -> Result<Compound<'w, 'a>> {
        self.begin_variant(name)?;
        self.begin(Kind::Array, Some(length))
    }

    #[inline]
    fn serialize_map(self, length: Option<usize>) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Map, length)
    }

    #[inline]
    fn serialize_struct(self, _name: &'static str, length: usize) -> Result<Compound<'w, 'a>> {
        self.begin(Kind::Map, Some(length))
    }

    #[inline]
    fn serialize_struct_variant(
        self,
        _enum: &'static str,
        _index: u32,
        name: &'static str,
        length: usize,
    ) -> Result<Compound<'w, 'a>> {
        self.begin_variant(name)?;
        self.begin(Kind::Map, Some(length))
    }
}

/// An array or a map that is being written.
struct Compound<'w, 'a> {
    writer: &'w mut Writer<'a>,
    kind: Kind,
    /// The position of the first element.
    start: usize,
    /// The length in the header, or None if the header must be inserted at the end.
    declared: Option<usize>,
    length: usize,
}

impl Compound<'_, '_> {
    fn add_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.length += 1;
        value.serialize(&mut *self.writer)
    }

    fn add_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result {
        write_str(&mut self.writer.output, name)?;
        let outer = std::mem::replace(&mut self.writer.field, name);
        self.add_value(value)?;
        self.writer.field = outer;
        Ok(())
    }

    #[inline]
    fn finish(self) -> Result {
        match self.declared {
            Some(declared) if declared == self.length => Ok(()),
            // A follower would take the following values for elements, or the reverse.
            Some(_) => Err(Error::custom("its Serialize has declared a wrong length")),
            None => self.insert_header(),
        }
    }

    fn insert_header(self) -> Result {
        let bytes = &mut *self.writer.output.bytes;
        let end = bytes.len();
        self.kind.write_header(bytes, self.length)?;
        let header_bytes = bytes.len() - end;
        bytes[self.start..].rotate_right(header_bytes);
        Ok(())
    }
}

macro_rules! serialize_compounds {
    ($($kind:ident::$method:ident($($name:ident)?) => $add:ident;)*) => {$(
        impl ser::$kind for Compound<'_, '_> {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Result {
                self.$add($($name,)? value)
            }

            #[inline]
            fn end(self) -> Result {
                self.finish()
            }
        }
    )*};
}

serialize_compounds! {
    SerializeSeq::serialize_element() => add_value;
    SerializeTuple::serialize_element() => add_value;
    SerializeTupleStruct::serialize_field() => add_value;
    SerializeTupleVariant::serialize_field() => add_value;
    SerializeStruct::serialize_field(name) => add_field;
    SerializeStructVariant::serialize_field(name) => add_field;
}

impl ser::SerializeMap for Compound<'_, '_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result {
        key.serialize(&mut *self.writer)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.add_value(value)
    }

    #[inline]
    fn end(self) -> Result {
        self.finish()
    }
}
