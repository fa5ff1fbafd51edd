//! Passes appends to Raft in the order of their arrival, and responds in the same order.
//!
//! The event loop of the node gives each append to Raft itself, so a task is only woken for the result.
//! Each append is a request of its own, so one that Raft refuses does not affect those of another leader.

use crate::encoding::encode;
use crate::memory::{Charge, NO_MEMORY};
use crate::message::{index_of, Origin, Outcome};
use crate::version::{StreamAppendError, StreamAppendResult};
use futures::future::{maybe_done, poll_fn, BoxFuture, FutureExt, MaybeDone};
use futures::task::AtomicWaker;
use hawser::{Request, SendError, Status};
use openraft::RaftTypeConfig;
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

/// Further appends fail while this many, or this many bytes, wait for Raft. One stream has far fewer, but
/// a leader whose connection is lost again and again begins new ones.
const WAITING_MAX: usize = 4096;
const WAITING_BYTES_MAX: usize = 256 << 20;

/// What Raft has responded to an append, or why it has not.
pub(crate) type Appended<C> = Result<StreamAppendResult<C>, String>;

/// Where the result of an append goes.
pub(crate) enum Reply {
    Call(Request),
    Message(Origin),
}

impl Reply {
    async fn send<C: RaftTypeConfig>(self, sender: &hawser::Sender, appended: Appended<C>) {
        let encoded = |result| encode(&result).map_err(|error| error.to_string());
        match self {
            Reply::Call(request) => match appended.and_then(encoded) {
                Ok(response) => request.respond(&response),
                Err(text) => request.fail(Status::ServerError, &text),
            },
            Reply::Message(origin) => {
                let outcome = match appended {
                    Ok(Ok(last)) => Outcome::Stored(index_of::<C>(&last)),
                    Err(text) if text == NO_MEMORY => Outcome::Full,
                    other => other.and_then(encoded).map_or_else(Outcome::Failed, Outcome::Refused),
                };
                // The leader learns of the other errors, because they mean a drain or a lost connection.
                while origin.respond(sender, &outcome) == Err(SendError::QueueFull) {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            }
        }
    }
}

struct Waiting<C: RaftTypeConfig> {
    appended: MaybeDone<BoxFuture<'static, Appended<C>>>,
    reply: Reply,
    charge: Charge,
}

struct Queue<C: RaftTypeConfig> {
    waiting: VecDeque<Waiting<C>>,
    bytes: usize,
    closed: bool,
}

/// Wakes the task that responds.
#[derive(Default)]
struct Signal(AtomicWaker);

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.0.wake();
    }
    fn wake_by_ref(self: &Arc<Self>) {
        self.0.wake();
    }
}

/// The appends that one Raft receives. Its task ends after the last response when this is dropped.
pub(crate) struct Follower<C: RaftTypeConfig> {
    queue: Arc<Mutex<Queue<C>>>,
    task: Waker,
}

impl<C: RaftTypeConfig> Follower<C> {
    pub(crate) fn new(sender: hawser::Sender) -> Self {
        let queue = Arc::new(Mutex::new(Queue { waiting: VecDeque::new(), bytes: 0, closed: false }));
        let signal = Arc::new(Signal::default());
        tokio::spawn(respond_in_order(queue.clone(), signal.clone(), sender));
        Follower { queue, task: signal.into() }
    }

    /// Returns an error if no further append can wait.
    pub(crate) fn check_room(&self) -> Result<(), String> {
        let queue = self.queue.lock().unwrap();
        if queue.waiting.len() >= WAITING_MAX || queue.bytes >= WAITING_BYTES_MAX {
            return Err("too many appends wait for the follower's log".into());
        }
        Ok(())
    }

    /// Starts `appended`, which passes an append with this memory to Raft, and sends its result to `reply`.
    pub(crate) fn start(&self, appended: BoxFuture<'static, Appended<C>>, charge: Charge, reply: Reply) {
        let mut queue = self.queue.lock().unwrap();
        let mut appended = maybe_done(appended);
        // The first poll puts the append into Raft's channel, which tokio's budget must not postpone.
        let first_poll =
            tokio::task::unconstrained(&mut appended).poll_unpin(&mut Context::from_waker(&self.task));
        if first_poll.is_ready() {
            self.task.wake_by_ref();
        }
        queue.bytes += charge.bytes;
        queue.waiting.push_back(Waiting { appended, reply, charge });
    }
}

impl<C: RaftTypeConfig> Drop for Follower<C> {
    fn drop(&mut self) {
        self.queue.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).closed = true;
        self.task.wake_by_ref();
    }
}

impl<C: RaftTypeConfig> Queue<C> {
    /// Returns the result of the oldest append, or None if the queue is closed and empty.
    fn poll_oldest(&mut self, context: &mut Context) -> Poll<Option<(Appended<C>, Reply)>> {
        match self.waiting.front_mut().map(|oldest| oldest.appended.poll_unpin(context)) {
            Some(Poll::Ready(())) => {}
            None if self.closed => {}
            _ => {
                // A later append can have a place in Raft's channel, or the duty to report why Raft has
                // stopped, for which the oldest one waits.
                for later in self.waiting.iter_mut().skip(1) {
                    let _ = later.appended.poll_unpin(context);
                }
                return Poll::Pending;
            }
        }
        Poll::Ready(self.waiting.pop_front().and_then(|mut oldest| {
            self.bytes -= oldest.charge.bytes;
            Some((Pin::new(&mut oldest.appended).take_output()?, oldest.reply))
        }))
    }
}

async fn respond_in_order<C: RaftTypeConfig>(
    queue: Arc<Mutex<Queue<C>>>,
    signal: Arc<Signal>,
    sender: hawser::Sender,
) {
    let mut next = |context: &mut Context| {
        signal.0.register(context.waker());
        queue.lock().unwrap().poll_oldest(context)
    };
    let mut confirmed = None;
    while let Some((mut appended, reply)) = poll_fn(&mut next).await {
        // While Raft's channel is full, an append can overtake the one before it. Its conflict would name
        // an entry that was just confirmed, which a leader takes for a lost log and answers with a panic.
        match &appended {
            Ok(Ok(last)) => confirmed = last.clone(),
            Ok(Err(StreamAppendError::Conflict(id))) if confirmed.take_if(|last| last == id).is_some() => {
                appended = Err("an append has overtaken another one; raise api_channel_size".into());
            }
            _ => {}
        }
        reply.send(&sender, appended).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft_memstore::TypeConfig;
    use tokio::sync::oneshot;

    /// After a fatal error, the append that notices it first finds out the reason for all others.
    #[tokio::test]
    async fn oldest_append_ends_if_it_waits_for_later_one() {
        let node =
            hawser::Node::new(&hawser::Options::new(1, "test"), crate::logging::DefaultHandler).unwrap();
        let follower = Follower::<TypeConfig>::new(node.sender());
        let [(stop, stopped), (report, reported), (end, ended)] = [(); 3].map(|()| oneshot::channel());
        for (cause, effect) in [(reported, end), (stopped, report)] {
            let appended = cause.map(|_| effect.send(())).map(|_| Err("Raft has stopped".into()));
            let origin = Origin { node: 2, group: 0, stream: 1, term: 1 };
            follower.start(appended.boxed(), Charge::default(), Reply::Message(origin));
        }
        stop.send(()).unwrap();
        tokio::time::timeout(Duration::from_secs(10), ended).await.unwrap().unwrap();
    }
}
