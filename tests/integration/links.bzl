"""Runs one test program on gRPC and on the emulated RDMA card (tested_link.h)."""

load("//build_defs:cc.bzl", "hawser_cc_test")
load("//build_defs:joined.bzl", "renamed_program_test")

_DEPS = [":card_environment", ":tested_link"]
_ON_CARD = {"HAWSER_TEST_LINK": "card"}

def both_links_test(name, deps, not_on_card = [], size = "small", tags = [], **kwargs):
    """Creates the test x_test for gRPC, and x_card_test, which runs its program on the card.

    Args:
      name: name of the test for gRPC.
      deps: dependencies.
      not_on_card: the names of the cases that connect no nodes, or are about gRPC links.
      size: the size of both tests.
      tags: the tags of both tests.
      **kwargs: passed to hawser_cc_test.
    """
    hawser_cc_test(name = name, size = size, tags = tags, deps = deps + _DEPS, **kwargs)
    renamed_program_test(
        name = name[:-len("test")] + "card_test",
        size = size,
        args = ["--gtest_filter=-" + ":".join(["*.%s*" % case for case in not_on_card])],
        env = _ON_CARD,
        program = name,
        program_name = name,
        tags = tags,
    )

def card_test(name, deps, **kwargs):
    """A hawser_cc_test that runs only on the card."""
    hawser_cc_test(name = name, env = _ON_CARD, deps = deps + _DEPS, **kwargs)
