//! Tests which values get which form. The plain form is that of rmp_serde.

use super::{decode, decode_first, encode, encode_within, read, write, Value};
use serde::de::DeserializeOwned;
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{json, Value as Json};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Debug;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};

fn sent_as<T: DeserializeOwned>(value: impl Value) -> std::io::Result<T> {
    decode(&encode(&value)?)
}

/// Checks that a value has the bytes of rmp_serde, and also survives in the exact form.
#[track_caller]
fn expect_plain<T: Value + PartialEq + Debug>(value: T) {
    let bytes = encode(&value).unwrap();
    assert_eq!(bytes, rmp_serde::to_vec_named(&value).unwrap());
    assert_eq!(decode::<T>(&bytes).unwrap(), value);
    expect_exact((value, Some(())));
}

/// Checks that a value arrives unchanged, and that rmp_serde refuses it.
#[track_caller]
fn expect_exact<T: Value + PartialEq + Debug>(value: T) {
    let bytes = encode(&value).unwrap();
    assert_eq!(decode::<T>(&bytes).unwrap(), value);
    assert!(rmp_serde::from_slice::<T>(&bytes).is_err());
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Unit;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Newtype<T>(T);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Field<T> {
    value: T,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Flattened<T> {
    #[serde(flatten)]
    inner: Field<T>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum External<T> {
    Unit,
    Newtype(T),
    Tuple(u8, T),
    Struct { value: T },
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged<T> {
    Struct { value: T },
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", content = "content")]
enum Adjacent<T> {
    Newtype(T),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged<A, B> {
    First(A),
    Second(B),
}

/// Calls `$expect` with a value inside each kind of type.
macro_rules! in_each_container {
    ($expect:ident, $value:expr) => {
        $expect($value);
        $expect(Newtype($value));
        $expect(Field { value: $value });
        $expect(Flattened { inner: Field { value: $value } });
        $expect([External::Unit, External::Newtype($value), External::Tuple(1, $value)]);
        $expect(External::Struct { value: $value });
        $expect(Tagged::Struct { value: $value });
        $expect(Adjacent::Newtype($value));
        $expect(Untagged::<bool, _>::Second(Field { value: $value }));
        $expect(BTreeMap::from_iter((0..20).map(|key| (key, $value))));
    };
}

mod costs;
mod excuses;
mod json;
mod variants;

#[test]
fn some_of_nil_survives_in_each_container() {
    in_each_container!(expect_exact, Some(None::<String>));
    in_each_container!(expect_exact, Some(Json::Null));
    expect_exact(Some(()));
    expect_exact(Some(Newtype(())));
    expect_exact(Some(Box::new(None::<u8>)));
    expect_exact(vec![None, Some(None), Some(Some(None)), Some(Some(Some(())))]);
    expect_exact(BTreeMap::from([(None, 1), (Some(None), 2), (Some(Some(3)), 3)]));
    expect_exact(HashSet::from([None, Some(None), Some(Some(3))]));
    expect_exact(HashMap::<_, _>::from_iter((0..50).map(|key| (key, Some((key % 7 > 0).then_some(key))))));
}

#[test]
fn ordinary_values_keep_their_bytes() {
    in_each_container!(expect_plain, Some(Some(0xc1_u8)));
    expect_plain((None::<Option<u8>>, (), Unit, Some(Unit), true, 'ü', 1.5_f32, -2.5_f64));
    expect_plain((u128::MAX, i128::MIN, IpAddr::from(Ipv4Addr::LOCALHOST)));
    expect_plain(json!({ "null": null, "list": [1, -1, 0.5, "text", [null]] }));
    expect_plain(Vec::from_iter((0..64).map(|bits| (1_u64 << bits, -1_i64 << bits))));
    for length in [0, 15, 16, 31, 32, 255, 256, 65535, 65536] {
        let map = BTreeMap::from_iter((0..length).map(|key| (key.to_string(), ())));
        expect_plain(("x".repeat(length), vec![0xc1_u8; length], map));
    }
}

#[test]
fn map_of_unknown_length_keeps_its_bytes() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Open {
        #[serde(flatten)]
        fields: BTreeMap<String, usize>,
    }
    for length in [0, 15, 16, 65536] {
        expect_plain((1, Open { fields: (0..length).map(|key| (key.to_string(), key)).collect() }, 2));
    }
}

/// The usual way to keep `Some(None)` in JSON. Its `Deserialize` reads one `Option` less than its `Serialize` writes.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound(deserialize = "T: Deserialize<'de>"))]
struct Patch<T> {
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    change: Option<T>,
}

fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

#[test]
fn field_that_keeps_its_some_itself_gets_no_mark() {
    in_each_container!(expect_plain, Patch { change: Some(None::<u8>) });
    expect_plain(Patch { change: Some(None::<Json>) });
    expect_exact((Patch { change: Some(None::<Json>) }, Field { value: Some(None::<Json>) }));
    expect_exact(Patch { change: Some(Some(Json::Null)) });
    expect_exact(Patch { change: Some(Some(None::<u8>)) });
}

#[test]
fn values_that_serde_buffers_survive() {
    let address = Ipv4Addr::LOCALHOST;
    expect_exact(Tagged::Struct { value: address });
    expect_exact(Flattened { inner: Field { value: IpAddr::from(address) } });
    expect_exact(Untagged::<_, Vec<u8>>::First(address));
    expect_exact(Untagged::<Vec<u8>, _>::Second(Unit));
    expect_exact((Tagged::Struct { value: address }, Patch { change: Some(None::<u8>) }, Some(Unit)));
}

/// docs/openraft.md lists these limits.
#[test]
fn values_that_serde_cannot_read_are_refused() {
    assert!(encode(&Tagged::Struct { value: 1_u128 }).is_err());
    assert!(encode(&Untagged::<_, String>::First(1_u128)).is_err());
    assert!(sent_as::<u32>(1_u64 << 32).is_err());
}

#[test]
fn skipped_fields_do_not_stop_a_value() {
    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Skips {
        #[serde(skip)]
        cache: Option<()>,
        #[serde(skip_deserializing)]
        origin: Option<Ipv4Addr>,
        value: Option<()>,
    }
    let sent = Skips { cache: Some(()), origin: Some(Ipv4Addr::LOCALHOST), value: Some(()) };
    assert_eq!(sent_as::<Skips>(sent).unwrap(), Skips { value: Some(()), ..Skips::default() });
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(bound(deserialize = "T: Default"))]
struct Unread<T> {
    #[serde(skip_deserializing)]
    value: T,
}

#[track_caller]
fn expect_old_bytes(value: impl Value) {
    assert_eq!(encode(&value).unwrap(), rmp_serde::to_vec_named(&value).unwrap());
}

#[track_caller]
fn expect_refused(value: impl Value) {
    let error = encode(&value).unwrap_err().to_string();
    assert!(error.contains("would arrive changed"), "{error}");
}

const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

#[test]
fn unread_field_keeps_its_bytes_in_each_container() {
    #[derive(Serialize, Deserialize)]
    struct Sparse {
        #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
        origin: Option<IpAddr>,
    }
    #[derive(Serialize, Deserialize)]
    struct Open {
        #[serde(flatten)]
        unread: Unread<Option<IpAddr>>,
        other: Option<IpAddr>,
    }
    in_each_container!(expect_old_bytes, Unread { value: Some(LOCALHOST) });
    in_each_container!(expect_old_bytes, Unread { value: (Some(()), vec![Field { value: 1_u128 }]) });
    in_each_container!(expect_old_bytes, Sparse { origin: Some(LOCALHOST) });
    expect_old_bytes(Open { unread: Unread { value: Some(LOCALHOST) }, other: Some(LOCALHOST) });
}

#[test]
fn unread_field_excuses_no_other() {
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    struct WithTag<T> {
        value: T,
    }
    fn expect_refused_beside_unread(value: impl Value) {
        let value = WithTag { value };
        assert!(encode(&value).is_err());
        expect_refused((Unread { value: Some(LOCALHOST) }, value));
    }
    expect_refused_beside_unread(Untagged::<_, String>::First(1_u128));
    expect_refused_beside_unread(Untagged::<String, _>::Second(LOCALHOST));
    expect_refused_beside_unread(Untagged::<(), _>::Second(Unit));
}

#[test]
fn variant_that_lacks_a_field_does_not_count_as_skipping_it() {
    expect_refused(Untagged::<_, Patch<u8>>::First(Field { value: 1_u128 }));
}

#[test]
fn opposite_misreads_do_not_cancel_out() {
    let address = Untagged::<String, _>::Second(LOCALHOST);
    expect_refused((address, Untagged::<IpAddr, _>::Second("10.0.0.2".to_string())));
}

#[test]
fn address_keeps_its_scope() {
    expect_exact("[fe80::1%2]:80".parse::<SocketAddr>().unwrap());
    expect_plain("[fe80::1]:80".parse::<SocketAddr>().unwrap());
}

#[test]
fn text_that_differs_each_time_keeps_plain_form() {
    #[derive(Deserialize)]
    struct Sealed(#[allow(dead_code)] String);
    impl Serialize for Sealed {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            static NONCE: AtomicU64 = AtomicU64::new(1);
            let nonce = if to.is_human_readable() { NONCE.fetch_add(1, Ordering::Relaxed) } else { 0 };
            to.collect_str(&nonce)
        }
    }
    expect_old_bytes(Sealed(String::new()));
}

#[test]
fn fields_of_the_same_name_get_their_own_marks() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Bare {
        change: Option<Option<u8>>,
    }
    expect_exact((Patch { change: Some(None::<u8>) }, Bare { change: Some(None) }));
}

#[test]
fn added_field_shifts_no_other() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct After {
        owner: Option<Option<u8>>,
        value: u8,
    }
    assert_eq!(sent_as::<After>(Field { value: 7 }).unwrap(), After { owner: None, value: 7 });
    for owner in [Some(Some(1)), Some(None)] {
        assert_eq!(sent_as::<Field<u8>>(After { owner, value: 7 }).unwrap(), Field { value: 7 });
    }
}

#[test]
fn values_of_both_forms_follow_each_other() {
    let (values, mut bytes) = ([Some(None), None, Some(Some(1)), Some(None)], Vec::new());
    values.iter().for_each(|value| write(&mut bytes, value).unwrap());
    let mut rest = &bytes[..];
    assert_eq!(values.map(|_| read::<Option<Option<u8>>>(&mut rest).unwrap()), values);
    assert!(rest.is_empty());
}

#[test]
fn limit_counts_marks_and_headers() {
    let value = Flattened { inner: Field { value: Some(()) } };
    let length = encode(&value).unwrap().len();
    for bytes_max in 0..length + 2 {
        assert_eq!(encode_within(&value, bytes_max).unwrap().is_some(), bytes_max >= length, "{bytes_max}");
    }
}

#[test]
fn cut_or_deep_input_is_an_error() {
    let bytes = encode(&(Some(()), "text".to_string(), u64::MAX, External::Newtype(0.5))).unwrap();
    for length in 0..bytes.len() {
        assert!(decode_first::<Json>(&bytes[..length]).is_err(), "{length}");
        assert!(read::<Json>(&mut &bytes[..length]).is_err(), "{length}");
    }
    // A debug build needs more than the stack of a test for the allowed depth.
    let nested = |marker| [vec![marker; 100_000], vec![0]].concat();
    let decode = move || [0xc1, 0x91].map(|marker| decode::<Json>(&nested(marker)).unwrap_err().to_string());
    let errors = std::thread::Builder::new().stack_size(16 << 20).spawn(decode).unwrap().join().unwrap();
    assert!(errors.iter().all(|error| error.contains("depth limit")), "{errors:?}");
}

#[test]
fn type_that_borrows_a_string_is_decoded() {
    #[derive(Debug, PartialEq, Serialize)]
    struct Name(String);
    impl<'de> Deserialize<'de> for Name {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            <&str>::deserialize(from).map(|name| Name(name.into()))
        }
    }
    expect_plain(Name("orders".into()));
}

#[test]
fn wrong_declared_length_is_corrected() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct Miscounted(Vec<u8>);
    impl Serialize for Miscounted {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            let mut list = to.serialize_seq(Some(20))?;
            self.0.iter().try_for_each(|number| list.serialize_element(number))?;
            list.end()
        }
    }
    for length in [0, 19, 20, 21, 65536] {
        let bytes = encode(&(Miscounted(vec![7; length]), 1)).unwrap();
        assert_eq!(bytes, rmp_serde::to_vec_named(&(vec![7; length], 1)).unwrap());
    }
}

#[test]
fn error_quotes_no_control_character() {
    let error = sent_as::<External<u8>>("a\n\x1b[2J".to_string()).unwrap_err().to_string();
    assert!(error.contains("a??[2J"), "{error:?}");
}

#[test]
fn panic_in_deserialize_is_error() {
    struct Panics;
    impl<'de> Deserialize<'de> for Panics {
        fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
            panic!("a bug in the application");
        }
    }
    assert!(sent_as::<Panics>(()).is_err());
}

/// Milliseconds, whose human-readable form has whole seconds.
#[derive(Debug, PartialEq)]
struct Rounded(u64);

impl Serialize for Rounded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let unit = if serializer.is_human_readable() { 1000 } else { 1 };
        serializer.serialize_u64(self.0 / unit)
    }
}

impl<'de> Deserialize<'de> for Rounded {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let unit = if deserializer.is_human_readable() { 1000 } else { 1 };
        Ok(Self(u64::deserialize(deserializer)? * unit))
    }
}

#[test]
fn value_that_the_exact_form_would_round_is_refused() {
    assert_eq!(sent_as::<Rounded>(Rounded(1234)).unwrap(), Rounded(1234));
    expect_exact((Rounded(2000), Some(None::<u8>)));
    expect_refused((Rounded(1234), Some(None::<u8>)));
    // Rounding only swaps two bytes of this number.
    expect_refused((Rounded(1_700_000_088_255), Some(None::<u8>)));
    expect_refused((Rounded(1234), "[fe80::1%2]:80".parse::<SocketAddr>().unwrap()));
}

#[test]
fn number_that_serde_reads_as_human_readable_is_not_scaled() {
    expect_exact(Tagged::Struct { value: Rounded(2000) });
    expect_refused(Tagged::Struct { value: Rounded(1234) });
}

#[test]
fn unread_field_does_not_stop_a_value_that_has_no_plain_form() {
    let [sent, arrived] = [7_u32, 0].map(|value| (LOCALHOST, Unread { value }));
    let tagged = Tagged::Struct { value: sent };
    assert_eq!(sent_as::<Tagged<_>>(tagged).unwrap(), Tagged::Struct { value: arrived });
    let flattened = |value| (Flattened { inner: Field { value: LOCALHOST } }, Unread { value });
    assert_eq!(sent_as::<(_, _)>(flattened(Some(LOCALHOST))).unwrap(), flattened(None));
}

/// Asks whether the format is human-readable, and then writes its content in the same way.
#[derive(Debug, PartialEq, Deserialize)]
struct Asks<T>(T);

impl<T: Serialize> Serialize for Asks<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let _ = serializer.is_human_readable();
        self.0.serialize(serializer)
    }
}

#[test]
fn value_with_a_fresh_nonce_gets_the_exact_form() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(into = "(u64, u64)", from = "(u64, u64)")]
    struct Sealed(u64);
    impl From<Sealed> for (u64, u64) {
        fn from(Sealed(secret): Sealed) -> Self {
            static NONCE: AtomicU64 = AtomicU64::new(1);
            let nonce = NONCE.fetch_add(1, Ordering::Relaxed);
            (nonce, secret ^ nonce)
        }
    }
    impl From<(u64, u64)> for Sealed {
        fn from((nonce, cipher): (u64, u64)) -> Self {
            Sealed(cipher ^ nonce)
        }
    }
    expect_exact((Sealed(5), Some(None::<u8>)));
    expect_exact((Asks(Sealed(5)), Some(None::<u8>)));
    expect_refused((Asks(Sealed(5)), Rounded(1234), Some(None::<u8>)));
}

#[test]
fn value_that_asks_can_have_hash_tables_and_unread_fields() {
    expect_plain(Asks(HashSet::<u32>::from_iter(0..50)));
    expect_plain(Asks(HashMap::<_, _>::from_iter((0..50).map(|value| (value, Field { value })))));
    expect_old_bytes(Asks((Unread { value: "cached".to_string() }, Field { value: 1 })));
    expect_refused((Asks(HashMap::from([(1, Rounded(1234))])), Some(None::<u8>)));
}

#[test]
fn value_that_asks_can_write_a_hash_table_as_a_list() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct Listed(HashSet<u32>);
    impl Serialize for Listed {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            Vec::from_iter(&self.0).serialize(serializer)
        }
    }
    for count in [2, 3, 30] {
        for _ in 0..20 {
            expect_plain(Asks(Listed(HashSet::from_iter(0..count))));
        }
    }
}

#[test]
fn lost_some_is_refused_beside_a_value_without_a_human_readable_form() {
    #[derive(Deserialize)]
    struct OnlyBinary(u8);
    impl Serialize for OnlyBinary {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            if serializer.is_human_readable() {
                return Err(serde::ser::Error::custom("there is no text"));
            }
            serializer.serialize_u8(self.0)
        }
    }
    assert!(encode(&(OnlyBinary(1), Some(Some(2)))).is_ok());
    assert!(encode(&(OnlyBinary(1), Some(None::<u8>))).is_err());
}
