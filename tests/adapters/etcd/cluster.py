"""Starts clusters of three etcd members."""

import json
import os
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request


class Member:
    """One etcd process, which can be killed and started again with its data."""

    def __init__(self, program, name, directory, client, peer, cluster, state="new"):
        self.client = client
        self.peer = peer
        self.name = name
        self.log = open(os.path.join(directory, f"{name}.log"), "ab")  # pylint: disable=R1732
        self.command = [
            program, "--name", name, "--data-dir", os.path.join(directory, name), "--logger", "zap",
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", cluster, "--initial-cluster-state", state]
        self.process = None
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=self.log, stderr=self.log)

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()


class Cluster:
    """Three members on 127.0.0.1. The data is in `directory`, which is removed at the end."""

    def __init__(self, program, directory, port):
        self.program, self.directory, self.replaced = program, directory, 0
        os.makedirs(directory)
        addresses = {f"n{i}": (f"http://127.0.0.1:{port + 2 * i}",
                               f"http://127.0.0.1:{port + 2 * i + 1}") for i in range(3)}
        cluster = ",".join(f"{name}={peer}" for name, (_, peer) in addresses.items())
        self.members = [Member(program, name, directory, client, peer, cluster)
                        for name, (client, peer) in addresses.items()]
        self.wait_until_healthy()

    def endpoints(self):
        return [member.client[len("http://"):] for member in self.members]

    def wait_until_healthy(self):
        """Waits until every member can read with the agreement of a majority."""
        deadline = time.monotonic() + 60
        for member in self.members:
            while not healthy(member.client):
                if time.monotonic() > deadline:
                    raise TimeoutError(f"{member.name} is not healthy, see {self.directory}")
                time.sleep(0.05)

    def replace(self, number):
        """Removes a member from the cluster and adds another one at its place, without data."""
        old = self.members[number]
        other = self.members[(number + 1) % len(self.members)].client
        ids = {member.get("name"): member["ID"]
               for member in call(other, "cluster/member/list")["members"]}
        change_members(other, "remove", old.peer, ID=ids[old.name])
        old.kill()
        self.replaced += 1
        name = f"r{self.replaced}"
        listed = change_members(other, "add", old.peer, peerURLs=[old.peer])
        cluster = ",".join(f"{member.get('name') or name}={member['peerURLs'][0]}"
                           for member in listed)
        self.members[number] = Member(self.program, name, self.directory, old.client, old.peer,
                                      cluster, state="existing")

    def close(self):
        for member in self.members:
            member.kill()
            member.log.close()
        shutil.rmtree(self.directory)


def change_members(url: str, verb: str, peer: str, **arguments: object) -> list[dict]:
    """Adds or removes the member with a peer URL, and returns the members.

    An attempt that has timed out may have been applied, and etcd then refuses each repetition.
    """
    deadline = time.monotonic() + 60
    while True:
        listed = call(url, "cluster/member/list")["members"]
        if any(peer in member["peerURLs"] for member in listed) == (verb == "add"):
            return listed
        try:
            call_once(url, f"cluster/member/{verb}", arguments)
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def call_once(url: str, method: str, arguments: dict) -> dict:
    request = urllib.request.Request(f"{url}/v3/{method}", json.dumps(arguments).encode())
    with urllib.request.urlopen(request, timeout=5) as response:
        return json.load(response)


def call(url, method, **arguments):
    """Calls a method of etcd's API at a client URL, again until it succeeds."""
    deadline = time.monotonic() + 60
    while True:
        try:
            return call_once(url, method, arguments)
        except (urllib.error.URLError, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def healthy(url):
    try:
        with urllib.request.urlopen(f"{url}/health", timeout=5) as response:
            return json.load(response)["health"] == "true"
    except (urllib.error.URLError, OSError, ValueError):
        return False
