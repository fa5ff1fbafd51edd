"""Compiles the sources of a package as one file, and its tests as one program.

Most of the time for compiling a C++ file is spent on headers and templates that its neighbors need,
too. Without --define=joined=no, a package in JOINED_PACKAGES therefore has two translation units:

  :joined_sources   the sources of its libraries. Each library keeps its headers and its visibility,
                    and links this unit. Private names must be unique in the package.
  :joined_tests     its tests, each file in a namespace of its own. Each test keeps its target and
                    its process, in which tests/support/joined_main.cc selects its cases.

The BUILD file of such a package names only the files that are special, for example because they
have another visibility, size or tag. One library takes the rest with glob() or other_files(), and
hawser_joined_sources() and hawser_joined_tests() follow it (cc.bzl).

A target with `joined = False` is always compiled by itself, and lists its own dependencies. A test
needs that if it replaces functions of a library, or has its own main.
"""

# base, transport, transport/link, transport/link/security and transport/wire are missing, because
# the other shared libraries take single functions of these packages from libhawser.a. A joined
# object would give each of them a second copy of the package's global variables.
JOINED_PACKAGES = [
    "adapters/c",
    "adapters/libraft",
    "adapters/raft_network/core",
    "admin",
    "bench",
    "bench/baselines",
    "bench/check",
    "bench/contestants",
    "codec",
    "tests/adapters/c",
    "tests/adapters/libraft",
    "tests/admin",
    "tests/base",
    "tests/bench",
    "tests/codec",
    "tests/integration",
    "tests/integration/etcd_raft",
    "tests/sim",
    "tests/support",
    "tests/tools/hawserctl",
    "tests/tools/streamdump",
    "tests/transport",
    "tests/transport/calls",
    "tests/transport/elections",
    "tests/transport/link",
    "tests/transport/link/grpc",
    "tests/transport/link/rdma",
    "tests/transport/link/security",
    "tests/transport/node",
    "tests/transport/peer",
    "tests/transport/stream",
    "tests/transport/transfers",
    "tests/transport/wire",
    "tools/hawserctl",
    "tools/streamdump",
    "transport/calls",
    "transport/elections",
    "transport/link/grpc",
    "transport/link/rdma",
    "transport/node",
    "transport/peer",
    "transport/stream",
    "transport/transfers",
]

def if_joined(joined, otherwise):
    return select({"//build_defs:not_joined": otherwise, "//conditions:default": joined})

def unused_files(patterns, exclude = []):
    """Returns the files that match the patterns, except those of the targets above this call."""
    used = {
        file: True
        for rule in native.existing_rules().values()
        for files in [rule.get("srcs"), rule.get("hdrs")]
        if type(files) in ["list", "tuple"]  # A select() cannot be read.
        for file in files
    }
    matches = native.glob(patterns, exclude = exclude, allow_empty = True)
    return [file for file in matches if ":" + file not in used]

def add_to_unit(unit, name, files, deps):
    """Records that the target `name` is a member of a unit, for members_of()."""
    native.filegroup(
        name = name + ".member",
        testonly = True,
        srcs = files,
        data = deps,
        tags = ["manual", unit],
        visibility = ["//visibility:private"],
    )

def members_of(unit):
    """Returns the files of a unit, the member of each file, and the dependencies outside of it."""
    rules = [rule for rule in native.existing_rules().values() if unit in rule["tags"]]
    own = [":" + rule["name"][:-len(".member")] for rule in rules]
    files = {file: True for rule in rules for file in rule["srcs"]}
    return struct(
        sources = [file for file in files if file.endswith(".cc")],
        headers = [file for file in files if not file.endswith(".cc")],
        owners = {file[1:]: name[1:] for name, rule in zip(own, rules) for file in rule["srcs"]},
        deps = {dep: True for rule in rules for dep in rule["data"] if dep not in own}.keys(),
    )

# Line directives keep the names and lines of the files in messages, sanitizer reports and __FILE__.
_JOIN = r"""
FNR == 1 { file++; printf "#line 1 \"%s\"\n", FILENAME }
wrap && /^namespace [{]$/ { $0 = "namespace file_" file " { namespace {" }
wrap && /^[}]  \/\/ namespace$/ { $0 = "}}" }
{ print }
END { if (end) print end }
"""

def _joined_file_impl(ctx):
    args = ctx.actions.args()
    args.add_all([ctx.outputs.out, "-v", "wrap=%d" % int(ctx.attr.own_namespaces)])
    args.add_all(["-v", "end=" + ctx.attr.end, _JOIN])
    args.add_all(ctx.files.srcs)
    ctx.actions.run_shell(
        command = 'awk "${@:2}" > "$1"',
        arguments = [args],
        inputs = ctx.files.srcs,
        outputs = [ctx.outputs.out],
        mnemonic = "JoinSources",
        use_default_shell_env = True,
    )

joined_file = rule(
    implementation = _joined_file_impl,
    attrs = {
        "srcs": attr.label_list(allow_files = [".cc"]),
        "out": attr.output(mandatory = True),
        "end": attr.string(doc = "A line of code that follows the files."),
        "own_namespaces": attr.bool(
            doc = "Whether each file's unnamed namespace is hidden from the other files.",
        ),
    },
    doc = "The concatenation of C++ files.",
)

def _renamed_program_test_impl(ctx):
    name = ctx.attr.program_name
    link = ctx.actions.declare_file(ctx.label.name + ("_as/" + name if name else ""))
    ctx.actions.symlink(output = link, target_file = ctx.executable.program, is_executable = True)
    runfiles = ctx.runfiles(files = ctx.files.data)
    for target in ctx.attr.data + [ctx.attr.program]:
        runfiles = runfiles.merge(target[DefaultInfo].default_runfiles)
    return [
        DefaultInfo(executable = link, runfiles = runfiles),
        testing.TestEnvironment(ctx.attr.env),
    ]

renamed_program_test = rule(
    implementation = _renamed_program_test_impl,
    attrs = {
        "program": attr.label(executable = True, cfg = "target", mandatory = True),
        "data": attr.label_list(allow_files = True),
        "env": attr.string_dict(),
        "program_name": attr.string(doc = "The name to use instead of that of the test."),
    },
    test = True,
    doc = "Runs a program under the name of the test.",
)
