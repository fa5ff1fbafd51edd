//! Tests entries that are encoded on another thread, and entries above `message_bytes_max`.

use crate::appends::{append, client_of, ended, id, send, Append, Network};
use crate::cluster::{config, connect, expect_applied, start, write};
use crate::programs::lead;
use futures::StreamExt;
use hawser::Options;
use openraft::EntryPayload;
use openraft_memstore::ClientRequest;

const LIMIT: usize = 1 << 20;
/// An entry of this size is encoded and decoded on another thread.
pub const LARGE: usize = 33 << 20;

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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_entry_commits_among_small_ones() {
    let server = |id| start(id, Network::new(Options::new(id, "test")).unwrap().group(7), config());
    let servers = [server(1).await, server(2).await];
    let [leader, follower] = &servers;
    connect(&servers);
    lead(leader).await;
    leader.raft.add_learner(2, (), true).await.unwrap();
    leader.raft.change_membership([1, 2], false).await.unwrap();
    let large = async {
        write(leader, 3).await;
        leader.raft.client_write(request_of(LARGE)).await.unwrap()
    };
    ended(async { tokio::join!(write(leader, 20), large) }).await;
    expect_applied(follower, ended(write(leader, 1)).await).await;
    let state = follower.state_machine.get_state_machine().await;
    assert!(state.client_status["large"] == request_of(LARGE).status);
}

#[tokio::test]
async fn entry_above_the_limit_of_either_member_fails_after_earlier_entries_are_confirmed() {
    for (strict, bytes) in [(1, LIMIT), (2, LIMIT), (1, LARGE), (2, LARGE)] {
        let [leader, follower] = [1, 2].map(|id| {
            let options = Options::new(id, "test");
            let limited = options.clone().set("message_bytes_max", &LIMIT.to_string());
            Network::new(if id == strict { limited } else { options }).unwrap()
        });
        leader.node().set_peer(2, &follower.node().address()).unwrap();
        let _follower = start(2, follower, config()).await;
        let mut client = client_of(&leader, 2).await;
        let mut both = append_with(0..2, bytes);
        both.entries[0].payload = EntryPayload::Blank;
        let mut results = ended(send(&mut client, vec![both]).await.collect::<Vec<_>>()).await;
        assert_eq!(results.remove(0).unwrap(), Ok(Some(id(0))));
        // The next stream reports the cause.
        results = ended(send(&mut client, vec![append_with(1..2, bytes)]).await.collect()).await;
        let error = results.remove(0).unwrap_err().to_string();
        assert!(error.contains("TooLarge"), "{bytes} bytes, limit at node {strict}: {error}");
    }
}
