#!/usr/bin/env python3
"""Runs Prometheus with the alert rules and the dashboard of docs/operating on a running cluster.

    prometheus_test.py RUN_DEMO KV ALERTS DASHBOARD ALERTS_TEST HAWSERCTL

In the virtual machine of tools/rdma_vm, also tests the alert for a lost RDMA link.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.parse

sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
from kv_cluster import KvCluster, get, wait_until  # noqa: E402

RUN_DEMO = KV = ALERTS = DASHBOARD = ALERTS_TEST = HAWSERCTL = ""

# Panels that are empty as long as nothing is wrong, or without TLS.
MAY_BE_EMPTY = "Empty "

# Alerts about one event fire within this time.
ALERT_PATIENCE_S = 20
# The rules have seen an event after this time: one scrape, a recording rule and an alert rule.
EVALUATED_S = 3


class Prometheus:
    """A Prometheus that scrapes the servers of a cluster every second."""

    def __init__(self, cluster):
        self.directory = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        shutil.copy(ALERTS, f"{self.directory}/alerts.yml")
        targets = json.dumps(list(cluster.pages.values()))
        with open(f"{self.directory}/prometheus.yml", "w", encoding="utf-8") as file:
            file.write("global: {scrape_interval: 1s, evaluation_interval: 1s}\n"
                       "rule_files: [alerts.yml]\n"
                       "scrape_configs:\n"
                       f"  - {{job_name: hawser, static_configs: [{{targets: {targets}}}]}}\n")

    def __enter__(self):
        port = KvCluster(RUN_DEMO, KV).demo.free_ports(1)[0]
        self.url = f"http://127.0.0.1:{port}"
        with open(f"{self.directory}/log", "ab") as log:
            self.process = subprocess.Popen(
                ["prometheus", f"--config.file={self.directory}/prometheus.yml",
                 f"--storage.tsdb.path={self.directory}/data",
                 "--scrape.discovery-reload-interval=100ms",
                 f"--web.listen-address=127.0.0.1:{port}"], stdout=log, stderr=log)
        wait_until("Prometheus is ready", lambda: get(f"{self.url}/-/ready"))
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()

    def query(self, expression):
        """Returns the results of a query."""
        answer = json.loads(get(f"{self.url}/api/v1/query?" +
                                urllib.parse.urlencode({"query": expression})))
        return answer["data"]["result"]

    def firing(self):
        """Returns the names of all alerts that fire."""
        alerts = json.loads(get(f"{self.url}/api/v1/alerts"))["data"]["alerts"]
        return {alert["labels"]["alertname"] for alert in alerts if alert["state"] == "firing"}

    def fired(self):
        """Returns the names of all alerts that have fired since the start of Prometheus."""
        return {result["metric"]["alertname"]
                for result in self.query('ALERTS{alertstate="firing"}[1h]')} | self.firing()

    def imminent(self):
        """Returns the names of the pending alerts that would fire within ALERT_PATIENCE_S."""
        groups = json.loads(get(f"{self.url}/api/v1/rules?type=alert"))["data"]["groups"]
        return {rule["name"] for group in groups for rule in group["rules"]
                if rule["state"] == "pending" and rule["duration"] <= ALERT_PATIENCE_S}


class RulesTest(unittest.TestCase):
    def test_rules_are_valid_and_do_what_they_say(self):
        with tempfile.TemporaryDirectory() as directory:
            shutil.copy(ALERTS, f"{directory}/alerts.yml")
            shutil.copy(ALERTS_TEST, f"{directory}/test.yml")
            subprocess.run(["promtool", "check", "rules", "alerts.yml"], cwd=directory, check=True)
            subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=directory, check=True)

    def test_every_alert_has_an_entry_in_the_runbook(self):
        with open(ALERTS, encoding="utf-8") as file:
            alerts = re.findall(r"alert: (\w+)", file.read())
        with open(os.path.join(os.path.dirname(ALERTS), "runbook.md"), encoding="utf-8") as file:
            self.assertEqual(re.findall(r"^## (\w+)$", file.read(), re.M), alerts)


class PrometheusTest(unittest.TestCase):
    def test_dashboard_and_alerts(self):
        with KvCluster(RUN_DEMO, KV) as cluster, Prometheus(cluster) as prometheus:
            metrics = get(f"http://{cluster.pages[1]}/metrics")
            subprocess.run(["promtool", "check", "metrics"], input=metrics, text=True, check=True)
            wait_until("the servers are scraped",
                       lambda: len(prometheus.query("hawser_stream_up == 1")) == 6)
            self.check_dashboard(prometheus)
            self.expect_no_alerts(prometheus, "start")
            for number in (1, 2, 3):
                self.assertEqual(cluster.end(number, signal.SIGTERM), 0)
                cluster.start(number)
                wait_until("the server is connected", lambda: len(prometheus.query(
                    "hawser_stream_up == 1")) == 6)
            self.expect_no_alerts(prometheus, "restart of one server after the other")
            follower = next(n for n in (1, 2, 3) if n != cluster.leader())
            self.change(cluster, "drain", follower)
            # Some conditions become true only after 10 s. This wait covers the earlier events, too.
            self.expect_no_alerts(prometheus, "drain", watch_s=ALERT_PATIENCE_S)
            self.change(cluster, "resume", follower)
            wait_until("the stream is up",
                       lambda: len(prometheus.query("hawser_stream_up == 1")) == 6)
            cluster.end(follower, signal.SIGKILL)
            wait_until("the alerts for the killed server", lambda: prometheus.firing() ==
                       {"HawserNodeMissing", "HawserMessagesLost"})

    def expect_no_alerts(self, prometheus, event, watch_s=EVALUATED_S):
        """Checks that no alert fires for `watch_s`, and then until no alert is about to fire."""
        end = time.monotonic() + watch_s

        def is_quiet():
            quiet = time.monotonic() >= end and not prometheus.imminent()
            self.assertEqual(prometheus.fired(), set(), event)
            return quiet
        wait_until(f"no pending alert after the {event}", is_quiet)

    def change(self, cluster, command, node):
        """Drains or resumes the stream from the leader to `node`."""
        subprocess.run([HAWSERCTL, f"--address={cluster.admins[cluster.leader()]}",
                        f"--token_file={cluster.token_file}", command, str(node)], check=True)

    def check_dashboard(self, prometheus):
        with open(DASHBOARD, encoding="utf-8") as file:
            panels = json.load(file)["panels"]
        self.assertGreater(len(panels), 10)
        for panel in panels:
            for target in panel["targets"]:
                query = target["expr"].replace("$__rate_interval", "10s").replace("$instance", ".*")
                with self.subTest(query=query):
                    if MAY_BE_EMPTY in panel["description"]:
                        prometheus.query(query)
                    else:
                        wait_until(query, lambda query=query: prometheus.query(query))

    @unittest.skipUnless(os.path.exists("/sys/class/net/wire1"), "needs tools/rdma_vm")
    def test_alert_for_lost_rdma(self):
        with KvCluster(RUN_DEMO, KV, rdma=True) as cluster, Prometheus(cluster) as prometheus:
            on_rdma = 'sum(hawser_stream_link{link="rdma"}) == 6'
            wait_until("all streams use RDMA", lambda: prometheus.query(on_rdma))
            subprocess.run(["rdma_wire", "cut", "1"], check=True)
            wait_until("the alert", lambda: "HawserRdmaLost" in prometheus.firing())
            subprocess.run(["rdma_wire", "heal", "1"], check=True)
            wait_until("the end of the alert", lambda: "HawserRdmaLost" not in prometheus.firing())


if __name__ == "__main__":
    RUN_DEMO, KV, ALERTS, DASHBOARD, ALERTS_TEST, HAWSERCTL = (
        os.path.abspath(path) for path in sys.argv[1:7])
    unittest.main(argv=sys.argv[:1] + sys.argv[7:])
