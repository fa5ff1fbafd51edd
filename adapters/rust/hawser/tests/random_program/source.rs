//! Provides content in random steps, and can fail in every way.

use crate::ledger::Item;
use fastrand::Rng;
use std::io;
use std::pin::Pin;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, ReadBuf};

/// What a source does after its last byte.
#[derive(Clone, Copy, PartialEq)]
pub enum End {
    Finish,
    Fail,
    Panic,
    Stall,
}

pub struct Source {
    item: Arc<Item>,
    rest: &'static [u8],
    pub end: End,
    rng: Rng,
}

impl Source {
    pub fn new(item: Arc<Item>, mut rng: Rng) -> Self {
        let end = *[End::Fail, End::Panic, End::Stall].get(rng.usize(..12)).unwrap_or(&End::Finish);
        let all = item.plan.content;
        let rest = if end == End::Finish || rng.bool() { all } else { &all[..rng.usize(..=all.len())] };
        Source { item, rest, end, rng }
    }
}

impl AsyncRead for Source {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context, to: &mut ReadBuf) -> Poll<io::Result<()>> {
        if self.rng.u8(..4) == 0 {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let most = self.rest.len().min(to.remaining());
        if most > 0 {
            let bytes = if self.rng.bool() { most } else { self.rng.usize(1..=most) };
            let (step, rest) = self.rest.split_at(bytes);
            to.put_slice(step);
            self.rest = rest;
            return Poll::Ready(Ok(()));
        }
        match self.end {
            End::Finish => self.item.has_finished.store(true, SeqCst),
            End::Fail => {
                let kinds = [io::ErrorKind::BrokenPipe, io::ErrorKind::UnexpectedEof];
                return Poll::Ready(Err(kinds[self.rng.usize(..kinds.len())].into()));
            }
            // Unlike `panic!`, this prints nothing.
            End::Panic => std::panic::resume_unwind(Box::new(End::Panic)),
            End::Stall => return Poll::Pending,
        }
        Poll::Ready(Ok(()))
    }
}
