"""The project's C++ rules, with its warnings and the libraries that every test links."""

load("@rules_cc//cc:defs.bzl", "cc_binary", "cc_library", "cc_test")
load(
    "//build_defs:joined.bzl",
    "JOINED_PACKAGES",
    "add_to_unit",
    "if_joined",
    "joined_file",
    "members_of",
    "renamed_program_test",
    "unused_files",
)
load("//build_defs:precompiled.bzl", "precompiled_copts", "precompiled_deps")

# The warnings of this project. .bazelrc makes them errors.
HAWSER_COPTS = [
    "-Wall",
    "-Wextra",
    "-Wno-unused-parameter",
    "-Wnon-virtual-dtor",
    "-Woverloaded-virtual",
    "-Wimplicit-fallthrough",
]

# The directories whose libraries can be optimized together when a program is linked. The benchmark
# is among them, so that its baselines are optimized like Hawser.
_LTO_DIRECTORIES = ["adapters/raft_network", "base", "bench", "codec", "transport"]

def _with_lto(options):
    return select({"//build_defs:lto": options, "//conditions:default": []})

def _link_options(lto):
    # Without -fno-lto, gcc optimizes each program that contains such an object again.
    return _with_lto(["-flto", "-flto-partition=one", "-O2", "-g1"] if lto else ["-fno-lto"])

# Returns whether a target with these attributes can be compiled together with others.
def _can_join(copts, attributes):
    special = ["alwayslink", "linkopts", "linkstatic", "local_defines"]
    return (native.package_name() in JOINED_PACKAGES and not copts and
            not any([attributes.get(name) for name in special]))

def hawser_cc_library(name, srcs = [], copts = [], deps = [], joined = True, **kwargs):
    """A cc_library with the project's warnings.

    Optimized libraries have no frame pointers: each hot function has one more register and needs
    fewer instructions. With --config=opt, the objects of the transport contain both machine code
    and the input for link-time optimization.

    Args:
      name: name of the target.
      srcs: sources and private headers.
      copts: additional compiler options.
      deps: dependencies.
      joined: False if the sources must not be compiled with those of the package (joined.bzl).
      **kwargs: passed to cc_library.
    """
    if joined and _can_join(copts, kwargs):
        add_to_unit("joined_sources", name, srcs + kwargs.get("hdrs", []), deps)
        srcs = if_joined([file for file in srcs if not file.endswith(".cc")], srcs)
        deps = deps + if_joined([":joined_sources"], [])
    if any([(native.package_name() + "/").startswith(each + "/") for each in _LTO_DIRECTORIES]):
        copts = copts + _with_lto(["-flto", "-ffat-lto-objects"])
    cc_library(
        name = name,
        srcs = srcs,
        copts = HAWSER_COPTS + copts + select({
            "//build_defs:opt": ["-fomit-frame-pointer"],
            "//conditions:default": [],
        }) + precompiled_copts(),
        deps = deps + precompiled_deps(),
        **kwargs
    )

def hawser_cc_binary(
        name,
        copts = [],
        deps = [],
        linkopts = [],
        lto = False,
        optimize = True,
        **kwargs):
    """A cc_binary with the project's warnings.

    Args:
      name: name of the target.
      copts: additional compiler options.
      deps: dependencies.
      linkopts: additional linker options.
      lto: True if the linker optimizes the transport.
      optimize: False if --config=opt optimizes only the dependencies.
      **kwargs: passed to cc_binary.
    """
    cc_binary(
        name = name,
        linkopts = linkopts + _link_options(lto),
        copts = HAWSER_COPTS + copts + precompiled_copts(optimize),
        deps = deps + precompiled_deps(optimize),
        **kwargs
    )

def hawser_cc_checked_only(name, srcs, deps):
    """Shows clang-tidy the sources that only CMake, a test or a user compiles."""
    cc_library(
        name = name,
        testonly = True,
        srcs = select({"//build_defs:clang_tidy": srcs, "//conditions:default": []}),
        copts = HAWSER_COPTS + precompiled_copts(),
        deps = select({
            "//build_defs:clang_tidy": deps,
            "//conditions:default": [],
        }) + precompiled_deps(),
    )

_TEST_LIBRARIES = ["//base:sanitizer_defaults", "@debian//:gtest"]

# Tests that count costs, and tests for the virtual machine.
_TAGS_OF_SEPARATE_TESTS = ["counts", "manual", "optimized"]

def _unique(labels):
    return {label: True for label in labels}.keys()

def hawser_cc_test(
        name,
        srcs = None,
        deps = [],
        copts = [],
        size = "small",
        joined = None,
        optimize = None,
        **kwargs):
    """A test that is linked with GoogleTest's main and the sanitizer defaults.

    Args:
      name: name of the target.
      srcs: sources; by default NAME.cc.
      deps: dependencies. A joined test also has those of hawser_joined_tests().
      copts: additional compiler options.
      size: the size of the test.
      joined: whether the test is compiled with those of the package (joined.bzl). By default,
        tests that count costs, and tests for the virtual machine, are not.
      optimize: whether --config=opt optimizes a test that is not joined. By default, only tests
        with the tag "optimized" and tests for the virtual machine are.
      **kwargs: passed to the test rule.
    """
    srcs = srcs or [name + ".cc"]
    separate = any([tag in _TAGS_OF_SEPARATE_TESTS for tag in kwargs.get("tags", [])])
    if joined == None:
        joined = not separate
    if optimize == None:
        optimize = separate and "counts" not in kwargs["tags"]
    alone = _unique(deps + _TEST_LIBRARIES + ["@debian//:gtest_main"])
    if "manual" in kwargs.get("tags", []):
        hawser_cc_checked_only(name + ".checked", srcs, alone)  # No pattern matches the test.
    if not (joined and _can_join(copts, kwargs)):
        cc_test(
            name = name,
            size = size,
            srcs = srcs,
            linkopts = kwargs.pop("linkopts", []) + _link_options(lto = False),
            copts = HAWSER_COPTS + copts + precompiled_copts(optimize),
            deps = alone + precompiled_deps(optimize),
            **kwargs
        )
        return
    add_to_unit("joined_tests", name, srcs, deps)
    hawser_cc_binary(
        name = name + ".alone",
        testonly = True,
        srcs = srcs,
        tags = ["manual"],
        deps = alone + [":test_deps"],
    )
    program = if_joined(":joined_tests", name + ".alone")
    renamed_program_test(name = name, size = size, program = program, **kwargs)

def other_files(patterns, exclude = []):
    """Like glob(), but without tests, and without the files of the targets above this call."""
    return unused_files(patterns, exclude + ["*_test.cc"])

def _unit_attributes():
    return {
        "tags": ["manual"],
        "testonly": native.package_name().startswith("tests/"),
        "visibility": ["//visibility:private"],
    }

def hawser_joined_sources():
    """Creates :joined_sources (joined.bzl) from the libraries above this call."""
    common = _unit_attributes()
    unit = members_of("joined_sources")
    joined_file(name = "join_sources", srcs = unit.sources, out = "joined_sources.cc", **common)
    hawser_cc_library(
        name = "joined_sources",
        srcs = unit.headers + (["joined_sources.cc"] if unit.sources else []),
        joined = False,
        deps = unit.deps,
        **common
    )

def hawser_joined_tests(deps, **kwargs):
    """Creates a test for each NAME_test.cc that no target above has, and :joined_tests.

    Args:
      deps: the dependencies of all joined tests of the package, also of those above this call.
      **kwargs: passed to hawser_cc_test for each test that this call creates.
    """
    for file in unused_files(["*_test.cc"]):
        hawser_cc_test(name = file[:-len(".cc")], **kwargs)
    common = _unit_attributes()
    cc_library(name = "test_deps", deps = deps, **common)
    unit = members_of("joined_tests")
    joined_file(
        name = "join_tests",
        srcs = unit.sources,
        out = "joined_tests.cc",
        own_namespaces = True,
        end = 'extern const char kTestsOfFiles[] = "%s";' % " ".join(
            ["%s=%s" % pair for pair in unit.owners.items()],
        ),
        **common
    )
    hawser_cc_binary(
        name = "joined_tests",
        srcs = unit.headers + ["joined_tests.cc"],
        optimize = False,
        deps = _unique(unit.deps + deps + _TEST_LIBRARIES + ["//tests/support:joined_main"]),
        **common
    )

def hawser_cc_fuzz_test(name, copts = [], deps = [], **kwargs):
    """A libFuzzer target. Without --config=fuzz, it is a test with mutations of the corpus.

    Args:
      name: name of the target. Its corpus is in corpus/<name>/.
      copts: additional compiler options.
      deps: dependencies of the fuzzed function.
      **kwargs: passed to cc_test.
    """
    cc_test(
        name = name,
        size = "small",
        linkopts = _link_options(lto = False),
        copts = HAWSER_COPTS + copts + precompiled_copts(),
        tags = ["sanitized"],
        args = ["tests/fuzz/corpus/" + name],
        data = native.glob(["corpus/" + name + "/**"], allow_empty = True),
        deps = deps + select({
            "//build_defs:fuzzing": [],
            "//conditions:default": ["//tests/fuzz:corpus_main"],
        }) + precompiled_deps() + ["//base:sanitizer_defaults"],
        **kwargs
    )
