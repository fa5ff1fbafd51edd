//! Chooses what is sent. All bytes are slices of one random pool, so the receiver can compare them cheaply.

use fastrand::Rng;
use hawser::{Entry, EntryView, Lane, Message, MessageView};
use std::sync::LazyLock;

/// The largest size is about 2 to the power of this.
const EXPONENT_MAX: u32 = 22;
const GROUPS: u64 = 3;

static POOL: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut pool = vec![0; 2 << EXPONENT_MAX];
    Rng::with_seed(1).fill(&mut pool);
    pool
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Way {
    Copied,
    Held,
    Batch,
    BatchOfViews,
    Call,
    SnapshotView,
    ContentAsStream,
    ContentAsFile,
}

pub const WAYS: [Way; 8] = [
    Way::Copied,
    Way::Held,
    Way::Batch,
    Way::BatchOfViews,
    Way::Call,
    Way::SnapshotView,
    Way::ContentAsStream,
    Way::ContentAsFile,
];

impl Way {
    pub fn is_message(self) -> bool {
        self < Way::Call
    }

    pub fn has_content(self) -> bool {
        self > Way::Call
    }
}

/// Returns a size that is near a power of two, or anywhere below one.
pub fn any_size(rng: &mut Rng) -> usize {
    let power = 1usize << rng.u32(..=EXPONENT_MAX);
    let distance = 1isize << rng.u32(..7);
    if rng.bool() {
        power.saturating_add_signed(rng.isize(-distance..=distance))
    } else {
        rng.usize(..power)
    }
}

fn bytes(rng: &mut Rng, size: usize) -> &'static [u8] {
    &POOL[rng.usize(..=POOL.len() - size)..][..size]
}

/// A message, a call or a snapshot. Its number is the index of the message, or the beginning of the request.
pub struct Plan {
    pub number: u64,
    pub way: Way,
    pub from: u64,
    pub to: u64,
    pub group: u64,
    pub message: MessageView<'static>,
    pub entries: Vec<EntryView<'static>>,
    pub lane: Lane,
    pub request: &'static [u8],
    pub response: &'static [u8],
    pub content: &'static [u8],
}

impl Plan {
    /// Returns a plan whose large parts have one of `sizes`.
    pub fn new(number: u64, way: Way, (from, to): (u64, u64), sizes: &[usize], rng: &mut Rng) -> Self {
        let part = |rng: &mut Rng, bytes_max: usize| {
            let size = sizes[rng.usize(..sizes.len())];
            bytes(rng, size % bytes_max)
        };
        let fields = |rng: &mut Rng| -> &'static [u8] {
            let is_view = matches!(way, Way::BatchOfViews | Way::SnapshotView);
            [&b""[..], b"\xf8\x07\x01", b"\xfa\x07\x03abc"][if is_view { rng.usize(..3) } else { 0 }]
        };
        let kinds = [Message::SNAPSHOT, Message::VOTE, Message::PROPOSE, Message::APPEND, Message::APPEND];
        let kind = kinds[if way.is_message() { rng.usize(..kinds.len()) } else { 0 }];
        let mut message = MessageView { kind, from, term: 3, index: number, ..Default::default() };
        (message.log_term, message.commit) = (rng.u64(2..4), rng.u64(..=number));
        // Snapshots of different nodes for the same replica would end each other.
        message.to = 10 * to + from;
        message.unknown_fields = fields(rng);
        let mut entries = Vec::new();
        if kind == Message::SNAPSHOT {
            message.metadata = &POOL[..rng.usize(1..100)];
            message.snapshot = if way.is_message() { part(rng, usize::MAX) } else { &[] };
            message.snapshot_unknown_fields = fields(rng);
        } else if kind != Message::VOTE {
            message.context = if rng.u8(..4) == 0 { part(rng, usize::MAX) } else { &[] };
            for index in number + 1..number + rng.u64(1..6) {
                let (kind, data) = (rng.u32(..20) / 19, part(rng, usize::MAX));
                entries.push(EntryView { term: 3, index, kind, data, unknown_fields: fields(rng) });
            }
        }
        // The request and the response of a call with content have a limit.
        let bytes_max = if way == Way::Call { usize::MAX } else { 1_000_000 };
        Plan {
            number,
            way,
            from,
            to,
            group: rng.u64(..GROUPS),
            message,
            entries,
            lane: [Lane::Normal, Lane::Urgent, Lane::Bulk][rng.usize(..3)],
            request: part(rng, bytes_max),
            response: part(rng, bytes_max),
            content: if way.has_content() { part(rng, usize::MAX) } else { &[] },
        }
    }

    /// Returns roughly how many bytes are sent.
    pub fn bytes(&self) -> usize {
        let entries: usize = self.entries.iter().map(|entry| entry.data.len()).sum();
        let call = if self.way.is_message() { 0 } else { self.request.len() + self.response.len() };
        entries + call + self.message.context.len() + self.message.snapshot.len() + self.content.len()
    }

    /// Returns a value that is equal for plans that must arrive in the order in which they were sent.
    pub fn queue(&self) -> Option<(u64, u64, Option<u64>, Lane)> {
        let lane = match (self.way, self.message.kind) {
            (way, _) if way.has_content() => return None,
            // A large call leaves the urgent lane.
            (Way::Call, _) if self.lane == Lane::Urgent && self.request.len() > 500 => return None,
            (Way::Call, _) => self.lane,
            (_, Message::VOTE) => Lane::Urgent,
            (_, Message::SNAPSHOT) => Lane::Bulk,
            _ => Lane::Normal,
        };
        Some((self.from, self.to, self.way.is_message().then_some(self.group), lane))
    }

    pub fn numbered_request(&self) -> Vec<u8> {
        [&self.number.to_le_bytes(), self.request].concat()
    }

    pub fn owned_message(&self) -> Message {
        let MessageView { kind, to, from, term, log_term, index, commit, .. } = self.message;
        let entry = |&EntryView { term, index, kind, data, .. }: &EntryView| Entry {
            term,
            index,
            kind,
            data: data.to_vec(),
        };
        Message {
            entries: self.entries.iter().map(entry).collect(),
            context: self.message.context.to_vec(),
            metadata: self.message.metadata.to_vec(),
            snapshot: self.message.snapshot.to_vec(),
            ..Message { kind, to, from, term, log_term, index, commit, ..Default::default() }
        }
    }
}

impl std::fmt::Display for Plan {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        let Plan { number, way, from, to, group, .. } = self;
        write!(f, "{way:?} {number} (kind {}, node {from} to {to}, group {group})", self.message.kind)
    }
}
