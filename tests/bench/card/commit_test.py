"""Runs the measurements on the card briefly. Only counts decide, and no time."""

import re
import subprocess
import unittest


class CommitTest(unittest.TestCase):

    def output(self, *flags: str, code: int = 0) -> str:
        done = subprocess.run(["bench/card/commit/commit", "--rounds=1", "--seconds=0.01", *flags],
                              check=False, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def test_usual_cases_give_a_table_and_sentences(self) -> None:
        output = self.output()
        self.assertIn("This is not the latency of RDMA.", output)
        self.assertEqual(len(re.findall(r"(\| +[\d.]+ ){3}\|\n", output)), 9, output)
        self.assertEqual(len(re.findall(r" / .*: not resolved\n", output)), 4, output)
        self.assertRegex(output, r"Two idle nodes use [\d.]+ % of a core")

    def test_each_commit_is_sent_on_the_chosen_link_to_each_follower(self) -> None:
        least_requests = {"loop=poll,followers=2": 2, "loop=edge,other_thread,gap_us=5": 1,
                          "loop=edge,grpc": 0}
        output = self.output("--counts", "--delay_ns=1000", f"--cases={' '.join(least_requests)}")
        for case, least in least_requests.items():
            requests, = map(float, re.findall(rf"\| {case} +\| +([\d.]+) / ", output))
            self.assertGreaterEqual(requests, least, output)
            self.assertEqual(requests == 0, least == 0, output)

    def test_invalid_case_is_refused(self) -> None:
        self.assertIn('"loop=fast" is not a valid', self.output("--cases=loop=fast", code=1))
        self.assertIn("gap_us needs other_thread", self.output("--cases=gap_us=5", code=1))


if __name__ == "__main__":
    unittest.main()
