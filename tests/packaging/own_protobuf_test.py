#!/usr/bin/env python3
"""Tries a project that has the protobuf and the Abseil of conda-forge, as the manual says.

Compiles the transport once, without optimization.
"""

import os
import pwd
import shutil
import tempfile
import unittest
from pathlib import Path

import installed
from conda_test import CLIENT, ENVIRONMENT
from ways_test import ROOT, ProjectTest

IN_CONDA = """
program=own_protobuf_test
source tools/lib/common.sh
source tools/lib/conda.sh
use_conda "$1"
cd "$2"
eval "$3"
"""
FINDS_PROTOBUF = "find_package(protobuf CONFIG REQUIRED)"
# Sends a snapshot between two nodes, with messages of the program's own protobuf.
SERVER = r"""#include <chrono>
#include <cstdio>
#include <string>

#include "hawser/adapters/raft_network/raft_network.h"
#include "own_raft.pb.h"

int main() {
  std::string received;
  const hawser::RaftNetwork<own_raft::Message>::Raft raft = {
      [&](const own_raft::Message& message) { received = message.snapshot().data(); },
      [](uint64_t) {}, [](uint64_t, bool) {}, [] {}};
  hawser::RaftNetwork<own_raft::Message> follower(raft);
  hawser::RaftNetwork<own_raft::Message> leader(raft);
  hawser::Options options;
  options.cluster_id = "test";
  options.node_id = 2;
  if (!follower.Start(options, {}).ok()) return 1;
  options.node_id = 1;
  if (!leader.Start(options, {{2, follower.transport()->listen_address()}}).ok()) return 1;

  own_raft::Message message;
  message.set_type(own_raft::Message::SNAPSHOT);
  message.set_to(2);
  message.mutable_snapshot()->set_data("the state");
  leader.Send(message);
  follower.Deliver(std::chrono::seconds(60));
  std::printf("protobuf %d has received %s\n", GOOGLE_PROTOBUF_VERSION, received.c_str());
}
"""


@unittest.skipUnless(CLIENT, "no conda client; install micromamba, mamba or conda")
class OwnProtobufTest(ProjectTest):
    scratch: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = tempfile.mkdtemp(dir="/tmp")
        cls.addClassCleanup(shutil.rmtree, cls.scratch)

    def shell(self, script: str) -> str:
        """Runs a script in the directory of the project, with the libraries of conda-forge."""
        # The client has its settings and its downloads in the home directory.
        return installed.run(
            ["bash", "-euc", IN_CONDA, "-", f"{self.scratch}/conda", self.directory, script],
            cwd=ROOT, env={**ENVIRONMENT, "HOME": pwd.getpwuid(os.getuid()).pw_dir})

    def configure(self, *lines: str, options: str = "") -> str:
        os.makedirs(self.directory, exist_ok=True)
        Path(self.directory, "CMakeLists.txt").write_text(
            "\n".join(["cmake_minimum_required(VERSION 3.18)", "project(own CXX)", *lines, ""]))
        return self.shell(f"rm -rf build; cmake -S . -B build -G Ninja {options}")

    def test_installation_names_the_conflict_and_the_remedy(self) -> None:
        installed.install(f"{self.scratch}/prefix")
        finds_hawser = f"find_package(hawser REQUIRED PATHS {self.scratch}/prefix)"
        for lines in ((FINDS_PROTOBUF, finds_hawser), (finds_hawser, FINDS_PROTOBUF)):
            with self.subTest(lines[0]):
                self.assertRegex(self.configure(*lines),
                                 r"(?s)Hawser uses protobuf 3\.21.* found protobuf \d.*a part")

    def test_subproject_leaves_out_the_grpc_of_the_system(self) -> None:
        # The compiler of conda-forge does not search Debian's directory for libraries.
        output = self.configure(FINDS_PROTOBUF, f"add_subdirectory({ROOT} hawser)",
                                options="-DgRPC_DIR=$(echo /usr/lib/*/cmake/grpc)")
        self.assertRegex(output, r"without the admin server, .* gRPC .* protobuf 3\.21")

    def test_subproject_uses_the_libraries_of_the_project(self) -> None:
        self.make_project("CMake with your own protobuf")
        shutil.copy(f"{ROOT}/tests/integration/own_raft.proto", self.directory)
        Path(self.directory, "server.cc").write_text(SERVER)
        output = self.shell("cmake -S . -B build -G Ninja -DCMAKE_CXX_FLAGS=-DNDEBUG && "
                            "cmake --build build --parallel 2 && build/server")
        self.assertRegex(output, r"protobuf [4-9]\d+ has received the state\n")
        libraries = [line for line in self.shell("ldd build/server").splitlines()
                     if "libprotobuf" in line or "libabsl" in line]
        self.assertGreater(len(libraries), 1)
        self.assertEqual([], [line for line in libraries if f"{self.scratch}/conda/" not in line])


if __name__ == "__main__":
    installed.require("git")
    installed.run_tests()
