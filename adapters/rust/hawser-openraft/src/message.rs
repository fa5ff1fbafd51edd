//! Translates appends and their results to MsgApp and MsgAppResp, which Hawser's codec, its compression
//! and its status pages understand.
//!
//! | field of MsgApp | value |
//! |---|---|
//! | `from`, `term` | the node id and the term of the leader's vote |
//! | `to` | the number of the stream of appends, which the response has as `from` |
//! | `index`, `commit` | the previous and the committed entry; openraft's index 0 is 1, and None is 0 |
//! | `entries` | the encoded entries, which contain their log ids |
//! | `context` | the encoded vote and both log ids, unless the other fields express them exactly |
//!
//! `log_term` and the terms of the entries are always `term`, so that the codec can omit them. A message
//! does not depend on earlier ones, so the loss of one cannot change the meaning of another.

use crate::encoding::{decode, decode_first, encode_within};
use crate::limits::PART_ENTRIES_MAX;
use crate::memory::{ENTRY_BYTES, NO_MEMORY};
use crate::part::{encode_header, remove_entries};
use crate::version::{log_id_of, log_id_under, node_of, term_of, vote_of_leader, LogIdOf};
use hawser::{Entry, Message, MessageView};
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::io;

pub(crate) const MSG_APP: u32 = 3;
pub(crate) const MSG_APP_RESP: u32 = 4;

/// Returns the index of an entry in messages.
pub(crate) fn index_of<C: RaftTypeConfig>(id: &Option<LogIdOf<C>>) -> u64 {
    id.as_ref().map_or(0, |id| id.index + 1)
}

/// Returns the append without entries that `message` expresses if it has no context.
fn implied<C: RaftTypeConfig>(message: &MessageView) -> Option<Append<C>> {
    let vote = vote_of_leader::<C>(message.term, message.from)?;
    let id = |index: u64| log_id_under::<C>(&vote, index.checked_sub(1)?);
    let (prev_log_id, leader_commit) = (id(message.index), id(message.commit));
    Some(Append { vote, prev_log_id, leader_commit, entries: vec![] })
}

/// Returns a MsgApp with the first entries of `append`, and removes these entries from it. Returns None if
/// the first entry exceeds `entry_bytes_max`. A message gets no further entry when it has `part_bytes`, or beyond
/// `payload_bytes_max`. A first entry beyond that is left for the node to refuse and to report.
///
/// Each part has the leader's commit, like the appends that openraft cuts itself. A follower commits only as
/// far as it has accepted entries of this leader (`IOState::calculate_local_committed`, and
/// `FollowingHandler::commit_entries` in openraft 0.9).
pub(crate) fn take_message<C: RaftTypeConfig>(
    stream: u64,
    append: &mut Append<C>,
    part_bytes: usize,
    entry_bytes_max: usize,
    payload_bytes_max: impl Fn(usize) -> Option<usize>,
) -> io::Result<Option<Message>> {
    let term = term_of::<C>(&append.vote);
    let mut message = Message {
        kind: MSG_APP,
        from: node_of::<C>(&append.vote).unwrap_or(0),
        to: stream,
        term,
        log_term: term,
        index: index_of::<C>(&append.prev_log_id),
        commit: index_of::<C>(&append.leader_commit),
        ..Default::default()
    };
    let Message { from, index, commit, .. } = message;
    let header = MessageView { from, term, index, commit, ..Default::default() };
    let is_exact = implied::<C>(&header).is_some_and(|implied| {
        implied.vote == append.vote
            && implied.prev_log_id == append.prev_log_id
            && implied.leader_commit == append.leader_commit
    });
    if !is_exact {
        message.context = encode_header(append)?;
    }
    let mut bytes = message.context.len();
    message.entries.reserve_exact(append.entries.len().min(PART_ENTRIES_MAX));
    for (count, entry) in (1..=PART_ENTRIES_MAX).zip(&append.entries) {
        let room = match count {
            1 => entry_bytes_max,
            _ => payload_bytes_max(count).unwrap_or(0).saturating_sub(bytes).min(entry_bytes_max),
        };
        let data = match encode_within(entry, room) {
            Ok(Some(data)) => data,
            // The earlier entries are sent, and this one is the first of the next message.
            _ if count > 1 => break,
            other => return other.map(|_| None),
        };
        bytes += data.len();
        message.entries.push(Entry { term, index: log_id_of::<C>(entry).index + 1, kind: 0, data });
        if bytes + count * ENTRY_BYTES >= part_bytes {
            break;
        }
    }
    remove_entries(append, message.entries.len());
    Ok(Some(message))
}

/// Returns the append in a MsgApp, without its entries.
pub(crate) fn read_header<C: RaftTypeConfig>(message: &MessageView) -> io::Result<Append<C>> {
    if message.context.is_empty() {
        return implied(message).ok_or_else(|| io::Error::other("the append has no valid vote"));
    }
    let (vote, prev_log_id, leader_commit) = decode(message.context)?;
    Ok(Append { vote, prev_log_id, leader_commit, entries: vec![] })
}

/// Returns `append` with the entries that have this data.
pub(crate) fn read_entries<C: RaftTypeConfig>(
    mut append: Append<C>,
    entries: impl ExactSizeIterator<Item: AsRef<[u8]>>,
) -> io::Result<Append<C>> {
    append.entries.reserve_exact(entries.len());
    for data in entries {
        append.entries.push(decode_first(data.as_ref())?);
    }
    Ok(append)
}

/// What a MsgAppResp reports.
#[derive(Debug, PartialEq)]
pub(crate) enum Outcome {
    /// The follower has stored all entries up to this index.
    Stored(u64),
    /// Raft has refused the append, with this encoded `StreamAppendResult`.
    Refused(Vec<u8>),
    /// The append has not reached Raft, or Raft has stopped.
    Failed(String),
    /// Appends or responses of the stream may have been lost.
    Lost,
    /// The follower has no memory for the append, and has responded to all earlier ones.
    Full,
}

/// The values of `reject_hint`.
const REFUSED: u64 = 1;
const FAILED: u64 = 2;
const LOST: u64 = 3;
const FULL: u64 = 4;

impl Outcome {
    /// Returns the outcome in a MsgAppResp.
    pub(crate) fn read(message: &MessageView) -> Self {
        match (message.reject, message.reject_hint) {
            (false, _) => Outcome::Stored(message.index),
            (true, REFUSED) => Outcome::Refused(message.context.to_vec()),
            (true, LOST) => Outcome::Lost,
            (true, FULL) => Outcome::Full,
            (true, _) => Outcome::Failed(hawser::__clean_text(&String::from_utf8_lossy(message.context))),
        }
    }
}

/// Where a MsgApp has come from, and so where its response goes.
#[derive(Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) node: u64,
    pub(crate) group: u64,
    pub(crate) stream: u64,
    pub(crate) term: u64,
}

impl Origin {
    /// Sends a MsgAppResp.
    pub(crate) fn respond(
        &self,
        sender: &hawser::Sender,
        outcome: &Outcome,
    ) -> Result<(), hawser::SendError> {
        let result = self.send(sender, outcome);
        if result == Err(hawser::SendError::Stopped) && sender.__is_connected(self.node) {
            tokio::spawn(self.report_loss_after_drain(sender.clone()));
        }
        result
    }

    /// Notifies the leader of a response that a drain has refused. If the operator resumes the stream before its
    /// link closes, nothing else would end the leader's wait.
    async fn report_loss_after_drain(self, sender: hawser::Sender) {
        while sender.__is_connected(self.node) && self.send(&sender, &Outcome::Lost).is_err() {
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
    }

    fn send(&self, sender: &hawser::Sender, outcome: &Outcome) -> Result<(), hawser::SendError> {
        let (index, reject_hint, context) = match outcome {
            Outcome::Stored(index) => (*index, 0, Vec::new()),
            Outcome::Refused(result) => (0, REFUSED, result.clone()),
            Outcome::Failed(text) => (0, FAILED, text.chars().take(256).collect::<String>().into_bytes()),
            Outcome::Lost => (0, LOST, Vec::new()),
            Outcome::Full => (0, FULL, NO_MEMORY.into()),
        };
        let message = Message {
            kind: MSG_APP_RESP,
            from: self.stream,
            to: self.node,
            term: self.term,
            reject: reject_hint != 0,
            index,
            reject_hint,
            context,
            ..Default::default()
        };
        sender.send(self.node, self.group, message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::type_config::alias::EntryOf;
    use openraft::{testing::log_id, EntryPayload, Vote};

    #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
    #[serde(untagged)]
    pub enum Number {
        Small(u8),
        Large(u64),
    }

    impl std::fmt::Display for Number {
        fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
            write!(f, "{self:?}")
        }
    }

    openraft::declare_raft_types!(Types: D = Number, R = (), Node = ());

    #[test]
    fn message_ends_before_entry_that_would_arrive_changed() {
        let numbers = [Number::Small(1), Number::Large(300), Number::Large(1), Number::Small(1)];
        let entry = |(index, number)| EntryOf::<Types> {
            log_id: log_id::<Types>(1, 1, index),
            payload: EntryPayload::Normal(number),
        };
        let (vote, entries) = (Vote::new_committed(1, 1), (0..).zip(numbers).map(entry).collect());
        let mut append = Append::<Types> { vote, prev_log_id: None, leader_commit: None, entries };
        let mut take = || take_message(1, &mut append, 1 << 20, 1 << 20, |_| Some(1 << 20));
        assert_eq!(take().unwrap().unwrap().entries.len(), 2);
        assert!(take().unwrap_err().to_string().contains("Number would arrive changed"));
        assert_eq!(append.entries.len(), 2);
    }
}
