"""Runs the demo with fewer puts. The demo itself checks that no acknowledged put is lost."""

import os
import subprocess
import sys
import tempfile
import unittest

DEMO = ""
KV = ""


class KvDemoTest(unittest.TestCase):
    def test_demo_loses_no_acknowledged_put(self):
        with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as directory:
            done = subprocess.run(
                [DEMO, KV, "--puts=40", "--snapshot_mib=16", "--grpc_only",
                 f"--directory={directory}/data"],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, universal_newlines=True,
                check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertIn("no acknowledged put was lost", done.stdout)
        self.assertIn("up, grpc (", done.stdout)
        self.assertRegex(done.stdout, r"paused for \d+ ms without --fast_election, and for \d+ ms")


if __name__ == "__main__":
    DEMO, KV = sys.argv[1:3]
    unittest.main(argv=sys.argv[:1])
