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
            self.assertIn(f"peer {killed}", browser.text("#health"))
            self.assertTrue(browser.run("return window.opened"), "the page was loaded again")
            if SCREENSHOTS:
                browser.screenshot("status_page")
            browser.send("/window/rect", {"width": 1024, "height": 800})
            self.assertEqual(browser.run(
                "return [...document.querySelectorAll('.card')]"
                ".filter(card => card.scrollWidth > card.clientWidth).length"), 0)
            self.check_page_of_stream(browser, page, killed)

    def check_page_of_stream(self, browser, page, peer):
        browser.open(f"{page}peer/{peer}")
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
