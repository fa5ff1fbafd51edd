//! The functions and structs of hawser.h that the crate `hawser` uses. The header's comments describe them.
//!
//! The build script links the first of these:
//!
//! 1. The installed shared library, if pkg-config finds a Hawser that is at least as recent as this crate,
//!    and the library is in the cache of `ldconfig` or in `LD_LIBRARY_PATH`.
//! 2. The installed static libraries, if pkg-config finds such a Hawser elsewhere, for example with
//!    `PKG_CONFIG_PATH=PREFIX/lib/pkgconfig`.
//! 3. Static libraries that CMake builds from the sources, if there is no such Hawser, or if
//!    `HAWSER_C_NO_PKG_CONFIG` is set.
//!
//! For the build from the sources, the packages for the admin server and for RDMA are optional. If you
//! install them later, run `cargo clean -p hawser-sys`. A program with the static libraries still loads those
//! of the system, including the admin server's.

use std::ffi::{c_char, c_int, c_void};

#[repr(C)]
pub struct HawserNode {
    _private: [u8; 0],
}

#[repr(C)]
pub struct Layer {
    _private: [u8; 0],
}

pub const MESSAGE: u16 = 1;
pub const CONNECTED: u16 = 2;
pub const DISCONNECTED: u16 = 3;
pub const UNREACHABLE: u16 = 4;
pub const SNAPSHOT_HANDLED: u16 = 5;
pub const WRITABLE: u16 = 6;
pub const REFUSED: u16 = 7;
pub const SNAPSHOT_FILE: u16 = 8;
pub const CALL: u16 = 9;
pub const RESPONSE: u16 = 10;
pub const CANCEL: u16 = 11;
pub const LOG: u16 = 12;
pub const HELD_MESSAGE: u16 = 13;
pub const RELEASED: u16 = 14;
pub const CONTENT_CALL: u16 = 15;
pub const EVIDENCE: u16 = 16;
pub const CAMPAIGN: u16 = 17;
pub const LEADER_LOST: u16 = 18;
pub const UNWATCHED: u16 = 19;
pub const DIAL: u16 = 20;

pub const AT_ADDRESS: u32 = 0x4000_0000;
pub const ADOPT_BYTES_MIN: usize = 0x40_0000;

pub const OF_SNAPSHOT: u32 = 0x7fff_fffe;
pub const OF_MESSAGE: u32 = 0x7fff_ffff;

pub const MALFORMED: u16 = 9;

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Record {
    pub bytes: u32,
    pub kind: u16,
    pub result: u16,
    pub node: u64,
    pub group: u64,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct MessageHeader {
    pub record: Record,
    pub kind: u32,
    pub reject: u32,
    pub to: u64,
    pub from: u64,
    pub term: u64,
    pub log_term: u64,
    pub index: u64,
    pub commit: u64,
    pub reject_hint: u64,
    pub vote: u64,
    pub entries: u32,
    pub context_bytes: u32,
    pub metadata_bytes: u32,
    pub snapshot_bytes: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct EntryHeader {
    pub term: u64,
    pub index: u64,
    pub kind: u32,
    pub data_bytes: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct FieldsHeader {
    pub owner: u32,
    pub bytes: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct CallHeader {
    pub record: Record,
    pub id: u64,
    pub tag: u64,
    pub status: u32,
    pub timeout_ms: u32,
    pub lane: u32,
    pub endpoint_bytes: u32,
    pub data_bytes: u32,
    pub reserved: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct EventHeader {
    pub record: Record,
    pub messages: u64,
    pub snapshot: u32,
    pub text_bytes: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct DialHeader {
    pub bytes: u32,
    pub kind: u16,
    pub result: u16,
    pub node: u64,
    pub timeout_ms: u64,
    pub id: u64,
    pub reserved: u32,
    pub text_bytes: u32,
}

#[repr(C)]
pub struct Member {
    pub node: u64,
    pub name: *const c_char,
    pub votes: c_int,
}

const _: () = assert!(size_of::<Record>() == 24 && size_of::<MessageHeader>() == 112);
const _: () = assert!(size_of::<CallHeader>() == 64 && size_of::<EventHeader>() == 40);

/// `hawser_set_peer` or `hawser_set_peer_on_demand`.
pub type SetPeer = unsafe extern "C" fn(*mut HawserNode, u64, *const c_char, *mut c_char, usize) -> c_int;

extern "C" {
    pub fn hawser_create(options: *const c_char, error: *mut c_char, bytes: usize) -> *mut HawserNode;
    pub fn hawser_stop(node: *mut HawserNode, patience_ms: u32);
    pub fn hawser_destroy(node: *mut HawserNode);
    pub fn hawser_listen_address(node: *mut HawserNode) -> *const c_char;
    pub fn hawser_set_peer(
        node: *mut HawserNode,
        peer: u64,
        addresses: *const c_char,
        error: *mut c_char,
        bytes: usize,
    ) -> c_int;
    pub fn hawser_remove_peer(node: *mut HawserNode, peer: u64) -> c_int;
    pub fn hawser_set_removed(node: *mut HawserNode, nodes: *const u64, count: usize);
    pub fn hawser_describe(node: *mut HawserNode, text: *mut c_char, bytes: usize) -> usize;
    pub fn hawser_set_status(node: *mut HawserNode, text: *const c_char);
    pub fn hawser_send(node: *mut HawserNode, records: *mut c_void, bytes: usize) -> i64;
    pub fn hawser_id_of(name: *const c_char) -> u64;
    pub fn hawser_descriptor(node: *mut HawserNode) -> c_int;
    pub fn hawser_set_peer_on_demand(
        node: *mut HawserNode,
        peer: u64,
        addresses: *const c_char,
        error: *mut c_char,
        bytes: usize,
    ) -> c_int;
    pub fn hawser_open_content(node: *mut HawserNode, id: u64) -> c_int;
    pub fn hawser_start_content(
        node: *mut HawserNode,
        record: *mut c_void,
        fd: c_int,
        stall_ms: u32,
        id: *mut u64,
    ) -> c_int;
    pub fn hawser_finish_content(node: *mut HawserNode, id: u64, bytes: u64) -> c_int;
    pub fn hawser_content_complete(node: *mut HawserNode, id: u64, bytes: u64) -> c_int;
    pub fn hawser_check_fast_election(
        node: *mut HawserNode,
        lease_ms: u64,
        error: *mut c_char,
        bytes: usize,
    ) -> c_int;
    pub fn hawser_set_members(
        node: *mut HawserNode,
        group: u64,
        members: *const Member,
        count: usize,
        error: *mut c_char,
        bytes: usize,
    ) -> c_int;
    pub fn hawser_confirm_loss(
        node: *mut HawserNode,
        loss: *const EventHeader,
        last_log_term: u64,
        last_log_index: u64,
        since_response_ms: u64,
    ) -> c_int;
    pub fn hawser_add_connection(
        node: *mut HawserNode,
        dial: u64,
        fd: c_int,
        network_fd: c_int,
        remote_address: *const c_char,
        error: *mut c_char,
        bytes: usize,
    ) -> c_int;
    pub fn hawser_add_proven_connection(
        node: *mut HawserNode,
        peer: u64,
        fd: c_int,
        network_fd: c_int,
        remote_address: *const c_char,
        layer: *const Layer,
        error: *mut c_char,
        bytes: usize,
    ) -> c_int;
    pub fn hawser_fail_dial(node: *mut HawserNode, dial: u64, text: *const c_char, refused_by: *const c_char);
    pub fn hawser_report_leader(node: *mut HawserNode, group: u64, leader: u64, term: u64);
    pub fn hawser_memory_bytes_max(node: *mut HawserNode) -> u64;
    pub fn hawser_payload_bytes_max(node: *mut HawserNode, peer: u64, entries: usize) -> i64;
    pub fn hawser_charge(node: *mut HawserNode, peer: u64, group: u64, bytes: u64) -> u64;
    pub fn hawser_uncharge(node: *mut HawserNode, id: u64);
    pub fn hawser_resign(node: *mut HawserNode);
    pub fn hawser_turn(node: *mut HawserNode, records: *mut *const c_void, more: *mut c_int) -> i64;
    pub fn hawser_adopt_entry(node: *mut HawserNode, data: *const c_void) -> c_int;
    pub fn hawser_free_entry(data: *const c_void);
}
