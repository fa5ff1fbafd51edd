"""Checks that hawserctl shows what the members themselves report."""

import json
import re
import subprocess
from typing import Any

from cluster import Cluster
from member import Member
from waiting import Broken, NotYet, expect, until

SHORT_FORM_SHARE_MIN = 0.9
# The members and hawserctl are asked at different times, and count different entries of the Raft.
DISTANCE_TOLERANCE = 0.1
# On a busy machine, these findings can be true without a fault.
SLOWNESS = re.compile("to store an entry|responds to appends after")


def _hawserctl(member: Member, command: str) -> tuple[int, Any]:
    """Returns the exit code and the output of hawserctl on the host of a member."""
    program = str(member.program.prefix / "bin/hawserctl")
    done = subprocess.run(member.host.inside(program, "--json", command), capture_output=True,
                          check=False, text=True)
    if not done.stdout:
        raise NotYet(f"hawserctl {command} at {member}: {done.stderr}")
    return done.returncode, json.loads(done.stdout)


def _node_of(member: Member) -> str:
    """Returns Hawser's id of a member, which some adapters choose themselves."""
    return str(_hawserctl(member, "streams")[1]["node"]["node"])


def check_healthy(cluster: Cluster) -> None:
    """Waits until `hawserctl cluster` has no problem, and names the members and their leader."""
    nodes = {member: until("hawserctl", lambda: _node_of(member)) for member in cluster.members}

    def look() -> None:
        leader = cluster.current_leader()
        code, view = _hawserctl(leader, "cluster")
        problems = view["findings"][1:]
        is_only_slow = problems and all(SLOWNESS.search(problem) for problem in problems)
        expect(code == 0 or is_only_slow, f"exit code {code}: {' '.join(view['findings'])}")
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


def check_short_form(cluster: Cluster) -> str:
    """Checks that nearly all appends of the members have the short form of the codec."""
    appends = short = 0
    for member in cluster.members:
        _, view = until("hawserctl", lambda: _hawserctl(member, "streams"))
        for stream in view["streams"]:
            for kind in stream.get("sent", {}).get("kinds", []):
                if kind["type"] == "MsgApp":
                    appends += int(kind["messages"])
                    short += int(kind.get("predicted", 0))
    seen = f"{short} of {appends} appends in a short form"
    if short <= SHORT_FORM_SHARE_MIN * appends:
        raise Broken(f"only {seen}")
    return seen
