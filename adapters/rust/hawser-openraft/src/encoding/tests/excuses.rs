//! Tests which differences between a value and its copy count as harmless.

use super::variants::{Letters, Numbered};
use super::*;
use serde::de::IgnoredAny;
use std::hash::{BuildHasherDefault, DefaultHasher};

/// A field that gets its default if it cannot be decoded.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound(deserialize = "T: Deserialize<'de> + Default"))]
struct Tolerant<T> {
    #[serde(deserialize_with = "or_default")]
    value: T,
}

fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Ok(match Untagged::<T, IgnoredAny>::deserialize(from)? {
        Untagged::First(value) => value,
        Untagged::Second(_) => T::default(),
    })
}

#[test]
fn field_that_would_get_its_fallback_takes_another_form_or_is_refused() {
    in_each_container!(expect_exact, Tolerant { value: Numbered([(1, 2)].into()) });
    in_each_container!(expect_refused, Tolerant { value: 5_u128 });
    let pair = |value: u8| (Tolerant { value: Some(LOCALHOST) }, Unread { value });
    assert_eq!(sent_as::<(_, _)>(pair(1)).unwrap(), pair(0));
}

#[test]
fn field_of_a_struct_that_would_get_its_fallback_does_not_count_as_unread() {
    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Inner<T> {
        read: T,
    }
    expect_exact(Tolerant { value: Inner { read: Numbered([(1, 2)].into()) } });
    expect_refused(Tolerant { value: Inner { read: 5_u128 } });
    expect_old_bytes(Tolerant { value: (1, Unread { value: 1 }) });
}

#[test]
fn unread_field_can_have_the_name_of_a_field_around_it() {
    #[derive(Serialize, Deserialize)]
    enum Node {
        Branch {
            value: Vec<Node>,
        },
        Leaf {
            #[serde(skip_deserializing)]
            value: u8,
        },
    }
    let branch = |node| Node::Branch { value: vec![node] };
    expect_old_bytes(branch(branch(Node::Leaf { value: 1 })));
}

/// Like a decimal, writes a negative zero as "-0" and reads that as zero.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(into = "String", from = "Json")]
struct Amount(f64);

impl From<Amount> for String {
    fn from(amount: Amount) -> Self {
        amount.0.to_string()
    }
}

impl From<Json> for Amount {
    fn from(text: Json) -> Self {
        Amount(text.as_str().unwrap().parse::<f64>().unwrap() + 0.0)
    }
}

#[test]
fn string_that_is_normalized_in_json_too_stops_no_value() {
    in_each_container!(expect_plain, Amount(-0.0));
    expect_exact(Tagged::Struct { value: (Amount(-0.0), LOCALHOST) });
    expect_old_bytes((Amount(-0.0), Unread { value: ("text".to_string(), 1) }));
    expect_refused((Amount(-0.0), Untagged::<u8, u64>::Second(1)));
}

#[test]
fn hash_table_with_a_fixed_hasher_in_a_string_stops_no_value() {
    type Set = HashSet<char, BuildHasherDefault<DefaultHasher>>;
    for last in 'a'..='z' {
        let value = Tagged::Struct { value: Letters::<Set>(('a'..=last).collect()) };
        assert_eq!(decode::<Tagged<Letters<Set>>>(&encode(&value).unwrap()).unwrap(), value);
    }
}

#[test]
fn changed_tag_or_rounded_string_is_refused() {
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Command {
        #[serde(skip_deserializing)]
        Local,
        #[serde(other)]
        Unknown,
    }
    #[derive(Deserialize)]
    struct Abridged(String);
    impl Serialize for Abridged {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            let length = if to.is_human_readable() { 1 } else { self.0.len() };
            to.serialize_str(&self.0[..length])
        }
    }
    expect_old_bytes(Command::Unknown);
    expect_refused(Command::Local);
    expect_refused((Abridged("1.5".into()), Some(())));
}
