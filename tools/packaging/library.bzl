"""Defines the installed libraries, each as an archive and as a shared library."""

load("@rules_cc//cc:defs.bzl", "cc_library")
load("//build_defs:cc.bzl", "hawser_cc_binary")
load("//build_defs:packaging.bzl", "exported_symbols", "merged_archive")
load(":version.bzl", "HAWSER_SOVERSION")

# Undefined symbols are errors, except with sanitizers, whose symbols come from the program.
NO_UNDEFINED = select({
    ":opt": ["-Wl,-z,defs"],
    "//conditions:default": [],
})

# Linked into libraries that need libhawser.so, which is installed in the same directory. Functions
# that libhawser.so does not export, such as CHECK and the parsing of addresses and certificates,
# are linked from libhawser.a.
ON_HAWSER = [
    ":libhawser.so",
    ":libhawser.a",
]

ON_STATUS = [":libhawser_status.so"]

# The libraries are installed in the same directory.
BESIDE_EACH_OTHER = [
    "-Wl,--enable-new-dtags",
    "-Wl,-rpath,'$$ORIGIN'",
]

def public_library(name, headers, **kwargs):
    """Creates a library for other workspaces, with the public_headers of this package in `headers`.

    Programs include these headers by their installed paths, such as "hawser/base/log.h".
    """
    cc_library(
        name = name,
        hdrs = headers,
        features = ["-parse_headers"],  # Those of the adapter for NuRaft need NuRaft's own.
        includes = headers,
        **kwargs
    )

def whole_archive(name, deps, without = []):
    """Creates an input of a shared library: the objects that `deps` need and `without` does not."""
    merged_archive(name = name + "_archive", archive = name + ".a", without = without, deps = deps)
    native.filegroup(name = name, srcs = [name + "_archive"], output_group = "whole")

def shared_library(name, srcs, exports, deps, libraries = [], soversion = HAWSER_SOVERSION):
    """Creates NAME.so from the whole archives `srcs`, with the version script `exports`."""
    linkopts = ["$(location %s)" % library for library in libraries]
    hawser_cc_binary(
        name = name + ".so",
        srcs = srcs,
        additional_linker_inputs = [exports] + libraries,
        linkopts = linkopts + (BESIDE_EACH_OTHER if libraries else []) + [
            "-Wl,--version-script=$(location %s)" % exports,
            "-Wl,-soname,%s.so.%s" % (name, soversion),
            # Threads that wait for a source or a name server can outlive their transport, so
            # dlclose must not remove their code.
            "-Wl,-z,nodelete",
        ] + NO_UNDEFINED,
        linkshared = True,
        lto = name == "libhawser",
        deps = deps,
    )

def installed_library(
        name,
        parts,
        headers,
        without = [],
        only_static = [],
        only_shared = [],
        private_exports = [],
        **kwargs):
    """Creates NAME.a from `parts`, and NAME.so, which exports only what the headers declare.

    Args:
      name: the name of the library with "lib", without extension.
      parts: targets that the library consists of, together with their dependencies.
      headers: the public_headers of the library.
      without: targets that other libraries contain, together with their dependencies.
      only_static: like `without`, but only for the shared library.
      only_shared: whole archives that only the shared library contains.
      private_exports: symbols that are exported for Hawser's other libraries.
      **kwargs: `deps`, `libraries` of Hawser and `soversion` of the shared library.
    """
    merged_archive(name = name + "_archive", archive = name + ".a", without = without, deps = parts)
    if only_static:
        whole_archive(name = name + "_whole", without = without + only_static, deps = parts)
    else:
        native.filegroup(name = name + "_whole", srcs = [name + "_archive"], output_group = "whole")
    exported_symbols(
        name = name + "_exports",
        archive = name + ".a",
        headers = headers,
        private = private_exports,
    )
    shared_library(
        name = name,
        srcs = [name + "_whole"] + only_shared,
        exports = name + "_exports",
        **kwargs
    )
