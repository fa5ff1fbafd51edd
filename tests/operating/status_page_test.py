#!/usr/bin/env python3
"""Reads the status page of a running cluster with Chromium.

    status_page_test.py RUN_DEMO KV
"""

import base64
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
import urllib.request

sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
from kv_cluster import KvCluster, get, wait_until  # noqa: E402

RUN_DEMO = KV = ""

# If this variable is set, the test writes screenshots to this directory.
SCREENSHOTS = os.environ.get("HAWSER_SCREENSHOTS")

TAB, ENTER = "\ue004", "\ue007"
# Selects the word "lost" in the row of the peer %d, whose text also has a changing number.
SELECT = """
    const row = document.querySelector('a[href="/peer/%d"]').closest('tr');
    const text = [...row.querySelectorAll('small')].find((s) => /^\\d+ lost$/.test(s.innerText));
    const end = text.firstChild.length;
    getSelection().setBaseAndExtent(text.firstChild, end - 4, text.firstChild, end);"""
READ_ROLES = """return [...document.querySelectorAll('#cluster [data-label=Role]')]
    .map((cell) => cell.innerText)"""


class Browser:
    """A headless Chromium, driven by the WebDriver protocol."""

    def __enter__(self):
        self.driver = subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE,
                                       text=True)
        port = next(match[1] for line in self.driver.stdout
                    if (match := re.search(r"started successfully on port (\d+)", line)))
        self.url = f"http://127.0.0.1:{port}/session"
        home = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        arguments = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                     "--hide-scrollbars", "--window-size=1280,800", f"--user-data-dir={home}"]
        options = {"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": arguments}}}}
        self.url += "/" + self.send("", options)["sessionId"]
        return self

    def __exit__(self, *_):
        request = urllib.request.Request(self.url, method="DELETE")
        urllib.request.urlopen(request, timeout=30).close()
        self.driver.terminate()
        self.driver.wait()
        self.driver.stdout.close()

    def send(self, command, body):
        request = urllib.request.Request(self.url + command, json.dumps(body).encode(),
                                         {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)["value"]

    def open(self, url):
        self.send("/url", {"url": url})

    def run(self, script):
        return self.send("/execute/sync", {"script": script, "args": []})

    def text(self, selector):
        return self.run(f"return document.querySelector('{selector}').innerText")

    def press(self, key: str) -> None:
        actions = [{"type": kind, "value": key} for kind in ("keyDown", "keyUp")]
        self.send("/actions", {"actions": [{"type": "key", "id": "keys", "actions": actions}]})

    def screenshot(self, name: str) -> None:
        for scheme in ("light", "dark"):
            media = {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
            self.send("/goog/cdp/execute", {"cmd": "Emulation.setEmulatedMedia", "params": media})
            with urllib.request.urlopen(self.url + "/screenshot", timeout=60) as response:
                image = base64.b64decode(json.load(response)["value"])
            with open(f"{SCREENSHOTS}/{name}_{scheme}.png", "wb") as file:
                file.write(image)


class StatusPageTest(unittest.TestCase):
    def test_page_shows_killed_server_without_reload(self):
        with KvCluster(RUN_DEMO, KV) as cluster, Browser() as browser:
            leader = cluster.leader()
            killed = next(n for n in (1, 2, 3) if n != leader)
            page = f"http://{cluster.pages[leader]}/"
            browser.open(page)
            wait_until("a healthy node", lambda: "node is healthy" in browser.text("#health"))
            browser.run("window.opened = true")
            wait_until("a plot", lambda: browser.run(
                "return document.querySelectorAll('#streams .line').length >= 2"))
            if SCREENSHOTS:
                # Lets the plots grow.
                line = "document.querySelector('.line').getAttribute('d')"
                wait_until("two minutes of samples", lambda: browser.run(
                    f"return {line}.split('L').length > 12"), patience_s=180)
            cluster.end(killed, signal.SIGKILL)
            wait_until("the event", lambda: "disconnected" in browser.text("#events"))
            wait_until("the gap in the plot", lambda: browser.run(
                "return document.querySelectorAll('#streams .gap').length > 0"))
            self.assertIn(f"Node {killed} has not", browser.text("#health"))
            self.assertIn("Runbook: HawserPeerDown", browser.text("#health"))
            self.assertTrue(browser.run("return window.opened"), "the page was loaded again")
            if SCREENSHOTS:
                browser.screenshot("status_page")
            browser.send("/window/rect", {"width": 1024, "height": 800})
            self.assertEqual(browser.run(
                "return [...document.querySelectorAll('.card')]"
                ".filter(card => card.scrollWidth > card.clientWidth).length"), 0)
            self.check_page_of_stream(browser, page, killed)

    def open_healthy(self, browser, cluster, node):
        browser.open(f"http://{cluster.pages[node]}/")
        wait_until("a healthy node", lambda: "node is healthy" in browser.text("#health"))

    def test_page_keeps_selection_focus_and_scroll_position_while_it_follows_a_kill(self):
        with KvCluster(RUN_DEMO, KV) as cluster, Browser() as browser:
            leader = cluster.leader()
            browser.send("/window/rect", {"width": 390, "height": 600})
            self.open_healthy(browser, cluster, next(n for n in (1, 2, 3) if n != leader))
            title = browser.run("return document.title")
            for _ in range(6):
                if browser.run("return document.activeElement.innerText") != f"Peer {leader}":
                    browser.press(TAB)
            browser.run(SELECT % leader)
            browser.run("document.activeElement.scrollIntoView({block: 'start'})")
            state = """return [String(getSelection()), document.activeElement.innerText,
                               Math.abs(document.activeElement.getBoundingClientRect().top) < 40]"""
            expected = ["lost", f"Peer {leader}", True]
            self.assertEqual(browser.run(state), expected)

            cluster.end(leader, signal.SIGKILL)
            wait_until("the kill", lambda: "2 of 3" in browser.text("#health"), patience_s=30)
            self.assertEqual(browser.run("return document.title"), f"! {title}")
            self.assertEqual(browser.run(state), expected)
            cluster.start(leader)
            wait_until("the return", lambda: "node is healthy" in browser.text("#health"))
            self.assertEqual(browser.run("return document.title"), title)
            self.assertEqual(browser.run(state), expected)
            browser.press(ENTER)
            wait_until("the page of the peer",
                       lambda: browser.run("return location.pathname") == f"/peer/{leader}")

    def test_page_of_a_dead_node_is_stale_until_the_node_returns(self):
        read = """const lost = document.querySelector('#lost'), box = lost.getBoundingClientRect();
            return {title: document.title, text: document.body.innerText, lost: lost.innerText,
                    warns: box.height > 0 && box.top >= 0 && box.bottom <= innerHeight}"""
        with KvCluster(RUN_DEMO, KV) as cluster, Browser() as browser:
            browser.send("/window/rect", {"width": 390, "height": 600})
            self.open_healthy(browser, cluster, 1)
            browser.run("scrollTo(0, 900)")
            cluster.end(1, signal.SIGKILL)
            wait_until("the warning", lambda: browser.run(read)["warns"], patience_s=30)
            page = browser.run(read)
            self.assertGreater(browser.run("return scrollY"), 600)
            self.assertNotIn("node is healthy", page["text"])
            since = re.search(r"from (\d\d:\d\d:\d\d UTC)", page["lost"])[1]
            self.assertIn(f"! Stale since {since}", page["title"])
            if SCREENSHOTS:
                browser.screenshot("stale_page")
            cluster.start(1)
            wait_until("the return", lambda: "node is healthy" in browser.run(read)["text"])
            self.assertFalse(browser.run(read)["warns"])
            self.assertRegex(browser.run(read)["title"], "^Node 1")

            # A page that says that there is no such peer is a response.
            browser.open(f"http://{cluster.pages[1]}/peer/99")
            shown = browser.text("time")
            wait_until("an update", lambda: browser.text("time") != shown)
            self.assertFalse(browser.run(read)["warns"])

    def test_no_page_shows_two_leaders_during_a_transfer(self):
        def leaders(roles):
            return [node for node, role in enumerate(roles, 1) if role.startswith("leader")]

        def shown_by(node):
            page = get(f"http://{cluster.pages[node]}/")
            return leaders(re.findall(r'data-label="Role"><div>([^<]*)', page))

        def has_one_leader(new):
            shown = [shown_by(node) for node in (1, 2, 3)] + [leaders(browser.run(READ_ROLES))]
            self.assertLessEqual(max(map(len, shown)), 1, shown)
            return shown == 4 * [[new]]

        with KvCluster(RUN_DEMO, KV) as cluster, Browser() as browser:
            self.open_healthy(browser, cluster, 1)
            for _ in range(3):
                old = cluster.leader()
                cluster.client("transfer")
                new = wait_until("another leader", lambda: (n := cluster.leader()) != old and n)
                wait_until("the new leader on all pages", lambda: has_one_leader(new))
                self.assertIn("\nhawser_leads 0", get(f"http://{cluster.pages[old]}/metrics"))
            wait_until("the event", lambda: f"node {new} leads" in browser.text("#events"))

    def check_page_of_stream(self, browser, page, peer):
        browser.open(f"{page}peer/{peer}")
        self.assertRegex(browser.text(".card"),
                         r"(?s)Accepted\s+[1-9].*Lost\s+[1-9].*predicted\s+[1-9].*p99.*Ping on")
        self.assertIn("hawser_messages_accepted_total", browser.text("#figures"))

        def page_has_losses_of_metrics():
            browser.open(f"{page}peer/{peer}")
            shown = re.findall(r"hawser_messages_lost_total\s+(\w+)\s+(\d+)",
                               browser.text("#figures"))
            # The page leaves out counters that are 0.
            lost = re.findall(
                rf'hawser_messages_lost_total\{{.*peer="{peer}".*reason="(\w+)"\}} ([1-9]\d*)',
                get(f"{page}metrics"))
            return lost and sorted(shown) == sorted(lost)
        wait_until("the same losses on the page and in /metrics", page_has_losses_of_metrics)


if __name__ == "__main__":
    RUN_DEMO, KV = (os.path.abspath(path) for path in sys.argv[1:3])
    unittest.main(argv=sys.argv[:1])
