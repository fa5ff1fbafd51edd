//! The event loop of a node, on tokio's poller.

use crate::call::{CallError, Request, Status};
use crate::node::{Core, Response};
use crate::record::Reader;
use crate::snapshot::DATA_GROUP;
use crate::{ffi, Handler, Message};
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;
use std::ptr;
use std::sync::Arc;
use tokio::io::unix::AsyncFd;
use tokio::io::Interest;

/// Returns a descriptor that is readable when the node has work.
pub(crate) fn watch(core: &Arc<Core>) -> io::Result<AsyncFd<OwnedFd>> {
    // SAFETY: the descriptor exists as long as the node. The duplicate can exist longer.
    let own = unsafe { BorrowedFd::borrow_raw(ffi::hawser_descriptor(core.pointer())) };
    let own = own.try_clone_to_owned()?;
    // SAFETY: an `OwnedFd` has the same descriptor until it is dropped.
    Ok(unsafe { AsyncFd::register_with_interest(own, Interest::READABLE) }?)
}

/// Runs until the node has stopped.
pub(crate) async fn run(core: &Arc<Core>, descriptor: &AsyncFd<OwnedFd>, handler: &impl Handler) {
    while let Ok(mut ready) = descriptor.readable().await {
        loop {
            match turn(core, handler) {
                ..=-1 => return core.fail(),
                1.. if has_work(descriptor) => tokio::task::yield_now().await,
                _ => break,
            }
        }
        // An event that has arrived since `readable` is kept.
        ready.clear_ready();
    }
}

/// Returns true if the descriptor is still readable. This costs less than a turn that finds nothing.
fn has_work(descriptor: &impl AsRawFd) -> bool {
    let mut watched = libc::pollfd { fd: descriptor.as_raw_fd(), events: libc::POLLIN, revents: 0 };
    // SAFETY: there is one `pollfd`.
    unsafe { libc::poll(&mut watched, 1, 0) != 0 }
}

/// Runs one turn. Returns the number of bytes in records, or a negative number if the node has stopped.
fn turn(core: &Arc<Core>, handler: &impl Handler) -> i64 {
    let mut first = ptr::null();
    // SAFETY: the records are valid until the next call of this function.
    let bytes = unsafe { ffi::hawser_borrow(core.pointer(), &mut first, 0) };
    if bytes <= 0 {
        return bytes;
    }
    let mut records = unsafe { std::slice::from_raw_parts(first.cast::<u8>(), bytes as usize) };
    while !records.is_empty() {
        let header: ffi::Record = Reader::new(records).header();
        let (record, rest) = records.split_at(header.bytes as usize);
        handle(core, handler, &header, record);
        records = rest;
    }
    bytes
}

fn handle(core: &Arc<Core>, handler: &impl Handler, header: &ffi::Record, record: &[u8]) {
    match header.kind {
        ffi::MESSAGE => handler.message(header.node, header.group, Message::read(record)),
        ffi::SNAPSHOT_FILE => {
            let mut message = Message::read(record);
            let path =
                PathBuf::from(String::from_utf8_lossy(&std::mem::take(&mut message.snapshot)).into_owned());
            if header.group == DATA_GROUP {
                core.keep_data(header.node, message.index, path);
            } else {
                handler.snapshot(header.node, header.group, message, path);
            }
        }
        ffi::CALL | ffi::RESPONSE => handle_call(core, handler, record),
        _ => handle_event(core, handler, header, record),
    }
}

fn handle_call(core: &Arc<Core>, handler: &impl Handler, record: &[u8]) {
    let mut reader = Reader::new(record);
    let header: ffi::CallHeader = reader.header();
    let endpoint = String::from_utf8_lossy(reader.bytes(header.endpoint_bytes)).into_owned();
    let data = reader.bytes(header.data_bytes).to_vec();
    if header.record.kind == ffi::CALL {
        if let Some(request) = Request::new(core.clone(), &header, endpoint, data).with_data() {
            handler.call(request);
        }
        return;
    }
    let response = match header.status {
        0 => Ok(data),
        status => {
            Err(CallError { status: Status::from(status), text: String::from_utf8_lossy(&data).into_owned() })
        }
    };
    let call = core.state.lock().unwrap().calls.remove(&header.tag);
    if let Some(call) = call {
        let _ = call.send(response);
    }
}

fn handle_event(core: &Arc<Core>, handler: &impl Handler, header: &ffi::Record, record: &[u8]) {
    let mut reader = Reader::new(record);
    let event: ffi::EventHeader = reader.header();
    let text = String::from_utf8_lossy(reader.bytes(event.text_bytes));
    let end_snapshot = |result: Response| {
        let snapshot = core.state.lock().unwrap().snapshots.remove(&(header.node, header.group));
        if let Some(snapshot) = snapshot {
            let _ = snapshot.send(result);
        }
    };
    match header.kind {
        ffi::CONNECTED => {
            core.state.lock().unwrap().connected.insert(header.node);
            handler.connected(header.node, true, &text);
        }
        ffi::DISCONNECTED => {
            core.state.lock().unwrap().connected.remove(&header.node);
            handler.connected(header.node, false, &text);
        }
        ffi::UNREACHABLE => {
            if event.snapshot != 0 {
                end_snapshot(Err(CallError { status: Status::Unavailable, text: text.into_owned() }));
            }
            handler.unreachable(header.node, header.group);
        }
        ffi::SNAPSHOT_HANDLED => end_snapshot(Ok(Vec::new())),
        ffi::WRITABLE => handler.writable(header.node),
        ffi::REFUSED => handler.refused(header.node, &text),
        ffi::LOG => handler.log(event.messages as u8, &text),
        _ => {}
    }
}
