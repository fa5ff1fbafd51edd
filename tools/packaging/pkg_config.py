#!/usr/bin/env python3
"""Writes the files for pkg-config. install_files.py imports this module, and CMake runs it.

All paths are relative to the files themselves, so the prefix can be moved.
"""

import argparse
import os
import subprocess
from dataclasses import dataclass

# The Abseil libraries that the public headers use.
ABSL = ("absl_any_invocable absl_core_headers absl_span absl_status absl_statusor absl_strings "
        "absl_time")
ABSL_OF_RAFT_NETWORK = "absl_algorithm_container absl_cleanup absl_function_ref"
ABSL_OF_ARCHIVE = f"{ABSL} absl_flat_hash_map"
TRANSPORT_NEEDS = "libnghttp2 libzstd protobuf libssl libcrypto"
STATUS_PAGE_NEEDS = "gnutls libmicrohttpd prometheus-cpp-core"
# Threads that wait for a source or a name server can outlive their transport, so dlclose must not
# remove a plug-in that contains their code.
STAY_LOADED = "-Wl,-z,nodelete"

DESCRIPTIONS = {
    "hawser": "A transport for Raft messages, over RDMA and gRPC",
    "hawser-admin": "The admin server of Hawser",
    "hawser-c": "Hawser for C, Go, Rust, Java and other languages",
    "hawser-raft": "C-Raft over Hawser, for C",
    "hawser-raft-network": "Hawser for C++ ports of etcd-raft",
    "hawser-raftpb": "Hawser for programs that use hawser.raftpb messages",
}

Fields = dict[str, str]


@dataclass(frozen=True)
class Layout:
    """What an installation has, and where. All paths are absolute."""
    version: str
    prefix: str
    libdir: str
    includedir: str
    shared: bool = True
    static: bool = True
    missing: tuple[str, ...] = ()  # The packages whose libraries were not built.


def shared_packages(layout: Layout) -> dict[str, Fields]:
    """Returns the packages of the shared libraries.

    They do not list the libraries that only Hawser itself needs, because pkg-config --cflags fails
    if a package of Requires.private is not installed.
    """
    # Lets programs start without LD_LIBRARY_PATH, and without ldconfig.
    search = "-L${libdir}" + ("" if layout.prefix == "/usr" else " -Wl,-rpath,${libdir}")
    return {
        "hawser": {"Requires": ABSL, "Libs": f"{search} -lhawser"},
        "hawser-admin": {"Requires": "hawser", "Libs": f"{search} -lhawser_admin"},
        "hawser-c": {"Libs": f"{search} -lhawser_c"},
        "hawser-raft": {"Requires": "raft libuv", "Requires.private": "hawser",
                        "Libs": f"{search} -lhawser_raft"},
        "hawser-raft-network": {"Requires": f"hawser {ABSL_OF_RAFT_NETWORK}"},
        "hawser-raftpb": {"Requires": "hawser protobuf", "Libs": "${libdir}/libhawser_raftpb.a"},
    }


def plain_flags(packages: str) -> list[str]:
    """Returns the -L and -l flags of the packages, or nothing if pkg-config does not know them."""
    try:
        flags = subprocess.run(["pkg-config", "--libs", *packages.split()], check=True, text=True,
                               capture_output=True).stdout.split()
    except (OSError, subprocess.CalledProcessError):
        return []
    return [flag for at, flag in enumerate(flags)
            if flag.startswith(("-L", "-l")) and flag not in flags[at + 1:]]


def static_c_package(with_admin: bool) -> Fields:
    """Returns the package of libhawser_c.a.

    It names the libraries of Abseil and gRPC instead of requiring their packages, which have flags
    for the linker that cgo refuses.
    """
    archives = ["hawser_c", "hawser_admin", "hawser"] if with_admin else ["hawser_c", "hawser"]
    absl = plain_flags(ABSL_OF_ARCHIVE)
    requires = [TRANSPORT_NEEDS, *([] if absl else [ABSL_OF_ARCHIVE])]
    libs = [f"${{libdir}}/lib{archive}.a" for archive in archives]
    if with_admin:
        requires.append(STATUS_PAGE_NEEDS)
        libs.append("-lgrpc++ -lgrpc -lgpr")
    return {"Requires": " ".join(requires),
            "Libs": " ".join([*libs, *absl, "-lstdc++ -lm -ldl -pthread"])}


def static_packages(layout: Layout) -> dict[str, Fields]:
    return {
        "hawser": {"Requires": f"{ABSL_OF_ARCHIVE} {TRANSPORT_NEEDS}",
                   "Libs": f"${{libdir}}/libhawser.a -ldl -pthread {STAY_LOADED}"},
        "hawser-admin": {"Requires": f"hawser-static grpc++ protobuf {STATUS_PAGE_NEEDS}",
                         "Libs": "${libdir}/libhawser_admin.a"},
        "hawser-c": static_c_package(with_admin="hawser-admin" not in layout.missing),
        "hawser-raft": {"Requires": "hawser-static raft libuv",
                        "Libs": "${libdir}/libhawser_raft.a -lstdc++ -lm"},
        "hawser-raft-network": {"Requires": f"hawser-static {ABSL_OF_RAFT_NETWORK}"},
        "hawser-raftpb": {"Requires": "hawser-static protobuf",
                          "Libs": "${libdir}/libhawser_raftpb.a"},
    }


def text_of(name: str, description: str, fields: Fields, layout: Layout) -> str:
    up = os.path.relpath(layout.prefix, os.path.join(layout.libdir, "pkgconfig"))
    lines = [f"prefix=${{pcfiledir}}/{up}",
             f"includedir=${{prefix}}/{os.path.relpath(layout.includedir, layout.prefix)}",
             f"libdir=${{prefix}}/{os.path.relpath(layout.libdir, layout.prefix)}", "",
             f"Name: {name}", f"Version: {layout.version}", f"Description: {description}",
             *(f"{key}: {value}" for key, value in fields.items()), "Cflags: -I${includedir}"]
    return "\n".join(lines) + "\n"


def files(layout: Layout) -> dict[str, str]:
    """Returns the text of each file by its name.

    NAME-static links the static library. NAME links the shared one, if there is one.
    """
    static = static_packages(layout) if layout.static else {}
    usual = shared_packages(layout) if layout.shared else static
    texts = {}
    for name, description in DESCRIPTIONS.items():
        if name in layout.missing:
            continue
        texts[f"{name}.pc"] = text_of(name, description, usual[name], layout)
        if static:
            texts[f"{name}-static.pc"] = text_of(
                f"{name}-static", f"{description}: the static library", static[name], layout)
    return texts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name in ("--out", "--version", "--prefix", "--libdir", "--includedir"):
        parser.add_argument(name, required=True)
    parser.add_argument("--shared", action="store_true", help="instead of static libraries")
    parser.add_argument("--missing", action="append", default=[], choices=DESCRIPTIONS)
    given = parser.parse_args()
    layout = Layout(given.version, given.prefix, given.libdir, given.includedir,
                    shared=given.shared, static=not given.shared, missing=tuple(given.missing))
    os.makedirs(given.out, exist_ok=True)
    for name, text in files(layout).items():
        with open(os.path.join(given.out, name), "w", encoding="utf-8") as file:
            file.write(text)


if __name__ == "__main__":
    main()
