//! Tests entries above `message_bytes_max`.

use crate::appends::{append, client_of, ended, id, last_result, Append, Network, PATIENCE};
use crate::cluster::{config, connect, expect_applied, start, write, Server};
use crate::programs::lead;
use hawser::{Lane, Options};
use openraft::EntryPayload;
use openraft_memstore::ClientRequest;

const LIMIT: usize = 1 << 20;

fn request_of(bytes: usize) -> ClientRequest {
    let status = "0123456".repeat(bytes / 7) + &"x".repeat(bytes % 7);
    ClientRequest { client: "large".into(), serial: 0, status }
}

/// Returns an append whose entries each have a text of this size.
pub fn append_with(indexes: std::ops::Range<u64>, bytes: usize) -> Append {
    let mut append = append(indexes, None);
    append.entries.iter_mut().for_each(|entry| entry.payload = EntryPayload::Normal(request_of(bytes)));
    append
}

fn network_with(id: u64, limit: usize) -> Network {
    Network::new(Options::new(id, "test").set("message_bytes_max", &limit.to_string())).unwrap()
}

async fn server_with(id: u64, limit: usize) -> Server {
    start(id, network_with(id, limit).group(7), config()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_of_twice_the_limit_of_either_member_commits_among_small_ones() {
    for limits in [[LIMIT, LIMIT], [LIMIT, 8 * LIMIT], [8 * LIMIT, LIMIT]] {
        let servers = [server_with(1, limits[0]).await, server_with(2, limits[1]).await];
        let [leader, follower] = &servers;
        connect(&servers);
        lead(leader).await;
        leader.raft.add_learner(2, (), true).await.unwrap();
        leader.raft.change_membership([1, 2], false).await.unwrap();
        let large = async {
            write(leader, 3).await;
            leader.raft.client_write(request_of(2 * LIMIT)).await.unwrap()
        };
        ended(async { tokio::join!(write(leader, 20), large) }).await;
        expect_applied(follower, ended(write(leader, 1)).await).await;
        let state = follower.state_machine.get_state_machine().await;
        assert!(state.client_status["large"] == request_of(2 * LIMIT).status, "{limits:?}");
    }
}

#[tokio::test]
async fn entries_of_each_size_near_the_limit_arrive_in_order() {
    const LOWEST: usize = 64 << 10;
    let (leader, follower) = (network_with(1, LOWEST), network_with(2, LOWEST));
    leader.node().set_peer(2, &follower.node().address()).unwrap();
    let _follower = start(2, follower, config()).await;
    // The encoding of an entry adds about 90 bytes, and Hawser adds 266.
    let sizes = LOWEST - 400..LOWEST - 320;
    let appends = (0..).zip(sizes).map(|(index, bytes)| append_with(index..index + 1, bytes));
    assert_eq!(last_result(&mut client_of(&leader, 2).await, appends.collect()).await, Ok(Some(id(79))));
}

/// A leader of 0.3.5 sends no large entry without this response.
#[tokio::test]
async fn question_about_large_entries_gets_response() {
    let (leader, follower) = (network_with(1, LIMIT), server_with(2, LIMIT).await);
    leader.node().set_peer(2, &follower.network.node().address()).unwrap();
    let asked = leader.node().call(2, "openraft.large.ask", &7_u64.to_le_bytes(), Lane::Urgent, PATIENCE);
    asked.await.unwrap();
}
