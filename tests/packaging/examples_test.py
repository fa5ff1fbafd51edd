"""Builds and runs the examples with an installed Hawser, using CMake and pkg-config."""

import filecmp
import os
import re
import shutil
import subprocess
import unittest

import installed

EXAMPLES = os.path.abspath("examples")
CXX = ["g++", "-std=c++17"]

PROJECT_WITHOUT_CPP = """cmake_minimum_required(VERSION 3.16)
project(only_c C)
find_package(hawser REQUIRED)
link_libraries(hawser::raft_static)
add_executable(one_server ${EXAMPLES}/one_server.c)
add_library(plug_in MODULE ${EXAMPLES}/one_server.c)
"""

# An application with its own raftpb messages, gRPC and base/mutex.h that uses all libraries of
# Hawser.
APPLICATION_FILES = {
    "base/mutex.h": "enum { kApplicationMutex = 7 };\n",
    "raftpb/raft.proto": """syntax = "proto2";
package raftpb;
message Entry { optional uint64 Term = 2; optional bytes Data = 4; }
message Message { repeated Entry entries = 7; }
""",
    "admin/admin.proto": 'syntax = "proto2"; package app.admin; message Hello {}',
    "transport/wire/wire.proto": 'syntax = "proto2"; package app.wire; message Hello {}',
    "app.cc": """#include <cstdio>
#include <grpcpp/grpcpp.h>
#include "base/mutex.h"
#include "hawser/adapters/libraft/raft_io.h"
#include "hawser/admin/admin_server.h"
#include "hawser/transport/raftpb_transport.h"
#include "raftpb/raft.pb.h"
struct Handler final : hawser::RaftpbHandler {
  void OnRaftpb(hawser::NodeId, hawser::GroupId, hawser::raftpb::Message*) override {}
  void OnUnreachable(hawser::NodeId, const hawser::LossReport&) override {}
};
int main() {
  raftpb::Message mine;
  mine.add_entries()->set_data("mine");
  hawser::raftpb::Message theirs;
  theirs.add_entries()->set_data("theirs");
  Handler handler;
  hawser::Options options;
  options.node_id = kApplicationMutex;
  options.cluster_id = "app";
  auto transport = hawser::Transport::Create(options, &handler);
  if (!transport.ok()) return 1;
  hawser::admin::AdminOptions admin_options;
  admin_options.listen_address = "127.0.0.1:0";
  bool admin = hawser::admin::AdminServer::Start(transport->get(), admin_options).ok();
  raft_io io = {};
  uv_loop_t loop;
  bool raft = uv_loop_init(&loop) == 0 &&
              hawser::libraft::InitRaftIo(&io, &loop, "/nowhere", {}) == 0;
  bool on_raft = raft && hawser::libraft::TransportOf(&io) == nullptr;
  if (raft) hawser::libraft::CloseRaftIo(&io);
  bool channel = grpc::CreateChannel("app", grpc::InsecureChannelCredentials()) != nullptr;
  std::printf("%s %s %d %d %d %d\\n", mine.entries(0).data().c_str(),
              theirs.entries(0).data().c_str(), admin, raft, on_raft, channel);
}
""",
}


class ExamplesTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.scratch = installed.make_scratch()
        cls.prefix = installed.make_prefix(cls.scratch)
        cls.lib = os.path.join(cls.prefix, "lib")

    @classmethod
    def tearDownClass(cls):
        shutil.rmtree(cls.scratch)

    def output_of(self, *command):
        return installed.run(list(command), timeout=60,
                             env={**os.environ, "LD_LIBRARY_PATH": self.lib})

    def flags_of(self, *arguments):
        return installed.run(["pkg-config", *arguments],
                             env={**os.environ,
                                  "PKG_CONFIG_PATH": os.path.join(self.lib, "pkgconfig")}).split()

    def compile(self, compiler, source, *packages):
        out = os.path.join(self.scratch, os.path.basename(source) + ".o")
        installed.run([*compiler, "-c", source, "-o", out, *self.flags_of("--cflags", *packages)])
        return out

    def link(self, compiler, objects, *packages):
        out = objects[0] + ".out"
        installed.run([compiler, *objects, "-o", out, *self.flags_of("--libs", *packages)])
        return out

    def check_hello(self, program):
        self.assertIn('node 1 sent "hello"\n', self.output_of(program))

    def check_members(self, program):
        members = {node: subprocess.Popen(
            [program, node], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
            env={**os.environ, "LD_LIBRARY_PATH": self.lib}) for node in "123"}
        for node, member in members.items():
            output, _ = member.communicate(timeout=60)
            self.assertEqual(0, member.returncode, node)
            greeters = re.findall(r"(\d): hello from C", output)
            self.assertEqual(sorted(set(members) - {node}), sorted(greeters), output)

    def check_one_server(self, program):
        data = os.path.join(self.scratch, "data")
        os.mkdir(data)
        output = self.output_of(program, data)
        shutil.rmtree(data)
        self.assertIn("applied: command 3\n3 of 3 commands applied", output)

    def check_ready_loop(self, program: str) -> None:
        # Writes that wait for a tick would need 100 s.
        output = self.output_of(program)
        self.assertRegex(output, r"1000 writes took \d+ us each\n")
        self.assertEqual(["3"], re.findall(r"member (\d) was removed", output))

    def check_shards(self, program: str) -> None:
        data = os.path.join(self.scratch, "shards")
        self.assertIn("nodes 1, 2 and 4 have equal states\n", self.output_of(program, data))
        # Entry 5 of shard 63 has added node 4, so that snapshot has come from the leader.
        self.assertEqual(["key127", "key191", "key255", "key63"],
                         installed.files_below(f"{data}/node4/63/5"))
        self.assertEqual([], installed.files_below(f"{data}/node3"))
        shutil.rmtree(data)

    def needs_hawser(self, program):
        dynamic = installed.run(["readelf", "-d", program])
        return "[libhawser" in dynamic

    def check_cmake(self, *options):
        # With one directory, only the first test compiles the programs. The others link them again.
        build = os.path.join(self.scratch, "build")
        installed.run(["cmake", "-S", EXAMPLES, "-B", build, f"-DCMAKE_PREFIX_PATH={self.prefix}",
                       *options])
        installed.run(["cmake", "--build", build, "--parallel", "2"])
        # Ends with an error if an option is wrong or the transport does not start.
        self.output_of(os.path.join(build, "my_raft"))
        self.check_hello(os.path.join(build, "hello"))
        self.assertIn('Data: "command 1"', self.output_of(os.path.join(build, "two_nodes_raftpb")))
        self.check_one_server(os.path.join(build, "one_server"))
        self.check_members(os.path.join(build, "member"))
        self.check_ready_loop(os.path.join(build, "ready_loop"))
        self.check_shards(os.path.join(build, "shards"))
        return [self.needs_hawser(os.path.join(build, program))
                for program in ("hello", "two_nodes_raftpb", "one_server", "member")]

    def test_cmake_shared(self):
        self.assertEqual([True] * 4, self.check_cmake("-DHAWSER_STATIC=OFF"))

    def test_cmake_static(self):
        self.assertEqual([False] * 4, self.check_cmake("-DHAWSER_STATIC=ON"))

    def configure(self, name, *lines, version="QUIET"):
        """Runs CMake on these lines after find_package(hawser) and returns its output."""
        directory = os.path.join(self.scratch, name)
        os.mkdir(directory)
        with open(os.path.join(directory, "CMakeLists.txt"), "w", encoding="utf-8") as file:
            file.write("\n".join(["cmake_minimum_required(VERSION 3.16)", f"project({name} CXX)",
                                  f"find_package(hawser {version})", *lines, ""]))
        return installed.run(["cmake", "-S", directory, "-B", directory,
                              f"-DCMAKE_PREFIX_PATH={self.prefix}"])

    def test_static_libraries_link_in_a_project_without_cpp(self):
        directory = os.path.join(self.scratch, "only_c")
        os.mkdir(directory)
        with open(os.path.join(directory, "CMakeLists.txt"), "w", encoding="utf-8") as file:
            file.write(PROJECT_WITHOUT_CPP)
        installed.run(["cmake", "-S", directory, "-B", directory, f"-DEXAMPLES={EXAMPLES}",
                       f"-DCMAKE_PREFIX_PATH={self.prefix}"])
        installed.run(["cmake", "--build", directory])
        self.check_one_server(os.path.join(directory, "one_server"))
        plug_in = os.path.join(directory, "libplug_in.so")
        self.assertIn("NODELETE", installed.run(["readelf", "-d", plug_in]))

    def test_plug_in_with_static_library_stays_loaded(self):
        compiled = self.compile(["gcc", "-fPIC"], os.path.join(EXAMPLES, "one_server.c"),
                                "hawser-raft-static")
        plug_in = self.link("gcc", [compiled, "-shared"], "hawser-raft-static")
        self.assertIn("NODELETE", installed.run(["readelf", "-d", plug_in]))

    def test_cmake_targets(self):
        """Checks that the library of every CMake target is installed."""
        names = ("hawser", "hawser_static", "admin", "admin_static", "c", "c_static", "raft",
                 "raft_static", "raftpb", "raftpb_static")
        output = self.configure("targets", *(
            f"get_target_property(location hawser::{name} IMPORTED_LOCATION)\n"
            'message(STATUS "at ${location}.")' for name in names), version="0.1 REQUIRED")
        found = re.findall(r"at (.*)\.$", output, re.MULTILINE)
        self.assertEqual(len(names), len(found))
        for location in found:
            self.assertTrue(location.startswith(self.prefix) and os.path.exists(location), location)

    def test_cmake_versions(self):
        wanted = {"0.1": "1", "0.1.0": "1", "0": "1", "0.2": "1", "0.0": "1", "0.99": "0",
                  "1": "0", "0.1...0.4": "1", "0.1...<0.2": "0", "0...0.1": "0", "0.1...<1": "1",
                  "0.1...0.3.9": "0", "0.1 COMPONENTS raft": "1", "0.1 COMPONENTS rdma": "0"}
        output = self.configure("versions", *(
            f"unset(hawser_DIR CACHE)\nfind_package(hawser {version} QUIET)\n"
            f'message(STATUS "wanted {version}: ${{hawser_FOUND}}")' for version in wanted))
        found = dict(re.findall(r"wanted (.*): (\w+)", output))
        self.assertEqual(wanted, {version: "1" if found_value in ("1", "TRUE") else "0"
                                  for version, found_value in found.items()})

    def protobuf_of_project(self, number: int) -> str:
        """Returns the commands of a project that builds this version of protobuf itself."""
        directory = os.path.join(self.scratch, f"protobuf_{number}")
        os.makedirs(f"{directory}/google/protobuf/stubs", exist_ok=True)
        with open(f"{directory}/google/protobuf/stubs/common.h", "w", encoding="utf-8") as file:
            file.write(f"#define GOOGLE_PROTOBUF_VERSION {number}\n")
        return ("add_library(own INTERFACE)\nadd_library(protobuf::libprotobuf ALIAS own)\n"
                f"target_include_directories(own INTERFACE $<BUILD_INTERFACE:{directory}>)")

    def test_other_protobuf_is_named_unless_the_project_allows_it(self) -> None:
        other = self.protobuf_of_project(3014000)
        conflict = r"(?s)Hawser uses protobuf 3\.21.* found protobuf 3\.14\.0.*a part of"
        self.assertRegex(self.configure("afterwards", other), conflict)
        # Hawser has no version 99, so only the second call finds it.
        self.assertRegex(self.configure("before", other, "find_package(hawser REQUIRED)",
                                        version="99 QUIET"), conflict)
        self.assertNotIn("Hawser uses protobuf",
                         self.configure("allowed", "set(HAWSER_ALLOW_OTHER_PROTOBUF ON)", other))

    def test_only_a_program_that_links_both_versions_of_protobuf_is_an_error(self) -> None:
        head = (self.protobuf_of_project(3014000), 'file(WRITE main.cc "int main() {}")',
                "add_executable(a main.cc)", "add_executable(b main.cc)",
                "target_link_libraries(a hawser::admin)")
        self.configure("apart", *head, "target_link_libraries(b protobuf::libprotobuf)")
        with self.assertRaisesRegex(AssertionError, "(?s)a part of.*PROTOBUF_VERSION"):
            self.configure("together", *head, "target_link_libraries(a protobuf::libprotobuf)")

    def test_protobuf_with_the_same_library_is_accepted(self) -> None:
        for name, protobuf in (("same", "find_package(Protobuf REQUIRED)"),
                               ("patch", self.protobuf_of_project(3021001))):
            self.assertNotIn("Hawser uses protobuf",
                             self.configure(name, protobuf, "find_package(hawser REQUIRED)"))

    def test_hello_ends_if_connecting_is_slow(self):
        objects = [self.compile(CXX, os.path.join(EXAMPLES, "hello.cc"), "hawser")]
        source = os.path.join(self.scratch, "slow_connect.c")
        with open(source, "w", encoding="ascii") as file:
            file.write("#include <sys/syscall.h>\n#include <unistd.h>\n"
                       "int connect(int fd, const void* address, unsigned bytes) {\n"
                       "  usleep(300000);\n"
                       "  return syscall(SYS_connect, fd, address, bytes);\n}\n")
        objects.append(self.compile(["gcc"], source, "hawser"))
        self.check_hello(self.link("g++", objects, "hawser"))

    def test_pkg_config(self):
        hello = self.compile(CXX, os.path.join(EXAMPLES, "hello.cc"), "hawser")
        one_server = self.compile(["gcc", "-std=gnu11"], os.path.join(EXAMPLES, "one_server.c"),
                                  "hawser-raft")
        for suffix, shared in (("", True), ("-static", False)):
            with self.subTest(suffix=suffix):
                program = self.link("g++", [hello], "hawser" + suffix)
                self.check_hello(program)
                self.assertEqual(shared, self.needs_hawser(program))
                program = self.link("gcc", [one_server], "hawser-raft" + suffix)
                self.check_one_server(program)
                self.assertEqual(shared, self.needs_hawser(program))

    def test_c_interface_compiles_without_warnings(self):
        member = self.compile(["gcc", "-std=gnu11", "-Wall", "-Werror"],
                              os.path.join(EXAMPLES, "member.c"), "hawser-c")
        self.check_members(self.link("gcc", [member], "hawser-c"))

    def test_snapshot_from_pipe_arrives_as_file(self):
        compiled = self.compile(["gcc", "-std=gnu11", "-Wall", "-Werror"],
                                os.path.join(EXAMPLES, "snapshot_pipe.c"), "hawser-c")
        output = self.output_of(self.link("gcc", [compiled], "hawser-c"),
                                os.path.join(self.scratch, "snapshots"))
        (path,) = re.findall(r"the snapshot is in (.*)", output)
        with open(path, encoding="utf-8") as file:
            self.assertEqual("the state of the application\n", file.read())

    def write_application(self):
        directory = os.path.join(self.scratch, "app")
        for path, text in APPLICATION_FILES.items():
            os.makedirs(os.path.dirname(os.path.join(directory, path)), exist_ok=True)
            with open(os.path.join(directory, path), "w", encoding="utf-8") as file:
                file.write(text)
        protos = [path for path in APPLICATION_FILES if path.endswith(".proto")]
        installed.run(["protoc", f"--proto_path={directory}", f"--cpp_out={directory}", *protos])
        return directory

    def test_application_with_its_own_raftpb_and_grpc(self):
        root = self.write_application()
        packages = ("hawser-admin", "hawser-raft", "hawser-raftpb")
        objects = [self.compile([*CXX, f"-I{root}"], os.path.join(root, source), *packages)
                   for source in ("app.cc", "raftpb/raft.pb.cc", "admin/admin.pb.cc",
                                  "transport/wire/wire.pb.cc")]
        for suffix in ("", "-static"):
            with self.subTest(suffix=suffix):
                program = self.link("g++", objects, *(name + suffix for name in packages),
                                    "hawser" + suffix, "grpc++")
                self.assertEqual("mine theirs 1 1 1 1\n", self.output_of(program))

    def test_struct_with_an_unknown_field_fails_the_build(self) -> None:
        with open(os.path.join(EXAMPLES, "toy_raft.h"), encoding="utf-8") as file:
            structs = file.read().replace("  uint64_t term = 1;\n  uint64_t index = 0;\n",
                                          "  bool more;\n  uint64_t term, index;\n"
                                          "  Entry(...) {}\n")
        source = structs.split("struct Ready")[0] + """}
            #endif
            #include "hawser/adapters/raft_network/raft_network.h"
            hawser::RaftNetwork<toy::Message> network({});
            struct Lists { std::vector<uint64_t> voters, votersOutgoing; };
            void Apply() { network.SetMembers(Lists(), 0); }"""
        flags = self.flags_of("--cflags", "hawser-raft-network")
        result = subprocess.run([*CXX, "-fsyntax-only", "-xc++", "-", *flags], input=source,
                                capture_output=True, text=True, check=False)
        for struct in ("toy::Entry", "Lists"):
            self.assertRegex(result.stderr,
                             rf"(?s)StructHasAFieldThatWouldNotArrive[^\n]*{struct}.*error")

    def test_conversion_that_would_change_messages_fails_the_build(self) -> None:
        with open(os.path.join(EXAMPLES, "toy_raft.h"), encoding="utf-8") as file:
            structs = file.read().replace("MsgAppResp = 4", "MsgAppResp = 5")
        structs = structs.replace("struct Entry {", "struct Entry { bool declared, added;")
        source = structs.split("struct Ready")[0] + """}
            #endif
            #include "hawser/adapters/raft_network/raft_network.h"
            struct Fields : hawser::PlainFields<toy::Message> {
              static constexpr hawser::FurtherFieldCounts kFurtherCounts = {0, 1};
            };
            hawser::RaftNetwork<toy::Message, Fields> network({});"""
        flags = self.flags_of("--cflags", "hawser-raft-network")
        result = subprocess.run([*CXX, "-fsyntax-only", "-xc++", "-", *flags], input=source,
                                capture_output=True, text=True, check=False)
        self.assertRegex(result.stderr,
                         r"(?s)StructHasAFieldThatWouldNotArrive[^\n]*toy::Entry.*error")
        self.assertRegex(result.stderr, "error.*MsgAppResp lacks etcd's number")

    def test_further_functions_that_would_not_run_fail_the_build(self) -> None:
        get = """absl::Status GetFurther(const toy::Message&, hawser::MessageType,
                                         hawser::FurtherFields*);"""
        put = "bool SetFurther(const hawser::FurtherFields&, toy::Message*);"
        flags = self.flags_of("--cflags", "hawser-raft-network")
        for functions, error in ((get + put, "must be public and static"),
                                 ("static " + get, "needs both GetFurther and SetFurther")):
            source = f"""
                #include "{EXAMPLES}/toy_raft.h"
                #include "hawser/adapters/raft_network/raft_network.h"
                struct Fields : hawser::PlainFields<toy::Message> {{ {functions} }};
                hawser::RaftNetwork<toy::Message, Fields> network({{}});"""
            result = subprocess.run([*CXX, "-fsyntax-only", "-xc++", "-", *flags], input=source,
                                    capture_output=True, text=True, check=False)
            self.assertRegex(result.stderr, f"error.*{error}")

    def test_certificates_are_added_for_further_nodes(self) -> None:
        directory = os.path.join(self.scratch, "certificates")
        os.mkdir(directory)
        script = ["sh", os.path.join(EXAMPLES, "make_certificates.sh")]
        installed.run(script, cwd=directory)
        installed.run([*script, "4"], cwd=directory)
        installed.run(["openssl", "verify", "-CAfile", "ca.crt", "node1.crt", "node4.crt"],
                      cwd=directory)
        for arguments in ([], ["4"], ["x"]):
            result = subprocess.run(script + arguments, cwd=directory, capture_output=True,
                                    check=False)
            self.assertEqual(1, result.returncode, arguments)

    def test_hawserctl(self):
        program = os.path.join(self.prefix, "bin", "hawserctl")
        self.assertIn("watch [NODE...]", self.output_of(program, "help"))
        version = " ".join(self.flags_of("--modversion", "hawser"))
        self.assertEqual(f"hawserctl {version}\n", self.output_of(program, "--version"))

    def test_documentation_is_installed(self):
        files = installed.files_below(os.path.join(self.prefix, "share/doc/hawser"))
        for path in ("LICENSE", "operating/alerts.yml", "stream.svg", "examples/hello.cc",
                     "examples/member.c", "examples/ready_loop.cc", "examples/shards.cc"):
            self.assertIn(path, files)

    def test_admin_proto_compiles(self):
        installed.run(["protoc", f"--proto_path={self.prefix}/share",
                       f"--python_out={self.scratch}", "hawser/admin/admin.proto"])
        self.assertTrue(os.path.exists(f"{self.scratch}/hawser/admin/admin_pb2.py"))

    def test_installed_files_do_not_name_build_directories(self):
        names = [os.environ.get("TEST_SRCDIR", "/nowhere"), os.path.expanduser("~") + "/",
                 "/execroot/", os.path.join(self.scratch, "first")]
        for path in installed.files_below(self.prefix):
            with open(os.path.join(self.prefix, path), "rb") as file:
                content = file.read()
            for name in names:
                self.assertNotIn(name.encode(), content, f"{path} names {name}")

    def test_reinstallation_removes_obsolete_files(self):
        """Checks that reinstalling removes only the files that an earlier version installed."""
        stage = os.path.join(self.scratch, "stage")
        arguments = ["--destdir", stage, "--libdir", "lib/x86_64-linux-gnu"]
        installed.install("/usr", *arguments)
        root = os.path.join(stage, "usr")
        before = installed.files_below(root)
        old = os.path.join(root, "include/hawser/transport/old.h")
        mine = os.path.join(root, "include/hawser/mine.h")
        for path in (old, mine):
            open(path, "w", encoding="utf-8").close()
        with open(os.path.join(root, "lib/x86_64-linux-gnu/cmake/hawser/files.txt"), "a",
                  encoding="utf-8") as file:
            file.write("include/hawser/transport/old.h\n")
        installed.install("/usr", *arguments)
        self.assertFalse(os.path.exists(old))
        os.remove(mine)
        self.assertEqual(before, installed.files_below(root))
        include = os.path.join(root, "include")
        same, _, _ = filecmp.cmpfiles(include, os.path.join(self.prefix, "include"),
                                      installed.files_below(include), shallow=False)
        self.assertEqual(installed.files_below(include), sorted(same))
        flags = installed.run(
            ["pkg-config", "--variable=libdir", "hawser"],
            env={**os.environ, "PKG_CONFIG_PATH": os.path.join(
                root, "lib/x86_64-linux-gnu/pkgconfig")})
        self.assertEqual(os.path.join(root, "lib/x86_64-linux-gnu"),
                         os.path.normpath(flags.strip()))


if __name__ == "__main__":
    installed.main("cmake", "make", "g++", "gcc", "pkg-config", "protoc", "readelf")
