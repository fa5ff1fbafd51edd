//! Tests the time and the stack that the check of a value needs.

use super::*;
use std::cell::Cell;

thread_local!(static DECODINGS: Cell<usize> = const { Cell::new(0) });

#[derive(Serialize)]
struct Counted<T>(T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Counted<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        DECODINGS.set(DECODINGS.get() + 1);
        T::deserialize(from).map(Counted)
    }
}

/// Returns how often encoding a value decodes it.
fn decodings(value: impl Value) -> usize {
    DECODINGS.set(0);
    encode(&Counted(value)).unwrap();
    DECODINGS.get()
}

#[test]
fn decodings_do_not_grow_with_a_recursive_value() {
    #[derive(Serialize, Deserialize)]
    struct Tree<T> {
        #[serde(skip_deserializing)]
        span: u32,
        data: T,
        left: Option<Box<Tree<T>>>,
        right: Option<Box<Tree<T>>>,
    }
    fn tree<T: Copy>(span: u32, data: T) -> Option<Box<Tree<T>>> {
        (span > 0)
            .then(|| Tree { span, data, left: tree(span - 1, data), right: tree(span - 1, data) }.into())
    }
    assert_eq!(decodings(tree(6, 1)), decodings(tree(3, 1)));
    assert!(decodings(tree(6, Some(()))) < 30);
}

#[test]
fn long_list_of_alternating_shapes_becomes_trusted() {
    let list = || Vec::from_iter((0..70_000).map(|index| (index % 2 == 0).then_some(1_u8)));
    assert!(decodings(list()) > 0);
    assert_eq!(decodings(list()), 0);
}

#[test]
fn deep_value_is_refused_before_it_is_decoded() {
    #[derive(Serialize, Deserialize)]
    enum Expression {
        True,
        Not(Box<Expression>),
    }
    let nested = |depth| (0..depth).fold(Expression::True, |inner, _| Expression::Not(inner.into()));
    for depth in [1100, 4000] {
        let error = encode(&Counted(nested(depth))).unwrap_err().to_string();
        assert!(error.contains("depth limit"), "{error}");
    }
    assert_eq!(DECODINGS.get(), 0);
    expect_old_bytes(nested(1000));
}
