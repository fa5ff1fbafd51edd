"""The checks that only the member for RaftNetwork has: of its other groups, and of its events."""

import re
from collections import Counter
from typing import Iterable, NamedTuple, Sequence

from driver.member import Member
from waiting import Broken, expect, until

# See Replica::Report in raft_network/replica.h.
EVENT = re.compile(r"event (\w+) (\d+) (\d+) (\d+) (\d+) (\d+)\n")
# The events that are counted, and their names in a tally.
COUNTED = {"snapshot_from_disk": "snapshots from disk", "joint_change": "joint changes",
           "fast_election": "fast elections", "removal": "removals"}
# A run with all kinds of cluster must have had these. A removed member can be killed too early.
REQUIRED = ("snapshots from disk", "joint changes", "fast elections")


class Event(NamedTuple):
    """A line in the log of a member.

    With the kind "departure", the node has applied the removal of the node `subject`, which leaves
    so many `voters`. With "joint_change", `subject` is the index of the entry that ends it.
    """
    kind: str
    time: int
    node: int
    group: int
    subject: int
    voters: int


def events_of(members: Iterable[Member]) -> list[Event]:
    return [Event(kind, *map(int, numbers)) for member in members if member.log.exists()
            for kind, *numbers in EVENT.findall(member.log.read_text(errors="replace"))]


def count(events: Iterable[Event]) -> Counter[str]:
    """Counts a joint change once, although each member reports it."""
    distinct = {event._replace(time=0, node=0) if event.kind == "joint_change" else event
                for event in events if event.kind in COUNTED}
    return Counter(COUNTED[event.kind] for event in distinct)


def check_counts(counts: Counter[str]) -> None:
    if missing := [name for name in REQUIRED if not counts[name]]:
        raise Broken(f"the run has had no {' and no '.join(missing)}")


def check_removals(events: Sequence[Event]) -> None:
    """Raises Broken if on_removed has run before a majority of the remaining voters knew why."""
    for removal in (event for event in events if event.kind == "removal"):
        knowing = {event.node: event.voters for event in events
                   if (event.kind, event.group, event.subject) == ("departure", removal.group,
                                                                   removal.node)
                   and event.node != removal.node and event.time < removal.time}
        if 2 * len(knowing) <= min(knowing.values(), default=0):
            raise Broken(f"on_removed has run at member {removal.node} in group {removal.group} "
                         f"when only the members {sorted(knowing)} knew of that removal")


def await_groups(members: Sequence[Member]) -> None:
    """Waits until each member has a new command of each group, and the groups have all members."""
    states = until("the groups", lambda: [member.request("groups") for member in members])
    goals = [max(lengths) + 1 for lengths in zip(*(state[::2] for state in states))]

    def look() -> None:
        for member in members:
            state = member.request("groups")
            for group, (goal, length, voters) in enumerate(zip(goals, state[::2], state[1::2])):
                expect(length >= goal and voters == len(members),
                       f"{member} has {length} of {goal} commands and {voters} of {len(members)} "
                       f"voters in group {group}")

    until("progress in all groups", look)
