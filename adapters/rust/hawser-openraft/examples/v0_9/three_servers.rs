//! Three servers of openraft 0.9 in one process replicate 100 entries.

use openraft::{storage::Adaptor, Config};
use openraft_memstore::{ClientRequest, IntoMemClientRequest, MemStore};
use std::collections::BTreeSet;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let address = |id| format!("127.0.0.1:{}", 7410 + id);
    let (mut servers, mut nodes) = (Vec::new(), Vec::new());
    for id in 1..=3 {
        let (log, state_machine) = Adaptor::new(MemStore::new_async().await);
        let options = hawser::Options::new(id, "example").listen_address(&address(id));
        let network = hawser_openraft::Network::new(options)?;
        let raft = network.start_raft(Config::default(), log, state_machine).await?;
        nodes.push(network.node().clone());
        servers.push(raft);
    }
    // The nodes of this store have no addresses. With openraft's BasicNode, this loop is not needed.
    for (id, node) in (1..).zip(&nodes) {
        for peer in (1..=3).filter(|peer| *peer != id) {
            node.set_peer(peer, &address(peer))?;
        }
    }
    servers[0].initialize(BTreeSet::from([1])).await?;
    // A new leader accepts changes of the membership when it has committed its own first entry.
    servers[0].wait(None).applied_index_at_least(Some(1), "server 1 leads").await?;
    for id in [2, 3] {
        servers[0].add_learner(id, (), true).await?;
    }
    servers[0].change_membership([1, 2, 3], false).await?;
    let mut last = None;
    for serial in 0..100 {
        last =
            Some(servers[0].client_write(ClientRequest::make_request("client", serial)).await?.log_id.index);
    }
    for (id, server) in (1..).zip(&servers) {
        server.wait(None).applied_index_at_least(last, "all entries").await?;
        println!("server {id} has applied all entries");
    }
    Ok(())
}
