//! The endpoints at which the Rafts of a node are called.
//!
//! Group 0 has short names. The requests of the other groups go to names with a prefix, and end with the number
//! of their group.

use hawser::Request;

/// Has an empty response, which shows that the node is connected and has admitted the caller.
pub(crate) const HELLO: &str = "openraft.hello";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Endpoint {
    Append,
    Heartbeat,
    Vote,
    PreVote,
    Transfer,
    Install,
}

impl Endpoint {
    const WITHOUT_CONTENT: [Self; 5] =
        [Self::Append, Self::Heartbeat, Self::Vote, Self::PreVote, Self::Transfer];

    /// Returns the names for group 0 and for the other groups.
    pub(crate) fn names(self) -> [&'static str; 2] {
        match self {
            Self::Append => ["append", "openraft.append"],
            Self::Heartbeat => ["heartbeat", "openraft.heartbeat"],
            Self::Vote => ["vote", "openraft.vote"],
            Self::PreVote => ["prevote", "openraft.prevote"],
            Self::Transfer => ["transfer", "openraft.transfer"],
            Self::Install => ["install", "openraft.install"],
        }
    }

    /// Returns the names for the option `endpoints`.
    pub(crate) fn names_without_content() -> impl Iterator<Item = &'static str> {
        Self::WITHOUT_CONTENT.into_iter().flat_map(Self::names).chain([HELLO])
    }

    /// Returns the names for the option `content_endpoints`.
    pub(crate) fn names_with_content() -> impl Iterator<Item = &'static str> {
        Self::Install.names().into_iter()
    }

    /// Returns the names for the option `joining_endpoints`.
    ///
    /// A new or lagging member does not know its leader until it has got that leader's entries or snapshot. It must
    /// also vote for a candidate that it does not know, or a majority could be left without a leader. Only a transfer
    /// of the leadership is useless to a member that lacks the membership.
    pub(crate) fn names_for_joining() -> impl Iterator<Item = &'static str> {
        let all = Self::names_without_content().chain(Self::names_with_content());
        all.filter(|name| Self::named(name) != Some(Self::Transfer))
    }

    /// Returns the name to call for a group, and adds the group to the request if necessary.
    pub(crate) fn address(self, group: u64, request: &mut Vec<u8>) -> &'static str {
        let [short, prefixed] = self.names();
        if group == 0 {
            return short;
        }
        request.extend(group.to_le_bytes());
        prefixed
    }

    /// Returns the endpoint with this name, or None if the name belongs to the program.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::WITHOUT_CONTENT.into_iter().chain([Self::Install]).find(|each| each.names().contains(&name))
    }

    /// Removes the group from a request to this endpoint, and returns it. Returns None if it is missing.
    pub(crate) fn take_group(self, request: &mut Request) -> Option<u64> {
        let [short, _] = self.names();
        if request.endpoint == short {
            return Some(0);
        }
        let (rest, group) = request.data.split_last_chunk()?;
        let group = u64::from_le_bytes(*group);
        request.data.truncate(rest.len());
        Some(group)
    }
}
