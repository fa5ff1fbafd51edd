//! Carries the requests of the router in openraft's tests over Hawser, if TRANSPORT is "hawser".
//! The router has already applied its hooks and faults.

use futures::StreamExt;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::{errors::RPCError, RaftNetworkFactory};
use openraft_memstore::TypeConfig;
use std::collections::BTreeMap;
use std::sync::Mutex;

type Data = std::io::Cursor<Vec<u8>>;
type Network = hawser_openraft::Network<Data>;
pub type Client = hawser_openraft::Client<TypeConfig, Data>;

/// A node that calls and a node that serves, for each router and Raft.
static PAIRS: Mutex<BTreeMap<(usize, u64), [Network; 2]>> = Mutex::new(BTreeMap::new());

pub fn add(router: usize, id: u64, raft: super::MemRaft) {
    if std::env::var("TRANSPORT").is_ok_and(|name| name == "hawser") {
        let pair = [1, 2].map(|id| Network::new(hawser::Options::new(id, "test")).unwrap());
        #[allow(deprecated)] // The router has created the Raft.
        pair[1].try_serve(raft).unwrap();
        pair[0].node().set_peer(2, &pair[1].node().address()).unwrap();
        PAIRS.lock().unwrap().insert((router, id), pair);
    }
}

pub fn remove(router: usize, id: u64) {
    PAIRS.lock().unwrap().remove(&(router, id));
}

/// Returns a client for a Raft, or None if the router calls the Raft itself.
pub async fn client(router: usize, id: u64) -> Option<Client> {
    let mut network = PAIRS.lock().unwrap().get(&(router, id))?[0].clone();
    Some(network.new_client(2, &()).await)
}

pub async fn append_entries(
    client: &mut Client,
    rpc: AppendEntriesRequest<TypeConfig>,
    option: RPCOption,
) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
    let mut results = client.stream_append(futures::stream::iter([rpc]), option).await?;
    Ok(results.next().await.expect("each append has a result")?.into())
}
