"""Checks that the code in the manual comes from files that other tests compile and run."""

import re
import textwrap
import unittest

import installed

# The sources of each page or section. examples_test, raft_member_test, go_test and rust_test
# compile them with an installed Hawser and run them. tests/integration runs the recipes.
SOURCES = {
    "README.md": ("examples/raft_member.cc",),
    "docs/c_api.md": ("examples/snapshot_pipe.c",),
    "docs/go.md": ("adapters/go/examples/echo/main.go",),
    "docs/hashicorp.md": ("adapters/go/hashicorp/example_test.go",),
    "docs/many_groups.md": ("examples/shards.cc", "tests/integration/etcd_raft/range_store.h",
                            "tests/integration/etcd_raft/sleeping_test.cc"),
    "docs/openraft.md": ("adapters/rust/hawser-openraft/examples/three_servers.rs",
                         "adapters/rust/hawser-openraft/tests/network/programs.rs"),
    "docs/raft_network.md": ("examples/raft_member.cc",),
    "docs/raft_network_features.md#Your own port, and tests without ports": (
        "tests/integration/in_process.h", "tests/integration/raft_histories_test.cc"),
    "docs/rocksdb.md": ("examples/rocksdb_own_database.h", "examples/rocksdb_shard.h",
                        "examples/rocksdb_shared_database.h", "examples/shard_snapshots.h",
                        "tests/integration/etcd_raft/replica.cc"),
    "docs/rust.md": ("adapters/rust/hawser/examples/echo.rs",
                     "adapters/rust/hawser/examples/shared_port.rs"),
}
# The languages of fenced blocks that have commands or their output.
NOT_CODE = ("sh", "console", "text")
# The beginning of an indented block that has commands.
COMMAND = re.compile(r"(cargo|cc|cd|go) |tools/")


def read(path):
    """Returns a file, or for "PATH#HEADING", that section of a page."""
    path, _, heading = path.partition("#")
    with open(path, encoding="utf-8") as file:
        text = file.read()
    return re.split(r"\n##+ ", text.split(f"# {heading}\n")[1])[0] if heading else text


def code_blocks(page):
    """Returns the fenced and the indented blocks of a page, except those with commands."""
    fence = re.compile(r"^ *```(.*?)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
    fenced = [block for language, block in fence.findall(page) if language not in NOT_CODE]
    indented = re.findall(r"\n\n((?: {4}.*\n)+)", fence.sub("", page))
    return fenced + [block for block in indented if not COMMAND.match(block.lstrip())]


def is_part_of(block, source):
    """Returns true if the block is a run of whole lines of the source, with any indentation."""
    wanted = textwrap.dedent(block.expandtabs(4))
    lines = source.expandtabs(4).splitlines(keepends=True)
    count = wanted.count("\n")
    return any(textwrap.dedent("".join(lines[first:first + count])) == wanted
               for first in range(len(lines)))


def blocks_without_source(page, sources):
    return [block for block in code_blocks(page)
            if not any(is_part_of(block, source) for source in sources)]


class CodeBlocksTest(unittest.TestCase):

    def test_each_block_is_part_of_a_source(self):
        for page, paths in SOURCES.items():
            for block in blocks_without_source(read(page), [read(path) for path in paths]):
                with self.subTest(page):
                    self.fail(f"this block is not a part of {' or '.join(paths)}:\n{block}")

    def test_each_source_has_a_block(self):
        for page, paths in SOURCES.items():
            for path in paths:
                self.assertTrue(any(is_part_of(block, read(path))
                                    for block in code_blocks(read(page))), path)

    def test_changed_and_unknown_blocks_are_found(self):
        source = "func main() {\n\ta()\n\tb()\n\tc()\n}\n"
        page = ("```go\na()\nb()\n```\n\n```go\na()\nc()\n```\n\n```\nd()\n```\n\n"
                "```sh\nls\n```\n\nRun:\n\n    go build\n\nCall:\n\n    e()\n")
        self.assertEqual(["a()\nc()\n", "d()\n", "    e()\n"],
                         blocks_without_source(page, [source]))


if __name__ == "__main__":
    installed.run_tests()
