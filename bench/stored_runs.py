"""The commands behind bench/RESULTS.md and the README, which bench/rerun.py builds and runs."""

from typing import Iterator, NamedTuple

RAFTS = ("hashicorp", "etcd", "openraft", "nuraft", "libraft")

_FROM_BAZEL = ("bazel build --config=opt {0}\n"
               'install -D "$(bazel info --config=opt bazel-bin)/{1}" -t "$PROGRAMS"')
# The scripts that fill the directory $MEMBERS, and those that fill $PROGRAMS.
MEMBER_BUILDS = {"prefix": 'tools/install "$PREFIX"',
                 **{raft: f'tests/situations/measured_members.py "$MEMBERS" {raft}'
                    for raft in RAFTS}}
PROGRAM_BUILDS = {
    "first": 'tools/benchmark --build\nln -sfn "$PWD/out/benchmark/bench" "$PROGRAMS/first"',
    "conda": "tools/benchmark --conda --build\n"
             'ln -sfn "$PWD/out/conda/benchmark/bench" "$PROGRAMS/conda"',
    "replicate": _FROM_BAZEL.format("//bench:replicate", "bench/replicate"),
    "codec": _FROM_BAZEL.format("//bench/codec", "bench/codec/codec"),
    "many-groups": 'PATH="/usr/bin:$PATH" PKG_CONFIG_PATH="$PREFIX/lib/pkgconfig" cargo build '
                   '--release --manifest-path examples/many_groups/Cargo.toml '
                   '--target-dir "$PROGRAMS/cargo"\n'
                   'install "$PROGRAMS/cargo/release/many-groups" "$PROGRAMS"'}

_RATES_OF_ALL = ("2 members*", "1 client", "64 clients")
_FURTHER_RATES = {"hashicorp": ("TLS, 1 *",), "openraft": ("1 MiB, 1 client",),
                  "libraft": ("4 KiB, 64 clients",)}
_RECOVERIES = {"hashicorp": "recovery*", "etcd": "recovery", "libraft": "recovery"}
# The members of openraft have longer timers than its defaults, unless they get this flag.
_DEFAULT_TIMERS = {"openraft": " --election-ms=150"}
# The other Rafts have short timers by default, or their member cannot change them.
_TUNED_MS = {"hashicorp": 100, "libraft": 200}
# The first seed of the draws that each release repeats. Compare releases only by these, on one
# machine, because the number of losses varies severalfold between two sets of scenarios.
_SEEDS = {"hashicorp": 510333, "etcd": 445985, "openraft": 227269, "nuraft": 957679,
          "libraft": 830525}


class Run(NamedTuple):
    """What one file of bench/results holds."""
    name: str
    needs: tuple[str, ...]  # Keys of the builds.
    limit_s: int
    commands: tuple[str, ...]  # Lines of one script. Each of them must succeed.
    keeps_text: bool = False  # Otherwise, only the tables of the output are stored.
    tables_min: int = 1  # A run that prints fewer has failed.


def _driver(program: str, raft: str) -> str:
    """Returns the start of a command of tests/situations. hashicorp/raft gets `NewOver`."""
    command = f"tests/situations/{program} {raft} $PREFIX $MEMBERS/{raft}"
    return {"hashicorp": f"MEMBER_HANDED=1 {command}",
            "etcd": f"{command} --own=$MEMBERS/etcd_own"}.get(raft, command)


def _compare(table: str, raft: str, contests: tuple[str, ...], flags: str) -> Run:
    names = " ".join(f"'{name}'" for name in contests)
    return Run(f"{table}_{raft}", (raft,), 600, (f"{_driver('compare.py', raft)} {names} {flags}",))


def _headlines(name: str, build: str, short: bool) -> Run:
    command, repeats = f"bench/first_table.py $PROGRAMS/{build} --headlines", 1 if short else 5
    return Run(name, (build,), 900, (command,) * repeats, tables_min=repeats)


def _transport(short: bool) -> Iterator[Run]:
    yield Run("first_table", ("first",), 600, ("bench/first_table.py $PROGRAMS/first",),
              keeps_text=True)
    yield _headlines("headlines", "first", short)
    yield _headlines("headlines_conda", "conda", short)
    flags = "--seconds=0.02 " + ("--turns=2 --rounds=1" if short else "--turns=10 --rounds=7")
    yield Run("commits", ("replicate",), 300, tuple(
        f"$PROGRAMS/replicate --contestants={workload} {flags} --noprogress"
        for workload in ("hawser,tcp,etcd,grpc_batch --depth=1,256",
                         "hawser,tcp --tls --depth=1,256",
                         "hawser,tcp --entry_bytes=4096 --depth=256",
                         "hawser,tcp --entry_bytes=65536 --depth=16")))
    # The leader has one core, and two followers share the other. Each stream is pinned to its
    # link, and tolerates long pauses.
    # A turn omits the entries that commit after its end, so it must last many times their latency.
    yield Run("defaults", ("first",), 600, tuple(
        "HAWSER_CARD=$(mktemp -d) LD_PRELOAD=$PROGRAMS/first/libhawser_card.so "
        "$PROGRAMS/first/replicate --contestants=hawser_rdma_network,hawser_network,"
        "grpc_batch_network,tcp_network,tcp_merged_network "
        f"--tls --placement=split --storage=copy {workload} --rounds={1 if short else 7} "
        "--noprogress"
        for workload in ("--entry_bytes=256,4096 --depth=1,64 --seconds=0.05 --turns=5",
                         "--entry_bytes=262144 --depth=1,64 --seconds=1",
                         "--entry_bytes=4096 --rate=2000 --seconds=0.05 --turns=5")))
    yield Run("codec", ("codec",), 300,
              (f"$PROGRAMS/codec --quick --turns={3 if short else 51}",))


def _rafts(short: bool) -> Iterator[Run]:
    rounds = f"--rounds={1 if short else 3}"
    for raft in ("hashicorp", "etcd"):
        yield _compare("compression", raft, ("slow link*",),
                       f"--seconds={0.5 if short else 2} {rounds}")
    turns = "--card=$MEMBERS/libhawser_card.so" + " --starts=1 --rounds=5" * short
    for raft in RAFTS:
        yield _compare("rates", raft, (*_RATES_OF_ALL, *_FURTHER_RATES.get(raft, ())), turns)
    for raft in ("nuraft", "libraft"):
        yield _compare("syncs", raft, ("sync of 0.1 ms*",), turns)
    yield _compare("runs", "hashicorp", ("TLS, snapshot", "10 ms, raft-boltdb, 64 clients"),
                   f"--seconds=0.5 --rounds={1 if short else 5}")
    for raft, pattern in _RECOVERIES.items():
        yield _compare("recovery", raft, (pattern,), rounds)


def _waits(raft: str, short: bool) -> Run:
    """Returns a run that kills and freezes the leader, and then drops its packets for 300 ms.

    The three members have logs on disk, and use pre-vote. They also use TLS, except over the stock
    transports of openraft and C-Raft. Up to six clusters share the cores. The default election
    timeouts are 1 s for hashicorp/raft and C-Raft, 150 to 300 ms for openraft, and 250 to 500 ms
    for NuRaft. etcd has no tuned variant: a write that was forwarded to the old leader fails only
    after 5 s and two election timeouts, and shorter timers cannot remove those 5 s.
    """
    flags = "--variants=fast,own"
    if raft in _TUNED_MS:
        flags += f",tuned --tuned-ms={_TUNED_MS[raft]}"
    flags += _DEFAULT_TIMERS.get(raft, "")
    return Run(f"waits_{raft}", (raft,), 600, (
        f"{_driver('failover.py waits', raft)} kill freeze {flags} --faults={1 if short else 9}",
        f"{_driver('failover.py gaps', raft)} leader {flags} --lengths-ms=300 --tls "
        f"--faults={1 if short else 15}"))


def _fallback(raft: str, short: bool) -> Run:
    handed = "MEMBER_HANDED=1 " * (raft == "hashicorp")
    return Run(f"fallback_{raft}", (raft,), 600, (
        f"{handed}tests/situations/fallback.py {raft} $PREFIX $MEMBERS/{raft} "
        f"--card=$MEMBERS/libhawser_card.so --cuts={1 if short else 20}",))


def _raft_rs(short: bool) -> Run:
    return Run("groups_raft_rs", ("prefix", "many-groups"), 600, tuple(
        "LD_LIBRARY_PATH=$PREFIX/lib $PROGRAMS/many-groups bench --memory --load-only "
        f"--tick-ms 20000 --groups {groups} --seconds 1 --rounds {2 if short else 5}"
        for groups in ((1000,) if short else (1000, 100000))))


def _draws(raft: str, short: bool) -> Run:
    """Returns a run with the draws of each release, and then some with new seeds."""
    same, new = (("--draws=1 --repeats=1",) * 2 if short
                 else ("--draws=10 --jobs=2", "--draws=5 --jobs=2"))
    # The exit code 1 reports a loss, which is a result too. A crash has that code, but no table.
    return Run(f"draws_{raft}", (raft,), 1800,
               tuple(f"{_driver('compare.py', raft)} {flags} || test $? = 1"
                     for flags in (f"--seed={_SEEDS[raft]} {same}", new)),
               keeps_text=True, tables_min=2)


def runs(short: bool) -> list[Run]:
    """Returns all runs in their order. The short forms only show that the commands work."""
    return [*_transport(short), *_rafts(short), *(_waits(raft, short) for raft in RAFTS),
            *(_fallback(raft, short) for raft in RAFTS), _raft_rs(short),
            *(_draws(raft, short) for raft in RAFTS)]
