//! Writes both forms of the encoding. The plain form has the bytes of `rmp_serde::to_vec_named`.

use super::census::{Doubt, Field, Part};
use super::{ENCODED_BYTES_MAX, EXACT};
use rmp::encode::{write_array_len, write_map_len, write_str};
use rmp::Marker;
use rmp_serde::encode::Error;
use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use serde::ser::{self, Error as _, Serialize, Serializer};
use std::any::type_name;
use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::{self, Write};

type Result<T = ()> = std::result::Result<T, Error>;

/// An extension of MessagePack, which no ordinary type accepts.
const NONSENSE: [u8; 3] = [0xd4, 0x7f, 0];

/// Appends the plain form to `bytes`, and returns whether the value has doubtful parts. Returns None if they
/// would exceed `bytes_max`.
pub(super) fn write_plain(
    bytes: &mut Vec<u8>,
    value: &impl Serialize,
    bytes_max: usize,
) -> Result<Option<bool>> {
    let mut writer = Writer::new(bytes, bytes_max, None);
    let result = writer.write(value);
    if writer.output.exceeded || writer.output.bytes.len() > bytes_max {
        return Ok(None);
    }
    result.map(|()| Some(writer.has_doubts.get()))
}

/// Returns how many `Some` the plain form of a value writes like `None`.
pub(super) fn count_somes_of_nil(value: &impl Serialize) -> io::Result<usize> {
    let mut bytes = Vec::new();
    let mut writer = Writer::new(&mut bytes, ENCODED_BYTES_MAX, None);
    writer.write(value).map_err(io::Error::other)?;
    Ok(writer.somes_of_nil)
}

/// The exact form of a value.
pub(super) struct Exact {
    pub(super) bytes: Vec<u8>,
    pub(super) parts: Vec<Part>,
    /// True if the value has the field that was to be spoiled.
    pub(super) has_field: bool,
}

/// Writes the exact form, with a mark at each `Some` in `marked`, and with nonsense in the field `spoiled`.
pub(super) fn write_exact(
    value: &impl Serialize,
    marked: &BTreeSet<Part>,
    spoiled: Option<&Field>,
) -> io::Result<Exact> {
    let mut bytes = Vec::with_capacity(256);
    bytes.push(EXACT);
    let mut survey = Survey { marked: Some(marked), spoiled, ..Default::default() };
    Writer::new(&mut bytes, ENCODED_BYTES_MAX, Some(&mut survey)).write(value).map_err(io::Error::other)?;
    Ok(Exact { bytes, parts: survey.parts.into_inner(), has_field: survey.has_field })
}

/// Returns the binary form of the parts of a value that ask whether the format is human-readable.
pub(super) fn binary_parts(value: &impl Serialize) -> io::Result<Vec<Part>> {
    let (mut bytes, mut survey) = (Vec::new(), Survey { is_binary: true, ..Default::default() });
    Writer::new(&mut bytes, ENCODED_BYTES_MAX, Some(&mut survey)).write(value).map_err(io::Error::other)?;
    survey.parts.get_mut().retain(|part| matches!(part.doubt, Doubt::Binary { .. }));
    Ok(survey.parts.into_inner())
}

/// The state that the plain form does not need.
#[derive(Default)]
struct Survey<'a> {
    /// True for [`binary_parts`], and false for the exact form.
    is_binary: bool,
    /// With `is_binary`, the position of the outermost unfinished value that has asked.
    binary_start: Cell<Option<usize>>,
    marked: Option<&'a BTreeSet<Part>>,
    spoiled: Option<&'a Field>,
    /// The fields that are being written.
    path: Vec<Field>,
    parts: RefCell<Vec<Part>>,
    /// The length of the output when a value has last asked whether the format is human-readable.
    asked_at: Cell<usize>,
    has_field: bool,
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

struct Writer<'a, 's> {
    output: Limited<'a>,
    /// None in the plain form.
    survey: Option<&'a mut Survey<'s>>,
    /// The type of the value that was begun last.
    type_name: &'static str,
    has_doubts: Cell<bool>,
    somes_of_nil: usize,
}

impl<'a, 's> Writer<'a, 's> {
    fn new(bytes: &'a mut Vec<u8>, bytes_max: usize, survey: Option<&'a mut Survey<'s>>) -> Self {
        let output = Limited { bytes, bytes_max, exceeded: false };
        Writer { output, survey, type_name: "", has_doubts: Cell::new(false), somes_of_nil: 0 }
    }

    #[inline]
    fn write<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.type_name = type_name::<T>();
        if self.survey.as_ref().is_none_or(|survey| survey.binary_start.get().is_some()) {
            return value.serialize(self);
        }
        let start = self.output.bytes.len();
        value.serialize(&mut *self)?;
        self.cut(start, type_name::<T>());
        self.survey.as_ref().inspect(|survey| survey.binary_start.set(None));
        Ok(())
    }

    /// Inside the binary form of a value that has asked, turns the output from `start` on into a part.
    fn cut(&mut self, start: usize, type_name: &'static str) {
        if let Some(outer) = self.survey.as_ref().and_then(|survey| survey.binary_start.get()) {
            let bytes = self.output.bytes.split_off(start);
            self.type_name = type_name;
            self.doubt(Doubt::Binary { position: start.saturating_sub(outer), bytes });
        }
    }

    /// Records a doubtful part of the current value. Returns true if it gets a mark.
    #[cold]
    fn doubt(&self, doubt: Doubt) -> bool {
        self.has_doubts.set(true);
        let Some(survey) = &self.survey else { return false };
        let part = Part { doubt, path: survey.path.clone(), type_name: self.type_name };
        let is_marked = survey.marked.is_some_and(|marked| marked.contains(&part));
        survey.parts.borrow_mut().push(part);
        is_marked
    }

    /// Notes that the value has `field`. Returns true if it gets nonsense.
    fn meet(&mut self, field: &Field) -> bool {
        let survey = self.survey.as_mut().filter(|survey| survey.spoiled == Some(field));
        survey.map(|survey| survey.has_field = true).is_some()
    }

    /// Writes the content of a field in a survey.
    fn write_field<T: Serialize + ?Sized>(&mut self, field: Field, value: &T) -> Result {
        if self.meet(&field) {
            return self.output.write_all(&NONSENSE).map_err(Error::custom);
        }
        if let Some(survey) = &mut self.survey {
            survey.path.push(field);
        }
        let start = self.output.bytes.len();
        self.write(value)?;
        self.cut(start, type_name::<T>());
        if let Some(survey) = &mut self.survey {
            survey.path.pop();
        }
        Ok(())
    }

    /// Returns the serializer for a value that contains no other one.
    #[inline]
    fn leaf(&mut self) -> rmp_serde::Serializer<&mut Limited<'a>> {
        rmp_serde::Serializer::new(&mut self.output)
    }

    #[inline]
    fn begin(&mut self, kind: Kind, declared: Option<usize>) -> Result<Compound<'_, 'a, 's>> {
        if let Some(length) = declared {
            kind.write_header(&mut self.output, length)?;
        }
        let (start, owner) = (self.output.bytes.len(), self.type_name);
        Ok(Compound {
            writer: self,
            kind,
            start,
            declared,
            length: 0,
            owner,
            variant: "",
            key: None,
            is_ordered: true,
        })
    }

    /// Begins a variant with content, which is a map from its name to that content.
    #[inline]
    fn begin_variant(&mut self, name: &str) -> Result {
        Kind::Map.write_header(&mut self.output, 1)?;
        Ok(write_str(&mut self.output, name)?)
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

impl<'w, 'a, 's> Serializer for &'w mut Writer<'a, 's> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Compound<'w, 'a, 's>;
    type SerializeTuple = Compound<'w, 'a, 's>;
    type SerializeTupleStruct = Compound<'w, 'a, 's>;
    type SerializeTupleVariant = Compound<'w, 'a, 's>;
    type SerializeMap = Compound<'w, 'a, 's>;
    type SerializeStruct = Compound<'w, 'a, 's>;
    type SerializeStructVariant = Compound<'w, 'a, 's>;

    serialize_leaves! {
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64)
        serialize_f32(f32) serialize_f64(f64) serialize_bool(bool)
        serialize_char(char) serialize_bytes(&[u8])
    }

    fn is_human_readable(&self) -> bool {
        self.doubt(Doubt::Buffered);
        let Some(survey) = &self.survey else { return false };
        survey.asked_at.set(self.output.bytes.len());
        if survey.is_binary && survey.binary_start.get().is_none() {
            survey.binary_start.set(Some(self.output.bytes.len()));
        }
        !survey.is_binary
    }

    #[inline]
    fn serialize_str(self, value: &str) -> Result {
        if self.survey.as_ref().is_some_and(|survey| survey.asked_at.get() == self.output.bytes.len()) {
            self.doubt(Doubt::Text(value.into()));
        }
        self.leaf().serialize_str(value)
    }

    fn serialize_i128(self, value: i128) -> Result {
        self.doubt(Doubt::Buffered);
        self.leaf().serialize_i128(value)
    }

    fn serialize_u128(self, value: u128) -> Result {
        self.doubt(Doubt::Buffered);
        self.leaf().serialize_u128(value)
    }

    #[inline]
    fn serialize_none(self) -> Result {
        self.leaf().serialize_none()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        let start = self.output.bytes.len();
        self.write(value)?;
        let first = self.output.bytes.get(start).copied().map(Marker::from_u8);
        if matches!(first, Some(Marker::Null | Marker::Reserved)) {
            self.type_name = type_name::<Option<&T>>();
            self.somes_of_nil += 1;
            if self.doubt(Doubt::SomeOfNil) {
                self.output.bytes.insert(start, Marker::Reserved.to_u8());
            }
        }
        Ok(())
    }

    #[inline]
    fn serialize_unit(self) -> Result {
        self.leaf().serialize_unit()
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result {
        self.doubt(Doubt::Buffered);
        match self.survey {
            None => self.leaf().serialize_unit_struct(name),
            Some(_) => self.serialize_unit(),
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
        self.write(value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _enum: &'static str,
        _index: u32,
        name: &'static str,
        value: &T,
    ) -> Result {
        self.begin_variant(name)?;
        self.write(value)
    }

    #[inline]
    fn serialize_seq(self, length: Option<usize>) -> Result<Compound<'w, 'a, 's>> {
        self.begin(Kind::Array, length)
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Result {
        let is_hashed = |name: &str| name.split('<').next().is_some_and(|outer| outer.contains("hash"));
        let is_ordered = self.survey.is_none() || !is_hashed(type_name::<I::IntoIter>());
        let mut items = items.into_iter();
        let (least, most) = items.size_hint();
        let mut list =
            Compound { is_ordered, ..self.begin(Kind::Array, most.filter(|&most| most == least))? };
        items.try_for_each(|item| list.add_value(&item))?;
        list.finish()
    }

    #[inline]
    fn serialize_tuple(self, length: usize) -> Result<Compound<'w, 'a, 's>> {
        self.begin(Kind::Array, Some(length))
    }

    #[inline]
    fn serialize_tuple_struct(self, _name: &'static str, length: usize) -> Result<Compound<'w, 'a, 's>> {
        self.begin(Kind::Array, Some(length))
    }

    #[inline]
    fn serialize_tuple_variant(
        self,
        _enum: &'static str,
        _index: u32,
        name: &'static str,
        length: usize,
    ) -> Result<Compound<'w, 'a, 's>> {
        self.begin_variant(name)?;
        self.begin(Kind::Array, Some(length))
    }

    #[inline]
    fn serialize_map(self, length: Option<usize>) -> Result<Compound<'w, 'a, 's>> {
        Ok(Compound { is_ordered: false, ..self.begin(Kind::Map, length)? })
    }

    #[inline]
    fn serialize_struct(self, _name: &'static str, length: usize) -> Result<Compound<'w, 'a, 's>> {
        self.begin(Kind::Map, Some(length))
    }

    #[inline]
    fn serialize_struct_variant(
        self,
        _enum: &'static str,
        _index: u32,
        name: &'static str,
        length: usize,
    ) -> Result<Compound<'w, 'a, 's>> {
        self.begin_variant(name)?;
        Ok(Compound { variant: name, ..self.begin(Kind::Map, Some(length))? })
    }
}

/// An array or a map that is being written.
struct Compound<'w, 'a, 's> {
    writer: &'w mut Writer<'a, 's>,
    kind: Kind,
    /// The position of the first element.
    start: usize,
    /// The length in the header, or None if the header must be inserted at the end.
    declared: Option<usize>,
    length: usize,
    owner: &'static str,
    variant: &'static str,
    /// The last key of a map in the exact form, if it is the name of a field.
    key: Option<String>,
    /// False if a decoded copy can have another order.
    is_ordered: bool,
}

impl Compound<'_, '_, '_> {
    #[inline]
    fn field(&self, name: Cow<'static, str>) -> Field {
        Field { name, variant: self.variant, owner: self.owner }
    }

    fn add_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.writer.write(value)?;
        self.end_element();
        Ok(())
    }

    #[inline]
    fn end_element(&mut self) {
        self.length += 1;
        if !self.is_ordered {
            self.writer.cut(self.start, self.owner);
        }
    }

    fn add_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result {
        write_str(&mut self.writer.output, name)?;
        if self.writer.survey.is_none() {
            return self.add_value(value);
        }
        self.length += 1;
        self.writer.write_field(self.field(name.into()), value)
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
        impl ser::$kind for Compound<'_, '_, '_> {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Result {
                self.$add($($name,)? value)
            }

            $(fn skip_field(&mut self, $name: &'static str) -> Result {
                self.writer.meet(&self.field($name.into()));
                Ok(())
            })?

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

impl ser::SerializeMap for Compound<'_, '_, '_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result {
        let start = self.writer.output.bytes.len();
        self.writer.write(key)?;
        // serde writes a struct with a flattened field as a map. Only such a map has keys of the type `str`.
        if self.writer.survey.is_some() && type_name::<T>() == type_name::<str>() {
            self.key = rmp_serde::from_slice(&self.writer.output.bytes[start..]).ok();
        }
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        let Some(name) = self.key.take() else { return self.add_value(value) };
        self.writer.write_field(self.field(name.into()), value)?;
        self.end_element();
        Ok(())
    }

    #[inline]
    fn end(self) -> Result {
        self.finish()
    }
}
