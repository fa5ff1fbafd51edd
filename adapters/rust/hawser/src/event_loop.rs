//! The event loop of a node, on tokio's poller.

use crate::challenge::WaitingCalls;
use crate::entry_data::NodeHandle;
use crate::handler::{log, ERROR};
use crate::node_core::Core;
use crate::record::Reader;
use crate::status::STOPPED;
use crate::{ffi, CallError, Evidence, Handler, LeaderLoss, MessageView, Request, Status};
use std::any::Any;
use std::ffi::OsStr;
use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::PathBuf;
use std::ptr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::unix::AsyncFd;
use tokio::io::Interest;
use tokio::sync::watch;

/// Passes the records of a node to its handler. One task owns it. Dropping it stops the node, because
/// a node without an event loop neither responds nor notices that a deadline has passed.
pub(crate) struct EventLoop<H: Handler> {
    core: Arc<Core>,
    /// Readable when the node has work.
    descriptor: AsyncFd<OwnedFd>,
    /// None after a panic, which can leave the state of the handler half changed.
    handler: Option<H>,
    waiting: WaitingCalls,
    /// Dropped last, which ends [`crate::Node::shutdown`].
    _ends: watch::Sender<bool>,
}

/// Handles the last records of a node that has lost its handler: deletes snapshots, and fails calls.
struct NoHandler;

impl Handler for NoHandler {
    fn call(&self, request: Request) {
        request.fail(Status::ServerError, STOPPED);
    }
    fn log(&self, _level: u8, _text: &str) {}
}

impl<H: Handler> EventLoop<H> {
    pub(crate) fn new(core: Arc<Core>, handler: H, ends: watch::Sender<bool>) -> io::Result<Self> {
        // SAFETY: the descriptor exists as long as the node. The duplicate can exist longer.
        let own = unsafe { BorrowedFd::borrow_raw(ffi::hawser_descriptor(core.pointer())) };
        let own = own.try_clone_to_owned()?;
        // SAFETY: an `OwnedFd` has the same descriptor until it is dropped.
        let descriptor = unsafe { AsyncFd::register_with_interest(own, Interest::READABLE) }?;
        Ok(EventLoop {
            core,
            descriptor,
            handler: Some(handler),
            waiting: WaitingCalls::default(),
            _ends: ends,
        })
    }

    /// Runs until the node has stopped.
    pub(crate) async fn run(mut self) {
        while let Ok(mut ready) = self.descriptor.readable().await {
            loop {
                match turn(&self.core, &mut self.waiting, &mut self.handler) {
                    Next::Turn => tokio::task::yield_now().await,
                    Next::Wait => break,
                    Next::End => return self.core.fail(STOPPED),
                }
            }
            // An event that has arrived since `readable` is kept.
            ready.clear_ready();
        }
    }
}

impl<H: Handler> Drop for EventLoop<H> {
    fn drop(&mut self) {
        self.core.stop_because("the node has stopped, because its tokio runtime has ended");
        // The remaining records can name files of snapshots.
        while turn(&self.core, &mut self.waiting, &mut None::<H>) == Next::Turn {}
        if let Some(admission) = &self.core.admission {
            admission.close();
        }
    }
}

/// What the event loop does after a turn.
#[derive(PartialEq)]
enum Next {
    Turn,
    Wait,
    End,
}

fn turn(core: &Arc<Core>, waiting: &mut WaitingCalls, handler: &mut Option<impl Handler>) -> Next {
    let (mut first, mut more) = (ptr::null(), 0);
    // SAFETY: the node exists as long as its core.
    let bytes = unsafe { ffi::hawser_turn(core.pointer(), &mut first, &mut more) };
    let Ok(bytes) = usize::try_from(bytes) else {
        return Next::End;
    };
    if bytes > 0 {
        // SAFETY: the records are valid until the next turn.
        handle_all(core, waiting, handler, unsafe { std::slice::from_raw_parts(first.cast(), bytes) });
    }
    if more != 0 {
        Next::Turn
    } else {
        Next::Wait
    }
}

/// Passes records to the handler. If the handler panics, stops the node and drops the handler.
fn handle_all(
    core: &Arc<Core>,
    waiting: &mut WaitingCalls,
    handler: &mut Option<impl Handler>,
    mut records: &[u8],
) {
    while !records.is_empty() {
        let header: ffi::Record = Reader::new(records).header();
        let (record, rest) = records.split_at(header.bytes as usize);
        records = rest;
        let Some(current) = handler else {
            handle(core, waiting, &NoHandler, &header, record);
            continue;
        };
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| handle(core, waiting, current, &header, record)))
        {
            let reason =
                format!("the node has stopped, because its handler has panicked: {}", text_of(&*panic));
            core.stop_because(&reason);
            log(current, ERROR, &reason);
            *handler = None;
        }
    }
}

/// Returns the message of a panic.
fn text_of(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or(panic.downcast_ref::<&str>().copied()).unwrap_or("no message")
}

fn handle(
    core: &Arc<Core>,
    waiting: &mut WaitingCalls,
    handler: &impl Handler,
    header: &ffi::Record,
    record: &[u8],
) {
    match header.kind {
        ffi::MESSAGE => {
            let (message, entries) = MessageView::read(record, NodeHandle(core.pointer()), &core.refusals);
            handler.message_view(header.node, header.group, message, entries);
        }
        ffi::SNAPSHOT_FILE => {
            let (mut message, entries) =
                MessageView::read(record, NodeHandle(core.pointer()), &core.refusals);
            let path = PathBuf::from(OsStr::from_bytes(std::mem::take(&mut message.snapshot)));
            handler.snapshot_view(header.node, header.group, message, entries, path);
        }
        ffi::CALL | ffi::CONTENT_CALL | ffi::RESPONSE => handle_call(core, waiting, handler, record),
        _ => handle_event(core, handler, header, record),
    }
}

fn handle_call(core: &Arc<Core>, waiting: &mut WaitingCalls, handler: &impl Handler, record: &[u8]) {
    let mut reader = Reader::new(record);
    let header: ffi::CallHeader = reader.header();
    let endpoint = String::from_utf8_lossy(reader.bytes(header.endpoint_bytes)).into_owned();
    let data = reader.bytes(header.data_bytes).to_vec();
    if header.record.kind != ffi::RESPONSE {
        let mut request = Request::new(core.clone(), &header, endpoint, data);
        if header.record.kind == ffi::CONTENT_CALL {
            if let Err(error) = request.open_content() {
                return request.fail(Status::ServerError, &error.to_string());
            }
        }
        let admitted = match &core.admission {
            Some(admission) => admission.on_call(core, waiting, request),
            None => Some(request),
        };
        return admitted.into_iter().for_each(|request| handler.call(request));
    }
    let response = match header.status {
        0 => Ok(data),
        status => {
            Err(CallError { status: Status::from(status), text: String::from_utf8_lossy(&data).into_owned() })
        }
    };
    if let Some(admission) = &core.admission {
        admission
            .on_response(waiting, header.tag, &response)
            .into_iter()
            .for_each(|request| handler.call(request));
    }
    // The record of a snapshot has no tag.
    if header.tag != 0 {
        core.end_call(header.tag, response);
    } else if let Some((node, group)) = core.end_snapshot(header.id, response) {
        handler.unreachable(node, group);
    }
}

fn handle_event(core: &Arc<Core>, handler: &impl Handler, header: &ffi::Record, record: &[u8]) {
    let mut reader = Reader::new(record);
    let event: ffi::EventHeader = reader.header();
    let text = String::from_utf8_lossy(reader.bytes(event.text_bytes));
    match header.kind {
        ffi::CONNECTED => {
            core.state.lock().unwrap().connected.insert(header.node);
            if let Some(admission) = &core.admission {
                admission.on_connected(core, header.node, event.messages == 1);
            }
            handler.connected(header.node, true, &text);
        }
        ffi::DISCONNECTED => {
            core.state.lock().unwrap().connected.remove(&header.node);
            if let Some(admission) = &core.admission {
                admission.forget(header.node);
            }
            handler.disconnected(header.node, header.result.into(), &text);
        }
        ffi::UNREACHABLE => {
            if let Some(reason) = crate::LossReason::from_number(header.result) {
                handler.lost(header.node, header.group, event.messages, reason);
            }
            handler.unreachable(header.node, header.group);
        }
        ffi::WRITABLE => handler.writable(header.node),
        ffi::REFUSED => handler.refused_because(header.node, header.result.into(), &text),
        ffi::EVIDENCE => {
            if let Some(evidence) = Evidence::from_number(header.result) {
                handler.evidence(header.node, evidence, event.messages);
            }
        }
        ffi::UNWATCHED => handler.unwatched(header.node, event.messages),
        ffi::LEADER_LOST => {
            // Silence is the weakest evidence.
            let evidence = Evidence::from_number(header.result).unwrap_or(Evidence::Silent);
            handler.leader_lost(LeaderLoss {
                group: header.group,
                leader: header.node,
                term: event.messages,
                evidence,
            });
        }
        ffi::CAMPAIGN => handler.campaign(header.group, event.messages),
        ffi::DIAL => {
            let dial: ffi::DialHeader = Reader::new(record).header();
            core.dial(dial.id, text.into_owned(), Duration::from_millis(dial.timeout_ms));
        }
        ffi::RELEASED => core.release(event.messages),
        ffi::LOG => log(handler, u8::try_from(event.messages).unwrap_or(ERROR), &text),
        _ => {}
    }
}
