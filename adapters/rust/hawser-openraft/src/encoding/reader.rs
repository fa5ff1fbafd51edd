//! Reads the exact form of the encoding. rmp_serde reads the values that contain no other one.

use rmp::decode::{read_array_len, read_bin_len, read_ext_meta, read_map_len, read_marker, read_str_len};
use rmp::Marker;
use rmp_serde::decode::{Error, ReadRefReader};
use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::cell::Cell;
use std::io;

type Result<T> = std::result::Result<T, Error>;

/// The most levels of nesting, as in rmp_serde. The limit keeps a peer from exhausting the stack.
pub(super) const DEPTH_MAX: usize = 1023;

/// The name by which serde_json's `RawValue` asks for the map that it has written.
const RAW_VALUE: &str = "$serde_json::private::RawValue";

#[derive(Default)]
pub(super) struct Reader<'de> {
    /// The bytes that were not read yet.
    pub(super) rest: &'de [u8],
    depth: usize,
    is_probe: bool,
    /// True if a type has let the data of a probe decide what it reads, as an untagged enum does.
    pub(super) is_ambiguous: bool,
    /// True if a type has asked whether the format is human-readable.
    pub(super) has_asked: Cell<bool>,
}

impl<'de> Reader<'de> {
    pub(super) fn new(bytes: &'de [u8]) -> Self {
        Reader { rest: bytes, ..Default::default() }
    }

    /// Returns a reader of the plain form that fails as soon as it is ambiguous.
    pub(super) fn probe(bytes: &'de [u8]) -> Self {
        Reader { is_probe: true, ..Reader::new(bytes) }
    }

    fn peek(&self) -> Result<Marker> {
        Ok(read_marker(&mut &*self.rest)?)
    }

    /// Passes over one value of either form.
    pub(super) fn skip(&mut self) -> Result<()> {
        let mut values: u64 = 1;
        while values > 0 {
            // A `Vec<u8>` consists of such numbers. A branch on their length would often be mispredicted.
            while let (1.., [first @ (..=0x7f | 0xcc), _, ..]) = (values, self.rest) {
                self.rest = &self.rest[1 + usize::from(first >> 7)..];
                values -= 1;
            }
            if values > 0 {
                values = (values - 1).saturating_add(self.skip_header()?);
            }
        }
        Ok(())
    }

    /// Passes over a value up to the first one that it contains, and returns how many it contains.
    fn skip_header(&mut self) -> Result<u64> {
        Ok(match self.peek()? {
            Marker::Reserved => self.take_leaf().map(|_| 1)?,
            marker if is_array(marker) => read_array_len(&mut self.rest)?.into(),
            marker if is_map(marker) => 2 * u64::from(read_map_len(&mut self.rest)?),
            _ => self.take_leaf().map(|_| 0)?,
        })
    }

    /// Takes a value that contains no other one, and returns its deserializer.
    fn take_leaf(&mut self) -> Result<rmp_serde::Deserializer<ReadRefReader<'de, [u8]>>> {
        use Marker::*;
        let mut body = self.rest;
        let body_bytes = match self.peek()? {
            FixStr(_) | Str8 | Str16 | Str32 => read_str_len(&mut body)?,
            Bin8 | Bin16 | Bin32 => read_bin_len(&mut body)?,
            FixExt1 | FixExt2 | FixExt4 | FixExt8 | FixExt16 | Ext8 | Ext16 | Ext32 => {
                read_ext_meta(&mut body)?.size
            }
            _ => match read_marker(&mut body)? {
                U8 | I8 => 1,
                U16 | I16 => 2,
                U32 | I32 | F32 => 4,
                U64 | I64 | F64 => 8,
                _ => 0,
            },
        };
        let leaf = self.rest.split_off(..self.rest.len() - body.len() + body_bytes as usize);
        let leaf = leaf.ok_or_else(|| Error::InvalidDataRead(io::ErrorKind::UnexpectedEof.into()))?;
        Ok(rmp_serde::Deserializer::from_read_ref(leaf))
    }

    /// Passes the next value to `visitor`, whatever it expects.
    fn visit<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value> {
        match self.peek()? {
            Marker::Reserved => self.deserialize_option(visitor),
            marker if is_array(marker) => {
                let length = read_array_len(&mut self.rest)?;
                self.elements(length, |elements| visitor.visit_seq(elements))
            }
            marker if is_map(marker) => {
                let length = read_map_len(&mut self.rest)?;
                self.elements(length, |elements| visitor.visit_map(elements))
            }
            _ => self.take_leaf()?.deserialize_any(visitor),
        }
    }

    /// Calls `read` for a value inside another one.
    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth == DEPTH_MAX {
            return Err(Error::DepthLimitExceeded);
        }
        self.depth += 1;
        let result = read(self);
        self.depth -= 1;
        result
    }

    /// Calls `visit` for the elements of an array or a map. Fails unless it reads all of them.
    fn elements<T>(
        &mut self,
        length: u32,
        visit: impl FnOnce(&mut Elements<'_, 'de>) -> Result<T>,
    ) -> Result<T> {
        self.nested(|reader| {
            let mut elements = Elements { reader, left: length };
            let value = visit(&mut elements)?;
            match elements.left {
                0 => Ok(value),
                left => Err(Error::LengthMismatch(length - left)),
            }
        })
    }
}

fn is_array(marker: Marker) -> bool {
    matches!(marker, Marker::FixArray(_) | Marker::Array16 | Marker::Array32)
}

fn is_map(marker: Marker) -> bool {
    matches!(marker, Marker::FixMap(_) | Marker::Map16 | Marker::Map32)
}

/// Defines methods that rmp_serde does not treat like `deserialize_any`, such as bytes as a sequence.
macro_rules! deserialize_with_hint {
    ($($method:ident($($parameter:ident: $kind:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($parameter: $kind,)* visitor: V) -> Result<V::Value> {
            match self.peek()? {
                marker if is_array(marker) || is_map(marker) => self.visit(visitor),
                _ => self.take_leaf()?.$method($($parameter,)* visitor),
            }
        }
    )*};
}

/// Defines methods whose type expects what was written.
macro_rules! deserialize_as_written {
    ($($method:ident($($kind:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $(_: $kind,)* visitor: V) -> Result<V::Value> {
            self.visit(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Error;

    fn is_human_readable(&self) -> bool {
        self.has_asked.set(true);
        !self.is_probe
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.is_probe {
            self.is_ambiguous = true;
            return Err(Error::Uncategorized(String::new()));
        }
        self.visit(visitor)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _name: &'static str, visitor: V) -> Result<V::Value> {
        if self.peek()? != Marker::FixArray(0) {
            return self.visit(visitor);
        }
        self.rest = &self.rest[1..];
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let marker = self.peek()?;
        if matches!(marker, Marker::Null | Marker::Reserved) {
            self.rest = &self.rest[1..];
        }
        match marker {
            Marker::Null => visitor.visit_none(),
            _ => self.nested(|reader| visitor.visit_some(reader)),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value> {
        match name {
            MSGPACK_EXT_STRUCT_NAME => self.take_leaf()?.deserialize_newtype_struct(name, visitor),
            RAW_VALUE => self.visit(visitor),
            _ => visitor.visit_newtype_struct(self),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        if !is_map(self.peek()?) {
            return self.take_leaf()?.deserialize_enum(name, variants, visitor);
        }
        let length = read_map_len(&mut self.rest)?;
        self.elements(length, |elements| visitor.visit_enum(MapAccessDeserializer::new(elements)))
    }

    deserialize_with_hint! {
        deserialize_i128()
        deserialize_u128()
        deserialize_seq()
        deserialize_tuple(length: usize)
        deserialize_tuple_struct(name: &'static str, length: usize)
    }

    deserialize_as_written! {
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_f32()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_f64()
        deserialize_bool() deserialize_char() deserialize_str() deserialize_string() deserialize_unit()
        deserialize_bytes() deserialize_byte_buf() deserialize_identifier() deserialize_ignored_any()
        deserialize_map() deserialize_struct(&'static str, &'static [&'static str])
    }
}

/// The rest of an array or a map.
struct Elements<'r, 'de> {
    reader: &'r mut Reader<'de>,
    left: u32,
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        seed.deserialize(&mut *self.reader).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left as usize)
    }
}

impl<'de> MapAccess<'de> for Elements<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value> {
        seed.deserialize(&mut *self.reader)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left as usize)
    }
}
