"""The parts of tools/test, and the Bazel targets of each.

check_parts.py finds targets without a part. third_party/debian/packages.txt lists the packages.

`tools/test` finishes each build before it runs that build's tests, so that compilers do not disturb
timing tests. A test that both compiles and has timers runs alone. All parts except the sanitizers
share the optimized build, which includes the test programs for Go, Rust and etcd
(build_defs/programs.bzl).

A test that has passed runs again only when its inputs change, so changing a page repeats only the
tests that read this page. A new release of a crate or a Go module does not count: the tests of the
manual's commands pick it up with the next code change. The simulation, the random transfers and the
fuzzers derive seeds from the code that they test: each change tries new ones, and a failure is
reproducible. CI's short soak uses fixed seeds.

Go is checked by gofmt, go vet and staticcheck, and its tests run with the race detector. Rust is
checked by rustfmt and clippy. The linters of both need an installed Hawser, so they run with the
build of their part, and not in `lint`. Python is checked by flake8, and outside of tests/ by mypy.
`lint` finds the skipped tests that skips.py does not list, if they depend only on the build. The
part `bench` checks that the benchmarks work, not how fast they are.

The tags of a test choose where it runs:
- no tag: with AddressSanitizer, or in the optimized build if the run lacks the part `asan`
- `release`: only in `tools/test release`
- `once`, `optimized`: only in the optimized build: it checks the source tree or tools, or
  sanitizers would change its result
- `compiles`: with the build, because it runs a compiler; its programs have only generous time
  limits
- `counts`: with and without sanitizers, as a program of its own, because it counts costs or limits
  memory
- `sanitized`: only with sanitizers: it mutates the corpus of a fuzzer, or turns on the planted bugs
  of these builds
- `manual` and `rdma-vm`: in the virtual machine
- `manual` alone: only with ThreadSanitizer; `THREADED_TESTS` below must name it

`tools/test release` adds these checks:
- builds: other projects, `tools/benchmark`, Debian packages, the API reference, the manual's
  commands for Go and Rust, a build without joined files, and all unit tests and benchmarks in the
  optimized build
- platforms: the tests of the core for arm64 in QEMU; `ctest` and the benchmark with conda-forge's
  current compiler and libraries, if `micromamba`, `mamba` or `conda` is installed
- versions: clusters with members of the last release, further versions of each Raft, etcd's own
  tests, and that the ABI of both C libraries changes only with their SONAMEs
- sanitizers: libFuzzer, etcd with the race detector, ThreadSanitizer for all tests that use
  threads, UndefinedBehaviorSanitizer's checks of pointers, and AddressSanitizer's check of local
  variables after a return
"""

from dataclasses import dataclass


@dataclass(frozen=True)
class Part:
    """What `tools/test NAME` checks."""
    name: str
    subject: str
    # Patterns of the targets that are built with optimization, and run if they are tests.
    targets: tuple[str, ...] = ()
    # Targets that match these patterns, but belong to another part.
    without: tuple[str, ...] = ()
    # Targets that match `without`, but belong to this part too.
    also: tuple[str, ...] = ()
    # The Rafts whose tests for a release run members of the last release.
    rafts: tuple[str, ...] = ()
    # Whether the part has tests with the tag "compiles".
    compiles: bool = False

    def is_below_targets(self, label: str) -> bool:
        """Returns true if a label is in one of the directories of `targets`."""
        return label.replace(":", "/").startswith(
            tuple(each.removesuffix("...") for each in self.targets if each.endswith("...")))


def _below(*directories: str) -> tuple[str, ...]:
    return tuple(f"//{directory}/..." for directory in directories)


def _situations(*names: str) -> tuple[str, ...]:
    return tuple(f"//tests/situations:{name}" for name in names)


def _clusters(*rafts: str) -> tuple[str, ...]:
    return _situations(*(f"{raft}{tier}_test" for raft in rafts for tier in ("", "_releases")))


# The targets of tests/situations that need Go or Rust.
_GO_SITUATIONS = (*_situations("checker", "checker_script", "porcupine_test"),
                  *_clusters("hashicorp"))
_RUST_SITUATIONS = _clusters("openraft", "raft_rs")
_ETCD_SITUATIONS = _clusters("etcd")
# Needs a compiler for another architecture.
_ARM64_TEST = "//tests/codec:crc32c_arm64_test"
# Builds with CMake, as a user does.
_FIRST_BENCHMARK_TEST = "//tests/bench:first_benchmark_test"
# The tests below tests/codec and tests/transport that count instructions.
_INSTRUCTION_TESTS = ("//tests/codec:codec_instructions_test", *(
    f"//tests/transport/link/rdma:rdma_{name}_test"
    for name in ("entry_cost", "instructions", "security_cost")))
# Reads only the source tree.
_CODE_BLOCKS_TEST = "//tests/packaging:code_blocks_test"
# The tests of the transport that need the most time to compile and to run.
_SIMULATED = _below("tests/transport/calls", "tests/transport/link/rdma", "tests/transport/peer",
                    "tests/transport/transfers")
# Those of them that are quick, and find mistakes in the send ring, in switches and in fences.
_QUICK_SIMULATED = ("//tests/transport/link/rdma:rdma_gather_test",
                    "//tests/transport/link/rdma:rdma_link_test",
                    "//tests/transport/peer:peer_history_test",
                    "//tests/transport/peer:scripted_epochs_test")
_WITH_SOCKETS = _below("tests/transport/link/grpc")

PARTS = (
    Part("core", "the codec, the transport, RDMA with its fallback to gRPC, and the admin service",
         (*_below("base", "build_defs", "codec", "raftpb", "third_party", "transport", "tests/base",
                  "tests/codec", "tests/fuzz", "tests/golden", "tests/transport"),
          "//tests/integration:fallback_card_test"),
         without=(_ARM64_TEST, *_INSTRUCTION_TESTS, *_SIMULATED, *_WITH_SOCKETS),
         also=_QUICK_SIMULATED),
    Part("simulation", "clusters, peers, calls and transfers on simulated networks and NICs",
         (*_below("tests/sim", "tests/support"), *_SIMULATED), without=_INSTRUCTION_TESTS),
    Part("integration", "nodes on both links, TLS, proxies, gRPC peers, etcd-raft and RocksDB",
         (*_below("adapters/raft_network", "tools/streamdump", "tests/adapters/raft_network",
                  "tests/integration", "tests/tools/streamdump"),
          *_WITH_SOCKETS)),
    Part("admin", "the admin server, hawserctl, the status page and Prometheus",
         _below("admin", "tools/flags", "tools/hawserctl", "tests/admin", "tests/operating",
                "tests/tools/flags", "tests/tools/hawserctl")),
    Part("c", "the C interface", _below("adapters/c", "tests/adapters/c")),
    Part("go", "the Go modules and hashicorp/raft",
         (*_below("adapters/go", "tests/adapters/go"), *_GO_SITUATIONS),
         rafts=("hashicorp",), compiles=True),
    Part("rust", "the crates, openraft and raft-rs",
         (*_below("adapters/rust", "examples/many_groups", "tests/adapters/rust"),
          *_RUST_SITUATIONS),
         rafts=("openraft", "raft-rs"), compiles=True),
    Part("etcd", "etcd over Hawser",
         (*_below("adapters/etcd", "tests/adapters/etcd"), *_ETCD_SITUATIONS),
         rafts=("etcd",)),
    Part("libraft", "C-Raft over Hawser, the key-value store, and the soak of RaftNetwork",
         _below("adapters/libraft", "tools/kv_demo", "tests/adapters/libraft",
                "tests/situations", "tests/tools/kv_demo"),
         without=(*_GO_SITUATIONS, *_RUST_SITUATIONS, *_ETCD_SITUATIONS),
         rafts=("libraft", "raft-network"), compiles=True),
    Part("nuraft", "NuRaft over Hawser, with your copy of NuRaft (docs/nuraft.md)",
         _below("adapters/nuraft", "tests/adapters/nuraft"), rafts=("nuraft",)),
    Part("lease", "the formal model of leader leases and fast elections", _below("tests/lease")),
    Part("costs", "instructions, system calls, atomics and allocations for each entry",
         (*_below("tests/costs"), *_INSTRUCTION_TESTS)),
    Part("bench", "the emulated card and the benchmarks",
         _below("bench", "tools/card", "tests/bench", "tests/tools/card"),
         without=(_FIRST_BENCHMARK_TEST,)),
    Part("packaging", "installations and examples; for a release, packages and other projects",
         (*_below("docs", "examples", "tools/packaging", "tests/packaging"), "//:all", _ARM64_TEST,
          _FIRST_BENCHMARK_TEST),
         without=(_CODE_BLOCKS_TEST,), compiles=True),
    Part("rdma", "RDMA links in a virtual machine", _below("tests/rdma_vm")),
    Part("asan", "the C++ tests with AddressSanitizer and UndefinedBehaviorSanitizer"),
    Part("tsan", "nodes on both links and the C interface, with ThreadSanitizer"),
    Part("clang-tidy", "all C++ with clang-tidy and the thread annotations"),
    Part("lint", "what needs no build: formats, linters, types, rules, generated pages and scripts",
         (*_below("tests/tidy"), "//tests/tools:all", _CODE_BLOCKS_TEST)),
)

NAMES = tuple(part.name for part in PARTS)


def named(names: list[str]) -> list[Part]:
    """Returns the parts with these names, in the order of PARTS."""
    return [part for part in PARTS if part.name in names]


def patterns_of(parts: list[Part]) -> list[str]:
    """Returns Bazel's target patterns for the union of the parts."""
    # A negative pattern removes targets of the patterns before it, so these parts come first.
    patterns: list[str] = []
    for part in sorted(parts, key=lambda part: not part.without):
        patterns += [*part.targets, *(f"-{pattern}" for pattern in part.without), *part.also]
    return patterns


# The tests that always run with ThreadSanitizer: whole nodes on both links, which several threads
# call, the C interface, and races that ThreadSanitizer must report.
THREADED_TESTS = [
    "//tests/base:sanitizer_defaults_test",
    "//tests/adapters/c:c_content_test", "//tests/adapters/c:c_turn_test",
    "//tests/integration:api_program_test", "//tests/integration:threads_test",
    # Nodes on the card have gRPC links too. A release's asan skips some cases of admin_http.
    *(f"//tests/integration:{name}_card_test" for name in (
        "admin", "admin_http", "api_program", "life_cycle", "promises", "threads", "tls_reload")),
]
# Those that a release adds. Tests with a single thread cannot have data races.
THREADED_TESTS_OF_RELEASE = [
    "//tests/admin:status_poller_test", "//tests/integration/...",
    # ThreadSanitizer cannot see the atomics of Debian's RocksDB.
    "-//tests/integration/etcd_raft:rocksdb_test",
    "-//tests/integration/etcd_raft:rocksdb_card_test",
    # The libraft adapter runs on one thread; only this test of it uses several.
    "//tests/adapters/libraft:raft_io_loop_test",
    "//tests/bench/card:sweep_test",
    "//tests/transport/link/...",
    # The simulated NIC and the nodes that use it run on one thread.
    "-//tests/transport/link/rdma/...",
    # These parts of links start no thread and share nothing.
    *(f"-//tests/transport/link{name}_test" for name in (
        ":address", ":path_table", "/grpc:data_streams", "/grpc:frames_reader",
        "/grpc:grpc_status", "/grpc:handshake_queue", "/grpc:http2_session", "/grpc:output_queue",
        "/recording:recording", "/security:certificates", "/security:identity")),
    "//tests/transport:handed_connections_test",
    "//tests/transport:ownership_test", "//tests/transport:payload_pool_test",
    "//tests/transport:transport_test", "//tests/transport/calls:transport_calls_test",
    "//tests/transport/elections/...",
    "//tests/transport/memory:message_pool_test", "//tests/transport/node/...",
    "//tests/transport/stream:admission_control_test",
    "//tests/transport/wire:fragment_joiner_test",
]
