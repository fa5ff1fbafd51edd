//! What the thread of the Raft shares with the threads that execute the driver's requests.

use crate::protocol::{Request, Response};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::Sender;
use std::sync::{Mutex, OnceLock};

/// Passes a request to the node, which sends its response into the channel.
pub type Submit = Box<dyn Fn(Request, Sender<Response>) + Send + Sync>;

/// Is set when the node accepts requests.
pub static SUBMIT: OnceLock<Submit> = OnceLock::new();
pub static HISTORY: Mutex<Vec<u64>> = Mutex::new(Vec::new());
/// The sizes of the entries that are being written, by their numbers. A request has room only for the number.
pub static ENTRY_BYTES: Mutex<BTreeMap<u64, usize>> = Mutex::new(BTreeMap::new());
/// The size of the additional bytes in the next snapshot.
pub static BALLAST_MIB: AtomicU64 = AtomicU64::new(0);
pub static MS_PER_ENTRY: AtomicU64 = AtomicU64::new(0);
