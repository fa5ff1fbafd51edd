#!/usr/bin/env python3
"""Sets up three machines as the documentation says, and looks at them with the documented tools.

    machines_test.py KV HAWSERCTL OPERATING_MD
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
import urllib.parse

sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
from kv_cluster import get, wait_until  # noqa: E402
from machines import Machines, code_block, enter_namespace  # noqa: E402

KV = HAWSERCTL = DOCS = ""


class MachinesTest(unittest.TestCase):
    """Tests with TLS, in a cluster that the documentation describes."""

    def setUp(self):
        self.directory = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        self.addCleanup(shutil.rmtree, self.directory)
        self.machines = Machines(KV, DOCS, self.directory)
        self.machines.__enter__()
        self.addCleanup(self.machines.__exit__)
        self.flags = self.machines.write(
            "hawserctl.conf", code_block(f"{DOCS}/operating.md", "--tls_server_name="))

    def hawserctl(self, *words):
        """Returns the exit code and the output of hawserctl with the documented flag file."""
        done = subprocess.run([HAWSERCTL, *words], env={"HAWSERCTL_FLAGFILE": self.flags},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        return done.returncode, done.stdout

    def test_cause_of_outage_is_named(self):
        def await_event(node, text):
            wait_until(f"{text} in the events", lambda: text in self.hawserctl("events", node)[1])
        self.wait_until_healthy()
        self.machines.servers[3].send_signal(signal.SIGSTOP)
        await_event("3", "its machine responds, so its process is suspended or blocked")
        self.assertIn("2 of 3 voters are healthy", self.hawserctl("cluster")[1])
        self.machines.servers[3].send_signal(signal.SIGCONT)
        self.wait_until_healthy()
        self.machines.ip("link set port2 down")
        await_event("2", "not even from its machine")

    def wait_until_healthy(self):
        # A server that has just started knows only itself.
        def is_healthy():
            code, text = self.hawserctl("cluster")
            return code == 0 and "3 of 3 voters are healthy" in text
        wait_until("a healthy cluster", is_healthy)

    def test_tools_find_all_nodes(self):
        self.wait_until_healthy()
        text = self.hawserctl("cluster")[1]
        self.assertIn("3 of 3 voters are healthy", text)
        for node in (1, 2, 3):
            self.assertIn(f"node {node} (10.0.0.{node}:7101)", text)
            self.assertEqual(self.hawserctl(f"--address=10.0.0.{node}", "health"),
                             (0, "healthy\n"))
        self.assertEqual(self.hawserctl("drain", "2"), (0, "node 2 is being drained\n"))
        self.assertEqual(self.hawserctl("resume", "2"), (0, "node 2 is resumed\n"))
        self.check_prometheus()

    def check_prometheus(self):
        config = code_block(f"{DOCS}/monitoring.md", "job_name: hawser")
        path = self.machines.write("prometheus.yml", config)
        shutil.copy(f"{DOCS}/operating/alerts.yml", self.directory)
        with open(f"{self.directory}/prometheus.log", "wb") as log:
            prometheus = subprocess.Popen(
                ["prometheus", f"--config.file={path}", "--web.listen-address=127.0.0.1:9090",
                 "--scrape.discovery-reload-interval=100ms",
                 f"--storage.tsdb.path={self.directory}/data"], stdout=log, stderr=log)
        self.addCleanup(prometheus.wait)
        self.addCleanup(prometheus.terminate)
        query = urllib.parse.urlencode({"query": 'up{job="hawser"} == 1'})

        def nodes():
            response = get(f"http://127.0.0.1:9090/api/v1/query?{query}")
            return len(json.loads(response)["data"]["result"])
        wait_until("Prometheus reads all nodes", lambda: nodes() == 3)


if __name__ == "__main__":
    if not enter_namespace():
        print("skipped: cannot create network namespaces")
        sys.exit(0)
    KV, HAWSERCTL, page = (os.path.abspath(path) for path in sys.argv[1:4])
    DOCS = os.path.dirname(page)
    unittest.main(argv=sys.argv[:1] + sys.argv[4:])
