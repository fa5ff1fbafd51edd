//! Encodes the first entries of an append as the request of a call.

use crate::encoding::{encode, read, write};
use crate::version::log_id_of;
use openraft::raft::AppendEntriesRequest;
use openraft::RaftTypeConfig;
use std::io;

/// Encodes the vote, the previous entry and the committed entry, with which each part of an append begins.
pub(crate) fn encode_header<C: RaftTypeConfig>(append: &AppendEntriesRequest<C>) -> io::Result<Vec<u8>> {
    encode(&(append.vote.clone(), append.prev_log_id.clone(), append.leader_commit.clone()))
}

/// Encodes the header and the first entries of `append`, and removes these entries from it. Only the first
/// entry can take the part beyond `bytes_max`.
pub(crate) fn take_part<C: RaftTypeConfig>(
    append: &mut AppendEntriesRequest<C>,
    bytes_max: usize,
) -> io::Result<Vec<u8>> {
    let mut part = encode_header(append)?;
    let mut taken = 0;
    while taken < append.entries.len() && (taken == 0 || part.len() < bytes_max) {
        let before = part.len();
        let written = write(&mut part, &append.entries[taken]);
        if taken > 0 && (written.is_err() || part.len() > bytes_max) {
            part.truncate(before);
            break;
        }
        written?;
        taken += 1;
    }
    remove_entries(append, taken);
    Ok(part)
}

/// Removes the first entries of `append`. Afterwards, `append.prev_log_id` is the last entry that the
/// follower has if it accepts them.
pub(crate) fn remove_entries<C: RaftTypeConfig>(append: &mut AppendEntriesRequest<C>, count: usize) {
    if let Some(last) = append.entries.drain(..count).next_back() {
        append.prev_log_id = Some(log_id_of::<C>(&last));
    }
}

/// Removes the first entry from `append`, and returns an append that has only this entry.
pub(crate) fn split_first<C: RaftTypeConfig>(
    append: &mut AppendEntriesRequest<C>,
) -> AppendEntriesRequest<C> {
    let entry = append.entries.remove(0);
    AppendEntriesRequest {
        vote: append.vote.clone(),
        prev_log_id: append.prev_log_id.replace(log_id_of::<C>(&entry)),
        leader_commit: append.leader_commit.clone(),
        entries: vec![entry],
    }
}

/// Decodes a part of an append.
pub(crate) fn decode_part<C: RaftTypeConfig>(mut part: &[u8]) -> io::Result<AppendEntriesRequest<C>> {
    let (vote, prev_log_id, leader_commit) = read(&mut part)?;
    let mut entries = Vec::new();
    while !part.is_empty() {
        entries.push(read(&mut part)?);
    }
    Ok(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
}
