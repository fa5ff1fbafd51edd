//! Tests values whose data decides what serde reads, and the trust in values whose data does not.

use super::*;
use bytes::Bytes;
use serde_json::value::RawValue;
use std::cell::Cell as Counter;
use std::collections::BTreeSet;
use std::hash::{BuildHasherDefault, DefaultHasher};
use Untagged::{First, Second};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Cell {
    Integer(i64),
    Text(String),
    Blob(Bytes),
}

#[track_caller]
fn expect_unchanged<T: Value + Debug>(value: T) {
    let bytes = encode(&value).unwrap();
    assert_eq!(format!("{:?}", decode::<T>(&bytes).unwrap()), format!("{value:?}"));
}

#[test]
fn bytes_that_look_like_text_stay_bytes() {
    // These arrive as they are, which must not spare later cells their trial.
    in_each_container!(expect_plain, Cell::Blob(Bytes::from_static(b"\xff")));
    in_each_container!(expect_plain, Cell::Text("abc".into()));
    in_each_container!(expect_exact, Cell::Blob("abc".into()));
    in_each_container!(expect_exact, Cell::Blob(Bytes::new()));
    expect_exact(vec![Cell::Text("abc".into()), Cell::Blob("abc".into()), Cell::Integer(1)]);
    expect_exact((Cell::Blob("abc".into()), Some(None::<u8>), f64::INFINITY));
}

#[test]
fn bytes_that_look_like_an_id_stay_bytes() {
    /// Like a `Uuid`, is either bytes or a text, and accepts both.
    #[derive(Debug, PartialEq, Deserialize)]
    struct Id(String);
    impl Serialize for Id {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            match to.is_human_readable() {
                true => to.serialize_str(&self.0),
                false => to.serialize_bytes(self.0.as_bytes()),
            }
        }
    }
    let blob = || Untagged::<Id, Bytes>::Second("abc".into());
    expect_exact(blob());
    let arrived = sent_as::<(_, Unread<u8>)>((blob(), Unread { value: 1_u8 })).unwrap();
    assert_eq!(arrived, (blob(), Unread::default()));
}

#[test]
fn only_misread_bytes_become_an_array() {
    let payload = Bytes::from(vec![0xc1; 1000]);
    let value = (Cell::Blob("abc".into()), Tagged::Struct { value: payload.clone() });
    assert!(encode(&value).unwrap().ends_with(&payload));
    assert_eq!(encode(&value.0).unwrap(), b"\xc1\x93abc");
    expect_plain(Untagged::<Vec<u8>, _>::Second(payload));
}

#[test]
fn variant_that_an_earlier_one_would_take_is_refused() {
    #[derive(Serialize, Deserialize)]
    #[serde(untagged)]
    enum Command {
        Delete { key: String },
        Put { key: String, value: String },
    }
    in_each_container!(expect_old_bytes, Command::Delete { key: "k".into() });
    in_each_container!(expect_refused, Command::Put { key: "k".into(), value: "v".into() });
    expect_refused(Untagged::<Bytes, _>::Second("abc".to_string()));
    expect_refused(Untagged::<f64, _>::Second(1_i64));
    expect_refused(Untagged::<f32, _>::Second(0.5_f64));
    expect_refused(Untagged::<String, _>::Second('a'));
    expect_refused(Untagged::<Vec<u8>, _>::Second(Vec::<String>::new()));
    expect_refused(Untagged::<BTreeSet<u8>, _>::Second(vec![2_u8, 1]));
    expect_refused(Untagged::<Unread<u8>, _>::Second(Field { value: 1_u8 }));
    expect_plain(Untagged::<u8, _>::Second(256_u64));
    expect_refused(Untagged::<u8, _>::Second(255_u64));
}

#[test]
fn field_that_swallows_errors_does_not_count_as_unread() {
    #[derive(Serialize, Deserialize)]
    struct Lenient {
        #[serde(deserialize_with = "or_zero")]
        value: Untagged<u8, u64>,
    }
    fn or_zero<'de, D: Deserializer<'de>>(from: D) -> Result<Untagged<u8, u64>, D::Error> {
        Ok(Untagged::deserialize(from).unwrap_or(First(0)))
    }
    expect_old_bytes(Lenient { value: First(1) });
    expect_refused(Lenient { value: Second(1) });
    expect_refused(Lenient { value: Second(0) });
}

#[test]
fn field_that_would_get_another_default_is_refused() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Retried {
        #[serde(skip_serializing_if = "Option::is_none", default = "three")]
        count: Option<u8>,
    }
    fn three() -> Option<u8> {
        Some(3)
    }
    expect_plain(vec![Retried { count: Some(1) }]);
    expect_refused(vec![Retried { count: Some(1) }, Retried { count: None }]);
    expect_refused(Retried { count: None });
}

#[test]
fn flattened_none_that_would_become_some_is_refused() {
    #[derive(Serialize, Deserialize)]
    struct Open {
        #[serde(flatten)]
        inner: Option<Field<Option<u8>>>,
    }
    expect_refused(Open { inner: None });
}

#[test]
fn raw_json_arrives_unless_serde_buffers_it() {
    for text in ["{ \"a\": 1.50 }", "null", "\"text\""] {
        let raw = || RawValue::from_string(text.into()).unwrap();
        expect_unchanged(raw());
        expect_unchanged(Field { value: vec![Some(raw()), None] });
        expect_unchanged([External::Newtype(raw()), External::Struct { value: raw() }]);
        expect_unchanged(Adjacent::Newtype(raw()));
        expect_unchanged((raw(), f64::NAN, Cell::Blob("abc".into())));
        assert!(encode(&Tagged::Struct { value: raw() }).is_err());
    }
}

/// The usual way to read numbers as the keys of JSON inside a tagged enum.
#[derive(Debug, Default, PartialEq, Serialize)]
pub(super) struct Numbered(pub(super) BTreeMap<u32, u8>);

impl<'de> Deserialize<'de> for Numbered {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let map = BTreeMap::<String, u8>::deserialize(from)?;
        Ok(Numbered(map.into_iter().map(|(key, value)| (key.parse().unwrap(), value)).collect()))
    }
}

#[test]
fn value_that_only_json_carries_is_sent_as_json() {
    let numbered = || Numbered(BTreeMap::from([(1, 2)]));
    expect_plain(Numbered(BTreeMap::new()));
    in_each_container!(expect_exact, numbered());
    let bytes = [encode(&numbered()).unwrap(), encode(&7).unwrap()].concat();
    let mut rest = &bytes[..];
    assert_eq!((read(&mut rest).unwrap(), read(&mut rest).unwrap()), (numbered(), 7));
    assert!((0..bytes.len() - 1).all(|length| decode_first::<Numbered>(&bytes[..length]).is_err()));
    assert!(encode(&(numbered(), Some(None::<u8>))).is_err());
}

#[test]
fn trusted_element_of_one_variant_is_checked_in_another() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "type", content = "content")]
    enum Command {
        Map(BTreeMap<u32, u8>),
        Numbered(Numbered),
        Unread(Unread<Vec<Option<()>>>),
        Read(Field<Vec<Option<()>>>),
    }
    expect_old_bytes(Command::Map([(1, 2)].into()));
    expect_old_bytes(Command::Numbered(Numbered::default()));
    expect_exact(Command::Numbered(Numbered([(1, 2)].into())));
    expect_old_bytes(Command::Unread(Unread { value: vec![Some(())] }));
    expect_old_bytes(Command::Read(Field { value: vec![] }));
    expect_exact(Command::Read(Field { value: vec![Some(())] }));
}

#[test]
fn binary_neighbour_of_misread_bytes_stays_compact() {
    let payload = Bytes::from(vec![0xff; 1000]);
    let cells = vec![Cell::Blob(Bytes::new()), Cell::Blob(payload.clone())];
    assert!(encode(&cells).unwrap().ends_with(&payload));
    expect_exact(cells);
}

#[test]
fn order_of_hash_tables_stops_no_value() {
    type Steady = BuildHasherDefault<DefaultHasher>;
    for count in [2, 3, 50] {
        let mut roomy = HashSet::with_capacity_and_hasher(1000, Steady::default());
        roomy.extend(0..count);
        let map = HashMap::<_, _>::from_iter((0..count).map(|key| (key.to_string(), roomy.clone())));
        in_each_container!(expect_plain, map.clone());
        expect_exact((Cell::Blob("abc".into()), map));
    }
}

/// A set that is written as a string, in its own order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(into = "String", from = "String")]
#[serde(bound = "T: Clone + IntoIterator<Item = char> + FromIterator<char>")]
pub(super) struct Letters<T>(pub(super) T);

impl<T: IntoIterator<Item = char>> From<Letters<T>> for String {
    fn from(letters: Letters<T>) -> Self {
        letters.0.into_iter().collect()
    }
}

impl<T: FromIterator<char>> From<String> for Letters<T> {
    fn from(text: String) -> Self {
        Letters(text.chars().collect())
    }
}

#[test]
fn hash_table_in_a_string_stops_no_value() {
    let letters = || Letters::<HashSet<char>>(('a'..='z').collect());
    expect_plain(letters());
    expect_plain(Tagged::Struct { value: letters() });
}

#[test]
fn ordinary_value_is_decoded_only_for_a_new_shape() {
    thread_local!(static DECODINGS: Counter<usize> = const { Counter::new(0) });
    #[derive(Serialize)]
    struct Counted(Bytes, Unit, u128, BTreeMap<u8, External<String>>);
    impl<'de> Deserialize<'de> for Counted {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            DECODINGS.set(DECODINGS.get() + 1);
            Deserialize::deserialize(from).map(|(a, b, c, d)| Counted(a, b, c, d))
        }
    }
    fn is_decoded(count: u8) -> bool {
        let entry = |key| (key, if key % 3 == 1 { External::Unit } else { External::Tuple(key, "x".into()) });
        let before = DECODINGS.get();
        let value =
            Counted(vec![1; count.into()].into(), Unit, count.into(), (0..count).map(entry).collect());
        expect_old_bytes(value);
        DECODINGS.get() > before
    }
    assert_eq!([1, 1, 0, 2, 200, 7].map(is_decoded), [true, false, false, true, false, false]);
    assert!(!std::thread::spawn(|| is_decoded(9)).join().unwrap());
}

#[test]
fn type_that_asks_only_while_it_is_read_is_never_trusted() {
    #[derive(Debug, PartialEq, Serialize)]
    struct Seconds(u64);
    impl<'de> Deserialize<'de> for Seconds {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            let unit = if from.is_human_readable() { 1 } else { 1000 };
            Ok(Seconds(u64::deserialize(from)? / unit))
        }
    }
    expect_plain(Seconds(0));
    expect_exact(Seconds(5));
}
