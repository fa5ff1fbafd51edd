"""Reads what hawserctl shows, and checks it against what the members themselves report."""

import json
import re
import subprocess
from collections import Counter
from threading import Event
from typing import Any

from driver.cluster import Cluster
from driver.member import Member
from waiting import Broken, NotYet, expect, until

TOKEN_FILE = "admin.token"  # In the directory of a cluster.
SHORT_FORM_SHARE_MIN = 0.9
# The members and hawserctl are asked at different times, and count different entries of the Raft.
DISTANCE_TOLERANCE = 0.1
# On a busy machine, these findings can be true without a fault.
SLOWNESS = re.compile("to store an entry|responds to appends after")


def _run(member: Member, *arguments: str) -> subprocess.CompletedProcess[str]:
    program = str(member.program.prefix / "bin/hawserctl")
    words = member.host.inside(program, f"--address={member.host.admin_address}", *arguments)
    return subprocess.run(words, capture_output=True, check=False, text=True)


def _hawserctl(member: Member, command: str) -> tuple[int, Any]:
    """Returns the exit code and the output of hawserctl on the host of a member."""
    done = _run(member, "--json", command)
    if not done.stdout:
        raise NotYet(f"hawserctl {command} at {member}: {done.stderr}")
    return done.returncode, json.loads(done.stdout)


def _node_of(member: Member) -> str:
    """Returns Hawser's id of a member, which some adapters choose themselves."""
    return str(_hawserctl(member, "streams")[1]["node"]["node"])


def peers_of(member: Member) -> list[str]:
    return [stream["node"] for stream in _hawserctl(member, "streams")[1].get("streams", [])]


def metrics_of(member: Member) -> str:
    """Returns the metrics of a member, or nothing if it does not respond."""
    return _run(member, "metrics").stdout


def change_stream(member: Member, removal: Event, command: str, peer: str, *arguments: str) -> None:
    """Repeats a command such as `drain` until it succeeds, or the peer is gone."""
    def look() -> None:
        token = member.log.with_name(TOKEN_FILE)
        done = _run(member, f"--token_file={token}", command, peer, *arguments)
        # A removed member can still have a stream, which is listed but belongs to no peer.
        is_gone = removal.is_set() and "is not a peer" in done.stderr
        expect(done.returncode == 0 or is_gone or peer not in peers_of(member), done.stderr)

    until(f"hawserctl {command} {peer} at {member}", look)


def check_healthy(cluster: Cluster) -> None:
    """Waits until `hawserctl cluster` has no problem, and names the members and their leader."""
    nodes = {member: until("hawserctl", lambda: _node_of(member)) for member in cluster.members}

    def look() -> None:
        leader = cluster.current_leader()
        code, view = _hawserctl(leader, "cluster")
        problems = view["findings"][1:]
        is_only_slow = problems and all(SLOWNESS.search(problem) for problem in problems)
        expect(code == 0 or is_only_slow, f"exit code {code}: {' '.join(view['findings'])}")
        expect(not any(each.get("over_stock") for each in view["members"]), "a member has no link")
        shown = sorted(each["node"] for each in view["members"])
        expect(shown == sorted(nodes.values()), f"it shows the nodes {shown}")
        leaders = [each["node"] for each in view["members"] if each.get("report", {}).get("leads")]
        expect(leaders == [nodes[leader]], f"it shows the leaders {leaders}, not {nodes[leader]}")

    until("a healthy cluster in hawserctl", look)


def check_distance(cluster: Cluster, follower: Member) -> str:
    """Waits until `hawserctl cluster` fails, with the true distance of a slow follower."""
    node = until("hawserctl", lambda: _node_of(follower))

    def look() -> str:
        leader = cluster.current_leader()
        code, view = _hawserctl(leader, "cluster")
        true = leader.status().applied - follower.status().applied
        member: Any = next((each for each in view["members"] if each["node"] == node), {})
        shown = int(member.get("behind", {}).get("entries", 0))
        seen = f"{true} entries behind, hawserctl shows {shown}"
        expect(code == 1 and member.get("state") == "behind",
               f"{seen}, exit code {code}: {' '.join(view['findings'])}")
        expect(abs(shown - true) <= DISTANCE_TOLERANCE * true, seen)
        return f"{seen}: {member['problem']}"

    return until("the slow follower in hawserctl", look)


def _streams(member: Member) -> Any:
    return until("hawserctl", lambda: _hawserctl(member, "streams"))[1]


def await_link(cluster: Cluster, link: str) -> None:
    """Waits until the leader and its followers send to each other on "LINK_RDMA" or "LINK_GRPC"."""
    nodes = {member: until("hawserctl", lambda: _node_of(member)) for member in cluster.members}

    def check(member: Member, peer: Member) -> None:
        streams = _streams(member).get("streams", [])
        stream: Any = next((each for each in streams if each["node"] == nodes[peer]), {})
        expect(stream.get("link") == link,
               f"{member} sends to {peer} on {stream.get('link')}: {stream.get('link_reason')}")

    def look() -> None:
        leader = cluster.current_leader()
        for follower in set(cluster.members) - {leader}:
            check(leader, follower)
            check(follower, leader)

    until(f"messages on {link}", look)


def await_any_rdma(cluster: Cluster) -> None:
    """Waits until some member sends over RDMA. The members can have different releases."""
    def look() -> None:
        seen = set()
        for member in cluster.members:
            for stream in _streams(member).get("streams", []):
                if stream.get("link") == "LINK_RDMA":
                    return
                seen.add(f"{stream.get('link')}: {stream.get('link_reason')}")
        raise NotYet(f"the members send on {'; '.join(sorted(seen))}")

    until("messages over RDMA", look)


def sends_over_rdma(member: Member) -> bool:
    return any(stream.get("link") == "LINK_RDMA" for stream in _streams(member).get("streams", []))


def lost_messages(member: Member) -> Counter[str]:
    """Returns how many messages of a member were lost for each reason."""
    counts: Counter[str] = Counter()
    for stream in _streams(member).get("streams", []):
        for lost in stream["ledger"].get("lost", []):
            counts[lost["reason"]] += int(lost["tally"].get("messages", 0))
    return counts


def appends_in_short_form(*members: Member) -> tuple[int, int]:
    """Returns how many appends the members have sent in a short form, and in any form."""
    kinds = [kind for member in members for stream in _streams(member)["streams"]
             for kind in stream.get("sent", {}).get("kinds", []) if kind["type"] == "MsgApp"]
    return (sum(int(kind.get("predicted", 0)) for kind in kinds),
            sum(int(kind["messages"]) for kind in kinds))


def compression(member: Member) -> tuple[int, float]:
    """Returns the compressor's CPU time in µs, and the share of messages that were compressed."""
    view = _streams(member)
    counts = [stream.get("compression", {}) for stream in view["streams"]]
    messages, plain = (sum(int(each.get(name, 0)) for each in counts)
                       for name in ("messages", "messages_plain"))
    return int(view["node"].get("compression_cpu_us", 0)), 1 - plain / messages if messages else 0


def disconnects(member: Member) -> int:
    """Returns how many links to its peers a member has lost or replaced."""
    return sum(int(stream.get("disconnects", 0)) for stream in _streams(member)["streams"])


def round_trips(member: Member) -> Counter[int]:
    """Returns how many PINGs of a member have needed up to each number of microseconds."""
    counts: Counter[int] = Counter()
    for stream in _streams(member)["streams"]:
        for link in stream.get("links", []):
            for bucket in link.get("rtt", {}).get("buckets", []):
                counts[int(bucket["upper_us"])] += int(bucket["count"])
    return counts


def check_short_form(cluster: Cluster) -> str:
    """Checks that nearly all appends of the members have the short form of the codec."""
    short, appends = appends_in_short_form(*cluster.members)
    seen = f"{short} of {appends} appends in a short form"
    if short <= SHORT_FORM_SHARE_MIN * appends:
        raise Broken(f"only {seen}")
    return seen
