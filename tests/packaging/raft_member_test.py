"""Runs the commands of docs/raft_network.md in a network namespace, where their ports are free."""

import os
import re
import shutil
import subprocess
import unittest
from pathlib import Path

import installed

# On a busy machine, the card can lose the comparison of round trips with TCP at first.
SCRIPT = """
ip link set lo up
trap 'kill $(jobs -p); tail -n 20 ?.log' EXIT
await() {{ until "${{@:2}}" 2>&1 | grep -q "$1"; do (( SECONDS < 200 )); sleep 0.1; done; }}
{start}
await '^[23] *up *rdma' {inspect}
for id in 1 2 3; do await '^committed 10$' cat $id.log; done
hawser-card cut card
await '^2 *up *grpc' {inspect}
later=$(( $(grep -c ^committed 1.log) + 5 ))
for id in 1 2 3; do await "^committed $later$" cat $id.log; done
{inspect}
"""


def new_namespace() -> list[str]:
    """Returns the beginning of a command that runs in a network namespace of its own."""
    for command in (["unshare", "-n"], ["unshare", "-r", "-n"]):
        if subprocess.run([*command, "ip", "link", "set", "lo", "up"], stderr=subprocess.DEVNULL,
                          check=False).returncode == 0:
            return command
    raise unittest.SkipTest("cannot create network namespaces")


class RaftMemberTest(unittest.TestCase):

    def test_members_commit_with_tls_on_the_card_and_after_its_cut(self) -> None:
        namespace = new_namespace()
        scratch = installed.make_scratch()
        self.addCleanup(shutil.rmtree, scratch)
        prefix = f"{scratch}/prefix"
        installed.install(prefix)
        page = Path("docs/raft_network.md").read_text(encoding="utf-8")
        start, inspect = re.findall(r"(?ms)^```sh\n(.*?)\n```$", page)
        script = SCRIPT.format(start=start.replace("/usr/local", prefix), inspect=inspect)
        output = installed.run([*namespace, "bash", "-ec", script], cwd=scratch, env={
            **os.environ, "PKG_CONFIG_PATH": f"{prefix}/lib/pkgconfig",
            "PATH": f"{prefix}/bin:{installed.DEBIAN_FIRST}"})
        self.assertIn("with emulated RDMA", output)
        self.assertIn("certificate expires", output)


if __name__ == "__main__":
    installed.main("g++", "openssl", "pkg-config", "unshare")
