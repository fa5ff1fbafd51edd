"""The project's C++ rules, with its warnings and the libraries that every test links."""

load("@rules_cc//cc:defs.bzl", "cc_binary", "cc_library", "cc_test")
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
_LTO_DIRECTORIES = ["base", "bench", "codec", "transport"]

def _with_lto(options):
    return select({"//build_defs:lto": options, "//conditions:default": []})

def _link_options(lto):
    # Without -fno-lto, gcc optimizes each program that contains such an object again.
    return _with_lto(["-flto", "-flto-partition=one", "-O2", "-g1"] if lto else ["-fno-lto"])

def hawser_cc_library(name, copts = [], deps = [], **kwargs):
    """A cc_library with the project's warnings.

    Optimized libraries have no frame pointers: each hot function has one more register and needs
    fewer instructions. With --config=opt, the objects of the transport contain both machine code
    and the input for link-time optimization.

    Args:
      name: name of the target.
      copts: additional compiler options.
      deps: dependencies.
      **kwargs: passed to cc_library.
    """
    if native.package_name().partition("/")[0] in _LTO_DIRECTORIES:
        copts = copts + _with_lto(["-flto", "-ffat-lto-objects"])
    cc_library(
        name = name,
        copts = HAWSER_COPTS + copts + select({
            "//build_defs:opt": ["-fomit-frame-pointer"],
            "//conditions:default": [],
        }) + precompiled_copts(),
        deps = deps + precompiled_deps(),
        **kwargs
    )

def hawser_cc_binary(name, copts = [], deps = [], linkopts = [], lto = False, **kwargs):
    """A cc_binary with the project's warnings. With `lto`, the linker optimizes the transport."""
    cc_binary(
        name = name,
        linkopts = linkopts + _link_options(lto),
        copts = HAWSER_COPTS + copts + precompiled_copts(),
        deps = deps + precompiled_deps(),
        **kwargs
    )

def hawser_cc_test(name, deps = [], copts = [], linkopts = [], size = "small", **kwargs):
    """A cc_test that is linked with GoogleTest's main and the sanitizer defaults."""
    cc_test(
        name = name,
        size = size,
        linkopts = linkopts + _link_options(lto = False),
        copts = HAWSER_COPTS + copts + precompiled_copts(),
        deps = deps + precompiled_deps() + [
            "//base:sanitizer_defaults",
            "@debian//:gtest_main",
        ],
        **kwargs
    )

def hawser_cc_fuzz_test(name, copts = [], deps = [], **kwargs):
    """A libFuzzer target. Without --config=fuzz, it is a test that replays the corpus.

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
        args = ["tests/fuzz/corpus/" + name],
        data = native.glob(["corpus/" + name + "/**"], allow_empty = True),
        deps = deps + select({
            "//build_defs:fuzzing": [],
            "//conditions:default": ["//tests/fuzz:corpus_main"],
        }) + precompiled_deps() + ["//base:sanitizer_defaults"],
        **kwargs
    )
