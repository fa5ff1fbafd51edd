//! Sends random values, and compares their fate with that in JSON. `HAWSER_SEEDS=FIRST..LAST` chooses the seeds.

use super::*;
use bytes::Bytes;
use serde_json::value::RawValue;
use std::hash::{DefaultHasher, Hasher};

struct Random(DefaultHasher);

impl Random {
    fn below(&mut self, count: usize) -> usize {
        self.0.write_u8(0);
        usize::try_from(self.0.finish() % count as u64).unwrap()
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    fn text(&mut self) -> String {
        self.pick(&["", "a", "abc", "1", "ü", "Unit", "127.0.0.1"]).into()
    }

    fn bytes(&mut self) -> Bytes {
        self.pick(&[&b""[..], b"a", b"abc", b"\xff\x00", b"0123456789abcdef", b"\x7f\0\0\x01"]).into()
    }

    fn list<T>(&mut self, mut element: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..self.below(4)).map(|_| element(self)).collect()
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Raw(Box<RawValue>);

impl PartialEq for Raw {
    fn eq(&self, other: &Self) -> bool {
        self.0.get() == other.0.get()
    }
}

/// Most variants can also take the values of a later one.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Loose {
    Small(u8),
    Integer(i64),
    Float(f64),
    Address(IpAddr),
    Letter(char),
    Text(String),
    Blob(Bytes),
    Numbers(Vec<u16>),
    Delete { key: String },
    Put { key: String, value: Box<Node> },
    Nested(Box<Node>),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Node {
    Unit,
    UnitStruct(Unit),
    Wide(u128, i128),
    Floats(f32, f64),
    Blob(Bytes),
    Json(Json),
    Raw(Option<Raw>),
    Address(SocketAddr),
    Options(Option<Option<()>>, Patch<Option<u8>>),
    Set(HashSet<u16>),
    Loose(Loose),
    Row(Vec<Loose>),
    List(Vec<Node>),
    Numbered(HashMap<i32, Node>),
    Paired(BTreeMap<(u8, bool), Node>),
    Tagged(Box<Tagged<Node>>),
    Adjacent(Box<Adjacent<Node>>),
    Open {
        #[serde(default, skip_serializing_if = "String::is_empty")]
        name: String,
        #[serde(flatten)]
        rest: HashMap<String, Node>,
    },
}

fn loose(random: &mut Random, depth: usize) -> Loose {
    match random.below(11) {
        0 => Loose::Small(random.pick(&[0, 255])),
        1 => Loose::Integer(random.pick(&[-1, 7, 256, i64::MAX])),
        2 => Loose::Float(random.pick(&[1.0, 0.1, f64::INFINITY])),
        3 => Loose::Address(LOCALHOST),
        4 => Loose::Letter('ü'),
        5 => Loose::Text(random.text()),
        6 => Loose::Blob(random.bytes()),
        7 => Loose::Numbers(random.list(|random| random.pick(&[1, 300]))),
        8 => Loose::Delete { key: random.text() },
        9 => Loose::Put { key: random.text(), value: node(random, depth).into() },
        _ => Loose::Nested(node(random, depth).into()),
    }
}

fn node(random: &mut Random, depth: usize) -> Node {
    let inner = |random: &mut Random| node(random, depth - 1);
    let raw = |text: &str| Raw(RawValue::from_string(text.into()).unwrap());
    match random.below(if depth == 0 { 11 } else { 22 }) {
        0 => Node::Unit,
        1 => Node::UnitStruct(Unit),
        2 => Node::Wide(random.pick(&[1, u128::MAX]), random.pick(&[-1, i128::MIN])),
        3 => Node::Floats(random.pick(&[0.1, f32::MAX]), random.pick(&[1.0, 1e-300, f64::NEG_INFINITY])),
        4 => Node::Blob(random.bytes()),
        5 => Node::Json(random.pick(&[json!(null), json!({ "a": [1, -1, 0.5, null], "b": {} })])),
        6 => Node::Raw(random.pick(&[None, Some("null"), Some("[1, 2]")]).map(raw)),
        7 => Node::Address(random.pick(&["10.0.0.1:1", "[fe80::1%2]:80"]).parse().unwrap()),
        8 => Node::Options(
            random.pick(&[None, Some(None), Some(Some(()))]),
            Patch { change: random.pick(&[None, Some(None), Some(Some(1))]) },
        ),
        9 => Node::Set((0..random.pick(&[0, 2, 20])).collect()),
        10 => Node::Loose(Loose::Blob(random.bytes())),
        11..=13 => Node::Loose(loose(random, depth - 1)),
        14 => Node::Row(random.list(|random| loose(random, depth - 1))),
        15..=16 => Node::List(random.list(inner)),
        17 => Node::Numbered((-1..).zip(random.list(inner)).collect()),
        18 => Node::Paired((0..).map(|key| (key, true)).zip(random.list(inner)).collect()),
        19 => Node::Tagged(Tagged::Struct { value: inner(random) }.into()),
        20 => Node::Adjacent(Adjacent::Newtype(inner(random)).into()),
        _ => {
            let rest = random.list(|random| (random.text(), inner(random))).into_iter().collect();
            Node::Open { name: random.text(), rest }
        }
    }
}

#[test]
fn random_value_arrives_unchanged_or_is_refused_where_json_fails_too() {
    let seeds = std::env::var("HAWSER_SEEDS").unwrap_or("1..3000".into());
    let (first, last) = seeds.split_once("..").unwrap_or((&seeds, &seeds));
    for seed in first.parse().unwrap()..=last.parse().unwrap() {
        let mut random = Random(DefaultHasher::new());
        random.0.write_u64(seed);
        let value = node(&mut random, 3);
        let plain = rmp_serde::to_vec_named(&value).unwrap();
        let survives_plain = rmp_serde::from_slice::<Node>(&plain).is_ok_and(|copy| copy == value);
        let json = serde_json::to_vec(&value).and_then(|text| serde_json::from_slice::<Node>(&text));
        match encode(&value) {
            Ok(bytes) => {
                assert_eq!(decode::<Node>(&bytes).unwrap(), value, "seed {seed}");
                assert_eq!(bytes == plain, survives_plain, "seed {seed}: {value:?}");
            }
            Err(error) => {
                let survives_json = json.is_ok_and(|copy| copy == value);
                assert!(!survives_plain && !survives_json, "seed {seed}: {error}: {value:?}");
            }
        }
    }
}
