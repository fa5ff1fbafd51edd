//! Passes the requests of other nodes to Raft.

use crate::SnapshotData;
use futures::{channel::mpsc::unbounded, channel::mpsc::UnboundedReceiver, StreamExt};
use hawser::{Handler, Request, Status};
use openraft::{raft::*, storage::RaftStateMachine as Machine, Snapshot};
use rmp_serde::{decode, from_slice, to_vec};
use std::{collections::VecDeque, error::Error, sync::Arc, sync::OnceLock};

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

fn read<C: RaftTypeConfig>(mut data: &[u8]) -> Result<AppendEntriesRequest<C>, decode::Error> {
    let ((vote, prev_log_id, leader_commit), mut entries) = (decode::from_read(&mut data)?, Vec::new());
    while !data.is_empty() {
        entries.push(decode::from_read(&mut data)?);
    }
    Ok(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
}

/// Passes appends to Raft in order. If Raft refuses one, it ends its stream, and those in the stream fail.
async fn append<C: RaftTypeConfig>(raft: Raft<C, impl Machine<C>>, mut waiting: UnboundedReceiver<Request>) {
    loop {
        let ((appends, input), mut open) = (unbounded(), VecDeque::new());
        let encode = |result: StreamAppendResult<C>| Ok(to_vec(&result)?);
        let results = raft.stream_append(input).map(|result| encode(result?.map_err(Into::into)));
        let mut results = std::pin::pin!(results);
        loop {
            tokio::select! {
                biased;
                response = results.next() => match response.zip(open.pop_front()) {
                    Some((response, request)) => respond(response, request),
                    None => break,
                },
                request = waiting.next() => match request.map(|request| (read(&request.data), request)) {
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
        ("vote", _, data) => Ok(to_vec(&raft.vote(from_slice(data)?).await?)?),
        ("prevote", _, data) => Ok(to_vec(&raft.pre_vote(from_slice(data)?).await?)?),
        ("transfer", _, data) => Ok(to_vec(&raft.handle_transfer_leader(from_slice(data)?).await?)?),
        ("install", Some(file), data) => {
            let (vote, meta) = from_slice(data)?;
            let snapshot = tokio::task::spawn_blocking(|| SnapshotData::from_file(file)).await??;
            Ok(to_vec(&raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await?)?)
        }
        _ => Err("the snapshot is missing".into()),
    }
}
