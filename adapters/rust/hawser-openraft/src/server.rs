//! Passes the requests of other nodes to Raft.

use crate::encoding::{decode, decode_part, encode, is_positional};
use crate::{warn, SnapshotData};
use futures::{channel::mpsc::unbounded, channel::mpsc::UnboundedReceiver, StreamExt};
use hawser::{Handler, Request, Status};
use openraft::{raft::*, storage::RaftStateMachine as Machine, Snapshot};
use std::{collections::VecDeque, error::Error, io, sync::Arc, sync::OnceLock};

pub(crate) const ENDPOINTS: &str = "append,heartbeat,vote,prevote,transfer,install,hawser.data";

pub(crate) type Serve = Box<dyn Fn(Request) + Send + Sync>;
type Response = Result<Vec<u8>, Box<dyn Error + Send + Sync>>;

/// Handles requests as soon as there is a Raft. Until then, they fail because they are dropped.
pub(crate) struct Server(pub(crate) Arc<OnceLock<Serve>>);

impl Handler for Server {
    fn call(&self, request: Request) {
        self.0.get().map(|serve| serve(request)).unwrap_or_default()
    }
}

pub(crate) fn serve<C: RaftTypeConfig>(raft: Raft<C, impl Machine<C, SnapshotData: SnapshotData>>) -> Serve {
    let [appends, heartbeats] = [(); 2].map(|()| {
        let (requests, waiting) = unbounded();
        tokio::spawn(append(raft.clone(), waiting));
        requests
    });
    Box::new(move |mut request| match request.endpoint.as_str() {
        "append" => drop(appends.unbounded_send(request)),
        "heartbeat" => drop(heartbeats.unbounded_send(request)),
        _ => {
            let raft = raft.clone();
            tokio::spawn(async move { respond(handle(raft, &mut request).await, request) });
        }
    })
}

fn respond(response: Response, request: Request) {
    match response {
        Ok(response) => request.respond(&response),
        Err(error) => request.fail(Status::ServerError, &error.to_string()),
    }
}

/// Decodes an append. Warns if a new leader sends entries without the names of their fields, because a
/// follower cannot find out which fields that leader has skipped.
fn read<C: RaftTypeConfig>(request: &Request, leader: &mut u64) -> io::Result<AppendEntriesRequest<C>> {
    let append = decode_part(&request.data)?;
    if append.entries.is_empty() || *leader == request.from {
        return Ok(append);
    }
    *leader = request.from;
    if is_positional(&request.data, &append) {
        warn(&format!(
            "node {leader} sends entries without the names of their fields, so a field that serde skips \
             shifts the others; upgrade that node, or transfer the leadership"
        ));
    }
    Ok(append)
}

/// Passes appends to Raft in order. If Raft refuses one, it ends its stream, and those in the stream fail.
async fn append<C: RaftTypeConfig>(raft: Raft<C, impl Machine<C>>, mut waiting: UnboundedReceiver<Request>) {
    let mut leader = 0; // The last node that has sent entries.
    loop {
        let ((appends, input), mut open) = (unbounded(), VecDeque::new());
        let response = |result: StreamAppendResult<C>| Ok(encode(&result)?);
        let results = raft.stream_append(input).map(|result| response(result?.map_err(Into::into)));
        let mut results = std::pin::pin!(results);
        loop {
            tokio::select! {
                biased;
                response = results.next() => match response.zip(open.pop_front()) {
                    Some((response, request)) => respond(response, request),
                    None => break,
                },
                request = waiting.next() => match request.map(|request| (read(&request, &mut leader), request)) {
                    Some((Ok(rpc), request)) => open.extend(appends.unbounded_send(rpc).and(Ok(request))),
                    Some((Err(error), request)) => respond(Err(error.into()), request),
                    None => return,
                },
            }
        }
    }
}

async fn handle<C: RaftTypeConfig>(
    raft: Raft<C, impl Machine<C, SnapshotData: SnapshotData>>,
    request: &mut Request,
) -> Response {
    match (request.endpoint.as_str(), request.file.take(), &request.data) {
        ("vote", _, data) => Ok(encode(&raft.vote(decode(data)?).await?)?),
        ("prevote", _, data) => Ok(encode(&raft.pre_vote(decode(data)?).await?)?),
        ("transfer", _, data) => Ok(encode(&raft.handle_transfer_leader(decode(data)?).await?)?),
        ("install", Some(file), data) => {
            let (vote, meta) = decode(data)?;
            let snapshot = tokio::task::spawn_blocking(|| SnapshotData::from_file(file)).await??;
            Ok(encode(&raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await?)?)
        }
        _ => Err("the snapshot is missing".into()),
    }
}
