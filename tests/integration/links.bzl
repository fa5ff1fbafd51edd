"""Runs one test program on gRPC and on the emulated RDMA card (tested_link.h).

`both_links_test` creates two targets for one program: `x_test` runs on gRPC, and `x_card_test` on
the strict card ("The card in shared memory" in docs/benchmarking.md). Use it for each test that is
not about TCP or HTTP/2 itself, and take the options of its nodes from tested_link.h. A case fails
on the card unless it has seen a stream over RDMA, so list those that connect no nodes in
`not_on_card`. RelayedPairTest (relayed_pair.h) also runs each case on RDMA alone, while TCP is
reset or silent.

Each of these tests runs a second time in LoopMode::kShared, with a thread that polls and stays away
at random (shared_loop_environment.cc).
"""

load("//build_defs:cc.bzl", "hawser_cc_test")
load("//build_defs:joined.bzl", "renamed_program_test")

_DEPS = [
    "//tests/integration:card_environment",
    "//tests/integration:shared_loop_environment",
    "//tests/integration:tested_link",
]
_ON_CARD = {"HAWSER_TEST_LINK": "card"}
_SHARED = {"HAWSER_TEST_LOOP": "shared"}

def _variant(program, suffix, env, left_out, size, tags):
    """Creates x_SUFFIX_test, which runs the program of x_test without the cases in `left_out`."""
    renamed_program_test(
        name = program[:-len("test")] + suffix + "_test",
        size = size,
        args = ["--gtest_filter=-" + ":".join(["*.%s*" % case for case in left_out])],
        env = env,
        program = program,
        program_name = program,
        tags = tags,
    )

def both_links_test(
        name,
        deps = [],
        not_on_card = [],
        shared = True,
        size = "small",
        tags = [],
        **kwargs):
    """Creates x_test for gRPC, x_card_test for the card, x_shared_test and x_card_shared_test.

    Args:
      name: name of the test for gRPC.
      deps: dependencies, if the test is not joined.
      not_on_card: the names of the cases that connect no nodes, or are about gRPC links.
      shared: False if the program chooses the modes of its nodes itself.
      size: the size of the tests.
      tags: the tags of the tests.
      **kwargs: passed to hawser_cc_test.
    """
    hawser_cc_test(name = name, size = size, tags = tags, deps = deps + _DEPS, **kwargs)
    _variant(name, "card", _ON_CARD, not_on_card, size, tags)
    if shared:
        _variant(name, "shared", _SHARED, [], size, tags)
        _variant(name, "card_shared", dict(_ON_CARD, **_SHARED), not_on_card, size, tags)

def card_test(name, deps = [], size = "small", **kwargs):
    """Creates x_test, which runs only on the card, and x_shared_test."""
    hawser_cc_test(name = name, size = size, env = _ON_CARD, deps = deps + _DEPS, **kwargs)
    _variant(name, "shared", dict(_ON_CARD, **_SHARED), [], size, kwargs.get("tags", []))
