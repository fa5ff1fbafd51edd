"""Defines the installed libraries, each as an archive and as a shared library."""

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

ON_ADMIN = [":libhawser_admin.so"]

# The libraries are installed in the same directory.
BESIDE_EACH_OTHER = [
    "-Wl,--enable-new-dtags",
    "-Wl,-rpath,'$$ORIGIN'",
]

def installed_library(
        name,
        parts,
        headers,
        deps,
        on_hawser = False,
        on_admin = False,
        soversion = HAWSER_SOVERSION):
    """Creates NAME.a from `parts`, and NAME.so, which exports only what the headers declare.

    Args:
      name: the name of the library with "lib", without extension.
      parts: targets that the library consists of, together with their dependencies.
      headers: the public_headers of the library.
      deps: the libraries with which the shared library is linked.
      on_hawser: whether to link to libhawser.so and to leave out what it contains.
      on_admin: the same for libhawser_admin.so.
      soversion: the number of the binary interface.
    """
    libraries = (ON_HAWSER if on_hawser else []) + (ON_ADMIN if on_admin else [])
    linkopts = ["$(location %s)" % library for library in libraries]
    merged_archive(
        name = name + "_archive",
        archive = name + ".a",
        without = (["//transport"] if on_hawser else []) + (["//admin"] if on_admin else []),
        deps = parts,
    )
    native.filegroup(
        name = name + "_whole",
        srcs = [name + "_archive"],
        output_group = "whole",
    )
    exported_symbols(
        name = name + "_exports",
        archive = name + ".a",
        headers = headers,
    )
    hawser_cc_binary(
        name = name + ".so",
        srcs = [name + "_whole"],
        additional_linker_inputs = [name + "_exports"] + libraries,
        linkopts = linkopts + (BESIDE_EACH_OTHER if libraries else []) + [
            "-Wl,--version-script=$(location %s_exports)" % name,
            "-Wl,-soname,%s.so.%s" % (name, soversion),
            # Threads that wait for a source or a name server can outlive their transport, so
            # dlclose must not remove their code.
            "-Wl,-z,nodelete",
        ] + NO_UNDEFINED,
        linkshared = True,
        lto = not on_hawser,
        deps = deps,
    )
